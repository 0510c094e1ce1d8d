// Several cards as one ethdev, through DPDK's bonding driver in its 802.3ad mode. EthdevPort drives
// it like a card. The driver runs LACP on EAL's interrupt thread, but its packets move only in the
// port's bursts. So the port has no receive interrupt, and its loop sleeps only by the clock.
//
// The bond has a link while the switch aggregates at least one member. Packets choose their member
// by IP addresses and UDP ports, so a lane keeps its order.
//
// When a member asks for a reset or is removed, the whole bond is made again, from the members that
// are there. A member that appears later waits for such a restart.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "drivers/ethdev.h"

namespace ringroad {

class Bond final : public Ethdev {
 public:
  // At most kBondMembersMax, attached or not. The bond is not attached yet.
  explicit Bond(std::vector<std::unique_ptr<Ethdev>> members);
  ~Bond() override;
  Bond(const Bond&) = delete;
  Bond& operator=(const Bond&) = delete;

  // Makes the bonding device from the members that are attached. There must be one.
  absl::Status assemble();

  void detach() override;
  bool attach() override;
  bool take_removal() override;
  void send_own_packets() override;
  std::vector<const Ethdev*> cards() const override;
  MemberStates member_states() const override;

 private:
  void disassemble();

  const std::vector<std::unique_ptr<Ethdev>> members_;
  std::string bus_name_;  // of the bonding device; empty: there is none
};

}  // namespace ringroad

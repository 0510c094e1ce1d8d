// Plans how the members of a kernel bond go to DPDK, and back. The kernel keeps the empty bond,
// with its settings and without its addresses.
//
// `root` stands before /sys, /proc and /etc, so that a test can plant its own.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "drivers/kernel_bond.h"
#include "tools/ringroad/cards/card_binding.h"

namespace ringroad::cli {

struct BondBinding {
  KernelBond bond;
  bool goes_to_dpdk = false;
  std::vector<CommandLine> before;   // take the members out of the kernel's bond
  std::vector<CardBinding> members;  // without those that are missing
  std::vector<CommandLine> after;
  std::string text;  // how the bond is bound then, for people

  std::vector<CommandLine> commands() const;  // all of them, in order
  // Whether the members are where they should go.
  bool is_done() const;
};

// Refuses other modes than 802.3ad, and whatever plan_bind() would refuse for any member.
absl::StatusOr<BondBinding> plan_bond_bind(
    const KernelBond& bond, bool may_cut_off, const std::string& root = "",
    WithoutIommu without_iommu = WithoutIommu::kOnlyInGuests);
BondBinding plan_bond_unbind(const KernelBond& bond, const std::string& root = "");

// Puts the members' interfaces into the kernel's bond, which a reboot may have removed.
std::vector<CommandLine> plan_refill(const KernelBond& bond, const std::string& root = "");

}  // namespace ringroad::cli

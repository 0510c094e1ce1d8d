// Runs gossip (core/gossip.h) on the links that are up: sends its messages, calls it in time, and
// writes what happened to members to the log.
//
// It stands still while no dataplane moves: then nobody can be heard, and nobody is blamed for it.
//
// One event loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "asio/io_context.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/log.h"
#include "control/core/gossip.h"
#include "control/core/gossip_totals.h"
#include "control/core/partition.h"
#include "control/core/peer_book.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

// This node's description of itself, without its services, its load and the nodes that it hears.
MemberRecord own_record(const NodeConfig& config, const std::string& version);

class GossipDriver {
 public:
  // To the other node's on_message(). It may be lost.
  using Send = std::function<void(NodeId to, std::span<const std::byte> bytes)>;

  // `loop` and `log` outlive it. Nothing that was posted there may run once it is destroyed. The
  // configuration's timers stay as they are now.
  GossipDriver(asio::io_context& loop, Log& log, const NodeConfig& config, Send send);

  // Once a second. `links_up` has bit n-1 for node n.
  void tick(std::uint64_t links_up, const MemberRecord& self);
  // No dataplane moves, until the next tick().
  void pause();
  void on_message(NodeId from, std::span<const std::byte> bytes);
  // Tells the others that this node leaves.
  void stop();

  const Gossip& gossip() const { return gossip_; }
  // Masks of node_bit(): members in a state, those that are alive or suspected, this node among
  // them, and those that failed or left at least `age` ago. Forgotten ones count as they were.
  std::uint64_t nodes_in(MemberState state) const;
  std::uint64_t living() const {
    return nodes_in(MemberState::kAlive) | nodes_in(MemberState::kSuspect);
  }
  std::uint64_t gone_for(Nanos age) const;
  // The nodes that each living member hears, by its own report.
  std::vector<GossipSight> sights() const;
  std::vector<Rivals> rivals() const;
  GossipTotals totals() const;

 private:
  void join_some();
  void drain();
  void tell(const GossipEvent& event);
  void wait();

  Log& log_;
  Send send_;
  asio::steady_timer timer_;
  Gossip gossip_;
  std::uint64_t links_up_ = 0;
  std::uint64_t asked_ = 0;  // linked nodes that were asked for the members, and are not alive yet
  bool is_running_ = false, is_stopped_ = false;
  std::optional<Nanos> wakes_;  // when the timer ends
  GossipTotals totals_;         // its events alone
  std::uint64_t lines_ = 0;     // written to the log since the last tick
};

}  // namespace ringroad::control

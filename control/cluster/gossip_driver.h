// Runs gossip (core/gossip.h) on the links that are up: calls it in time, sends its messages, and
// writes what happened to members to the log.
//
// It stands still while no dataplane moves: then nobody can be heard, and nobody is blamed for it.
//
// One event loop's.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "asio/io_context.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/log.h"
#include "control/core/gossip.h"
#include "control/process/dataplane_channel.h"
#include "control/state/node_model.h"

namespace ringroad::control {

NodeIdentity own_identity(const NodeConfig& config, const std::string& version);

class GossipDriver {
 public:
  // All outlive it. The configuration's timers stay as they are now.
  GossipDriver(asio::io_context& loop, DataplaneChannel& channel, NodeModel& state, Log& log);

  // Once a second, when the table has this node's new record.
  void publish();
  // False: it is no message of gossip. `came` is as for DataplaneListener.
  bool on_message(NodeId from, std::uint32_t type, std::span<const std::byte> bytes, Nanos came);
  // Tells the others that this node leaves.
  void stop();

  GossipTotals totals() const;

 private:
  bool can_hear(Nanos now) const;
  void wait();
  void tick();
  void send(NodeId to, std::span<const std::byte> bytes);
  void tell(const GossipEvent& event);

  DataplaneChannel& channel_;
  NodeModel& state_;
  Log& log_;
  asio::steady_timer timer_;
  Gossip gossip_;
  Nanos latest_;  // time that gossip was told
  bool is_running_ = false, is_stopped_ = false;
  GossipTotals totals_;      // but for members and health
  std::uint64_t lines_ = 0;  // for the log, since the last publish()
};

}  // namespace ringroad::control

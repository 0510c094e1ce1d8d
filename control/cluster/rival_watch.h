// Finds live machines that share a node id, and tells people, whatever noticed them: beacons,
// gossip, or frames in a node's name that come from elsewhere. The last way needs no discovery:
//
//   1. The dataplane drops such frames, and tells where they come from. This node passes that on to
//      the node whose name they bear (core/letters.h).
//   2. That one sends a beacon there, in a frame (Discovery::greet). If a machine there runs as the
//      same node, it answers. So each of the two knows the other as by discovery: signed, if the
//      cluster is encrypted.
//   3. The first tells all its peers.
//
// Frames alone prove nothing. If no machine follows from them, people are told what was seen.
//
// Bounded: one address of each node id, two letters a second to each peer, one beacon in some
// seconds, one line in the log for each pair of machines. For one thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "control/base/log.h"
#include "control/cluster/gossip_driver.h"
#include "control/core/letters.h"
#include "control/core/peer_book.h"
#include "control/discovery/discovery.h"
#include "control/process/dataplane_channel.h"
#include "control/state/node_model.h"

namespace ringroad::control {

class RivalWatch {
 public:
  // All outlive it.
  RivalWatch(NodeId self, DataplaneChannel& channel, Discovery& discovery,
             const GossipDriver& gossip, Log& log)
      : self_(self), channel_(channel), discovery_(discovery), gossip_(gossip), log_(log) {}

  // The dataplane's notice, or another node's letter. False: it is something else.
  bool on_message(NodeId from, std::uint32_t type, std::span<const std::byte> payload, Nanos now);
  // Once a second. Returns what people have to mend of how nodes find each other, a sentence each.
  std::vector<std::string> tick(const NodeModel& state, Nanos now);
  // How often two machines began to share an id.
  std::uint64_t found() const { return found_; }

 private:
  struct Sight {
    IpAddress address;  // the latest
    Nanos first, last;
  };
  using Sights = std::array<std::optional<Sight>, kNodesMax + 1>;  // by node id

  static void note(std::optional<Sight>& sight, const IpAddress& address, Nanos now);
  std::vector<Rivals> find(const NodeModel& state, Nanos now) const;
  void log_new(const std::vector<Rivals>& rivals);
  void write_letters(const NodeModel& state, const std::vector<Rivals>& rivals, Nanos now);
  void send(NodeId to, const RivalLetter& letter);
  std::vector<std::string> unproven(const NodeModel& state, Nanos now) const;

  const NodeId self_;
  DataplaneChannel& channel_;
  Discovery& discovery_;
  const GossipDriver& gossip_;
  Log& log_;
  Sights strangers_;  // frames in that node's name
  Sights told_;       // by that node itself
  Nanos next_greeting_;
  std::uint64_t known_ = 0;  // ids of two machines at the last tick
  std::uint64_t found_ = 0;
};

}  // namespace ringroad::control

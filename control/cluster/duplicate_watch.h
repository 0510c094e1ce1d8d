// Finds live machines that share a node id, and tells people, whatever noticed them: beacons,
// gossip, or frames in a node's name from an unknown source. The last way needs no discovery:
//
//   1. The dataplane drops such frames, and tells where they come from. This node puts the address
//      into its record.
//   2. The node whose name they bear sends a beacon there, in a frame (Discovery::greet). If a
//      machine there runs as the same node, it answers. So each of the two knows the other as by
//      discovery: signed, if the cluster is encrypted.
//   3. That node puts the address into its own record.
//
// Frames alone prove nothing. If no machine follows from them, people are told what was seen.
//
// Bounded: one address of each node id, one beacon in some seconds, one line in the log for each
// pair of machines. For one thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "control/base/log.h"
#include "control/core/peer_book.h"
#include "control/discovery/discovery.h"
#include "control/state/node_model.h"

namespace ringroad::control {

class DuplicateWatch {
 public:
  // Both outlive it.
  DuplicateWatch(Discovery& discovery, Log& log) : discovery_(discovery), log_(log) {}

  // The dataplane's notice: frames in that node's name come from the address in `payload`.
  void on_unknown_source(NodeId node, std::span<const std::byte> payload, Nanos now);
  // Once a second. Sets the second addresses of the own record. Returns what people have to mend of
  // how nodes find each other, a sentence each.
  std::vector<std::string> tick(NodeModel& state, Nanos now);
  // How often two machines began to share an id.
  std::uint64_t found() const { return found_; }

 private:
  struct UnknownSource {
    IpAddress address;  // the latest
    Nanos first, last;
  };

  const UnknownSource* source_of(NodeId node, Nanos now) const;
  std::vector<DuplicateId> find(const NodeModel& state, Nanos now);
  void log_new(const std::vector<DuplicateId>& duplicates);
  std::vector<SecondAddress> addresses_to_publish(const NodeModel& state,
                                                  const std::vector<DuplicateId>& duplicates,
                                                  Nanos now);
  std::vector<std::string> unproven(const NodeModel& state, Nanos now) const;

  Discovery& discovery_;
  Log& log_;
  std::array<std::optional<UnknownSource>, kNodesMax + 1> sources_;  // by the id in their frames
  std::uint16_t source_told_ = 0;                                    // the last of them
  Nanos next_greeting_;
  std::uint64_t known_ = 0;  // ids of two machines at the last tick
  std::uint64_t found_ = 0;
};

}  // namespace ringroad::control

// Watches the cluster's network for partitions: gathers who hears whom from the dataplane's links,
// from what other control processes tell of theirs, and from gossip, and gives it to the detector.
//
// For one thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "control/core/partition.h"
#include "control/core/phi_accrual.h"
#include "control/state/node_model.h"

namespace ringroad::control {

class PartitionWatch {
 public:
  PartitionWatch(NodeId self, PartitionDetector::Options options) : detector_(self, options) {}

  // All that gossip knows, in place of what it knew before. Without gossip it is never called, and
  // the detector works by heartbeats alone.
  void set_gossip(std::vector<GossipSight> sights) { gossip_ = std::move(sights); }

  // Another node's word on whom it hears without a link. False: it is something else.
  bool on_message(NodeId from, std::span<const std::byte> bytes, Nanos now);
  // Whom this node hears without a link, at the last tick; to be told to the others unless it is 0.
  std::uint64_t heard_without_link() const { return heard_; }
  // All whose frames arrived, at the last tick.
  std::uint64_t heard() const { return heard_ | linked_; }

  // Once a second. Returns the partitions that began or ended since the last tick.
  std::vector<PartitionEvent> tick(const NodeModel& state, Nanos now);
  // Without sides while no dataplane is attached that moves: then nothing is known.
  NetworkShape shape() const { return is_known_ ? detector_.shape() : NetworkShape{}; }

 private:
  struct Peer {
    PhiAccrual silence;                   // of a link that is up
    std::optional<std::uint64_t> frames;  // received until the last tick
    std::optional<Nanos> heard;           // when that changed last
    std::uint64_t hears = 0;              // by its own word, without a link
    Nanos told;                           // when it said so
  };

  HeartbeatSight own_sight(const NodeModel& state, Nanos now);

  PartitionDetector detector_;
  std::vector<GossipSight> gossip_;
  std::array<Peer, kNodesMax + 1> peers_;
  std::uint64_t heard_ = 0, linked_ = 0;
  bool is_known_ = false;
};

}  // namespace ringroad::control

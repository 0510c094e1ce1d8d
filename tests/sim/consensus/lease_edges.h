// Brings the cluster to the last moments of a lease: chance alone would hardly ever hit them. A
// leader is cut off, and another node campaigns just before the lease ends; clients read from both.
//
// All cuts are mended within some election timeouts. No message is forged and no clock is set, so
// everything here can happen to a real cluster.
#pragma once

#include <functional>

#include "tests/sim/consensus/world.h"

namespace ringroad::raft::sim {

class LeaseEdges {
 public:
  // Both outlive this.
  LeaseEdges(World& world, Prng& prng) : world_(world), prng_(prng) {}

  // Does one of the three below. Does nothing without a leader, or while one is under way.
  void come_to_one();

 private:
  using Condition = std::function<bool(const World&)>;

  void cut_off(NodeId leading, const std::vector<NodeId>& others);
  void cut_one_off_first(NodeId leading, const std::vector<NodeId>& others);
  void deliver_late_term(NodeId leading, NodeId first, NodeId second);
  void mend_after(Nanos least);
  void campaign_often(NodeId candidate, Nanos first, Nanos span);
  void after(Nanos delay, std::function<void()> action);
  // Calls `then` as soon as the node runs and `holds` is true.
  void when(NodeId node, Nanos patience, Condition holds, std::function<void()> then);
  Nanos timeout() const { return world_.scenario().replica.raft.election_timeout; }
  // The largest difference of two clocks over an election timeout.
  Nanos drift() const;

  World& world_;
  Prng& prng_;
  bool is_at_one_ = false;
};

}  // namespace ringroad::raft::sim

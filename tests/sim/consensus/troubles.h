// Causes the scenario's kinds of trouble, one from time to time, at random nodes and for random
// times. It does not spare a majority: without one a cluster has to stay silent and to come back
// when it is healed.
#pragma once

#include <vector>

#include "tests/sim/consensus/lease_edges.h"
#include "tests/sim/consensus/meetings.h"
#include "tests/sim/consensus/world.h"

namespace ringroad::raft::sim {

class Troubles {
 public:
  Troubles(World& world, Prng prng);
  void start();
  void cause(Trouble trouble, Node& node);

 private:
  void partition();
  void transfer(Node& node);
  void disk_trouble(Trouble trouble, Node& node);
  void forget(Node& node);
  void trip(Node& node);
  void ruin(Trouble trouble, std::uint32_t tries);
  bool ruin_snapshot(Node& node);
  NodeId some_node();

  World& world_;
  Prng prng_;
  LeaseEdges lease_edges_;
  Meetings meetings_;
  std::vector<Trouble> kinds_;
};

}  // namespace ringroad::raft::sim

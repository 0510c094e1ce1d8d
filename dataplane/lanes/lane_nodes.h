// Makes and owns the nodes of all lanes, and the parts of the ports that they have.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/lanes/lanes.h"
#include "dataplane/lanes/split_port.h"

namespace ringroad {

class LaneNodes {
 public:
  // A lane for each of `loops`: config.lanes() of them. `ports` are started, as /ports has them.
  // Loops, ports and pools outlive it. No node is a member of its loop yet.
  static absl::StatusOr<std::unique_ptr<LaneNodes>> create(const NodeConfig& config,
                                                           std::span<Port* const> ports,
                                                           std::span<Loop* const> loops,
                                                           const QueuePools& pools,
                                                           std::uint64_t seed, Nanos now);

  // The loops poll the nodes from join() to leave().
  absl::Status join();
  void leave();

  Lanes& lanes() { return *lanes_; }
  Node& node(std::size_t lane) { return *nodes_[lane]; }

 private:
  std::vector<Loop*> loops_;
  std::vector<std::unique_ptr<SplitPort>> splits_;  // by port; none with one lane
  std::vector<std::unique_ptr<Node>> nodes_;
  std::unique_ptr<Lanes> lanes_;
};

}  // namespace ringroad

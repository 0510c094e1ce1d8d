// Watches the cluster's network for partitions: finds whom this node hears, lets the detector read
// the table of nodes, and writes each begin and end of a partition to the log.
//
// For one thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "control/base/log.h"
#include "control/core/partition.h"
#include "control/core/phi_accrual.h"
#include "control/state/node_model.h"

namespace ringroad::control {

class PartitionWatch {
 public:
  // `log` outlives it.
  PartitionWatch(Nanos settles, Log& log) : detector_(settles), log_(log) {}

  // Once a second. Sets `hears` of the own record, and the state's network.
  void tick(NodeModel& state, Nanos now);
  // Partitions since the start.
  std::uint64_t begun() const { return begun_; }
  std::uint64_t ended() const { return ended_; }

 private:
  struct Link {
    PhiAccrual silence;                   // while it is up
    std::optional<std::uint64_t> frames;  // received until the last tick
    std::optional<Nanos> heard;           // when that changed last
  };

  std::uint64_t hears(const NodeModel& state, Nanos now);
  void tell(const PartitionEvent& event, Nanos now);

  PartitionDetector detector_;
  Log& log_;
  std::array<Link, kNodesMax + 1> links_;
  std::uint64_t begun_ = 0, ended_ = 0;
};

}  // namespace ringroad::control

// Divides a node's memory budget among the parts that grow with the load. Pure.
// tools/manual/sizing.md explains the result to operators.
#pragma once

#include <cstdint>

#include "dataplane/config/config.h"

namespace ringroad {

// The limits that follow from a budget. The defaults are those of a large one.
struct MemoryLimits {
  std::uint64_t state_bytes = 0;         // the replicated state, held once; 0: no limit
  std::uint64_t log_bytes = 512 << 20;   // the log in memory
  std::uint64_t queue_bytes = 32 << 20;  // the unit of the following limits

  // Requests that wait for their reply, or for a member to forward them to.
  std::uint64_t request_bytes() const { return 2 * queue_bytes; }
  // Requests that wait for a check of their owner.
  std::uint64_t held_request_bytes() const { return queue_bytes / 2; }
  // Replies to all forwarding nodes together.
  std::uint64_t reply_bytes() const { return 2 * queue_bytes; }
  // Messages to all other members together.
  std::uint64_t peer_bytes() const { return 2 * queue_bytes; }
  // Each of: entries that a repair reads ahead, those of a backup, and a backup's pages of state.
  // A quarter of it: entries that are read ahead for programs.
  std::uint64_t read_ahead_bytes() const { return queue_bytes; }
};

struct MemoryBudget {
  static constexpr std::uint64_t kStateBytesMin = 32 << 20;

  std::uint64_t bytes = 0;
  std::uint64_t bytes_min = 0;  // for this configuration, in whole MiB
  bool is_default = true;
  MemoryLimits limits;
  // The most that each part uses with these limits.
  std::uint64_t queues = 0, log = 0, state = 0, snapshots = 0, allocator = 0;

  std::uint64_t parts_bytes() const { return queues + log + state + snapshots + allocator; }
};

// `fixed_bytes` is the most that program, links and buffers use. `machine_bytes` is the memory of
// the machine or its cgroup. Only a configured budget can be below `bytes_min`; otherwise
// `fixed_bytes` and all parts fit into it.
MemoryBudget divide_budget(const NodeConfig& config, std::uint64_t fixed_bytes,
                           std::uint64_t machine_bytes);

}  // namespace ringroad

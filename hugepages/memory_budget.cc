#include "hugepages/memory_budget.h"

#include <algorithm>

namespace ringroad {
namespace {

constexpr std::uint64_t kMiB = 1 << 20;
// The kernel's total varies a little from boot to boot.
constexpr std::uint64_t kDefaultStepBytes = 64 * kMiB;
// A whole stream file that is read and one that is written, entries on their way to the files, and
// pieces of snapshots.
constexpr std::uint64_t kDiskBufferBytes = 24 * kMiB;
constexpr std::uint64_t kStreamReads = 96;  // at a time, for programs and peers
// The results that 1,152 sessions remember, if each has had a full window of requests in flight.
constexpr std::uint64_t kSessionBytes = 41 * kMiB;

std::uint64_t round_up(std::uint64_t bytes, std::uint64_t step) {
  return (bytes + step - 1) / step * step;
}

// Any queue holds one message.
std::uint64_t queue_unit(const NodeConfig& config, std::uint64_t wanted) {
  return std::clamp(wanted, std::max<std::uint64_t>(2 * kMiB, config.limits.message_bytes_max),
                    MemoryLimits{}.queue_bytes);
}

// Requests are copied once when a member is found.
MemoryBudget divide_for_forwarder(const NodeConfig& config, std::uint64_t bytes) {
  MemoryBudget budget;
  budget.limits.queue_bytes = queue_unit(config, bytes / 4);
  budget.queues = 2 * budget.limits.request_bytes();
  return budget;
}

// A member that lies could state any budget, so the limits of this mode are fixed
// (consensus/machine/bounds.h, consensus/byzantine/README.md).
MemoryBudget divide_for_byzantine(const NodeConfig& config) {
  constexpr std::uint64_t kPeerBytes = (16 + 8 + 32) * kMiB;  // checks, batches and unsent items
  MemoryBudget budget;
  MemoryLimits& limits = budget.limits;
  limits.log_bytes = ConsensusConfig::kLogBytesMax;
  budget.queues = 2 * limits.request_bytes() + limits.held_request_bytes() + limits.peer_bytes() +
                  kSessionBytes + kPeerBytes * config.peers_planned();
  budget.log = limits.log_bytes / 4 * 5;
  budget.state = (256 + 64 + 64) * kMiB / 4 * 5;
  budget.snapshots = budget.state;
  budget.allocator = budget.state / 2;
  return budget;
}

// `spare` is what the budget has above its minimum. Queues and log get about an eighth of it each,
// until more would not make them faster. The state gets the rest.
MemoryBudget divide_for_member(const NodeConfig& config, std::uint64_t spare) {
  const std::uint64_t entry_bytes =
      std::min<std::uint64_t>(config.limits.message_bytes_max, 2 * kMiB);
  const auto without_state = [&](std::uint64_t bytes) {
    MemoryBudget budget;
    MemoryLimits& limits = budget.limits;
    limits.queue_bytes = queue_unit(config, 2 * kMiB + bytes / 128);
    limits.log_bytes = std::min(16 * std::max(kMiB, entry_bytes) + bytes / 8, limits.log_bytes);
    // Free request slots keep memory, too. Each peer can have a few incomplete messages.
    budget.queues = 2 * limits.request_bytes() + limits.held_request_bytes() +
                    limits.reply_bytes() + limits.peer_bytes() + 3 * limits.read_ahead_bytes() +
                    kDiskBufferBytes + kSessionBytes +
                    (kStreamReads + 4 * config.peers_planned()) * entry_bytes;
    // The array of descriptors keeps its size when larger entries follow, and chunks have gaps.
    budget.log = limits.log_bytes / 5 * 7;
    return budget;
  };
  MemoryBudget budget = without_state(spare);
  const std::uint64_t rest = spare - (budget.parts_bytes() - without_state(0).parts_bytes());
  budget.limits.state_bytes = MemoryBudget::kStateBytesMin + rest * 2 / 5 / kMiB * kMiB;
  budget.state = budget.snapshots = budget.limits.state_bytes;
  budget.allocator = budget.state / 2;
  return budget;
}

MemoryBudget divide(const NodeConfig& config, std::uint64_t spare) {
  if (config.consensus.directory.empty()) return divide_for_forwarder(config, spare);
  return config.consensus.mode == ConsensusMode::kByzantine ? divide_for_byzantine(config)
                                                            : divide_for_member(config, spare);
}

}  // namespace

MemoryBudget divide_budget(const NodeConfig& config, std::uint64_t fixed_bytes,
                           std::uint64_t machine_bytes) {
  const std::uint64_t bytes_min = round_up(fixed_bytes + divide(config, 0).parts_bytes(), kMiB);
  // The other half is for control, a gateway, programs and the page cache. Many links or large
  // messages reserve much that they seldom use, which must not leave the state without space.
  const std::uint64_t half = machine_bytes / 2 / kDefaultStepBytes * kDefaultStepBytes;
  const std::uint64_t bytes =
      config.memory.budget_mb ? *config.memory.budget_mb * kMiB
                              : std::max({half, round_up(fixed_bytes, kMiB) + half / 2, bytes_min});
  MemoryBudget budget = divide(config, bytes - std::min(bytes, bytes_min));
  budget.bytes = bytes;
  budget.bytes_min = bytes_min;
  budget.is_default = !config.memory.budget_mb;
  return budget;
}

}  // namespace ringroad

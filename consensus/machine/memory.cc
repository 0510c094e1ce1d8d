#include "consensus/machine/memory.h"

namespace ringroad::machine {

std::uint64_t memory_bytes(const State& state) {
  const Shares& shares = state.shares();
  return shares.used(StateTable::kMemory) + shares.used(StateTable::kConsumerBytes) +
         shares.used(StateTable::kUnacknowledged) * kUnacknowledgedBytes +
         shares.used(StateTable::kRunningJobs) * kRunningJobBytes +
         state.registry.history().memory_bytes() + state.log.memory_bytes();
}

// Each part that is not full may still grow to its limit, so the sum alone is not enough.
std::uint64_t state_bytes_needed(const State& state) {
  const Shares& shares = state.shares();
  const std::array<std::pair<std::uint64_t, std::uint64_t>, 6> parts = {{
      {shares.used(StateTable::kMemory), with_reserve(kWritersPart) + kSystemKeysPart},
      {shares.used(StateTable::kConsumerBytes), kConsumersPart},
      {shares.used(StateTable::kUnacknowledged) * kUnacknowledgedBytes, kUnacknowledgedPart},
      {shares.used(StateTable::kRunningJobs) * kRunningJobBytes, kRunningJobsPart},
      {state.registry.history().memory_bytes(), kEventsPart},
      {state.log.memory_bytes(), kOrderedLogPart},
  }};
  for (std::uint64_t bytes = kStateBytesMin;;) {
    std::uint64_t sum = 0;
    for (const auto& [used, part] : parts) sum += std::max(used, bytes / 64 * part);
    if (sum <= bytes) return bytes;
    bytes = sum;
  }
}

NodeId smallest_member(const ClusterRecord& cluster) {
  NodeId smallest = kNoNode;
  for (const NodeId id : cluster.described) {
    const std::uint64_t bytes = cluster.members[id.value].state_bytes_max;
    if (bytes != 0 &&
        (smallest == kNoNode || bytes < cluster.members[smallest.value].state_bytes_max)) {
      smallest = id;
    }
  }
  return smallest;
}

void follow_smallest_member(State& state) {
  const NodeId smallest = smallest_member(state.cluster);
  state.streams.tables().shares.set_state_bytes_max(
      smallest == kNoNode ? 0 : state.cluster.members[smallest.value].state_bytes_max);
}

bool discard_some(State& state) {
  Work& work = state.work();
  work.set_bounded(true);
  work.begin(kStepWork);
  state.streams.discard_some();
  state.registry.discard_some();
  for (; !state.log.entries().empty() && work.allows_more(); work.add(kLookupWork))
    state.log.entries().pop_front();
  return !work.has_postponed();
}

}  // namespace ringroad::machine

// The commands that change the cluster's record, and what a restore does to a state.
#include "consensus/machine/cluster_record.h"

#include <algorithm>

#include "consensus/machine/machine.h"
#include "consensus/machine/memory.h"
#include "consensus/machine/state_hash.h"

namespace ringroad::machine {

namespace {

std::uint64_t number_after_restore(std::uint64_t highest, Nanos wall_clock) {
  const auto now_us = static_cast<std::uint64_t>(wall_clock.count) / 1'000;
  // The milliseconds still tell two restores of one backup apart.
  return now_us > highest ? now_us : highest + 1 + kRestoreMargin + now_us / 1'000;
}

}  // namespace

std::uint64_t zone_number(Bytes name) {
  StateHash hash;
  hash.add(name);
  return name.empty() ? 0 : hash.value() | 1;
}

void begin_new_history(State& state, Bytes backup_id, raft::NodeSet members) {
  StateHash origin;
  origin.add(backup_id);
  origin.add(std::as_bytes(std::span(&members, 1)));
  state.cluster = {.origin = origin.value() | 1, .number_base = state.cluster.number_base};
  state.registry.absences() = {};
  // So a client learns of the restore before any of its writes takes effect.
  while (state.sessions.size() > 0) state.sessions.remove(state.sessions.last());
  // Part of what the previous release restores, so it must not change while that can take part.
  state.raise_level(kLevelBounds);
  follow_smallest_member(state);
}

// Several leaders may have proposed a name. The first one counts.
Answer Machine::name_history(const Request& request, raft::EntryId entry) {
  ClusterRecord& cluster = state_->cluster;
  if (cluster.history != 0) return {.status = Status::kStale};
  if (cluster.awaits_name()) {
    const std::uint64_t highest =
        std::max(state_->registry.revision().value, cluster.number_base + entry.index.value);
    cluster.number_base = number_after_restore(highest, request.time);
    state_->registry.jump_to(Revision{cluster.number_base});
  }
  cluster.history = request.after;
  cluster.named_at = entry.index;
  cluster.changes = 1;
  cluster.latest_change = entry;
  return {};
}

// For keys that are restored into a running cluster. Its history and its streams stay as they are.
Answer Machine::jump_revision(const Request& request) {
  if (request.limit != 0 && revision() >= request.revision) return {};
  const std::uint64_t highest = std::max(revision(), request.revision).value;
  if (highest > kNumberBaseMax / 2) return {.status = Status::kBadRequest};
  state_->registry.jump_to(Revision{number_after_restore(highest, request.time)});
  return {};
}

Answer Machine::describe_member(const Request& request) {
  state_->cluster.described.insert(NodeId{static_cast<std::uint16_t>(request.limit)});
  state_->cluster.members.at(request.limit).zone = request.after;
  return {};
}

Answer Machine::limit_state(const Request& request) {
  if (!state_->cluster.described.contains(NodeId{static_cast<std::uint16_t>(request.limit)}))
    return {.status = Status::kStale};
  state_->cluster.members.at(request.limit).state_bytes_max = std::min(request.after, kUnlimited);
  follow_smallest_member(*state_);
  return {};
}

// With a time, the node is about to stop. Without one, it is back.
Answer Machine::hold_leases(const Request& request) {
  Absences& absences = state_->registry.absences();
  const NodeId node{static_cast<std::uint16_t>(request.limit)};
  const auto run = static_cast<std::uint32_t>(request.after);
  if (request.time != Nanos{}) {
    absences.begin(node, run, state_->uptime() + request.time);
  } else if (absences.by_node.at(node.value).run == run) {
    absences.end(node, state_->uptime());
  }
  return {};
}

void Machine::note_members(raft::EntryId entry, raft::NodeSet members) {
  ClusterRecord& cluster = state_->cluster;
  if (is_halted_ || cluster.history == 0) return;
  ++cluster.changes;
  cluster.latest_change = entry;
  for (const NodeId id : cluster.described - members) {
    cluster.members.at(id.value) = {};
    state_->registry.absences().end(id, state_->uptime());
  }
  cluster.clocks.calibrated = cluster.clocks.calibrated & members;
  cluster.described = cluster.described & members;
  follow_smallest_member(*state_);
}

}  // namespace ringroad::machine

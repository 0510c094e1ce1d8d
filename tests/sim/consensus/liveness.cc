#include "tests/sim/consensus/liveness.h"

#include <algorithm>
#include <utility>

#include "tests/sim/consensus/world.h"

namespace ringroad::raft::sim {

namespace {
constexpr Nanos kStep = milliseconds(20);
constexpr std::size_t kSteps = kBehindMax.count / kStep.count;
constexpr std::uint32_t kSlowedBy = 4;
constexpr char kStaysBehind[] = " does not catch up: it is at ";
}  // namespace

void Liveness::step() {
  world_.advance(kStep);
  const Index committed = world_.invariants().committed();
  const bool is_idle = committed_.empty() || committed == committed_.back();
  committed_.push_back(committed);
  const Nanos clock = leases_clock();
  if (clock != clock_ || is_idle) clock_as_is_since_ = world_.scheduler().now();
  clock_ = clock;
  if (committed_.size() > kSteps) committed_.pop_front();
  was_outrun_ = was_outrun_ || is_snapshot_outrun();
  full_windows_.push_back(members_with_full_window());
  if (std::ssize(full_windows_) > kWatched.count / kStep.count) full_windows_.pop_front();
}

NodeSet Liveness::members_with_full_window() const {
  NodeSet full;
  if (world_.leader() == kNoNode) return full;
  const Tracker& tracker = world_.node(world_.leader()).raft().tracker();
  for (const NodeId id : tracker.members()) {
    const Progress& progress = tracker.progress(id);
    if (progress.state == ProgressState::kReplicate && progress.inflights.full()) full.insert(id);
  }
  return full;
}

// The leader sends a lagging member all that a narrow window allows, without a break.
bool Liveness::is_window_saturated() const {
  if (world_.scenario().replica.raft.inflight_messages_max > kNarrowWindow) return false;
  NodeSet always = full_windows_.back();
  for (const NodeSet full : full_windows_) always = always & full;
  for (const NodeId id : always) {
    if (world_.node(id).is_running() && world_.node(id).applied() < committed_.front()) return true;
  }
  return false;
}

// The leader's log is at its limit, and lacks the entries behind a snapshot that still travels.
bool Liveness::is_snapshot_outrun() const {
  const NodeId leading = world_.leader();
  if (leading == kNoNode) return false;
  const Raft& raft = world_.node(leading).raft();
  const Scenario& scenario = world_.scenario();
  const std::uint64_t entry_bytes_max = scenario.replica.batch_bytes_max;
  const std::uint64_t bytes = world_.node(leading).replica().log_memory_bytes();
  if (bytes + entry_bytes_max < scenario.replica.log_bytes_max / 2) return false;
  for (const NodeId id : raft.tracker().members()) {
    const Progress& progress = raft.tracker().progress(id);
    const bool gets_snapshot = progress.state == ProgressState::kSnapshot;
    if (gets_snapshot && progress.pending_snapshot < raft.log().compacted()) return true;
  }
  return false;
}

std::string Liveness::who_is_behind() const {
  const NodeId leading = world_.leader();
  if (leading == kNoNode) return "there is no leader";
  for (const NodeId id : world_.node(leading).raft().tracker().members()) {
    const Node& member = world_.node(id);
    const std::string name = "node " + std::to_string(id.value);
    if (!member.is_running()) return name + " is " + std::string(name_of(member.state()));
    if (member.applied() < committed_.front()) {
      return name + kStaysBehind + std::to_string(member.applied().value) + " of " +
             std::to_string(committed_.back().value) + "; its leader knows of " +
             std::to_string(leading.value) + ":\n" +
             world_.node(leading).raft().tracker().describe();
    }
  }
  return {};
}

// Of the node that has applied most.
Nanos Liveness::leases_clock() const {
  Nanos latest{};
  for (const NodeId id : world_.running()) {
    latest = std::max(latest, world_.node(id).cluster_time());
  }
  return latest;
}

bool Liveness::is_over() const { return !world_.invariants().failure().empty(); }

std::string Liveness::look() {
  const Nanos begun = world_.scheduler().now();
  const Index committed = world_.invariants().committed();
  const std::uint64_t elections = world_.elections();
  const Nanos clock = leases_clock();
  while (world_.scheduler().now() - begun < kWatched) {
    step();
    if (is_over()) return {};
    const std::string behind = who_is_behind();
    if (!behind.empty()) return "members: " + behind;
  }
  if (world_.invariants().committed() == committed) return "members: nothing is committed";
  const std::string watched = std::to_string(kWatched.count / 1'000'000) + " ms";
  const std::uint64_t elected = world_.elections() - elections;
  if (elected > kElectionsMax) {
    return "leaders: " + std::to_string(elected) + " elections in " + watched;
  }
  const Nanos moved = leases_clock() - clock;
  if (moved >= kWatched * kClockPercentMin / 100) return {};
  return "clock: that of the leases has moved by " + std::to_string(moved.count / 1'000'000) +
         " ms in " + watched;
}

std::string Liveness::watch() {
  Nanos healed = world_.scheduler().now();
  while (true) {
    const std::string broken = look();
    if (world_.scheduler().now() - clock_as_is_since_ > kClockStillMax) {
      return "clock: that of the leases stands still while entries are committed";
    }
    if (broken.empty()) return broken;
    if (world_.scheduler().now() - healed <= kWellWithin) continue;
    const bool is_excused =
        (was_outrun_ || is_window_saturated()) && broken.find(kStaysBehind) != std::string::npos;
    if (!is_excused || std::exchange(has_slowed_writers_, true)) return broken;
    world_.note(kNoNode, "writers have outrun a member, and are slowed");
    const auto commits =
        static_cast<std::int64_t>(committed_.back().value - committed_.front().value);
    world_.clients().slow_writers(kSlowedBy, Nanos{kBehindMax.count / std::max(commits, 1L)});
    healed = world_.scheduler().now();
  }
}

}  // namespace ringroad::raft::sim

// What a member tells the cluster about time: its wall clock (machine/downtime.h), and its planned
// restarts (machine/absences.h). Each of these entries may be lost, and is repeated until the state
// shows it.
#include <algorithm>

#include "consensus/replica/planned_restart.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {

using machine::ClockReport;

// After a shorter gap in the cluster's clock, requests do not wait until the term is settled.
constexpr Nanos kShortGap = milliseconds(600);
// A member records its offset again when it is off by more.
constexpr Nanos kOffsetTolerance = milliseconds(250);
static_assert(kShortGap + kOffsetTolerance + machine::kClockStep <= machine::kDowntimeMargin);
constexpr Nanos kOffsetInterval = milliseconds(500);
// If the reports so far disagree, a leader waits so long for the other voters.
constexpr Nanos kReportsTimeout = seconds(2);
// After a shorter outage, writes matter more than counting it, so a majority's reports are enough.
constexpr Nanos kBriefOutage = seconds(10);
// A node's links are down so long after it has announced its restart.
constexpr Nanos kStopTimeMax = seconds(5);

}  // namespace

// ---- downtime ----

// A timer that began before the jump would end early by the whole downtime.
bool RaftReplica::awaits_downtime() const {
  if (now_ < time_.is_current_until || !all_members().contains(self())) return false;
  return !time_.has_reached_term || cluster().clocks.is_unsettled(raft_->term());
}

// New downtime covers all time up to now, so the next reading must not count any of it again.
void RaftReplica::follow_downtime() {
  const Nanos downtime = machine_->state().clock - machine_->cluster_time();
  if (std::exchange(time_.downtime, downtime) == downtime) return;
  clock_base_ = machine_->cluster_time();
  clock_since_ = time_.downtime_added_at = now_;
}

void RaftReplica::report_clock() {
  const bool is_in_term =
      leader_ != kNoNode && raft_->log().term(machine_->applied()) == raft_->term();
  const Nanos uptime = machine_->cluster_time();
  const bool has_moved = std::exchange(time_.uptime, uptime) != uptime;
  const Term settled = cluster().clocks.settled_term;
  const bool is_newly_settled =
      settled == raft_->term() && std::exchange(time_.round_term, Term{}) == settled;
  time_.has_reached_term = time_.has_reached_term || is_in_term;
  if (!machine_->rules().counts_downtime || !all_members().contains(self())) return;
  if (cluster().clocks.is_unsettled(raft_->term())) return report_for_new_term(is_in_term);
  if (!is_in_term || vitals_.behind_for(now_) >= timeout()) return;
  // Settling a term accounts for all time so far, as a reading does.
  if (has_moved || is_newly_settled) time_.is_current_until = now_ + kShortGap;
  if (has_moved) maybe_report_offset();
}

// The cluster's clock is read first, so a delay can only make the offset too high. Estimates are
// then too low, which is the safe direction.
void RaftReplica::maybe_report_offset() {
  if (now_ < time_.offset_at || !may_propose() || wants_room()) return;
  const machine::WallClocks& clocks = cluster().clocks;
  const Nanos clock = machine_->state().clock, wall_clock = config_.wall_clock();
  if (wall_clock <= Nanos{} || wall_clock >= machine::kClockMax) return;
  if (clocks.calibrated.contains(self())) {
    const Nanos offset = wall_clock - clock, known = clocks.offsets[self().value];
    if (offset >= known - kOffsetTolerance && offset <= known + kOffsetTolerance) return;
  }
  time_.offset_at = now_ + std::max(kOffsetInterval, timeout());
  propose_clock_report(ClockReport::kOffset, wall_clock, static_cast<std::uint64_t>(clock.count));
}

bool RaftReplica::has_waited_for_reports() const {
  if (now_ - time_.round_began_at >= kReportsTimeout + timeout() * 2) return true;
  const machine::WallClocks::Round& round = cluster().clocks.round;
  const raft::NodeSet voters = raft_->tracker().configuration().voters;
  return time_.is_current_until != Nanos{} && now_ < time_.is_current_until + kBriefOutage &&
         round.term == raft_->term() && (round.reported & voters).count() > voters.count() / 2;
}

void RaftReplica::report_for_new_term(bool is_in_term) {
  if (leader_term_ != raft_->term() || !may_propose()) return;
  if (std::exchange(time_.round_term, raft_->term()) != raft_->term())
    time_.round_began_at = time_.report_at = now_;
  const bool leads = leader_ == self();
  const bool is_last = leads && is_in_term && has_waited_for_reports();
  const bool was_last = std::exchange(time_.is_last_report, is_last);
  if (now_ < time_.report_at && is_last == was_last) return;
  time_.report_at = now_ + timeout();
  const bool knows_voters = is_in_term || (leads && last_change_index_ <= machine_->applied());
  propose_clock_report(is_last ? ClockReport::kLastOfTerm : ClockReport::kNewTerm,
                       std::clamp(config_.wall_clock(), Nanos{}, machine::kClockMax - Nanos{1}),
                       knows_voters ? raft_->tracker().configuration().voters.bits() : 0);
}

void RaftReplica::propose_clock_report(ClockReport purpose, Nanos wall_clock,
                                       std::uint64_t detail) {
  propose_own({.kind = machine::Kind::kReportClock,
               .revision = machine::Revision{static_cast<std::uint64_t>(purpose)},
               .position = machine::LogPosition{detail},
               .after = raft_->term().value,
               .limit = self().value,
               .time = wall_clock});
}

// ---- the time of services ----

// A service's time never goes back, so one wrong clock could stop it for years. This member's
// clock therefore counts only while it is near that of the median member.
Nanos RaftReplica::time_for_services() const {
  constexpr Nanos kTolerance = seconds(1);
  const machine::WallClocks& clocks = cluster().clocks;
  Nanos time = std::clamp(config_.wall_clock(), Nanos{}, machine::kClockMax - Nanos{1});
  std::array<Nanos, kNodesMax> offsets;
  std::size_t count = 0;
  for (const NodeId member : clocks.calibrated) offsets[count++] = clocks.offsets[member.value];
  const auto known = std::span(offsets).first(count);
  if (known.empty()) return time;
  std::ranges::sort(known);
  const Nanos median = known[(count - 1) / 2];
  // The cluster's clock stands still while nothing can expire. Then only the offsets compare.
  Nanos error;
  if (now_ < time_.is_current_until) {
    error = time - (machine_->state().clock + median);
  } else if (clocks.calibrated.contains(self())) {
    error = clocks.offsets[self().value] - median;
  }
  if (2 * count > all_members().count() && (error > kTolerance || error < Nanos{} - kTolerance))
    time = time - error;
  return std::clamp(time, Nanos{}, machine::kClockMax - Nanos{1});
}

// ---- planned restarts ----

bool RaftReplica::is_announcing_restart() const {
  const machine::State& state = machine_->state();
  return time_.is_restarting && !is_stopped() && state.rules().counts_downtime &&
         state.registry.leases().size() + state.sessions.size() > 0 &&
         state.registry.absences().by_node[self().value].run != run_number(life_) &&
         all_members().contains(self()) && hears_quorum();
}

// A node outside consensus sends nothing while it is idle, so the leader goes by its link.
bool RaftReplica::is_back(NodeId node) const {
  if (node == self()) return !is_leaving_ && has_caught_up_ && !awaits_downtime();
  const auto [until, run] = machine_->state().registry.absences().by_node[node.value];
  const bool has_stopped = time_.ended_runs[node.value] == run ||
                           machine_->cluster_time() >= until - kRestartTimeMax + kStopTimeMax;
  return leader_ == self() && !all_members().contains(node) && outbox_.is_connected(node) &&
         has_stopped;
}

void RaftReplica::report_absences() {
  if (now_ < time_.absences_at || !may_propose()) return;
  const auto propose = [this](const machine::Request& request) {
    if (propose_own(request)) time_.absences_at = now_ + config_.raft.heartbeat_interval;
  };
  if (is_announcing_restart()) return propose(restart_announcement(self(), life_));
  const machine::Absences& absences = machine_->state().registry.absences();
  for (const NodeId node : absences.nodes) {
    const std::uint32_t run = absences.by_node[node.value].run;
    if (!outbox_.is_connected(node)) time_.ended_runs[node.value] = run;
    if (run != 0 && !wants_room() && is_back(node))
      propose({.kind = machine::Kind::kHoldLeases, .after = run, .limit = node.value});
  }
}

}  // namespace ringroad::consensus

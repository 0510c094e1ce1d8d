#include "consensus/machine/downtime.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "consensus/machine/machine.h"

namespace ringroad::machine {

namespace {

// The index stores an entry's time in 33 bits, which last for 27 years (entry_index.h).
constexpr Nanos kDowntimeMax = seconds(std::int64_t{10} * 365 * 86'400);

std::size_t majority_of(const WallClocks::Round& round) { return round.voters.count() / 2 + 1; }

// The voters' estimates, the highest first.
std::vector<Nanos> sorted_estimates(const WallClocks::Round& round) {
  std::vector<Nanos> estimates;
  for (const NodeId id : round.estimated & round.voters)
    estimates.push_back(round.estimates[id.value]);
  std::ranges::sort(estimates, std::greater<>());
  return estimates;
}

// Further reports cannot change the result by more than the margin.
bool is_decided(const WallClocks& clocks) {
  const WallClocks::Round& round = clocks.round;
  if (round.voters.empty()) return false;
  const std::vector<Nanos> estimates = sorted_estimates(round);
  const std::size_t majority = majority_of(round);
  const std::size_t awaited = ((round.voters & clocks.calibrated) - round.reported).count();
  if (awaited == 0 || estimates.size() + awaited < majority) return true;
  return estimates.size() >= majority &&
         estimates.front() - estimates[majority - 1] <= kDowntimeMargin;
}

void add_downtime(State& state, Nanos downtime) {
  StreamTables& tables = state.streams.tables();
  if (tables.downtime + downtime > kDowntimeMax || state.clock + downtime > kClockMax) return;
  // Delays that still wait for a reading began before the outage.
  state.streams.on_clock(state.clock, state.registry.leases());
  state.clock = tables.resumed_at = state.clock + downtime;
  tables.downtime = tables.downtime + downtime;
  // Reads wait only for this command, and must not see what has expired.
  state.streams.on_clock(state.clock, state.registry.leases());
}

void settle_term(State& state) {
  WallClocks& clocks = state.cluster.clocks;
  const std::vector<Nanos> estimates = sorted_estimates(clocks.round);
  const std::size_t majority = majority_of(clocks.round);
  clocks.settled_term = clocks.round.term;
  clocks.round = {};
  // Time that is not counted now must never be, since new timers start from here.
  if (estimates.size() < majority) return clocks.calibrated.clear();
  const Nanos downtime = estimates[majority - 1] - state.clock - kDowntimeMargin;
  if (downtime > Nanos{}) add_downtime(state, downtime);
  const Nanos uncounted = std::max(estimates.front() - state.clock, Nanos{});
  for (const NodeId id : clocks.calibrated) {
    Nanos& offset = clocks.offsets[id.value];
    offset = std::min(offset, kClockMax - uncounted) + uncounted;
  }
}

}  // namespace

Answer Machine::report_clock(const Request& request, Term term) {
  WallClocks& clocks = state_->cluster.clocks;
  const NodeId member{static_cast<std::uint16_t>(request.limit)};
  const auto purpose = static_cast<ClockReport>(request.revision.value);
  if (request.after != term.value || clocks.is_unsettled(term) == (purpose == ClockReport::kOffset))
    return {.status = Status::kStale};
  if (purpose == ClockReport::kOffset) {
    const std::uint64_t seen = request.position.value;
    if (seen > static_cast<std::uint64_t>(state_->clock.count)) return {.status = Status::kStale};
    clocks.settled_term = term;
    clocks.calibrated.insert(member);
    clocks.offsets[member.value] = request.time - Nanos{static_cast<std::int64_t>(seen)};
    return {};
  }
  WallClocks::Round& round = clocks.round;
  if (round.term != term) round = {.term = term};
  if (request.position.value != 0) round.voters = raft::NodeSet{request.position.value};
  round.reported.insert(member);
  if (clocks.calibrated.contains(member)) {
    const Nanos estimate = std::max(request.time - clocks.offsets[member.value], state_->clock);
    if (estimate - state_->clock <= kOutageMax) {
      round.estimated.insert(member);
      round.estimates[member.value] = std::min(estimate, kClockMax);
    }
  }
  if (purpose == ClockReport::kLastOfTerm || is_decided(clocks)) settle_term(*state_);
  return {};
}

}  // namespace ringroad::machine

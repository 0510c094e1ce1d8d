// Counts the time that the cluster was down, from level 7 on. consensus/README.md, "Time", has the
// rules and their limits.
//
// The state has two times. Its uptime follows the leader's readings (machine.h), and stands still
// without a leader. Its clock is the uptime plus the downtime.
//
// While the cluster runs, each member records the offset of its wall clock from the cluster's
// clock. At the start of each term, the voters report their wall clocks. A report minus that
// member's offset estimates the cluster's clock. The term is settled by moving the clock to the
// highest estimate that a majority has reached, less a margin.
//
// Invariant: for a wall clock that runs correctly, the estimate is at most the margin too high. So
// nothing expires early unless a majority of the clocks is wrong.
#pragma once

#include <array>

#include "consensus/core/node_set.h"
#include "consensus/machine/ids.h"

namespace ringroad::machine {

// Of each outage, this much is not counted.
inline constexpr Nanos kDowntimeMargin = seconds(1);
// A longer outage is taken for a wrong clock, such as one that was at 1970 before.
inline constexpr Nanos kOutageMax = seconds(400 * 86'400);

// The `revision` of a kReportClock.
enum class ClockReport : std::uint8_t {
  kOffset,      // `position` is a time that the cluster's clock had reached before
  kNewTerm,     // `position` has the bits of the voters, or is 0 if the member is not sure of them
  kLastOfTerm,  // likewise, and the leader waits for no further reports
};

struct WallClocks {
  Term settled_term;
  raft::NodeSet calibrated;                    // the members that have an offset
  std::array<Nanos, kNodesMax + 1> offsets{};  // by node id

  // The reports of a term that is not settled yet.
  struct Round {
    Term term;
    raft::NodeSet voters, reported;
    raft::NodeSet estimated;  // those with a usable report
    std::array<Nanos, kNodesMax + 1> estimates{};
  } round;

  // Whether the clock may still jump in that term.
  bool is_unsettled(Term term) const { return !calibrated.empty() && settled_term < term; }
};

}  // namespace ringroad::machine

// The part of a snapshot's header that level 7 adds, for writing and reading alike:
//
//   downtime 8, resumed at 8, settled term 8
//   the calibrated members 8, and each one's offset 8
//   the open round: term 8, voters 8, reported 8, estimated 8, and each estimate 8
//   the absent nodes 8, and for each of them: until 8, run 4
#pragma once

#include "consensus/machine/snapshot.h"
#include "dataplane/base/coder.h"

namespace ringroad::machine {

template <typename C, Coded<raft::NodeSet> S>
void code_nodes(C& c, S& nodes) {
  std::uint64_t bits = nodes.bits();
  c.number(bits);
  if constexpr (C::kReads) nodes = raft::NodeSet{bits};
}

template <typename C, Coded<SnapshotHeader> H>
void code_times(C& c, H& h) {
  const auto code_within = [&c](auto& time, [[maybe_unused]] Nanos least,
                                [[maybe_unused]] Nanos most) {
    code_nanos(c, time);
    if constexpr (C::kReads) c.require(time >= least && time <= most);
  };
  code_within(h.downtime, {}, std::min(h.clock, kClockMax / 2));
  code_within(h.resumed_at, h.downtime, h.clock);

  auto& clocks = h.cluster.clocks;
  code_id(c, clocks.settled_term);
  code_nodes(c, clocks.calibrated);
  for (const NodeId id : clocks.calibrated)
    code_within(clocks.offsets[id.value], Nanos{} - kClockMax, kClockMax);

  auto& round = clocks.round;
  code_id(c, round.term);
  for (auto* nodes : {&round.voters, &round.reported, &round.estimated}) code_nodes(c, *nodes);
  for (const NodeId id : round.estimated) code_within(round.estimates[id.value], {}, kClockMax);

  code_nodes(c, h.absences.nodes);
  for (const NodeId id : h.absences.nodes) {
    auto& absence = h.absences.by_node[id.value];
    code_within(absence.until, {}, kClockMax + kAbsenceMax);
    c.number(absence.run);
  }
}

}  // namespace ringroad::machine

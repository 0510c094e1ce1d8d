// All that is replicated, in one place: what two nodes that applied the same entries have alike,
// and what a snapshot holds. Derived structures (who waits for the clock, which keys a lease has)
// are inside the parts and follow from the rest.
#pragma once

#include "consensus/machine/application_log.h"
#include "consensus/machine/cluster_record.h"
#include "consensus/machine/registry.h"
#include "consensus/machine/sessions.h"
#include "consensus/machine/streams.h"

namespace ringroad::machine {

struct State {
  // Not inline, or each user of this header would compile the code of all its B-trees.
  explicit State(const Limits& l);
  ~State();
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  Limits limits;
  Level level = kLevelFirst;
  // The Byzantine mode stays at the first level. Its members have agreed that all know batches.
  bool has_agreed_on_batches = false;
  Index applied;
  Nanos clock;  // includes the downtime
  ClusterRecord cluster;
  Streams streams;
  Registry registry{limits, streams.tables().shares, work()};
  Sessions sessions{limits, streams.tables().shares};
  ApplicationLog log;

  // A lower level than the present one changes nothing.
  void raise_level(Level to);
  // The time of leases and sessions (downtime.h).
  Nanos uptime() const { return streams.tables().uptime(clock); }
  const Rules& rules() const { return streams.tables().rules; }
  bool has_batches() const { return rules().has_batches || has_agreed_on_batches; }
  // Of the whole state.
  const Shares& shares() const { return streams.tables().shares; }
  Work& work() const { return streams.tables().work; }
};

// The value of a key under kFollowerMarks.
StreamId mark_in(const KeyRecord& record);

// Turns a backup's state into the first one of a new history. Machines that restore the same backup
// for the same members get the same result.
void begin_new_history(State& state, Bytes backup_id, raft::NodeSet members);

}  // namespace ringroad::machine

// How well a node keeps up: whether it has what is committed, whether its own writes commit,
// whether the time of leases moves, and how long its disk takes. Operators see these, and a leader
// with a slow disk hands over.
//
// Pure; the replica tells it what it sees in each pass.
#pragma once

#include <algorithm>
#include <cstdint>

#include "consensus/core/ids.h"
#include "dataplane/base/ids.h"

namespace ringroad::consensus {

class Vitals {
 public:
  // A flush that takes so long on average makes a disk slow. It is quick again below the second.
  static constexpr Nanos kSlowFlush = milliseconds(100);
  static constexpr Nanos kQuickFlush = milliseconds(30);
  // The average is so high, or so low again, for this time.
  static constexpr Nanos kFlushPatience = seconds(3);

  explicit Vitals(Nanos now) : own_commit_at_(now), clock_moved_at_(now), flush_as_is_since_(now) {}

  struct Sight {
    raft::Index applied;              // here
    raft::Index committed_by_leader;  // as it has told last
    bool needs_clock = false;         // there are leases or sessions
    std::uint64_t arrived_bytes = 0;  // of the leader's snapshot
  };
  void look(const Sight& sight, Nanos now);
  // What the clock of leases shows, after each entry that may have moved it.
  void on_clock(Nanos clock, Nanos now) {
    if (clock != clock_) clock_moved_at_ = now;
    clock_ = clock;
  }
  void on_flush(Nanos took, Nanos now);
  // The node has applied an entry that it proposed itself.
  void on_own_commit(Nanos now) { own_commit_at_ = now; }

  // For how long the node has lacked committed entries without a break. To reach within a moment
  // what the leader had committed counts as a break.
  Nanos behind_for(Nanos now) const {
    return target_ == raft::Index{} ? Nanos{} : now - behind_since_;
  }
  // For how long the leases' clock has stood still here, whether or not it is needed.
  Nanos since_clock(Nanos now) const { return now - clock_moved_at_; }
  // For how long it has stood still while it is needed; else 0.
  Nanos clock_still_for(Nanos now) const { return is_clock_needed_ ? since_clock(now) : Nanos{}; }
  Nanos since_own_commit(Nanos now) const { return now - own_commit_at_; }
  // For how long a probe that is due after `interval` has waited. A node that is catching up cannot
  // have applied its probe yet, so that time does not count.
  Nanos commit_waits_for(Nanos interval, Nanos now) const {
    return std::max(Nanos{}, now - std::max(own_commit_at_ + interval, caught_up_some_at_));
  }
  Nanos flush_time() const { return flush_time_; }
  bool is_disk_slow() const { return is_disk_slow_; }

 private:
  // What the leader had committed at `target_since_`, until the node has it; 0: it had all.
  raft::Index target_;
  Nanos target_since_, behind_since_;
  Sight seen_;
  Nanos own_commit_at_, caught_up_some_at_;
  Nanos clock_;
  Nanos clock_moved_at_;
  bool is_clock_needed_ = false;
  Nanos flush_time_;  // moving average
  bool is_disk_slow_ = false;
  Nanos flush_as_is_since_;  // since when the average does not contradict is_disk_slow_
};

}  // namespace ringroad::consensus

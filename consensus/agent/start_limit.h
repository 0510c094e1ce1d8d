// How many of a worker's jobs count as started. Pure.
//
// The cluster must know of a start before the handler runs, or a job that kills its worker would
// never use up its attempts. That takes a round of consensus. So quick jobs start ahead of their
// handlers, as far as needed to keep those busy. The other jobs in the window are only reserved.
//
// Jobs that have to wait go back to the queue. The worker then holds only as many as it has
// handlers, and one more for each quick answer.
#pragma once

#include <algorithm>
#include <utility>

#include "consensus/machine/stream_items.h"

namespace ringroad::agent {

class StartLimit {
 public:
  // A job that has started this long ago, and has no handler, is reserved again.
  static Nanos ahead_max(Nanos write_time) { return kAheadMax + write_time * 3; }

  std::size_t jobs() const { return jobs_; }
  // Of the handlers that have run at once, those that so many started jobs leave free.
  std::size_t free_handlers(std::size_t started) const {
    return handlers_ - std::min(handlers_, started);
  }
  // How many it may hold, started or reserved, if its window allows.
  std::size_t held_max() const { return held_max_; }

  // So many run or ask for a job now.
  void count_handlers(std::size_t handlers) { handlers_ = std::max(handlers_, handlers); }
  // `handlers` run or would take a job. `is_starved`: none is ready, though the worker has some.
  void on_demand(std::size_t handlers, bool is_starved) {
    if (is_starved && std::exchange(was_quick_, false)) jobs_ *= 2;
    jobs_ = std::min<std::size_t>(std::max(jobs_, handlers), machine::kTakenMax);
    held_max_ = std::max(held_max_, handlers);
  }
  // A handler must not spend most of its time waiting for starts, however long a write takes.
  void on_answer(Nanos run_time, Nanos write_time) {
    was_quick_ = run_time < kQuick + write_time * 2;
    if (was_quick_ && held_max_ < machine::kTakenMax) ++held_max_;
  }
  // Jobs were too far ahead.
  void reset(std::size_t handlers) { handlers_ = jobs_ = std::max<std::size_t>(handlers, 1); }
  // They were returned, since another worker may be idle.
  void on_returned(std::size_t handlers) {
    reset(handlers);
    held_max_ = handlers;
  }

 private:
  static constexpr Nanos kQuick = milliseconds(20), kAheadMax = milliseconds(250);

  std::size_t jobs_ = 1, handlers_ = 1, held_max_ = machine::kTakenMax;
  bool was_quick_ = false;
};

}  // namespace ringroad::agent

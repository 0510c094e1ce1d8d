// When a worker extends the jobs that it holds. Pure.
//
// The cluster counts a job's timeout from the take, and again from each extension. A worker extends
// jobs that wait in its window, so that a handler gets the whole timeout. With the default timeout
// it also extends running jobs, since a handler that is blocked in a long call cannot.
#pragma once

#include <algorithm>

#include "consensus/machine/stream_items.h"

namespace ringroad::agent {

class JobTimeout {
 public:
  static constexpr Nanos kDefault = machine::Keep{}.patience;
  // A running job is extended for so long. After that its handler is taken for hung.
  static constexpr Nanos kRunTimeMax = seconds(3600);

  // The value to store for a timeout that a program sets. It never equals the default, and shows as
  // the same number of milliseconds.
  static constexpr Nanos chosen(Nanos timeout) {
    return timeout == kDefault ? timeout + Nanos{1} : timeout;
  }

  constexpr explicit JobTimeout(Nanos of_queue = kDefault) : timeout_(of_queue) {}

  // How often a worker looks at the jobs that it has. That asks nobody.
  constexpr Nanos check_interval() const {
    return std::clamp(timeout_ / 6, milliseconds(20), milliseconds(250));
  }
  // `age` is the time since the take or the last extension.
  constexpr bool extends_waiting(Nanos age) const { return age >= timeout_ / 3; }
  constexpr bool extends_at_start(Nanos age) const {
    return timeout_ != kDefault && age >= timeout_ / 32;
  }
  // Of a job that the program has. Until its start, it is extended whatever the timeout.
  constexpr bool extends_running(Nanos age, Nanos run_time, bool has_started) const {
    return (timeout_ == kDefault || !has_started) && run_time < kRunTimeMax && extends_waiting(age);
  }
  // Jobs have waited so long while the program started none, so other workers should get them.
  constexpr bool returns_waiting(Nanos stalled_for) const { return stalled_for >= timeout_; }

 private:
  Nanos timeout_;
};

}  // namespace ringroad::agent

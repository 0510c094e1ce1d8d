// When a failed job is tried again, and which worker may have which job. These are rules of
// level 4.
//
// A worker is failing after three failures without a success. That limits it only while the queue
// has a healthy worker: without one, the jobs may be at fault.
//
// Pure.
#pragma once

#include <algorithm>

#include "consensus/machine/backoff.h"
#include "consensus/machine/stream.h"

namespace ringroad::machine {

inline constexpr std::uint32_t kFailingAfter = 3;
constexpr bool is_failing(const WorkerRecord& worker) { return worker.failures >= kFailingAfter; }
// Unless it holds a job.
constexpr bool is_forgotten(const WorkerRecord& worker, Nanos now) {
  return now - worker.seen_at >= seconds(is_failing(worker) ? 600 : 10);
}

// For one worker, at one moment.
class Dispatch {
 public:
  Dispatch(const Stream& queue, LeaseId lease, Nanos now) : lease_(lease), now_(now) {
    has_healthy_peer_ = std::ranges::any_of(queue.workers, [lease](const auto& other) {
      return other.first != lease && !is_failing(other.second);
    });
    if (const auto own = queue.workers.find(lease); own != queue.workers.end()) own_ = own->second;
  }

  // A limited worker gets one job now and then, to show that it works again.
  std::uint32_t jobs_max() const {
    if (!is_limited()) return kTakenMax;
    const Nanos pause = seconds(std::int64_t{1} << std::min(own_.failures - kFailingAfter, 5U));
    return now_ - own_.seen_at >= pause ? 1 : 0;
  }
  // The queue does not know idle workers. They get a head start all the same.
  bool may_have(const JobRecord& ready) const {
    const Nanos waited = now_ - ready.due;
    if (is_limited() && ready.attempts > 0) return waited >= seconds(600);
    return lease_ == kNoLease || ready.returned_by != lease_ ||
           waited >= milliseconds(has_healthy_peer_ ? 2000 : 200);
  }

 private:
  bool is_limited() const { return has_healthy_peer_ && is_failing(own_); }

  LeaseId lease_;
  Nanos now_;
  WorkerRecord own_;
  bool has_healthy_peer_ = false;
};

}  // namespace ringroad::machine

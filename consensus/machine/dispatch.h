// Which worker may have which job. Two rules pull against each other: no due job waits while a
// worker is idle, and a broken worker does not use up the attempts of the queue's jobs.
//
// A worker is doubted after three failures or retries without a success, but only while the queue
// has a healthier one: otherwise the jobs may be at fault. From level 7 on, a doubted worker still
// gets jobs, and each job that it fails gets another attempt. Other workers may have that job at
// once. After a hundred different jobs have failed there, it is limited to a job a second, so that
// it does not go through the whole queue. A lower count would let a few bad jobs stall a good
// worker.
//
// Pure.
#pragma once

#include <algorithm>

#include "consensus/machine/backoff.h"
#include "consensus/machine/stream.h"

namespace ringroad::machine {

inline constexpr std::uint32_t kFailingAfter = 3, kLimitedAfter = 100;
constexpr bool is_failing(const WorkerRecord& worker) {
  return std::uint32_t{worker.failures} + worker.retries >= kFailingAfter;
}
// Lower is healthier. A worker that asks for retries, as at a rate limit, is not broken.
constexpr int suspicion_of(const WorkerRecord& worker) {
  return worker.failures >= kFailingAfter ? 2 : is_failing(worker) ? 1 : 0;
}
// A worker may have stopped serving, and kept its lease.
inline constexpr Nanos kWorkerMemoryMax = seconds(600);
// Unless it holds a job.
constexpr bool is_stale(const WorkerRecord& worker, Nanos now) {
  return now - worker.seen_at >= (is_failing(worker) ? kWorkerMemoryMax : seconds(10));
}

inline std::uint32_t attempts_allowed(const Stream& queue, const JobRecord& job) {
  return std::min(queue.keep.attempts_max + job.excused, kAttemptsMax);
}
inline constexpr std::uint8_t kExcusedMax = 250;
// Whether the job can get a further attempt.
inline bool may_excuse(const Stream& queue, const JobRecord& job) {
  return job.excused < kExcusedMax && attempts_allowed(queue, job) < kAttemptsMax;
}

// For one worker, at one moment.
class Dispatch {
 public:
  Dispatch(const Stream& queue, LeaseId lease, Nanos now, const Rules& rules)
      : rules_(queue.rules), lease_(lease), now_(now), excuses_(rules.judges_workers) {
    has_workers_ = !queue.workers.empty();
    if (const auto own = queue.workers.find(lease); own != queue.workers.end()) own_ = own->second;
    has_healthy_peer_ = std::ranges::any_of(queue.workers, [&](const auto& other) {
      return other.first != lease && suspicion_of(other.second) < std::max(suspicion_of(own_), 1);
    });
  }

  // A limited worker gets one job now and then, to show that it works again.
  std::uint32_t jobs_max() const {
    if (!is_limited()) return kTakenMax;
    const std::uint32_t doublings = excuses_ ? 0 : std::min(own_.failures - kFailingAfter, 5U);
    return now_ - own_.seen_at >= seconds(std::int64_t{1} << doublings) ? 1 : 0;
  }
  // Jobs that fail everywhere should not keep it from showing that it works.
  bool prefers_new_jobs() const { return is_doubted() && own_.failures >= kFailingAfter; }
  // The queue does not know idle workers. They get a head start all the same.
  bool may_have(const JobRecord& ready) const {
    const Nanos waited = now_ - ready.due;
    if (is_doubted() && ready.attempts > 0) {
      const bool backs_off = ready.excused > 0 && ready.returned_by != kNoLease;
      const Nanos pause = backs_off ? backoff_after(ready.attempts, 0, rules_) : Nanos{};
      return ready.excused < kExcusedMax && waited >= std::max(pause, kHeadStart);
    }
    if (is_limited() && ready.attempts > 0) return waited >= seconds(600);
    // Without a known worker, no reading of the clock would announce the head start's end.
    if (excuses_ && !has_workers_) return true;
    return lease_ == kNoLease || ready.returned_by != lease_ ||
           waited >= (has_healthy_peer_ && !excuses_ ? seconds(2) : kHeadStart);
  }
  // Whether a job that this worker fails gets another attempt for that.
  bool excuses(const Stream& queue, const JobRecord& job) const {
    return is_doubted() && may_excuse(queue, job);
  }

 private:
  static constexpr Nanos kHeadStart = milliseconds(200);

  bool is_doubted() const { return excuses_ && has_healthy_peer_ && is_failing(own_); }
  bool is_limited() const {
    return has_healthy_peer_ && own_.failures >= (excuses_ ? kLimitedAfter : kFailingAfter);
  }

  const QueueRules& rules_;
  LeaseId lease_;
  Nanos now_;
  bool excuses_;
  WorkerRecord own_;
  bool has_workers_ = false, has_healthy_peer_ = false;
};

}  // namespace ringroad::machine

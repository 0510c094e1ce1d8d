// The rules of a queue from level 4 on.
//
//   new ────────────┐ claim            start            done, dead, cancelled
//   delayed ─> ready ┴──────> reserved <─────> running ───────────────────────> deleted
//      ^         ^── passed, lost ┘               │
//      └───────── failed: one attempt more ───────┘
//
// A job is done by whoever says so first, also by a worker that was late. Only its holder can
// change it otherwise. An inbox gives out its messages in order, so a retry delays those behind it.
//
// From level 7 on, a job that has no attempt left is spent, and the leader buries it. At level 7, a
// worker may claim it first and do so.
//
// From level 8 on, only a start uses an attempt. A quick worker starts jobs ahead of its handlers,
// and confirms those that run for long. If it is lost, the others come again with a higher attempt,
// since they may have run, and are allowed one more. So is a finished job whose result had no
// space.
//
// Invariant: the job at `next` has no record, and is not deleted, unless a task (tasks.h) is
// advancing it. Pure.
#pragma once

#include "consensus/machine/leases.h"
#include "consensus/machine/stream.h"

namespace ringroad::machine {

// What a claim for `most` jobs would get. kNoLease: a worker that dispatch.h does not limit.
Claimed next_jobs(const Stream& queue, const StreamTables& tables, LeaseId lease,
                  std::uint64_t most, Nanos now, const Leases& leases);
// Whether the queue drops its record of a worker that holds no job.
bool is_forgotten(LeaseId lease, const WorkerRecord& worker, const Leases& leases, Nanos now,
                  bool keeps_healthy);
// The error points into the tables.
JobItem describe_job(const Stream& queue, const StreamTables& tables, std::uint64_t position,
                     Nanos now);

// Whether the sender of a `bury` or `bury job` may still end the job so.
bool may_bury(const Stream& queue, const StreamTables& tables, const Request& request,
              const Settlement& end);

// Changes a queue during one command.
class Queue {
 public:
  Queue(Stream& queue, StreamTables& tables, StreamNews& news, Nanos now)
      : queue_(queue), tables_(tables), news_(news), now_(now) {}

  // From the rules of level 2.
  void upgrade();
  void delay_last(Nanos delay);
  // `jobs` are from next_jobs(). The first `starting` ones start, and the last `ahead` of those
  // ahead of their handlers.
  void give_out(const Taken& jobs, LeaseId lease, std::uint32_t ticket, std::uint64_t starting,
                std::uint64_t ahead);
  // These two return false if they have no effect. `pieces_bytes` are what the job's pieces count.
  bool settle(const Settlement& job, LeaseId lease, std::uint64_t pieces_bytes, Index command);
  bool cancel(std::uint64_t position, std::uint64_t pieces_bytes);
  // Of a worker that is late or gone.
  void take_back(std::uint64_t position, bool has_died);
  // While a consumer group has the job, no worker gets it. Invariant: no worker has it.
  void give_to_group(std::uint64_t position);
  void take_from_group(std::uint64_t position);
  void set_rules(const QueueRules& from, std::uint32_t which);
  // At a reading of the clock.
  void refill_credit();
  void forget_workers(const Leases& leases, bool keeps_healthy);
  // Moves `next` to the first new job. False: the work is used up first.
  bool advance_some();

 private:
  enum class Outcome : std::uint8_t { kNone, kSuccess, kFailure, kRepeatedFailure, kRetry };

  void set_phase(JobHold& hold, JobHold::Phase phase);
  std::optional<JobHold> end_hold(std::uint64_t position, LeaseId by);
  JobRecord release(std::uint64_t position, bool was_tried, LeaseId by);
  void put_back(std::uint64_t position, JobRecord job);
  void end_attempt(JobRecord& job, LeaseId worker, bool judges_worker);
  JobRecord after_failure(JobRecord job, const Settlement& failure, LeaseId worker, Index command);
  void use_credit(std::int64_t starts);
  void erase(PositionRange range, std::uint64_t pieces_bytes);
  Nanos timeout_at() const { return tables_.uptime(now_) + queue_.keep.patience; }
  void advance_next();
  Outcome failure_in(std::uint32_t attempt) const;
  void count(LeaseId worker, Outcome outcome);

  Stream& queue_;
  StreamTables& tables_;
  StreamNews& news_;
  const Nanos now_;
};

}  // namespace ringroad::machine

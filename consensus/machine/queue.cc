#include "consensus/machine/queue.h"

#include <algorithm>

#include "consensus/machine/dispatch.h"
#include "consensus/machine/entries.h"
#include "consensus/machine/planted.h"
#include "consensus/machine/retention.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

using Phase = JobRecord::Phase;

// 0: none.
std::uint64_t first_returned(const Stream& inbox, const JobRecords& records) {
  for (auto at = records.map().lower_bound(EntryKey{inbox.id, 0});
       at != records.map().end() && at->first.first == inbox.id; ++at) {
    if (at->second.phase != Phase::kHeld) return at->first.second;
  }
  return 0;
}

Claimed new_jobs(const Stream& queue, const StreamTables& tables, std::uint64_t most) {
  // Each job may fail and get a record. So a queue with many retries has to finish those first.
  const Shares& shares = tables.shares;
  const bool lacks_memory = !shares.admits(queue.id.value, StateTable::kMemory) &&
                            tables.jobs.returned(queue.id) > kTakenMax;
  if (lacks_memory || tables.tasks.has(queue.id, TaskKind::kAdvanceQueue) ||
      !shares.admits(queue.id.value, StateTable::kDelayedJobs, 2 * JobRecords::kDelayedMax)) {
    return {};
  }
  const std::uint64_t end = std::min({queue.next + most, queue.last + 1,
                                      tables.jobs.next_recorded({queue.id, queue.next}),
                                      tables.deleted.from(queue.id, queue.next).first});
  return {{queue.next, static_cast<std::uint32_t>(end - queue.next), 1, queue.keep.attempts_max}};
}

}  // namespace

// Jobs that have come back, or whose delay is over, go first.
Claimed next_jobs(const Stream& queue, const StreamTables& tables, LeaseId lease,
                  std::uint64_t most, Nanos now, const Leases& leases) {
  if (queue.is_inbox && !queue.held.empty() &&
      leases.find(queue.held.begin()->second.lease) == nullptr) {
    return {};  // the next reading of the clock takes them back
  }
  tables.work.add(kRowWork + queue.workers.size() / 8 +
                  (queue.is_inbox ? queue.held.size() / 8 : 0));
  const Dispatch dispatch(queue, queue.is_inbox ? kNoLease : lease, now);
  const auto fits = [&](const JobRecord& job) {
    return job.phase == Phase::kReady && dispatch.may_have(job);
  };
  most = std::min<std::uint64_t>(most, dispatch.jobs_max());
  const std::uint64_t first =
      queue.is_inbox ? first_returned(queue, tables.jobs) : tables.jobs.find_ready(queue.id, fits);
  if (first == 0) return new_jobs(queue, tables, most);
  auto at = tables.jobs.map().find(EntryKey{queue.id, first});
  const JobRecord& model = at->second;
  Taken jobs{first, 0, std::min(model.attempts, queue.keep.attempts_max) + 1,
             queue.keep.attempts_max};
  if (planted(Bug::kRepeatUnmarked)) jobs.attempt = 1;
  const bool runs_alone = jobs.is_suspect() && (model.has_crashed || lease == kNoLease);
  if (runs_alone) most = std::min<std::uint64_t>(most, 1);
  for (; jobs.count < most && at != tables.jobs.map().end(); ++at, ++jobs.count) {
    const JobRecord& job = at->second;
    if (at->first != EntryKey{queue.id, first + jobs.count} || !fits(job) ||
        job.attempts != model.attempts || job.has_crashed != model.has_crashed) {
      break;
    }
  }
  return {jobs, runs_alone};
}

JobItem describe_job(const Stream& queue, const StreamTables& tables, std::uint64_t position,
                     Nanos now) {
  JobItem job{.position = position};
  if (position < queue.first || position > queue.last || tables.deleted.has(queue.id, position)) {
    return job;
  }
  job.state = JobState::kWaiting;
  if (const JobRecord* const record = tables.jobs.find({queue.id, position})) {
    job.attempts = record->attempts;
    job.error = record->error.bytes();
    if (record->phase < Phase::kReady) job.state = JobState::kDelayed;
    if (record->phase == Phase::kInGroup) job.state = JobState::kRunning;
    job.due_in =
        record->phase == Phase::kUndated ? record->due : std::max(record->due - now, Nanos{});
  }
  if (const auto held = queue.held.find(position); held != queue.held.end()) {
    const JobHold& hold = held->second;
    job.state = hold.has_started ? JobState::kRunning : JobState::kReserved;
    job.attempts = hold.attempt - (hold.has_started ? 0 : 1);
    job.ticket = hold.ticket;
    job.lease = hold.lease;
  }
  return job;
}

void Queue::upgrade() {
  queue_.is_scheduled = true;
  std::uint64_t before = queue_.first - 1;
  for (Stream::Span& span : queue_.spans)
    span.entries = span.last - std::exchange(before, span.last);
  absl::btree_set<std::uint64_t> open = {queue_.next};
  for (auto& [position, hold] : queue_.held) {
    hold.ticket = hold.attempt;
    open.insert(position);
  }
  // Those rules do not say why a job came back.
  for (const auto& [position, attempts] : std::exchange(queue_.returned, {})) {
    tables_.jobs.add({queue_.id, position}, {.has_crashed = attempts > 0, .attempts = attempts});
    open.insert(position);
  }
  std::uint64_t done_from = *open.begin();
  for (const std::uint64_t position : open) {
    if (done_from < position) erase({done_from, position - 1}, 0);
    done_from = position + 1;
  }
}

void Queue::delay_last(Nanos delay) {
  tables_.jobs.add({queue_.id, queue_.last}, {.phase = Phase::kUndated, .due = delay});
  advance_next();
}

void Queue::give_out(const Taken& jobs, LeaseId lease, std::uint32_t ticket,
                     std::uint64_t starting) {
  const bool are_new =
      jobs.first == queue_.next && !tables_.tasks.has(queue_.id, TaskKind::kAdvanceQueue);
  tables_.work.add(jobs.count * kLookupWork);
  for (std::uint64_t at = jobs.first; at < jobs.first + jobs.count; ++at) {
    queue_.held.insert(queue_.held.end(), {at,
                                           {jobs.attempt, lease, now_ + queue_.keep.patience,
                                            ticket, at - jobs.first < starting}});
    if (auto record = are_new ? std::nullopt : tables_.jobs.take({queue_.id, at})) {
      record->phase = Phase::kHeld;
      tables_.jobs.add({queue_.id, at}, *std::move(record));
    }
  }
  if (are_new) queue_.next += jobs.count;
  advance_next();
  if (!queue_.is_inbox && queue_.workers.size() < kQueueWorkersMax &&
      tables_.shares.admits(queue_.id.value, StateTable::kMemory))
    queue_.workers[lease];
  count(lease, Outcome::kNone);
}

// Jobs that fail in one command share their jitter, so that one claim can take them again.
bool Queue::settle(const Settlement& job, LeaseId lease, std::uint64_t pieces_bytes,
                   Index command) {
  tables_.work.add(2 * kLookupWork);
  if (job.verdict == Verdict::kDone || job.verdict == Verdict::kDead) {
    const bool had_record = tables_.jobs.take({queue_.id, job.position}).has_value();
    if (queue_.held.erase(job.position) == 0 && !had_record) return planted(Bug::kResultRepeated);
    erase({job.position, job.position}, pieces_bytes);
    count(lease, job.verdict == Verdict::kDone ? Outcome::kSuccess : Outcome::kFailure);
    return true;
  }
  const auto held = queue_.held.find(job.position);
  if (held == queue_.held.end()) return false;
  JobHold& hold = held->second;
  if ((hold.lease != lease || hold.ticket != job.attempt) && !planted(Bug::kGivenBackByAnother)) {
    return false;
  }
  if (job.verdict == Verdict::kWorking || job.verdict == Verdict::kWaiting) {
    hold.has_started = job.verdict == Verdict::kWorking;
    hold.due = now_ + queue_.keep.patience;
    return true;
  }
  const bool has_failed = job.verdict == Verdict::kFailed || job.verdict == Verdict::kRetry;
  JobRecord record = release(job.position, has_failed);
  if (job.verdict == Verdict::kPassed) {
    // Or jobs that no worker wants would keep all of them from the others.
    record.phase = record.passes == 0 ? Phase::kReady : Phase::kUndated;
    record.due = record.passes == 0 ? now_ : backoff_after(record.passes, command.value);
    if (record.passes < UINT8_MAX) ++record.passes;
    record.returned_by = lease;
  } else if (has_failed) {
    const bool backs_off = job.delay == kBackoff;
    record = {.phase = Phase::kUndated,
              .attempts = record.attempts,
              .due = backs_off ? backoff_after(record.attempts, command.value) : job.delay,
              .returned_by = backs_off ? lease : kNoLease,
              .error = Blob(job.error)};
    if (!tables_.shares.admits(queue_.id.value, StateTable::kMemory)) record.error = {};
    if (job.delay == Nanos{}) std::tie(record.phase, record.due) = std::pair(Phase::kReady, now_);
    if (job.delay != Nanos{}) count(lease, Outcome::kFailure);
  }
  if (!planted(Bug::kReturnedJobDropped))
    tables_.jobs.add({queue_.id, job.position}, std::move(record));
  return true;
}

bool Queue::cancel(std::uint64_t position, std::uint64_t pieces_bytes) {
  if (describe_job(queue_, tables_, position, now_).state == JobState::kGone) return false;
  queue_.held.erase(position);
  tables_.jobs.take({queue_.id, position});
  erase({position, position}, pieces_bytes);
  return true;
}

// The job has waited for a lease or a timeout already, so there is no backoff.
void Queue::take_back(std::uint64_t position, bool has_died) {
  const JobHold hold = queue_.held.at(position);
  JobRecord record = release(position, hold.has_started);
  record.due = now_;
  record.returned_by = hold.lease;
  if (hold.has_started) {
    record.has_crashed = has_died;
    record.error = Blob(bytes_in(has_died ? "its worker died" : "its worker was late"));
    count(hold.lease, Outcome::kFailure);
  }
  if (!planted(Bug::kLostJobForgotten)) tables_.jobs.add({queue_.id, position}, std::move(record));
}

void Queue::forget_workers(const Leases& leases) {
  for (const auto& [position, hold] : queue_.held) {
    const auto worker = queue_.workers.find(hold.lease);
    if (worker != queue_.workers.end()) worker->second.seen_at = now_;
  }
  absl::erase_if(queue_.workers, [&](const auto& worker) {
    return leases.find(worker.first) == nullptr || is_forgotten(worker.second, now_);
  });
}

// Ends the hold. Returns the job's record as a ready one, for the caller to add again.
JobRecord Queue::release(std::uint64_t position, bool was_tried) {
  JobRecord record = tables_.jobs.take({queue_.id, position}).value_or(JobRecord{});
  record.phase = Phase::kReady;
  record.attempts = queue_.held.extract(position).mapped().attempt - (was_tried ? 0 : 1);
  return record;
}

// Invariant: these jobs are kept, and have neither a hold nor a record.
void Queue::erase(PositionRange range, std::uint64_t pieces_bytes) {
  Entries(queue_, tables_, news_, now_).erase(range, pieces_bytes);
  if (range.last >= queue_.next) advance_next();
}

void Queue::give_to_group(std::uint64_t position) {
  JobRecord record = tables_.jobs.take({queue_.id, position}).value_or(JobRecord{});
  record.phase = Phase::kInGroup;
  tables_.jobs.add({queue_.id, position}, std::move(record));
  if (position == queue_.next) advance_next();
}

void Queue::take_from_group(std::uint64_t position) {
  JobRecord record = tables_.jobs.take({queue_.id, position}).value_or(JobRecord{});
  record.phase = Phase::kReady;
  record.due = {};
  tables_.jobs.add({queue_.id, position}, std::move(record));
}

bool Queue::advance_some() {
  constexpr std::uint64_t kRecordsAtOnce = 64;
  queue_.next = std::max(queue_.next, queue_.first);
  for (int round = 0; round < 2 || tables_.work.allows_more(); ++round) {
    const std::uint64_t from = queue_.next;
    queue_.next = tables_.jobs.next_unrecorded({queue_.id, from}, kRecordsAtOnce);
    tables_.work.add(kLookupWork + (queue_.next - from) / 4);
    const PositionRange deleted = tables_.deleted.from(queue_.id, queue_.next);
    if (deleted.first <= queue_.next) {
      queue_.next = deleted.last + 1;
    } else if (queue_.next - from < kRecordsAtOnce) {
      return true;
    }
  }
  return false;
}

void Queue::advance_next() {
  if (!advance_some()) tables_.tasks.add({queue_.id, {TaskKind::kAdvanceQueue}}, {});
}

void Queue::count(LeaseId worker, Outcome outcome) {
  const auto at = queue_.workers.find(worker);
  if (at == queue_.workers.end()) return;
  WorkerRecord& record = at->second;
  record.seen_at = now_;
  if (outcome == Outcome::kSuccess) record.failures = 0;
  if (outcome == Outcome::kFailure) record.failures = std::min(record.failures, kAttemptsMax) + 1;
}

}  // namespace ringroad::machine

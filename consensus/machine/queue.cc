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

bool is_left_to_leader(const JobRecord& job, const Rules& rules) {
  return job.is_spent && rules.ends_jobs_once;
}

// 0: none.
std::uint64_t first_returned(const Stream& inbox, const StreamTables& tables) {
  const JobRecords& records = tables.jobs;
  for (auto at = records.map().lower_bound(EntryKey{inbox.id, 0});
       at != records.map().end() && at->first.first == inbox.id; ++at) {
    if (at->second.phase != Phase::kHeld && !is_left_to_leader(at->second, tables.rules))
      return at->first.second;
    if (at->second.is_spent) tables.work.add(1);
  }
  return 0;
}

// A worker buries a job that fails its last attempt. One whose failures are excused must not.
std::uint32_t attempts_told(const Stream& queue, const JobRecord& job, const Dispatch& dispatch) {
  const std::uint32_t allowed = attempts_allowed(queue, job);
  return job.attempts < allowed && dispatch.excuses(queue, job) ? allowed + 1 : allowed;
}

Claimed new_jobs(const Stream& queue, const StreamTables& tables, std::uint64_t most,
                 const Dispatch& dispatch) {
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
  return {{queue.next, static_cast<std::uint32_t>(end - queue.next), 1,
           attempts_told(queue, {}, dispatch)}};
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
  const Dispatch dispatch(queue, queue.is_inbox ? kNoLease : lease, now, tables.rules);
  const auto fits = [&](const JobRecord& job) {
    return job.phase == Phase::kReady && !is_left_to_leader(job, tables.rules) &&
           dispatch.may_have(job);
  };
  most = std::min<std::uint64_t>({most, dispatch.jobs_max(), queue.starts_allowed()});
  if (dispatch.prefers_new_jobs()) {
    if (const Claimed fresh = new_jobs(queue, tables, most, dispatch); fresh.jobs.count > 0)
      return fresh;
  }
  const std::uint64_t first =
      queue.is_inbox ? first_returned(queue, tables) : tables.jobs.find_ready(queue.id, fits);
  if (first == 0) return new_jobs(queue, tables, most, dispatch);
  auto at = tables.jobs.map().find(EntryKey{queue.id, first});
  const JobRecord& model = at->second;
  Taken jobs{first, 0, std::min(model.attempts, attempts_allowed(queue, model)) + 1,
             attempts_told(queue, model, dispatch)};
  if (planted(Bug::kRepeatUnmarked)) jobs.attempt = 1;
  const bool runs_alone = jobs.is_suspect() && (model.has_crashed || lease == kNoLease);
  if (runs_alone) most = std::min<std::uint64_t>(most, 1);
  for (; jobs.count < most && at != tables.jobs.map().end(); ++at, ++jobs.count) {
    const JobRecord& job = at->second;
    if (at->first != EntryKey{queue.id, first + jobs.count} || !fits(job) ||
        job.attempts != model.attempts || job.has_crashed != model.has_crashed ||
        job.excused != model.excused) {
      break;
    }
  }
  return {jobs, runs_alone};
}

bool is_forgotten(LeaseId lease, const WorkerRecord& worker, const Leases& leases, Nanos now,
                  bool keeps_healthy) {
  return leases.find(lease) == nullptr ||
         (keeps_healthy ? now - worker.seen_at >= kWorkerMemoryMax : is_stale(worker, now));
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
    if (!record->is_spent) {
      job.due_in =
          record->phase == Phase::kUndated ? record->due : std::max(record->due - now, Nanos{});
    }
  }
  if (const auto held = queue.held.find(position); held != queue.held.end()) {
    const JobHold& hold = held->second;
    job.state = hold.has_started() ? JobState::kRunning : JobState::kReserved;
    job.attempts = hold.attempt - (hold.has_started() ? 0 : 1);
    job.ticket = hold.ticket;
    job.lease = hold.lease;
  }
  return job;
}

bool may_bury(const Stream& queue, const StreamTables& tables, const Request& request,
              const Settlement& end) {
  if (request.kind == Kind::kBury) {
    const JobRecord* const job = tables.jobs.find({queue.id, end.position});
    return job != nullptr && job->is_spent;
  }
  if (!queue.is_scheduled || !keeps(queue, tables, end.position)) return false;
  const auto held = queue.held.find(end.position);
  if (held == queue.held.end()) return request.lease == kNoLease;
  return held->second.lease == request.lease && held->second.ticket == end.attempt;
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

void Queue::give_out(const Taken& jobs, LeaseId lease, std::uint32_t ticket, std::uint64_t starting,
                     std::uint64_t ahead) {
  const bool are_new =
      jobs.first == queue_.next && !tables_.tasks.has(queue_.id, TaskKind::kAdvanceQueue);
  tables_.work.add(jobs.count * kLookupWork);
  for (std::uint64_t at = jobs.first; at < jobs.first + jobs.count; ++at) {
    const auto phase = at - jobs.first >= starting           ? JobHold::Phase::kReserved
                       : at - jobs.first >= starting - ahead ? JobHold::Phase::kAhead
                                                             : JobHold::Phase::kStarted;
    queue_.held.insert(queue_.held.end(), {at, {jobs.attempt, lease, timeout_at(), ticket, phase}});
    if (auto record = are_new ? std::nullopt : tables_.jobs.take({queue_.id, at})) {
      record->phase = Phase::kHeld;
      tables_.jobs.add({queue_.id, at}, *std::move(record));
    }
  }
  if (are_new) queue_.next += jobs.count;
  use_credit(jobs.count);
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
  if (ends_job(job.verdict)) {
    const bool had_record = tables_.jobs.take({queue_.id, job.position}).has_value();
    const auto ended = end_hold(job.position, lease);
    if (!ended && !had_record) return planted(Bug::kResultRepeated);
    // The worker may run a later attempt of the same job.
    if (ended && ended->lease == lease && ended->ticket != job.attempt)
      news_.revoked.push_back({queue_.id, lease});
    erase({job.position, job.position}, pieces_bytes);
    count(lease, job.verdict == Verdict::kDone   ? Outcome::kSuccess
                 : job.verdict == Verdict::kDead ? Outcome::kFailure
                                                 : Outcome::kNone);
    return true;
  }
  const auto held = queue_.held.find(job.position);
  if (held == queue_.held.end()) return false;
  JobHold& hold = held->second;
  if ((hold.lease != lease || hold.ticket != job.attempt) && !planted(Bug::kGivenBackByAnother)) {
    return false;
  }
  if (keeps_hold(job.verdict)) {
    set_phase(hold, job.verdict == Verdict::kWorking   ? JobHold::Phase::kStarted
                    : job.verdict == Verdict::kWaiting ? JobHold::Phase::kReserved
                    : job.verdict == Verdict::kAhead   ? JobHold::Phase::kAhead
                                                       : JobHold::Phase::kUnstored);
    return true;
  }
  const bool has_failed = job.verdict == Verdict::kFailed || job.verdict == Verdict::kRetry;
  JobRecord record = release(job.position, has_failed || job.verdict == Verdict::kSpent, lease);
  if (job.verdict == Verdict::kSpent) {
    record.is_spent = true;
    record.error = Blob(job.error);
  } else if (job.verdict == Verdict::kPassed) {
    // Or jobs that no worker wants would keep all of them from the others.
    record.phase = record.passes == 0 ? Phase::kReady : Phase::kUndated;
    record.due =
        record.passes == 0 ? now_ : backoff_after(record.passes, command.value, queue_.rules);
    if (record.passes < UINT8_MAX) ++record.passes;
    record.returned_by = lease;
  } else if (has_failed || job.verdict == Verdict::kPostponed) {
    record = after_failure(std::move(record), job, lease, command);
  } else {
    use_credit(-1);
  }
  if (!planted(Bug::kReturnedJobDropped)) put_back(job.position, std::move(record));
  return true;
}

// Before the worker's failure is counted. Invariant: the job is ready.
void Queue::end_attempt(JobRecord& job, LeaseId worker, bool judges_worker) {
  if (!tables_.rules.keeps_spent) return;
  tables_.work.add(queue_.workers.size() / 64);
  if (judges_worker && Dispatch(queue_, worker, now_, tables_.rules).excuses(queue_, job))
    ++job.excused;
  job.is_spent = job.attempts >= attempts_allowed(queue_, job);
}

JobRecord Queue::after_failure(JobRecord job, const Settlement& failure, LeaseId worker,
                               Index command) {
  const bool backs_off = failure.delay == kBackoff,
             is_postponed = failure.verdict == Verdict::kPostponed;
  job = {.has_crashed = is_postponed && job.has_crashed,
         .passes = is_postponed ? std::uint8_t{1} : std::uint8_t{0},  // so it counts as returned
         .excused = job.excused,
         .attempts = job.attempts,
         .due = now_,
         .returned_by = backs_off ? worker : kNoLease};
  if (tables_.shares.admits(queue_.id.value, StateTable::kMemory)) job.error = Blob(failure.error);
  const std::uint8_t excused = job.excused;
  if (!is_postponed) end_attempt(job, worker, failure.delay != Nanos{});
  if (failure.delay == Nanos{}) return job;
  const bool is_chosen = !backs_off && tables_.rules.judges_workers;
  count(worker, is_chosen ? Outcome::kRetry : failure_in(job.attempts));
  if (job.is_spent || (backs_off && job.excused != excused)) return job;
  job.phase = Phase::kUndated;
  job.due = backs_off ? backoff_after(job.attempts, command.value, queue_.rules) : failure.delay;
  return job;
}

// ---- rules ----

void Queue::set_rules(const QueueRules& from, std::uint32_t which) {
  QueueRules& rules = queue_.rules;
  if ((which & kSetsPaused) != 0) rules.is_paused = from.is_paused;
  if ((which & kSetsBackoff) != 0) rules.backoff = from.backoff;
  if ((which & kSetsBackoffMax) != 0) rules.backoff_max = from.backoff_max;
  if ((which & kSetsResults) != 0) rules.results_age = from.results_age;
  // Each worker may set the same rate when it starts, which must not refill the bucket.
  if ((which & kSetsRate) == 0 || rules.start_interval == from.start_interval) return;
  rules.start_interval = from.start_interval;
  queue_.credit =
      from.start_interval == Nanos{} ? StartCredit{} : StartCredit{from.start_interval, now_};
}

// A job that comes back unstarted returns its credit.
void Queue::use_credit(std::int64_t starts) {
  if (queue_.rules.start_interval == Nanos{}) return;
  refill_credit();
  Nanos& credit = queue_.credit.time;
  credit = std::clamp(credit - queue_.rules.start_interval * starts, Nanos{}, queue_.credit_max());
}

void Queue::refill_credit() {
  StartCredit& credit = queue_.credit;
  const Nanos passed =
      std::clamp(now_ - credit.filled_at, Nanos{}, queue_.credit_max() - credit.time);
  credit = {credit.time + passed, now_};
}

// ---- ends and returns ----

bool Queue::cancel(std::uint64_t position, std::uint64_t pieces_bytes) {
  if (describe_job(queue_, tables_, position, now_).state == JobState::kGone) return false;
  end_hold(position, kNoLease);
  tables_.jobs.take({queue_.id, position});
  erase({position, position}, pieces_bytes);
  return true;
}

// The job has waited for a lease or a timeout already, so there is no backoff.
void Queue::take_back(std::uint64_t position, bool has_died) {
  const JobHold hold = queue_.held.at(position);
  JobRecord record = release(position, hold.has_started(), kNoLease);
  record.due = now_;
  record.returned_by = hold.lease;
  if (hold.has_started()) {
    const bool is_finished = hold.phase == JobHold::Phase::kUnstored;
    const bool is_excused = hold.phase != JobHold::Phase::kStarted && may_excuse(queue_, record);
    record.has_crashed = has_died && !is_finished;
    record.error = Blob(bytes_in(is_finished ? "its worker left while its result had no space"
                                 : has_died  ? "its worker died"
                                             : "its worker was late"));
    if (is_excused) ++record.excused;
    end_attempt(record, hold.lease, !has_died && !is_excused);
    count(hold.lease, failure_in(hold.attempt));
  } else {
    use_credit(-1);
  }
  if (!planted(Bug::kLostJobForgotten)) put_back(position, std::move(record));
}

void Queue::forget_workers(const Leases& leases, bool keeps_healthy) {
  for (const auto& [position, hold] : queue_.held) {
    const auto worker = queue_.workers.find(hold.lease);
    if (worker != queue_.workers.end()) worker->second.seen_at = now_;
  }
  absl::erase_if(queue_.workers, [&](const auto& worker) {
    return is_forgotten(worker.first, worker.second, leases, now_, keeps_healthy);
  });
}

void Queue::set_phase(JobHold& hold, JobHold::Phase phase) {
  const bool is_unstored = phase == JobHold::Phase::kUnstored;
  queue_.unstored_jobs -= hold.phase == JobHold::Phase::kUnstored ? 1 : 0;
  queue_.unstored_jobs += is_unstored ? 1 : 0;
  hold.phase = phase;
  hold.due =
      std::max(timeout_at(), is_unstored ? tables_.uptime(now_) + kUnstoredTimeout : Nanos{});
}

// `by` is the worker whose report ends it. Another holder has to be told.
std::optional<JobHold> Queue::end_hold(std::uint64_t position, LeaseId by) {
  const auto held = queue_.held.find(position);
  if (held == queue_.held.end()) return std::nullopt;
  const JobHold hold = held->second;
  queue_.held.erase(held);
  queue_.unstored_jobs -= hold.phase == JobHold::Phase::kUnstored ? 1 : 0;
  if (hold.lease != by) news_.revoked.push_back({queue_.id, hold.lease});
  return hold;
}

// Spent jobs go behind all others, or many of them would hide the ready ones from a claim.
void Queue::put_back(std::uint64_t position, JobRecord job) {
  if (job.phase == Phase::kReady && is_left_to_leader(job, tables_.rules)) job.due = kClockMax;
  tables_.jobs.add({queue_.id, position}, std::move(job));
}

// Ends the hold. Returns the job's record as a ready one, for the caller to put back.
JobRecord Queue::release(std::uint64_t position, bool was_tried, LeaseId by) {
  JobRecord record = tables_.jobs.take({queue_.id, position}).value_or(JobRecord{});
  record.phase = Phase::kReady;
  record.attempts = end_hold(position, by).value_or(JobHold{}).attempt - (was_tried ? 0 : 1);
  record.is_spent =
      tables_.rules.keeps_spent && record.attempts >= attempts_allowed(queue_, record);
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
  use_credit(1);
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

// A job that fails again says little about its worker.
Queue::Outcome Queue::failure_in(std::uint32_t attempt) const {
  return attempt > 1 && tables_.rules.judges_workers ? Outcome::kRepeatedFailure
                                                     : Outcome::kFailure;
}

void Queue::count(LeaseId worker, Outcome outcome) {
  const auto at = queue_.workers.find(worker);
  if (at == queue_.workers.end()) return;
  WorkerRecord& record = at->second;
  record.seen_at = now_;
  if (outcome == Outcome::kSuccess) record.failures = record.retries = 0;
  if (outcome == Outcome::kFailure && record.failures <= kAttemptsMax) ++record.failures;
  if (outcome == Outcome::kRepeatedFailure && record.failures < kFailingAfter) ++record.failures;
  if (outcome == Outcome::kRetry && record.retries <= kAttemptsMax) ++record.retries;
}

}  // namespace ringroad::machine

// How a worker gets its jobs: one claim at a time, whose entries it then reads.
#include <algorithm>
#include <numeric>
#include <utility>

#include "consensus/agent/reading.h"
#include "consensus/agent/worker.h"

namespace ringroad::agent {

namespace {

constexpr std::uint32_t kTicketFirst = 1U << 31;

}  // namespace

std::uint32_t Worker::room() const {
  const auto most = static_cast<std::uint32_t>(std::min<std::size_t>(window_, starts_.held_max()));
  return most - std::min(most, open_ + reports_->unstored());
}

// An inbox claims nothing ahead of a report that gives an earlier message back.
void Worker::maybe_ask() {
  if (stream_.empty() || is_closed() || is_asking_ || room() == 0 || alone_ != 0 || has_ended() ||
      !agent().presence().is_named() ||
      (is_inbox() && (reports_->is_returning() || !agent().closing_inboxes.empty()))) {
    return;
  }
  is_asking_ = true;
  may_have_jobs_ ? claim() : await_work();
}

void Worker::await_work() {
  const auto on_end = [worker = self<Worker>()](const RegistryEnd& end) {
    worker->may_have_jobs_ = end.reader().answer().count > 0;
    worker->queue_id_ = machine::StreamId{end.reader().answer().value};
    worker->finish_asking(end.error);
  };
  awaiting_ = line().ask({.request = {.kind = Kind::kAwaitWork,
                                      .key = bytes_in(stream_),
                                      .lease = agent().presence().lease()},
                          .consistency = DIST_REGISTRY_STALE,
                          .flags = host::kWaits},
                         on_end);
}

void Worker::claim() {
  is_taking_ = true;
  const Hold hold{queue_id_, agent().presence().lease(), kTicketFirst | ++agent().claims};
  const std::uint64_t starting =
      reserved_ > 0 ? 0 : starts_.jobs() - std::min<std::size_t>(starts_.jobs(), open_);
  const std::uint64_t ahead = starting - std::min<std::uint64_t>(starting, free_handlers());
  Buffer value;
  if (ahead > 0) machine::append_item(machine::PositionItem{ahead}, value);
  const machine::Request request{.kind = Kind::kClaim,
                                 .key = bytes_in(stream_),
                                 .value = value,
                                 .revision = machine::Revision{hold.ticket},
                                 .lease = hold.lease,
                                 .position = machine::LogPosition{starting},
                                 .after = queue_id_.value,
                                 .limit = room()};
  line().ask({.request = request}, [worker = self<Worker>(),
                                    batch = Batch{.hold = hold, .holds_checked = revocation_news_},
                                    starting, ahead](const RegistryEnd& end) {
    const auto claimed = machine::Claimed::of(end.reader().answer());
    worker->may_have_jobs_ = claimed.has_more;
    if (end.error != DIST_REGISTRY_OK || claimed.jobs.count == 0)
      return worker->finish_asking(end.error);
    worker->on_claimed(claimed, batch, starting, ahead);
  });
}

// The cluster does not start a job ahead that has to run alone.
void Worker::on_claimed(const machine::Claimed& claimed, Batch batch, std::uint64_t starting,
                        std::uint64_t ahead) {
  const machine::Taken& jobs = claimed.jobs;
  batch.claimed = claimed;
  batch.hold.restores = line().restores();
  batch.next = jobs.first;
  batch.end = jobs.first + jobs.count;
  batch.ahead_from = std::min(jobs.first + starting - ahead, batch.end);
  batch.started_end =
      claimed.runs_alone ? batch.ahead_from : std::min(jobs.first + starting, batch.end);
  batch.claimed_at = line().now();
  latest_hold_ = batch.hold;
  batch_ = std::move(batch);
  if (!check_timer_) check_soon(batch_.claimed_at);
  std::vector<std::uint64_t> retried(jobs.attempt > 1 ? jobs.count : 0);
  std::iota(retried.begin(), retried.end(), jobs.first);
  const auto worker = self<Worker>();
  list_jobs(
      line(), stream_, batch_.hold.stream, retried,
      [worker](const machine::JobItem& job) {
        worker->batch_.errors[job.position] = text_in(job.error);
      },
      [worker] { worker->read_batch(); });
}

void Worker::read_batch() {
  const auto on_end = [this, kept = self<Worker>()](dist_registry_error_t error,
                                                    std::uint32_t step) {
    for (; batch_.next < batch_.end; ++batch_.next) {
      reports_->add(batch_.hold, {.position = batch_.next, .verdict = machine::Verdict::kUntried});
    }
    batch_ = {};
    step_ = step;
    if (error == DIST_REGISTRY_TOO_LARGE) end_as_too_large(stream_);
    finish_asking(error);
  };
  // The node has applied the claim, so it knows the entries. After its restart they may go back.
  read_range(
      line(),
      {.stream = stream_,
       .id = batch_.hold.stream,
       .first = batch_.next,
       .end = batch_.end,
       .step = step_,
       .consistency = DIST_REGISTRY_STALE},
      [worker = self<Worker>()](machine::StreamId stream, const machine::LogItem& item) {
        worker->on_entry(stream, item);
      },
      on_end);
}

void Worker::on_entry(machine::StreamId stream, const machine::LogItem& item) {
  const machine::Taken& jobs = batch_.claimed.jobs;
  const Entry entry = decode_entry(item.payload).value_or(Entry{.body = item.payload});
  auto job = agent().make_message(DIST_AGENT_JOB, std::string_view(stream_).substr(2),
                                  text_in(entry.sender));
  job->fill(entry, stream_, stream, item.position.value);
  job->hold = {stream, batch_.hold.lease, batch_.hold.ticket, batch_.hold.restores};
  job->taken_at = job->extended_at = batch_.claimed_at;
  job->attempt = std::min(jobs.attempt, jobs.attempts_max);
  job->is_last_attempt = jobs.attempt >= jobs.attempts_max;
  job->is_spent = jobs.attempt > jobs.attempts_max;
  job->is_reserved = job->position >= batch_.started_end;
  job->is_ahead = job->position >= batch_.ahead_from;
  job->holds_checked = batch_.holds_checked;
  if (!batch_.errors.empty()) job->set_last_error(batch_.errors[job->position]);
  batch_.next = job->position + 1;
  if (is_closed()) return decline(*job);
  ++open_;
  reserved_ += job->is_reserved ? 1 : 0;
  if (batch_.claimed.runs_alone) alone_ = job->position;
  push(std::move(job));
}

// They are not extended. So what cannot be read here goes to another worker after the timeout.
void Worker::reserve_unread() {
  while (batch_.started_end > batch_.next) {
    reports_->add(batch_.hold,
                  {.position = --batch_.started_end, .verdict = machine::Verdict::kWaiting});
  }
}

void Worker::finish_asking(dist_registry_error_t error) {
  is_taking_ = false;
  is_asking_ = error != DIST_REGISTRY_OK;
  if (is_asking_) {
    line().later(Line::kRetryPause,
                 [worker = self<Worker>()] { worker->finish_asking(DIST_REGISTRY_OK); });
  }
  go_on();
}

}  // namespace ringroad::agent

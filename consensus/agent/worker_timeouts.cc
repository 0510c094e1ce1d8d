// A worker extends the jobs that it holds, and gives back those that wait too long. It learns of
// revoked jobs and of its queue's timeout from a query that waits.
#include <algorithm>
#include <utility>

#include "consensus/agent/worker.h"

namespace ringroad::agent {

void Worker::on_start(Message& request) {
  if (request.kind != DIST_AGENT_JOB) return;
  const Nanos now = line().now();
  const bool was_reported_unstarted = request.is_ahead && request.extended_at > request.started_at;
  request.started_at = now;
  if (!was_reported_unstarted && !timeout_.extends_at_start(now - request.extended_at)) return;
  renew(request, now);
  reports_->send();
}

void Worker::send_extension(Message& job) {
  renew(job, line().now());
  go_on();
}

// A job that runs alone may kill the program before the report of its start is out.
bool Worker::counts_as_started(const Message& job) const {
  return job.progress.has_started() || (job.position == alone_ && job.taken_slot);
}

void Worker::renew(Message& job, Nanos now) {
  using machine::Verdict;
  job.extended_at = now;
  job.is_ahead = !counts_as_started(job);
  report(job, job.is_reserved ? Verdict::kWaiting
              : job.is_ahead  ? Verdict::kAhead
                              : Verdict::kWorking);
}

// ---- its own timer ----

// Jobs that are done sooner cost no query for revocations and their queue's timeout.
void Worker::check_soon(Nanos now) {
  constexpr Nanos kPause = milliseconds(20);
  if (!check_timer_ || check_timer_->first > now + kPause) check_after(kPause);
}

void Worker::check_after(Nanos pause) {
  if (check_timer_) line().cancel(*check_timer_);
  check_timer_ = line().at(line().now() + pause, [worker = self<Worker>()] {
    worker->check_timer_.reset();
    worker->check();
  });
}

// Goes on after close(), while handlers run.
void Worker::check() {
  if (!has_jobs()) {
    if (is_closed()) line().forget(std::exchange(watch_tag_, 0));
    return;
  }
  const Nanos now = line().now();
  revoke_lost();
  await_revocation();
  check_holds();
  extend_running(now);
  check_waiting(now);
  go_on();
  check_after(timeout_.check_interval());
}

// This also tells the cluster which of these jobs have really started.
void Worker::extend_running(Nanos now) {
  for (Message* const job : taken()) {
    if (job->kind != DIST_AGENT_JOB || job->progress.is_revoked()) continue;
    const bool has_started = job->progress.has_started();
    const Nanos age = now - job->extended_at;
    if (job->is_ahead == counts_as_started(*job) ||
        (job->run_until != kNever
             ? timeout_.extends_waiting(age)
             : timeout_.extends_running(age, now - job->started_at, has_started)))
      renew(*job, now);
  }
}

bool Worker::is_overdue(Nanos taken_at, Nanos now) {
  return now - taken_at >= StartLimit::ahead_max(line().write_time()) ||
         timeout_.extends_waiting(now - taken_at);
}

void Worker::check_waiting(Nanos now) {
  if (is_overdue(batch_.claimed_at, now)) reserve_unread();
  for (const auto& job : unfinished_) {
    if (is_overdue(job->taken_at, now)) reserve_again(*job);
  }
  const auto ready = std::ranges::find_if(queue_, is_job);
  // Jobs whose pieces cannot be read here are not extended, so another worker gets them.
  if (ready == queue_.end() && held_back_.empty()) return;
  const Message& first = ready == queue_.end() ? *held_back_.front() : **ready;
  const auto reserved =
      std::ranges::partition_point(held_back_, [](const auto& job) { return !job->is_reserved; });
  const bool is_busy = !is_hungry_ && !is_awaited();
  // A program that polls may come back for its job much later. One that is always busy with calls
  // would never start a job if it returned each.
  const bool has_waited =
      is_busy && !has_returned_
          ? is_overdue(first.taken_at, now) ||
                (reserved != held_back_.end() && is_overdue((*reserved)->taken_at, now))
          : !is_awaited() && timeout_.returns_waiting(now - std::max(last_start_, first.taken_at));
  if (has_waited && !is_inbox()) {  // an inbox has no other worker
    starts_.on_returned(running_);
    has_returned_ = true;
    hold_back_ready();
    return_held_back();
  } else if (ready != queue_.end() && is_overdue(first.taken_at, now) && running_ > 0 && is_busy) {
    starts_.reset(running_);
    hold_back_ready();
    for (const auto& job : held_back_) reserve_again(*job);
  }
  for (const auto* const waiting : {&queue_, &held_back_, &unfinished_}) {
    for (const auto& job : *waiting) {
      if (is_job(job) && timeout_.extends_waiting(now - job->extended_at)) renew(*job, now);
    }
  }
}

// ---- revocations ----

// From index 0, the reply comes at once.
void Worker::await_revocation() {
  if (watched_.stream != latest_hold_.stream || watched_.lease != latest_hold_.lease ||
      watched_.restores != line().restores()) {
    line().forget(std::exchange(watch_tag_, 0));
    watched_ = {latest_hold_.stream, latest_hold_.lease, 0, line().restores()};
    watched_index_ = 0;
  }
  if (watch_tag_ != 0) return;
  watch_tag_ = line().ask({.request = {.kind = Kind::kAwaitRevocation,
                                       .key = bytes_in(stream_),
                                       .lease = watched_.lease,
                                       .position = machine::LogPosition{watched_index_},
                                       .after = watched_.stream.value},
                           .consistency = DIST_REGISTRY_STALE,
                           .flags = host::kWaits},
                          std::bind_front(&Worker::on_revocation, self<Worker>()));
}

// After an error, the timer asks again.
void Worker::on_revocation(const RegistryEnd& end) {
  watch_tag_ = 0;
  if (end.error == DIST_REGISTRY_NOT_FOUND) {  // the queue was removed
    ++revocation_news_;
    return check_holds();
  }
  if (end.error != DIST_REGISTRY_OK) return;
  watched_index_ = end.next.number;
  if (const machine::Answer answer = end.reader().answer(); answer.count > 0) {
    timeout_ = JobTimeout(Nanos{static_cast<std::int64_t>(answer.value)});
    ++revocation_news_;
  }
  check();
}

// Finds the running and ready jobs that are cancelled, or no longer this worker's. Reserved ones
// are found when they start.
void Worker::check_holds() {
  const auto for_each_started = [this](const auto& visit) {
    for (Message* const job : taken()) visit(*job);
    for (const auto& message : queue_) visit(*message);
  };
  if (is_checking_holds_) return;
  std::vector<std::uint64_t> positions;
  machine::StreamId stream;
  for_each_started([&](const Message& job) {
    if (job.kind != DIST_AGENT_JOB || job.progress.is_revoked() ||
        job.holds_checked == revocation_news_)
      return;
    if (positions.empty()) stream = job.hold.stream;
    if (job.hold.stream == stream) positions.push_back(job.position);
  });
  if (positions.empty()) return;
  const auto holds = std::make_shared<std::map<std::uint64_t, Hold>>();
  const auto on_end = [=, this, kept = self<Worker>(), asked_at = line().now(),
                       news = revocation_news_] {
    is_checking_holds_ = false;
    for_each_started([&](Message& job) {
      const auto found = holds->find(job.position);
      if (found == holds->end() || job.hold.stream != stream || job.taken_at > asked_at) return;
      job.holds_checked = news;
      if (found->second.lease != job.hold.lease || found->second.ticket != job.hold.ticket)
        revoke(job);
    });
    if (news != revocation_news_) check_holds();
    if (std::ranges::none_of(queue_, [](const auto& job) { return job->progress.is_revoked(); }))
      return;
    hold_back_ready();
    return_held_back();
    go_on();
  };
  is_checking_holds_ = true;
  list_jobs(
      line(), stream_, stream, positions,
      [holds, stream](const machine::JobItem& job) {
        (*holds)[job.position] = {stream, job.lease, job.ticket};
      },
      on_end);
}

}  // namespace ringroad::agent

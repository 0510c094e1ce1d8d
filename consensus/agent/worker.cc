#include "consensus/agent/worker.h"

#include <algorithm>
#include <utility>

namespace ringroad::agent {

namespace {

using machine::Verdict;

bool is_job(const MessagePointer& message) { return message->kind == DIST_AGENT_JOB; }

dist_agent_error_t answered_already() {
  return fail(DIST_AGENT_INVALID_ARGUMENT, "it is answered already");
}

}  // namespace

dist_agent_error_t serve(Agent& agent, const std::string& service, const std::string& queue,
                         std::uint32_t window, Nanos deadline, SourceOut source) {
  agent.presence().enter();
  if (agent.services.contains(service)) {
    return fail(DIST_AGENT_NAME_TAKEN,
                "this agent serves " + service + " already; fix: let threads share its source");
  }
  const auto worker = std::make_shared<Worker>(agent.shared_from_this(), service, queue, window);
  agent.sources.insert(source = worker);
  return worker->begin(deadline);
}

bool has_lost(Agent& agent, const Message& message) {
  return message.is_revoked ||
         (message.kind == DIST_AGENT_JOB ? agent.presence().lease() != message.hold.lease
                                         : agent.line().now() >= message.deadline);
}

bool is_revoked(Agent& agent, const Message& message) {
  message.knows_revoked |= has_lost(agent, message);
  return message.knows_revoked;
}

dist_agent_error_t Worker::begin(Nanos deadline) {
  reports_->set_listener(
      [weak = std::weak_ptr(self<Worker>())](std::uint64_t request, bool is_whole) {
        if (const auto worker = weak.lock()) worker->on_confirmed(request, is_whole);
      });
  if (!service_.empty()) agent().services[service_] = this;
  if (!service_.empty() && !stream_.empty()) {
    const std::string key = join(kAgentServices, service_, " ", agent().name());
    if (const auto error = agent().presence().announce(key, line().address().type, deadline);
        error != DIST_AGENT_OK) {
      return error;
    }
    key_ = key;
  }
  go_on();
  return DIST_AGENT_OK;
}

void Worker::on_close() {
  agent().services.erase(service_);
  if (!key_.empty()) agent().presence().withdraw(key_);
  line().forget(awaiting_);
  for (const auto* const messages : {&queue_, &held_back_, &unfinished_}) {
    for (const auto& message : *messages) decline(*message);
  }
  held_back_.clear();
  reserve_unread();
  go_on();
}

// After each change.
void Worker::go_on() {
  start_more();
  reports_->send();
  maybe_ask();
  note_closing();
}

void Worker::note_closing() {
  if (!is_closed() || !is_inbox()) return;
  if (is_taking_ || !reports_->is_idle()) {
    agent().closing_inboxes.insert(shared_from_this());
  } else if (agent().closing_inboxes.erase(shared_from_this()) == 1) {
    for (const auto& source : agent().sources) source->on_named();
  }
}

// The program has not seen it, so another agent may have it.
void Worker::decline(const Message& message) {
  if (message.kind == DIST_AGENT_JOB) {
    report(message, Verdict::kUntried);
    return;
  }
  tell_caller(message, Note::Type::kNotServed);
  close_call(message);
}

std::uint64_t Worker::revocations() {
  const auto count = [this](Message& message) {
    if (message.is_revocation_counted || !has_lost(agent(), message)) return;
    message.is_revocation_counted = true;
    ++revocations_;
  };
  for (Message* const job : running_) count(*job);
  for (const auto& [key, call] : agent().open_calls) {
    if (call.message->source.get() == this) count(*call.message);
  }
  return revocations_;
}

// ---- answers ----

dist_agent_error_t Worker::answer(const Message& message, Note::Type type, Bytes data) {
  if (message.is_answered) return answered_already();
  if (message.kind == DIST_AGENT_CALL) return reply(message, type, data);
  if (type == Note::Type::kPart) {
    return fail(DIST_AGENT_INVALID_ARGUMENT, "the result of a job has no parts");
  }
  if (type != Note::Type::kReply || message.knows_revoked)
    return give_up(message, {.why = text_in(data)});
  reports_->finish(message, data);
  forget(message);
  go_on();
  return DIST_AGENT_OK;
}

dist_agent_error_t Worker::give_up(const Message& job, const Failure& failure) {
  if (job.is_answered) return answered_already();
  if (job.kind == DIST_AGENT_CALL) {
    job.is_answered = failure.verdict == Verdict::kPassed && job.parts == 0;
    if (!job.is_answered) return reply(job, Note::Type::kFailure, bytes_in(failure.why));
    decline(job);
    return DIST_AGENT_OK;
  }
  const bool postpones = failure.verdict == Verdict::kPostponed;
  const bool is_chosen = failure.verdict == Verdict::kDead || failure.delay != machine::kBackoff;
  if (failure.verdict == Verdict::kPassed) {
    // Repeated passes delay a job, which would let later messages of an inbox overtake it.
    report(job, is_inbox() && is_closed() ? Verdict::kUntried : Verdict::kPassed);
  } else if (!postpones && (job.is_last_attempt || failure.verdict == Verdict::kDead) &&
             !job.knows_revoked) {
    reports_->bury(job, failure.why, is_chosen ? Verdict::kRejected : Verdict::kDead);
  } else {
    reports_->add(job.hold,
                  {.position = job.position,
                   .verdict = postpones ? Verdict::kPostponed : Verdict::kRetry,
                   .delay = failure.delay,
                   .error = bytes_in(shortened(failure.why, machine::kJobErrorBytesMax))});
  }
  forget(job);
  go_on();
  return DIST_AGENT_OK;
}

dist_agent_error_t Worker::extend(const Message& job) {
  if (job.kind != DIST_AGENT_JOB || job.is_answered) return Source::extend(job);
  report(job, Verdict::kWorking);
  go_on();
  return DIST_AGENT_OK;
}

// A reader that leaves its inbox early does not delay the next one.
void Worker::on_release(const Message& message) {
  if (message.is_answered) return;
  (void)give_up(message, {.delay = is_inbox() ? Nanos{} : machine::kBackoff,
                          .why = "the agent gave no answer"});
}

bool Worker::admits(Message& job, bool is_whole) {
  if (is_whole && !job.is_spent) return true;
  std::string why =
      *job.last_error != '\0' ? job.last_error : "the worker of its last attempt died or was late";
  if (!is_whole) {  // the dead letter has the reason instead of the data
    why = join("entry ", std::to_string(job.position), " of ", stream_words(stream_)) +
          (job.is_lost ? " is lost" : " is lost: its pieces are gone");
    job.clear_body();
    job.append(bytes_in(why));
    job.is_last_attempt |= job.is_lost;
    if (std::exchange(job.is_lost, true)) job.time_ns = agent().new_entry(0).time_ns;
  }
  (void)give_up(job, {.delay = {}, .why = why});
  return false;
}

std::uint64_t Worker::report(const Message& job, Verdict verdict) {
  return reports_->add(job.hold, {.position = job.position, .verdict = verdict});
}

void Worker::forget(const Message& job) {
  job.is_answered = true;
  --open_;
  reserved_ -= job.is_reserved ? 1 : 0;
  if (job.position == alone_) alone_ = 0;
  if (!job.running_slot) return;
  const std::size_t slot = *job.running_slot;
  starts_.on_answer(line().now() - job.started_at, line().write_time());
  running_[slot] = running_.back();
  running_[slot]->running_slot = slot;
  running_.pop_back();
}

// ---- starts ----

void Worker::on_whole(MessagePointer message) {
  if (held_back_.empty() && !message->is_reserved) return enqueue(std::move(message));
  if (!held_back_.empty() && held_back_.back()->is_reserved) reserve_again(*message);
  held_back_.push_back(std::move(message));
  start_more();
  reports_->send();
}

void Worker::on_demand(std::size_t wanted) {
  is_hungry_ = true;
  wanted_ = wanted;
  if (queue_.size() >= wanted && !has_returned_) return;
  if (!idle_askers_.empty()) tell_idle();
  starts_.on_demand(running_.size() + wanted, queue_.empty() && !held_back_.empty());
  go_on();
}

void Worker::start_more() {
  if (reserved_ == 0 || open_ - reserved_ >= starts_.jobs()) return;
  auto next =
      std::ranges::partition_point(held_back_, [](const auto& job) { return !job->is_reserved; });
  for (const Nanos now = line().now();
       next != held_back_.end() && open_ - reserved_ < starts_.jobs(); ++next) {
    Message& job = **next;
    job.is_reserved = false;
    --reserved_;
    job.taken_at = job.extended_at = now;
    job.start_report = report(job, Verdict::kWorking);
  }
}

// The answer does not say which report had no effect, so all jobs that wait for it go back.
void Worker::on_confirmed(std::uint64_t request, bool is_whole) {
  while (!held_back_.empty() && !held_back_.front()->is_reserved &&
         held_back_.front()->start_report <= request) {
    if (!is_whole) {
      return_held_back();
      break;
    }
    enqueue(std::move(held_back_.front()));
    held_back_.pop_front();
  }
  go_on();
}

void Worker::on_start(Message& message) {
  is_hungry_ = false;
  if (message.kind == DIST_AGENT_CALL) {
    if (message.is_known_queued) tell_caller(message, Note::Type::kDequeued);
    return;
  }
  Message& job = message;
  has_returned_ = false;
  last_start_ = line().now();
  job.running_slot = running_.size();
  running_.push_back(&job);
  start_timeout(job, last_start_);
}

void Worker::restart(const Message& job) {
  if (job.is_answered || !job.running_slot || has_lost(agent(), job)) return;
  start_timeout(*running_[*job.running_slot], line().now());
}

void Worker::start_timeout(Message& job, Nanos now) {
  job.started_at = now;
  if (!timeout_.extends_at_start(now - job.extended_at)) return;
  renew(job, now);
  reports_->send();
}

void Worker::reserve_again(Message& job) {
  if (std::exchange(job.is_reserved, true)) return;
  ++reserved_;
  renew(job, line().now());
}

// The caller reserves or returns them.
void Worker::hold_back_ready() {
  for (auto at = queue_.rbegin(); at != queue_.rend(); ++at) {
    if (is_job(*at)) held_back_.push_front(std::move(*at));
  }
  std::erase(queue_, nullptr);
}

void Worker::return_held_back() {
  for (const auto& job : std::exchange(held_back_, {})) {
    decline(*job);
    forget(*job);
    discard(*job);
  }
}

// ---- timeouts ----

void Worker::renew(Message& job, Nanos now) {
  job.extended_at = now;
  report(job, job.is_reserved ? Verdict::kWaiting : Verdict::kWorking);
}

// Goes on after close(), while handlers run.
void Worker::check_after(Nanos pause) {
  line().later(pause, [this, kept = self<Worker>()] {
    is_checking_ = is_taking_ || (is_closed() ? !running_.empty() : open_ > 0);
    if (is_checking_) ask_for_timeout();
  });
}

void Worker::ask_for_timeout() {
  const std::string behind = machine::successor(bytes_in(stream_));
  line().ask(
      {.request = {.kind = Kind::kListStreams, .key = bytes_in(stream_), .end = bytes_in(behind)},
       .consistency = DIST_REGISTRY_STALE},
      [worker = self<Worker>()](const RegistryEnd& end) {
        machine::StreamItem queue;
        if (end.error == DIST_REGISTRY_OK && end.reader().take(queue)) {
          worker->timeout_ = JobTimeout(queue.keep.patience);
          worker->check_jobs(worker->line().now());
        }
        if (end.error == DIST_REGISTRY_OK) {  // also when the queue was removed
          worker->check_holds();
          worker->go_on();
        }
        worker->check_after(worker->timeout_.check_interval());
      });
}

bool Worker::is_overdue(Nanos taken_at, Nanos now) {
  return now - taken_at >= StartLimit::ahead_max(line().write_time()) ||
         timeout_.extends_waiting(now - taken_at);
}

void Worker::check_jobs(Nanos now) {
  for (Message* const job : running_) {
    if (!job->is_revoked &&
        timeout_.extends_running(now - job->extended_at, now - job->started_at)) {
      renew(*job, now);
    }
  }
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
    starts_.on_returned(running_.size());
    has_returned_ = true;
    hold_back_ready();
    return_held_back();
  } else if (ready != queue_.end() && is_overdue(first.taken_at, now) && !running_.empty() &&
             is_busy) {
    starts_.reset(running_.size());
    hold_back_ready();
    for (const auto& job : held_back_) reserve_again(*job);
  }
  for (const auto* const waiting : {&queue_, &held_back_, &unfinished_}) {
    for (const auto& job : *waiting) {
      if (is_job(job) && timeout_.extends_waiting(now - job->extended_at)) renew(*job, now);
    }
  }
}

// Finds the running and ready jobs that are cancelled, or no longer this worker's. Reserved ones
// are found when they start.
void Worker::check_holds() {
  const auto for_each_started = [this](const auto& visit) {
    for (Message* const job : running_) visit(*job);
    for (const auto& message : queue_) visit(*message);
  };
  if (is_checking_holds_) return;
  std::vector<std::uint64_t> positions;
  machine::StreamId stream;
  for_each_started([&](const Message& job) {
    if (job.is_revoked) return;
    if (positions.empty()) stream = job.hold.stream;
    if (job.hold.stream == stream) positions.push_back(job.position);
  });
  const auto holds = std::make_shared<std::map<std::uint64_t, Hold>>();
  const auto on_end = [=, this, kept = self<Worker>(), asked_at = line().now()] {
    is_checking_holds_ = false;
    for_each_started([&](Message& job) {
      const auto found = holds->find(job.position);
      if (found == holds->end() || job.hold.stream != stream || job.taken_at >= asked_at) return;
      job.is_revoked |=
          found->second.lease != job.hold.lease || found->second.ticket != job.hold.ticket;
    });
    if (std::ranges::none_of(queue_, &Message::is_revoked)) return;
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

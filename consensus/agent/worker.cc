#include "consensus/agent/worker.h"

#include <algorithm>
#include <utility>

namespace ringroad::agent {

using machine::Verdict;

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

// ---- answers ----

dist_agent_error_t Worker::send_result(const Message& request, Note::Type type, Bytes data) {
  if (request.kind == DIST_AGENT_CALL) return reply(request, type, data);
  reports_->finish(request, data);
  forget(request);
  go_on();
  return DIST_AGENT_OK;
}

dist_agent_error_t Worker::send_failure(const Message& request, const Failure& failure) {
  const bool passes = failure.verdict == Verdict::kPassed;
  if (request.kind == DIST_AGENT_CALL) {
    if (!passes || request.parts > 0)
      return reply(request, Note::Type::kFailure, bytes_in(failure.why));
    decline(request);
    return DIST_AGENT_OK;
  }
  const Message& job = request;
  const bool postpones = failure.verdict == Verdict::kPostponed;
  const bool is_chosen = failure.verdict == Verdict::kDead || failure.delay != machine::kBackoff;
  if (passes) {
    // Repeated passes delay a job, which would let later messages of an inbox overtake it.
    const bool is_untried = is_closed() && (is_inbox() || !job.progress.has_started());
    report(job, is_untried ? Verdict::kUntried : Verdict::kPassed);
  } else if (!postpones && (job.is_last_attempt || failure.verdict == Verdict::kDead) &&
             !job.progress.knows_revoked()) {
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

// A reader that leaves its inbox early does not delay the next one.
Failure Worker::unanswered() const {
  Failure failure = RequestSource::unanswered();
  if (is_inbox()) failure.delay = {};
  return failure;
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
  (void)send_failure(job, {.delay = {}, .why = why});
  return false;
}

std::uint64_t Worker::report(const Message& job, Verdict verdict) {
  return reports_->add(job.hold, {.position = job.position, .verdict = verdict});
}

void Worker::forget(const Message& job) {
  --open_;
  reserved_ -= job.is_reserved ? 1 : 0;
  if (job.position == alone_) alone_ = 0;
  if (!job.taken_slot) return;
  --running_;
  starts_.on_answer(line().now() - job.started_at, line().write_time());
}

// ---- starts ----

void Worker::on_whole(MessagePointer message) {
  if (held_back_.empty() && !message->is_reserved) return enqueue(std::move(message));
  if (!held_back_.empty() && held_back_.back()->is_reserved) reserve_again(*message);
  held_back_.push_back(std::move(message));
  start_more();
  reports_->send();
}

void Worker::on_demand(std::size_t wanted, std::size_t asked) {
  starts_.count_handlers(running_ + asked);
  is_hungry_ = true;
  wanted_ = wanted;
  if (queue_.size() >= wanted && !has_returned_) return;
  if (!idle_askers_.empty()) tell_idle();
  starts_.on_demand(running_ + wanted, queue_.empty() && !held_back_.empty());
  go_on();
}

void Worker::start_more() {
  if (reserved_ == 0 || open_ - reserved_ >= starts_.jobs()) return;
  auto next =
      std::ranges::partition_point(held_back_, [](const auto& job) { return !job->is_reserved; });
  for (const Nanos now = line().now();
       next != held_back_.end() && open_ - reserved_ < starts_.jobs(); ++next) {
    Message& job = **next;
    job.is_ahead = free_handlers() == 0;
    if (job.is_ahead && job.position == alone_) break;  // its attempt has to count
    job.is_reserved = false;
    --reserved_;
    job.taken_at = job.extended_at = now;
    job.start_report = report(job, job.is_ahead ? Verdict::kAhead : Verdict::kWorking);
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

void Worker::on_take(Message& request) {
  is_hungry_ = false;
  if (request.kind == DIST_AGENT_CALL) {
    if (request.is_known_queued) tell_caller(request, Note::Type::kDequeued);
    return;
  }
  has_returned_ = false;
  request.started_at = last_start_ = line().now();
  check_soon(last_start_);
  ++running_;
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

}  // namespace ringroad::agent

#include "consensus/agent/request_source.h"

#include <algorithm>
#include <utility>

namespace ringroad::agent {

namespace {

// Each look goes through all requests, so those that end soon after each other share one.
constexpr Nanos kRevocationStep = milliseconds(20);

dist_agent_error_t answered_already() {
  return fail(DIST_AGENT_INVALID_ARGUMENT, "it is answered already");
}

Nanos end_of_time(const Message& request) { return std::min(request.deadline, request.run_until); }

class RevocationWatcher final : public Source {
 public:
  using Source::Source;

  void on_revoked(const Message& request) override {
    constexpr std::size_t kUnreadMax = 100'000;
    if (has_ended()) return;
    if (queue_.size() == kUnreadMax)
      return end(DIST_AGENT_FULL, "100000 revocations were not read; fix: watch again");
    auto notice = agent().make_message(DIST_AGENT_REVOKED, request.name, request.sender);
    notice->request = request.request;
    notice->id = request.id;
    push(std::move(notice));
  }

 private:
  void on_close() override { agent().revocation_watchers.erase(this); }
};

}  // namespace

dist_agent_error_t watch_revocations(Agent& agent, SourceOut source) {
  agent.sources.insert(source = std::make_shared<RevocationWatcher>(agent.shared_from_this()));
  agent.revocation_watchers.insert(source.get());
  return DIST_AGENT_OK;
}

// ---- taking and starting ----

void RequestSource::on_handed_out(Message& request, bool starts) {
  request.progress.take();
  request.request = ++agent().last_request;
  request.taken_slot = taken_.size();
  taken_.push_back(&request);
  revoke_at(request.deadline);
  on_take(request);
  if (starts && request.progress.start()) on_start(request);
}

dist_agent_error_t RequestSource::start(const Message& request, Nanos run_time) {
  if (request.progress.is_answered()) return answered_already();
  Message& own = *taken_[*request.taken_slot];
  const Nanos now = agent().line().now();
  if (is_lost(own, now)) revoke(own);
  if (!own.progress.start()) return fail(DIST_AGENT_LOST, "it is revoked, and must not start");
  own.run_until = run_time == Nanos{} ? kNever : now + run_time;
  revoke_at(own.run_until);
  on_start(own);
  return DIST_AGENT_OK;
}

dist_agent_error_t RequestSource::extend(const Message& request) {
  if (request.kind == DIST_AGENT_CALL || request.progress.is_answered())
    return Source::extend(request);
  send_extension(*taken_[*request.taken_slot]);
  return DIST_AGENT_OK;
}

// ---- answers ----

bool RequestSource::close(const Message& request) {
  if (!request.progress.answer()) return false;
  const std::size_t slot = *request.taken_slot;
  taken_[slot] = taken_.back();
  taken_[slot]->taken_slot = slot;
  taken_.pop_back();
  if (taken_.empty() && is_closed()) agent().line().cancel(std::exchange(timer_, {kNever, 0}));
  return true;
}

dist_agent_error_t RequestSource::answer(const Message& request, Note::Type type, Bytes data) {
  if (request.progress.is_answered()) return answered_already();
  if (type == Note::Type::kPart) {
    return request.kind == DIST_AGENT_CALL
               ? send_result(request, type, data)
               : fail(DIST_AGENT_INVALID_ARGUMENT, "only a call takes a reply in parts");
  }
  if (type != Note::Type::kReply) return give_up(request, {.why = text_in(data)});
  if (request.progress.knows_revoked())
    return give_up(request, {.why = "it was revoked while it ran, so its result does not count"});
  close(request);
  return send_result(request, type, data);
}

// A caller can be refused before a start. A job cannot fail without one.
dist_agent_error_t RequestSource::give_up(const Message& request, const Failure& failure) {
  if (!close(request)) return answered_already();
  const bool is_untried = !request.progress.has_started() && request.kind != DIST_AGENT_CALL &&
                          failure.verdict == machine::Verdict::kRetry;
  return send_failure(request, is_untried ? Failure{machine::Verdict::kPassed} : failure);
}

void RequestSource::on_release(const Message& request) {
  if (request.progress.is_answered()) return;
  (void)give_up(request, request.progress.has_started()
                             ? unanswered()
                             : Failure{.verdict = machine::Verdict::kPassed,
                                       .why = "the agent has declined it"});
}

// ---- revocations ----

bool RequestSource::is_lost(const Message& request, Nanos now) {
  return now >= end_of_time(request) ||
         (request.kind == DIST_AGENT_JOB && agent().presence().lease() != request.hold.lease);
}

bool RequestSource::is_revoked(const Message& request) {
  if (!request.progress.is_answered() && is_lost(request, agent().line().now()))
    revoke(*taken_[*request.taken_slot]);
  return request.progress.tell_revoked();
}

void RequestSource::revoke(Message& request) {
  if (!request.progress.revoke() || !request.taken_slot) return;
  ++revocations_;
  for (Source* const watcher : agent().revocation_watchers) watcher->on_revoked(request);
}

void RequestSource::revoke_lost() {
  const Nanos now = agent().line().now();
  Nanos next = kNever;
  for (Message* const request : taken_) {
    if (is_lost(*request, now)) revoke(*request);
    if (!request->progress.is_revoked()) next = std::min(next, end_of_time(*request));
  }
  revoke_at(std::max(next, now + kRevocationStep));
}

void RequestSource::revoke_at(Nanos time) {
  if (time >= timer_.first) return;
  agent().line().cancel(timer_);
  timer_ = agent().line().at(time, [weak = std::weak_ptr(self<RequestSource>())] {
    const auto source = weak.lock();
    if (source == nullptr) return;
    source->timer_ = {kNever, 0};
    source->revoke_lost();
  });
}

}  // namespace ringroad::agent

// The calls of a service. calls.cc says how they move from a busy agent to an idle one.
#include <algorithm>
#include <ranges>
#include <utility>

#include "consensus/agent/worker.h"

namespace ringroad::agent {

namespace {

constexpr std::size_t kWaitingCallsBytesMax = 64 << 20;
// For space to reply, if the call has as much time left.
constexpr Nanos kReplyPatience = seconds(5);
// A call that is over sooner costs no further note, and no copy of the directory.
constexpr Nanos kQuickCall = milliseconds(20);
constexpr std::size_t kIdleAskersMax = 65'536;

}  // namespace

void Worker::on_note(const Address& from, const Note& note) {
  if (note.type == Note::Type::kAskIdle) {
    if (idle_askers_.size() < kIdleAskersMax) idle_askers_.insert(from);
    return tell_idle();
  }
  auto call = agent().make_message(DIST_AGENT_CALL, service_, text_in(note.sender), note.data);
  call->caller = from;
  call->call = note.number;
  call->taken_at = line().now();
  call->deadline = call->taken_at + note.time_left;
  if (queued_bytes() > kWaitingCallsBytesMax) {
    return agent().tell(from, {.type = Note::Type::kNotServed,
                               .number = note.number,
                               .part = 1,  // it is full
                               .name = bytes_in(service_)});
  }
  if (!agent().open_calls.try_emplace({from, note.number}, OpenCall{call.get(), this}).second)
    return;
  agent().callers_revision.raise(note.part, call->taken_at);
  call->sync = agent().directory().sync_for_note(note.part);
  push(std::move(call));
  check_calls_later();
}

void Worker::tell_caller(const Message& call, Note::Type type) {
  agent().tell(call.caller, {.type = type, .number = call.call, .name = bytes_in(service_)});
}

void Worker::close_call(const Message& call) { agent().open_calls.erase({call.caller, call.call}); }

// kNotServed: the caller's lease has ended. If it was only suspended, it may call again.
void Worker::on_withdrawn(Message& call, Note::Type why) {
  if (call.source != nullptr) {
    if (why != Note::Type::kRecall) revoke(call);
    return;
  }
  if (why != Note::Type::kAbandon)
    tell_caller(call, why == Note::Type::kRecall ? Note::Type::kRecalled : why);
  close_call(call);
  discard(call);
  queue_.erase(std::ranges::find(queue_, &call, &MessagePointer::get));
}

void Worker::check_calls_later() {
  if (std::exchange(is_checking_calls_, true)) return;
  line().later(kQuickCall, [worker = self<Worker>()] { worker->check_calls(); });
}

void Worker::check_calls() {
  is_checking_calls_ = false;
  const auto is_slow = [now = line().now()](const Message& call) {
    return now - call.taken_at >= kQuickCall;
  };
  for (const MessagePointer& call : queue_ | std::views::reverse) {
    if (call->is_known_queued) break;
    if (call->kind != DIST_AGENT_CALL) continue;
    call->is_known_queued = is_slow(*call);
    call->is_known_queued ? tell_caller(*call, Note::Type::kQueued) : check_calls_later();
  }
  // The directory tells when a caller has gone.
  Directory& directory = agent().directory();
  if (directory.is_started() || agent().open_calls.empty()) return;
  const bool has_slow_call = std::ranges::any_of(
      agent().open_calls, [&](const auto& open) { return is_slow(*open.second.message); });
  has_slow_call ? directory.start() : check_calls_later();
}

void Worker::tell_idle() {
  if (!queue_.empty() || !(is_hungry_ || is_awaited())) return;
  const auto handlers = static_cast<std::uint32_t>(std::max(waiters(), wanted_));
  for (const Address& caller : std::exchange(idle_askers_, {}))
    agent().tell(caller, {.type = Note::Type::kIdle, .part = handlers, .name = bytes_in(service_)});
}

dist_agent_error_t Worker::reply(const Message& call, Note::Type type, Bytes data) {
  const bool is_last = type != Note::Type::kPart;
  const std::uint32_t part = call.parts++;
  const Nanos now = line().now(), deadline = call.progress.is_revoked() ? now : call.deadline;
  const bool has_space = line().await_space(std::min(deadline, now + kReplyPatience), [&] {
    return line().courier().room(call.caller, line().now()) == Room::kFree &&
           agent().reliable_sender().has_space(call.caller, call.call);
  });
  // A caller that lost its lease may still wait, so it gets at least the end of the call.
  if (has_space || is_last) {
    const bool is_whole = has_space && !call.progress.is_revoked() && !call.has_lost_part;
    const Note::Type sent = has_space ? type : Note::Type::kFailure;
    const Nanos retry_time =
        ReliableSender::kRetryTime + Nanos{agent().presence().recent_revision(now)};
    agent().reliable_sender().send(
        call.caller, call.call,
        agent().encode_note({.type = sent,
                             .number = call.call,
                             .time_left = is_whole ? retry_time : Nanos{},
                             .part = part,
                             .name = bytes_in(service_),
                             .data = has_space ? data : bytes_in("the reply could not be sent")}),
        is_last ? call.deadline : deadline);
  }
  // Only now, or a question during the wait would be answered with "it never arrived".
  if (is_last) close_call(call);
  if (has_space) return DIST_AGENT_OK;
  call.has_lost_part = true;
  return fail(DIST_AGENT_NO_RECEIVER, join("the reply does not reach ", call.sender,
                                           ": it does not read, or its link is down"));
}

}  // namespace ringroad::agent

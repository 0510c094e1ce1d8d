#include "dataplane/client/agent/line.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/client/registry_words.h"
#include "dataplane/client/config_file.h"
#include "dataplane/client/registry_transport.h"
#include "dataplane/client/signals_blocked.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::agent {

namespace {

// Each agent binds one of 2^24 types from here on.
constexpr std::uint32_t kAgentTypeFirst = 0x5300'0000;
constexpr std::size_t kDataOverheadBytes = 2048;
constexpr Nanos kAttachPause = milliseconds(20);
constexpr Nanos kRoomPause = microseconds(100);
// In the name's place of a token (RegistryClient::name_of).
constexpr std::uint64_t kTokenOfNote = std::uint64_t{1} << 48;

thread_local std::string agent_error;

std::chrono::steady_clock::time_point point_of(Nanos time) {
  return std::chrono::steady_clock::now() +
         std::chrono::nanoseconds((time - monotonic_now()).count);
}

}  // namespace

dist_agent_error_t fail(dist_agent_error_t error, std::string text) {
  agent_error = std::move(text);
  return error;
}

const std::string& last_error() { return agent_error; }

Nanos deadline_in(std::int64_t timeout_ms) {
  constexpr std::int64_t kLongestMs = machine::kKeptTimeMax.count / 1'000'000;
  return monotonic_now() +
         milliseconds(timeout_ms < 0 ? kLongestMs : std::min(timeout_ms, kLongestMs));
}

dist_agent_error_t Reply::fail(const std::string& what) const {
  const auto as = [&](dist_agent_error_t code, std::string_view why) {
    return agent::fail(code, what + ": " + std::string(why));
  };
  if (is_interrupted) return as(DIST_AGENT_INTERRUPTED, "interrupted; a write may still be done");
  const std::string_view reason = text_in(reader().rest());
  switch (error) {
    case DIST_REGISTRY_NOT_FOUND:
      return as(DIST_AGENT_NOT_FOUND, "there is none");
    case DIST_REGISTRY_NO_ROOM:
      return as(DIST_AGENT_FULL, reason.empty() ? text_of(error) : reason);
    case DIST_REGISTRY_UNSUPPORTED:
      return as(DIST_AGENT_UNSUPPORTED,
                reason.empty() ? "this node runs an earlier release; mend: upgrade it" : reason);
    case DIST_REGISTRY_TOO_LARGE:
      return as(DIST_AGENT_TOO_LARGE, text_of(error));
    case DIST_REGISTRY_BAD_REQUEST:
    case DIST_REGISTRY_INVALID_ARGUMENT:
      return as(DIST_AGENT_INVALID_ARGUMENT, text_of(error));
    case DIST_REGISTRY_TIMED_OUT:
    case DIST_REGISTRY_SESSION_UNKNOWN:
      return as(DIST_AGENT_TIMEOUT, text_of(error));
    default:
      return as(DIST_AGENT_UNAVAILABLE, text_of(error));
  }
}

// ---- start and end ----

dist_agent_error_t Line::start(const dist_net_options_t* where, Listener& listener) {
  dist_net_options_t options{};
  if (where != nullptr) {
    options.config_file = where->config_file;
    options.socket = where->socket;
    options.node_id = where->node_id;
    options.flags = where->flags & DIST_NET_TOOL;
  }
  dist_net_error_t error = DIST_NET_SUCCESS;
  client::ConfigFile here;
  if (!options.config_file && !options.socket && options.node_id == DIST_NET_ANY_NODE) {
    error = client::find_node_here(DIST_NET_ANY_NODE, here);
    options.socket = here.socket.c_str();
  }
  if (error == DIST_NET_SUCCESS) error = dist_net_open(&options, &context_);
  if (error != DIST_NET_SUCCESS) return fail(DIST_AGENT_UNAVAILABLE, dist_net_last_error());
  do {
    address_.type = kAgentTypeFirst + static_cast<std::uint32_t>(random_seed() >> 40);
    error = dist_net_bind(context_, address_.type, DIST_NET_BIND_EXCLUSIVE);
  } while (error == DIST_NET_TYPE_TAKEN);
  dist_net_node_info_t info{};
  if (error == DIST_NET_SUCCESS) error = dist_net_get_node_info(context_, &info);
  if (error != DIST_NET_SUCCESS) return fail(DIST_AGENT_UNAVAILABLE, dist_net_last_error());
  address_.node = info.node_id;
  data_bytes_max_ =
      std::clamp<std::size_t>(info.message_bytes_max, kDataOverheadBytes, machine::kValueBytesMax) -
      kDataOverheadBytes;
  bell_ = FileDescriptor{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  if (!bell_.valid()) return fail(DIST_AGENT_NO_MEMORY, "no descriptor is left; mend: ulimit -n");
  listener_ = &listener;
  const client::SignalsBlocked blocked;
  thread_ = std::thread([this] { run(); });
  return DIST_AGENT_OK;
}

void Line::finish_questions(Lock& lock, Nanos deadline) {
  answered_.wait_until(lock, point_of(deadline), [this] {
    return !is_attached_ ||
           std::ranges::all_of(asked_, [](const auto& one) { return one.second.waits; });
  });
}

void Line::stop() {
  Lock held = lock();
  is_stopped_ = true;
  interrupt();
  wake();
  held.unlock();
  if (thread_.joinable()) thread_.join();
  held.lock();
  if (context_ != nullptr && is_attached_) client::take_leave(context_, client_);
  dist_net_close(std::exchange(context_, nullptr));
  is_attached_ = false;
  asked_.clear();
  timers_.clear();
}

// ---- the thread ----

void Line::run() {
  for (Lock held = lock(); !is_stopped_;) {
    try {
      sleep_until(held, pass());
    } catch (const std::bad_alloc&) {
      // What was lost cannot be told. Without renewals the cluster takes the agent for gone.
      is_stopped_ = true;
      interrupt();
    }
  }
}

// Returns when there is more to do.
Nanos Line::pass() {
  const Nanos now = monotonic_now();
  if (!is_attached_ && now >= attach_at_) {
    is_attached_ = dist_net_reconnect(context_) == DIST_NET_SUCCESS;
    attach_at_ = monotonic_now() + kAttachPause;
  }
  while (!timers_.empty() && timers_.begin()->first <= now) {
    timers_.extract(timers_.begin()).mapped()();
  }
  const client::TakeOthers others{
      .message =
          [this](const dist_net_message_t& message) {
            const Bytes bytes(static_cast<const std::byte*>(message.payload), message.size);
            if (const auto note = decode_note(bytes)) listener_->on_note(message.from, *note);
          },
      .outcome =
          [this](const dist_net_outcome_report_t& report) {
            if (report.token < kTokenOfNote) return;
            listener_->on_outcome(report.token - kTokenOfNote, report.outcome);
          }};
  is_attached_ = client::exchange(
      is_attached_ ? context_ : nullptr, client_, [this](const auto& end) { on_end(end); }, others);
  if (!is_attached_) answered_.notify_all();
  return std::min({client_.next_deadline(), timers_.empty() ? kNever : timers_.begin()->first,
                   is_attached_ ? kNever : attach_at_});
}

void Line::on_end(const RegistryEnd& end) {
  if (auto asked = asked_.extract(end.tag)) asked.mapped().on_end(end);
  answered_.notify_all();
}

// Also lets other threads have the mutex when there is no time to sleep.
void Line::sleep_until(Lock& lock, Nanos deadline) {
  const bool is_attached = is_attached_;
  is_asleep_ = true;
  lock.unlock();
  const Nanos left = deadline - monotonic_now();
  if (left > Nanos{}) {
    if (!is_attached || dist_net_arm(context_)) {
      pollfd waiting[] = {{bell_.get(), POLLIN, 0},
                          {is_attached ? dist_net_event_fd(context_) : -1, POLLIN, 0}};
      const timespec limit{left.count / 1'000'000'000, left.count % 1'000'000'000};
      ::ppoll(waiting, 2, &limit, nullptr);
    }
    if (is_attached) dist_net_disarm(context_);
  }
  lock.lock();
  eventfd_t rung = 0;
  if (!std::exchange(is_asleep_, false)) (void)::eventfd_read(bell_.get(), &rung);
}

void Line::wake() {
  if (std::exchange(is_asleep_, false)) (void)::eventfd_write(bell_.get(), 1);
}

// ---- questions ----

std::uint64_t Line::ask(const RegistryQuestion& question, OnEnd on_end, Nanos patience) {
  if (is_stopped_) return 0;
  asked_[++last_tag_] = {std::move(on_end), (question.flags & host::kWaits) != 0};
  client_.ask(question, last_tag_, monotonic_now() + patience);
  wake();
  return last_tag_;
}

void Line::forget(std::uint64_t tag) {
  if (asked_.erase(tag) == 1) client_.forget(tag, 1);
}

void Line::later(Nanos pause, std::function<void()> action) {
  if (is_stopped_) return;
  timers_.emplace(monotonic_now() + pause, std::move(action));
  wake();
}

Reply Line::ask(Lock& lock, const RegistryQuestion& question, Nanos deadline,
                bool is_interruptible) {
  Reply reply;
  reply.is_interrupted = true;
  if (is_interruptible && is_interrupted_) return reply;
  std::condition_variable ended;
  const auto on_end = [&](const RegistryEnd& end) {
    reply = {end.error, false, {end.body.begin(), end.body.end()}};
    ended.notify_one();
  };
  const std::uint64_t tag = ask(question, on_end, deadline - monotonic_now());
  const auto waiting = waiting_.insert(&ended);
  ended.wait(lock, [&] {
    return !reply.is_interrupted || is_stopped_ || (is_interruptible && is_interrupted_);
  });
  waiting_.erase(waiting);
  forget(tag);
  return reply;
}

dist_agent_error_t Line::wait(Lock& lock, std::condition_variable& changed, Nanos deadline,
                              const std::function<bool()>& is_done) {
  const auto waiting = waiting_.insert(&changed);
  const bool is_in_time =
      changed.wait_until(lock, point_of(deadline), [&] { return is_interrupted_ || is_done(); });
  waiting_.erase(waiting);
  if (is_interrupted_) return fail(DIST_AGENT_INTERRUPTED, "the agent was interrupted");
  return is_in_time ? DIST_AGENT_OK : DIST_AGENT_TIMEOUT;
}

dist_agent_error_t Line::pause(Lock& lock, Nanos time) {
  std::condition_variable never;
  const dist_agent_error_t error = wait(lock, never, monotonic_now() + time, [] { return false; });
  return error == DIST_AGENT_TIMEOUT ? DIST_AGENT_OK : error;
}

void Line::interrupt() {
  is_interrupted_ = true;
  for (std::condition_variable* const one : waiting_) one->notify_all();
}

// ---- notes ----

dist_net_error_t Line::send(const Address& to, Bytes note, std::uint64_t token) {
  if (!is_attached_) return DIST_NET_DISCONNECTED;
  dist_net_outgoing_t message{.node = to.node,
                              .type = to.type,
                              .priority = DIST_NET_PRIORITY_NORMAL,
                              .flags = token == 0 ? 0 : DIST_NET_WANT_OUTCOME,
                              .token = kTokenOfNote + token,
                              .payload = note.data(),
                              .size = note.size(),
                              .accepted = 0};
  if (dist_net_send(context_, &message, 1) == 1) return DIST_NET_SUCCESS;
  return dist_net_error_details().error;
}

dist_net_error_t Line::send(Lock& lock, const Address& to, Bytes note, Nanos deadline) {
  for (;;) {
    const dist_net_error_t error = send(to, note);
    if (error != DIST_NET_WOULD_BLOCK || monotonic_now() >= deadline) return error;
    lock.unlock();
    std::this_thread::sleep_for(std::chrono::nanoseconds(kRoomPause.count));
    lock.lock();
  }
}

}  // namespace ringroad::agent

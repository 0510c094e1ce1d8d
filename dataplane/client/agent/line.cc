#include "dataplane/client/agent/line.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/client/registry_words.h"
#include "dataplane/client/attachment.h"
#include "dataplane/client/config_file.h"
#include "dataplane/client/registry_transport.h"
#include "dataplane/client/signals_blocked.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::agent {

namespace {

constexpr std::size_t kDataOverheadBytes = 2048;
constexpr Nanos kAttachPause = milliseconds(20);
constexpr Nanos kRoomPause = microseconds(100);
constexpr Nanos kDozeTime = milliseconds(1);
// In the name's place of a token (RegistryClient::name_of).
constexpr std::uint64_t kTokenOfNote = std::uint64_t{1} << 48;

constexpr std::string_view kDenial =
    "this user has no right to that; mend: a rule in /rights of the node's configuration";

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

Nanos deadline_in(std::int64_t timeout_ms, Nanos now) {
  constexpr std::int64_t kLongestMs = machine::kKeptTimeMax.count / 1'000'000;
  return now + milliseconds(timeout_ms < 0 ? kLongestMs : std::min(timeout_ms, kLongestMs));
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
    case DIST_REGISTRY_DENIED:
      return as(DIST_AGENT_DENIED, kDenial);
    case DIST_REGISTRY_COMPARE_FAILED:
      return as(DIST_AGENT_NOT_LAST, "its last position is " + std::to_string(answer().value));
    case DIST_REGISTRY_COMPACTED:
      return as(DIST_AGENT_TIMEOUT, "not kept, since a large entry waits ten minutes at most");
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
    options.flags = where->flags & (DIST_NET_TOOL | client::kLcoreFlags);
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
  inline_bytes_max_ =
      std::clamp<std::size_t>(info.message_bytes_max, kDataOverheadBytes, machine::kValueBytesMax) -
      kDataOverheadBytes;
  bell_ = FileDescriptor{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  if (!bell_.valid()) {
    return fail(DIST_AGENT_NO_MEMORY, "no descriptor is left; mend: raise the limit of open files");
  }
  listener_ = &listener;
  courier_.emplace([this](auto&&... all) { return transmit(all...); }, address_.type,
                   value_bytes_max());
  ask_for_rights();
  const client::SignalsBlocked blocked;
  thread_ = std::thread([this] { run(); });
  return DIST_AGENT_OK;
}

void Line::finish_questions(Lock& lock, Nanos deadline) {
  answered_.wait_until(lock, point_of(deadline), [this] {
    return !is_attached_ ||
           (!courier_->is_busy(monotonic_now()) &&
            std::ranges::all_of(asked_, [](const auto& one) { return one.second.waits; }));
  });
}

void Line::stop() {
  Lock held = lock();
  is_stopped_ = true;
  interrupt();
  wake_before({});
  held.unlock();
  if (thread_.joinable()) thread_.join();
  held.lock();
  if (context_ != nullptr && is_attached_) client::take_leave(context_, client_);
  dist_net_close(std::exchange(context_, nullptr));
  is_attached_ = false;
  asked_.clear();
  timers_.clear();
}

// ---- rights and patterns ----

// A node of an earlier release refuses the question. It has no rights, and no live bindings.
void Line::ask_for_rights() {
  ask({.verb = host::RegistryVerb::kRights}, [this](const RegistryEnd& end) {
    std::string_view text = text_in(end.body);
    may_share_types_ = text == "all\n";
    rights_ = {};
    if (end.error != DIST_REGISTRY_OK || may_share_types_) return;
    Rights::Rule& rule = rights_.rules.emplace_back();
    for (std::size_t size = 0; (size = text.find('\n')) != text.npos;
         text.remove_prefix(size + 1)) {
      const std::string_view row = text.substr(0, size);
      (row.starts_with("call ") ? rule.call : rule.publish)
          .emplace_back(row.substr(row.find(' ') + 1));
    }
  });
}

dist_agent_error_t Line::require(Right right, std::string_view name) const {
  if (rights_.rules.empty() || rights_.allows(1, right, name)) return DIST_AGENT_OK;
  return fail(DIST_AGENT_DENIED, std::string(kRightNames[static_cast<std::size_t>(right)]) + " " +
                                     std::string(name) + ": " + std::string(kDenial));
}

std::uint32_t Line::bind_pattern(std::string_view pattern) {
  const auto hash = static_cast<std::uint32_t>(std::hash<std::string_view>{}(pattern));
  const std::uint32_t type = kPatternTypeFirst + (hash >> 8);
  if (!bound_.contains(type) &&
      (!may_share_types_ || !is_attached_ ||
       dist_net_bind(context_, type, DIST_NET_BIND_LIVE) != DIST_NET_SUCCESS)) {
    return address_.type;
  }
  ++bound_[type];
  return type;
}

void Line::unbind_pattern(std::uint32_t type) {
  const auto found = bound_.find(type);
  if (found == bound_.end() || --found->second > 0) return;
  bound_.erase(found);
  if (is_attached_) (void)dist_net_unbind(context_, type, DIST_NET_BIND_LIVE);
}

// ---- driving ----

void Line::run() {
  for (Lock held = lock(); !is_stopped_;) {
    if (!is_attached_ && monotonic_now() >= attach_at_) {
      is_attached_ = dist_net_reconnect(context_) == DIST_NET_SUCCESS;
      attach_at_ = monotonic_now() + kAttachPause;
      if (is_attached_) later({}, [this] { ask_for_rights(); });
    }
    const Nanos next = pass();
    if (!is_stopped_) sleep_until(held, next);
  }
}

// Returns when there is more to do.
Nanos Line::pass() {
  Nanos next = kNever;
  is_in_pass_ = true;
  try {
    next = exchange();
  } catch (const std::bad_alloc&) {
    // What was lost cannot be told. Without renewals the cluster takes the agent for gone.
    is_stopped_ = true;
    interrupt();
  }
  is_in_pass_ = false;
  return next;
}

Nanos Line::exchange() {
  const Nanos now = monotonic_now();
  while (!timers_.empty() && timers_.begin()->first.first <= now) {
    timers_.extract(timers_.begin()).mapped()();
  }
  const client::TakeOthers others{
      .message = [this](const dist_net_message_t& message) { on_message(message); },
      .outcome =
          [this](const dist_net_outcome_report_t& report) {
            if (report.token < kTokenOfNote) return;
            listener_->on_outcome(report.token - kTokenOfNote, report.outcome);
          }};
  is_attached_ = client::exchange(
      is_attached_ ? context_ : nullptr, client_, [this](const auto& end) { on_end(end); }, others);
  if (is_attached_) (void)client::send_requests(context_, client_, now);
  std::vector<std::uint64_t> unsent;
  const Nanos send_at = courier_->poll(now, unsent);
  for (const std::uint64_t token : unsent) listener_->on_outcome(token, DIST_NET_NOT_SENT);
  answered_.notify_all();
  return std::min({client_.next_deadline(), timers_.empty() ? kNever : timers_.begin()->first.first,
                   unsent.empty() ? send_at : now, is_attached_ ? kNever : attach_at_});
}

void Line::on_message(const dist_net_message_t& message) {
  auto note = decode_note({static_cast<const std::byte*>(message.payload), message.size});
  if (!note) return;
  const Address from{message.from, note->reply_type};
  std::optional<Buffer> whole;
  if (note->type == Note::Type::kPiece) {
    whole = courier_->on_piece({from, message.type}, *note);
    note = whole ? decode_note(*whole) : std::nullopt;
  }
  if (note && note->type != Note::Type::kPiece) listener_->on_note(from, message.type, *note);
}

void Line::on_end(const RegistryEnd& end) {
  if (auto asked = asked_.extract(end.tag)) asked.mapped().on_end(end);
}

// Also lets other threads have the mutex when there is no time to sleep. A thread that dozes is not
// woken by messages.
void Line::sleep_until(Lock& lock, Nanos deadline) {
  const Nanos now = monotonic_now();
  is_dozing_ = may_doze_ && waiting_.empty() && now - driven_at_ < kDozeTime;
  if (is_dozing_) deadline = std::min(deadline, now + kDozeTime);
  const bool arms = is_attached_ && !is_dozing_ && deadline > now;
  const bool sleeps = arms ? dist_net_arm(context_) : deadline > now;
  pollfd waiting[] = {{bell_.get(), POLLIN, 0},
                      {arms ? dist_net_event_fd(context_) : -1, POLLIN, 0}};
  asleep_until_ = sleeps ? deadline : Nanos{};
  lock.unlock();
  if (sleeps) {
    const Nanos left = deadline - now;
    const timespec limit{left.count / 1'000'000'000, left.count % 1'000'000'000};
    ::ppoll(waiting, 2, &limit, nullptr);
  }
  lock.lock();
  if (arms) dist_net_disarm(context_);
  eventfd_t rung = 0;
  if (std::exchange(asleep_until_, {}) == Nanos{} && sleeps) {
    (void)::eventfd_read(bell_.get(), &rung);
  }
}

void Line::wake_before(Nanos time) {
  if (time >= asleep_until_) return;
  asleep_until_ = {};
  (void)::eventfd_write(bell_.get(), 1);
}

// False: the deadline has come.
bool Line::await(Lock& lock, std::condition_variable& changed, Nanos deadline,
                 const std::function<bool()>& is_over) {
  if (is_over()) return true;
  const Nanos begun = monotonic_now();
  if (deadline <= begun) return false;
  if (!std::exchange(is_driven_, true)) {
    for (Nanos now = begun; is_attached_ && !is_stopped_; now = monotonic_now()) {
      driven_at_ = now;
      wake_before(pass());
      if (is_over() || spin_.is_over(now - begun, now)) break;
      lock.unlock();
      spin_.pause();
      lock.lock();
    }
    is_driven_ = false;
    if (is_over()) return true;
  }
  if (is_dozing_) wake_before({});
  const auto waiting = waiting_.insert(&changed);
  const bool is_in_time = changed.wait_until(lock, point_of(deadline), is_over);
  waiting_.erase(waiting);
  return is_in_time;
}

// ---- questions ----

std::uint64_t Line::ask(const RegistryQuestion& question, OnEnd on_end, Nanos patience) {
  if (is_stopped_) return 0;
  asked_[++last_tag_] = {std::move(on_end), (question.flags & host::kWaits) != 0};
  const Nanos now = monotonic_now();
  client_.ask(question, last_tag_, now + std::max(patience, Nanos{}));
  if (!is_in_pass_) {
    if (is_attached_) (void)client::send_requests(context_, client_, now);
    wake_before(client_.next_deadline());
  }
  return last_tag_;
}

void Line::forget(std::uint64_t tag) {
  if (asked_.erase(tag) == 1) client_.forget(tag, 1);
}

Line::Timer Line::at(Nanos time, std::function<void()> action) {
  if (is_stopped_) return {};
  wake_before(time);
  return timers_.emplace(Timer{time, ++last_tag_}, std::move(action)).first->first;
}

void Line::later(Nanos pause, std::function<void()> action) {
  at(monotonic_now() + pause, std::move(action));
}

Reply Line::ask(Lock& lock, const RegistryQuestion& question, Nanos deadline,
                bool is_interruptible) {
  Reply reply;
  reply.is_interrupted = true;
  if (is_interruptible && is_interrupted_) return reply;
  std::condition_variable ended;
  const auto on_end = [&](const RegistryEnd& end) {
    reply = Reply::of(end);
    ended.notify_one();
  };
  const std::uint64_t tag = ask(question, on_end, deadline - monotonic_now());
  await(lock, ended, deadline_in(-1), [&] {
    return !reply.is_interrupted || is_stopped_ || (is_interruptible && is_interrupted_);
  });
  forget(tag);
  return reply;
}

dist_agent_error_t Line::wait(Lock& lock, std::condition_variable& changed, Nanos deadline,
                              const std::function<bool()>& is_done) {
  const bool is_in_time =
      await(lock, changed, deadline, [&] { return is_interrupted_ || is_done(); });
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

dist_net_error_t Line::transmit(const Address& to, Bytes note, std::uint64_t token) {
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

dist_net_error_t Line::send(const Address& to, Bytes note, std::uint64_t token) {
  if (!is_attached_) return DIST_NET_DISCONNECTED;
  const Nanos now = monotonic_now();
  const dist_net_error_t error = courier_->send(to, note, token, now);
  if (courier_->is_busy(now)) wake_before(now + kDozeTime);
  return error;
}

dist_net_error_t Line::send(Lock& lock, const Address& to, Bytes note, Nanos deadline) {
  for (Nanos now = monotonic_now(); courier_->room(to, now) != Room::kFree; now = monotonic_now()) {
    if (now >= deadline || is_stopped_) return DIST_NET_WOULD_BLOCK;
    give_way(lock);
  }
  return send(to, note);
}

void Line::give_way(Lock& lock) {
  lock.unlock();
  std::this_thread::sleep_for(std::chrono::nanoseconds(kRoomPause.count));
  lock.lock();
  if (!is_stopped_) wake_before(pass());
}

}  // namespace ringroad::agent

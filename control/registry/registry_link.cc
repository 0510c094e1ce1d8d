#include "control/registry/registry_link.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "asio/co_spawn.hpp"
#include "control/base/rethrow.h"
#include "control/base/wait_for_call.h"
#include "dataplane/client/registry_transport.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

constexpr Nanos kAttachPause = milliseconds(20);
// A session makes the leader write its clock to the log, and a cluster keeps only so many. And a
// write that has to open one learns of a missing majority before it may be done.
constexpr Nanos kSessionIdle = milliseconds(10), kClosePatience = seconds(1);
constexpr Nanos kSleepMax = seconds(3'600);

RpcError error_of_opening(dist_net_error_t error, const std::string& socket) {
  const std::string said = dist_net_last_error();
  if (said.find(std::strerror(EACCES)) != std::string::npos) {
    return may_not_open(said);
  }
  switch (error) {
    case DIST_NET_TIMEOUT:
      return RpcError::unreachable(absl::StrCat("the dataplane at ", socket,
                                                " does not answer; next: ringroad cluster status"));
    case DIST_NET_UNAVAILABLE:
    case DIST_NET_DISCONNECTED:
      return RpcError::unreachable(
          absl::StrCat("no dataplane listens there (", said, "); next: ringroad cluster status"));
    case DIST_NET_LIMIT_REACHED:
      return RpcError::busy(absl::StrCat("the node has as many programs as there may be (", said,
                                         "); next: ringroad app show"));
    default:
      return RpcError::failed(absl::StrCat("the node did not take this program in (", said,
                                           "); next: ringroad doctor"));
  }
}

}  // namespace

// The questions of one ask_all().
struct RegistryLink::Wait {
  explicit Wait(asio::io_context& loop) : done(loop) {}

  std::uint64_t first_tag = 0;
  const void* asker = nullptr;
  bool had_dataplane = false;
  std::vector<RegistryReply> replies;
  std::size_t left = 0;
  asio::steady_timer done;
};

RegistryLink::RegistryLink(asio::io_context& loop, std::string socket)
    : loop_(loop), socket_(std::move(socket)), events_(loop), pause_(loop) {}

RegistryLink::~RegistryLink() { detach(); }

asio::awaitable<void> RegistryLink::run() {
  while (!is_stopped_) {
    exchange();
    co_await sleep();
  }
  if (context_ != nullptr) client::take_leave(context_, client_);
  detach();
}

void RegistryLink::stop() {
  is_stopped_ = true;
  for (const auto& [tag, wait] : waits_) end(*wait);
  pause_.cancel();
}

// ---- questions ----

asio::awaitable<RegistryReply> RegistryLink::ask(RegistryQuestion question, Nanos patience,
                                                 const void* asker) {
  const std::span<const RegistryQuestion> one(&question, 1);
  std::vector<RegistryReply> replies = co_await ask_all(one, patience, asker);
  co_return std::move(replies.front());
}

asio::awaitable<std::vector<RegistryReply>> RegistryLink::ask_all(
    std::span<const RegistryQuestion> questions, Nanos patience, const void* asker) {
  const auto wait = std::make_shared<Wait>(loop_);
  wait->replies.resize(questions.size());
  if (is_stopped_ || questions.empty()) co_return std::move(wait->replies);
  wait->first_tag = next_tag_;
  wait->asker = asker;
  wait->had_dataplane = context_ != nullptr;
  wait->left = questions.size();
  waits_[wait->first_tag] = wait;
  const Nanos deadline = monotonic_now() + patience;
  for (const RegistryQuestion& question : questions) client_.ask(question, next_tag_++, deadline);
  pause_.cancel();
  co_await wait_for_call(wait->done);
  waits_.erase(wait->first_tag);
  co_return std::move(wait->replies);
}

void RegistryLink::give_up(const void* asker) {
  for (const auto& [tag, wait] : waits_) {
    if (wait->asker == asker) end(*wait);
  }
}

void RegistryLink::end(Wait& wait) {
  if (std::exchange(wait.left, 0) != 0) client_.forget(wait.first_tag, wait.replies.size());
  wait.done.cancel();
}

// ---- the attachment ----

void RegistryLink::exchange() {
  const Nanos now = monotonic_now();
  if (client_.is_writing()) close_session_at_ = now + kSessionIdle;
  if (now >= close_session_at_) {
    close_session_at_ = kNever;
    client_.close_session(now + kClosePatience);
  }
  const bool is_there = client::exchange(context_, client_, [this](const RegistryEnd& ended) {
    Wait& wait = *std::prev(waits_.upper_bound(ended.tag))->second;
    wait.replies[ended.tag - wait.first_tag] = {
        .error = ended.error, .body = {ended.body.begin(), ended.body.end()}, .next = ended.next};
    if (--wait.left == 0) end(wait);
  });
  if (is_there) return;
  detach();
  if (is_attaching_ || waits_.empty() || now < attach_at_) return;
  is_attaching_ = true;
  asio::co_spawn(loop_, attach(), rethrow);
}

asio::awaitable<void> RegistryLink::sleep() {
  const Nanos now = monotonic_now();
  Nanos until = std::min({client_.next_deadline(), close_session_at_, now + kSleepMax});
  dist_net_context_t* const armed = context_;
  if (armed == nullptr) {
    until = std::max(until, now + milliseconds(1));
    if (!waits_.empty()) until = std::min(until, now + kAttachPause);
  } else if (!dist_net_arm(armed)) {
    until = now;
  } else if (!std::exchange(awaits_events_, true)) {
    events_.async_wait(asio::posix::stream_descriptor::wait_read, [this](asio::error_code error) {
      if (error) return;  // detached
      awaits_events_ = false;
      pause_.cancel();
    });
  }
  co_await wait_for(pause_, std::max(until - now, Nanos{}));
  if (armed != nullptr) dist_net_disarm(armed);
}

asio::awaitable<void> RegistryLink::attach() {
  const auto opened = std::make_shared<dist_net_context_t*>(nullptr);
  Work work = [socket = socket_, opened]() -> RpcResult {
    dist_net_options_t options{};
    options.socket = socket.c_str();
    options.flags = DIST_NET_TOOL;
    const dist_net_error_t error = dist_net_open(&options, opened.get());
    if (error != DIST_NET_SUCCESS) return error_of_opening(error, socket);
    return nlohmann::json();
  };
  RpcResult result = co_await attacher_.run(std::move(work));
  is_attaching_ = false;
  attach_at_ = monotonic_now() + kAttachPause;
  if (std::holds_alternative<nlohmann::json>(result)) {
    context_ = *opened;
    asio::error_code error;
    events_.assign(::fcntl(dist_net_event_fd(context_), F_DUPFD_CLOEXEC, 0), error);
    if (error) {
      result = RpcError::busy("no descriptor is left to ask consensus; fix: " +
                              Advice().raise(Advice::Limit::kFiles));
    }
    if (error || is_stopped_) detach();
  }
  const auto* const fault = std::get_if<RpcError>(&result);
  for (const auto& [tag, wait] : waits_) {
    if (fault == nullptr) wait->had_dataplane = true;
    if (wait->had_dataplane || wait->left == 0) continue;
    std::ranges::fill(wait->replies,
                      RegistryReply{.error = DIST_REGISTRY_DISCONNECTED, .fault = *fault});
    end(*wait);
  }
  pause_.cancel();
}

void RegistryLink::detach() {
  if (context_ == nullptr) return;
  asio::error_code ignored;
  events_.close(ignored);
  awaits_events_ = false;
  dist_net_close(std::exchange(context_, nullptr));
}

// ---- errors ----

RpcError may_not_open(const std::string& reason) {
  return RpcError::denied(absl::StrCat(
      "the dataplane's socket may not be opened: ", reason,
      "; fix: ask as the user that runs the node, or join the group that /host/group of its "
      "configuration names"));
}

RpcError error_of(const RegistryReply& reply) {
  if (reply.fault) return *reply.fault;
  const std::string reason(reason_of({.error = reply.error, .body = reply.body}));
  if (!reason.empty() && reply.error == DIST_REGISTRY_DENIED)
    return RpcError::denied(absl::StrCat("registry: ", reason));
  if (!reason.empty()) return RpcError::failed(absl::StrCat("consensus: no space: ", reason));
  const std::string text = absl::StrCat("consensus: ", dist_registry_strerror(reply.error));
  const std::string looking = absl::StrCat(text, "; next: ringroad raft status");
  switch (reply.error) {
    case DIST_REGISTRY_NOT_FOUND:
    case DIST_REGISTRY_LEASE_UNKNOWN:
      return RpcError::not_found(text);
    case DIST_REGISTRY_NO_LEADER:
    case DIST_REGISTRY_NO_QUORUM:
    case DIST_REGISTRY_STOPPED:
    case DIST_REGISTRY_NOT_MEMBER:
    case DIST_REGISTRY_TRANSFERRING:
      return RpcError::unreachable(looking);
    case DIST_REGISTRY_DRAINING:
      return RpcError::unreachable(absl::StrCat(
          text, "; fix: ask another node (--node N), or end that: ringroad node undrain N"));
    case DIST_REGISTRY_OTHER_CHANGE:
      return RpcError::conflict(absl::StrCat(
          text, ", or this one from before; fix: try again when it is done; next: ringroad raft ",
          "status"));
    case DIST_REGISTRY_DENIED:
      return RpcError::denied(absl::StrCat(
          text, "; fix: add a rule to /rights, or ask as root or the user that runs the node"));
    case DIST_REGISTRY_BUSY:
      return RpcError::busy(absl::StrCat(text, "; fix: try again, or ask another node (--node N)"));
    case DIST_REGISTRY_OTHER_VERSION:
      return RpcError::failed(
          absl::StrCat(text, "; fix: restart ringroad-dataplane; next: ringroad version"));
    case DIST_REGISTRY_NO_CONSENSUS:
      return RpcError::unreachable(
          absl::StrCat(text,
                       "; fix: set it in the node's configuration, and make its directory with "
                       "ringroad log format"));
    case DIST_REGISTRY_DISCONNECTED:
      return RpcError::unreachable(absl::StrCat(text, "; next: ringroad cluster status"));
    case DIST_REGISTRY_TIMED_OUT:
      return RpcError::timed_out(looking);
    case DIST_REGISTRY_TOO_LARGE:
    case DIST_REGISTRY_BAD_REQUEST:
    case DIST_REGISTRY_INVALID_ARGUMENT:
      return RpcError::invalid_params(text);
    default:
      return RpcError::failed(looking);
  }
}

}  // namespace ringroad::control

#include "dataplane/client/registry.h"

#include <algorithm>
#include <optional>
#include <system_error>
#include <thread>
#include <tuple>

#include "dataplane/client/context.h"
#include "dataplane/client/lease_keeper.h"
#include "dataplane/client/registry_transport.h"
#include "dataplane/system/clock.h"

using namespace ringroad;

namespace {

constexpr Nanos kSessionWait = milliseconds(50);
constexpr std::uint32_t kWritesPerExchange = 64;
constexpr Nanos kReconnectPause = milliseconds(20);

}  // namespace

dist_registry::dist_registry(dist_net_context_t* context) : context_(context) {}

dist_registry::~dist_registry() {
  if (is_of_parent()) {
    std::ignore = keeper_.release();  // its thread is the parent's
  } else {
    client::take_leave(context_, client_);
  }
  dist_net_close(context_);
}

RegistryEnd dist_registry::ask(const RegistryQuestion& question, std::uint32_t timeout_ms) {
  // A node that was killed while this handle rested has left its rings open. A write that went into
  // them would count as perhaps done.
  if (!machine::is_query(question.request.kind) && context_->is_attached()) context_->check_alive();
  reason_.clear();
  client_.forget(0, 1);  // an exception may have left one
  client_.ask(question, 0, monotonic_now() + milliseconds(timeout_ms));
  std::optional<RegistryEnd> end;
  const client::TakeEnd take = [&](const RegistryEnd& ended) {
    if (ended.tag != 0) return on_write_ended(ended);
    body_.assign(ended.body.begin(), ended.body.end());
    end = ended;
    end->body = body_;
  };
  for (;;) {
    const bool is_attached = client::exchange(context_, client_, take);
    if (end) break;
    wait(is_attached);
  }
  if (question.verb == host::RegistryVerb::kAsk && !end->body.empty()) {
    revision_ = end->reader().answer().revision.value;
    reason_ = reason_of(*end);
  }
  return *end;
}

dist_registry_error_t dist_registry::start_write(const RegistryQuestion& question,
                                                 std::uint32_t timeout_ms, std::uint64_t token) {
  if (writes_in_flight() + ended_writes_.size() >= DIST_REGISTRY_WRITES_MAX) {
    return DIST_REGISTRY_BUSY;
  }
  if (writes_in_flight() == 0 && context_->is_attached()) context_->check_alive();  // as in ask()
  if (free_tags_.empty()) {
    free_tags_.reserve(DIST_REGISTRY_WRITES_MAX);
    tokens_.emplace_back();
    free_tags_.push_back(tokens_.size());
  }
  const Nanos now = monotonic_now();
  client_.ask(question, free_tags_.back(), now + milliseconds(timeout_ms));
  tokens_[free_tags_.back() - 1] = token;
  free_tags_.pop_back();
  if (client_.has_session() && ++writes_started_ % kWritesPerExchange != 0) {
    client::send_requests(context_, client_, now);
  } else {
    // The write leaves only once the session is open, and the program's next call may be far off.
    drive_writes(writes_in_flight() == 1 ? now + kSessionWait : now,
                 [this] { return client_.has_session(); });
  }
  return DIST_REGISTRY_OK;
}

void dist_registry::on_write_ended(const RegistryEnd& end) {
  dist_registry_write_t write{.token = tokens_[end.tag - 1], .error = end.error};
  if (end.error == DIST_REGISTRY_OK) {
    const machine::AnswerReader reader = end.reader();
    revision_ = write.revision = reader.answer().revision.value;
    (reader.kind() == machine::Kind::kPut ? write.version : write.position) = reader.answer().value;
  } else if (end.error == DIST_REGISTRY_NO_ROOM) {
    write_reason_ = reason_of(end);
  }
  free_tags_.push_back(end.tag);
  ended_writes_.push_back(write);
}

void dist_registry::drive_writes(Nanos until, const std::function<bool()>& is_done) {
  const client::TakeEnd take = [this](const RegistryEnd& end) {
    if (end.tag != 0) on_write_ended(end);
  };
  for (bool is_last = writes_in_flight() == 0; !is_last;) {
    is_last = monotonic_now() >= until;
    const bool is_attached = client::exchange(context_, client_, take);
    // A reply may have opened the session, or its window, for writes that wait.
    if (is_attached) client::send_requests(context_, client_, monotonic_now());
    if (is_done() || writes_in_flight() == 0) break;
    wait(is_attached, until);
  }
}

std::uint32_t dist_registry::poll_writes(std::span<dist_registry_write_t> writes,
                                         std::uint32_t wait_ms) {
  drive_writes(monotonic_now() + milliseconds(wait_ms), [this] { return !ended_writes_.empty(); });
  // So the next call knows of a killed node, though this one has not waited.
  if (ended_writes_.empty() && context_->is_attached()) context_->check_alive();
  const auto count = static_cast<std::uint32_t>(std::min(writes.size(), ended_writes_.size()));
  std::copy_n(ended_writes_.begin(), count, writes.begin());
  const bool has_refusal = std::ranges::any_of(
      writes.first(count), [](const auto& write) { return write.error == DIST_REGISTRY_NO_ROOM; });
  reason_ = has_refusal ? write_reason_ : "";
  ended_writes_.erase(ended_writes_.begin(), ended_writes_.begin() + count);
  return count;
}

void dist_registry::wait(bool is_attached, Nanos until) {
  const Nanos now = monotonic_now();
  if (!is_attached && now >= next_reconnect_) {
    next_reconnect_ = now + kReconnectPause;
    client_.set_other_version(dist_net_reconnect(context_) == DIST_NET_VERSION);
    return;
  }
  const Nanos left = std::min(is_attached ? client_.next_deadline() : next_reconnect_, until) - now;
  if (!is_attached) return std::this_thread::sleep_for(std::chrono::nanoseconds(left.count));
  if (left > Nanos{}) (void)dist_net_wait(context_, left.count / 1'000 + 1);
}

dist_registry_error_t dist_registry::start_keeper() {
  if (keeper_ != nullptr) return DIST_REGISTRY_OK;
  dist_net_options_t options{};
  options.socket = context_->socket().c_str();
  dist_registry_t* own = nullptr;
  const dist_net_error_t error = dist_registry_open(&options, &own);
  if (error == DIST_NET_LIMIT_REACHED) return DIST_REGISTRY_BUSY;
  if (error != DIST_NET_SUCCESS) return DIST_REGISTRY_DISCONNECTED;
  try {
    keeper_ = std::make_unique<client::LeaseKeeper>(std::unique_ptr<dist_registry_t>(own));
  } catch (const std::system_error&) {
    return DIST_REGISTRY_NO_MEMORY;
  }
  return DIST_REGISTRY_OK;
}

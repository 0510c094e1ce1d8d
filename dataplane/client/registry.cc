#include "dataplane/client/registry.h"

#include "dataplane/base/text_bytes.h"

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

constexpr Nanos kSessionWait = seconds(2);
// A read on the longest path takes less. Shorter waits get this time in the background, once one of
// them has had no answer.
constexpr Nanos kSlowWaitTime = seconds(5), kSlowPathAge = seconds(60);
// Waits of at least this time, with shorter pauses between them, count as one long wait.
constexpr Nanos kLoopTime = milliseconds(100);
constexpr std::size_t kSlowWaitsMax = 64, kListingsMax = 64;
constexpr std::uint32_t kWritesPerExchange = 64;
constexpr Nanos kReconnectPause = milliseconds(20);

// Empty if it has no encoding. The client refuses such a query.
std::vector<std::byte> encoded_wait(const machine::Request& request) {
  if (request.key.size() > machine::kKeyBytesMax ||
      (request.key.data() == nullptr && !request.key.empty()))
    return {};
  std::vector<std::byte> bytes(machine::encoded_bytes(request));
  machine::encode(request, bytes);
  return bytes;
}

// Moves the query to where it continues, unless it has ended with news or an error.
bool continue_if_quiet(const RegistryEnd& end, machine::Request& request) {
  if (end.error != DIST_REGISTRY_OK || end.reader().answer().count != 0) return false;
  if (request.kind == machine::Kind::kWatch) {
    request.revision = machine::Revision{end.next.number};
    request.skip = end.next.skip;
  }
  return true;
}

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
    if (ended.tag != 0) return on_other_ended(ended);
    body_.assign_range(ended.body);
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

// A program that waits in short calls, to see a signal in between, would read at the leader in
// each. So while its watch is quiet, the calls share a query in the background.
RegistryEnd dist_registry::await_news(const machine::Request& request, std::uint32_t timeout_ms) {
  const Nanos now = monotonic_now(), time = milliseconds(timeout_ms);
  const bool is_loop = time >= kLoopTime && time < kSlowWaitTime && now - quiet_at_ < kLoopTime &&
                       !quiet_request_.empty() && encoded_wait(request) == quiet_request_;
  RegistryEnd end =
      is_loop ? await_slow_news(request, now + time) : await_fresh_news(request, timeout_ms);
  machine::Request rest = request;
  while (is_loop && monotonic_now() < now + time && continue_if_quiet(end, rest))
    end = await_slow_news(rest, now + time);
  quiet_request_ = continue_if_quiet(end, rest) ? encoded_wait(rest) : std::vector<std::byte>();
  quiet_at_ = monotonic_now();
  return end;
}

RegistryEnd dist_registry::await_fresh_news(const machine::Request& request,
                                            std::uint32_t timeout_ms) {
  // Their answers would be outdated by the time a loop asks for them.
  if (monotonic_now() >= is_slow_until_) {
    for (const SlowWait& wait : std::exchange(slow_waits_, {})) client_.forget(wait.tag, 1);
  }
  const Nanos now = monotonic_now(), deadline = now + milliseconds(timeout_ms);
  const bool is_short = milliseconds(timeout_ms) < kSlowWaitTime;
  if (!is_short || now >= is_slow_until_) {
    const RegistryEnd end = ask({.request = request, .flags = host::kWaits}, timeout_ms);
    if (end.error != DIST_REGISTRY_TIMED_OUT || !is_short || timeout_ms == 0) return end;
    is_slow_until_ = monotonic_now() + kSlowPathAge;
    if (request.kind == machine::Kind::kWatch && end.next.number != request.revision.value)
      return {.next = end.next};
  }
  return await_slow_news(request, deadline);
}

RegistryEnd dist_registry::await_slow_news(const machine::Request& request, Nanos deadline) {
  std::vector<std::byte> bytes = encoded_wait(request);
  if (bytes.empty()) return ask({.request = request}, 0);
  const bool is_watch = request.kind == machine::Kind::kWatch;
  const machine::Next from{is_watch ? request.revision.value : request.position.value,
                           request.skip};
  auto at = std::ranges::find(slow_waits_, bytes, &SlowWait::request);
  if (at == slow_waits_.end()) {
    if (slow_waits_.size() == kSlowWaitsMax) {
      client_.forget(slow_waits_.front().tag, 1);
      slow_waits_.pop_front();
    }
    at = slow_waits_.insert(at, {++last_wait_tag_, std::move(bytes)});
    // A watch from now on learns where that is before it waits.
    const bool waits = !is_watch || from.number != 0;
    client_.ask({.request = request, .flags = waits ? host::kWaits : std::uint8_t{0}}, at->tag,
                monotonic_now() + kSlowWaitTime);
  }
  const client::TakeEnd take = [this](const RegistryEnd& end) {
    if (end.tag != 0) on_other_ended(end);
  };
  for (;;) {
    const bool is_attached = client::exchange(context_, client_, take);
    if (at->end) break;
    if (monotonic_now() >= deadline)
      return {.error = is_attached ? DIST_REGISTRY_OK : DIST_REGISTRY_DISCONNECTED, .next = from};
    wait(is_attached, deadline);
  }
  RegistryEnd end = *at->end;
  end.body = body_ = std::move(at->body);
  slow_waits_.erase(at);
  if (end.body.empty()) return end;
  revision_ = end.reader().answer().revision.value;
  if (end.error == DIST_REGISTRY_OK) end.next = end.reader().next();
  return end;
}

void dist_registry::on_other_ended(const RegistryEnd& end) {
  if (end.tag <= DIST_REGISTRY_WRITES_MAX) return on_write_ended(end);
  const auto at = std::ranges::find(slow_waits_, end.tag, &SlowWait::tag);
  if (at == slow_waits_.end()) return;
  at->end = end;
  at->body.assign_range(end.body);
}

// No key lies between a listing's last one and the start of its next page.
machine::Revision dist_registry::take_listing(std::string_view key, std::string_view end) {
  const auto at = std::ranges::find_if(listings_, [&](const Listing& one) {
    const bool is_longest = one.last.size() == machine::kKeyBytesMax;
    return one.end == end &&
           (is_longest ? key > one.last : key == machine::successor(bytes_in(one.last)));
  });
  if (at == listings_.end()) return {};
  const machine::Revision revision = at->revision;
  listings_.erase(at);
  return revision;
}

// An abandoned listing must not lend its revision to a later one that stands at the same key.
void dist_registry::keep_listing(Listing listing) {
  std::erase_if(listings_, [&](const Listing& one) {
    return one.last == listing.last && one.end == listing.end;
  });
  if (listings_.size() == kListingsMax) listings_.pop_front();
  listings_.push_back(std::move(listing));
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
    drive_writes(
        writes_in_flight() == 1 ? now + std::min(kSessionWait, milliseconds(timeout_ms)) : now,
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
    if (end.tag != 0) on_other_ended(end);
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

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
// A shorter read of the log asks the leader, since the read ahead may be older than the call.
constexpr std::uint32_t kReadAheadMsMin = 50;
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

std::size_t message_bytes_max_of(dist_net_context_t* context) {
  dist_net_node_info_t info{};
  (void)dist_net_get_node_info(context, &info);  // without an answer, no write shares a batch
  return info.message_bytes_max;
}

}  // namespace

dist_registry::dist_registry(dist_net_context_t* context)
    : context_(context), writes_(client_, message_bytes_max_of(context)) {}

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
  const Nanos deadline = monotonic_now() + milliseconds(timeout_ms);
  const machine::Kind kind = question.request.kind;
  const bool keeps_order =
      kind != machine::Kind::kNone && !machine::is_query(kind) && kind != machine::Kind::kKeepLease;
  if (keeps_order && !writes_.is_settled() &&
      !drive(deadline, [this] { return writes_.is_settled(); })) {
    return {.error = DIST_REGISTRY_TIMED_OUT};
  }
  const bool is_of_lease =
      kind == machine::Kind::kGrantLease || kind == machine::Kind::kRevokeLease;
  if (keeps_order && !is_of_lease && writes_.failure() != DIST_REGISTRY_OK)
    return {.error = writes_.failure()};
  end_.reset();
  client_.ask(question, 0, deadline);
  drive(kNever, [this] { return end_.has_value(); });
  if (question.verb == host::RegistryVerb::kAsk && !end_->body.empty()) {
    revision_ = end_->reader().answer().revision.value;
    reason_ = reason_of(*end_);
  }
  return *end_;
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
    at = slow_waits_.insert(at, {++last_tag_, std::move(bytes)});
    // A watch from now on learns where that is before it waits.
    const bool waits = !is_watch || from.number != 0;
    client_.ask({.request = request, .flags = waits ? host::kWaits : std::uint8_t{0}}, at->tag,
                monotonic_now() + kSlowWaitTime);
  }
  if (!drive(deadline, [&] { return at->end.has_value(); })) {
    return {.error = context_->is_attached() ? DIST_REGISTRY_OK : DIST_REGISTRY_DISCONNECTED,
            .next = from};
  }
  RegistryEnd end = *at->end;
  end.body = body_ = std::move(at->body);
  slow_waits_.erase(at);
  if (end.body.empty()) return end;
  revision_ = end.reader().answer().revision.value;
  if (end.error == DIST_REGISTRY_OK) end.next = end.reader().next();
  return end;
}

void dist_registry::on_end(const RegistryEnd& end) {
  if ((end.tag & WritePipeline::kTagBit) != 0) return writes_.on_end(end, monotonic_now());
  if ((end.tag & client::LogReader::kTagBit) != 0) return log_.on_end(end);
  if (end.tag == 0) {
    body_.assign_range(end.body);
    end_ = end;
    end_->body = body_;
    return;
  }
  if (const auto renewal = renewals_.extract(end.tag))
    return ended_renewals_.push_back({renewal.mapped(), end.error});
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

// ---- pipelined writes ----

dist_registry_error_t dist_registry::start_write(const WritePipeline::Write& write,
                                                 std::uint32_t timeout_ms) {
  if (check_sizes({.key = write.key, .value = write.value}) == DIST_REGISTRY_INVALID_ARGUMENT)
    return DIST_REGISTRY_INVALID_ARGUMENT;
  const bool is_alone = writes_.is_settled();
  const Nanos now = monotonic_now();
  if (is_alone && context_->is_attached()) context_->check_alive();  // as in ask()
  if (!writes_.add(write, now, milliseconds(timeout_ms))) return DIST_REGISTRY_BUSY;
  if (is_alone && !client_.has_session()) {
    // The write leaves only once the session is open, and the program's next call may be far off.
    drive(now + std::min(kSessionWait, milliseconds(timeout_ms)),
          [this] { return client_.has_session() || !writes_.has_unended(); });
  } else if (now >= writes_.next_deadline()) {
    exchange(false);
  }
  return DIST_REGISTRY_OK;
}

std::uint32_t dist_registry::poll_writes(std::span<dist_registry_write_t> writes,
                                         std::uint32_t wait_ms) {
  const auto is_done = [this] { return writes_.has_reports() || !writes_.has_unended(); };
  if (!writes_.is_settled()) drive(monotonic_now() + milliseconds(wait_ms), is_done);
  // So the next call knows of a killed node, though this one has not waited.
  if (!writes_.has_reports() && context_->is_attached()) context_->check_alive();
  const std::uint32_t count = writes_.take_reports(writes);
  reason_.clear();
  for (const dist_registry_write_t& write : writes.first(count)) {
    if (write.error == DIST_REGISTRY_OK) revision_ = std::max(revision_, write.revision);
    if (write.error == DIST_REGISTRY_NO_ROOM) reason_ = writes_.reason();
  }
  return count;
}

dist_registry_error_t dist_registry::last_stored(std::uint32_t timeout_ms, std::uint64_t& token) {
  const bool is_settled =
      drive(monotonic_now() + milliseconds(timeout_ms), [this] { return writes_.is_settled(); });
  return is_settled ? writes_.last_stored(token) : DIST_REGISTRY_TIMED_OUT;
}

// ---- renewals ----

void dist_registry::start_renewal(machine::LeaseId lease, Nanos patience) {
  if (renewals_.empty() && context_->is_attached()) context_->check_alive();  // as in ask()
  renewals_[++last_tag_] = lease;
  client_.ask(
      {.request = {.kind = machine::Kind::kKeepLease, .lease = lease}, .flags = host::kGoesOn},
      last_tag_, monotonic_now() + patience);
  exchange();
}

std::vector<dist_registry::Renewal> dist_registry::poll_renewals(Nanos time) {
  const bool has_ended = drive(monotonic_now() + time, [this] { return !ended_renewals_.empty(); });
  if (!has_ended && context_->is_attached()) context_->check_alive();
  return std::exchange(ended_renewals_, {});
}

// ---- the ordered log ----

client::LogReader::Result dist_registry::read_log(std::uint64_t position, std::uint32_t timeout_ms,
                                                  std::span<dist_registry_entry_t> entries) {
  const Nanos deadline = monotonic_now() + milliseconds(timeout_ms);
  const bool is_armed = position != 0 && position == armed_for_;
  const bool goes_on = position != 0 && position == read_until_ && timeout_ms >= kReadAheadMsMin;
  if (is_armed || goes_on) {
    drive(deadline, [&] {
      log_.want(position, monotonic_now());
      return log_.has_result(position);
    });
    if (!log_.has_result(position))
      return {.error = context_->is_attached() ? DIST_REGISTRY_OK : DIST_REGISTRY_DISCONNECTED};
  }
  client::LogReader::Result result = log_.take(position, entries, monotonic_now());
  // An error of the read ahead may have passed, and the call has time to try again.
  if (result.count == 0 && result.error <= 0 && !is_armed) {
    const auto left_ms = std::max<std::int64_t>((deadline - monotonic_now()).count / 1'000'000, 0);
    const RegistryEnd end = await_news({.kind = machine::Kind::kReadLog,
                                        .position = machine::LogPosition{position},
                                        .limit = static_cast<std::uint32_t>(entries.size())},
                                       goes_on ? static_cast<std::uint32_t>(left_ms) : timeout_ms);
    const machine::AnswerReader reader = end.reader();
    if (end.error != DIST_REGISTRY_OK || reader.answer().count == 0)
      return {.error = end.error, .compacted = reader.answer().value};
    position = reader.next().number - reader.answer().count;
    log_.set_page(position, body_);
    result = log_.take(position, entries, monotonic_now());
  }
  if (result.count > 0) read_until_ = position + result.count;
  if (context_->is_attached()) (void)client::send_requests(context_, client_, monotonic_now());
  return result;
}

// ---- waiting ----

int dist_registry::arm(std::uint64_t position) {
  constexpr Nanos kSleepMax = seconds(60);
  armed_for_ = position;
  const bool is_attached = exchange();
  if (!is_attached) wait(false, monotonic_now());  // tries to attach again
  log_.want(position, monotonic_now());
  if (is_attached) (void)client::send_requests(context_, client_, monotonic_now());
  if (writes_.has_reports() || (position != 0 && log_.has_result(position))) return 0;
  if (is_attached) {
    is_armed_ = true;
    if (!dist_net_arm(context_)) return 0;
  }
  const Nanos next =
      std::min(is_attached ? client_.next_deadline() : next_reconnect_, writes_.next_deadline());
  const Nanos left = std::clamp(next - monotonic_now(), Nanos{}, kSleepMax);
  return static_cast<int>((left.count + 999'999) / 1'000'000);
}

void dist_registry::disarm() {
  if (std::exchange(is_armed_, false)) dist_net_disarm(context_);
}

// The time is from before the look for replies, so a program that was halted does not miss one.
bool dist_registry::exchange(bool flushes) {
  const Nanos now = monotonic_now();
  const bool is_attached =
      client::exchange(context_, client_, [this](const RegistryEnd& end) { on_end(end); });
  writes_.send(now, flushes && !writes_.has_reports());
  // A reply may also have opened the session, or its window, for writes that wait.
  if (is_attached) (void)client::send_requests(context_, client_, now);
  return is_attached;
}

bool dist_registry::drive(Nanos until, const std::function<bool()>& is_done) {
  for (;;) {
    const bool is_last = monotonic_now() >= until;
    const bool is_attached = exchange();
    if (is_done()) return true;
    if (is_last) return false;
    wait(is_attached, until);
  }
}

void dist_registry::wait(bool is_attached, Nanos until) {
  const Nanos now = monotonic_now();
  if (!is_attached && now >= next_reconnect_) {
    next_reconnect_ = now + kReconnectPause;
    client_.set_other_version(dist_net_reconnect(context_) == DIST_NET_VERSION);
    return;
  }
  const Nanos next = is_attached ? client_.next_deadline() : next_reconnect_;
  const Nanos left = std::min({next, writes_.next_deadline(), until}) - now;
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

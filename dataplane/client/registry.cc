#include "dataplane/client/registry.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <optional>
#include <system_error>
#include <tuple>
#include <utility>

#include "dataplane/client/context.h"
#include "dataplane/client/lease_keeper.h"
#include "dataplane/client/registry_words.h"
#include "dataplane/core/local_service.h"
#include "dataplane/system/clock.h"

using namespace ringroad;
using ringroad::host::RegistryReplyHeader;
using ringroad::host::RegistryRequestHeader;

namespace {

static_assert(DIST_NET_TYPE_MAX + 1 == kServiceTypeFirst);

constexpr Nanos kSessionTime = seconds(60);
// Without an answer by then, the node is asked again: it may have been restarted.
constexpr std::int64_t kAgainNs = 1'000'000'000;
// Likewise of a read that waits for news. Each costs the node as much as a write.
constexpr std::int64_t kNewsAgainNs = 5'000'000'000;
// Between two looks whether the call was given up, where that is possible.
constexpr std::int64_t kTurnUs = 100'000;
// For the way to the node alone.
constexpr std::int64_t kFarewellNs = 100'000'000;
constexpr std::size_t kPutsAtOnce = 512;
constexpr std::size_t kPagesAtOnce = 8;

// In the order of the statuses.
dist_registry_error_t error_of(machine::Status status) {
  constexpr dist_registry_error_t kErrors[] = {DIST_REGISTRY_OK,
                                               DIST_REGISTRY_NOT_FOUND,
                                               DIST_REGISTRY_COMPARE_FAILED,
                                               DIST_REGISTRY_COMPACTED,
                                               DIST_REGISTRY_LEASE_UNKNOWN,
                                               DIST_REGISTRY_SESSION_UNKNOWN,
                                               DIST_REGISTRY_SESSION_UNKNOWN,
                                               DIST_REGISTRY_NO_ROOM,
                                               DIST_REGISTRY_TOO_LARGE,
                                               DIST_REGISTRY_NO_ROOM,
                                               DIST_REGISTRY_BAD_REQUEST,
                                               DIST_REGISTRY_UNSUPPORTED,
                                               DIST_REGISTRY_BAD_REQUEST,
                                               DIST_REGISTRY_STOPPED};
  const auto index = static_cast<std::size_t>(status);
  return index < std::size(kErrors) ? kErrors[index] : DIST_REGISTRY_BAD_REQUEST;
}

// Refuses byte strings that are none, and those that the encoding of a request has no place for.
dist_registry_error_t check(const machine::Request& request) {
  static_assert(machine::kPayloadBytesMax == machine::kValueBytesMax);
  for (const auto& [bytes, most] : {std::pair{request.key, machine::kKeyBytesMax},
                                    std::pair{request.end, machine::kKeyBytesMax},
                                    std::pair{request.value, machine::kValueBytesMax},
                                    std::pair{request.expected, machine::kValueBytesMax}}) {
    if (bytes.data() == nullptr && !bytes.empty()) return DIST_REGISTRY_INVALID_ARGUMENT;
    if (bytes.size() > most) return DIST_REGISTRY_TOO_LARGE;
  }
  return DIST_REGISTRY_OK;
}

machine::Request request_of(const dist_registry::Put& put) {
  return {.kind = machine::Kind::kPut,
          .key = std::as_bytes(std::span(put.key)),
          .value = std::as_bytes(std::span(put.value))};
}

// The items of a page, to the caller.
void pass_on(machine::AnswerReader& page, dist_registry::Reading& reading,
             const dist_registry::TakeItem& take) {
  const machine::Answer& answer = page.answer();
  reading.id = answer.value;
  reading.revision = answer.revision.value;
  reading.keys = page.next().number;
  reading.more = answer.more;
  machine::KeyItem item;
  while (page.take(item)) {
    take(item_of(item));
    reading.last_key.assign(reinterpret_cast<const char*>(item.key.data()), item.key.size());
  }
}

// Applies to this attempt only. An earlier attempt of the same write may have succeeded.
bool says_not_done(dist_registry_error_t error) {
  return error == DIST_REGISTRY_NO_LEADER || error == DIST_REGISTRY_NO_QUORUM ||
         error == DIST_REGISTRY_LOG_FULL || error == DIST_REGISTRY_NOT_MEMBER ||
         error == DIST_REGISTRY_NO_CONSENSUS || error == DIST_REGISTRY_BUSY ||
         error == DIST_REGISTRY_DRAINING || error == DIST_REGISTRY_TRANSFERRING ||
         error == DIST_REGISTRY_NO_ROOM;
}

}  // namespace

dist_registry::dist_registry(dist_net_context_t* context) : context_(context) {}

dist_registry::~dist_registry() {
  // Its thread is the parent's.
  if (is_of_parent()) std::ignore = keeper_.release();
  close_session();
  dist_net_close(context_);
}

std::int64_t dist_registry::deadline_of(std::uint32_t timeout_ms) {
  return monotonic_now().count + std::int64_t{timeout_ms} * 1'000'000;
}

bool dist_registry::is_over(std::int64_t deadline_ns) const {
  return is_given_up() || monotonic_now().count >= deadline_ns;
}

dist_registry::Reply dist_registry::write(machine::Request request, std::uint32_t timeout_ms) {
  const dist_registry_error_t fault = check(request);
  if (fault != DIST_REGISTRY_OK) return {.error = fault};
  const std::int64_t deadline = deadline_of(timeout_ms);
  for (int attempt = 0; attempt < 2; ++attempt) {
    if (session_ == 0) {
      const dist_registry_error_t error = open_session(deadline);
      if (error != DIST_REGISTRY_OK) return {.error = error};
    }
    request.session = machine::ClientId{session_};
    request.answered = machine::RequestNumber{number_};
    request.number = machine::RequestNumber{++number_};
    Reply reply = ask(request, 0, false, deadline);
    if (may_be_done_ && says_not_done(reply.error)) {
      reply.error = DIST_REGISTRY_TIMED_OUT;
      reason_.clear();
    }
    // A session that expired while it was idle: this write was not done under it.
    if (reply.error != DIST_REGISTRY_SESSION_UNKNOWN || attempt > 0 || was_repeated_) return reply;
    session_ = 0;
  }
  return {.error = DIST_REGISTRY_SESSION_UNKNOWN};
}

dist_registry::Reply dist_registry::read(const machine::Request& request, std::uint8_t consistency,
                                         bool waits, std::uint32_t timeout_ms) {
  const dist_registry_error_t fault = check(request);
  if (fault != DIST_REGISTRY_OK) return {.error = fault};
  return ask(request, consistency, waits, deadline_of(timeout_ms));
}

// The node answers every few seconds, and says from where to go on. So a quiet watch keeps up with
// the history, however long it waits.
dist_registry::Reply dist_registry::await_news(machine::Request& request,
                                               std::uint32_t timeout_ms) {
  const dist_registry_error_t fault = check(request);
  if (fault != DIST_REGISTRY_OK) return {.error = fault};
  const std::int64_t deadline = deadline_of(timeout_ms);
  for (bool is_last = false;;) {
    Reply reply = ask(request, 0, true, deadline);
    // The rest of the time was too short for an answer.
    if (is_last && reply.error == DIST_REGISTRY_TIMED_OUT && !is_given_up()) return {};
    if (reply.error != DIST_REGISTRY_OK) return reply;
    const machine::Answer& answer = reply.reader.answer();
    if (request.kind == machine::Kind::kWatch) {
      request.revision = machine::Revision{reply.reader.next().number};
      request.skip = reply.reader.next().skip;
    } else {
      request.position = machine::LogPosition{reply.reader.next().number};
    }
    // The node's patience is whole milliseconds.
    if (answer.count > 0 || answer.more || is_over(deadline - 1'000'000)) return reply;
    is_last = is_over(deadline - kAgainNs);
  }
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

dist_registry_error_t dist_registry::read_all(Reading& reading, std::uint8_t consistency,
                                              std::uint32_t timeout_ms, const TakeItem& take) {
  if (reading.id != 0) return read_at_once(reading, deadline_of(timeout_ms), take);
  Reply page = read({.kind = machine::Kind::kReadAll}, consistency, false, timeout_ms);
  if (page.error == DIST_REGISTRY_OK) pass_on(page.reader, reading, take);
  return page.error;
}

// Asks for several pages at once, since a page takes less time than its way. One that has begun
// needs no leader.
dist_registry_error_t dist_registry::read_at_once(Reading& reading, std::int64_t deadline_ns,
                                                  const TakeItem& take) {
  const std::uint64_t first_token = token_ + 1;
  machine::Request request{.kind = machine::Kind::kReadAll,
                           .key = std::as_bytes(std::span(reading.last_key)),
                           .reading = machine::ReadingId{reading.id}};
  std::vector<std::byte> bytes;
  for (std::size_t i = 0; i < kPagesAtOnce; ++i) {
    bytes.resize(machine::encoded_bytes(request));
    machine::encode(request, bytes);
    const Call call{.consistency = DIST_REGISTRY_STALE, .bytes = bytes};
    const dist_registry_error_t error = send(call, deadline_ns);
    if (error != DIST_REGISTRY_OK) return error;
    request.flags = machine::kNextPage;
    request.key = {};
  }
  std::size_t taken = 0;
  std::optional<std::uint64_t> keys;  // up to the last page that was taken
  dist_registry_error_t error = DIST_REGISTRY_OK;
  const auto take_page = [&](const RegistryReplyHeader& header, std::span<const std::byte> reply) {
    if (header.token < first_token || error != DIST_REGISTRY_OK || !reading.more) return;
    ++taken;
    machine::AnswerReader page(reply.subspan(sizeof header));
    error = header.version == host::kRegistryVersion ? error_of(header.outcome)
                                                     : DIST_REGISTRY_OTHER_VERSION;
    if (error == DIST_REGISTRY_OK) {
      error = page.is_good() ? error_of(page.answer().status) : DIST_REGISTRY_BAD_REQUEST;
    }
    if (error != DIST_REGISTRY_OK) return;
    const std::uint64_t before = page.next().skip;
    if (keys.value_or(before) != before) {
      error = DIST_REGISTRY_COMPACTED;  // a page was lost on its way
      return;
    }
    keys = before + page.answer().count;
    pass_on(page, reading, take);
  };
  for (;;) {
    take_replies(take_page);
    dist_net_outcome_report_t report;
    while (dist_net_poll_outcomes(context_, &report, 1) == 1) continue;
    if (taken == kPagesAtOnce || error != DIST_REGISTRY_OK || !reading.more) return error;
    const std::int64_t left_us = (deadline_ns - monotonic_now().count) / 1'000;
    if (left_us <= 0 || is_given_up()) return DIST_REGISTRY_TIMED_OUT;
    const dist_net_error_t waited = dist_net_wait(context_, std::min(left_us, kTurnUs));
    if (waited == DIST_NET_DISCONNECTED || waited == DIST_NET_NOT_STARTED) {
      return DIST_REGISTRY_DISCONNECTED;
    }
  }
}

// Sends many puts at once, and repeats those without a confirmation one after the other. That does
// no harm: nothing depends on a put without a lease.
std::size_t dist_registry::put_all(std::span<const Put> puts, std::uint32_t timeout_ms,
                                   dist_registry_error_t& error) {
  const std::int64_t deadline = deadline_of(timeout_ms);
  const auto too_large = std::ranges::find_if(
      puts, [](const Put& put) { return check(request_of(put)) != DIST_REGISTRY_OK; });
  const auto good = puts.first(static_cast<std::size_t>(too_large - puts.begin()));
  std::size_t done = 0;
  while (done < good.size()) {
    error = session_ == 0 ? open_session(deadline) : DIST_REGISTRY_OK;
    if (error != DIST_REGISTRY_OK) return done;
    const auto some = good.subspan(done, std::min(kPutsAtOnce, good.size() - done));
    const std::vector<bool> is_written = put_at_once(some, deadline);
    for (std::size_t i = 0; i < some.size(); ++i, ++done) {
      if (is_written[i]) continue;
      const std::int64_t left_ms = (deadline - monotonic_now().count) / 1'000'000;
      if (left_ms <= 0 || is_given_up()) {
        error = DIST_REGISTRY_TIMED_OUT;
      } else {
        error = write(request_of(some[i]), static_cast<std::uint32_t>(left_ms)).error;
      }
      if (error != DIST_REGISTRY_OK) return done;
    }
  }
  error = done < puts.size() ? DIST_REGISTRY_TOO_LARGE : DIST_REGISTRY_OK;
  return done;
}

// Returns which of them are written for certain.
std::vector<bool> dist_registry::put_at_once(std::span<const Put> puts, std::int64_t deadline_ns) {
  std::vector<bool> is_written(puts.size());
  const machine::RequestNumber answered{number_};
  const std::uint64_t first_token = token_ + 1;
  std::size_t sent = 0, replies = 0;
  std::vector<std::byte> bytes;
  for (const Put& put : puts) {
    machine::Request request = request_of(put);
    request.session = machine::ClientId{session_};
    request.answered = answered;
    request.number = machine::RequestNumber{++number_};
    bytes.resize(machine::encoded_bytes(request));
    machine::encode(request, bytes);
    if (send({.bytes = bytes}, deadline_ns) != DIST_REGISTRY_OK) break;
    ++sent;
  }
  const auto take = [&](const RegistryReplyHeader& header, std::span<const std::byte> reply) {
    const std::uint64_t index = header.token - first_token;
    if (index >= sent) return;
    ++replies;
    const machine::AnswerReader reader(reply.subspan(sizeof header));
    is_written[index] = header.version == host::kRegistryVersion &&
                        header.outcome == host::RegistryOutcome::kDone && reader.is_good() &&
                        reader.answer().status == machine::Status::kOk;
  };
  const std::int64_t end = std::min(deadline_ns, monotonic_now().count + kAgainNs);
  for (;;) {
    take_replies(take);
    dist_net_outcome_report_t report;
    while (dist_net_poll_outcomes(context_, &report, 1) == 1) continue;
    const std::int64_t left_us = (end - monotonic_now().count) / 1'000;
    if (replies >= sent || left_us <= 0 || is_given_up()) return is_written;
    const dist_net_error_t error = dist_net_wait(context_, std::min(left_us, kTurnUs));
    if (error == DIST_NET_DISCONNECTED || error == DIST_NET_NOT_STARTED) return is_written;
  }
}

// Waits until the node has the request, and not for the cluster's answer. If it gets none, it
// closes the session when it sees that the program is gone.
void dist_registry::close_session() {
  if (session_ == 0) return;
  const machine::Request request{.kind = machine::Kind::kCloseSession,
                                 .session = machine::ClientId{std::exchange(session_, 0)}};
  const std::int64_t deadline = monotonic_now().count + kFarewellNs;
  std::vector<std::byte> bytes(machine::encoded_bytes(request));
  machine::encode(request, bytes);
  if (send({.bytes = bytes}, deadline) != DIST_REGISTRY_OK) return;
  for (;;) {
    dist_net_outcome_report_t report;
    while (dist_net_poll_outcomes(context_, &report, 1) == 1) {
      if (report.token == token_) return;
    }
    take_replies([](const RegistryReplyHeader&, std::span<const std::byte>) {});
    const std::int64_t left_us = (deadline - monotonic_now().count) / 1'000;
    if (left_us <= 0) return;
    const dist_net_error_t error = dist_net_wait(context_, left_us);
    if (error == DIST_NET_DISCONNECTED || error == DIST_NET_NOT_STARTED) return;
  }
}

dist_registry_error_t dist_registry::open_session(std::int64_t deadline_ns) {
  const Reply reply =
      ask({.kind = machine::Kind::kOpenSession, .time = kSessionTime}, 0, false, deadline_ns);
  if (reply.error != DIST_REGISTRY_OK) return reply.error;
  session_ = reply.reader.answer().value;
  number_ = 0;
  return DIST_REGISTRY_OK;
}

dist_registry::Reply dist_registry::ask(const machine::Request& request, std::uint8_t consistency,
                                        bool waits, std::int64_t deadline_ns) {
  reason_.clear();
  std::vector<std::byte> bytes(machine::encoded_bytes(request));
  machine::encode(request, bytes);
  const dist_registry_error_t error =
      exchange({.consistency = consistency, .waits = waits, .bytes = bytes}, deadline_ns);
  if (error != DIST_REGISTRY_OK) return {.error = error};
  const std::span<const std::byte> reply(reply_);
  machine::AnswerReader reader(reply.subspan(sizeof(RegistryReplyHeader)));
  if (!reader.is_good()) return {DIST_REGISTRY_BAD_REQUEST, reader};
  revision_ = reader.answer().revision.value;
  if (reader.answer().status == machine::Status::kNoRoom) {
    const std::span<const std::byte> text = reader.rest();
    reason_.assign(reinterpret_cast<const char*>(text.data()), text.size());
  }
  return {error_of(reader.answer().status), reader};
}

// Again and again, under the same number, until somebody answers or the time is over.
dist_registry_error_t dist_registry::exchange(const Call& call, std::int64_t deadline_ns) {
  was_repeated_ = may_be_done_ = false;
  for (;;) {
    dist_registry_error_t error = send(call, deadline_ns);
    if (error == DIST_REGISTRY_OK) {
      // With patience of its own, the node answers by the deadline; a little later for the way.
      const std::int64_t grace = 100'000'000;
      // A second copy of a change of members would wait for the first one, as for another's.
      const bool is_repeated = call.verb != host::RegistryVerb::kChange;
      const std::int64_t again_ns =
          is_repeated ? monotonic_now().count + (call.waits ? kNewsAgainNs : kAgainNs)
                      : deadline_ns;
      error = await(std::min(deadline_ns, again_ns) + grace);
    }
    if (error == DIST_REGISTRY_OK) {
      RegistryReplyHeader header;
      std::memcpy(&header, reply_.data(), sizeof header);
      error = header.version == host::kRegistryVersion ? error_of(header.outcome)
                                                       : DIST_REGISTRY_OTHER_VERSION;
      // Sends a request again if it was lost with a leader. The registry does each request once.
      const bool may_come = error == DIST_REGISTRY_TIMED_OUT || error == DIST_REGISTRY_NO_LEADER;
      if (!may_come || is_over(deadline_ns)) return error;
    }
    if (error == DIST_REGISTRY_DISCONNECTED && !is_over(deadline_ns)) {
      const timespec pause{0, 20'000'000};
      nanosleep(&pause, nullptr);
      (void)dist_net_reconnect(context_);
    } else if ((error != DIST_REGISTRY_TIMED_OUT && error != DIST_REGISTRY_NO_LEADER) ||
               is_over(deadline_ns)) {
      return error;
    }
    was_repeated_ = true;
    may_be_done_ |= error != DIST_REGISTRY_NO_LEADER;
  }
}

dist_registry_error_t dist_registry::send(const Call& call, std::int64_t deadline_ns) {
  const std::int64_t left_ms =
      std::max<std::int64_t>(0, deadline_ns - monotonic_now().count) / 1'000'000;
  // A request that is repeated must not pile up in the node.
  const std::int64_t again_ms = (call.waits ? kNewsAgainNs : kAgainNs) / 1'000'000;
  const std::int64_t patience_ms =
      call.verb == host::RegistryVerb::kChange ? left_ms : std::min(left_ms, again_ms);
  const int flags = (call.waits ? host::kWaits : 0) | (goes_on_ ? host::kGoesOn : 0) | asks_for_;
  const RegistryRequestHeader header{.token = ++token_,
                                     .version = host::kRegistryVersion,
                                     .verb = call.verb,
                                     .consistency = call.consistency,
                                     .flags = static_cast<std::uint8_t>(flags),
                                     .patience_ms = static_cast<std::uint32_t>(patience_ms)};
  request_.resize(sizeof header + call.bytes.size());
  std::memcpy(request_.data(), &header, sizeof header);
  std::ranges::copy(call.bytes, request_.begin() + sizeof header);
  dist_net_node_info_t info;
  if (dist_net_get_node_info(context_, &info) != DIST_NET_SUCCESS) {
    return DIST_REGISTRY_DISCONNECTED;
  }
  for (;;) {
    dist_net_outgoing_t message{.node = info.node_id,
                                .type = kRegistryRequest.value,
                                .priority = DIST_NET_PRIORITY_HIGH,
                                .flags = DIST_NET_WANT_OUTCOME,
                                .token = token_,
                                .payload = request_.data(),
                                .size = request_.size(),
                                .accepted = 0};
    if (dist_net_send(context_, &message, 1) == 1) return DIST_REGISTRY_OK;
    switch (dist_net_error_details().error) {
      case DIST_NET_WOULD_BLOCK:
        if (is_over(deadline_ns)) return DIST_REGISTRY_LOG_FULL;
        (void)dist_net_wait(context_, 1'000);
        break;
      case DIST_NET_TOO_LARGE:
        return DIST_REGISTRY_TOO_LARGE;
      case DIST_NET_DISCONNECTED:
      case DIST_NET_NOT_STARTED:
        return DIST_REGISTRY_DISCONNECTED;
      default:
        return DIST_REGISTRY_BAD_REQUEST;
    }
  }
}

// Passes on the header and all bytes of each reply that is here.
template <typename Take>
void dist_registry::take_replies(Take take) {
  dist_net_message_t messages[16];
  std::int32_t count = 0;
  while ((count = dist_net_receive(context_, messages, 16)) > 0) {
    for (std::int32_t i = 0; i < count; ++i) {
      const dist_net_message_t& m = messages[i];
      RegistryReplyHeader header;
      if (m.type != kRegistryReply.value || m.size < sizeof header) continue;
      std::memcpy(&header, m.payload, sizeof header);
      take(header, std::span(static_cast<const std::byte*>(m.payload), m.size));
    }
    dist_net_release(context_, messages, static_cast<std::uint32_t>(count));
  }
}

// The reply to the last request. Replies to earlier ones, which were given up, are thrown away.
bool dist_registry::take_reply() {
  bool is_here = false;
  take_replies([&](const RegistryReplyHeader& header, std::span<const std::byte> bytes) {
    if (header.token != token_) return;
    reply_.assign(bytes.begin(), bytes.end());
    is_here = true;
  });
  return is_here;
}

dist_registry_error_t dist_registry::await(std::int64_t deadline_ns) {
  for (;;) {
    if (take_reply()) return DIST_REGISTRY_OK;
    dist_net_outcome_report_t report;
    while (dist_net_poll_outcomes(context_, &report, 1) == 1) {
      if (report.token != token_) continue;
      if (report.outcome == DIST_NET_NO_RECEIVER) return DIST_REGISTRY_NO_CONSENSUS;
    }
    const std::int64_t left_us = (deadline_ns - monotonic_now().count) / 1'000;
    if (left_us <= 0 || is_given_up()) return DIST_REGISTRY_TIMED_OUT;
    const std::int64_t turn_us = is_given_up_ == nullptr ? left_us : std::min(left_us, kTurnUs);
    const dist_net_error_t error = dist_net_wait(context_, turn_us);
    if (error == DIST_NET_DISCONNECTED || error == DIST_NET_NOT_STARTED) {
      return DIST_REGISTRY_DISCONNECTED;
    }
  }
}

// Offers, timers, and the beginning and end of sessions.
//
// Timers, all run by on_time():
//   hello       while connecting: hello_interval, doubling to 16 times or to the keepalive's
//   ack delay   LinkPath::kAckDelay after an outcome arrived alone, unless a frame leaves before
//   reply       LinkConfig::reply_wait after a request arrived, or stream_ack_delay() after a frame
//               with kFlagAckMayWait, unless a frame leaves before
//   loss        SentPackets::loss_time
//   probe       probe timeout after the last frame that asks for an acknowledgement, doubling
//   retry       of a priority whose messages the peer has no room for: SendStream::retry_time
//   pace        CongestionWindow::release_time
//   trial       while the lane shares its source port: SourcePorts::next_deadline
//   keepalive   keepalive_interval of silence: a ping
//   repair      each kRepairLook after frames became shorter: see LinkSender::is_stuck()
//   controls    at once, where maybe_postpone() has put them off
//   dead        dead_after since the peer began to owe us a sign of life: see Liveness
#include "dataplane/core/link.h"

#include <algorithm>
#include <utility>

namespace ringroad {
namespace {

constexpr std::uint64_t kProofsMax = 1 << 16;            // in a session that does not come up
constexpr Nanos kFirstRoundTripMax = milliseconds(333);  // RFC 9002, section 6.2.2

}  // namespace

Link::Link(const LinkConfig& config, LinkSink& sink, Prng prng, Nanos now,
           std::unique_ptr<TableMemory> memory)
    : config_(config),
      sink_(sink),
      memory_(std::move(memory)),
      session_(config_, sink, statistics_, prng, memory_.get(), now),
      liveness_(config.dead_after, config.keepalive_interval),
      path_(config_, *this, statistics_, memory_.get()),
      sender_(config_, sink, statistics_, path_),
      receiver_(config_, sink, statistics_, memory_.get()),
      acks_(config_, statistics_, path_, receiver_, sink.ring_shares()),
      ports_(config.source_ports) {
  RR_CHECK(config_.frame_bytes_max >= kFrameBytesMaxLeast &&
           config_.frame_bytes_max <= kFrameBytesMax);
  RR_CHECK(config_.lane < kLanesMax);
  RR_CHECK(config_.message_bytes_max <= kMessageBytesMaxLimit);
  // In turns, so that the bits which a quiet link writes, those of priority 0, share one page.
  for (std::size_t p = 0; p < kPriorities; ++p) {
    sender_.add_stream(memory_.get());
    receiver_.add_stream(memory_.get());
  }
}

// ---- messages ----

[[gnu::hot]] SendResult Link::offer(const OutboundMessage& message) {
  if (message.priority.value >= kPriorities) return SendResult::kBadPriority;
  if (!is_up()) return SendResult::kNotConnected;
  if (message.marks == kMarkNote) [[unlikely]] {
    RR_CHECK(message.length <= kNoteBytesMax && message.priority.value != 0);
    if (!session_.uses(kExtensionCredit)) return SendResult::kNotConnected;
  }
  may_have_work_ = true;
  return sender_.offer(message);
}

std::uint32_t Link::offer_burst(std::span<const OutboundMessage> messages, SendResult& refusal) {
  std::size_t accepted = 0;
  refusal = SendResult::kAccepted;
  while (accepted < messages.size() && are_of_one_flow(messages[accepted], messages.front())) {
    refusal = offer(messages[accepted]);
    if (refusal != SendResult::kAccepted) break;
    // The others go the same way, without asking again what was just answered.
    accepted += 1 + sender_.offer_more(messages[accepted], messages.subspan(accepted + 1));
  }
  return static_cast<std::uint32_t>(accepted);
}

std::uint32_t Link::redeliver(Nanos) {
  const Change change(*this, false);
  return receiver_.redeliver();
}

void Link::forget_owner(std::uint16_t owner) {
  const Change change(*this);
  sender_.forget_owner(owner);
}

bool Link::is_settled() const {
  return sender_.unresolved() == sender_.stream(0).unresolved() && receiver_.has_told_all();
}

Backpressure Link::backpressure(Priority priority) const {
  if (!is_up() || priority.value >= kPriorities) return Backpressure::kNone;
  return sender_.backpressure(priority.value);
}

void Link::set_frame_messages_max(std::uint16_t messages) {
  RR_CHECK(messages > 0 && messages <= kBatchMessagesMax);
  sender_.set_frame_messages_max(messages);
}

// ---- timers ----

void Link::on_time(Nanos now) {
  const bool had_controls = postponed_bytes_ != 0;
  const Change change(*this);
  if (had_controls && now < find_deadline()) return;
  session_.on_time(liveness_.keepalive_interval(), now);
  if (now >= session_.secret_end()) end_secrets(now);
  if (state() == LinkState::kConnecting && path_.packets().next_number() >= kProofsMax) {
    path_.reset();
    session_.start_connecting(now);
  }
  if (is_up()) run_timers(now);
}

void Link::run_timers(Nanos now) {
  liveness_.forgive(now - find_deadline(), path_.is_unprobed(), now);
  if (now >= liveness_.dead_time(path_.round_trip().typical()) || sender_.is_stuck(now))
    return reset(now);
  acks_.on_time(now);
  if (now >= path_.packets().loss_time()) {
    path_.detect_lost(now);
    if (sender_.is_cautious()) sender_.fit_to_path(path_.watch_size(now), now);
  }
  sender_.run_retries(now);
  if (path_.on_time(liveness_.dead_after(), now)) ports_.on_probe(path_.probe_count());
  // Trials follow a frame. Without room, a ping that is due would keep probes from leaving.
  if (ports_.on_time(now) && path_.packets().has_room()) path_.want_ping();
  if (path_.packets().count() == 0 && now >= liveness_.keepalive_time()) {
    // From now on, and not from when it leaves: a port that cannot send is silence like any other.
    path_.want_ping();
    liveness_.expect_word(now);
  }
}

Nanos Link::find_deadline() const {
  if (postponed_bytes_ != 0) return {};
  if (!is_up()) return session_.next_deadline();
  const bool is_pinging =
      path_.packets().count() > 0 || (path_.is_ping_due() && liveness_.is_owed());
  Nanos deadline = std::min(session_.next_deadline(), acks_.next_deadline());
  deadline = std::min(deadline, std::min(sender_.next_deadline(), ports_.next_deadline()));
  deadline = std::min(deadline, path_.next_deadline(liveness_.dead_after()));
  deadline = std::min(deadline, liveness_.dead_time(path_.round_trip().typical()));
  return is_pinging ? deadline : std::min(deadline, liveness_.keepalive_time());
}

void Link::set_dead_after(Nanos dead_after) {
  const Change change(*this);
  liveness_.set_dead_after(dead_after);
}

void Link::set_keepalive_interval(Nanos interval) {
  deadline_stale_ = true;
  liveness_.set_keepalive_interval(std::max(interval, config_.keepalive_interval));
}

// ---- the path ----

void Link::restart_ports(Nanos now) {
  ports_.restart(is_up() ? now : kNever);
  sink_.on_source_port(config_.peer);
}

void Link::on_new_way(Nanos now) {
  const Change change(*this);
  restart_ports(now);
  session_.repeat_hello();
  if (is_up()) path_.probe_now();
}

void Link::on_path_limit(SessionId session, std::uint32_t frame_bytes, Nanos now) {
  const Change change(*this);
  if (is_up() && session == session_.own())
    sender_.fit_to_path(path_.on_size_limit(frame_bytes), now);
}

std::size_t Link::write_echo(Echo echo, std::span<std::byte> out) {
  RR_CHECK(has_echoes());
  return session_.write_echo(echo, out);
}

// ---- sessions ----

// The estimate until a round trip is measured (RFC 9002, section 6.2.2): that of the previous
// session, or else the time since the first hello. The peer may have been away for most of that
// time. So the first probe timeout, which is three estimates, stays within a third of dead_after.
Nanos Link::first_round_trip(Nanos now) const {
  const Nanos previous = statistics_.smallest_rtt;
  const Nanos estimate = previous > Nanos{}
                             ? previous
                             : std::min({now - session_.connecting_since(),
                                         liveness_.dead_after() / 9, kFirstRoundTripMax});
  return std::max(estimate, config_.initial_rtt);
}

// With the peer that is the session's candidate. A present session ends.
void Link::begin_session(Nanos now) {
  const bool replaces = is_up();
  if (replaces) {
    session_.end();
    end_session();
    sink_.on_link_state(config_.peer, LinkState::kConnecting);
  }
  session_.begin(replaces, now);
  path_.begin({.peer_frame_bytes_max = session_.peer_limits().frame_bytes_max,
               .trailer_bytes = session_.trailer_bytes(),
               .has_waits = session_.tells_waits() && acks_.came() > Nanos{},
               .first_round_trip = first_round_trip(now)},
              now);
  sender_.begin(session_.peer_limits());
  receiver_.begin(path_.agreed_frame_bytes(), path_.trailer_bytes());
  liveness_.on_word(false, now);
  restart_ports(now);
  sink_.on_link_state(config_.peer, LinkState::kUp);
}

// The link is no longer up, so that offers made by the callbacks are refused.
void Link::end_session(bool is_told_all) {
  sender_.end(is_told_all);
  receiver_.end();
  acks_.reset();
  path_.reset();
  restart_ports(kNever);
  credit_due_ = CreditDue::kNo;
  postponed_bytes_ = 0;
}

void Link::close(Nanos, bool is_last_word) {
  const Change change(*this);
  if (state() == LinkState::kClosed) return;
  const bool was_up = is_up();
  session_.close(is_last_word && receiver_.has_told_all() ? kCloseTellsAll : std::uint16_t{0},
                 path_.packets().next_number());
  if (was_up) end_session();
  sink_.on_link_state(config_.peer, LinkState::kClosed);
}

void Link::reset(Nanos now, bool is_told_all) {
  const Change change(*this);
  const LinkState before = state();
  session_.end();
  if (before == LinkState::kUp) end_session(is_told_all);
  session_.start_connecting(now);
  if (before != LinkState::kConnecting) sink_.on_link_state(config_.peer, LinkState::kConnecting);
}

void Link::install_secret(const LinkSecret& secret, bool sends, Nanos now) {
  adopt_secret(secret, sends, now + config_.secret_lifetime);
}

void Link::adopt_secret(const LinkSecret& secret, bool sends, Nanos end) {
  const Change change(*this);
  session_.install_secret(secret, sends, end);
  // Without room the frames in flight are asked about anyway.
  if (is_up() && sends && path_.packets().has_room()) path_.want_ping();
}

void Link::end_secrets(Nanos now) {
  const Change change(*this);
  if (session_.end_secrets()) reset(now);
}

bool Link::send_handshake(std::span<const std::byte> bytes) {
  may_have_work_ = true;
  return session_.send_handshake(bytes);
}

void Link::follow(const LinkLead& first, Nanos now) {
  set_dead_after(first.dead_after);
  if (session_.outlives_secrets_of(first)) end_secrets(now);
  if (session_.lacks_secret_of(first))
    adopt_secret(first.secret, first.sends_with_secret, first.secret_end);
  if (session_.follow(first)) reset(now);
  if (config_.lane >= first.lanes) close(now);
}

}  // namespace ringroad

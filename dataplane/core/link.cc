// Offers, timers and the ends of sessions.
//
// Timers, all run by on_time():
//   hello       while connecting: hello_interval, doubling to 16 times or to the keepalive's
//   ack delay   kAckDelay after an outcome arrived alone, unless a frame leaves before
//   reply       LinkConfig::reply_wait after a request arrived, or stream_ack_delay() after a frame
//               with kFlagAckMayWait, unless a frame leaves before
//   loss        SentPackets::loss_time
//   probe       probe timeout after the last frame that asks for an acknowledgement, doubling
//   retry       of a priority whose messages the peer has no room for: SendStream::retry_time
//   pace        CongestionWindow::release_time
//   keepalive   keepalive_interval of silence: a ping
//   repair      each kRepairLook after frames became shorter: see is_stuck()
//   controls    at once, where postpone_controls() has put them off
//   dead        dead_after since the peer began to owe us a sign of life: since we first asked, or
//               since a keepalive was due that the port perhaps never took
#include "dataplane/core/link.h"

#include <algorithm>
#include <utility>

namespace ringroad {
namespace {

constexpr std::size_t kHandshakesOut = 8;  // frames that wait to leave
constexpr Nanos kRetryDelayMax = milliseconds(20);
constexpr Nanos kStreamAckDelayMax = milliseconds(25);  // RFC 9000's default max_ack_delay
constexpr std::uint64_t kProofsMax = 1 << 16;           // in a session that does not come up
// Pauses of this part of the time after which a silent peer is dead are forgiven.
constexpr std::int64_t kPauseParts = 4;
constexpr std::int64_t kProbesUntilDead = 8;  // so that random loss ends no session

// Half as much again as the longest message: the peer is told of new credit after a quarter of the
// window, and must never wait for more than it will be granted.
std::uint64_t window_bytes(const LinkConfig& config) {
  const std::uint64_t longest = config.message_bytes_max;
  return std::max<std::uint64_t>(std::max<std::uint64_t>(config.window_bytes, longest * 3 / 2), 64);
}

}  // namespace

Link::Link(const LinkConfig& config, LinkSink& sink, Prng prng, Nanos now,
           std::unique_ptr<TableMemory> memory)
    : config_(config),
      sink_(sink),
      memory_(std::move(memory)),
      checksum_(sink.kernels(), config.frame_bytes_max, memory_.get()),
      aead_(config.encrypts
                ? std::make_unique<AeadSeal>(
                      *sink.aead(), sink.kernels(), config.suite, config.frame_bytes_max,
                      terms_of(hello_of(config), config.features), memory_.get())
                : nullptr),
      prng_(prng),
      frame_limits_{config.self, config.peer, config.message_bytes_max, config.lane,
                    config.extensions},
      dead_after_(config.dead_after),
      keepalive_interval_(config.keepalive_interval),
      repeats_left_(config.flight_frames_max),
      sent_(config.flight_frames_max, memory_.get()),
      round_trip_(config.initial_rtt, config.probe_timeout_min),
      queue_limit_(std::uint64_t{4} * config.message_bytes_max, config.queue_bytes_ample),
      held_(config.held_frames_max, config.copied_frames_max, config.frame_bytes_max,
            memory_.get()),
      pieces_(config.kept_frames_max() * kFrameFragmentsMax, memory_.get()),
      gathered_(config.kept_frames_max(), memory_.get()) {
  RR_CHECK(config_.frame_bytes_max >= kFrameBytesMaxLeast &&
           config_.frame_bytes_max <= kFrameBytesMax);
  RR_CHECK(config_.lane < kLanesMax);
  RR_CHECK(config_.message_bytes_max <= kMessageBytesMaxLimit);
  if (config_.encrypts) handshakes_.resize(kHandshakesOut);
  send_.reserve(kPriorities);
  receive_.reserve(kPriorities);
  for (std::size_t p = 0; p < kPriorities; ++p) {
    send_.emplace_back(config_.queue_messages_max,
                       config_.flight_frames_max * kFrameFragmentsMax * 2, memory_.get());
    receive_.emplace_back(config_.window_messages, window_bytes(config_), config_.window_bytes_max,
                          memory_.get());
  }
  start_connecting(now);
}

Link::~Link() {
  held_.clear([this](std::uintptr_t handle) { sink_.release_frame(handle); });
}

[[gnu::hot]] SendResult Link::offer(const OutboundMessage& message) {
  if (message.priority.value >= kPriorities) return SendResult::kBadPriority;
  if (state_ != LinkState::kUp) return SendResult::kNotConnected;
  if (message.length > message_bytes_max_) return SendResult::kTooLarge;
  RR_CHECK(message.piece_count <= kMessagePiecesMax);
  const bool is_note = message.marks == kMarkNote;
  if (is_note) [[unlikely]] {
    RR_CHECK(message.length <= kNoteBytesMax && message.priority.value != 0);
    if (!uses(kExtensionCredit)) return SendResult::kNotConnected;
  }
  SendStream& stream = send_[message.priority.value];
  if (stream.is_full()) return SendResult::kQueueFull;
  stream.push(message);
  statistics_.messages_accepted += !is_note;
  if (stream.tail == stream.next + 1) refresh(message.priority.value);
  return SendResult::kAccepted;
}

std::uint32_t Link::offer_burst(std::span<const OutboundMessage> messages, SendResult& refusal) {
  std::uint32_t accepted = 0;
  refusal = SendResult::kAccepted;
  while (accepted < messages.size() && are_of_one_flow(messages[accepted], messages.front())) {
    refusal = offer(messages[accepted]);
    if (refusal != SendResult::kAccepted) break;
    if (messages[accepted++].marks != 0) continue;
    // The others that go the same way, without asking again what was just answered. Mostly they are
    // alike, and none is looked at for its flow.
    const auto goes_along = [&](const OutboundMessage& message) {
      return are_of_one_flow(message, messages.front()) && message.length <= message_bytes_max_ &&
             message.piece_count == 0 && message.marks == 0;
    };
    const std::size_t others =
        send_[messages.front().priority.value].push_burst(messages.subspan(accepted), goes_along);
    accepted += static_cast<std::uint32_t>(others);
    statistics_.messages_accepted += others;
  }
  return accepted;
}

[[gnu::hot]] void Link::refresh(std::uint8_t priority) {
  SendStream& stream = send_[priority];
  // Lost messages go first, or none goes.
  const bool is_free = !is_cautious_ || !stream.has_lost() || may_repeat(stream);
  put(lost_mask_, priority, is_free && stream.has_lost());
  put(new_mask_, priority,
      is_free && stream.can_send_new() && (!is_cautious_ || may_begin(stream)));
}

[[gnu::hot]] bool Link::has_work() const {
  if (hello_due_ || reply_source_.value != 0 || close_due_ || proof_due_) return true;
  if (handshake_count_ != 0) return true;
  if (!is_up()) return false;
  if (ack_due_) {
    return reply_deadline_ == kNever || sendable() != 0 ||
           (credit_due_ == CreditDue::kNow && has_credit_due());
  }
  const bool wants = ping_due_ || path_probe_bytes_ != 0 || has_credit_due() ||
                     (outcome_mask_ | window_mask_ | sendable()) != 0;
  return wants && sent_.has_room();
}

// The peer said that this priority's receiver does not read and that it has no more room: sending
// all of it again once a round trip would only take the wire from the other priorities.
void Link::hold_back(std::uint8_t priority, Nanos now) {
  SendStream& stream = send_[priority];
  stream.is_held_back = true;
  stream.retry_time = now + std::min(round_trip_.probe_timeout() * 2, kRetryDelayMax);
  put(held_back_mask_, priority, true);
  retry_time_ = std::min(retry_time_, stream.retry_time);
  excused_bytes_ = sent_.window_bytes();
  excused_end_ = sent_.next_number();
  open_window(now);
}

// Something of this priority ended, or was granted: what held it back is over.
void Link::note_progress(std::uint8_t priority) {
  SendStream& stream = send_[priority];
  if (!stream.is_held_back) return;
  stream.is_held_back = false;
  stream.retry_time = kNever;
  put(held_back_mask_, priority, false);
}

void Link::run_retries(Nanos now) {
  retry_time_ = kNever;
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    const SendStream& stream = send_[p];
    if (stream.retry_time <= now) {
      put(held_back_mask_, p, false);
    } else {
      retry_time_ = std::min(retry_time_, stream.retry_time);
    }
  }
}

void Link::report_outcome(const OutboundMessage& message, Outcome outcome) {
  statistics_.outcome(outcome) += message.marks != kMarkNote;
  sink_.on_outcomes({&message, 1}, outcome);
}

// A peer that is far or behind a queue gets the time for several probes (RFC 9000, section 10.1).
Nanos Link::dead_after() const {
  return std::max(dead_after_, std::min(round_trip_.typical(), seconds(1)) * kProbesUntilDead);
}

// The longest that the acknowledgement of a frame with kFlagAckMayWait waits. On a long path, paced
// frames are far apart, and one that asks follows within about a third of a round trip.
Nanos Link::stream_ack_delay() const {
  if (!congestion_.is_long_path()) return kAckDelay;
  return std::min(round_trip_.typical() / 2, kStreamAckDelayMax);
}

// RFC 9002, section 6.2.1, but from the last word of the peer's and not from the last frame that
// left: a peer that has no place for frames behind a lost one acknowledges none of them, and new
// ones would put the probe off for ever. The timeout doubles (RFC 6298, section 5.5) for as long
// as that leaves kProbesUntilDead probes before the session ends.
Nanos Link::probe_deadline() const {
  if (sent_.count() == 0 || ping_due_) return kNever;
  const Nanos timeout =
      round_trip_.probe_timeout() + (unasked_bytes_ != 0 ? stream_ack_delay() : kAckDelay);
  const Nanos backed_off = timeout * (std::int64_t{1} << std::min(probe_count_, 16u));
  const Nanos most =
      std::max({timeout, config_.keepalive_interval, dead_after_ / kProbesUntilDead});
  return sent_.waiting_since() + std::min(backed_off, most);
}

void Link::send_probe() {
  ++statistics_.probes_sent;
  ++probe_count_;
  // The oldest content travels again; more of it when there is no number left for the probe.
  do {
    // No word of it yet is no word of its loss (RFC 9002, section 6.2).
    sent_.lose_oldest([this](const SentPacket& packet) {
      if (!was_refused(packet)) {
        path_.on_unanswered(packet.frame_bytes);
      }
      return send_again(packet);
    });
  } while (!sent_.has_room());
  ping_due_ = true;
  // Perhaps the peer has no room for what frames carry until it gets one that was lost, or the path
  // none for such long ones: a ping by itself is answered, and shows what is lost.
  pings_alone_ = probe_count_ % 2 == 0;
}

// Calls that may move next_deadline() begin with this. It processes the controls that wait.
void Link::begin_change() {
  if (postponed_bytes_ != 0) [[unlikely]]
    run_postponed();
  deadline_stale_ = true;
}

void Link::on_time(Nanos now) {
  const bool had_controls = postponed_bytes_ != 0;
  begin_change();
  if (had_controls && now < find_deadline()) return;
  if (state_ == LinkState::kConnecting && now >= hello_time_) {
    hello_due_ = true;
    hello_time_ = now + hello_interval_;
    hello_interval_ =
        std::min(hello_interval_ * 2,
                 std::max(config_.hello_interval * kHelloIntervalsMax, keepalive_interval_));
  }
  if (now >= retire_time_) {
    aead_->retire();
    retire_time_ = kNever;
  }
  if (now >= secret_end_) end_secrets(now);
  if (aead_ != nullptr && aead_->failures() >= config_.forged_frames_max) wants_secret_ = true;
  if (state_ == LinkState::kConnecting && sent_.next_number() >= kProofsMax) {
    sent_.reset();
    start_connecting(now);
  }
  if (!is_up()) return;
  forgive_pause(now);
  if (is_owed_ && now - owed_since_ >= dead_after()) {
    reset(now);
    return;
  }
  if (now >= repair_time_ && is_stuck(now)) {
    reset(now);
    return;
  }
  if (now >= reply_deadline_) reply_deadline_ = kNever;
  if (now >= ack_time_) {
    ack_time_ = kNever;
    ack_due_ = true;
  }
  if (now >= sent_.loss_time()) {
    detect_lost(now);
    if (is_cautious_) watch_path(now);
  }
  if (now >= retry_time_) run_retries(now);
  if (now >= probe_deadline()) send_probe();
  open_window(now);
  if (sent_.count() == 0 && now - last_received_ >= keepalive_interval_) {
    // From now on, and not from when it leaves: a port that cannot send is silence like any other.
    ping_due_ = true;
    expect_word(now);
  }
}

// An end that did not run for long, since its CPU was taken from it, also heard nobody meanwhile:
// that is no silence of the peer. Short pauses count, or a slow loop would find no peer dead.
void Link::forgive_pause(Nanos now) {
  const Nanos pause = now - find_deadline();
  if (is_owed_ && pause >= dead_after_ / kPauseParts) {
    // The pause may have begun long before the deadline. A peer gets at least one probe.
    const bool is_unprobed = probe_count_ == 0 && sent_.count() > 0;
    owed_since_ = is_unprobed ? now : std::min(now, owed_since_ + pause);
  }
}

void Link::expect_word(Nanos now) {
  if (!is_owed_) owed_since_ = now;
  is_owed_ = true;
}

Nanos Link::find_deadline() const {
  if (postponed_bytes_ != 0) return {};
  const Nanos secret_time = std::min(retire_time_, secret_end_);
  if (state_ == LinkState::kConnecting) return std::min(hello_time_, secret_time);
  if (!is_up()) return secret_time;
  Nanos deadline = std::min(secret_time, ack_time_);
  deadline = std::min(deadline, std::min(sent_.loss_time(), probe_deadline()));
  deadline = std::min({deadline, retry_time_, repair_time_, open_time_, reply_deadline_});
  if (is_owed_) deadline = std::min(deadline, owed_since_ + dead_after());
  if (sent_.count() == 0 && !(ping_due_ && is_owed_)) {
    deadline = std::min(deadline, last_received_ + keepalive_interval_);
  }
  return deadline;
}

void Link::forget_owner(std::uint16_t owner) {
  begin_change();
  cancel_if([owner](const MessageTraits& message) { return message.owner == owner; });
}

// Ends a message, whose place in order travels on.
void Link::cancel(SendStream& stream, std::uint64_t sequence) {
  const OutboundMessage message = stream.message(sequence);
  const bool was_sent = stream.was_sent(sequence);
  stream.cancel(sequence);
  if (was_sent && message.length > kFirstFragmentBytesMin) {
    // Its fragments stop here, if it went in such; a record of its own takes its place.
    if (sequence == stream.next) {
      ++stream.next;
      stream.offset_next = 0;
    }
    stream.mark_lost(sequence);
  }
  report_outcome(message, was_sent ? Outcome::kUnknown : Outcome::kNotSent);
  sink_.on_cancelled(config_.peer, message.priority);
}

void Link::end_session(LinkState next, bool is_told_all) {
  state_ = next;  // First, so that offers made by the callbacks are refused.
  for (SendStream& stream : send_) {
    for (std::uint64_t at = stream.base; at < stream.tail; ++at) {
      const OutboundMessage message = stream.message(at);
      if (stream.is_resolved(at) || message.is_cancelled()) continue;
      const bool is_certain = is_told_all && message.priority.value != 0;
      const bool is_known = !stream.was_sent(at) || is_certain;
      report_outcome(message, is_known ? Outcome::kNotSent : Outcome::kUnknown);
    }
    stream.reset();
  }
  for (ReceiveStream& stream : receive_) stream.reset();
  held_.clear([this](std::uintptr_t handle) { sink_.release_frame(handle); });
  pieces_.reset();
  sent_.reset();
  received_.reset();
  lost_mask_ = new_mask_ = held_back_mask_ = stalled_mask_ = waiting_mask_ = outcome_mask_ =
      window_mask_ = 0;
  credit_due_ = CreditDue::kNo;
  retry_time_ = kNever;
  ping_due_ = pings_alone_ = is_owed_ = ack_wanted_ = ack_due_ = false;
  ack_delayed_frames_ = probe_count_ = path_probe_bytes_ = 0;
  ack_time_ = repair_time_ = reply_deadline_ = kNever;
  postponed_bytes_ = 0;
  ended_ = {};
}

bool Link::has_told_all() const {
  return std::all_of(receive_.begin() + 1, receive_.end(),
                     [](const ReceiveStream& stream) { return stream.has_told_all(); });
}

bool Link::is_settled() const {
  const bool has_ended = std::all_of(send_.begin() + 1, send_.end(), [](const SendStream& stream) {
    return stream.unresolved() == 0;
  });
  return has_ended && has_told_all();
}

void Link::close(Nanos, bool is_last_word) {
  begin_change();
  if (state_ == LinkState::kClosed) return;
  const bool was_up = is_up();
  close_reason_ = is_last_word && has_told_all() ? kCloseTellsAll : std::uint16_t{0};
  close_due_ = was_up;
  close_number_ = sent_.next_number();
  hello_due_ = proof_due_ = false;
  handshake_count_ = 0;
  reply_source_ = {};
  if (was_up) {
    end_session(LinkState::kClosed);
  } else {
    state_ = LinkState::kClosed;
  }
  sink_.on_link_state(config_.peer, LinkState::kClosed);
}

void Link::reset(Nanos now, bool is_told_all) {
  begin_change();
  const bool was_connecting = state_ == LinkState::kConnecting;
  if (is_up()) end_session(LinkState::kConnecting, is_told_all);
  start_connecting(now);
  if (!was_connecting) sink_.on_link_state(config_.peer, LinkState::kConnecting);
}

void Link::set_dead_after(Nanos dead_after) {
  begin_change();
  dead_after_ = dead_after;
}

void Link::set_keepalive_interval(Nanos interval) {
  deadline_stale_ = true;
  keepalive_interval_ = std::max(interval, config_.keepalive_interval);
}

void Link::set_frame_messages_max(std::uint16_t messages) {
  RR_CHECK(messages > 0 && messages <= kBatchMessagesMax);
  frame_messages_max_ = messages;
}

void Link::on_new_way() {
  begin_change();
  if (state_ == LinkState::kConnecting) hello_due_ = true;
  if (!is_up()) return;
  probe_count_ = 0;
  if (sent_.count() > 0) send_probe();
  ping_due_ = true;
}

Backpressure Link::backpressure(Priority priority) const {
  if (!is_up() || priority.value >= kPriorities) return Backpressure::kNone;
  const SendStream& stream = send_[priority.value];
  // The peer granted credit, and then said that its receiver leaves what came.
  if (stream.is_held_back) return Backpressure::kMessageCredit;
  if (stream.next < stream.tail) {
    if (!stream.has_message_credit()) return Backpressure::kMessageCredit;
    if (!stream.has_byte_credit()) return Backpressure::kByteCredit;
    if (!has(open_mask_, priority.value)) return Backpressure::kFlight;
  }
  // All has arrived: what has not ended lies there unread.
  if (stream.unresolved() > 0 && stream.next == stream.tail && !stream.has_lost() &&
      sent_.oldest_number() > stream.last_packet) {
    return Backpressure::kMessageCredit;
  }
  return sent_.has_room() ? Backpressure::kNone : Backpressure::kFlight;
}

std::uint64_t Link::queue_bytes(Nanos now) {
  if (const std::uint64_t bytes = congestion_.backlog_bytes())
    return std::max(bytes, queue_limit_.least());
  bool is_empty = true;
  std::uint64_t left = 0, ended = 0;  // messages
  for (const SendStream& stream : send_) {
    is_empty = is_empty && stream.next == stream.tail;
    left += stream.next;
    ended += stream.base;
  }
  // A measurement shows the effect of the last limit only once all messages sent before it have
  // ended.
  if (ended < left_before_ && left >= left_before_ && now - looked_ < seconds(1)) {
    return queue_limit_.bytes();
  }
  // The peer has taken what it has ended: of the bytes, as large a part as of the messages.
  const std::uint64_t sent = statistics_.payload_bytes_sent;
  const std::uint64_t taken =
      sent -
      std::min(sent, sent / std::max<std::uint64_t>(statistics_.messages_sent, 1) * (left - ended));
  if (queue_limit_.look(taken, is_empty, round_trip_.smoothed(), round_trip_.smallest(), now)) {
    left_before_ = left;
    looked_ = now;
  }
  return queue_limit_.bytes();
}

}  // namespace ringroad

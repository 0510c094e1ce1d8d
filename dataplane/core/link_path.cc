#include "dataplane/core/link_path.h"

#include <utility>

#include "dataplane/core/frame_sizes.h"
#include "dataplane/core/liveness.h"

namespace ringroad {
namespace {

// By each frame that is acknowledged. A lost frame is repeated in one to three, so this is enough
// on a path that loses half of them. Where fewer arrive, a link does not send all the more.
constexpr std::uint32_t kRepeatsAllowed = 4;
constexpr std::uint32_t kUrgentRingFrames =
    2;                                      // of priority 0, beyond the share of the peer's ring
constexpr std::uint32_t kOutageProbes = 3;  // RFC 9002, section 7.6.1
// A stream asks for an acknowledgement at least this often: 128 frames at an MTU of 1,500.
constexpr std::uint64_t kUnaskedBytesMax = std::uint64_t{128} * 1'472;
constexpr Nanos kStreamAckDelayMax = milliseconds(25);  // RFC 9000's default max_ack_delay

}  // namespace

LinkPath::LinkPath(const LinkConfig& config, PacketOwner& owner, LinkStatistics& statistics,
                   TableMemory* memory)
    : repeats_left_(config.flight_frames_max),
      config_(config),
      owner_(owner),
      statistics_(statistics),
      sent_(config.flight_frames_max, memory),
      round_trip_(config.initial_rtt, config.probe_timeout_min) {}

// Both ends come to the same sizes, so what one sends is cut as the other has reserved room for.
void LinkPath::begin(const Terms& terms, Nanos now) {
  agreed_frame_bytes_ = std::min(config_.frame_bytes_max, terms.peer_frame_bytes_max);
  trailer_bytes_ = terms.trailer_bytes;
  size_.begin(agreed_frame_bytes_, trailer_bytes_, config_.ordinary_frame_bytes);
  frame_bytes_ = 0;
  adopt_size();
  using Signals = CongestionWindow::Signals;
  const Signals signals = terms.has_waits             ? Signals::kPrecise
                          : config_.backs_off_on_loss ? Signals::kCoarse
                                                      : Signals::kNone;
  congestion_.begin(signals, std::uint64_t{config_.flight_frames_max} * agreed_frame_bytes_, now);
  round_trip_ = RoundTrip(terms.first_round_trip, config_.probe_timeout_min);
  repeats_left_ = config_.flight_frames_max;
  excused_bytes_ = unasked_bytes_ = excused_frames_ = 0;
  ring_ = {};
  is_ring_full_ = false;
  open_time_ = kNever;
  open_ = PrioritySet::all();
}

void LinkPath::reset() {
  sent_.reset();
  ping_due_ = pings_alone_ = false;
  probe_count_ = size_probe_bytes_ = 0;
}

// ---- the length of frames ----

// Returns whether it has changed.
bool LinkPath::adopt_size() {
  if (size_.frame_bytes() == frame_bytes_) return false;
  frame_bytes_ = size_.frame_bytes();
  congestion_.set_frame_bytes(frame_bytes_);
  whole_bytes_max_ = ringroad::whole_bytes_max(frame_bytes_, trailer_bytes_);
  fragment_bytes_ = ringroad::fragment_bytes(frame_bytes_, trailer_bytes_);
  return true;
}

// The first probe waits for a measured round trip: before that, a timeout says nothing of its loss.
LinkPath::Resize LinkPath::watch_size(Nanos now) {
  const bool has_fallen = size_.has_black_hole();
  if (has_fallen) {
    size_.fall();
    congestion_.on_outage(now);  // its cuts were not for congestion, so it starts over
    size_probe_bytes_ = 0;
  }
  if (size_probe_bytes_ == 0 && round_trip_.smallest() > Nanos{})
    size_probe_bytes_ = size_.next_probe(now);
  return {adopt_size(), has_fallen};
}

LinkPath::Resize LinkPath::on_size_limit(std::uint32_t frame_bytes) {
  if (!size_.on_limit(frame_bytes)) return {};
  size_probe_bytes_ = 0;
  const bool has_fallen = size_.frame_bytes() < frame_bytes_;
  return {adopt_size(), has_fallen};
}

// A ping in each record: every peer reads them, and answers once.
void LinkPath::put_size_probe(FrameDraft& draft, Nanos now) {
  SentPacket& packet = sent_.draft();
  packet.is_path_probe = packet.asks_ack_soon = true;
  packet.frame_bytes = static_cast<std::uint16_t>(std::exchange(size_probe_bytes_, 0));
  while (draft.room() >= kRecordSlotBytes) draft.add(PingRecord{});
  sent_.push(now);
}

// ---- frames out ----

// Whenever the frames in flight, the window or the time may have changed what can leave.
[[gnu::hot]] void LinkPath::open_window(Nanos now) {
  // Then no acknowledgement would ever allow one.
  if (sent_.count() == 0) repeats_left_ = std::max(repeats_left_, 1u);
  if (!congestion_.is_on()) return;
  const std::uint64_t all = sent_.window_bytes();
  const std::uint64_t flight = all - std::min(all, excused_bytes_);
  const bool has_room = congestion_.has_room(flight);
  if (now >= open_time_) congestion_.on_released(now);
  open_time_ = has_room && now < congestion_.release_time() ? congestion_.release_time() : kNever;
  if (has_room && open_time_ == kNever) [[likely]] {
    open_ = PrioritySet::all();
  } else {
    open_ = congestion_.has_urgent_room(flight) ? PrioritySet::only(0) : PrioritySet{};
  }
  const std::uint32_t frames =
      sent_.window_frames() - std::min(sent_.window_frames(), excused_frames_);
  is_ring_full_ = ring_.is_on() && frames >= ring_.frames(now);
  if (is_ring_full_)
    open_ = frames < ring_.frames(now) + kUrgentRingFrames ? open_ & PrioritySet::only(0)
                                                           : PrioritySet{};
}

[[gnu::hot]] bool LinkPath::maybe_ask(FrameDraft& draft, SentPacket& packet, Nanos ping_interval,
                                      Nanos now) {
  packet.asks_ack_soon = packet.asks_ack_soon || packet.message_count > 0;
  bool asks = packet.asks_ack_soon || packet.outcome_count > 0 || packet.has_credit;
  // A grant must not get lost, so a frame that would not be acknowledged without it, asks.
  if (!packet.asks_ack_soon && draft.room() >= kRecordSlotBytes &&
      (ping_due_ || (packet.windows != 0 && !asks) || now >= sample_time_)) {
    draft.add(PingRecord{});
    asks = packet.asks_ack_soon = true;
  }
  if (asks) ping_due_ = false;
  if (packet.asks_ack_soon) sample_time_ = now + ping_interval;
  return asks;
}

[[gnu::hot]] void LinkPath::on_sent(const FrameDraft& draft, SentPacket& packet, Nanos now) {
  packet.frame_bytes = static_cast<std::uint16_t>(frame_bytes_ - draft.room());
  sent_.push(now);
  pings_alone_ = false;
  if (packet.message_count == 0) return;
  if (draft.repeats && repeats_left_ > 0) --repeats_left_;
  if (!congestion_.is_on()) return;
  congestion_.on_sent(packet.frame_bytes, sent_.window_bytes(), open_ != PrioritySet::all(), now);
  open_window(now);
}

[[gnu::hot]] bool LinkPath::may_ack_wait(const SentPacket& packet, bool is_followed) {
  const std::uint64_t interval = congestion_.is_on()
                                     ? congestion_.ack_interval_bytes()
                                     : std::uint64_t{config_.flight_frames_max} * frame_bytes_ / 4;
  unasked_bytes_ += packet.frame_bytes;
  if (is_followed && !is_ring_full_ && sent_.has_room() &&
      unasked_bytes_ < std::min(kUnaskedBytesMax, interval))
    return true;
  unasked_bytes_ = 0;
  return false;
}

// On a long path, paced frames are far apart, and one that asks follows within about a third of a
// round trip.
Nanos LinkPath::stream_ack_delay() const {
  if (!congestion_.is_long_path()) return kAckDelay;
  return std::min(round_trip_.typical() / 2, kStreamAckDelayMax);
}

void LinkPath::excuse_flight(Nanos now) {
  excused_bytes_ = sent_.window_bytes();
  excused_frames_ = sent_.window_frames();
  excused_end_ = sent_.next_number();
  open_window(now);
}

// ---- acknowledgements ----

bool LinkPath::on_ack(const std::byte* record, Nanos waited, Nanos now) {
  size_.on_ack();
  PacketRange room[kAckRangesMax];
  const std::span ranges = std::span(room).first(read_ack(record, room));
  const auto ack = load_record<AckRecord>(record);
  if (sent_.has_given_up()) [[unlikely]] {
    const std::uint32_t needless = sent_.judge_given_up(ranges, now, round_trip_);
    statistics_.messages_resent_needlessly += needless;
    if (needless > 0) size_.on_late_ack();
    report_round_trip();
  }
  if (const auto late = sent_.find_false_losses(ranges, now, round_trip_))
    congestion_.on_false_losses(late);
  const std::uint64_t flight_before = sent_.window_bytes();
  const std::uint32_t newly = sent_.acknowledge(
      ranges, now, round_trip_, [this](const SentPacket& packet) { on_acked(packet); });
  if (newly == 0) return false;
  const std::uint64_t acked_bytes = flight_before - sent_.window_bytes();
  const bool was_silent = std::exchange(probe_count_, 0) >= kOutageProbes;
  // A peer that only paused acknowledges all frames.
  if (detect_lost(now) > newly && was_silent && excused_bytes_ == 0) [[unlikely]]
    congestion_.on_outage(now);
  repeats_left_ = std::min(repeats_left_ + newly * kRepeatsAllowed, config_.flight_frames_max);
  waited = waited + Nanos{ack.waited_ns};
  congestion_.on_acked({.largest = ack.largest,
                        .next = sent_.next_number(),
                        .bytes = acked_bytes,
                        .frames = newly,
                        .measured_bytes = sent_.measured_bytes(),
                        .waited = waited},
                       round_trip_, now);
  if (ack.largest >= excused_end_) excused_bytes_ = excused_frames_ = 0;
  if (ack.ring_share != 0) {
    if (sent_.measured_bytes() != 0) ring_.on_round_trip(round_trip_.latest(), waited);
    ring_.on_ack(newly, ring_share_frames(ack.ring_share), round_trip_.latest(), now);
  }
  open_window(now);
  report_round_trip();
  if (round_trip_.smallest() > Nanos{})
    statistics_.round_trip.record(static_cast<std::uint64_t>(round_trip_.latest().count));
  return true;
}

// The estimate before the first sample is not reported.
void LinkPath::report_round_trip() {
  if (round_trip_.smallest() == Nanos{}) return;
  statistics_.smoothed_rtt = round_trip_.typical();
  statistics_.smallest_rtt = round_trip_.smallest();
}

void LinkPath::on_acked(const SentPacket& packet) {
  if (packet.has_ack || (packet.outcome_count | packet.windows) != 0)
    owner_.on_controls_acked(packet);
  size_.on_acked(packet.frame_bytes);
  if (packet.is_path_probe) [[unlikely]]
    size_.on_probe_acked(packet.frame_bytes);
}

// ---- losses and probes ----

std::uint32_t LinkPath::detect_lost(Nanos now) {
  return sent_.detect_lost(now, round_trip_,
                           [&](const SentPacket& packet) { on_lost(packet, now); });
}

void LinkPath::on_lost(const SentPacket& packet, Nanos now) {
  if (!packet.is_path_probe) ++statistics_.frames_lost;
  // Frames that a full receiver refuses say nothing about the path.
  if (!owner_.was_refused(packet)) {
    size_.on_lost(packet.frame_bytes, packet.sent, now);
    if (packet.message_count > 0 && excused_bytes_ == 0)
      congestion_.on_lost(packet.sent, sent_.next_number(), round_trip_, now);
  }
  send_again(packet);
}

std::uint32_t LinkPath::send_again(const SentPacket& packet) {
  if (packet.is_path_probe) size_.on_probe_lost(packet.frame_bytes);
  return owner_.send_again(packet);
}

// RFC 9002, section 6.2.1, but from the last word of the peer's and not from the last frame that
// left: a peer that has no place for frames behind a lost one acknowledges none of them, and new
// ones would put the probe off for ever. The timeout doubles (RFC 6298, section 5.5) for as long
// as that leaves kProbesUntilDead probes before the session ends.
Nanos LinkPath::probe_deadline(Nanos dead_after) const {
  if (sent_.count() == 0 || ping_due_) return kNever;
  const Nanos timeout =
      round_trip_.probe_timeout() + (unasked_bytes_ != 0 ? stream_ack_delay() : kAckDelay);
  const Nanos backed_off = timeout * (std::int64_t{1} << std::min(probe_count_, 16u));
  const Nanos most = std::max(std::max(timeout, config_.keepalive_interval),
                              dead_after / Liveness::kProbesUntilDead);
  return sent_.waiting_since() + std::min(backed_off, most);
}

void LinkPath::send_probe() {
  ++statistics_.probes_sent;
  ++probe_count_;
  // The oldest content travels again; more of it when there is no number left for the probe.
  do {
    // No word of it yet is no word of its loss (RFC 9002, section 6.2).
    sent_.lose_oldest([this](const SentPacket& packet) {
      if (!owner_.was_refused(packet)) {
        size_.on_unanswered(packet.frame_bytes);
      }
      return send_again(packet);
    });
  } while (!sent_.has_room());
  ping_due_ = true;
  // Perhaps the peer has no room for what frames carry until it gets one that was lost, or the path
  // none for such long ones: a ping by itself is answered, and shows what is lost.
  pings_alone_ = probe_count_ % 2 == 0;
}

bool LinkPath::on_time(Nanos dead_after, Nanos now) {
  const bool probes = now >= probe_deadline(dead_after);
  if (probes) send_probe();
  open_window(now);
  return probes;
}

void LinkPath::probe_now() {
  probe_count_ = 0;
  if (sent_.count() > 0) send_probe();
  ping_due_ = true;
}

}  // namespace ringroad

// Frames in: what the peer says of our messages and frames. These records are called controls.
#include <utility>

#include "dataplane/core/link.h"

namespace ringroad {
namespace {

constexpr std::size_t kOutcomeBurst = 64;  // messages whose outcome is told together
// By each frame that is acknowledged. A lost frame is repeated in one to three, so this is enough
// on a path that loses half of them. Where fewer arrive, a link does not send all the more.
constexpr std::uint32_t kRepeatsAllowed = 4;
constexpr std::uint32_t kOutageProbes = 3;  // RFC 9002, section 7.6.1

// Room for messages, of which nothing is written before they are.
union Told {
  Told() {}
  std::array<OutboundMessage, kOutcomeBurst> messages;
};

}  // namespace

void Link::run_postponed() {
  std::span<const std::byte> records =
      std::span{postponed_}.first(std::exchange(postponed_bytes_, 0));
  while (!records.empty()) {
    on_control(records.data(), postponed_time_);
    records = records.subspan(slots_of(records.data()) * kRecordSlotBytes);
  }
  refresh_changed();
}

// Once for a run of frames: a peer may name a priority in each record.
void Link::refresh_changed() {
  for (std::uint32_t left = std::exchange(changed_mask_, 0); left != 0; left &= left - 1) {
    refresh(static_cast<std::uint8_t>(std::countr_zero(left)));
  }
}

void Link::on_control(const std::byte* record, Nanos now) {
  switch (static_cast<RecordKind>(*record)) {
    case RecordKind::kAck:
      return on_ack_record(record, now);
    case RecordKind::kWindow:
      return on_window_record(load_record<WindowRecord>(record));
    default:
      return on_outcome_record(load_record<OutcomeRecord>(record));
  }
}

void Link::on_outcome_record(const OutcomeRecord& record) {
  SendStream& stream = send_[record.priority];
  const std::uint64_t first = widen(record.first, stream.base);
  if (first > stream.next) return;  // these messages were never sent
  const std::uint64_t end = std::min(first + record.count, stream.next);
  Told told;
  for (std::uint64_t at = first; (at = stream.first_unresolved(at, end)) < end;) {
    const std::uint64_t run_end = std::min(stream.first_resolved(at, end), at + kOutcomeBurst);
    // The callback may offer, and that may reuse their places.
    const MessageQueue::Copied copied = stream.messages().copy(at, run_end, told.messages);
    stream.resolve(at, run_end);
    at = run_end;
    const auto outcome = static_cast<Outcome>(record.outcome);
    statistics_.outcome(outcome) += copied.count - copied.notes;
    const auto tell = [&](std::span<const OutboundMessage> flow) {
      sink_.on_outcomes(flow, outcome);
    };
    const std::span<const OutboundMessage> ended = std::span(told.messages).first(copied.count);
    if (!copied.is_one_flow) {
      for_each_flow(ended, tell);
    } else if (!ended.empty()) {
      tell(ended);
    }
  }
  note_progress(record.priority);
  changed_mask_ |= bit(record.priority);
}

void Link::on_window_record(const WindowRecord& record) {
  SendStream& stream = send_[record.priority];
  const std::uint64_t limit = widen(record.message_limit, stream.message_limit);
  // Grants only grow; an older one that comes late says nothing.
  if (static_cast<std::int64_t>(limit - stream.message_limit) > 0) {
    stream.message_limit = limit;
    note_progress(record.priority);
  }
  stream.byte_limit = std::max(stream.byte_limit, record.byte_limit);
  changed_mask_ |= bit(record.priority);
}

void Link::on_ack_record(const std::byte* record, Nanos now) {
  flush_outcomes();  // Confirming outcomes must not run ahead of noting them.
  path_.on_ack();
  PacketRange ranges[kAckRangesMax];
  const std::size_t count = read_ack(record, ranges);
  const auto ack = load_record<AckRecord>(record);
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    if (has(static_cast<std::uint8_t>(ack.stalled), p) && !send_[p].is_held_back) hold_back(p, now);
  }
  if (sent_.has_given_up()) [[unlikely]] {
    const std::uint32_t needless =
        sent_.judge_given_up(std::span(ranges).first(count), now, round_trip_);
    statistics_.messages_resent_needlessly += needless;
    if (needless > 0) path_.on_late_ack();
    report_round_trip();
  }
  if (const auto late = sent_.find_false_losses(std::span(ranges).first(count), now, round_trip_))
    congestion_.on_false_losses(late);
  const std::uint64_t flight_before = sent_.window_bytes();
  const std::uint32_t newly =
      sent_.acknowledge(std::span(ranges).first(count), now, round_trip_,
                        [this](const SentPacket& packet) { on_packet_acked(packet); });
  if (newly == 0) return;
  const std::uint64_t acked_bytes = flight_before - sent_.window_bytes();
  const bool was_silent = std::exchange(probe_count_, 0) >= kOutageProbes;
  // A peer that only paused acknowledges all frames.
  if (detect_lost(now) > newly && was_silent && excused_bytes_ == 0) [[unlikely]]
    congestion_.on_outage(now);
  is_owed_ = sent_.count() > 0;
  repeats_left_ = std::min(repeats_left_ + newly * kRepeatsAllowed, config_.flight_frames_max);
  note_acked({.largest = ack.largest,
              .next = sent_.next_number(),
              .bytes = acked_bytes,
              .frames = newly,
              .measured_bytes = sent_.measured_bytes(),
              .waited = Nanos{ack.waited_ns} + (now - came_)},
             now);
  report_round_trip();
  if (round_trip_.smallest() > Nanos{})
    statistics_.round_trip.record(static_cast<std::uint64_t>(round_trip_.latest().count));
  if (is_cautious_ || path_.has_black_hole()) [[unlikely]]
    watch_path(now);
}

// The estimate before the first sample is not reported.
void Link::report_round_trip() {
  if (round_trip_.smallest() == Nanos{}) return;
  statistics_.smoothed_rtt = round_trip_.typical();
  statistics_.smallest_rtt = round_trip_.smallest();
}

void Link::on_packet_acked(const SentPacket& packet) {
  for (const SequenceRun& run : packet.outcomes()) {
    receive_[run.priority].confirm_outcomes(run.first, run.count);
    update_windows(run.priority);
  }
  if (packet.windows != 0) is_offer_due_ = false;
  if (packet.has_ack) received_.forget_through(packet.largest_acked);
  path_.on_acked(packet.frame_bytes);
  if (packet.is_path_probe) [[unlikely]]
    path_.on_probe_acked(packet.frame_bytes);
}

void Link::on_packet_lost(const SentPacket& packet, Nanos now) {
  if (!packet.is_path_probe) ++statistics_.frames_lost;
  // Frames that a full receiver refuses say nothing about the path.
  if (!was_refused(packet)) {
    path_.on_lost(packet.frame_bytes, packet.sent, now);
    if (packet.message_count > 0 && excused_bytes_ == 0)
      congestion_.on_lost(packet.sent, sent_.next_number(), round_trip_, now);
  }
  send_again(packet);
}

std::uint32_t Link::send_again(const SentPacket& packet) {
  if (packet.is_path_probe) path_.on_probe_lost(packet.frame_bytes);
  std::uint32_t messages = 0;
  for (const SequenceRun& run : packet.messages()) {
    SendStream& stream = send_[run.priority];
    const auto lose_fragment = [&](std::uint64_t sequence, std::uint32_t from, std::uint32_t to) {
      if (stream.is_resolved(sequence) || stream.messages().traits(sequence).is_cancelled()) return;
      stream.push_lost_fragment({sequence, from, (to == 0 ? stream.length(sequence) : to) - from});
      ++messages;
    };
    std::uint64_t first = run.first, end = first + run.count;
    if (packet.first_offset != 0) {
      lose_fragment(first++, packet.first_offset, run.count == 1 ? packet.last_end : 0);
    }
    if (packet.last_end != 0 && first < end) lose_fragment(--end, 0, packet.last_end);
    for (std::uint64_t at = std::max(first, stream.base); at < end; ++at) {
      messages += stream.mark_lost(at) && !stream.messages().traits(at).is_note();
    }
    refresh(run.priority);
  }
  for (const SequenceRun& run : packet.outcomes()) {
    if (receive_[run.priority].repeat_outcomes(run.first, run.count)) {
      outcome_mask_ |= bit(run.priority);
    }
  }
  window_mask_ |= packet.windows;
  if (packet.has_credit) sink_.on_credit_lost(config_.peer);
  return messages;
}

}  // namespace ringroad

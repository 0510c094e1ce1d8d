// Frames out. Records are written as messages are chosen, and each payload is noted in the draft;
// finish_frame() copies them all, each once from its owner's memory, where it may lie in pieces.
// Remembers a frame's messages as runs of sequences, so the cost is per frame, not per message.
// Strictly by priority. Within a priority, lost messages go before new ones.
//
// Neighbours that are alike share a record. A message that does not fit continues in the next
// frame: see put_new(). A fragment sent again has the same bounds, or goes in parts, where frames
// have become shorter.
#include <limits>
#include <utility>

#include "dataplane/core/link.h"
#include "dataplane/core/message_trace.h"

namespace ringroad {

namespace {

std::uint32_t payload_bytes(const MessageTraits& message) {
  return message.is_cancelled() ? 0 : message.length;
}

// The slot that message, run and fragment records share. `detail` is their flags, or a run's count.
void add_record(FrameDraft& draft, RecordKind kind, const MessageTraits& message,
                std::uint64_t detail, std::uint64_t sequence) {
  draft.add_words(static_cast<std::uint64_t>(kind) | std::uint64_t{message.priority.value} << 8 |
                      detail << 16 | std::uint64_t{message.type.value} << 32,
                  static_cast<std::uint32_t>(sequence) | std::uint64_t{message.length} << 32);
}

constexpr std::uint32_t kAskedForBytesMax = 256;
// A stream asks for an acknowledgement at least this often: 128 frames at an MTU of 1,500.
constexpr std::uint64_t kUnaskedBytesMax = std::uint64_t{128} * 1'472;
constexpr std::uint64_t kNoCredit = ~std::uint64_t{0};  // none is needed: it was taken before

// Notes the payloads of message `first`, and of those up to `end` that may share its record and fit
// `room`, as the first does. Returns how many.
std::uint32_t note_alike(const MessageQueue& messages, const MessageTraits& traits,
                         std::uint64_t first, std::uint64_t end, std::uint64_t room, Piece* piece) {
  const std::uint64_t length = traits.length;
  // A payload comes from another core's cache: it is on its way when the copy needs it. The copy of
  // a long one asks for its own lines.
  const bool is_short = length <= kAskedForBytesMax;
  const Likeness likeness = Likeness::of(traits);
  const auto note = [&](const MessageBody& body) {
    if (is_short) __builtin_prefetch(body.payload);
    *piece++ = {body.payload, length};
  };
  note(messages.body(first));
  room -= length;
  std::uint64_t at = first + 1;
  while (at < end && room >= length && messages.shares_record(at, likeness)) {
    std::span<const MessageBody> run = messages.run(at, end);
    if (run.size() * length > room) run = run.first(room / length);
    for (const MessageBody& body : run) note(body);
    at += run.size();
    room -= run.size() * length;
  }
  return static_cast<std::uint32_t>(at - first);
}

void add_run(SentPacket& packet, std::uint8_t priority, std::uint64_t first, std::uint64_t count) {
  packet.add_messages(
      {.first = first, .count = static_cast<std::uint32_t>(count), .priority = priority});
}

}  // namespace

// Frames are built and recorded, and then encrypted several at a time.
[[gnu::hot]] std::size_t Link::poll_frames(Nanos now, const FrameSlots& slots) {
  frame_reader_ = slots.reader;
  deadline_stale_ = true;
  std::size_t count = 0;
  bool has_session_frames = true;
  for (std::span<std::byte> room; count < slots.frames.size(); ++count) {
    if (count == 0 || !slots.are_adjacent) room = slots.frames[count];
    RR_CHECK(room.size() >= config_.frame_bytes_max);
    has_session_frames = has_session_frames && (reply_source_.value != 0 || hello_due_ ||
                                                close_due_ || proof_due_ || handshake_count_ != 0);
    std::size_t bytes = 0;
    if (has_session_frames) [[unlikely]] {
      bytes = write_session_frame(room);
    } else if ((count != 0 && is_up() && sendable() != 0 && sent_.has_room()) || has_work()) {
      bytes = write_frame(now, room);
    }
    if (bytes == 0) break;
    slots.frames[count] = room.first(bytes);
    room = room.subspan(bytes);
  }
  if (aead_ != nullptr && count != 0) aead_->close_queued();
  return count;
}

std::size_t Link::write_session_frame(std::span<std::byte> out) {
  if (reply_source_.value != 0 || hello_due_) return write_hello(out);
  if (close_due_) return write_close(out);
  return proof_due_ ? write_proof(out) : write_handshake(out);
}

// Returns the frame's size, or 0 when there is nothing to send.
[[gnu::always_inline]] inline std::size_t Link::write_frame(Nanos now, std::span<std::byte> out) {
  const bool has_room = sent_.has_room();
  if (path_probe_bytes_ != 0 && has_room) [[unlikely]]
    return write_path_probe(now, out);

  FrameDraft draft(seal_->place(out.data()), path_frame_bytes_, seal_->trailer_bytes());
  SentPacket& packet = sent_.draft();
  bool asks_ack = false;
  const bool has_controls =
      ack_wanted_ || ack_due_ || has_credit_due() || (window_mask_ | outcome_mask_) != 0;
  const bool has_ping = has_controls && put_controls(draft, packet, now);
  if (has_room) {
    if (!pings_alone_) [[likely]]
      put_data(draft, packet, now);
    packet.asks_ack_soon = packet.message_count > 0 || has_ping;
    asks_ack = packet.asks_ack_soon || packet.outcome_count > 0 || packet.has_credit;
    // A grant must not get lost, so a frame that would not be acknowledged without it, asks.
    // An end that only receives would never measure the round trip, so it adds a ping at times.
    if (!packet.asks_ack_soon && draft.room() >= kRecordSlotBytes &&
        (ping_due_ || (packet.windows != 0 && !asks_ack) || now >= sample_time_)) {
      draft.add(PingRecord{});
      asks_ack = packet.asks_ack_soon = true;
    }
    if (asks_ack) ping_due_ = false;
    if (packet.asks_ack_soon) sample_time_ = now + keepalive_interval_ * 2;
  }
  if (draft.empty()) return 0;

  FrameHeader header = data_header(peer_session_, sent_.next_number());
  if (asks_ack) {
    packet.frame_bytes = static_cast<std::uint16_t>(path_frame_bytes_ - draft.room());
    sent_.push(now);
    expect_word(now);
    pings_alone_ = false;
    for (const SequenceRun& run : packet.messages()) {
      send_[run.priority].last_packet = header.packet_number;
    }
    if (packet.message_count > 0) {
      note_sent(packet.frame_bytes, now, draft.repeats);
      if (may_ack_wait(packet, draft.repeats)) header.flags = kFlagAckMayWait;
    }
  } else {
    sent_.skip();
  }
  if (kLooksForTrace && trace_ != nullptr) [[unlikely]]
    return finish_traced(packet, draft, out, header);
  return finish_frame(draft, out, header, *seal_);
}

// Returns whether they include the ping that offers our extensions.
bool Link::put_controls(FrameDraft& draft, SentPacket& packet, Nanos now) {
  put_ack(draft, packet, now);
  if (!sent_.has_room()) return false;
  put_windows(draft, packet);
  const bool offers = packet.windows != 0 && is_offer_due_;
  if (offers) [[unlikely]]
    draft.add(PingRecord{.extensions = config_.extensions});
  put_outcomes(draft, packet);
  if (has_credit_due()) put_credit(draft, packet);
  return offers;
}

// Only the sender knows that more frames follow. On a long path they may wait for the pacer, or for
// the acknowledgement of an earlier frame. On a short path between cards, the controller needs
// every round trip.
[[gnu::always_inline]] inline bool Link::may_ack_wait(const SentPacket& packet, bool repeats) {
  const std::uint64_t interval =
      congestion_.is_on() ? congestion_.ack_interval_bytes()
                          : std::uint64_t{config_.flight_frames_max} * path_frame_bytes_ / 4;
  const bool is_followed =
      congestion_.is_long_path() ? ready() != 0 : sendable() != 0 && !tells_waits_;
  unasked_bytes_ += packet.frame_bytes;
  if (uses(kExtensionDelayedAcks) && !repeats && is_followed && sent_.has_room() &&
      unasked_bytes_ < std::min(kUnaskedBytesMax, interval)) {
    return true;
  }
  unasked_bytes_ = 0;
  return false;
}

void Link::put_ack(FrameDraft& draft, SentPacket& packet, Nanos now) {
  if (!ack_wanted_ && !ack_due_) return;
  ack_wanted_ = ack_due_ = false;
  ack_delayed_frames_ = 0;
  ack_time_ = reply_deadline_ = kNever;
  PacketRange ranges[kAckRangesMax];
  const std::size_t slots = draft.room() / kRecordSlotBytes;
  const std::size_t count =
      received_.newest_ranges(std::span(ranges).first(std::min(kAckRangesMax, (slots - 1) * 2)));
  if (count == 0) {
    // Nothing could be taken yet, but the peer shall know that we are here.
    ping_due_ = true;
    return;
  }
  packet.has_ack = true;
  packet.largest_acked = ranges[0].last;
  constexpr std::int64_t kWaitMost = std::numeric_limits<std::uint32_t>::max();
  const std::int64_t waited = tells_waits_ ? std::min((now - asked_).count, kWaitMost) : 0;
  draft.take_slots(write_ack(draft.next_record(), std::span(ranges).first(count), stalled_mask_,
                             static_cast<std::uint32_t>(waited)));
}

void Link::put_windows(FrameDraft& draft, SentPacket& packet) {
  // One slot stays free for the ping that may have to go with them.
  while (window_mask_ != 0 && draft.room() >= 2 * kRecordSlotBytes) {
    const auto p = static_cast<std::uint8_t>(std::countr_zero(window_mask_));
    window_mask_ &= static_cast<std::uint8_t>(window_mask_ - 1);
    packet.windows |= bit(p);
    WindowRecord record;
    record.priority = p;
    record.message_limit = static_cast<std::uint32_t>(receive_[p].message_limit);
    record.byte_limit = receive_[p].byte_limit;
    draft.add(record);
  }
}

void Link::put_outcomes(FrameDraft& draft, SentPacket& packet) {
  while (outcome_mask_ != 0) {
    const auto p = static_cast<std::uint8_t>(std::countr_zero(outcome_mask_));
    ReceiveStream& stream = receive_[p];
    for (;;) {
      if (packet.outcome_count == kPacketRunsMax || draft.room() < kRecordSlotBytes) return;
      std::uint64_t first = 0;
      Outcome outcome{};
      const std::uint32_t count = stream.take_outcomes(stream.expected, first, outcome);
      if (count == 0) break;
      packet.add_outcomes({.first = first, .count = count, .priority = p});
      OutcomeRecord record;
      record.priority = p;
      record.outcome = static_cast<std::uint16_t>(outcome);
      record.first = static_cast<std::uint32_t>(first);
      record.count = count;
      draft.add(record);
    }
    outcome_mask_ &= static_cast<std::uint8_t>(outcome_mask_ - 1);
  }
}

void Link::put_credit(FrameDraft& draft, SentPacket& packet) {
  const CreditDue due = std::exchange(credit_due_, CreditDue::kNo);  // the sink may set it again
  while (draft.room() >= sizeof(CreditRecord)) {
    CreditRecord record;
    if (!sink_.poll_credit(config_.peer, record)) return;
    draft.add(record);
    packet.has_credit = true;
  }
  credit_due_ = std::max(credit_due_, due);
}

[[gnu::always_inline]] inline void Link::put_data(FrameDraft& draft, SentPacket& packet,
                                                  Nanos now) {
  for (std::uint32_t mask = sendable(); mask != 0; mask &= mask - 1) {
    const auto p = static_cast<std::uint8_t>(std::countr_zero(mask));
    SendStream& stream = send_[p];
    const bool has_lost = stream.has_lost();
    const std::uint8_t runs_before = packet.message_count;
    // A probe has to be acknowledged, so nothing goes with it that may be too early to be taken.
    const bool more = (!has_lost || put_repairs(p, draft, packet)) &&
                      (sent_.is_probing() || !has(new_mask_, p) || put_new(p, draft, packet));
    if (has_lost || is_cautious_ || !stream.can_send_new()) refresh(p);
    if (stream.is_held_back && packet.message_count != runs_before) [[unlikely]]
      hold_back(p, now);  // One frame was its share for now.
    if (!more) break;
  }
}

// Puts what was lost into the frame, oldest first. Returns whether new messages may follow.
bool Link::put_repairs(std::uint8_t priority, FrameDraft& draft, SentPacket& packet) {
  SendStream& stream = send_[priority];
  if (stream.first_lost() < stream.next) cut_lost(stream);
  const LostFragment* const fragment = stream.first_lost_fragment();
  if (fragment == nullptr) return put_lost(priority, draft, packet);
  if (stream.first_lost() < fragment->sequence) {
    (void)put_lost(priority, draft, packet);  // The fragment goes in the next frame.
  } else if (draft.messages == 0) {
    put_lost_fragment(priority, draft, packet);
  }
  return false;
}

// Notes the payload of a fragment, as much of it as the frame takes, and writes its record. Returns
// its length, or 0 if less than `least` fits.
[[gnu::always_inline]] inline std::uint32_t Link::put_fragment(const MessageQueue& messages,
                                                               const MessageTraits& message,
                                                               LostFragment fragment,
                                                               std::uint32_t least,
                                                               FrameDraft& draft) {
  if (draft.room() < sizeof(FragmentRecord) + least ||
      draft.piece_count + message.piece_count >= kFramePiecesMax) {
    return 0;
  }
  const std::uint32_t length =
      std::min(fragment.length, static_cast<std::uint32_t>(draft.room() - sizeof(FragmentRecord)));
  if (message.piece_count == 0) [[likely]] {
    draft.pieces[draft.piece_count++] = {messages.body(fragment.sequence).payload + fragment.offset,
                                         length};
  } else {
    put_pieces(messages.at(fragment.sequence), fragment.offset, length, draft);
  }
  draft.take_payload(length);
  ++draft.messages;
  add_record(draft, RecordKind::kFragment, message, 0, fragment.sequence);
  draft.add_words(fragment.offset | std::uint64_t{length} << 32, 0);
  return length;
}

// Puts message `first`, and those behind it that share its record, into the frame; `credit` is for
// all their bytes, and enough for the first. Returns how many, 0 when it does not fit.
[[gnu::always_inline]] inline std::uint32_t Link::put_messages(
    const MessageQueue& messages, const MessageTraits& message, std::uint64_t first,
    std::uint64_t end, std::uint64_t credit, FrameDraft& draft) {
  const std::uint32_t length = payload_bytes(message);
  const std::size_t pieces_left = kFramePiecesMax - draft.piece_count;
  if (kRecordSlotBytes + length > draft.room() || draft.messages >= frame_messages_max_ ||
      pieces_left <= message.piece_count) {
    return 0;
  }
  const std::size_t room = draft.room() - kRecordSlotBytes;
  std::uint32_t count = 1;
  if (message.is_cancelled()) [[unlikely]] {
    // The type's place holds the bytes that it was charged for.
    draft.add(MessageRecord{.priority = message.priority.value,
                            .flags = kMarkCancelled,
                            .type = message.length,
                            .sequence = static_cast<std::uint32_t>(first)});
    ++draft.messages;
    return 1;
  }
  if (message.piece_count != 0) [[unlikely]] {
    put_pieces(messages.at(first), 0, length, draft);
  } else if (std::size_t{2} * length > room) {
    draft.pieces[draft.piece_count++] = {messages.body(first).payload, length};
  } else {
    const std::uint64_t most =
        message.marks == 0 ? std::min<std::uint64_t>(
                                 {end - first, frame_messages_max_ - draft.messages, pieces_left})
                           : 1;
    count = note_alike(messages, message, first, first + most,
                       std::min<std::uint64_t>(credit, room), &draft.pieces[draft.piece_count]);
    // An empty payload may have no address, and the copy takes no such piece.
    if (length != 0) draft.piece_count += count;
  }
  draft.take_payload(std::size_t{count} * length);
  draft.messages += count;
  if (count == 1) {
    add_record(draft, RecordKind::kMessage, message, message.marks & kMarkNote, first);
  } else {
    add_record(draft, RecordKind::kRun, message, count, first);
  }
  return count;
}

// The least that a frame must take of a message that does not fit. 0: it waits for the next frame.
[[gnu::always_inline]] inline std::uint32_t Link::first_fragment_min(
    const MessageTraits& message, bool fills, const FrameDraft& draft) const {
  // A short first fragment costs the peer one more frame, for which it needs room in its reserve.
  if (fills && message.length > kFirstFragmentBytesMin && draft.messages < frame_messages_max_ &&
      message.length + fragment_bytes_ <= std::uint64_t{peer_reserve_} * fragment_bytes_) {
    return kFirstFragmentBytesMin;
  }
  return draft.messages == 0 && message.length > whole_bytes_max_ ? fragment_bytes_ : 0;
}

// New messages, as far as they have credit: the rest of one that has begun, whole ones, and the
// start of the next. Where all three may share a frame, frames under load are equal, whatever the
// sizes of their messages. Returns whether other priorities may follow.
[[gnu::hot]] bool Link::put_new(std::uint8_t priority, FrameDraft& draft, SentPacket& packet) {
  SendStream& stream = send_[priority];
  if (packet.message_count == kPacketRunsMax || (stream.offset_next > 0 && draft.messages > 0))
    return false;
  const MessageQueue& messages = stream.messages();
  const bool fills = draft.messages == 0 && !stream.has_cut();
  const std::uint32_t most = fills ? path_frame_bytes_ : fragment_bytes_;  // of a fragment
  const std::uint64_t first = stream.next;
  std::uint64_t at = first, end = std::min(stream.tail, stream.message_limit);
  std::uint32_t offset = stream.offset_next;
  if (offset > 0) {
    const MessageTraits& message = messages.traits(at);
    const std::uint32_t rest = message.length - offset;
    const std::uint32_t bytes = put_fragment(messages, message, {at, offset, std::min(rest, most)},
                                             std::min(rest, fragment_bytes_), draft);
    if (bytes == 0) return false;
    packet.first_offset = offset;
    offset = bytes == rest ? 0 : offset + bytes;
    at += bytes == rest;
    if (!fills || offset > 0) end = at;
  }
  const std::uint64_t credit_before = stream.byte_limit - stream.bytes_charged;
  std::uint64_t credit = credit_before;
  std::uint32_t begun = 0, note_bytes = 0;
  bool is_full = false;
  while (at < end && !is_full) {
    const MessageTraits& message = messages.traits(at);
    const std::uint32_t length = message.length;
    if (length > credit) break;
    std::uint32_t count = put_messages(messages, message, at, end, credit, draft);
    at += count;
    if (count == 0) {
      is_full = true;
      const std::uint32_t least = first_fragment_min(message, fills, draft);
      if (least != 0)
        offset = put_fragment(messages, message, {at, 0, std::min(length, most)}, least, draft);
      count = offset != 0;
      if (is_cautious_ && count != 0 && path_.is_narrow() && exceeds_reserve(length))
        stream.note_cut(at + 1, fragment_bytes_);
    }
    if (message.is_note()) [[unlikely]] {
      note_bytes += count * length;
    } else {
      begun += count;
    }
    credit -= std::uint64_t{count} * length;
  }
  if (at == first && offset == 0) return !is_full;
  add_run(packet, priority, first, at - first + (offset != 0));
  packet.last_end = stream.offset_next = offset;
  stream.next = at;
  stream.bytes_charged += credit_before - credit;
  statistics_.messages_sent += begun;
  statistics_.payload_bytes_sent += credit_before - credit - note_bytes;
  static_assert(sizeof(FragmentRecord) + kFirstFragmentBytesMin <= kPaddingBytesMax);
  if (is_full && fills && config_.pads_frames &&
      draft.room() < sizeof(FragmentRecord) + kFirstFragmentBytesMin) {
    draft.pad();
  }
  return !is_full && (packet.first_offset | offset) == 0;
}

// Puts lost messages into the frame; false when it is full.
bool Link::put_lost(std::uint8_t priority, FrameDraft& draft, SentPacket& packet) {
  SendStream& stream = send_[priority];
  for (std::uint64_t at; (at = stream.first_lost()) < stream.next;) {
    if (packet.message_count == kPacketRunsMax) return false;
    const std::uint64_t first = at;
    const std::uint64_t end = stream.lost_end(first);
    while (at < end) {
      const MessageTraits& message = stream.messages().traits(at);
      const std::uint32_t count =
          put_messages(stream.messages(), message, at, end, kNoCredit, draft);
      if (count == 0) break;
      draft.repeats = true;
      if (!message.is_note()) statistics_.messages_retransmitted += count;
      at += count;
    }
    if (at > first) add_run(packet, priority, first, at - first);
    for (std::uint64_t sent = first; sent < at; ++sent) stream.unmark_lost(sent);
    if (at < end) return false;
  }
  return true;
}

// Notes `length` bytes of the payload, from `offset` on. There is room for them.
void Link::put_pieces(const OutboundMessage& message, std::size_t offset, std::size_t length,
                      FrameDraft& draft) {
  if (length == 0) return;
  for (const auto piece : std::span{message.pieces, message.piece_count}) {
    if (offset >= piece.size()) {
      offset -= piece.size();
      continue;
    }
    const std::size_t bytes = std::min(piece.size() - offset, length);
    draft.pieces[draft.piece_count++] = {piece.data() + offset, bytes};
    length -= bytes;
    offset = 0;
    if (length == 0) return;
  }
  RR_CHECK(length == 0);
}

// The oldest lost message may have left in a longer frame than those of today. It is cut when it is
// its turn, so that few fragments wait.
void Link::cut_lost(SendStream& stream) {
  const std::uint64_t sequence = stream.first_lost();
  const std::uint32_t length = payload_bytes(stream.messages().traits(sequence));
  if (length <= whole_bytes_max_ || !stream.may_add_fragment(sent_.count())) return;
  const LostFragment* const fragment = stream.first_lost_fragment();
  if (fragment != nullptr && fragment->sequence < sequence) return;
  stream.unmark_lost(sequence);
  stream.push_lost_fragment({sequence, 0, length});
}

void Link::put_lost_fragment(std::uint8_t priority, FrameDraft& draft, SentPacket& packet) {
  SendStream& stream = send_[priority];
  LostFragment fragment = *stream.first_lost_fragment();
  // It goes whole if a frame can take it: in parts, it would need more of the peer's reserve.
  if (fragment.length + kRecordSlotBytes > whole_bytes_max_) {
    if (!stream.may_add_fragment(sent_.count())) return;
    fragment.length = fragment_bytes_;
  }
  const MessageQueue& messages = stream.messages();
  const std::uint32_t bytes =
      put_fragment(messages, messages.traits(fragment.sequence), fragment, fragment.length, draft);
  if (bytes == 0) return;
  add_run(packet, priority, fragment.sequence, 1);
  packet.first_offset = fragment.offset;
  packet.last_end = fragment.offset + bytes;
  repeated_mask_ |= bit(priority);
  stream.take_lost_fragment(bytes);
  draft.repeats = true;
  ++statistics_.messages_retransmitted;
}

}  // namespace ringroad

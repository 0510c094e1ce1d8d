// Fills frames. Records are written as messages are chosen, and each payload is noted in the draft.
// The seal copies them all, each once from its owner's memory, where it may lie in pieces.
// Remembers a frame's messages as runs of sequences, so the cost is per frame, not per message.
// The most urgent priority goes first, but see take_turn(). Within a priority, lost messages go
// before new ones.
//
// Neighbours that are alike share a record. A message that does not fit continues in the next
// frame: see put_new(). A fragment sent again has the same bounds, or goes in parts, where frames
// have become shorter.
#include <algorithm>
#include <utility>

#include "dataplane/core/frame_sizes.h"
#include "dataplane/core/link_sender.h"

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
  std::uint64_t at = first;
  do {
    std::span<const MessageBody> run = messages.run(at, end);
    if (run.size() * length > room) run = run.first(room / length);
    if (is_short) {
#pragma GCC unroll 4
      for (const MessageBody& body : run) {
        __builtin_prefetch(body.payload);
        *piece++ = {body.payload, length};
      }
    } else {
      for (const MessageBody& body : run) *piece++ = {body.payload, length};
    }
    at += run.size();
    room -= run.size() * length;
  } while (at < end && room >= length && messages.shares_record(at, likeness));
  return static_cast<std::uint32_t>(at - first);
}

void add_run(SentPacket& packet, std::uint8_t priority, std::uint64_t first, std::uint64_t count) {
  packet.add_messages(
      {.first = first, .count = static_cast<std::uint32_t>(count), .priority = priority});
}

// Notes `length` bytes of the payload, from `offset` on. There is room for them.
[[gnu::cold]] void put_pieces(const OutboundMessage& message, std::size_t offset,
                              std::size_t length, FrameDraft& draft) {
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

// Notes the payload of a fragment, as much of it as the frame takes, and writes its record. Returns
// its length, or 0 if less than `least` fits.
[[gnu::always_inline]] inline std::uint32_t put_fragment(const MessageQueue& messages,
                                                         const MessageTraits& message,
                                                         LostFragment fragment, std::uint32_t least,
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

}  // namespace

// The priorities for the next frame. A backlog of priority 0 leaves every second one to the urgent
// priorities of programs, also in its room beyond the window. A heartbeat alone leaves none.
[[gnu::always_inline]] inline PrioritySet LinkSender::take_turn() {
  const PrioritySet all = sendable();
  if (!all.has(0) || !std::exchange(is_urgent_turn_, false)) return all;
  const PrioritySet urgent =
      (ready() & PrioritySet::behind(0)) - PrioritySet::behind(kUrgentPriorityMax);
  return urgent.any() ? urgent : all;
}

[[gnu::hot]] void LinkSender::put_data(FrameDraft& draft, SentPacket& packet, Nanos now) {
  for (PrioritySet left = take_turn(); left.any(); left.remove_first()) {
    const std::uint8_t p = left.first();
    SendStream& stream = streams_[p];
    const bool has_lost = stream.has_lost();
    const std::uint8_t runs_before = packet.message_count;
    // A probe has to be acknowledged, so nothing goes with it that may be too early to be taken.
    const bool more = (!has_lost || put_repairs(p, draft, packet)) &&
                      (path_.packets().is_probing() || !fresh_.has(p) || put_new(p, draft, packet));
    if (has_lost || is_cautious_ || !stream.can_send_new()) refresh(p);
    if (packet.message_count != runs_before) {
      stream.last_packet = path_.packets().next_number();
      if (p == 0) is_urgent_turn_ = ready().has(0);
      if (stream.is_held_back) [[unlikely]]
        hold_back(p, now);  // One frame was its share for now.
    }
    if (!more) break;
  }
}

// Puts message `first`, and those behind it that share its record, into the frame; `credit` is for
// all their bytes, and enough for the first. Returns how many, 0 when it does not fit.
[[gnu::always_inline]] inline std::uint32_t LinkSender::put_messages(
    const MessageQueue& messages, const MessageTraits& message, std::uint64_t first,
    std::uint64_t end, std::uint64_t credit, FrameDraft& draft) const {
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
[[gnu::always_inline]] inline std::uint32_t LinkSender::first_fragment_min(
    const MessageTraits& message, bool fills, const FrameDraft& draft) const {
  // A short first fragment costs the peer one more frame, for which it needs room in its reserve.
  if (fills && message.length > kFirstFragmentBytesMin && draft.messages < frame_messages_max_ &&
      message.length + path_.fragment_bytes() <=
          std::uint64_t{peer_reserve_} * path_.fragment_bytes()) {
    return kFirstFragmentBytesMin;
  }
  return draft.messages == 0 && message.length > path_.whole_bytes_max() ? path_.fragment_bytes()
                                                                         : 0;
}

// New messages, as far as they have credit: the rest of one that has begun, whole ones, and the
// start of the next. Where all three may share a frame, frames under load are equal, whatever the
// sizes of their messages. Returns whether other priorities may follow.
[[gnu::hot]] bool LinkSender::put_new(std::uint8_t priority, FrameDraft& draft,
                                      SentPacket& packet) {
  SendStream& stream = streams_[priority];
  if (packet.message_count == kPacketRunsMax || (stream.offset_next > 0 && draft.messages > 0))
    return false;
  const MessageQueue& messages = stream.messages();
  const bool fills = draft.messages == 0 && !stream.has_cut();
  const std::uint32_t most = fills ? path_.frame_bytes() : path_.fragment_bytes();  // of a fragment
  const std::uint64_t first = stream.next;
  std::uint64_t at = first, end = std::min(stream.tail, stream.message_limit);
  std::uint32_t offset = stream.offset_next;
  if (offset > 0) {
    const MessageTraits& message = messages.traits(at);
    const std::uint32_t rest = message.length - offset;
    const std::uint32_t bytes = put_fragment(messages, message, {at, offset, std::min(rest, most)},
                                             std::min(rest, path_.fragment_bytes()), draft);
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
      if (is_cautious_ && count != 0 && path_.size().is_narrow() && exceeds_reserve(length))
        stream.note_cut(at + 1, path_.fragment_bytes());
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

// ---- what was lost ----

// Puts what was lost into the frame, oldest first. Returns whether new messages may follow.
bool LinkSender::put_repairs(std::uint8_t priority, FrameDraft& draft, SentPacket& packet) {
  SendStream& stream = streams_[priority];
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

// Puts lost messages into the frame; false when it is full.
bool LinkSender::put_lost(std::uint8_t priority, FrameDraft& draft, SentPacket& packet) {
  SendStream& stream = streams_[priority];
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

// The oldest lost message may have left in a longer frame than those of today. It is cut when it is
// its turn, so that few fragments wait.
void LinkSender::cut_lost(SendStream& stream) const {
  const std::uint64_t sequence = stream.first_lost();
  const std::uint32_t length = payload_bytes(stream.messages().traits(sequence));
  if (length <= path_.whole_bytes_max() || !stream.may_add_fragment(path_.packets().count()))
    return;
  const LostFragment* const fragment = stream.first_lost_fragment();
  if (fragment != nullptr && fragment->sequence < sequence) return;
  stream.unmark_lost(sequence);
  stream.push_lost_fragment({sequence, 0, length});
}

void LinkSender::put_lost_fragment(std::uint8_t priority, FrameDraft& draft, SentPacket& packet) {
  SendStream& stream = streams_[priority];
  LostFragment fragment = *stream.first_lost_fragment();
  // It goes whole if a frame can take it: in parts, it would need more of the peer's reserve.
  if (fragment.length + kRecordSlotBytes > path_.whole_bytes_max()) {
    if (!stream.may_add_fragment(path_.packets().count())) return;
    fragment.length = path_.fragment_bytes();
  }
  const MessageQueue& messages = stream.messages();
  const std::uint32_t bytes =
      put_fragment(messages, messages.traits(fragment.sequence), fragment, fragment.length, draft);
  if (bytes == 0) return;
  add_run(packet, priority, fragment.sequence, 1);
  packet.first_offset = fragment.offset;
  packet.last_end = fragment.offset + bytes;
  repeated_.add(priority);
  stream.take_lost_fragment(bytes);
  draft.repeats = true;
  ++statistics_.messages_retransmitted;
}

}  // namespace ringroad

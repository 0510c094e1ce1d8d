// Messages in, one at a time. An early, incomplete or refused message waits in a slot of its
// stream, and keeps its frame (see HeldFrames).
#include <utility>

#include "dataplane/core/link_receiver.h"

namespace ringroad {

[[gnu::hot]] DeliverResult LinkReceiver::deliver(std::uint8_t priority, std::uint32_t type,
                                                 std::uint16_t flags, std::uint32_t length,
                                                 Pieces pieces) {
  const InboundMessage message{.from = config_.peer,
                               .type = MessageType{type},
                               .priority = Priority{priority},
                               .length = length,
                               .pieces = pieces};
  if (flags == kMarkNote) [[unlikely]] {
    sink_.on_note(message);
    return DeliverResult::kDelivered;
  }
  const DeliverResult result = sink_.on_message(message);
  if (result == DeliverResult::kDelivered) {
    ++statistics_.messages_received;
    statistics_.payload_bytes_received += length;
  }
  return result;
}

// Message `expected` cannot be taken by its endpoint now.
void LinkReceiver::on_busy(std::uint8_t priority, const MessageRecord& record,
                           const std::byte* payload, IncomingFrame& in) {
  ReceiveStream& stream = streams_[priority];
  const std::uint64_t sequence = stream.expected;
  on_early_message(stream, sequence, record, payload, in, true);
  waiting_.put(priority, stream.has_slot(sequence));
}

[[gnu::hot]] void LinkReceiver::on_message_record(const MessageRecord& record,
                                                  const std::byte* payload, IncomingFrame& in) {
  ReceiveStream& stream = streams_[record.priority];
  const std::uint64_t sequence = widen(record.sequence, stream.expected);
  if (sequence != stream.expected || stream.has_slot(sequence) ||
      (record.flags & kMarkCancelled) != 0 || sequence >= stream.message_limit) [[unlikely]] {
    on_early_message(stream, sequence, record, payload, in);
    return;
  }
  const std::span<const std::byte> piece{payload, record.length};
  const DeliverResult result =
      deliver(record.priority, record.type, record.flags, record.length, {&piece, 1});
  if (result == DeliverResult::kBusy) [[unlikely]] {
    on_busy(record.priority, record, payload, in);
    return;
  }
  consume(record.priority, stream, 1, record.length, outcome_of(result));
  if (stream.has_slots()) [[unlikely]]
    drain(record.priority, stream);
}

// Whether that message is neither old nor one that the peer had no credit for.
bool LinkReceiver::is_in_window(const ReceiveStream& stream, std::uint64_t sequence,
                                const MessageRecord& record, IncomingFrame& in) {
  if (static_cast<std::int64_t>(sequence - stream.expected) < 0) {
    count_duplicate(record);
    return false;
  }
  if (sequence < stream.message_limit) return true;
  ++statistics_.beyond_window;
  in.is_refused = true;
  return false;
}

// A message that cannot be delivered from its frame right now: old, early, cancelled, or stalled.
void LinkReceiver::on_early_message(ReceiveStream& stream, std::uint64_t sequence,
                                    const MessageRecord& record, const std::byte* payload,
                                    IncomingFrame& in, bool is_busy) {
  const bool is_next = sequence == stream.expected;
  const bool is_cancelled = (record.flags & kMarkCancelled) != 0;
  if (!is_in_window(stream, sequence, record, in)) return;
  if (stream.has_slot(sequence)) {
    // Only fragments that will never be whole give way.
    if (!is_cancelled || stream.is_complete(sequence)) {
      count_duplicate(record);
      return;
    }
    release_slot(stream, sequence);
  }
  if (is_cancelled && is_next) {
    consume(record.priority, stream, 1, record.type, Outcome::kNoReceiver);
    drain(record.priority, stream);
    return;
  }
  if (is_cancelled) {
    stream.make_slot(sequence, {CancelledMessage{}, 0, record.type, record.type});
    return;
  }
  const std::uint32_t frame = hold(in, record.priority, is_next, is_busy);
  if (frame == HeldFrames::kNone) return;
  stream.make_slot(sequence, {WholeMessage{in.held_address(payload), frame}, record.flags,
                              record.type, record.length});
}

// If `first` of a run waits in this frame, so do the `count` after it, as far as they are new and
// in the window. Returns how many.
std::uint32_t LinkReceiver::hold_followers(const MessageRecord& first, std::uint32_t count,
                                           const std::byte* payload, IncomingFrame& in) {
  ReceiveStream& stream = streams_[first.priority];
  const std::uint64_t sequence = widen(first.sequence, stream.expected);
  if (in.held == HeldFrames::kNone ||
      sequence - stream.expected >= stream.message_limit - stream.expected)
    return 0;
  const std::byte* at = in.held_address(payload);
  std::uint32_t taken = 0;
  for (std::uint64_t next = sequence + 1;
       taken < count && next < stream.message_limit && !stream.has_slot(next); ++next, ++taken) {
    at += first.length;
    stream.make_slot(next, {WholeMessage{at, in.held}, 0, first.type, first.length});
    held_.add_reference(in.held);
  }
  return taken;
}

void LinkReceiver::on_fragment_record(const FragmentRecord& record, const std::byte* payload,
                                      IncomingFrame& in) {
  const std::uint8_t priority = record.message.priority;
  ReceiveStream& stream = streams_[priority];
  const std::uint64_t sequence = widen(record.message.sequence, stream.expected);
  if (!is_in_window(stream, sequence, record.message, in)) return;
  if (stream.is_complete(sequence)) {
    ++statistics_.duplicate_messages;
    return;
  }
  const ReceiveSlot fresh{PieceList{}, record.message.flags, record.message.type,
                          record.message.length};
  const bool has_slot = stream.has_slot(sequence);
  const ReceiveSlot& present = has_slot ? stream.slot(sequence) : fresh;
  if (present.type != fresh.type || present.length != fresh.length) {
    ++statistics_.fragments_refused;
    return;
  }
  std::uint32_t before = PieceList::kEnd;
  switch (
      pieces_.find(std::get<PieceList>(present.content), record.offset, record.length, before)) {
    case PieceResult::kDuplicate:
      ++statistics_.duplicate_messages;
      return;
    case PieceResult::kOverlap:
      ++statistics_.fragments_refused;
      return;
    case PieceResult::kNoRoom:
      in.is_refused = true;
      return;
    case PieceResult::kInserted:
      break;
  }
  const std::uint32_t frame = hold(in, priority, sequence == stream.expected);
  if (frame == HeldFrames::kNone) return;
  ReceiveSlot& slot = has_slot ? stream.slot(sequence) : stream.make_slot(sequence, fresh);
  pieces_.insert(std::get<PieceList>(slot.content), before, record.offset, record.length,
                 in.held_address(payload), frame);
  if (sequence == stream.expected) drain(priority, stream);
}

// Keeps the frame for one more thing in it; kNone, and the frame refused, when there is no room.
std::uint32_t LinkReceiver::hold(IncomingFrame& in, std::uint8_t priority, bool is_next,
                                 bool is_busy) {
  if (in.held == HeldFrames::kNone) {
    const bool is_stalled = is_busy || waiting_.has(priority);
    const bool may_use_reserve = is_next && (in.shape.data_records == 1 || in.shape.has_fragment);
    const bool wants_share = !may_use_reserve || !held_.has_reserve(priority);
    const bool can_copy = held_.can_copy(in.frame->bytes.size());
    // The next message gets one of the node's last buffers only if nothing else can hold it.
    bool has_buffer =
        !held_.has_all_buffers() && ((!wants_share && !can_copy) || sink_.can_spare_frames());
    const HeldFrames::Share share = !wants_share ? HeldFrames::Share::kNone
                                    : is_stalled ? HeldFrames::Share::kHalf
                                                 : HeldFrames::Share::kAll;
    if (has_buffer || can_copy)
      in.held = held_.hold(in.frame->handle, priority, may_use_reserve, share);
    if (in.held != HeldFrames::kNone && has_buffer && in.is_borrowed) {
      has_buffer = copy_borrowed(in);
      if (!has_buffer && !can_copy) held_.forget(std::exchange(in.held, HeldFrames::kNone));
    }
    if (in.held == HeldFrames::kNone) {
      in.is_refused = true;
      if (is_stalled) stalled_.add(priority);
      return HeldFrames::kNone;
    }
    if (!has_buffer) in.copy = held_.copy(in.held, in.frame->bytes);
    // A socket's first window is used up long before the buffers are.
    const bool fills_window =
        !is_next && config_.copied_frames_max > 0 &&
        held_.held() * in.frame->bytes.size() * 2 >= streams_[priority].window_bytes();
    if (!is_stalled && (!has_buffer || fills_window)) streams_[priority].widen_window();
  }
  held_.add_reference(in.held);
  return in.held;
}

// Gives a frame that was just held a buffer of the sink's. False: there is none.
bool LinkReceiver::copy_borrowed(IncomingFrame& in) {
  std::uintptr_t handle = 0;
  in.copy = sink_.copy_frame(in.frame->bytes, handle);
  held_.set_handle(in.held, handle);
  return in.copy != nullptr;
}

void LinkReceiver::drop_frame(std::uint32_t index) {
  held_.drop(index, [this](std::uintptr_t handle) { sink_.release_frame(handle); });
}

void LinkReceiver::release_slot(ReceiveStream& stream, std::uint64_t sequence) {
  ReceiveSlot& slot = stream.slot(sequence);
  if (const auto* whole = std::get_if<WholeMessage>(&slot.content)) drop_frame(whole->frame);
  if (auto* pieces = std::get_if<PieceList>(&slot.content)) {
    pieces_.clear(*pieces, [this](std::uint32_t frame) { drop_frame(frame); });
  }
  stream.free_slot(sequence);
  has_freed_slot_ = true;
}

// Delivers the next slots together, as far as they have whole messages of one type. Returns how
// many were taken. Clears `takes_bursts` if the endpoint took none.
std::uint32_t LinkReceiver::drain_burst(std::uint8_t priority, ReceiveStream& stream,
                                        bool& takes_bursts) {
  Scratch<std::span<const std::byte>, kDeliverBurst> payloads;
  const std::uint64_t first = stream.expected;
  const std::uint32_t type = stream.slot(first).type;
  std::size_t count = 0;
  for (; count < kDeliverBurst && first + count < stream.message_limit &&
         stream.has_slot(first + count);
       ++count) {
    const ReceiveSlot& slot = stream.slot(first + count);
    const auto* const whole = std::get_if<WholeMessage>(&slot.content);
    if (whole == nullptr || slot.flags != 0 || slot.type != type) break;
    payloads.items[count] = {whole->data, slot.length};
  }
  if (count < 2) return 0;
  const std::size_t done = deliver_burst({config_.peer, MessageType{type}, Priority{priority},
                                          std::span(payloads.items).first(count)});
  for (std::size_t i = 0; i < done; ++i) release_slot(stream, first + i);
  takes_bursts = done != 0;
  return static_cast<std::uint32_t>(done);
}

// Delivers from the slots as long as the next message is there and its endpoint takes it.
std::uint32_t LinkReceiver::drain(std::uint8_t priority, ReceiveStream& stream) {
  std::uint32_t taken = 0;
  waiting_.remove(priority);
  bool tries_burst = true;
  while (stream.is_complete(stream.expected)) {
    if (tries_burst) {
      const std::uint32_t done = drain_burst(priority, stream, tries_burst);
      taken += done;
      if (done != 0) continue;
    }
    const std::uint64_t sequence = stream.expected;
    const ReceiveSlot& slot = stream.slot(sequence);
    DeliverResult result = DeliverResult::kNoReceiver;
    if (const auto* whole = std::get_if<WholeMessage>(&slot.content)) {
      const std::span<const std::byte> piece{whole->data, slot.length};
      result = deliver(priority, slot.type, slot.flags, slot.length, {&piece, 1});
    } else if (const auto* pieces = std::get_if<PieceList>(&slot.content)) {
      std::size_t count = 0;
      pieces_.for_each(*pieces, [&](std::span<const std::byte> payload, std::uint32_t /*frame*/) {
        gathered_[count++] = payload;
      });
      result = deliver(priority, slot.type, slot.flags, slot.length, {gathered_.data(), count});
    }
    if (result == DeliverResult::kBusy) {
      waiting_.add(priority);
      break;
    }
    ++taken;
    const std::uint32_t length = slot.length;
    release_slot(stream, sequence);
    consume(priority, stream, 1, length, outcome_of(result));
  }
  return taken;
}

std::uint32_t LinkReceiver::redeliver() {
  std::uint32_t taken = 0;
  for (std::uint8_t p = 0; p < kPriorities; ++p) {
    if (waiting_.has(p)) taken += drain(p, streams_[p]);
  }
  flush_outcomes();
  return taken;
}

}  // namespace ringroad

// The state of a link while it processes a run of received frames. It lives on the stack.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/core/frame_codec.h"
#include "dataplane/core/held_frames.h"
#include "dataplane/core/link_types.h"

namespace ringroad {

inline constexpr std::size_t kDeliverBurst = 32;  // messages handed over together

// Room for an array that is not initialized: most runs use little of it.
template <typename T, std::size_t kCount>
union Scratch {
  Scratch() {}
  std::array<T, kCount> items;
};

// How a message ended that its endpoint was not too busy for.
constexpr Outcome outcome_of(DeliverResult result) {
  return result == DeliverResult::kDelivered ? Outcome::kDelivered : Outcome::kNoReceiver;
}

struct IncomingFrame {
  ReceivedFrame* frame;
  bool is_borrowed;
  FrameShape shape{};
  std::uint32_t held = HeldFrames::kNone;  // its place, with a reference of our own, once held
  bool is_refused = false;                 // something was left: no acknowledgement
  bool is_told_all = false;                // by a close: see kCloseTellsAll
  const std::byte* copy = nullptr;         // of the frame, if that is held in place of its buffer

  const std::byte* held_address(const std::byte* payload) const {
    return copy == nullptr ? payload : copy + (payload - frame->bytes.data());
  }
};

// The records of a checked frame that are still to be read, and the first of their payloads.
struct RecordCursor {
  RecordCursor(const std::byte* frame, const FrameHeader& header)
      : at(frame + kFrameHeaderBytes),
        end(at + header.record_slots * kRecordSlotBytes),
        payload(end) {}

  bool has_more() const { return at < end; }
  RecordKind kind() const { return static_cast<RecordKind>(*at); }
  bool is_data() const {
    return kind() == RecordKind::kMessage || kind() == RecordKind::kRun ||
           kind() == RecordKind::kFragment;
  }
  // Leaves `payload` where it is.
  void skip() { at += slots_of(at) * kRecordSlotBytes; }

  const std::byte* at;
  const std::byte* end;
  const std::byte* payload;
};

struct ReceivedRun {
  using Bytes = std::span<const std::byte>;
  Scratch<IncomingFrame, kRunFramesMax> opened;
  std::size_t frame_count = 0;
  std::span<IncomingFrame> frames() { return std::span(opened.items).first(frame_count); }
  // Only a message that has to wait needs its frame, so that is not noted for each.
  IncomingFrame& frame_of(const std::byte* payload) {
    IncomingFrame* in = opened.items.data();
    const auto offset = [payload](const IncomingFrame& one) {
      return reinterpret_cast<std::uintptr_t>(payload) -
             reinterpret_cast<std::uintptr_t>(one.frame->bytes.data());
    };
    while (offset(*in) >= in->frame->bytes.size()) ++in;
    return *in;
  }

  // Messages of one priority and type that are next in order, and not delivered yet.
  std::uint8_t priority = 0;
  std::uint32_t type = 0;
  std::size_t count = 0;
  std::uint64_t bytes = 0;
  std::uint32_t longest = 0;
  Scratch<Bytes, kDeliverBurst> payloads;
  // The second fragments of the first `rest_count` messages. Short messages have none.
  std::size_t rest_count = 0;
  Scratch<Bytes, kDeliverBurst> rests;
  void pad_rests() {
    while (rest_count < count) rests.items[rest_count++] = {};
  }

  // The first fragments of the message after them.
  MessageRecord unfinished;
  std::uint32_t unfinished_bytes = 0;
  std::size_t piece_count = 0;
  Scratch<Bytes, kRunFramesMax> pieces;
};

}  // namespace ringroad

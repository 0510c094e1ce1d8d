// The state of a link while it processes a run of received frames. Only link_receive.cc and
// link_slots.cc include it.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/core/link.h"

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

struct Link::Incoming {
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

struct Link::Run {
  using Bytes = std::span<const std::byte>;
  Scratch<Incoming, kRunFramesMax> opened;
  std::size_t frame_count = 0;
  std::span<Incoming> frames() { return std::span(opened.items).first(frame_count); }

  // Messages of one priority and type that are next in order, and not delivered yet.
  std::uint8_t priority = 0;
  std::uint32_t type = 0;
  std::size_t count = 0;
  bool has_rests = false;
  Scratch<Bytes, kDeliverBurst> payloads, rests;
  Scratch<std::array<Incoming*, 2>, kDeliverBurst> sources;  // the frames of both

  // The first fragments of the message after them.
  MessageRecord unfinished;
  std::uint32_t unfinished_bytes = 0;
  std::size_t piece_count = 0;
  Scratch<Bytes, kRunFramesMax> pieces;
  Scratch<Incoming*, kRunFramesMax> piece_sources;
};

}  // namespace ringroad

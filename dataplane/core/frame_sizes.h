// How messages are cut into frames, and how many frames a receiver must be able to keep for them.
// Pure arithmetic, used by links and by the check of configurations, so that both say the same.
//
// A message that fits a frame of its own goes whole; a longer one goes as fragments of
// fragment_bytes(), one a frame. A link may keep `held_frames_max` frames. Each priority has a
// ninth of them, held_frames_share(), for its next message, and early messages have the rest. So a
// message of more fragments might never be complete, and is refused when it is offered.
//
// A fragment may fill the room that its frame has. Only a message's first and last may be shorter
// than fragment_bytes(), so it takes at most one frame more.
//
// `frame_bytes_max` is at least kFrameBytesMaxLeast everywhere. `trailer_bytes` are those of the
// session's seal.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/base/limits.h"
#include "dataplane/core/frame.h"

namespace ringroad {

// Room left beside a fragment for an acknowledgement of two ranges, a window and an outcome.
inline constexpr std::uint32_t kControlReserveBytes = 4 * kRecordSlotBytes;

// The longest message that goes as one record.
constexpr std::uint32_t whole_bytes_max(std::uint32_t frame_bytes_max,
                                        std::uint32_t trailer_bytes = kChecksumBytes) {
  return frame_bytes_max - trailer_bytes -
         static_cast<std::uint32_t>(kFrameHeaderBytes + kRecordSlotBytes);
}

// The payload of each fragment except a message's last. It leaves room for control records, and for
// one slot more than a whole message needs. It is a multiple of 8, which keeps copies aligned.
constexpr std::uint32_t fragment_bytes(std::uint32_t frame_bytes_max,
                                       std::uint32_t trailer_bytes = kChecksumBytes) {
  constexpr auto kBeside = static_cast<std::uint32_t>(kRecordSlotBytes) + kControlReserveBytes;
  return (whole_bytes_max(frame_bytes_max, trailer_bytes) - kBeside) / 8 * 8;
}

// A message starts at the end of a frame only if this much of it fits. Less would cost more to
// reassemble than it saves.
inline constexpr std::uint32_t kFirstFragmentBytesMin = 128;

// The frames that a message takes.
constexpr std::uint32_t fragments_of(std::uint32_t message_bytes, std::uint32_t frame_bytes_max,
                                     std::uint32_t trailer_bytes = kChecksumBytes) {
  if (message_bytes <= whole_bytes_max(frame_bytes_max, trailer_bytes)) return 1;
  const std::uint32_t each = fragment_bytes(frame_bytes_max, trailer_bytes);
  return (message_bytes + each - 1) / each;
}

// Each priority has a part of the held frames, and early messages have one together. Without the
// last, a lost frame would have all those behind it refused.
inline constexpr std::uint32_t kHeldFramesShares = static_cast<std::uint32_t>(kPriorities) + 1;

// The frames that each priority can have to itself, of so many. One is as good as none: a message
// of one frame waits for no other.
constexpr std::uint32_t held_frames_share(std::uint32_t held_frames_max) {
  const std::uint32_t share = held_frames_max / kHeldFramesShares;
  return share < 2 ? 0 : share;
}

// The part of its `share` that a priority reserves, if the longest message has `fragments_max`.
constexpr std::uint32_t reserved_frames(std::uint32_t share, std::uint32_t fragments_max) {
  return fragments_max < 2 ? 0 : std::min(share, fragments_max);
}

// The longest message that a receiver can surely complete whose priorities have `share` frames
// each.
constexpr std::uint64_t completable_bytes_max(std::uint32_t share, std::uint32_t frame_bytes_max,
                                              std::uint32_t trailer_bytes = kChecksumBytes) {
  return std::max<std::uint64_t>(
      whole_bytes_max(frame_bytes_max, trailer_bytes),
      std::uint64_t{share} * fragment_bytes(frame_bytes_max, trailer_bytes));
}

// The least held_frames_max with which messages of `message_bytes_max` are never refused.
constexpr std::uint64_t held_frames_needed(std::uint32_t message_bytes_max,
                                           std::uint32_t frame_bytes_max,
                                           std::uint32_t trailer_bytes = kChecksumBytes) {
  const std::uint64_t fragments = fragments_of(message_bytes_max, frame_bytes_max, trailer_bytes);
  return fragments < 2 ? 0 : fragments * kHeldFramesShares;
}

}  // namespace ringroad

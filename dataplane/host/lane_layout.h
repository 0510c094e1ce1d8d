// A receive ring and an arena for each lane of a node, so that each io lcore delivers by itself.
// In a program's segment they lie behind the first receive arena, which is then unused.
//
// Order: an lcore draws a ticket when it publishes messages, before it acknowledges them. The
// reader takes messages in the order of their tickets. So a message never overtakes one whose
// outcome was known when it was sent, whichever lanes the two took.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "dataplane/host/layout.h"

namespace ringroad::host {

struct LaneRings {
  Line<std::uint32_t> receive_tail, return_tail;
  ReaderCounts reader;
  std::array<ReceiveDescriptor, kReceiveSlots> descriptors;
  std::array<std::uint32_t, kReceiveSlots> tickets;  // of those descriptors; they wrap
  std::array<std::uint32_t, kReceiveSlots> returns;
};

struct LaneArea {
  static constexpr std::uint32_t kRingsBytes = round_up(sizeof(LaneRings), 4096);

  std::byte* base = nullptr;
  std::uint32_t lanes = 0;
  std::uint32_t arena_bytes = 0;  // of each lane; whole pages

  static LaneArea in(std::byte* segment, const ChannelGeometry& geometry, std::uint32_t lanes) {
    return {segment + geometry.receive_arena + geometry.receive_arena_bytes, lanes,
            geometry.receive_arena_bytes};
  }
  std::size_t lane_bytes() const { return std::size_t{kRingsBytes} + arena_bytes; }
  std::size_t bytes() const { return lanes * lane_bytes(); }
  std::byte* start(std::size_t lane) const { return base + lane * lane_bytes(); }
  LaneRings& rings(std::size_t lane) const { return *reinterpret_cast<LaneRings*>(start(lane)); }
  std::byte* arena(std::size_t lane) const { return start(lane) + kRingsBytes; }
};

}  // namespace ringroad::host

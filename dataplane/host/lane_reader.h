// Reads the receive rings of all lanes as one, in the order of their tickets (lane_layout.h). It
// trusts the writers. One thread at a time reads, and one at a time gives back.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <span>
#include <utility>

#include "dataplane/host/lane_layout.h"

namespace ringroad::host {

class LaneReader {
 public:
  explicit LaneReader(const LaneArea& area) : area_(area) {}
  const LaneArea& area() const { return area_; }

  bool has_messages() const {
    for (std::uint32_t lane = 0; lane < area_.lanes; ++lane) {
      if (tail_of(lane) != heads_[lane]) return true;
    }
    return false;
  }

  struct Run {
    std::uint32_t lane = 0;
    std::span<const ReceiveDescriptor> descriptors;  // empty: no lane has any
  };
  // Up to `most` of the oldest messages, all of one lane. They stay until pop().
  Run peek(std::uint32_t most) {
    for (;;) {
      // Older messages are certain to be visible only for those that an earlier scan has seen.
      const Counters seen = tails_;
      const auto [oldest, next] = scan();
      if (oldest == kNone) return {};
      const std::uint32_t at = heads_[oldest] % kReceiveSlots;
      if (seen[oldest] == heads_[oldest]) continue;
      const LaneRings& rings = area_.rings(oldest);
      const std::uint32_t limit =
          std::min({most, seen[oldest] - heads_[oldest], kReceiveSlots - at});
      std::uint32_t count = next == kNone ? limit : 0;
      while (count < limit && !is_before(ticket_of(next), rings.tickets[at + count])) ++count;
      return {oldest, std::span(rings.descriptors).subspan(at, count)};
    }
  }
  void pop(std::uint32_t lane, std::size_t count) {
    heads_[lane] += static_cast<std::uint32_t>(count);
    area_.rings(lane).reader.received.store(heads_[lane], std::memory_order_relaxed);
  }

  // The lane's lcore sees it after publish_returns().
  void give_back(std::uint32_t lane, std::uint32_t handle) {
    area_.rings(lane).returns[return_tails_[lane]++ % kReceiveSlots] = handle;
    returned_ |= 1U << lane;
  }
  void publish_returns() {
    for (std::uint32_t left = std::exchange(returned_, 0); left != 0; left &= left - 1) {
      const int lane = std::countr_zero(left);
      area_.rings(lane).return_tail.value.store(return_tails_[lane], std::memory_order_release);
    }
  }
  // For the thread that gives back: the memory of all messages that it has not given back.
  std::span<std::byte> memory_in_use() const {
    std::uint32_t first = 0, end = area_.lanes;
    while (first < end && tail_of(first) == return_tails_[first]) ++first;
    while (first < end && tail_of(end - 1) == return_tails_[end - 1]) --end;
    return {area_.start(first), area_.start(end)};
  }

 private:
  static constexpr std::uint32_t kNone = kLanesMax;
  using Counters = std::array<std::uint32_t, kLanesMax>;

  static bool is_before(std::uint32_t a, std::uint32_t b) {
    return static_cast<std::int32_t>(a - b) < 0;
  }
  std::uint32_t tail_of(std::uint32_t lane) const {
    return area_.rings(lane).receive_tail.value.load(std::memory_order_acquire);
  }
  std::uint32_t ticket_of(std::uint32_t lane) const {
    return area_.rings(lane).tickets[heads_[lane] % kReceiveSlots];
  }
  // The two lanes whose first messages are the oldest.
  std::pair<std::uint32_t, std::uint32_t> scan() {
    std::uint32_t oldest = kNone, next = kNone;
    for (std::uint32_t lane = 0; lane < area_.lanes; ++lane) {
      if (tails_[lane] == heads_[lane]) tails_[lane] = tail_of(lane);
      if (tails_[lane] == heads_[lane]) continue;
      if (oldest == kNone || is_before(ticket_of(lane), ticket_of(oldest))) {
        next = std::exchange(oldest, lane);
      } else if (next == kNone || is_before(ticket_of(lane), ticket_of(next))) {
        next = lane;
      }
    }
    return {oldest, next};
  }

  const LaneArea area_;
  Counters heads_{}, tails_{}, return_tails_{};
  std::uint32_t returned_ = 0;  // lanes, a bit each
};

}  // namespace ringroad::host

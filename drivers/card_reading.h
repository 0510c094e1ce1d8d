// What a card reports about itself: its firmware and its own counters. Plain data without DPDK.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace ringroad {

struct CardCounter {
  std::string name;  // the driver's
  std::uint64_t value = 0;

  bool operator==(const CardCounter&) const = default;
};

// All texts are printable ASCII of at most kTextBytesMax.
struct CardReading {
  static constexpr std::size_t kTextBytesMax = 63, kCountersMax = 128;

  std::uint32_t port = 0;  // of the node, in the order of its configuration
  std::string device, driver;
  std::string firmware;               // empty: the driver does not report it
  std::vector<CardCounter> counters;  // those that are not 0, each name once
  std::uint32_t omitted = 0;          // further ones, beyond kCountersMax

  bool operator==(const CardReading&) const = default;
};

// The card with only the counters that have risen since the earlier readings, and by how much. A
// card that is not among those has none: some count from the machine's boot.
inline CardReading risen_since(std::span<const CardReading> earlier, CardReading card) {
  const auto same = std::ranges::find_if(earlier, [&](const CardReading& other) {
    return other.port == card.port && other.device == card.device;
  });
  if (same == earlier.end()) card.counters.clear();
  for (CardCounter& counter : card.counters) {
    const auto before = std::ranges::find(same->counters, counter.name, &CardCounter::name);
    if (before != same->counters.end()) counter.value -= std::min(counter.value, before->value);
  }
  std::erase_if(card.counters, [](const CardCounter& counter) { return counter.value == 0; });
  return card;
}

}  // namespace ringroad

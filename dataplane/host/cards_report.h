// The readings of a node's cards, in a layout for the memory that the dataplane shares with its
// control process.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <vector>

#include "drivers/card_reading.h"

namespace ringroad::host {

class CardsReport {
 public:
  static constexpr std::size_t kCardsMax = 8;  // of all ports; further ones are left out

  void assign(std::span<const CardReading> readings) {
    count_ = std::min(readings.size(), kCardsMax);
    for (std::size_t i = 0; i < count_; ++i) {
      const CardReading& from = readings[i];
      Card& card = cards_[i];
      card = {.port = from.port,
              .omitted = from.omitted,
              .count = std::min(from.counters.size(), CardReading::kCountersMax),
              .device = fixed(from.device),
              .driver = fixed(from.driver),
              .firmware = fixed(from.firmware)};
      for (std::size_t k = 0; k < card.count; ++k) {
        card.counters[k] = {fixed(from.counters[k].name), from.counters[k].value};
      }
    }
  }

  std::vector<CardReading> readings() const {
    std::vector<CardReading> all;
    for (const Card& card : std::span(cards_).first(std::min(count_, kCardsMax))) {
      CardReading& to = all.emplace_back(card.port, text_of(card.device), text_of(card.driver),
                                         text_of(card.firmware));
      to.omitted = card.omitted;
      for (std::size_t k = 0; k < std::min(card.count, CardReading::kCountersMax); ++k) {
        to.counters.push_back({text_of(card.counters[k].name), card.counters[k].value});
      }
    }
    return all;
  }

  // Those at its front that matter.
  std::size_t used_bytes() const { return sizeof count_ + count_ * sizeof(Card); }

 private:
  using Text = std::array<char, CardReading::kTextBytesMax + 1>;
  struct Counter {
    Text name;
    std::uint64_t value;
  };
  struct Card {
    std::uint32_t port, omitted;
    std::uint64_t count;
    Text device, driver, firmware;
    std::array<Counter, CardReading::kCountersMax> counters;
  };

  static Text fixed(const std::string& text) {
    Text copy{};
    text.copy(copy.data(), CardReading::kTextBytesMax);
    return copy;
  }
  static std::string text_of(const Text& text) {
    return {text.data(), ::strnlen(text.data(), CardReading::kTextBytesMax)};
  }

  std::uint64_t count_;
  std::array<Card, kCardsMax> cards_;
};

}  // namespace ringroad::host

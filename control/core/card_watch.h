// Finds pause frames and a cloud's throttling in the counters of this node's cards. A trouble
// begins when one of their counters rises, and ends when none has risen for kQuietTime. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "dataplane/base/ids.h"
#include "drivers/card_reading.h"
#include "drivers/card_signals.h"

namespace ringroad::control {

// Bits of NodeRecord::card_troubles.
inline constexpr std::uint8_t kCardPaused = 1, kCardThrottled = 2;

// One signal of one card.
struct CardTrouble {
  std::uint32_t port = 0;
  std::string device;
  const CardSignal* signal = nullptr;
  std::string counter;  // that rose last
  Nanos since, last_rise;
};
std::string describe(const CardTrouble& trouble);  // without the node's name

class CardWatch {
 public:
  // Several readings long, so that a trouble that comes in bursts is reported as one.
  static constexpr Nanos kQuietTime = seconds(10);

  void tick(std::span<const CardReading> cards, Nanos now);

  const std::vector<CardTrouble>& troubles() const { return troubles_; }
  std::uint8_t mask() const;  // of kCardPaused and kCardThrottled

 private:
  void on_rise(const CardReading& card, const CardCounter& counter, Nanos now);

  std::vector<CardReading> before_;
  std::vector<CardTrouble> troubles_;
};

}  // namespace ringroad::control

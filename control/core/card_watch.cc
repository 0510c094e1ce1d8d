#include "control/core/card_watch.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace ringroad::control {

std::string describe(const CardTrouble& trouble) {
  return absl::StrCat("port ", trouble.port, ": ", trouble.signal->cause, " (", trouble.counter,
                      " of ", trouble.device, " rises); fix: ", trouble.signal->fix);
}

void CardWatch::tick(std::span<const CardReading> cards, Nanos now) {
  for (const CardReading& card : cards) {
    const CardReading risen = risen_since(before_, card);
    for (const CardCounter& counter : risen.counters) on_rise(card, counter, now);
  }
  before_.assign(cards.begin(), cards.end());
  std::erase_if(troubles_,
                [now](const CardTrouble& one) { return now - one.last_rise >= kQuietTime; });
}

void CardWatch::on_rise(const CardReading& card, const CardCounter& counter, Nanos now) {
  const CardSignal* const signal = signal_of(counter.name);
  if (signal == nullptr) return;
  auto trouble = std::ranges::find_if(troubles_, [&](const CardTrouble& one) {
    return one.port == card.port && one.device == card.device && one.signal == signal;
  });
  if (trouble == troubles_.end()) {
    trouble = troubles_.insert(
        trouble, {.port = card.port, .device = card.device, .signal = signal, .since = now});
  }
  trouble->counter = counter.name;
  trouble->last_rise = now;
}

std::uint8_t CardWatch::mask() const {
  std::uint8_t bits = 0;
  for (const CardTrouble& trouble : troubles_) {
    bits |= trouble.signal->is_throttling ? kCardThrottled : kCardPaused;
  }
  return bits;
}

}  // namespace ringroad::control

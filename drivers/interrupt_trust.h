// Decides whether a loop may rely on a receive interrupt. Drivers accept requests for interrupts
// that never come, so an interrupt first has to announce packets while the loop still wakes by the
// clock. A few misses are normal: the packet can be ahead of its interrupt. Pure.
#pragma once

#include <algorithm>

namespace ringroad {

class InterruptTrust {
 public:
  // Packets have arrived during a sleep. An interrupt clears a negative score: on an idle link, it
  // would take minutes to make up for the misses of one burst.
  void on_packets(bool was_announced) {
    if (is_useless()) return;
    score_ = was_announced ? std::clamp(score_ + 1, 1, kScoreMax) : score_ - kMissCost;
  }
  bool is_reliable() const { return score_ >= kScoreMax / 2; }
  // It is not worth asking for any more.
  bool is_useless() const { return score_ <= kUseless; }
  void give_up() { score_ = 2 * kUseless; }

 private:
  static constexpr int kScoreMax = 32, kMissCost = 4, kUseless = -256 * kMissCost;
  int score_ = 0;
};

}  // namespace ringroad

#include "control/core/balance_tables.h"

#include <algorithm>
#include <cmath>
#include <span>

#include "dataplane/base/prng.h"

namespace ringroad::control {

BalanceRounds build_rounds(const NodeWeights& weights) {
  const float largest = std::ranges::max(weights);
  BalanceRounds rounds{};
  for (std::size_t member = 0; member < kMembersMax; ++member) {
    if (weights[member] <= 0) continue;
    const auto steps = static_cast<std::size_t>(
        std::max(1L, std::lround(weights[member] / largest * float{kWeightSteps})));
    // Each member begins in another round, so that light ones do not all come at once.
    for (std::size_t step = 0; step < steps; ++step) {
      rounds[(member + step * kWeightSteps / steps) % kWeightSteps] |= balance_bit(member);
    }
  }
  return rounds;
}

namespace {

// Each place prefers nodes in an order of its own, by weighted rendezvous hashing. Then a factor
// for each node, close to 1, brings the numbers of places in line with the weights.
class HashBuilder {
 public:
  explicit HashBuilder(const NodeWeights& weights) : weights_(weights) {
    for (const float weight : weights) sum_ += weight > 0 ? double{weight} : 0.0;
    for (std::size_t place = 0; place < kHashEntries; ++place) {
      // About twice as many nodes as needed cost less than this. Seldom are there too few.
      const auto likely = static_cast<float>(2 * kChoices / sum_);
      if (!rank(place, likely)) rank(place, Choice{}.cost);
    }
  }

  std::vector<std::uint8_t> build() {
    std::vector<std::uint8_t> places(kHashEntries);
    factors_.fill(1);
    for (int round = 0; round < kRoundsMax; ++round) {
      if (assign(places) < kWorstMax) break;
    }
    return places;
  }

 private:
  static constexpr std::size_t kChoices = 8;
  static constexpr int kRoundsMax = 60;
  static constexpr double kWorstMax = 0.008;

  struct Choice {
    float cost = 3e38f;
    std::uint8_t node = 0;
  };

  // Leaves out nodes that surely cost more than `cost_max`. False: one of them may be a choice.
  bool rank(std::size_t place, float cost_max) {
    std::array<Choice, kNodesMax> draws;
    std::size_t count = 0, all = 0;
    for (std::size_t node = 0; node < kNodesMax; ++node) {
      if (weights_[node] <= 0) continue;
      const std::uint64_t drawn = Prng{place * kNodesMax + node}.next();
      const float uniform = (static_cast<float>(drawn >> 41) + 0.5f) * 0x1p-23f;
      draws[count] = {uniform, static_cast<std::uint8_t>(node)};
      count += (1 - uniform) * 0.999f < cost_max * weights_[node];  // 1 - x <= -log(x)
      ++all;
    }
    std::array<Choice, kChoices>& choices = choices_[place] = {};
    for (const auto& [uniform, node] : std::span(draws).first(count)) {
      const Choice mine{-std::log(uniform) / weights_[node], node};
      if (mine.cost >= choices.back().cost) continue;
      std::size_t at = kChoices - 1;
      for (; at > 0 && choices[at - 1].cost > mine.cost; --at) choices[at] = choices[at - 1];
      choices[at] = mine;
    }
    return count == all || choices.back().cost < cost_max;
  }

  // Returns the largest deviation of a node from its weight, and corrects the factors by half.
  double assign(std::vector<std::uint8_t>& places) {
    std::array<std::uint32_t, kNodesMax> counts{};
    const float factor_min = std::ranges::min(factors_);
    const auto cost_of = [this](const Choice& choice) {
      return choice.cost * factors_[choice.node];
    };
    for (std::size_t place = 0; place < kHashEntries; ++place) {
      const Choice* best = choices_[place].data();
      for (const Choice& choice : std::span(choices_[place]).subspan(1)) {
        if (choice.cost * factor_min >= cost_of(*best)) break;  // and so do all behind it
        if (cost_of(choice) < cost_of(*best)) best = &choice;
      }
      places[place] = static_cast<std::uint8_t>(best->node + 1);
      ++counts[best->node];
    }
    double worst = 0;
    for (std::size_t node = 0; node < kNodesMax; ++node) {
      if (weights_[node] <= 0) continue;
      const double wanted = kHashEntries * double{weights_[node]} / sum_;
      const double ratio = std::max(counts[node], 1u) / wanted;
      worst = std::max(worst, std::abs(ratio - 1));
      factors_[node] *= static_cast<float>(std::sqrt(ratio));
    }
    return worst;
  }

  const NodeWeights& weights_;
  double sum_ = 0;
  std::array<float, kNodesMax> factors_{};
  std::vector<std::array<Choice, kChoices>> choices_{kHashEntries};
};

}  // namespace

std::vector<std::uint8_t> build_hash(const NodeWeights& weights) {
  const bool has_any = std::ranges::any_of(weights, [](float weight) { return weight > 0; });
  return has_any ? HashBuilder{weights}.build() : std::vector<std::uint8_t>(kHashEntries);
}

}  // namespace ringroad::control

// Builds what callers look up: the rounds of round robin, and the places of the consistent hash.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "dataplane/base/balance_table.h"

namespace ringroad::control {

using NodeWeights = std::array<float, kNodesMax>;  // 0: gets nothing

// The member with the largest weight is in all rounds, and the others in proportion, evenly spread.
// A weight above 0 counts as a sixteenth of the largest at least.
BalanceRounds build_rounds(const NodeWeights& weights);

// A node id for each place, in proportion to the weights within 1 %. If a node comes or goes,
// hardly a place moves between two others: Maglev's own way of filling the table moves a third more
// places than it must with 64 nodes. Takes up to 50 ms.
std::vector<std::uint8_t> build_hash(const NodeWeights& weights);

}  // namespace ringroad::control

// The part of find_problems() that looks at links, and at the nodes and partitions that explain why
// links are down. Both functions add to `problems`, and keep the gravest first.
#pragma once

#include <vector>

#include "control/core/problems.h"

namespace ringroad::control {

void find_own_link_problems(const NodeTable& table, const LocalFacts& local, Nanos now,
                            std::vector<Problem>& problems);
// `node` is another node, with a fresh record.
void find_link_problems_of(const NodeEntry& node, const NodeTable& table, const LocalFacts& local,
                           Nanos now, std::vector<Problem>& problems);

}  // namespace ringroad::control

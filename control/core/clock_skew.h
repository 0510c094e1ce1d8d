// Finds nodes whose time of day differs from that of the others, by their gossiped records. Pure.
#pragma once

#include <string>
#include <vector>

#include "control/core/node_table.h"

namespace ringroad::control {

// A machine may join with this difference. The age of a record adds a few seconds at most.
inline constexpr Nanos kClockSkewMax = seconds(120);

struct ClockSkew {
  NodeId node;
  std::string text;  // without the node's name
};

// Compares each clock with the largest group that agrees; among equals, that of the lowest id. So
// all nodes report the same. A node whose record has no clock is left out.
std::vector<ClockSkew> find_clock_skews(const NodeTable& table, Nanos now);

}  // namespace ringroad::control

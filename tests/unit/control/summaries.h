// Summaries of the nodes in a cluster of three, for tests.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "control/core/node_table.h"
#include "control/core/summary.h"
#include "dataplane/base/hex.h"

namespace ringroad::control {

inline constexpr NodeId kOne{1}, kTwo{2}, kThree{3};
inline constexpr Nanos kStart = seconds(100);

inline std::uint64_t bits(std::initializer_list<NodeId> nodes) {
  std::uint64_t mask = 0;
  for (NodeId node : nodes) mask |= node_bit(node);
  return mask;
}

inline Summary told(NodeId node, std::uint64_t links_up) {
  Summary summary;
  summary.node = node;
  summary.links_up = links_up;
  summary.links_configured = 2;
  return summary;
}

// As if the node's own record had come with it. The node hears those that it has links to.
inline void tell(NodeTable& table, const Summary& summary, Nanos now) {
  NodeEntry& entry = table.at(summary.node);
  entry.record.summary = summary;
  entry.record.hears = summary.links_up;
  entry.told = now;
  entry.told_by = summary.node;
}

// Of hexadecimal digits, with blanks anywhere.
inline std::vector<std::byte> bytes_of(std::string_view hex) {
  std::string digits(hex);
  std::erase(digits, ' ');
  const std::string text = bytes_of_hex(digits);
  const auto bytes = std::as_bytes(std::span(text));
  return {bytes.begin(), bytes.end()};
}

}  // namespace ringroad::control

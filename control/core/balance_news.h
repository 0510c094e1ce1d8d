// The field of a node's record that balancing reads: the region and the load of its machine, and
// orders that people gave for nodes. Everyone passes orders on, and the latest one counts. So an
// order reaches all nodes, also those that were away.
//
//   offset  size
//        0     4  magic "RRBN"
//        4     2  version, 1
//        6     2  orders
//        8     4  requests waiting for the machine's programs
//       12     2  CPU, in thousandths; then memory and network likewise, 2 each
//       18     2  bytes of the region's name
//       20     4  0
//       24     8  messages a second
//       32        an order each, 12 bytes:
//                   2 node; 2 weight in thousandths, with the highest bit set if it drains;
//                   8 when: milliseconds since 1970
//                 then the region's name
//
// Pure. Input from other nodes is hostile: decode() refuses values out of range.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "control/core/balancer.h"

namespace ringroad::control {

struct BalanceOrder {
  std::int64_t when_ms = 0;  // 0: nobody ordered anything for the node
  float weight = 1;
  bool draining = false;
};
using BalanceOrders = std::array<BalanceOrder, kNodesMax>;

struct BalanceNews {
  std::string region;  // a name, or empty: the zone's name tells it
  MachineLoad load;
  BalanceOrders orders{};
};

// So many orders fit a field. If there are more, they take turns.
inline constexpr std::size_t kOrdersToldMax = 12;

std::vector<std::byte> encode(BalanceNews news);
// Nothing when it is none of a version we know.
std::optional<BalanceNews> decode_balance_news(std::span<const std::byte> bytes);

// Takes over later orders. True if there was one. Ignores orders from more than a minute after
// `now_ms`, since no later one could replace them. If the order before is later than that, it is
// the limit: all clocks may have been set back since.
bool merge(BalanceOrders& known, const BalanceOrders& heard, std::int64_t now_ms);

}  // namespace ringroad::control

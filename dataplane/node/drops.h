// Packets, frames and messages that a node dropped, by layer and reason. Answers, metrics and the
// text of a report use this list. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "dataplane/node/node_report.h"

namespace ringroad {

enum class DropLayer : std::uint8_t { kPort, kStack, kFrame, kMessage, kDelivery };

struct Drop {
  DropLayer layer = DropLayer::kPort;
  const char* reason = "";  // "received too long"
  std::uint64_t count = 0;
  bool is_alarming = false;  // a fault, not just a packet for somebody else
};

// All reasons, zeros too, always in the same order. The sum of all ports.
std::vector<Drop> drops_of(const NodeReport& report);
// Drops of one port, without those of the stack.
std::vector<Drop> drops_of(const PortStatistics& port);

const char* layer_name(DropLayer layer);  // "port"

}  // namespace ringroad

// The counters of gossip in /metrics. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "control/core/node_table.h"

namespace ringroad::control {

enum class GossipEventKind : std::uint8_t {
  kJoined,     // it was not known before, or is forgotten
  kFailed,     // it is silent, and did not say that it leaves
  kLeft,       // it said so
  kReturned,   // it had failed or left
  kReplaced,   // it is another run: the same machine, or one at another endpoint
  kChanged,    // its NodeIdentity
  kDuplicate,  // two live machines use its id. Told of our own id, too
  kCount,
};

struct GossipTotals {
  // Now, by MemberState; this node is among them.
  std::array<std::uint64_t, static_cast<std::size_t>(MemberState::kCount)> members{};
  std::uint64_t health = 0;  // of this node; 0 is the best
  // Since the control process started.
  std::array<std::uint64_t, static_cast<std::size_t>(GossipEventKind::kCount)> events{};
  std::uint64_t sent = 0, received = 0;  // messages
  std::uint64_t bytes_sent = 0;
  std::uint64_t malformed = 0;  // received, and ignored
};

}  // namespace ringroad::control

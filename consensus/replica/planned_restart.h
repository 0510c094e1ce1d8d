// The command by which a node that is told to restart keeps its agents' leases alive
// (machine/absences.h). Members propose it, and other nodes send it to their member.
#pragma once

#include "consensus/machine/request.h"

namespace ringroad::consensus {

// A node that stays away for longer is treated as crashed.
inline constexpr Nanos kRestartTimeMax = seconds(120);

// Never 0.
constexpr std::uint32_t run_number(std::uint64_t random) {
  return static_cast<std::uint32_t>(random) | 1;
}

// `random` differs between the node's runs.
inline machine::Request restart_announcement(NodeId node, std::uint64_t random) {
  return {.kind = machine::Kind::kHoldLeases,
          .after = run_number(random),
          .limit = node.value,
          .time = kRestartTimeMax};
}

}  // namespace ringroad::consensus

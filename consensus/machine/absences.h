// The nodes that have announced a restart, from level 7 on. While such a node is away, its programs
// cannot renew anything. So their leases, sessions and running jobs do not expire until it is back,
// and for a grace period after that. Times are the cluster's uptime (downtime.h).
//
// From level 8 on, a lease is held only if it has an agent's name. Even then, the keys of the
// agent's roles are deleted after the lease's own time to live.
#pragma once

#include <algorithm>
#include <array>

#include "consensus/core/node_set.h"
#include "consensus/machine/holder.h"

namespace ringroad::machine {

// The longest absence that a command may announce.
inline constexpr Nanos kAbsenceMax = seconds(3600);

struct Absences {
  struct Absence {
    Nanos until;            // when the node came back, or is given up
    std::uint32_t run = 0;  // identifies the process that has stopped; 0: the node is back
  };

  raft::NodeSet nodes;  // that were ever absent
  std::array<Absence, kNodesMax + 1> by_node{};

  void begin(NodeId node, std::uint32_t run, Nanos until) {
    nodes.insert(node);
    by_node[node.value] = {until, run};
  }
  void end(NodeId node, Nanos now) {
    Absence& absence = by_node[node.value];
    absence = {.until = std::min(absence.until, now)};
  }

  // Until when a lease or session with this time to live is protected; 0 if it never was. The grace
  // period is the time to live, and at most `grace_max`.
  Nanos protects_until(Nanos time_to_live, Nanos grace_max) const {
    const NodeId node = holder_of(time_to_live).node;
    return nodes.contains(node) ? by_node[node.value].until + std::min(time_to_live, grace_max)
                                : Nanos{};
  }
};

}  // namespace ringroad::machine

// What /readyz and /syncz report.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "control/state/node_model.h"

namespace ringroad::control {

// Why the node is not in sync, as consensus_trouble.h defines it. It needs no link to every peer.
std::string unsynced_reason(const NodeModel& state);
// Why the node is not ready for messages, or its consensus for the loss of another node. One line;
// empty when it is. It needs links to `required`, which leaves out the peers that were discovered.
std::string unready_reason(const NodeModel& state, std::span<const PeerConfig> required);
// What else is not well with its consensus, a line each.
std::vector<std::string> warnings(const NodeModel& state);

}  // namespace ringroad::control

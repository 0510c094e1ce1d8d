// What /readyz and /syncz report.
#pragma once

#include <string>
#include <vector>

#include "control/state/node_model.h"

namespace ringroad::control {

// Why the node is not in sync, as consensus_trouble.h defines it. It needs no link to every peer.
std::string unsynced_reason(const NodeModel& state);
// Why the node is not ready for messages, or its consensus for the loss of another node. One line;
// empty when it is.
std::string unready_reason(const NodeModel& state);
// What else is not well with its consensus, a line each.
std::vector<std::string> warnings(const NodeModel& state);

}  // namespace ringroad::control

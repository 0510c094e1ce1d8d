// Checks that the values of a configuration fit each other, which a schema cannot express.
#pragma once

#include <string>
#include <vector>

#include "dataplane/config/config.h"
#include "dataplane/config/fault.h"
#include "nlohmann/json.hpp"

namespace ringroad {

// `document` passed the schema and `config` was read from it. The peers are still in the file's
// order: the n-th stands at /cluster_nodes/n.
void check_config(const nlohmann::json& document, const NodeConfig& config, ConfigFaults& faults);

// The least /limits/held_frames for the longest message.
std::uint64_t held_frames_for_messages(const NodeConfig& config);

// Whether one host can have the address, and the node has a way there.
bool can_reach(const NodeConfig& config, const IpAddress& address);

// The keys of a port that have no meaning for this kind.
std::vector<std::string> keys_of_other_kinds(PortKind kind);

}  // namespace ringroad

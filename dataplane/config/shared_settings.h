// The settings that must be the same on all nodes of a cluster. The cluster's record has them, a
// joining node copies them, and `cluster status` reports differences.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "nlohmann/json.hpp"

namespace ringroad {

struct NodeConfig;

// JSON pointers into a configuration. Gossip identifies a setting by its position in this list, so
// add new ones at the end, and never remove one.
std::span<const std::string_view> shared_setting_pointers();

// The part of a configuration document that a joining node copies: the shared settings that it
// has, and the limits without which its message size would be invalid. Always an object.
nlohmann::json shared_settings(const nlohmann::json& config);

// The effective value for each pointer, normalized for comparison: the order of rules and patterns
// in /rights does not matter, for example. Null if the setting has no effect on this node.
std::vector<nlohmann::json> shared_setting_values(const NodeConfig& config);

}  // namespace ringroad

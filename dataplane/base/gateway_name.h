// How a gateway is known among the agents.
#pragma once

#include <string_view>

namespace ringroad {

// With the node's id behind it, it is the name of a gateway's agent.
inline constexpr std::string_view kGatewayNamePrefix = "ringroad-gateway.";

}  // namespace ringroad

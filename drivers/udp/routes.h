// Asks the kernel's routing table whether two udp ports really are two paths. Slow path only.
#pragma once

#include "absl/status/status.h"
#include "dataplane/config/config.h"

namespace ringroad::udp_port {

// An error, which names the fix, if the node has two udp ports in one subnet whose packets leave
// this host by one interface. The second could then never take over. Addresses on loopback pass.
absl::Status check_separate_routes(const NodeConfig& config);

}  // namespace ringroad::udp_port

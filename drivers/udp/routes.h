// Asks the kernel's routing table whether two udp ports really are two paths. Slow path only.
#pragma once

#include "absl/status/status.h"
#include "dataplane/net/address.h"

namespace ringroad::udp_port {

// An error, which names the fix, if both addresses are in one subnet and their packets leave by one
// interface. The second port could then never take over. Addresses on loopback pass.
absl::Status check_separate_routes(const IpAddress& first, const IpAddress& second);

}  // namespace ringroad::udp_port

// Checks that a started card spreads packets as dataplane/net/lane_port.h expects. Some drivers,
// such as gve, ignore the key that they were configured with. Slow path.
#pragma once

#include "drivers/device_plan.h"
#include "drivers/ethdev.h"

namespace ringroad {

// Reads the key and the table of queues back, and sets what differs. False if the card still
// reports others afterwards. A driver that cannot report them is believed.
[[nodiscard]] bool enforce_rss(const Ethdev& device, const DevicePlan& plan);

}  // namespace ringroad

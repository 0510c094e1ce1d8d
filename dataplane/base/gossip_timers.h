// The timers of gossip, and the two profiles of them: /discovery/gossip of the configuration.
#pragma once

#include "dataplane/base/ids.h"

namespace ringroad {

struct GossipTimers {
  Nanos probe_interval;  // a node whose record is overdue by so much is suspected
  Nanos ping_timeout;    // between two requests for that record; less than probe_interval
  Nanos suspicion_min;   // the node has failed after this time and ping_timeout
  Nanos suspicion_max;   // a node that hears nobody waits for five times this long
};

// A dead node is known everywhere within 3 seconds.
inline constexpr GossipTimers kLanTimers{
    .probe_interval = milliseconds(300),
    .ping_timeout = milliseconds(150),
    .suspicion_min = milliseconds(1'000),
    .suspicion_max = milliseconds(2'200),
};

// Within 6 seconds, for links between regions.
inline constexpr GossipTimers kWideTimers{
    .probe_interval = milliseconds(1'000),
    .ping_timeout = milliseconds(500),
    .suspicion_min = milliseconds(4'000),
    .suspicion_max = milliseconds(10'000),
};

}  // namespace ringroad

// Attaches the handles that have a context of their own: a registry, an agent, or a service's
// client or replica.
#pragma once

#include "dataplane/base/ids.h"
#include "dataplane/client/dist_net.h"

namespace ringroad::client {

// Of `node` it reads the place, and the flags in `kept_flags`. Null: the node of dist_net_init(),
// else the machine's only one. A node that is stopped or starting is waited for until the deadline.
dist_net_error_t attach_own(const dist_net_options_t* node, std::uint32_t kept_flags,
                            Nanos deadline, dist_net_context_t** context);

}  // namespace ringroad::client

// Services as destinations of messages: numbers above those of nodes, the same in the whole
// process. load_balancer_service() gives them out.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/client/dist_net.h"

namespace ringroad::client {

inline constexpr raft_node_id_t kServiceFirst = 0x1'0000;
static_assert(kServiceFirst > DIST_NET_BROADCAST);

// Where a message to a service may go. The dataplane chooses one of these.
struct ServiceTargets {
  struct Target {
    std::uint32_t node, type;
  };
  std::uint32_t service = 0;  // a ServiceRef
  // One for each instance. Valid until the thread's next call.
  std::span<const Target> targets = {};
};

// Without targets, the error is recorded: there is no instance, or it is no such destination.
ServiceTargets targets_of_service(raft_node_id_t destination, std::uint32_t type);

}  // namespace ringroad::client

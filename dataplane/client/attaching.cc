#include "dataplane/client/attaching.h"

#include <chrono>
#include <thread>

#include "dataplane/client/config_file.h"
#include "dataplane/client/error.h"
#include "dataplane/system/clock.h"

namespace ringroad::client {

dist_net_error_t attach_own(const dist_net_options_t* node, std::uint32_t kept_flags,
                            Nanos deadline, dist_net_context_t** context) {
  dist_net_options_t own{};
  if (node != nullptr) {
    // Never the whole struct: a program's own may be shorter.
    own.config_file = node->config_file;
    own.socket = node->socket;
    own.node_id = node->node_id;
    own.flags = node->flags & kept_flags;
  } else if (const auto* const named = default_node()) {
    own.socket = named->socket.c_str();
  }
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(20))) {
    const dist_net_error_t error = dist_net_open(&own, context);
    const bool may_come =
        (error == DIST_NET_UNAVAILABLE && !was_refused_access()) || error == DIST_NET_DISCONNECTED;
    if (!may_come || monotonic_now() >= deadline) return error;
  }
}

}  // namespace ringroad::client

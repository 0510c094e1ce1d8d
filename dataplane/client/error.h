// The error of the calling thread: what happened, in numbers; put into words only when asked for,
// since a sender that polls for room fails often.
#pragma once

#include <cstdint>
#include <string>

#include "dataplane/client/dist_net.h"

namespace ringroad::client {

// Each records the error for this thread and returns it.
dist_net_error_t fail(dist_net_error_t error);
dist_net_error_t fail(const dist_net_error_details_t& details);
dist_net_error_t fail(dist_net_error_t error, const std::string& text);

// As fail() with DIST_NET_UNAVAILABLE, for a socket that this user may not open.
dist_net_error_t fail_without_access(const std::string& text);
bool was_refused_access();

// Records the nodes for this thread's dist_net_accepted_nodes().
void note_accepted_nodes(std::uint64_t nodes);

}  // namespace ringroad::client

// Which right of /rights a request needs. Agents keep their names, services, patterns and leaders
// as keys, and their topics, queues and inboxes as streams (consensus/agent/). Other keys
// need no right. Pure.
#pragma once

#include <string>

#include "consensus/machine/request.h"
#include "dataplane/base/rights.h"

namespace ringroad::consensus {

bool is_allowed(const Rights& rights, Rights::Grant grant, const machine::Request& request);

// The reply to host::RegistryVerb::kRights. It has the rights that a node cannot check, since calls
// and live events are plain messages between programs.
std::string rights_text(const Rights& rights, Rights::Grant grant);

}  // namespace ringroad::consensus

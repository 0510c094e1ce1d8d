// Which right of /rights a request needs. Agents keep their names, services, patterns and leaders
// as keys, and their topics, queues and inboxes as streams (consensus/agent/). The gateway's keys
// need a right, too. Other keys need none. Pure.
#pragma once

#include <string>

#include "consensus/machine/request.h"
#include "dataplane/base/rights.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad::consensus {

bool is_allowed(const Rights& rights, Rights::Grant grant, const machine::Request& request);

// Removes the description of a request, for a restricted user. It can name a bucket's key, or a
// stream of results, which is protected only by its secret name.
void redact(host::LogRow& row);

// The reply to host::RegistryVerb::kRights, by which the library can name a denial at once. Those
// of earlier releases understand only "call" and "publish".
std::string rights_text(const Permit* permit, bool lists_all);

}  // namespace ringroad::consensus

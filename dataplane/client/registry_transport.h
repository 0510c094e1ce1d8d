// Carries the requests and replies of a RegistryClient through a program's attachment.
#pragma once

#include <functional>

#include "consensus/client/registry_client.h"
#include "dataplane/client/dist_net.h"

namespace ringroad::client {

// The body is valid during the call.
using TakeEnd = std::function<void(const RegistryEnd&)>;

// For a program that uses the attachment for more: messages that are no replies, and all outcomes.
struct TakeOthers {
  std::function<void(const dist_net_message_t&)> message;
  std::function<void(const dist_net_outcome_report_t&)> outcome;
};

// Does the client's duties once, and never waits. False: the dataplane is gone, and the client
// knows that. `context` may be null while there is no attachment.
bool exchange(dist_net_context_t* context, RegistryClient& client, const TakeEnd& take,
              const TakeOthers& others = {});

// Only the first of those duties, which ends no question. False: the dataplane is gone.
bool send_requests(dist_net_context_t* context, RegistryClient& client, Nanos now);

// Forgets all questions and closes the session. Waits until the node has the request, for 100 ms at
// most, and not for the cluster's answer. A node that gets none closes the session by itself.
void take_leave(dist_net_context_t* context, RegistryClient& client);

}  // namespace ringroad::client

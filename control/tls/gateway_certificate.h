// The certificate of a node's gateway, which the control process obtains and renews.
//
// A certificate from another authority than the cluster's is never replaced.
#pragma once

#include <string>
#include <vector>

#include "control/tls/credentials.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

struct GatewayCertificate {
  bool is_due = false;             // it is missing, or is the cluster's and has to be renewed
  std::vector<std::string> hosts;  // for the next one
  std::string ends;                // when it ends, if that is soon; or empty
  bool has_ended = false;
  std::string warning{};  // that its chain is getting too long for some clients; or empty
};

// Reads the gateway's files. Nothing is due for a node without a gateway that uses TLS.
GatewayCertificate look_at_gateway(const NodeConfig& config, const Credentials& credentials);

}  // namespace ringroad::control

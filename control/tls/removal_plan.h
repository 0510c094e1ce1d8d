// The trust facts that end a node's access and its power to issue.
#pragma once

#include <string>
#include <vector>

#include "control/tls/issuers.h"

namespace ringroad::control {

struct RemovalPlan {
  // Names without values, every valid/ before any revoked/. Some may be known already. Empty:
  // nothing is known of the node, or it has nothing to revoke.
  std::vector<std::string> facts;
  struct Issued {
    std::string uri;  // empty: unknown
    std::string ends;
  };
  // The unexpired, unrevoked certificates of operators, viewers and clients that the node's issuing
  // key has signed.
  std::vector<Issued> people;
};

// The facts always revoke the node's issuing keys. They revoke its node and gateway certificates
// unless `keeps_access`, and the people's if `revokes_people`. All else that it has published stays
// valid. A single authority is not revoked. Reads no file, and verifies no signature.
RemovalPlan plan_removal(const Issuers& issuers, const std::string& cluster, NodeId node,
                         bool keeps_access, bool revokes_people);

}  // namespace ringroad::control

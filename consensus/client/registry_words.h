// How a question to the node's consensus ended, in the words of its protocol, as the errors of
// dist_registry.h, and those in words for people: each outcome has an error, each error a text of
// its own. Pure.
#pragma once

#include "consensus/machine/status.h"
#include "dataplane/client/dist_registry.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad {

// An outcome that this release does not know is DIST_REGISTRY_OTHER_VERSION.
dist_registry_error_t error_of(host::RegistryOutcome outcome);
// A status that this release does not know is DIST_REGISTRY_BAD_REQUEST.
dist_registry_error_t error_of(machine::Status status);
// A write that has ended so may have been done, or still be.
constexpr bool is_doubtful(dist_registry_error_t error) {
  return error == DIST_REGISTRY_TIMED_OUT || error == DIST_REGISTRY_STOPPED ||
         error == DIST_REGISTRY_DISCONNECTED || error == DIST_REGISTRY_SESSION_UNKNOWN;
}
// "unknown" for what is no error.
const char* text_of(dist_registry_error_t error);

}  // namespace ringroad

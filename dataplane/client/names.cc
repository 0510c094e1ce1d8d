// The names of the public constants, as the headers write them. The compiler refuses a switch that
// lacks one.
#include "dataplane/client/dist_registry.h"

#define RR_NAME(constant) \
  case constant:          \
    return #constant

extern "C" {

const char* dist_net_strerror(dist_net_error_t error) {
  switch (error) {
    RR_NAME(DIST_NET_SUCCESS);
    RR_NAME(DIST_NET_WOULD_BLOCK);
    RR_NAME(DIST_NET_INVALID_ARGUMENT);
    RR_NAME(DIST_NET_NOT_STARTED);
    RR_NAME(DIST_NET_ALREADY_STARTED);
    RR_NAME(DIST_NET_DISCONNECTED);
    RR_NAME(DIST_NET_NO_SUCH_NODE);
    RR_NAME(DIST_NET_NOT_CONNECTED);
    RR_NAME(DIST_NET_TOO_LARGE);
    RR_NAME(DIST_NET_BAD_PRIORITY);
    RR_NAME(DIST_NET_TYPE_TAKEN);
    RR_NAME(DIST_NET_LIMIT_REACHED);
    RR_NAME(DIST_NET_NO_MEMORY);
    RR_NAME(DIST_NET_CONFIGURATION);
    RR_NAME(DIST_NET_UNAVAILABLE);
    RR_NAME(DIST_NET_VERSION);
    RR_NAME(DIST_NET_TIMEOUT);
    RR_NAME(DIST_NET_NO_CONSENSUS);
    RR_NAME(DIST_NET_NO_SUCH_PROGRAM);
    RR_NAME(DIST_NET_NAME_TAKEN);
    RR_NAME(DIST_NET_DENIED);
    RR_NAME(DIST_NET_BAD_SIGNATURE);
    RR_NAME(DIST_NET_NO_SUCH_SERVICE);
    RR_NAME(DIST_NET_REPLACED);
    RR_NAME(DIST_NET_DIVERGED);
    RR_NAME(DIST_NET_STATE_LOST);
    RR_NAME(DIST_NET_BAD_SNAPSHOT);
    RR_NAME(DIST_NET_CALLBACK_FAILED);
  }
  return "DIST_NET_UNKNOWN_ERROR";
}

const char* dist_net_outcome_name(dist_net_outcome_t outcome) {
  switch (outcome) {
    RR_NAME(DIST_NET_DELIVERED);
    RR_NAME(DIST_NET_NOT_SENT);
    RR_NAME(DIST_NET_NO_RECEIVER);
    RR_NAME(DIST_NET_UNKNOWN);
  }
  return "DIST_NET_UNKNOWN_OUTCOME";
}

const char* dist_net_reason_name(dist_net_reason_t reason) {
  switch (reason) {
    RR_NAME(DIST_NET_REASON_NONE);
    RR_NAME(DIST_NET_REASON_RING);
    RR_NAME(DIST_NET_REASON_ARENA);
    RR_NAME(DIST_NET_REASON_UNRESOLVED);
    RR_NAME(DIST_NET_REASON_QUOTA_MESSAGES);
    RR_NAME(DIST_NET_REASON_QUOTA_BYTES);
    RR_NAME(DIST_NET_REASON_OUTCOMES);
    RR_NAME(DIST_NET_REASON_QUEUE);
    RR_NAME(DIST_NET_REASON_MESSAGE_CREDIT);
    RR_NAME(DIST_NET_REASON_BYTE_CREDIT);
    RR_NAME(DIST_NET_REASON_FLIGHT);
    RR_NAME(DIST_NET_REASON_LOCAL);
    RR_NAME(DIST_NET_REASON_DELAY);
    RR_NAME(DIST_NET_REASON_RECEIVER);
  }
  return "DIST_NET_UNKNOWN_REASON";
}

const char* dist_registry_event_name(dist_registry_event_type_t type) {
  switch (type) {
    RR_NAME(DIST_REGISTRY_PUT);
    RR_NAME(DIST_REGISTRY_DELETED);
    RR_NAME(DIST_REGISTRY_EXPIRED);
  }
  return "DIST_REGISTRY_UNKNOWN_EVENT";
}

const char* dist_consensus_role_name(dist_consensus_role_t role) {
  switch (role) {
    RR_NAME(DIST_CONSENSUS_FOLLOWER);
    RR_NAME(DIST_CONSENSUS_CANDIDATE);
    RR_NAME(DIST_CONSENSUS_LEADER);
    RR_NAME(DIST_CONSENSUS_PRE_CANDIDATE);
  }
  return "DIST_CONSENSUS_UNKNOWN_ROLE";
}

const char* dist_consensus_entry_kind_name(dist_consensus_entry_kind_t kind) {
  switch (kind) {
    RR_NAME(DIST_CONSENSUS_ENTRY_EMPTY);
    RR_NAME(DIST_CONSENSUS_ENTRY_REQUEST);
    RR_NAME(DIST_CONSENSUS_ENTRY_MEMBERS);
  }
  return "DIST_CONSENSUS_ENTRY_UNKNOWN";
}

}  // extern "C"

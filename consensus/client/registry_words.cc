#include "consensus/client/registry_words.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace ringroad {

dist_registry_error_t error_of(host::RegistryOutcome outcome) {
  constexpr dist_registry_error_t kErrors[host::kRegistryOutcomes] = {
      DIST_REGISTRY_OK,           DIST_REGISTRY_NO_LEADER,     DIST_REGISTRY_NO_QUORUM,
      DIST_REGISTRY_LOG_FULL,     DIST_REGISTRY_TIMED_OUT,     DIST_REGISTRY_NOT_MEMBER,
      DIST_REGISTRY_STOPPED,      DIST_REGISTRY_TOO_LARGE,     DIST_REGISTRY_BAD_REQUEST,
      DIST_REGISTRY_BUSY,         DIST_REGISTRY_TRANSFERRING,  DIST_REGISTRY_DRAINING,
      DIST_REGISTRY_NOT_VOTER,    DIST_REGISTRY_OTHER_VERSION, DIST_REGISTRY_OTHER_CHANGE,
      DIST_REGISTRY_LOSES_QUORUM, DIST_REGISTRY_NEEDS_OTHERS,  DIST_REGISTRY_OTHER_MODE,
      DIST_REGISTRY_UNKNOWN_KEY,  DIST_REGISTRY_LOSES_STREAM,  DIST_REGISTRY_DENIED};
  const auto index = static_cast<std::size_t>(outcome);
  return index < std::size(kErrors) ? kErrors[index] : DIST_REGISTRY_OTHER_VERSION;
}

// In the order of the statuses.
dist_registry_error_t error_of(machine::Status status) {
  constexpr dist_registry_error_t kErrors[] = {DIST_REGISTRY_OK,
                                               DIST_REGISTRY_NOT_FOUND,
                                               DIST_REGISTRY_COMPARE_FAILED,
                                               DIST_REGISTRY_COMPACTED,
                                               DIST_REGISTRY_LEASE_UNKNOWN,
                                               DIST_REGISTRY_SESSION_UNKNOWN,
                                               DIST_REGISTRY_SESSION_UNKNOWN,
                                               DIST_REGISTRY_NO_ROOM,
                                               DIST_REGISTRY_TOO_LARGE,
                                               DIST_REGISTRY_NO_ROOM,
                                               DIST_REGISTRY_BAD_REQUEST,
                                               DIST_REGISTRY_UNSUPPORTED,
                                               DIST_REGISTRY_BAD_REQUEST,
                                               DIST_REGISTRY_STOPPED,
                                               DIST_REGISTRY_DENIED};
  const auto index = static_cast<std::size_t>(status);
  return index < std::size(kErrors) ? kErrors[index] : DIST_REGISTRY_BAD_REQUEST;
}

const char* text_of(dist_registry_error_t error) {
  static constexpr std::pair<dist_registry_error_t, const char*> kTexts[] = {
      {DIST_REGISTRY_OK, "ok"},
      {DIST_REGISTRY_NOT_FOUND, "no such key"},
      {DIST_REGISTRY_COMPARE_FAILED, "the key is not as expected"},
      {DIST_REGISTRY_COMPACTED, "asked for what is no longer kept, or lies ahead"},
      {DIST_REGISTRY_LEASE_UNKNOWN, "no such lease: it expired, was revoked, or never was"},
      {DIST_REGISTRY_SESSION_UNKNOWN,
       "the session expired while a write was repeated: it may have been done"},
      {DIST_REGISTRY_TOO_LARGE, "too large: a key over 1024 bytes, or more than one message holds"},
      {DIST_REGISTRY_NO_ROOM, "a limit of the cluster's state is reached"},
      {DIST_REGISTRY_BAD_REQUEST,
       "the request is invalid: a key has 1 to 1024 bytes, and a lease lasts 10 ms to 24 hours"},
      {DIST_REGISTRY_UNSUPPORTED, "not all nodes of the cluster understand this yet"},
      {DIST_REGISTRY_DENIED,
       "/rights of the node does not let this user do that, or the key is reserved"},
      {DIST_REGISTRY_NO_LEADER, "no leader was elected in time"},
      {DIST_REGISTRY_NO_QUORUM, "this node does not reach a quorum (with Raft, a majority)"},
      {DIST_REGISTRY_LOG_FULL, "too much waits to be committed"},
      {DIST_REGISTRY_TIMED_OUT, "no answer in time: it may have been done, or still be"},
      {DIST_REGISTRY_NOT_MEMBER, "this node is no member of the cluster"},
      {DIST_REGISTRY_STOPPED, "consensus on this node has ended"},
      {DIST_REGISTRY_DISCONNECTED, "the dataplane is gone"},
      {DIST_REGISTRY_INVALID_ARGUMENT,
       "an argument that cannot be: a null pointer, or a number out of range"},
      {DIST_REGISTRY_NO_CONSENSUS,
       "this node takes no part in consensus: /consensus/directory is not set"},
      {DIST_REGISTRY_NO_MEMORY, "no memory"},
      {DIST_REGISTRY_BUSY, "as many requests as this node holds wait for their answers already"},
      {DIST_REGISTRY_TRANSFERRING,
       "leadership is being handed over, and nothing is taken until that is done"},
      {DIST_REGISTRY_DRAINING, "this node is drained and takes no new work"},
      {DIST_REGISTRY_NOT_VOTER, "that node is no voter, so it cannot lead"},
      {DIST_REGISTRY_OTHER_VERSION,
       "the node runs another release than the libringroad that this program has loaded; fix: "
       "restart the program, so that it loads the node's library"},
      {DIST_REGISTRY_OTHER_CHANGE, "another change of the members is in progress"},
      {DIST_REGISTRY_LOSES_QUORUM, "the voters that answer would be no majority any more"},
      {DIST_REGISTRY_NEEDS_OTHERS, "this node asks for the change, and more voters have to"},
      {DIST_REGISTRY_OTHER_MODE, "the cluster's mode of consensus has no such thing"},
      {DIST_REGISTRY_UNKNOWN_KEY, "that node has told no key of its own"},
      {DIST_REGISTRY_LOSES_STREAM, "that node may have the only copy of a stream"},
  };
  const auto row = std::ranges::find(kTexts, error, [](const auto& one) { return one.first; });
  return row == std::end(kTexts) ? "unknown" : row->second;
}

}  // namespace ringroad

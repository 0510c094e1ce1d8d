// Makes this process a program of the node, to send and listen. It opens libringroad's context at
// the socket that the control process names, and turns errors into statuses.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "dataplane/base/freed.h"
#include "dataplane/client/dist_net.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {

using Attachment = std::unique_ptr<dist_net_context_t, Freed<dist_net_close>>;

// Without its control process, a node is found by its id, since its links still work.
absl::StatusOr<Attachment> attach(Session& session);

// Where programs attach to the node that is asked.
absl::StatusOr<std::string> host_socket(Session& session);

// An error of the library in words, with its fix.
struct ErrorWords {
  absl::StatusCode code;
  const char* what;  // happened
  const char* mend;  // "mend: ..." or "next: ..."
};
const ErrorWords& words_of(dist_net_error_t error);

// "; the configured ones: 1, 2, 3", or empty where the control process does not say.
std::string known_nodes(Session& session);

// This user may not open the dataplane's socket. `what` names it.
absl::Status socket_denied(const std::string& what);

// The error of this thread's last failing call of libringroad, in these words.
absl::Status status_of(dist_net_error_t error);

}  // namespace ringroad::cli

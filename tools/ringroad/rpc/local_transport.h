// A connection to a control process of this machine, over its Unix socket.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "tools/ringroad/rpc/transport.h"
#include "tools/ringroad/terminal/interrupts.h"

namespace ringroad::cli {

// Errors: Unavailable (nobody there), PermissionDenied, DeadlineExceeded, Cancelled (a signal),
// InvalidArgument (no path of a socket).
absl::StatusOr<std::unique_ptr<Transport>> connect_local(const std::string& socket,
                                                         double timeout_seconds,
                                                         Interrupts& interrupts);

}  // namespace ringroad::cli

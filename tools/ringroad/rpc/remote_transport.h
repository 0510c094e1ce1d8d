// A connection to a control process of another machine, over mutual TLS 1.3.
//
// A folder with ca.pem, NAME.pem and its NAME.key proves who asks. Only a node of the same cluster
// is believed; whether it believes us, it says in its first answer.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "tools/ringroad/rpc/transport.h"
#include "tools/ringroad/terminal/interrupts.h"

namespace ringroad::cli {

struct RemoteAddress {
  std::string host, port;
};
// "HOST:PORT", or "[ADDRESS]:PORT" for IPv6. None: it is a path, or something else.
std::optional<RemoteAddress> parse_remote(const std::string& text);

// Errors open with the address: InvalidArgument (no identity), Unavailable (nobody there),
// FailedPrecondition (not to be believed), DeadlineExceeded, Cancelled (a signal), and those of the
// identity's files. The system looks names up, in its own time.
absl::StatusOr<std::unique_ptr<Transport>> connect_remote(const std::string& address,
                                                          const std::string& identity,
                                                          double timeout_seconds,
                                                          Interrupts& interrupts);

// Connects a machine without a certificate. It believes the node that shows the authority with
// this hash (control::hex_hash).
absl::StatusOr<std::unique_ptr<Transport>> connect_newcomer(const std::string& address,
                                                            const std::string& authority,
                                                            double timeout_seconds,
                                                            Interrupts& interrupts);

}  // namespace ringroad::cli

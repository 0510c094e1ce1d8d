// What carries the messages between clients and the server. Each returns when it is to end.
// `signals` is a descriptor that is readable while a signal asks for that.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "dataplane/net/address.h"
#include "tools/mcp/server.h"
#include "tools/ringroad/session.h"

namespace ringroad::mcp {

// One client, a line for each message. It also ends with the input.
absl::Status serve_standard_streams(Server& server, cli::Session& session, int signals);

struct HttpTerms {
  IpEndpoint place;   // of IPv4
  std::string token;  // empty: only this user's programs on this machine may connect
};
// Streamable HTTP at the path /mcp. All clients are the same agent.
absl::Status serve_http(Server& server, const HttpTerms& terms, cli::Session& session, int signals);

}  // namespace ringroad::mcp

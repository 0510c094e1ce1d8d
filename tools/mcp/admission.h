// Which requests over HTTP reach the server, by their header. Pure.
//
// The node knows only the server's Unix user, so each client gets that user's rights. A client must
// therefore show the token, or else be a program of that user on this machine. Pages in a browser
// are such programs too: their Origin, and the Host that they name, keep them out.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "control/http/http_answer.h"
#include "control/http/http_visit.h"
#include "tools/mcp/protocol.h"

namespace ringroad::mcp {

inline constexpr std::string_view kHttpPath = "/mcp";

struct Door {
  std::string_view token;  // empty: none
  std::uint16_t port = 0;
  bool is_own_user = false;  // the client is local, and the server's user or root
};
// The answer for a request that may not go on.
std::optional<control::HttpAnswer> refusal_of(const control::HttpRequest& request,
                                              const Door& door);

// The header must name the version, the method and the subject of a stateless request.
std::optional<Fault> mismatch_of(const control::HttpRequest& header, const Request& request);

// A JSON-RPC error as the body.
control::HttpAnswer http_fault(int status, const Json& id, const Fault& fault);

}  // namespace ringroad::mcp

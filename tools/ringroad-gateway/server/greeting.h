// The JSON of a connection's beginning: the gateway's INFO, and the client's CONNECT.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/ringroad-gateway/core/broker.h"

namespace ringroad::gateway {

struct Info {
  std::string id, name, cluster, host;
  std::uint16_t port = 0;
  std::size_t payload_bytes_max = 0;
  bool has_tls = false, asks = false, needs_certificate = false, is_leaving = false;
  std::vector<std::string> addresses;  // of all gateways
};
// The whole line. `client_host` may be empty.
std::string info_line(const Info& info, std::uint64_t client_id, const std::string& client_host);

struct Connect {
  Greeting greeting;
  std::string token;  // or the password, for clients that know no tokens
};
// None: it is no JSON object, or a member has the wrong type.
std::optional<Connect> parse_connect(std::string_view text);

}  // namespace ringroad::gateway

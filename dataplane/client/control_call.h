// One question to the node's control process: JSON-RPC on its Unix socket, a connection for each.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>

#include "dataplane/client/dist_net.h"
#include "dataplane/client/error.h"

namespace ringroad::client {

struct ControlFault {
  dist_net_error_t error = DIST_NET_SUCCESS;
  std::string text = {};

  explicit operator bool() const { return error != DIST_NET_SUCCESS; }
};

// Blocks until the answer is there, and no longer than `timeout_ms`. Any thread may call it.
// Errors: UNAVAILABLE (nobody listens) and TIMEOUT; DENIED, WOULD_BLOCK (busy), NAME_TAKEN
// (conflict), NO_SUCH_PROGRAM (not found) and NOT_CONNECTED (unreachable) as control says, and
// CONFIGURATION when it refuses for another reason.
ControlFault call_control(const std::string& socket, const char* method,
                          const nlohmann::json& params, std::uint32_t timeout_ms,
                          nlohmann::json& result);

// The same for the library's functions: it records a fault as the thread's error.
inline dist_net_error_t ask_control(const std::string& socket, const char* method,
                                    const nlohmann::json& params, std::uint32_t timeout_ms,
                                    nlohmann::json& result) {
  const ControlFault fault = call_control(socket, method, params, timeout_ms, result);
  return fault ? fail(fault.error, fault.text) : DIST_NET_SUCCESS;
}

}  // namespace ringroad::client

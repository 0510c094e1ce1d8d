// The end of a command, and the one place where errors become exit codes. The kind of the control
// process's error becomes an absl::Status, and that an exit code.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "nlohmann/json_fwd.hpp"

namespace ringroad::cli {

enum class ExitCode : int {
  kOk = 0,
  kFailed = 1,
  kUsage = 2,
  kNotFound = 3,
  kUnreachable = 4,
  kUnhealthy = 5,  // the answer came, and something in it is wrong
  kTimedOut = 6,
  kDenied = 7,
};

inline constexpr const char* kControlIsOlder =
    "the node's control process is older than this command; fix: restart it";

// The exit code of any failure but kUnhealthy, which has an answer.
ExitCode exit_code_of(const absl::Status& status);

// A JSON-RPC error object as a status. An object that is none is a failure too.
absl::Status status_of_rpc_error(const nlohmann::json& error);
// Whether the other side answered with this, so that the connection still stands.
bool is_rpc_error(const absl::Status& status);
// The "data" of that error, or null.
nlohmann::json data_of_rpc_error(const absl::Status& status);
absl::Status with_text(const absl::Status& status, std::string_view text);

}  // namespace ringroad::cli

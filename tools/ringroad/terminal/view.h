// Commands that ask and show: once, or again and again with --watch.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/session.h"

namespace ringroad::cli {

struct View {
  std::function<absl::StatusOr<nlohmann::json>(Session&)> fetch;
  // For people; fits look.columns unless it is wide.
  std::function<std::string(const nlohmann::json&, const Look&)> draw;
  // Derives the exit code from the answer. By default it is kOk.
  std::function<ExitCode(const nlohmann::json&)> judge = {};
};

std::function<absl::StatusOr<nlohmann::json>(Session&)> asking(
    const char* method, nlohmann::json params = nlohmann::json::object());

// Watching ends with a signal, or when the reader has left. If a later answer fails, the error is
// shown and the question repeated, since a control process may be restarted meanwhile.
absl::StatusOr<ExitCode> show(Session& session, const View& view);
// For a command that does no more.
Run showing(View view);

}  // namespace ringroad::cli

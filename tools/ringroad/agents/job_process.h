// Runs a shell command as the handler of one job or call. The data is the command's standard input,
// and never a part of its text.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "dataplane/client/ringroad.hpp"

namespace ringroad::cli {

struct HandlerExit {
  int code = 0;  // 128 and more: a signal has ended it
  std::string output, errors;
};

// The command has a process group of its own, so ctrl-C lets it finish. It gets SIGTERM when the
// job is revoked; its shell also when this process dies. It is killed when it has written more than
// `bytes_max`.
absl::StatusOr<HandlerExit> run_handler(const std::string& command, const Message& job,
                                        std::size_t bytes_max);

}  // namespace ringroad::cli

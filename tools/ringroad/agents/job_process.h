// Runs a shell command as the handler of one job or call. The data is the command's standard input,
// and never a part of its text.
#pragma once

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "dataplane/client/ringroad.hpp"

namespace ringroad::cli {

struct HandlerExit {
  int code = 0;  // 128 and more: a signal has ended it
  std::string output, errors;
  bool was_stopped = false;  // by `must_stop`
};

// The command has a process group of its own, so ctrl-C lets it finish. It gets SIGTERM when
// `must_stop` returns true, and SIGKILL ten seconds later. Its shell also gets SIGTERM when this
// process dies. It is killed when it has written more than `bytes_max`.
absl::StatusOr<HandlerExit> run_handler(const std::string& command, const Message& job,
                                        std::size_t bytes_max,
                                        const std::function<bool()>& must_stop);

}  // namespace ringroad::cli

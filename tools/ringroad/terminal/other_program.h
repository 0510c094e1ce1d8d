// Runs another program with this process's standard streams, and with the signal handling that the
// CLI has changed for itself restored. `command` is the program, by path or on PATH, and its
// arguments. An error means that the program did not start.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace ringroad::cli {

// Waits for the program. Returns its exit code, or 128 plus the signal that ended it.
absl::StatusOr<int> run_and_wait(std::vector<std::string> command);

// Replaces this process, so that signals to it reach the program. Returns only on failure.
absl::Status replace_process(std::vector<std::string> command);

}  // namespace ringroad::cli

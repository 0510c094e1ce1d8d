// Waits for the results of jobs, and prints them.
#pragma once

#include <string>

#include "tools/ringroad/agents/entries.h"

namespace ringroad::cli {

// queue submit --wait: submits all input, and prints the results in its order.
absl::StatusOr<ExitCode> submit_and_wait(Session& session, const Given& given, const Agent& agent,
                                         EntryReader& reader, Deadline deadline);

// A failure goes to stderr, where `job` names it, and the function returns false.
bool print_result(Session& session, const EntryPrinter& printer, const Message& result,
                  const std::string& job);

}  // namespace ringroad::cli

// Reads a command's standard input, for which the word "-" stands.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {

// All of it, at most `bytes_max`; more is refused with `why` ("larger than N MiB, WHY"). Says on a
// terminal that it waits for it; ctrl-C cancels.
absl::StatusOr<std::string> read_standard_input(Session& session, std::size_t bytes_max,
                                                std::string_view why);

// The word as it was typed; for "-", standard input.
absl::StatusOr<std::string> word_or_input(Session& session, const std::string& word,
                                          std::size_t bytes_max, std::string_view why);

}  // namespace ringroad::cli

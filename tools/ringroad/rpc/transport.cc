#include "tools/ringroad/rpc/transport.h"

#include <cstring>

#include "dataplane/system/text.h"

namespace ringroad::cli {

absl::Status interrupted() { return absl::CancelledError("interrupted"); }

absl::Status too_late(std::string_view name, std::string_view what) {
  return absl::DeadlineExceededError(cat("the control process at ", name, " ", what,
                                         " in time; fix: give it longer with --timeout SECONDS"));
}

std::string reason_of(int error) {
  std::string text = std::strerror(error);
  if (!text.empty() && text[0] >= 'A' && text[0] <= 'Z') text[0] = static_cast<char>(text[0] + 32);
  return text;
}

}  // namespace ringroad::cli

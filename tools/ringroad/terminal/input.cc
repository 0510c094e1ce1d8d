#include "tools/ringroad/terminal/input.h"

#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "dataplane/system/text.h"

namespace ringroad::cli {

absl::StatusOr<std::string> read_standard_input(Session& session, std::size_t bytes_max,
                                                std::string_view why) {
  if (isatty(STDIN_FILENO) == 1) session.tell("reads standard input until its end (ctrl-D)");
  std::string input;
  std::array<char, 64 * 1024> bytes;
  for (;;) {
    const auto wake = session.interrupts.wait(STDIN_FILENO, POLLIN, kForever);
    if (wake == Interrupts::Wake::kStopped) return interrupted();
    const ssize_t n = read(STDIN_FILENO, bytes.data(), bytes.size());
    if (n == 0) return input;
    if (n < 0) {
      if (errno == EINTR || errno == EAGAIN) continue;
      return absl::InternalError(cat("standard input: ", std::strerror(errno)));
    }
    input.append(bytes.data(), static_cast<std::size_t>(n));
    if (input.size() > bytes_max) {
      return absl::InvalidArgumentError(
          cat("standard input: larger than ", bytes_max >> 20, " MiB, ", why));
    }
  }
}

absl::StatusOr<std::string> word_or_input(Session& session, const std::string& word,
                                          std::size_t bytes_max, std::string_view why) {
  if (word != "-") return word;
  return read_standard_input(session, bytes_max, why);
}

}  // namespace ringroad::cli

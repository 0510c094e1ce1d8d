#include "tools/ringroad/terminal/output.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

absl::Status output_fault(int error) {
  return absl::DataLossError(cat("output: ", std::strerror(error)));
}

}  // namespace

Output::Output(int descriptor, Interrupts& interrupts)
    : descriptor_(descriptor), interrupts_(interrupts), is_terminal_(isatty(descriptor) == 1) {}

void Output::write(std::string_view text) {
  while (!text.empty() && !is_closed_) {
    // A reader that stalls must not keep ctrl-C from ending us: a pipe that is ready takes at least
    // PIPE_BUF bytes without blocking.
    const auto wake = interrupts_.wait(descriptor_, POLLOUT, deadline_in(0.2));
    if (wake == Interrupts::Wake::kStopped) {
      pollfd polled{descriptor_, POLLOUT, 0};
      if (poll(&polled, 1, 200) <= 0) {
        is_closed_ = true;
        continue;
      }
    } else if (wake == Interrupts::Wake::kTimedOut) {
      continue;
    }
    const ssize_t n =
        ::write(descriptor_, text.data(), std::min<std::size_t>(text.size(), PIPE_BUF));
    if (n >= 0) {
      text.remove_prefix(static_cast<std::size_t>(n));
    } else if (errno != EINTR && errno != EAGAIN) {
      is_closed_ = true;
      if (errno != EPIPE) status_ = output_fault(errno);
    }
  }
}

absl::Status Output::check_writable() const {
  const bool is_read_only = (fcntl(descriptor_, F_GETFL) & O_ACCMODE) == O_RDONLY;
  return is_read_only ? output_fault(EBADF) : absl::OkStatus();
}

bool Output::is_screen() const {
  const char* term = std::getenv("TERM");
  const std::string_view name = term == nullptr ? "" : term;
  return is_terminal_ && !name.empty() && name != "dumb";
}

Output::Size Output::size() const {
  winsize size{};
  if (!is_terminal_ || ioctl(descriptor_, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return {};
  return {.columns = std::max<std::size_t>(size.ws_col, 20),
          .rows = std::max<std::size_t>(size.ws_row, 5)};
}

}  // namespace ringroad::cli

#include "tools/ringroad/terminal/screen.h"

#include <unistd.h>

#include <string>
#include <vector>

#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

// The terminal's commands (ECMA-48 and xterm's private modes).
constexpr std::string_view kEnter = "\x1b[?1049h\x1b[?25l\x1b[2J";  // other screen, no cursor
constexpr std::string_view kLeave = "\x1b[?25h\x1b[?1049l";
constexpr std::string_view kHome = "\x1b[H";
constexpr std::string_view kClearLine = "\x1b[K";
constexpr std::string_view kClearBelow = "\x1b[J";

}  // namespace

std::string frame_update(std::string_view frame, std::size_t rows) {
  std::vector<std::string> lines = split_lines(frame);
  if (lines.size() > rows) {
    const std::string last =
        cat("(", lines.size() - rows + 1, " more lines: make the window higher)");
    lines.resize(rows - 1);
    lines.push_back(last);
  }
  std::string update{kHome};
  for (std::size_t i = 0; i < lines.size(); ++i) {
    update += cat(lines[i], kClearLine, i + 1 < lines.size() ? "\r\n" : "");
  }
  return update + std::string(kClearBelow);
}

Screen::Screen(Output& out, int input, Keys keys) : out_(out), input_(input), keys_(keys) {
  termios mode;
  if (tcgetattr(input, &mode) == 0) {
    before_ = mode;
    if (keys == Keys::kRead) {
      mode.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
      mode.c_cc[VMIN] = 1;
      mode.c_cc[VTIME] = 0;
    }
    mode.c_cc[VSUSP] = _POSIX_VDISABLE;
    tcsetattr(input, TCSANOW, &mode);
  }
  out_.write(kEnter);
}

Screen::~Screen() {
  out_.write(kLeave);
  // With kRead, the typed keys were for this program. Otherwise they are for the next one.
  if (before_) tcsetattr(input_, keys_ == Keys::kRead ? TCSAFLUSH : TCSANOW, &*before_);
}

void Screen::draw(std::string_view frame) { out_.write(frame_update(frame, out_.size().rows)); }

}  // namespace ringroad::cli

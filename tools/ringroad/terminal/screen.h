// The terminal's alternate screen, for frames that are drawn again and again. The terminal is as
// before afterwards, also when a signal ends the program.
#pragma once

#include <termios.h>

#include <optional>
#include <string>
#include <string_view>

#include "tools/ringroad/terminal/output.h"

namespace ringroad::cli {

class Screen {
 public:
  enum class Keys { kLeftAlone, kRead };
  // With kRead, `input` delivers each key at once and does not show it. ctrl-Z is always off, since
  // it would leave the alternate screen standing.
  Screen(Output& out, int input, Keys keys);
  ~Screen();
  Screen(const Screen&) = delete;

  // Shows `frame`, cut to the terminal's height; no line may be broader than it.
  void draw(std::string_view frame);
  int input() const { return input_; }

 private:
  Output& out_;
  int input_;
  Keys keys_;
  std::optional<termios> before_;  // of the input
};

// `frame` in one piece for a terminal of `rows`, over whatever stands there: each line's rest is
// cleared, and so is what is below. Lines that don't fit are counted in the last one.
std::string frame_update(std::string_view frame, std::size_t rows);

}  // namespace ringroad::cli

// Standard output or standard error. Texts are written whole. If the reader leaves ("| head"), that
// is no error: later texts are dropped, and is_closed() says so.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"
#include "tools/ringroad/terminal/interrupts.h"

namespace ringroad::cli {

class Output {
 public:
  Output(int descriptor, Interrupts& interrupts);

  void write(std::string_view text);

  // Fails as a write would, if the stream was closed when the program started. For commands that
  // would take something out of the cluster before they write.
  absl::Status check_writable() const;

  bool is_terminal() const { return is_terminal_; }
  // A terminal that takes commands, to be drawn on and coloured: none that is "dumb", or of which
  // TERM says nothing, as an editor's or a log's.
  bool is_screen() const;
  // Nobody reads any more, or it cannot be written to.
  bool is_closed() const { return is_closed_; }
  // Why it cannot be written to, when that is not because the reader left.
  const absl::Status& status() const { return status_; }

  struct Size {
    std::size_t columns = 80, rows = 24;
  };
  Size size() const;  // of the terminal

 private:
  int descriptor_;
  Interrupts& interrupts_;
  bool is_terminal_;
  bool is_closed_ = false;
  absl::Status status_;
};

}  // namespace ringroad::cli

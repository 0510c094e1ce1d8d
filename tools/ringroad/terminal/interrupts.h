// Receives SIGINT, SIGTERM, SIGHUP, SIGWINCH and SIGCONT through a descriptor, from construction
// on. So ctrl-C ends a wait, a slow answer or a redraw, and every terminal is restored. One a
// process.
#pragma once

#include <chrono>

#include "dataplane/system/file_descriptor.h"

namespace ringroad::cli {

using Clock = std::chrono::steady_clock;
using Deadline = Clock::time_point;
inline constexpr Deadline kForever = Deadline::max();

Deadline deadline_in(double seconds);

class Interrupts {
 public:
  Interrupts();
  ~Interrupts();
  Interrupts(const Interrupts&) = delete;

  enum class Wake { kReady, kTimedOut, kStopped, kResized };
  enum class Resizing { kIgnored, kWakes };
  // Until `descriptor` (-1: none) is ready for `events` of poll(2), the deadline, or a signal.
  // Stopped stays stopped until clear(), resized until take_resized().
  Wake wait(int descriptor, short events, Deadline deadline,
            Resizing resizing = Resizing::kIgnored);

  // The signal that asks this program to stop; 0: none.
  int stop_signal();
  void clear() { stop_signal_ = 0; }
  // Whether the terminal has changed its size since the last call, or was another program's.
  bool take_resized();
  // Whether this process was stopped and continued since the last call (ctrl-Z, then fg). The shell
  // may have changed the terminal's mode. A wait for its size ends then, too.
  bool take_continued();

 private:
  void read_signals();

  FileDescriptor signals_;
  int stop_signal_ = 0;
  bool is_resized_ = false;
  bool is_continued_ = false;
};

}  // namespace ringroad::cli

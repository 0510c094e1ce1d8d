// Notices within milliseconds that the process at the other end of a socket is gone, however often
// or seldom a program calls the library. A process that crashes leaves no mark in shared memory.
//
// A call reads the coarse clock, which is a few loads from memory. The first call in each tick of
// that clock (1 to 10 ms) asks the kernel, unless the other end has just shown progress. So a loop
// that moves messages makes no system call.
//
// Any thread may call it. It takes no lock and reads nothing from the socket, so it takes no
// wake-up from a thread that sleeps there.
#pragma once

#include <poll.h>

#include <atomic>
#include <cstdint>

#include "dataplane/system/clock.h"

namespace ringroad::client {

class HangUpCheck {
 public:
  // Progress since an earlier check than this does not show that the other end still lives.
  static constexpr Nanos kProgressAgeMax = milliseconds(5);

  static Nanos now() { return read_clock(CLOCK_MONOTONIC_COARSE); }

  // progress() returns a count that only the other end's work changes. The caller must remember a
  // result of true.
  template <typename Progress>
  [[nodiscard]] bool finds_hang_up(int socket, Progress progress) {
    const Nanos time = now();
    return time != checked_at_.load(std::memory_order_relaxed) && check(socket, time, progress());
  }

 private:
  // Not inlined: it runs once a tick, and its callers run for each message.
  [[gnu::noinline]] bool check(int socket, Nanos time, std::uint32_t progress) {
    const bool is_recent = time - checked_at_.exchange(time) <= kProgressAgeMax;
    if (progress_.exchange(progress) != progress && is_recent) return false;
    pollfd state{socket, POLLRDHUP, 0};
    return ::poll(&state, 1, 0) > 0;
  }

  std::atomic<Nanos> checked_at_{};
  std::atomic<std::uint32_t> progress_{0};
};

}  // namespace ringroad::client

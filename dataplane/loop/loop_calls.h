// The one way from other threads into a loop: a function that the loop runs between two of its
// passes, while the caller waits. For rare changes, such as a program that attaches.
//
// Invariant: one function runs at a time, and never beside a pass. That also holds while the loop
// begins or ends.
#pragma once

#include <time.h>

#include <atomic>
#include <functional>

#include "dataplane/base/ids.h"

namespace ringroad {

class LoopCalls {
 public:
  // The loop's thread: at its begin, once a pass, and at its end.
  void begin() {
    while (!swap(&no_loop_, nullptr)) nap();
  }
  void poll() {
    if (has_waiting()) [[unlikely]]
      serve();
  }
  bool has_waiting() const { return waiting_.load(std::memory_order_acquire) != nullptr; }
  void end() {
    while (!swap(nullptr, &no_loop_)) serve();
  }

  // From any other thread; the function makes no further call. `wake` ends the loop's sleep.
  // Without a running loop the caller's thread runs the function. False when it did not begin
  // within `limit`; it never runs then.
  bool call(const std::function<void()>& function, const std::function<void()>& wake, Nanos limit) {
    Call call{&function};
    bool is_waiting = false;  // the loop sees it; another caller's goes first
    for (Nanos waited; !call.is_done.load(std::memory_order_acquire); waited = waited + kLook) {
      if (!is_waiting && swap(&no_loop_, &call)) {
        function();
        waiting_.store(&no_loop_, std::memory_order_release);
        break;
      }
      if (!is_waiting && swap(nullptr, &call)) {
        is_waiting = true;
        wake();
      }
      if (waited >= limit && (!is_waiting || swap(&call, nullptr))) return false;
      nap();
    }
    return true;
  }

 private:
  static constexpr Nanos kLook = microseconds(50);

  struct Call {
    const std::function<void()>* function = nullptr;
    std::atomic<bool> is_done{false};
  };

  static void nap() {
    const timespec look{0, kLook.count};
    nanosleep(&look, nullptr);
  }

  bool swap(Call* from, Call* to) {
    return waiting_.compare_exchange_strong(from, to, std::memory_order_acq_rel);
  }

  void serve() {
    Call* const call = waiting_.exchange(nullptr, std::memory_order_acq_rel);
    if (call == nullptr) return;  // its caller has given up
    (*call->function)();
    call->is_done.store(true, std::memory_order_release);
  }

  Call no_loop_;  // a mark
  // Null: the loop runs, and no call waits.
  std::atomic<Call*> waiting_{&no_loop_};
};

}  // namespace ringroad

// A lock for sections of tens of nanoseconds that are rarely contended. A waiter spins, then
// yields, and then sleeps. Only the sleep lets a holder run that has a lower real-time priority.
//
// unlock() issues no fence, so it may miss a waiter on another CPU that falls asleep in that
// instant. The sleep has a time limit for that case. Priority inheritance would need the fence.
#pragma once

#include <linux/futex.h>
#include <sched.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <climits>
#include <cstdint>

namespace ringroad::client {

class SpinLock {
 public:
  void lock() {
    while (held_.exchange(true, std::memory_order_acquire)) wait_until_free();
  }
  void unlock() {
    held_.store(false, std::memory_order_release);
    std::atomic_signal_fence(std::memory_order_seq_cst);
    if (has_sleepers_.load(std::memory_order_relaxed) != 0) wake_sleepers();
  }

 private:
  static constexpr int kPauses = 128, kYields = 16;
  static constexpr timespec kSleepMax{.tv_sec = 0, .tv_nsec = 1'000'000};

  [[gnu::cold]] void wait_until_free() {
    for (int i = 0; i < kPauses + kYields; ++i) {
      if (!held_.load(std::memory_order_relaxed)) return;
      if (i < kPauses) {
        __builtin_ia32_pause();
      } else {
        ::sched_yield();
      }
    }
    while (held_) {
      has_sleepers_ = 1;
      if (held_) ::syscall(SYS_futex, &has_sleepers_, FUTEX_WAIT_PRIVATE, 1, &kSleepMax);
    }
  }
  [[gnu::cold]] void wake_sleepers() {
    has_sleepers_ = 0;
    ::syscall(SYS_futex, &has_sleepers_, FUTEX_WAKE_PRIVATE, INT_MAX);
  }

  std::atomic<bool> held_{false};
  std::atomic<std::uint32_t> has_sleepers_{0};  // the futex; no count, which a fork would keep
};

}  // namespace ringroad::client

// Lets other threads run the passes of a loop, while the loop's own thread sleeps. Only threads
// that poll often get it. Its own thread takes it back when they release it, or make too few passes
// in a period. So a program that polls its own node may block or compute without slowing the node.
//
// Invariant: one thread at a time is in a pass, and sees all that earlier passes wrote.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>
#include <utility>

namespace ringroad {

class LoopLoan {
 public:
  static constexpr std::chrono::milliseconds kPeriod{1};
  static constexpr std::uint32_t kCallsToBorrow = 16, kPassesToKeep = 4;  // in a period

  // ---- any borrower ----

  // Runs pass() if the loop is lent and free. If its own thread has it, requests it and calls
  // wake(). Never blocks.
  template <typename Pass, typename Wake>
  void try_pass(Pass pass, Wake wake) {
    if (change(State::kLent, State::kInPass) || change(State::kReleased, State::kInPass)) {
      pass();
      passes_.store(passes_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
      state_.store(State::kLent, std::memory_order_release);
    } else if (state_.load(std::memory_order_relaxed) == State::kRequested) {
      std::this_thread::yield();  // the loop's thread may need this CPU
    } else if (is_called_often() && change(State::kOwned, State::kRequesting)) {
      wake();
      state_.store(State::kRequested, std::memory_order_release);
    }
  }

  // The loop goes back now, unless another borrower makes a pass first.
  void release() {
    if (change(State::kRequested, State::kOwned)) return;
    if (!change(State::kLent, State::kReleased)) return;
    const std::scoped_lock lock{mutex_};
    released_.notify_one();
  }

  // ---- the loop's thread ----

  void open() { state_.store(State::kOwned); }
  bool is_requested() const { return state_.load(std::memory_order_relaxed) != State::kOwned; }

  // Returns when it has the loop back.
  void lend(const std::atomic<bool>& is_stopping) {
    std::unique_lock lock{mutex_};
    // A requester that this thread has preempted needs the CPU to finish its request.
    if (!change(State::kRequested, State::kLent)) return std::this_thread::yield();
    while (!is_stopping.load(std::memory_order_relaxed)) {
      const std::uint32_t before = passes_.load(std::memory_order_relaxed);
      const bool is_period_over = released_.wait_for(lock, kPeriod) == std::cv_status::timeout;
      if (change(State::kReleased, State::kOwned)) return;
      const bool is_slow = passes_.load(std::memory_order_relaxed) - before < kPassesToKeep;
      if (is_period_over && is_slow && change(State::kLent, State::kOwned)) return;
    }
    take(State::kOwned);
  }

  // From now on, try_pass() calls nothing.
  void close() { take(State::kClosed); }

 private:
  enum class State : std::uint8_t {
    kClosed,
    kOwned,
    kRequesting,
    kRequested,
    kInPass,
    kLent,
    kReleased,
  };

  static bool is_called_often() {
    thread_local std::uint32_t calls = 0;
    thread_local std::chrono::steady_clock::time_point since;
    if (++calls % kCallsToBorrow != 0) return false;
    const auto now = std::chrono::steady_clock::now();
    return now - std::exchange(since, now) < kPeriod;
  }

  bool change(State from, State to) {
    return state_.load(std::memory_order_relaxed) == from &&
           state_.compare_exchange_strong(from, to, std::memory_order_acq_rel);
  }

  void take(State to) {
    for (;; std::this_thread::yield()) {
      const State seen = state_.load();
      if (seen != State::kRequesting && seen != State::kInPass && change(seen, to)) return;
    }
  }

  std::atomic<State> state_{State::kClosed};
  std::atomic<std::uint32_t> passes_{0};
  std::mutex mutex_;
  std::condition_variable released_;
};

}  // namespace ringroad

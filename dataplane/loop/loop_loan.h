// Lets other threads run the passes of a loop, while the loop's own thread sleeps. Only threads
// that poll often get it. Its own thread takes it back when they release it, or make too few passes
// in a period. So a program that polls its own node may block or compute without slowing the node.
//
// A borrower may also defer a pass. The loop's own thread then runs one in each short period, in
// case the borrower makes no further call.
//
// Invariant: one thread at a time is in a pass, and sees all that earlier passes wrote.
#pragma once

#include <algorithm>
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
  static constexpr std::chrono::microseconds kDeferredPeriod{250};
  static constexpr std::uint32_t kCallsToBorrow = 16, kPassesToKeep = 4;  // in a period

  // ---- any borrower ----

  // Runs pass() if the loop is lent and free. If its own thread has it, requests it and calls
  // wake(). Never blocks. Returns whether pass() ran.
  template <typename Pass, typename Wake>
  bool try_pass(Pass pass, Wake wake) {
    if (change(State::kLent, State::kInPass) || change(State::kReleased, State::kInPass)) {
      pass();
      passes_.store(passes_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
      state_.store(State::kLent, std::memory_order_release);
      return true;
    }
    const State seen = state_.load(std::memory_order_relaxed);
    if (seen == State::kRequested || seen == State::kInOwnPass) {
      std::this_thread::yield();  // the loop's thread may need this CPU
    } else if (is_called_often() && change(State::kOwned, State::kRequesting)) {
      wake();
      state_.store(State::kRequested, std::memory_order_release);
    }
    return false;
  }

  // Has the loop's own thread run a pass within kDeferredPeriod. False if the loop is not lent:
  // call try_pass() instead.
  bool defer_pass() {
    const State seen = state_.load(std::memory_order_relaxed);
    if (seen != State::kLent && seen != State::kInPass && seen != State::kInOwnPass) return false;
    if (deferral_.load(std::memory_order_relaxed) == Deferral::kNew) return true;
    if (deferral_.exchange(Deferral::kNew) == Deferral::kNone) notify_lender();
    return true;
  }

  // The loop goes back now, unless another borrower makes a pass first.
  void release() {
    if (change(State::kRequested, State::kOwned)) return;
    // The loop's thread may begin or end a deferred pass meanwhile.
    for (State seen = state_.load(); seen == State::kLent || seen == State::kInOwnPass;
         seen = state_.load()) {
      if (change(State::kInOwnPass, State::kOwned)) return;
      if (change(State::kLent, State::kReleased)) return notify_lender();
    }
  }

  // ---- the loop's thread ----

  void open() { state_.store(State::kOwned); }
  bool is_requested() const { return state_.load(std::memory_order_relaxed) != State::kOwned; }

  // Returns when it has the loop back. Until then, it runs pass() for deferred passes.
  template <typename Pass>
  void lend(const std::atomic<bool>& is_stopping, Pass pass) {
    // A requester that this thread has preempted needs the CPU to finish its request.
    if (!change(State::kRequested, State::kLent)) return give_way();
    yields_ = 0;
    while (!is_stopping.load(std::memory_order_relaxed)) {
      const std::uint32_t before = passes_.load(std::memory_order_relaxed);
      for (const Clock::time_point end = Clock::now() + kPeriod; Clock::now() < end;) {
        wait_for_borrowers(end);
        if (change(State::kReleased, State::kOwned)) return;
        if (!run_deferred(pass)) return;
      }
      const bool is_slow = passes_.load(std::memory_order_relaxed) - before < kPassesToKeep;
      if (is_slow && change(State::kLent, State::kOwned)) return;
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
    kInOwnPass,  // a deferred one, by the loop's thread
    kLent,
    kReleased,
  };

  // kRecent keeps the short period for one more turn, so that a steady series wakes nobody.
  enum class Deferral : std::uint8_t { kNone, kRecent, kNew };
  using Clock = std::chrono::steady_clock;

  static constexpr std::uint32_t kYieldsPerSleep = 64;
  static constexpr std::chrono::microseconds kGiveWaySleep{50};

  void notify_lender() {
    const std::scoped_lock lock{mutex_};
    changed_.notify_one();
  }

  // Returns at `end`, when the loop is released, or when a deferred pass is due.
  void wait_for_borrowers(Clock::time_point end) {
    const auto is_released = [this] { return state_.load() == State::kReleased; };
    std::unique_lock lock{mutex_};
    changed_.wait_until(lock, end, [&] { return is_released() || deferral_ != Deferral::kNone; });
    changed_.wait_until(lock, std::min(end, Clock::now() + kDeferredPeriod), is_released);
  }

  // A deferral stays noted while another thread is in a pass, which may have begun before it.
  // False if the loop was released meanwhile.
  template <typename Pass>
  bool run_deferred(Pass pass) {
    Deferral seen = deferral_.load();
    if (seen == Deferral::kNone || !change(State::kLent, State::kInOwnPass)) return true;
    const Deferral next = seen == Deferral::kNew ? Deferral::kRecent : Deferral::kNone;
    deferral_.compare_exchange_strong(seen, next);
    pass();
    return change(State::kInOwnPass, State::kLent);
  }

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

  // Lets a borrower run. A real-time thread has to sleep for that, if the borrower is less urgent.
  void give_way() {
    if (++yields_ % kYieldsPerSleep != 0) return std::this_thread::yield();
    std::this_thread::sleep_for(kGiveWaySleep);
  }

  void take(State to) {
    for (yields_ = 0;; give_way()) {
      const State seen = state_.load();
      if (seen != State::kRequesting && seen != State::kInPass && change(seen, to)) return;
    }
  }

  std::atomic<State> state_{State::kClosed};
  std::atomic<std::uint32_t> passes_{0};
  std::atomic<Deferral> deferral_{Deferral::kNone};
  std::uint32_t yields_ = 0;  // of the loop's thread, while it waits for a borrower
  std::mutex mutex_;
  std::condition_variable changed_;
};

}  // namespace ringroad

// The loop of an lcore: polls its members in turn, and sleeps when none has work. The io lcore, the
// consensus lcore and the fabric each have one; the members differ.
//
// Idle policy. `poll` never sleeps: for dedicated cores. `adaptive` spins a little after the last
// work (host/spin.h), then arms every member and blocks in epoll until a signal or the next
// deadline. A loop that seldom has work, or has spun in vain lately, does not spin.
//
// Waking a thread takes longer than a pass with little work. So a loop may let the thread that
// brings such work poll its members while it sleeps. One thread at a time has the members.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <vector>

#include "absl/status/status.h"
#include "dataplane/config/config.h"
#include "dataplane/host/spin.h"
#include "dataplane/loop/loop_calls.h"
#include "dataplane/loop/loop_report.h"
#include "dataplane/loop/pollable.h"
#include "dataplane/loop/reply_watch.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/loop_clock.h"

namespace ringroad {

class LoopLoan;

class Loop {
 public:
  struct Options {
    IdlePolicy idle = IdlePolicy::kAdaptive;
    host::Spin spin = host::spin_on(1);  // adaptive: without work before going to sleep
    Nanos sleep_min{};                   // a nearer deadline is spun for
    Nanos sleep_max = milliseconds(100);
    Nanos sleep_without_signal = microseconds(100);  // while a member has none
    bool takes_stand_ins = false;                    // see hand_over()
  };

  explicit Loop(const Options& options) : options_(options) {}
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  // From one thread: the loop's before run(), another one meanwhile. Members are polled in the
  // order in which they were added, and live until remove() returned or the loop ended.
  absl::Status add(Pollable& member);
  void remove(Pollable& member);

  // Returns after stop(), which any thread and a signal handler may call.
  void run();
  void stop();

  // Before run(): other threads may borrow the loop through `loan`, which outlives it.
  void lend_through(LoopLoan& loan) { loan_ = &loan; }
  // Polls each member once, and returns whether any had work. For the thread that has the loop.
  bool pass();

  // From any thread, after it has published work for a member: ends a sleep. Costs a system call
  // only when the loop sleeps.
  void wake();
  // As wake(). But with `takes_stand_ins`, the caller does little work itself, unless the loop's
  // thread is awake, or has been given much lately.
  enum class Amount : std::uint8_t { kLittle, kMuch };
  void hand_over(Amount amount);
  // From any other thread: runs the function in the loop's thread, between two passes. False when
  // the loop, being stuck, did not begin it within `limit`. See loop_calls.h.
  bool call(const std::function<void()>& function, Nanos limit = kNever) {
    return calls_.call(function, [this] { wake(); }, limit);
  }

  // From the loop's thread.
  void set_idle(IdlePolicy idle);
  void count_crossed(std::uint64_t messages, std::uint64_t packets);  // see LoopReport
  IdlePolicy idle() const { return options_.idle; }
  // Its thread neither polls a CPU of its own nor is a program's, so it may do another loop's work.
  bool may_stand_in() const { return options_.idle == IdlePolicy::kAdaptive && loan_ == nullptr; }

  // From any thread.
  LoopReport report() const;

 private:
  // Written by the loop only.
  struct Counters {
    std::atomic<std::uint64_t> passes{0}, busy_passes{0}, sleeps{0};
    std::atomic<std::uint64_t> busy_ns{0}, sleep_ns{0}, run_ns{0};
    std::atomic<std::uint64_t> messages_crossed{0}, packets_crossed{0};
  };

  absl::Status open();
  absl::Status admit(Pollable& member);
  absl::Status watch(int descriptor, Pollable* member);
  void rest(Nanos now);
  bool is_lively(Nanos now);
  bool sleep(Nanos now);
  Nanos wake_time(Nanos now) const;
  void block(Nanos duration);
  void set_timer(Nanos now, Nanos due);
  bool stand_in();
  void count_time(Nanos run, Nanos busy);

  Options options_;
  std::vector<Pollable*> members_;
  LoopLoan* loan_ = nullptr;
  LoopClock clock_;
  Nanos started_, pass_started_, last_work_;
  enum class Wait : std::uint8_t { kNone, kAwake, kSlept };
  Wait wait_ = Wait::kNone;  // for work, since the last pass that had some
  Nanos waiting_since_;
  Nanos rested_;            // when it last could have yielded
  std::uint32_t work_ = 0;  // of the latest pass
  ReplyWatch reply_watch_;
  bool has_default_slice_ = false;
  Nanos credit_until_;  // see is_lively()
  std::uint64_t passes_credited_ = 0;
  LoopCalls calls_;
  std::atomic<bool> is_stopping_{false};
  std::atomic<bool> is_asleep_{false};
  FileDescriptor epoll_, bell_, timer_;
  Nanos timer_due_;  // it does not fire earlier
  // With `takes_stand_ins`. The loop's thread holds the mutex unless it is blocked.
  std::mutex turn_;
  Nanos blocked_until_, loaded_until_;
  std::uint64_t large_amounts_seen_ = 0;
  std::atomic<std::uint64_t> large_amounts_{0};
  // Written in each pass. So they are not in the line of is_asleep_, which wake() reads elsewhere.
  alignas(64) Counters counters_;
};

}  // namespace ringroad

// The loop that polls nodes, consensus and the fabric: order, sleep and wake-up, calls from other
// threads.
#include "dataplane/loop/loop.h"

#include <gtest/gtest.h>
#include <sys/eventfd.h>

#include <future>
#include <string>
#include <thread>

#include "dataplane/loop/blind_sleep.h"
#include "dataplane/loop/loop_loan.h"
#include "dataplane/loop/send_series.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file_descriptor.h"
#include "tests/priority_inversion.h"

namespace ringroad {
namespace {

// For what takes a moment on an idle machine.
constexpr Nanos kPatience = seconds(60);

class Member final : public Pollable {
 public:
  std::uint32_t poll(Nanos) override {
    if (log != nullptr) *log += name;
    ++polls;
    if (work != 0) worker = std::this_thread::get_id();
    return work.exchange(0);
  }
  bool arm() override { return is_armed = work == 0; }
  void disarm() override { is_armed = false; }
  void on_signal() override {
    eventfd_t count = 0;
    (void)eventfd_read(bell.get(), &count);
  }
  Nanos next_deadline() const override { return deadline; }
  int wait_descriptor() const override { return bell.get(); }
  bool has_signal() const override { return signals; }
  void on_idle(IdlePolicy idle) override { policy = idle; }

  std::atomic<std::uint32_t> work{0};
  std::atomic<bool> is_armed{false};  // its loop sleeps, or is about to
  std::atomic<std::uint64_t> polls{0};
  std::atomic<std::thread::id> worker;  // of the latest work
  FileDescriptor bell;
  bool signals = true;
  Nanos deadline = kNever;
  IdlePolicy policy = IdlePolicy::kAdaptive;
  std::string* log = nullptr;
  char name = '-';
};

// A loop in a thread of its own that sleeps for ever unless something wakes it.
class LoopTest : public testing::Test {
 protected:
  explicit LoopTest(bool takes_stand_ins = false)
      : loop_({.spin = {.us = 50, .yields = false},
               .sleep_max = seconds(3'600),
               .takes_stand_ins = takes_stand_ins}) {}
  void start() {
    thread_ = std::thread([this] { loop_.run(); });
    ASSERT_TRUE(becomes([&] { return loop_.report().passes > 0; }));
  }
  void TearDown() override {
    loop_.stop();
    if (thread_.joinable()) thread_.join();
  }
  template <typename Condition>
  static bool becomes(Condition condition) {
    for (const Nanos end = monotonic_now() + kPatience; monotonic_now() < end;) {
      if (condition()) return true;
      std::this_thread::yield();
    }
    return false;
  }
  // Within becomes()'s deadline.
  bool falls_asleep() {
    return becomes([&] {
      const std::uint64_t polls = member_.polls;
      std::this_thread::sleep_for(std::chrono::milliseconds(20));  // many passes, if it spins
      return member_.is_armed && polls == member_.polls;
    });
  }

  Member member_;
  Loop loop_;
  std::thread thread_;
};

class StandIns : public LoopTest {
 protected:
  StandIns() : LoopTest(true) {}
  // Whether the caller has done the work.
  bool hand_over(Loop::Amount amount) {
    EXPECT_TRUE(falls_asleep());
    member_.work = 1;
    loop_.hand_over(amount);
    EXPECT_TRUE(becomes([&] { return member_.work == 0; }));
    return member_.worker == std::this_thread::get_id();
  }
};

TEST_F(StandIns, DoLittleWorkButNotMuchAndNotSoonAfterMuch) {
  ASSERT_TRUE(loop_.add(member_).ok());
  start();
  EXPECT_TRUE(becomes([&] { return hand_over(Loop::Amount::kLittle); }));
  EXPECT_FALSE(hand_over(Loop::Amount::kMuch));
  EXPECT_FALSE(hand_over(Loop::Amount::kLittle));
  EXPECT_TRUE(becomes([&] { return hand_over(Loop::Amount::kLittle); }));
}

TEST_F(StandIns, LoseNoWorkAndKeepADeadlineThatTheirPassHasSet) {
  struct Timed final : Pollable {
    std::uint32_t poll(Nanos now) override {
      if (now >= due) {
        due = kNever;
        ++rung;
      }
      if (asked.exchange(false)) due = now + microseconds(300);
      return 0;
    }
    bool arm() override { return !asked; }
    void disarm() override {}
    Nanos next_deadline() const override { return due; }

    Nanos due = kNever;
    std::atomic<bool> asked{false};
    std::atomic<int> rung{0};
  } timed;
  ASSERT_TRUE(loop_.add(timed).ok());
  start();
  for (int i = 1; i <= 300; ++i) {
    timed.asked = true;
    loop_.hand_over(Loop::Amount::kLittle);
    if (becomes([&] { return timed.rung == i; })) continue;
    ADD_FAILURE() << "deadline " << i << " was missed";
    break;
  }
  loop_.remove(timed);
}

TEST_F(LoopTest, PollsItsMembersInTheOrderOfTheirAddition) {
  std::string log;
  Member other;
  member_.log = other.log = &log;
  member_.name = 'a';
  other.name = 'b';
  ASSERT_TRUE(loop_.add(member_).ok());
  ASSERT_TRUE(loop_.add(other).ok());
  start();
  ASSERT_TRUE(becomes([&] {
    loop_.wake();
    return other.polls >= 3;
  }));
  std::string both;
  loop_.call([&] { both = log; });
  loop_.remove(other);
  ASSERT_GE(both.size(), 4u);
  for (std::size_t i = 0; i < both.size(); ++i) EXPECT_EQ(both[i], i % 2 == 0 ? 'a' : 'b');
  const std::uint64_t polls = other.polls;
  ASSERT_TRUE(falls_asleep());
  EXPECT_EQ(other.polls, polls) << "a removed member is not polled";
}

TEST_F(LoopTest, WakesForADescriptorAndForWake) {
  member_.bell = FileDescriptor{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  ASSERT_TRUE(loop_.add(member_).ok());
  start();
  for (const bool by_descriptor : {true, false, true, false}) {
    ASSERT_TRUE(falls_asleep());
    member_.work = 1;
    if (by_descriptor) {
      ASSERT_EQ(eventfd_write(member_.bell.get(), 1), 0);
    } else {
      loop_.wake();
    }
    EXPECT_TRUE(becomes([&] { return member_.work == 0; })) << by_descriptor;
  }
  EXPECT_GE(loop_.report().sleeps, 4u);
}

TEST_F(LoopTest, DoesNotSpinAfterRareWork) {
  ASSERT_TRUE(loop_.add(member_).ok());
  start();
  ASSERT_TRUE(falls_asleep());
  const std::uint64_t before = member_.polls;
  member_.work = 1;
  loop_.wake();
  ASSERT_TRUE(becomes([&] { return member_.work == 0; }));
  ASSERT_TRUE(falls_asleep());
  EXPECT_LE(member_.polls - before, 4u);
}

TEST_F(LoopTest, LooksAgainAtADeadlineAndWithoutASignalSoon) {
  Member silent;
  silent.signals = false;
  ASSERT_TRUE(loop_.add(member_).ok());
  member_.deadline = monotonic_now() + milliseconds(100);
  start();
  EXPECT_TRUE(becomes([&] { return monotonic_now() > member_.deadline && member_.polls > 0; }));
  loop_.call([&] { member_.deadline = kNever; });
  ASSERT_TRUE(falls_asleep());
  ASSERT_TRUE(loop_.add(silent).ok());
  const std::uint64_t polls = silent.polls;
  EXPECT_TRUE(becomes([&] { return silent.polls > polls + 10; })) << "it sleeps only for moments";
  loop_.remove(silent);
}

TEST(IdleLoopWithoutASignal, SleepsLongerBesideACpuBoundThread) {
  Member silent;
  silent.signals = false;
  Loop loop{{.spin = host::spin_on(1), .sleep_max = seconds(1)}};
  ASSERT_TRUE(loop.add(silent).ok());
  bool sleeps_long = false;
  std::thread([&] {
    cpu_set_t one{};
    CPU_SET(sched_getcpu(), &one);
    ASSERT_EQ(sched_setaffinity(0, sizeof one, &one), 0);
    std::thread lcore([&] { loop.run(); });
    LoopReport before;
    for (const Nanos end = monotonic_now() + kPatience; !sleeps_long && monotonic_now() < end;) {
      const LoopReport now = loop.report();
      if (now.sleeps < before.sleeps + 100) continue;
      sleeps_long = (now.sleep_ns - before.sleep_ns) / (now.sleeps - before.sleeps) > 1'900'000;
      before = now;
    }
    loop.stop();
    lcore.join();
  }).join();
  EXPECT_TRUE(sleeps_long);
}

TEST(LentLoop, AThreadThatPollsMakesThePassesAndTheLoopTakesOverWhenItStops) {
  Member member;
  LoopLoan loan;
  Loop loop{{}};
  loop.lend_through(loan);
  ASSERT_TRUE(loop.add(member).ok());
  std::thread lcore([&] { loop.run(); });
  int passes = 0;
  const auto pass = [&] {
    loop.pass();
    ++passes;
  };
  for (const Nanos end = monotonic_now() + kPatience; passes < 1'000 && monotonic_now() < end;) {
    loan.try_pass(pass, [&] { loop.wake(); });
  }
  EXPECT_EQ(passes, 1'000);
  std::thread::id polling;
  EXPECT_TRUE(loop.call([&] { polling = std::this_thread::get_id(); }, kPatience));
  EXPECT_EQ(polling, lcore.get_id());
  loop.stop();
  lcore.join();
}

// The borrower keeps the loop by passes that do nothing, so a takeover cannot stand in.
TEST(LentLoop, TheLoopsThreadRunsADeferredPassWhileTheLoopStaysLent) {
  LoopLoan loan;
  std::atomic<bool> is_stopping{false};
  std::atomic<int> deferred_passes{0};
  loan.open();
  EXPECT_FALSE(loan.defer_pass()) << "it is not lent";
  std::thread lcore([&] {
    while (!is_stopping) {
      if (loan.is_requested()) loan.lend(is_stopping, [&] { ++deferred_passes; });
      std::this_thread::yield();
    }
  });
  const Nanos end = monotonic_now() + kPatience;
  const auto borrow = [&] { return loan.try_pass([] {}, [] {}); };
  for (int passes = 0; passes < 100'000 && monotonic_now() < end;) passes += borrow();
  EXPECT_EQ(deferred_passes, 0);
  while (!loan.defer_pass() && monotonic_now() < end) borrow();
  while (deferred_passes == 0 && monotonic_now() < end) borrow();
  EXPECT_GT(deferred_passes, 0);
  is_stopping = true;
  lcore.join();
  EXPECT_LE(deferred_passes, 2) << "they end with the series";
}

// The loop's thread has the scheduling policy of the thread that started the node.
TEST(LentLoop, ARealTimeLoopLetsABorrowerOfLowerPriorityFinishItsRequest) {
  for (const bool closes : {false, true}) {
    LoopLoan loan;
    loan.open();
    const std::atomic<bool> is_stopping{true};
    const auto has_ended = ends_after_preempting(
        [&](const Preempt& preempt) {
          for (bool has_asked = false; !has_asked;) {
            const auto wake = [&] {
              has_asked = true;
              preempt();
            };
            loan.try_pass([] {}, wake);
          }
        },
        [&] {
          if (closes) return loan.close();
          while (loan.is_requested()) loan.lend(is_stopping, [] {});
        });
    if (!has_ended) GTEST_SKIP() << "this user may not run real-time threads";
    EXPECT_EQ(has_ended, true) << "closes: " << closes;
  }
}

// Sends of a program on a simulated clock.
struct SendingThread {
  Nanos pass_time, gap;
  std::uint64_t bytes = 64;
  SendSeries series{};
  Nanos now = seconds(1), oldest = kNever, wait_max{};

  // Returns how many passes the sends ran.
  int send(int count) {
    int passes = 0;
    for (int i = 0; i < count; ++i) {
      now = now + gap;
      oldest = std::min(oldest, now);
      if (series.may_gather(bytes, now)) continue;
      wait_max = std::max(wait_max, now - std::exchange(oldest, kNever));
      series.on_pass(now, now + pass_time);
      now = now + pass_time;
      ++passes;
    }
    return passes;
  }
};

TEST(SendSeriesTest, QuickSendsSpendAFifthOfTheirTimeInPassesAndWaitBriefly) {
  for (const std::int64_t pass_ns : {500, 2'000, 10'000}) {
    for (const std::int64_t gap_ns : {100, 400}) {
      SendingThread thread{Nanos{pass_ns}, Nanos{gap_ns}};
      EXPECT_EQ(thread.send(3), 3) << "the first ones leave at once";
      EXPECT_LE(thread.send(10'000) * pass_ns * 4, 10'000 * gap_ns) << pass_ns << " " << gap_ns;
      EXPECT_LE(thread.wait_max, Nanos{pass_ns * 4});
    }
  }
  SendingThread slow_port{milliseconds(1), microseconds(1)};
  EXPECT_LT(slow_port.send(1'000), 30);
  EXPECT_LE(slow_port.wait_max, SendSeries::kGatherTimeMax);
}

TEST(SendSeriesTest, LargeBatchesPacedSendsAndExchangesAreNotDelayed) {
  EXPECT_EQ((SendingThread{microseconds(10), microseconds(1), 32 * 1024}.send(100)), 100);
  EXPECT_EQ((SendingThread{microseconds(10), microseconds(40)}.send(100)), 100);
  SendingThread thread{microseconds(10), Nanos{100}};
  for (int i = 0; i < 10; ++i, thread.series.end()) EXPECT_EQ(thread.send(3), 3);
  EXPECT_EQ(thread.send(10), 3);
  thread.now = thread.now + microseconds(100);
  EXPECT_EQ(thread.send(3), 3) << "a pause ends the series";
}

// ThreadSanitizer sees it if a call meets a pass, or another call.
TEST(LoopCallsTest, EachCallRunsOnceAndAloneWhileTheLoopBeginsAndEnds) {
  LoopCalls calls;
  std::uint64_t counted = 0, passes = 0;
  std::atomic<int> callers{2};
  const auto call_often = [&] {
    for (int i = 0; i < 500; ++i) calls.call([&] { ++counted; }, [] {}, kNever);
    --callers;
  };
  const std::jthread first(call_often), second(call_often);
  while (callers > 0) {
    calls.begin();
    calls.poll();
    ++counted;
    ++passes;
    calls.end();
  }
  EXPECT_EQ(counted, 1'000 + passes);
}

TEST_F(LoopTest, RunsCallsBetweenPassesAndGivesUpOnAStuckLoop) {
  ASSERT_TRUE(loop_.add(member_).ok());
  start();
  std::thread::id caller;
  EXPECT_TRUE(loop_.call([&] { caller = std::this_thread::get_id(); }, kPatience));
  EXPECT_EQ(caller, thread_.get_id());

  // Two callers at once, and a function that outlasts the second one's limit.
  std::promise<void> has_begun, may_end;
  std::thread first([&] {
    EXPECT_TRUE(loop_.call([&] {
      has_begun.set_value();
      may_end.get_future().wait();
    }));
  });
  has_begun.get_future().wait();
  bool ran = false;
  EXPECT_FALSE(loop_.call([&] { ran = true; }, milliseconds(10)));
  may_end.set_value();
  first.join();
  ASSERT_TRUE(falls_asleep());
  EXPECT_FALSE(ran) << "its caller has given up";
}

TEST_F(LoopTest, TellsItsMembersOfAnotherIdlePolicy) {
  ASSERT_TRUE(loop_.add(member_).ok());
  start();
  loop_.call([&] { loop_.set_idle(IdlePolicy::kPoll); });
  EXPECT_EQ(member_.policy, IdlePolicy::kPoll);
  const std::uint64_t polls = member_.polls;
  EXPECT_TRUE(becomes([&] { return member_.polls > polls + 1'000; }));
  loop_.call([&] { loop_.set_idle(IdlePolicy::kAdaptive); });
  EXPECT_TRUE(falls_asleep());
}

TEST(Spin, EndsBesideACpuBoundProgramAndNotAfterAFewLongTurns) {
  const Nanos turn = milliseconds(4);
  host::Spin apart = host::spin_on(1), close = host::spin_on(1);
  Nanos now = seconds(10);
  for (int i = 0; i < 100; ++i, now = now + milliseconds(40)) apart.note_long_turn(now, now + turn);
  EXPECT_FALSE(apart.is_over(Nanos{}, now)) << "a busy loop of ours";
  for (int i = 0; i < 3; ++i, now = now + turn) {
    EXPECT_FALSE(close.is_over(Nanos{}, now)) << i;
    close.note_long_turn(now, now + turn);
  }
  EXPECT_TRUE(close.is_over(Nanos{}, now));
  now = now + seconds(2);
  EXPECT_FALSE(close.is_over(Nanos{}, now));
}

TEST(Spin, ResumesSoonAfterOneLongTurnAndPausesLongerWhileTheyGoOn) {
  host::Spin spin = host::spin_on(1);
  const auto pause_after = [&](Nanos begin, Nanos turn) {
    spin.note_long_turn(begin, begin + turn);
    return spin.crowded_until - begin - turn;
  };
  EXPECT_EQ(pause_after(seconds(10), milliseconds(30)), milliseconds(16)) << "a program starts";
  for (const std::int64_t pause_ms : {32, 64, 128, 256, 512, 1'000, 1'000}) {
    EXPECT_EQ(pause_after(spin.crowded_until, milliseconds(4)), milliseconds(pause_ms));
  }
  EXPECT_EQ(pause_after(seconds(20), milliseconds(30)), milliseconds(16));
}

TEST(Spin, StopsForPacedRequestsAndResumesForBackToBackOnes) {
  for (const std::size_t cpus : {2, 8}) {
    host::Spin spin = host::spin_on(cpus);
    const auto wait = [&](int times, std::int64_t us) {
      int spun = 0;
      for (int i = 0; i < times; ++i) {
        spun += spin.pays();
        spin.note_wait(microseconds(us));
      }
      return spun;
    };
    EXPECT_EQ(wait(1'000, 20), 1'000);
    for (int i = 0; i < 100; ++i) EXPECT_EQ(wait(1, 5'000) + wait(20, 20), 21) << "rare pauses";
    int vain = 0;
    for (int request = 0; request < 1'000; ++request) {
      vain += wait(1, 900);
      wait(4, 30);
    }
    EXPECT_LE(vain, 20);
    wait(1, 900);
    EXPECT_EQ(wait(8, 220), 0) << "sleeping makes each exchange longer than a spin";
    EXPECT_EQ(wait(100, 220), 100) << "the other end still sleeps";
    EXPECT_EQ(wait(100, 20), 100);
  }
}

TEST(BlindSleep, IsShortAfterWorkAlsoOnACrowdedCpu) {
  const Nanos usual = microseconds(100);
  EXPECT_EQ(crowded_blind_sleep(microseconds(30), usual), usual);
  EXPECT_EQ(crowded_blind_sleep(milliseconds(4), usual), microseconds(500));
  EXPECT_EQ(crowded_blind_sleep(seconds(1), usual), milliseconds(2));
}

// Returns whether the loop has kept its CPU for the reply.
bool exchange(ReplyWatch& watch, Nanos& now, Nanos reply_time) {
  watch.on_pass(Pollable::Traffic::kOneOut, now);
  const bool keeps_cpu = watch.keeps_cpu(now);
  now = now + reply_time;
  EXPECT_EQ(watch.keeps_cpu(now), keeps_cpu && reply_time < ReplyWatch::kWaitMax);
  watch.on_pass(Pollable::Traffic::kOneIn, now);
  EXPECT_FALSE(watch.keeps_cpu(now)) << "the program needs it now";
  return keeps_cpu;
}

TEST(ReplyWatch, KeepsTheCpuOnlyWhileRepliesAreQuick) {
  ReplyWatch watch;
  Nanos now = seconds(1);
  const auto waits_of = [&](int exchanges, Nanos reply_time) {
    int waits = 0;
    for (int i = 0; i < exchanges; ++i) waits += exchange(watch, now, reply_time) ? 1 : 0;
    return waits;
  };
  EXPECT_EQ(waits_of(100, microseconds(20)), 99);
  EXPECT_LT(waits_of(10'000, microseconds(100)), 25);
  EXPECT_GE(waits_of(2'024, microseconds(20)), 1'000);
}

TEST(ReplyWatch, LeavesTheCpuToAProgramThatSendsAStream) {
  ReplyWatch watch;
  for (const auto traffic : {Pollable::Traffic::kOneOut, Pollable::Traffic::kOneOut,
                             Pollable::Traffic::kMore, Pollable::Traffic::kOneOut}) {
    watch.on_pass(traffic, seconds(1));
    EXPECT_FALSE(watch.keeps_cpu(seconds(1)));
  }
}

}  // namespace
}  // namespace ringroad

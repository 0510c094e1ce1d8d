#include "dataplane/loop/loop.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "dataplane/loop/blind_sleep.h"
#include "dataplane/loop/loop_loan.h"
#include "dataplane/system/epoll_wait.h"
#include "dataplane/system/prompt_thread.h"

namespace ringroad {
namespace {

// A full fence that g++ takes under ThreadSanitizer, too.
void fence() { __sync_synchronize(); }

constexpr std::uint32_t kExchangeWorkMax = 4;   // of a pass that handles a single message
constexpr Nanos kBusyTurn = microseconds(150);  // less than a program spins
constexpr Nanos kPassCredit = milliseconds(1), kLivelyCredit = milliseconds(100);
constexpr Nanos kStandInTime = microseconds(200);  // a stand-in begins no pass after this time
// For so long after much work, a short message may also lead to much.
constexpr Nanos kLoadedTime = milliseconds(50);

// One writer: a load and a store, not a locked instruction.
void count(std::atomic<std::uint64_t>& counter, std::uint64_t n = 1) {
  counter.store(counter.load(std::memory_order_relaxed) + n, std::memory_order_relaxed);
}

}  // namespace

// ---- members ----

absl::Status Loop::open() {
  if (epoll_.valid()) return absl::OkStatus();
  epoll_.reset(epoll_create1(EPOLL_CLOEXEC));
  bell_.reset(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  timer_.reset(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
  if (!epoll_.valid() || !bell_.valid() || !timer_.valid()) {
    return absl::ErrnoToStatus(errno, "epoll for an lcore");
  }
  if (auto status = watch(timer_.get(), nullptr); !status.ok()) return status;
  return watch(bell_.get(), nullptr);
}

absl::Status Loop::watch(int descriptor, Pollable* member) {
  // Each ring of the bell is an edge, so nobody needs to read it.
  epoll_event event{.events = member == nullptr ? EPOLLIN | EPOLLET : EPOLLIN,
                    .data = {.ptr = member}};
  if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) != 0) {
    return absl::ErrnoToStatus(errno, "epoll_ctl for an lcore");
  }
  return absl::OkStatus();
}

absl::Status Loop::add(Pollable& member) {
  if (auto status = open(); !status.ok()) return status;
  absl::Status status;
  call([&] { status = admit(member); });
  return status;
}

absl::Status Loop::admit(Pollable& member) {
  if (const int descriptor = member.wait_descriptor(); descriptor >= 0) {
    if (auto status = watch(descriptor, &member); !status.ok()) return status;
  }
  members_.push_back(&member);  // at start
  return absl::OkStatus();
}

void Loop::remove(Pollable& member) {
  call([&] {
    if (std::erase(members_, &member) == 0) return;
    const int descriptor = member.wait_descriptor();
    if (descriptor >= 0) (void)epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, descriptor, nullptr);
  });
}

void Loop::set_idle(IdlePolicy idle) {
  options_.idle = idle;
  for (Pollable* member : members_) member->on_idle(idle);
}

// ---- passes ----

[[gnu::hot]] bool Loop::pass() {
  const Nanos now = clock_.now();
  count_time(now - started_, work_ != 0 ? now - pass_started_ : Nanos{});
  pass_started_ = now;
  calls_.poll();
  std::uint32_t work = 0;
  for (Pollable* member : members_) work += member->poll(now);
  work_ = work;
  count(counters_.passes);
  if (work != 0) {
    last_work_ = now;
    count(counters_.busy_passes);
  }
  return work != 0;
}

[[gnu::hot]] void Loop::run() {
  become_prompt();
  std::unique_lock turn(turn_, std::defer_lock);
  if (options_.takes_stand_ins) turn.lock();
  started_ = pass_started_ = last_work_ = clock_.now();
  calls_.begin();
  if (loan_ != nullptr) loan_->open();
  while (!is_stopping_.load(std::memory_order_relaxed)) {
    pass();
    if (loan_ != nullptr && loan_->is_requested()) [[unlikely]] {
      // The thread that has asked may not be back soon. So what it has sent leaves first.
      pass();
      loan_->lend(is_stopping_, [this] { pass(); });
    } else if (options_.idle == IdlePolicy::kAdaptive) {
      rest(pass_started_);
    }
    // kPoll looks again at once: its CPU is its own, and a pause is 40 to 140 cycles of every
    // message's way (perf/run --only pingpong.memif).
  }
  if (loan_ != nullptr) loan_->close();
  calls_.end();
}

void Loop::count_time(Nanos run, Nanos busy) {
  counters_.run_ns.store(static_cast<std::uint64_t>(run.count), std::memory_order_relaxed);
  if (busy > Nanos{}) count(counters_.busy_ns, static_cast<std::uint64_t>(busy.count));
}

void Loop::count_crossed(std::uint64_t messages, std::uint64_t packets) {
  count(counters_.messages_crossed, messages);
  count(counters_.packets_crossed, packets);
}

// ---- sleep ----

// After a pass of an adaptive loop: continues, spins or sleeps.
void Loop::rest(Nanos now) {
  host::Spin& spin = options_.spin;
  // Without a sleep, a long wait was another thread's turn on this CPU, and the spin was of use.
  if (work_ == 0) {
    if (wait_ == Wait::kNone) wait_ = Wait::kAwake;
    waiting_since_ = last_work_;
  } else if (const Wait ended = std::exchange(wait_, Wait::kNone); ended != Wait::kNone) {
    spin.note_wait(ended == Wait::kSlept ? now - waiting_since_ : Nanos{});
  }
  // A busy card always has more packets. A program on this CPU would get no turn until its ring is
  // full, and would then sleep and be woken for each burst.
  const bool is_busy = work_ > kExchangeWorkMax;
  if (is_busy && now - rested_ < kBusyTurn) return;
  rested_ = now;
  if (is_busy && std::ranges::all_of(members_, &Pollable::has_signal)) return;
  const bool may_spin = is_lively(now) && spin.pays() && now >= spin.crowded_until;
  // Programs have the default slice, and a loop that yields to them needs the same.
  const bool yields = may_spin && spin.yields;
  if (std::exchange(has_default_slice_, yields) != yields) set_slice(yields ? 0 : kSliceNs);
  if (yields && work_ != 0) {
    for (Pollable* member : members_) reply_watch_.on_pass(member->take_traffic(), now);
  }
  if (yields && reply_watch_.keeps_cpu(now)) return;
  if (work_ != 0) {
    if (yields) spin.pause();  // the receiver may be waiting for this CPU
  } else if ((may_spin && !spin.is_over(now - last_work_, now)) || !sleep(now)) {
    spin.pause();
  }
}

// Whether more than a thousand passes a second had work lately. Each earns credit, which runs out.
// Work that a stand-in could have done earns none.
bool Loop::is_lively(Nanos now) {
  const std::uint64_t passes = (options_.takes_stand_ins ? large_amounts_ : counters_.busy_passes)
                                   .load(std::memory_order_relaxed);
  const auto earned = static_cast<std::int64_t>(passes - std::exchange(passes_credited_, passes));
  credit_until_ =
      std::min(std::max(credit_until_, now) + kPassCredit * earned, now + kLivelyCredit * 2);
  return credit_until_ - now > kLivelyCredit;
}

// False when the next deadline is too near for a sleep, or work has come.
bool Loop::sleep(Nanos now) {
  // With few CPUs, a yield finds out that this one is crowded. A loop without work never spins.
  if (options_.spin.yields && now >= options_.spin.crowded_until &&
      !std::ranges::all_of(members_, &Pollable::has_signal)) {
    options_.spin.pause();
    now = std::max(now, monotonic_now());
  }
  const Nanos duration = wake_time(now) - now;
  if (duration <= options_.sleep_min) return false;
  // Either wake() sees the flag, or arm() sees what was published before wake().
  is_asleep_.store(true, std::memory_order_relaxed);
  fence();
  bool is_idle = !is_stopping_.load(std::memory_order_relaxed) && !calls_.has_waiting() &&
                 (loan_ == nullptr || !loan_->is_requested());
  for (Pollable* member : members_) is_idle = member->arm() && is_idle;
  if (is_idle) block(duration);
  is_asleep_.store(false, std::memory_order_relaxed);
  for (Pollable* member : members_) member->disarm();
  return is_idle;
}

Nanos Loop::wake_time(Nanos now) const {
  const Nanos usual = options_.sleep_without_signal;
  const Nanos blind =
      now < options_.spin.crowded_until ? crowded_blind_sleep(now - last_work_, usual) : usual;
  Nanos time = now + options_.sleep_max;
  for (const Pollable* member : members_) {
    time = std::min(time, member->next_deadline());
    if (!member->has_signal()) time = std::min(time, now + blind);
  }
  return time;
}

void Loop::block(Nanos duration) {
  const Nanos before = monotonic_now();
  const timespec timeout{duration.count / 1'000'000'000, duration.count % 1'000'000'000};
  // A near timeout reprograms the CPU's timer twice, which takes microseconds in a virtual machine.
  // So a lively loop leaves one timer running over many sleeps, and sometimes wakes early.
  const bool uses_timer = timer_.valid() && is_lively(before);
  blocked_until_ = before + duration;
  if (uses_timer) set_timer(before, blocked_until_);
  epoll_event events[8];
  if (options_.takes_stand_ins) turn_.unlock();
  const int ready = wait_for_events(epoll_.get(), events, uses_timer ? nullptr : &timeout);
  // Where waiting fails (a kernel before 5.11), sleep by the clock rather than not at all.
  if (ready < 0 && errno != EINTR) {
    const timespec moment{0, options_.sleep_without_signal.count};
    nanosleep(&moment, nullptr);
  }
  if (options_.takes_stand_ins) turn_.lock();
  for (int i = 0; i < ready; ++i) {
    if (auto* const member = static_cast<Pollable*>(events[i].data.ptr)) member->on_signal();
  }
  wait_ = Wait::kSlept;
  count(counters_.sleeps);
  const Nanos slept = std::max(monotonic_now() - before, Nanos{});
  count(counters_.sleep_ns, static_cast<std::uint64_t>(slept.count));
}

void Loop::set_timer(Nanos now, Nanos due) {
  if (timer_due_ > now && timer_due_ <= due) return;
  timer_due_ = due;
  const std::int64_t left = (due - now).count;
  const itimerspec setting{.it_value = {left / 1'000'000'000, left % 1'000'000'000}};
  timerfd_settime(timer_.get(), 0, &setting, nullptr);
}

void Loop::hand_over(Amount amount) {
  if (amount == Amount::kMuch) {
    large_amounts_.fetch_add(1, std::memory_order_relaxed);
  } else if (options_.takes_stand_ins && is_asleep_.load(std::memory_order_relaxed)) {
    const std::unique_lock turn(turn_, std::try_to_lock);
    if (turn && is_asleep_.load(std::memory_order_relaxed) && stand_in()) return;
  }
  wake();
}

// False: work is left for the loop's own thread.
bool Loop::stand_in() {
  const Nanos begun = monotonic_now();
  const std::uint64_t large = large_amounts_.load(std::memory_order_relaxed);
  if (std::exchange(large_amounts_seen_, large) != large) loaded_until_ = begun + kLoadedTime;
  if (begun < loaded_until_) return false;
  for (Nanos now = begun; now - begun < kStandInTime; now = monotonic_now()) {
    std::uint32_t work = 0;
    for (Pollable* member : members_) work += member->poll(now);
    if (work != 0) continue;
    const Nanos due = wake_time(now);
    if (due <= now || !std::ranges::all_of(members_, &Pollable::arm)) return false;
    if (due < blocked_until_) set_timer(now, due);
    return true;
  }
  return false;
}

void Loop::wake() {
  fence();
  if (is_asleep_.load(std::memory_order_relaxed)) (void)eventfd_write(bell_.get(), 1);
}

void Loop::stop() {
  is_stopping_.store(true, std::memory_order_relaxed);
  wake();
}

LoopReport Loop::report() const {
  const auto read = [](const auto& counter) { return counter.load(std::memory_order_relaxed); };
  return {.passes = read(counters_.passes),
          .busy_passes = read(counters_.busy_passes),
          .sleeps = read(counters_.sleeps),
          .busy_ns = read(counters_.busy_ns),
          .sleep_ns = read(counters_.sleep_ns),
          .run_ns = read(counters_.run_ns),
          .messages_crossed = read(counters_.messages_crossed),
          .packets_crossed = read(counters_.packets_crossed)};
}

}  // namespace ringroad

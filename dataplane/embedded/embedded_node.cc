#include "dataplane/embedded/embedded_node.h"

#include <pthread.h>
#include <rte_lcore.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <mutex>
#include <utility>

#include "consensus/lcore/consensus_threads.h"
#include "dataplane/client/embedding.h"
#include "dataplane/client/signals_blocked.h"
#include "dataplane/loop/loop_loan.h"
#include "dataplane/loop/send_series.h"
#include "dataplane/system/affinity.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/loop_clock.h"

namespace ringroad {
namespace {

class alignas(kCacheLineBytes) Borrower final : public client::EmbeddedHooks {
 public:
  // Never freed: contexts may outlive the node, and threads may outlive main().
  static Borrower& of(std::size_t lane) {
    static auto* all = new std::array<Borrower, kLanesMax>;
    return (*all)[lane % kLanesMax];
  }
  EmbeddedHooks* of_lane(std::uint32_t lane) override { return &of(lane); }

  // On the loop's thread, before it runs.
  void install(Loop& loop) {
    loop_ = &loop;
    lcore_ = rte_lcore_id();
    loop.lend_through(loan_);
  }

  bool poll() override {
    series().end();
    bool was_busy = false;
    return try_pass(was_busy) && was_busy;
  }
  void poll_after_send(std::uint64_t bytes) override {
    SendSeries& sends = series();
    const Nanos now = loop_clock_now();
    if (sends.may_gather(bytes, now) && loan_.defer_pass()) return;
    if (bool was_busy = false; try_pass(was_busy)) return sends.on_pass(now, loop_clock_now());
    loan_.defer_pass();  // another thread's pass may have begun before this send
  }
  void release() override { loan_.release(); }

 private:
  // The calling thread's. A call for another io lcore ends it.
  SendSeries& series() const {
    thread_local SendSeries of_thread;
    thread_local const Borrower* latest = nullptr;
    if (std::exchange(latest, this) != this) of_thread.end();
    return of_thread;
  }

  // Returns whether a pass ran.
  bool try_pass(bool& was_busy) {
    return loan_.try_pass(
        [&] {
          // With the loop comes its lcore's cache of mbufs, and its drivers' timers.
          unsigned& lcore = RTE_PER_LCORE(_lcore_id);
          const unsigned own = std::exchange(lcore, lcore_);
          was_busy = loop_->pass();
          lcore = own;
        },
        [this] { loop_->wake(); });
  }

  LoopLoan loan_;
  Loop* loop_ = nullptr;  // valid while the loan is open
  unsigned lcore_ = 0;
};

// The process's node, from its start until it begins to stop.
struct RunningNode {
  std::mutex mutex;
  Runtime* runtime = nullptr;
  const pid_t owner = ::getpid();

  // Never freed, so that the destructor of a static object may stop the node.
  static RunningNode& get() {
    static auto* one = new RunningNode;
    return *one;
  }
  void set(Runtime* to) {
    const std::scoped_lock lock{mutex};
    runtime = to;
  }
};

// Waits for a whole pass of each loop, which sends what the program's last calls have gathered.
void await_pass_before_exit() {
  RunningNode& node = RunningNode::get();
  if (::getpid() != node.owner) return;  // a forked child has no loops
  const std::scoped_lock lock{node.mutex};
  if (node.runtime == nullptr) return;
  Lanes& lanes = node.runtime->lanes();
  // Lane 0 comes last, because the others may pass messages to it.
  for (std::size_t lane = lanes.count(); lane-- > 0;) {
    // A call runs at the start of a pass, so the second one shows that the first pass has ended.
    for (int call = 0; call < 2; ++call) {
      if (!lanes.lane(lane).loop().call([] {}, milliseconds(500))) return;
    }
  }
}

void wait_until(const std::function<bool()>& is_done, Nanos timeout) {
  const Nanos end = monotonic_now() + timeout;
  while (!is_done() && monotonic_now() < end) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<EmbeddedNode>> EmbeddedNode::start(const NodeConfig& config, Log log,
                                                                  bool is_held) {
  static std::atomic_flag was_called;
  if (was_called.test_and_set()) {
    return absl::AbortedError("DPDK starts only once in a process; fix: start the program again");
  }
  std::unique_ptr<EmbeddedNode> node(new EmbeddedNode(std::move(log)));
  std::future<absl::Status> started = node->started_.get_future();
  {
    const client::SignalsBlocked blocked;
    node->thread_ = std::thread([self = node.get(), config, is_held] {
      pthread_setname_np(pthread_self(), "rr-io-0");
      if (const absl::Status status = self->run(config, is_held); !status.ok()) {
        self->started_.set_value(status);
      }
    });
  }
  if (absl::Status status = started.get(); !status.ok()) return status;
  RunningNode::get().set(node->runtime_);
  (void)std::atexit(await_pass_before_exit);
  return node;
}

EmbeddedNode::~EmbeddedNode() {
  RunningNode::get().set(nullptr);
  stopping_.set_value();
  if (thread_.joinable()) thread_.join();
}

// An error means that the node did not start.
absl::Status EmbeddedNode::run(const NodeConfig& config, bool is_held) {
  const auto runtime =
      Runtime::create(config, {.on_event = [this](const std::string& text) { log(text); }});
  if (!runtime.ok()) return runtime.status();
  runtime_ = runtime->get();
  const auto consensus = consensus::ConsensusThreads::start(config, *runtime_);
  if (!consensus.ok()) return consensus.status();
  if (is_held) runtime_->loop().remove(runtime_->node());
  ringroad_private_embed(&Borrower::of(0));
  const std::jthread supervisor([this, &consensus] { supervise(consensus->get()); });
  started_.set_value(absl::OkStatus());
  runtime_->run([](std::size_t lane, Loop& loop) { Borrower::of(lane).install(loop); });
  return absl::OkStatus();
}

void EmbeddedNode::supervise(consensus::ConsensusThreads* consensus) {
  run_on(runtime_->plan().cpus.other_cpus);
  const std::future<void> stopping = stopping_.get_future();
  if (consensus != nullptr) {
    do {
      for (const auto& event : consensus->take_events()) log(event.text);
    } while (stopping.wait_for(std::chrono::seconds(1)) == std::future_status::timeout);
    wait_until(
        [consensus] { return consensus->hand_over(consensus::ConsensusThreads::Stop::kPlain); },
        seconds(1));
  }
  stopping.wait();
  wait_until([this] { return runtime_->finish_messages(); }, milliseconds(500));
  runtime_->stop();
}

void EmbeddedNode::log(const std::string& text) {
  const std::scoped_lock lock{log_mutex_};
  log_(text);
}

}  // namespace ringroad

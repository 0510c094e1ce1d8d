// slow_receivers: what a halted and a slow program cost the others of their node. One program sends
// to 16 on another node, in turn. One of these never reads, and one takes 20 ms for each message.
// On a second pair of nodes those two are bound, and get nothing: that is the baseline.
//
// Prints the messages a second that the other 14 get, and their p99 from sending to reading. One
// thread plays all programs, each by an attachment of its own. It keeps as many messages under way
// to the 14 in either case. The pairs take turns, since a machine's speed changes by more than the
// difference within a second. The other pair's process is halted meanwhile: it shares the CPU.
// After a failure the caller has to continue it.
#include <array>
#include <climits>
#include <csignal>
#include <cstring>
#include <vector>

#include "dataplane/base/histogram.h"
#include "dataplane/base/prng.h"
#include "dataplane/system/command_line.h"
#include "perf/dataplane_child.h"

namespace {

using namespace ringroad;

constexpr std::uint32_t kReceivers = 16, kHalted = 0, kSlow = 1, kFirstHealthy = 2;
constexpr std::uint32_t kBurstMax = 16;
constexpr std::size_t kUnderWayBytes = 16 * 1024;  // to each; at least one message
constexpr Nanos kSlowPause = milliseconds(20), kTurn = milliseconds(100),
                kWakingUp = milliseconds(10);

struct Stamp {
  Nanos sent_at;
  std::uint64_t number;
};

struct Receiver {
  dist_net_context_t* context = nullptr;
  std::uint64_t sent = 0, received = 0;
};

class Programs {
 public:
  Programs(const std::string& from, const std::string& to, std::size_t size, bool is_healthy)
      : sender_(perf::attach(from)),
        size_(size),
        burst_(std::clamp<std::size_t>(kUnderWayBytes / size, 1, kBurstMax)),
        is_healthy_(is_healthy),
        payloads_(size * kBurstMax) {
    for (std::uint32_t type = 0; type < kReceivers; ++type) {
      receivers_[type].context = perf::attach(to);
      if (dist_net_bind(receivers_[type].context, type, DIST_NET_BIND_EXCLUSIVE) !=
          DIST_NET_SUCCESS) {
        perf::fail_call("bind");
      }
    }
    dist_net_node_info_t info{};
    (void)dist_net_get_node_info(receivers_[0].context, &info);
    node_ = info.node_id;
  }

  void take_turn() {
    counts_ = false;
    run(kWakingUp);
    counts_ = true;
    slow_count_ -= receivers_[kSlow].received;
    const Nanos begun = monotonic_now();
    run(kTurn);
    took_ = took_ + (monotonic_now() - begun);
    slow_count_ += receivers_[kSlow].received;
  }
  // The halted one has all that it takes, and so has the sender for it.
  bool is_steady() const { return is_healthy_ ? latencies_.count() > 0 : is_refused_; }
  void begin_to_count() {
    latencies_ = {};
    took_ = {};
    slow_count_ = 0;
  }
  double rate() const { return per_second(latencies_.count()); }
  double slow_rate() const { return per_second(slow_count_); }
  double p99_ns() const { return static_cast<double>(latencies_.quantile(0.99)); }

 private:
  double per_second(std::uint64_t count) const {
    return static_cast<double>(count) * 1e9 / static_cast<double>(took_.count);
  }
  // Sends for so long, and then reads what is still under way.
  void run(Nanos span) {
    for (const Nanos end = monotonic_now() + span; monotonic_now() < end;) pass();
    const Nanos ended = monotonic_now();
    for (std::uint32_t type = kFirstHealthy; type < kReceivers; ++type) {
      while (receivers_[type].received < receivers_[type].sent) {
        if (perf::seconds_since(ended) > 10) std::exit(perf::fail("a message does not arrive"));
        read(type, kBurstMax);
      }
    }
  }
  void pass() {
    const Nanos now = monotonic_now();
    for (std::uint32_t type = kFirstHealthy; type < kReceivers; ++type) {
      if (receivers_[type].sent == receivers_[type].received) send(type, now);
      read(type, kBurstMax);
    }
    if (is_healthy_ || now < next_try_) return;
    // As a sender that is refused tries again.
    next_try_ = now + milliseconds(1);
    is_refused_ =
        !send(kHalted, now) && dist_net_error_details().reason == DIST_NET_REASON_RECEIVER;
    send(kSlow, now);
    if (now < next_slow_) return;
    next_slow_ = now + kSlowPause;
    read(kSlow, 1);
  }
  bool send(std::uint32_t type, Nanos now) {
    Receiver& to = receivers_[type];
    std::array<dist_net_outgoing_t, kBurstMax> out{};
    // Bursts that all fill whole frames would stay in step with them, and their blocks in order.
    // Any other message ends that, also one for a receiver that reads.
    const std::size_t count = burst_ - prng_.below((burst_ + 1) / 2);
    for (std::size_t i = 0; i < count; ++i) {
      const Stamp stamp{now, to.sent + i};
      std::memcpy(&payloads_[i * size_], &stamp, sizeof stamp);
      out[i].node = node_;
      out[i].type = type;
      out[i].priority = DIST_NET_PRIORITY_NORMAL;
      out[i].payload = &payloads_[i * size_];
      out[i].size = size_;
    }
    const std::uint32_t sent =
        dist_net_send(sender_, out.data(), static_cast<std::uint32_t>(count));
    to.sent += sent;
    return sent > 0;
  }
  void read(std::uint32_t type, std::uint32_t most) {
    Receiver& receiver = receivers_[type];
    std::array<dist_net_message_t, kBurstMax> in;
    const std::int32_t count = dist_net_receive(receiver.context, in.data(), most);
    if (count < 0) perf::fail_call("receive");
    if (count == 0) return;
    const Nanos now = monotonic_now();
    for (std::int32_t i = 0; i < count; ++i) {
      Stamp stamp{};
      std::memcpy(&stamp, in[i].payload, sizeof stamp);
      if (stamp.number != receiver.received++) std::exit(perf::fail("a message is out of order"));
      if (type != kSlow && counts_)
        latencies_.record(static_cast<std::uint64_t>((now - stamp.sent_at).count));
    }
    dist_net_release(receiver.context, in.data(), static_cast<std::uint32_t>(count));
  }

  dist_net_context_t* const sender_;
  const std::size_t size_, burst_;
  const bool is_healthy_;
  std::vector<std::byte> payloads_;
  std::array<Receiver, kReceivers> receivers_{};
  Prng prng_{1};
  raft_node_id_t node_ = 0;
  Nanos next_try_{}, next_slow_{};
  bool is_refused_ = false, counts_ = false;
  LogLinearHistogram<7, 40> latencies_;  // of the 14, in ns
  Nanos took_{};
  std::uint64_t slow_count_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> from, to;
  std::vector<pid_t> pids;
  std::size_t size = 64;
  double run_seconds = 1;
  args::App app{"What 14 programs get beside a halted and a slow one"};
  app.add_option("--from", from, "sockets of the senders' nodes; the baseline's last")
      ->expected(2)
      ->required();
  app.add_option("--to", to, "sockets of the receivers' nodes")->expected(2)->required();
  app.add_option("--pids", pids, "of the processes that run the pairs")
      ->expected(2)
      ->required()
      ->check(args::range(1, INT_MAX));
  app.add_option("--size", size, "message bytes")
      ->check(args::range(sizeof(Stamp), std::size_t{1} << 24))
      ->capture_default_str();
  app.add_option("--seconds", run_seconds, "how long each pair runs")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  Programs ours(from[0], to[0], size, false), baseline(from[1], to[1], size, true);
  const auto take_turns = [&] {
    ::kill(pids[1], SIGSTOP);
    ours.take_turn();
    ::kill(pids[0], SIGSTOP);
    ::kill(pids[1], SIGCONT);
    baseline.take_turn();
    ::kill(pids[0], SIGCONT);
  };
  const Nanos begun = monotonic_now();
  while (!ours.is_steady() || !baseline.is_steady() || perf::seconds_since(begun) < 1) {
    if (perf::seconds_since(begun) > 30) return perf::fail("no link, or nobody is refused");
    take_turns();
  }
  ours.begin_to_count();
  baseline.begin_to_count();
  const Nanos counted = monotonic_now();
  while (perf::seconds_since(counted) < 2 * run_seconds) take_turns();
  perf::print_result({{"value", ours.rate()},
                      {"p99_ns", ours.p99_ns()},
                      {"slow_per_s", ours.slow_rate()},
                      {"baseline_value", baseline.rate()},
                      {"baseline_p99_ns", baseline.p99_ns()}});
  return 0;
}

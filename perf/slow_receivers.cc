// slow_receivers: what a halted and a slow program cost the others of their node. One program sends
// to 16 on another node, in turn. One of these never reads, and one takes 20 ms for each message.
// With --healthy those two are bound, and get nothing: that is the baseline.
//
// Prints the messages a second that the other 14 get, and their p99 from sending to reading. One
// thread plays all programs, each by an attachment of its own. It keeps as many messages under way
// to the 14 in either case.
#include <CLI/CLI.hpp>
#include <array>
#include <cstring>
#include <vector>

#include "dataplane/base/histogram.h"
#include "perf/dataplane_child.h"

namespace {

using namespace ringroad;

constexpr std::uint32_t kReceivers = 16, kHalted = 0, kSlow = 1, kFirstHealthy = 2;
constexpr std::uint32_t kBurstMax = 16;
constexpr std::size_t kUnderWayBytes = 16 * 1024;  // to each; at least one message
constexpr Nanos kSlowPause = milliseconds(20);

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
  // The halted one has all that it takes, and so has the sender for it.
  bool is_steady() const { return is_healthy_ ? latencies.count() > 0 : is_refused_; }
  std::uint64_t slow_messages() const { return receivers_[kSlow].received; }

  LogLinearHistogram<7, 40> latencies;  // of the 14, in ns

 private:
  bool send(std::uint32_t type, Nanos now) {
    Receiver& to = receivers_[type];
    std::array<dist_net_outgoing_t, kBurstMax> out{};
    for (std::size_t i = 0; i < burst_; ++i) {
      const Stamp stamp{now, to.sent + i};
      std::memcpy(&payloads_[i * size_], &stamp, sizeof stamp);
      out[i].node = node_;
      out[i].type = type;
      out[i].priority = DIST_NET_PRIORITY_NORMAL;
      out[i].payload = &payloads_[i * size_];
      out[i].size = size_;
    }
    const std::uint32_t sent =
        dist_net_send(sender_, out.data(), static_cast<std::uint32_t>(burst_));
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
      if (type != kSlow) latencies.record(static_cast<std::uint64_t>((now - stamp.sent_at).count));
    }
    dist_net_release(receiver.context, in.data(), static_cast<std::uint32_t>(count));
  }

  dist_net_context_t* const sender_;
  const std::size_t size_, burst_;
  const bool is_healthy_;
  std::vector<std::byte> payloads_;
  std::array<Receiver, kReceivers> receivers_{};
  raft_node_id_t node_ = 0;
  Nanos next_try_{}, next_slow_{};
  bool is_refused_ = false;
};

}  // namespace

int main(int argc, char** argv) {
  std::string from, to;
  std::size_t size = 64;
  double run_seconds = 1;
  bool is_healthy = false;
  CLI::App app{"What 14 programs get beside a halted and a slow one"};
  app.add_option("--from", from, "the socket of the sender's node")->required();
  app.add_option("--to", to, "the socket of the receivers' node")->required();
  app.add_option("--size", size, "message bytes")
      ->check(CLI::Range(sizeof(Stamp), std::size_t{1} << 24))
      ->capture_default_str();
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  app.add_flag("--healthy", is_healthy, "the baseline: only the 14 get messages");
  CLI11_PARSE(app, argc, argv);

  Programs programs(from, to, size, is_healthy);
  const Nanos begun = monotonic_now();
  while (!programs.is_steady() || perf::seconds_since(begun) < 0.5) {
    if (perf::seconds_since(begun) > 30) return perf::fail("no link, or nobody is refused");
    programs.pass();
  }
  programs.latencies = {};
  const std::uint64_t slow_before = programs.slow_messages();
  const double took = perf::run_for(run_seconds, [&] { programs.pass(); });
  perf::print_result(
      {{"value", static_cast<double>(programs.latencies.count()) / took},
       {"p99_ns", static_cast<double>(programs.latencies.quantile(0.99))},
       {"slow_per_s", static_cast<double>(programs.slow_messages() - slow_before) / took}});
  return 0;
}

// The limits on what waits in the kernel, against a simulated interface.
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>

#include "drivers/udp/backlog.h"

namespace ringroad::udp_port {
namespace {

// Peers that always have frames to send, and interfaces with a FIFO each.
class BusyHost {
 public:
  static constexpr std::uint64_t kFrameBytes = 1'472;

  struct Interface {
    std::uint64_t megabits = 0;       // 0: nothing leaves
    std::uint64_t foreign_bytes = 0;  // that another socket keeps in the FIFO
    bool reports = true;
  };
  struct Result {
    double megabits = 0;
    Nanos wait;  // in the FIFO, on average
  };

  // Peer n uses interface routes[n]. The loop runs once in `pass`.
  BusyHost(std::vector<Interface> all, const std::vector<std::size_t>& routes, Nanos pass = kStep)
      : interfaces(std::move(all)), fifos_(interfaces.size()), pass_(pass) {
    for (const std::size_t route : routes) flows_.push_back({.route = route});
    backlog_->on_socket_bytes(kWindowBytes, now_);
  }

  // The results of all peers in the next `time`.
  std::vector<Result> run(Nanos time) {
    for (Flow& flow : flows_)
      flow = {.route = flow.route, .queued = flow.queued, .window = flow.window};
    for (const Nanos end = now_ + time; now_ < end; now_ = now_ + kStep) {
      for (std::size_t i = 0; i < fifos_.size(); ++i) transmit(interfaces[i], fifos_[i]);
      if (now_.count % pass_.count == 0) run_pass();
    }
    std::vector<Result> results;
    results.reserve(flows_.size());
    for (const Flow& flow : flows_) {
      results.push_back({static_cast<double>(flow.left) * 8'000 / static_cast<double>(time.count),
                         flow.waits / std::max<std::int64_t>(flow.sends, 1)});
    }
    return results;
  }

  std::vector<Interface> interfaces;
  std::uint64_t window_bytes_max = kWindowBytes;

 private:
  static constexpr Nanos kStep = microseconds(50);
  static constexpr std::uint64_t kWindowBytes = 4 << 20, kForeignSendBytes = 16'384;

  struct Flow {
    std::size_t route = 0;
    std::uint64_t queued = 0, window = 10 * kFrameBytes, left = 0;
    std::int64_t sends = 0;
    Nanos waits{};
  };
  struct Send {
    Flow* flow = nullptr;  // null: of the other socket
    std::uint64_t bytes = 0;
    Nanos time;
    std::optional<std::uint32_t> mark;
  };
  struct Fifo {
    std::deque<Send> sends;
    std::uint64_t credit_bits = 0, foreign_bytes = 0;
  };

  void transmit(const Interface& interface, Fifo& fifo) {
    for (; fifo.foreign_bytes < interface.foreign_bytes; fifo.foreign_bytes += kForeignSendBytes) {
      fifo.sends.push_back({nullptr, kForeignSendBytes, now_, std::nullopt});
    }
    fifo.credit_bits += interface.megabits * static_cast<std::uint64_t>(kStep.count / 1'000);
    while (!fifo.sends.empty() && fifo.sends.front().bytes * 8 <= fifo.credit_bits) {
      const Send send = fifo.sends.front();
      fifo.sends.pop_front();
      fifo.credit_bits -= send.bytes * 8;
      if (send.flow == nullptr) {
        fifo.foreign_bytes -= send.bytes;
        continue;
      }
      send.flow->queued -= send.bytes;
      send.flow->window = std::min(kWindowBytes, send.flow->window + send.bytes);
      send.flow->left += send.bytes;
      send.flow->waits = send.flow->waits + (now_ - send.time);
      ++send.flow->sends;
      if (send.mark && interface.reports) reports_.push_back(*send.mark);
    }
    if (fifo.sends.empty()) fifo.credit_bits = 0;
  }

  // Each peer sends until it is held, or its congestion window is full.
  void run_pass() {
    for (const std::uint32_t id : std::exchange(reports_, {})) backlog_->on_report(id, now_);
    for (std::size_t i = 0; i < flows_.size(); ++i) {
      Flow& flow = flows_[i];
      const IpEndpoint to{Ipv4Address{static_cast<std::uint32_t>(i + 1)}, 1};
      while (flow.queued < std::min(flow.window, window_bytes_max)) {
        const std::uint64_t frames =
            std::min<std::size_t>(backlog_->room(to, kFrameBytes, now_), 44);
        if (frames == 0) break;
        Send send{&flow, frames * kFrameBytes, now_, std::nullopt};
        if (backlog_->wants_mark(to, send.bytes, now_)) send.mark = next_mark_++;
        backlog_->on_sent(to, send.bytes, send.mark.has_value(), now_);
        flow.queued += send.bytes;
        fifos_[flow.route].sends.push_back(send);
      }
    }
  }

  const std::unique_ptr<Backlog> backlog_ = std::make_unique<Backlog>();
  std::vector<Fifo> fifos_;
  std::vector<Flow> flows_;
  std::vector<std::uint32_t> reports_;
  const Nanos pass_;
  Nanos now_ = seconds(1);
  std::uint32_t next_mark_ = 0;
};

class UdpBacklog : public testing::TestWithParam<std::uint64_t> {
 protected:
  static std::vector<BusyHost::Result> settle(BusyHost& host) {
    host.run(seconds(3));
    return host.run(seconds(2));
  }
  // 2 ms, and two frames for each peer.
  static void expect_short_wait(const BusyHost::Result& result, std::uint64_t peers = 1) {
    EXPECT_LT(result.wait.count / 1'000,
              2'000 + 2 * peers * BusyHost::kFrameBytes * 8 / GetParam());
  }
  static double share(const BusyHost::Result& result) {
    return result.megabits / static_cast<double>(GetParam());
  }
};
INSTANTIATE_TEST_SUITE_P(Megabits, UdpBacklog, testing::Values(10, 50, 200, 1'000, 10'000));

TEST_P(UdpBacklog, AboutAMillisecondWaitsAndTheInterfaceIsBusy) {
  for (const std::size_t peers : {1, 2, 5}) {
    BusyHost host({{GetParam()}}, std::vector<std::size_t>(peers, 0));
    double sum = 0;
    for (const BusyHost::Result& result : settle(host)) {
      expect_short_wait(result, peers);
      EXPECT_GT(share(result), 0.25 / static_cast<double>(peers));
      sum += share(result);
    }
    EXPECT_GT(sum, 0.98) << peers;
  }
}

TEST_P(UdpBacklog, TheLimitFollowsAChangeOfTheRate) {
  for (const std::uint64_t before : {GetParam() / 10, GetParam() * 10}) {
    BusyHost host({{before}}, {0});
    settle(host);
    host.interfaces[0].megabits = GetParam();
    const BusyHost::Result result = settle(host)[0];
    expect_short_wait(result);
    EXPECT_GT(share(result), 0.98) << before;
  }
}

TEST_P(UdpBacklog, ASlowOrUnreachablePeerHoldsNoOther) {
  for (const std::uint64_t slow : {0, 1, 5}) {
    BusyHost host({{GetParam()}, {10}}, {0, 1});
    settle(host);
    host.interfaces[1].megabits = slow;
    const BusyHost::Result result = host.run(seconds(2))[0];
    expect_short_wait(result);
    EXPECT_GT(share(result), 0.98) << slow;
  }
}

TEST_P(UdpBacklog, ALoopThatRunsSeldomKeepsMostOfTheRate) {
  for (const Nanos pass : {microseconds(500), milliseconds(1), milliseconds(3)}) {
    BusyHost host({{GetParam()}}, {0}, pass);
    host.run(seconds(5));
    EXPECT_GT(share(settle(host)[0]), 0.85) << pass.count;
  }
}

TEST_P(UdpBacklog, AnotherSocketsLongQueueLeavesAShare) {
  for (const std::uint64_t foreign_ms : {2, 5, 20}) {
    BusyHost host({{GetParam(), std::min<std::uint64_t>(GetParam() * 125 * foreign_ms, 2 << 20)}},
                  {0});
    EXPECT_GT(share(settle(host)[0]), 0.2) << foreign_ms;
    host.interfaces[0].foreign_bytes = 0;
    expect_short_wait(settle(host)[0]);
  }
}

TEST_P(UdpBacklog, AFloorAboveTheCongestionWindowIsForgotten) {
  BusyHost host({{10'000, 2 << 20}}, {0});
  settle(host);
  host.interfaces[0] = {GetParam()};
  host.window_bytes_max = GetParam() * 125 * 20;  // 20 ms
  host.run(seconds(4));                           // the FIFO drains
  expect_short_wait(settle(host)[0]);
}

TEST_P(UdpBacklog, AnInterfaceWithoutReportsHasItsFullRate) {
  for (const bool had_reports : {false, true}) {
    BusyHost host({{GetParam(), 0, had_reports}}, {0});
    host.run(seconds(1));
    host.interfaces[0].reports = false;
    EXPECT_GT(share(settle(host)[0]), 0.98) << had_reports;
  }
}

}  // namespace
}  // namespace ringroad::udp_port

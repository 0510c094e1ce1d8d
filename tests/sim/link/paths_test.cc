// A link with a node's default settings on real networks: long, lossy, reordering, behind shallow
// buffers and tunnels, and changing under load. RINGROAD_SEEDS says how many random paths.
#include <gtest/gtest.h>

#include "tests/sim/link/route.h"
#include "tests/sim/link/shared_wire.h"
#include "tests/sim/seed_range.h"

namespace ringroad::sim {
namespace {

// Senders on ports of 100 Gb/s that have as much unresolved as a node lets its programs have.
class Transfer {
 public:
  Transfer(PortKind port, const Route& route, std::size_t links = 1, std::uint64_t seed = 1)
      : wire({.seed = seed,
              .links = links,
              .link = default_link(port),
              .latency = route.round_trip / 2,
              .bits_per_second = route.megabits * 1'000'000,
              .port_bits_per_second = 100'000'000'000,
              .heeds_limits = true}),
        links_(links) {
    reroute(route);
  }

  void reroute(const Route& route) {
    route_ = route;
    wire.reroute(route.round_trip / 2, route.megabits * 1'000'000, route.buffer);
    wire.faults() = route.faults;
  }
  void start(std::uint32_t message_bytes = 16 * 1024) {
    wire.stream_all({&message_bytes, 1}, route_.round_trip);
  }
  // A round is a round trip, or the time of 50 frames if that is longer.
  Nanos rounds(int count) const { return std::max(route_.round_trip, route_.time_of(50)) * count; }
  void run(int count) { wire.run(rounds(count)); }

  struct Result {
    double used;  // delivered payload, over what the path carries besides the headers
    double lost;  // of the frames
  };
  Result measure(int count) {
    constexpr double kPayloadShare = 0.9;
    const double sent = sum(&LinkStatistics::frames_sent), lost = sum(&LinkStatistics::frames_lost);
    wire.begin_count();
    run(count);
    double bytes = 0;
    for (std::size_t i = 0; i < links_; ++i) bytes += static_cast<double>(wire.received_bytes(i));
    return {
        bytes / route_.bytes_in(rounds(count)) / kPayloadShare,
        (sum(&LinkStatistics::frames_lost) - lost) / (sum(&LinkStatistics::frames_sent) - sent)};
  }

  SharedWire wire;

 private:
  double sum(std::uint64_t LinkStatistics::* counter) const {
    std::uint64_t all = 0;
    for (std::size_t i = 0; i < links_; ++i) all += wire.sent(i).*counter;
    return static_cast<double>(all);
  }

  Route route_{};
  std::size_t links_;
};

void expect_filled(const Route& route, double lost_max, std::uint32_t message_bytes = 16 * 1024,
                   std::size_t links = 1) {
  for (const PortKind port : kNetworkPorts) {
    SCOPED_TRACE(testing::Message() << row_of(port).name << ", " << route << ", " << message_bytes);
    Transfer transfer(port, route, links);
    transfer.start(message_bytes);
    transfer.run(25);
    const auto [used, lost] = transfer.measure(40);
    EXPECT_GE(used, 0.9);
    EXPECT_LE(lost, lost_max);
    EXPECT_EQ(transfer.wire.sender(0).path_frame_bytes(), kEthernetFrame);
    EXPECT_EQ(transfer.wire.received(0).held_frames_full, 0u) << "it keeps what it granted";
  }
}

TEST(Paths, LongFastOnesAreFilled) {
  for (const std::uint32_t message_bytes : {1'024u, 16'384u}) {
    expect_filled({milliseconds(1), 25'000}, 0.001, message_bytes);
    expect_filled({milliseconds(30), 1'000}, 0.001, message_bytes);
  }
  expect_filled({milliseconds(150), 150}, 0.01);
}

// On a short path, what senders may have unresolved doubles every 5 ms.
TEST(Paths, AHundredGigabitsAreFilledWithinThirtyMilliseconds) {
  for (const PortKind port : kNetworkPorts) {
    Transfer transfer(port, {microseconds(200), 100'000});
    transfer.start();
    transfer.wire.run(milliseconds(30));
    EXPECT_GE(transfer.measure(40).used, 0.9) << row_of(port).name;
  }
}

TEST(Paths, AShallowBufferCostsLittleRateAndFewFrames) {
  for (const std::size_t links : {1u, 4u}) {
    expect_filled({milliseconds(2), 1'000, microseconds(200)}, 0.03, 16'384, links);
    expect_filled({milliseconds(30), 100, milliseconds(3)}, 0.03, 16'384, links);
    expect_filled({milliseconds(80), 50, milliseconds(10)}, 0.03, 16'384, links);
  }
}

TEST(Paths, RandomLossCostsAboutItself) {
  for (const std::uint32_t ppm : {1'000u, 10'000u}) {
    for (const int ms : {1, 20, 80, 150})
      expect_filled({milliseconds(ms), 50, milliseconds(ms + 5), {.loss_ppm = ppm}}, 0.02);
  }
}

TEST(Paths, LateFramesAreNotSentAgain) {
  const PathFaults late{.reorder_ppm = 10'000, .reorder_delay_max = milliseconds(4)};
  for (const int ms : {5, 20, 80})
    expect_filled({milliseconds(ms), 50, milliseconds(ms * 2), late}, 0.002);
}

// An acknowledgement for each frame would take a tenth of the forward rate.
TEST(Paths, AThinReturnPathCostsLittleRate) {
  struct Case {
    Route route;
    std::uint64_t return_kilobits;
    Nanos return_buffer;
  };
  const Nanos buffer = milliseconds(30);
  const Case cases[] = {
      {{milliseconds(20), 50, buffer}, 2'500, milliseconds(100)},
      {{milliseconds(20), 50, buffer}, 1'000, milliseconds(100)},
      {{milliseconds(20), 50, buffer, {.loss_ppm = 10'000}}, 1'000, milliseconds(100)},
      {{milliseconds(20), 50, milliseconds(5)}, 1'000, milliseconds(100)},
      {{milliseconds(20), 30, buffer}, 500, milliseconds(20)},
      {{milliseconds(20), 30, buffer}, 300, milliseconds(200)},
      {{milliseconds(20), 5, buffer}, 250, milliseconds(200)},
      {{milliseconds(2), 50, buffer}, 1'000, milliseconds(100)},
      {{milliseconds(5), 500, buffer}, 5'000, milliseconds(50)},
      {{milliseconds(80), 50}, 500, milliseconds(200)}};
  for (const auto& [route, return_kilobits, return_buffer] : cases) {
    for (const PortKind port : {PortKind::kUdp, PortKind::kNic}) {
      for (const std::uint32_t message_bytes : {1'024u, 16'384u}) {
        Transfer transfer(port, route);
        transfer.wire.narrow_return(return_kilobits * 1'000, return_buffer);
        transfer.start(message_bytes);
        transfer.run(100);
        EXPECT_GE(transfer.measure(200).used, 0.8)
            << row_of(port).name << ", " << route << ", back " << return_kilobits << " kb/s, "
            << message_bytes;
      }
    }
  }
}

// The urgent messages are the only ones, so no frame follows theirs.
TEST(Paths, ALoneMessageIsAcknowledgedAtOnce) {
  Transfer transfer(PortKind::kUdp, {milliseconds(20), 50});
  transfer.wire.send_urgent(milliseconds(50));
  transfer.wire.run(seconds(5));
  EXPECT_GE(transfer.wire.received(0).messages_received, 99u);
  EXPECT_LE(transfer.wire.sent(0).smoothed_rtt.count, microseconds(20'500).count);
}

TEST(Paths, ADeepBufferStaysMostlyEmpty) {
  Transfer transfer(PortKind::kUdp, {milliseconds(10), 20, seconds(1)});
  transfer.start();
  transfer.wire.run(seconds(40));  // the minimum round trip expires several times
  EXPECT_GE(transfer.measure(400).used, 0.95);
  EXPECT_LE(transfer.wire.longest_queue(), milliseconds(50));
}

// The link's rate over that of a TCP flow which starts `lead` later, for 20 s after `warm_up`.
double share_next_to_tcp(const Route& route, Nanos lead, Nanos warm_up) {
  Transfer transfer(PortKind::kUdp, route);
  CubicFlow& tcp = transfer.wire.add_tcp(std::max(lead, Nanos{}));
  transfer.wire.run(std::max(Nanos{} - lead, Nanos{}));
  transfer.start();
  transfer.wire.run(std::max(lead, Nanos{}) + warm_up);
  tcp.received_bytes = 0;
  return transfer.wire.measure_rate(seconds(20)) * 20 / static_cast<double>(tcp.received_bytes);
}

// Against a flow that was there first, CUBIC needs many losses to get its share.
TEST(Paths, APathIsSharedWithCubic) {
  for (const int round_trip_ms : {20, 80}) {
    for (const int lead_ms : {-2'000, 300, 700, 1'500}) {
      SCOPED_TRACE(testing::Message() << round_trip_ms << " ms, ahead by " << lead_ms << " ms");
      // Which flow a full queue hits is chaotic: starts that are 40 ms apart give 1.0 and 2.0.
      std::array<double, 3> shares{};
      for (int i = 0; i < 3; ++i) {
        shares[i] =
            share_next_to_tcp({milliseconds(round_trip_ms), 50}, milliseconds(lead_ms + 20 * i),
                              seconds(lead_ms > 0 ? 4 : 40));
      }
      std::ranges::sort(shares);
      EXPECT_GE(shares[0], 0.5);
      EXPECT_LE(shares[1], 2);
      EXPECT_LE(shares[2], 2.5);
    }
  }
}

TEST(Paths, ALongerRouteIsFilledWithinFiveSeconds) {
  for (const PortKind port : kNetworkPorts) {
    for (const int before_us : {50, 2'000, 30'000, 50'000}) {
      Transfer transfer(port, {microseconds(before_us), 100, milliseconds(80)});
      transfer.start();
      transfer.run(30);
      transfer.reroute({milliseconds(80), 100});
      transfer.wire.run(seconds(5));
      EXPECT_GE(transfer.measure(60).used, 0.9) << row_of(port).name << ", " << before_us;
      transfer.wire.run(CongestionWindow::kSmallestLifetime);
      EXPECT_GE(transfer.wire.sent(0).smallest_rtt, milliseconds(80));
    }
  }
}

TEST(Paths, ATunnelThatAppearsIsFilledWithShorterFrames) {
  for (const std::uint32_t message_bytes : {2'000u, 16'384u, 65'536u}) {
    Route route{milliseconds(40), 50};
    Transfer transfer(PortKind::kUdp, route);
    transfer.start(message_bytes);
    transfer.run(30);
    route.faults.frame_bytes_max = kTunnelFrame;
    transfer.reroute(route);
    transfer.wire.run(seconds(3));
    EXPECT_GE(transfer.measure(40).used, 0.9) << message_bytes;
    EXPECT_EQ(transfer.wire.sent(0).sessions, 1u);
  }
}

TEST(Paths, NestedTunnelsBelowTheFirstFrameSizeAreFilled) {
  for (const std::uint32_t hop : {1'172u, 972u, 548u}) {
    for (const std::uint32_t message_bytes : {64u, 1'000u, 16'384u, 65'536u}) {
      SCOPED_TRACE(testing::Message() << hop << " " << message_bytes);
      Route route{milliseconds(40), 20};
      Transfer transfer(PortKind::kUdp, route);
      transfer.start(message_bytes);
      transfer.run(30);
      route.faults.frame_bytes_max = hop;
      transfer.reroute(route);
      transfer.wire.run(seconds(10));
      EXPECT_GE(transfer.measure(40).used, 0.8);
      EXPECT_EQ(transfer.wire.sent(0).sessions, 1u);
    }
  }
}

TEST(Paths, AMessageThatTakesLongInATunnelEndsNoSession) {
  constexpr std::uint32_t kLongestBytes = 16 << 20;
  LinkConfig link = default_link(PortKind::kUdp);
  link.message_bytes_max = kLongestBytes;
  link.held_frames_max = 1 << 17;
  SharedWire wire({.links = 1,
                   .link = link,
                   .latency = milliseconds(20),
                   .bits_per_second = 10'000'000,
                   .heeds_limits = true,
                   .queue_max = milliseconds(40),
                   .faults = {.loss_ppm = 10'000}});
  wire.stream(0, kLongestBytes);
  wire.run(seconds(1));
  wire.faults().frame_bytes_max = kTunnelFrame;
  wire.run(seconds(20));
  EXPECT_GE(wire.received_bytes(0), kLongestBytes);
  EXPECT_EQ(wire.sent(0).sessions, 1u);
}

TEST(Paths, LossesWhileIdleDoNotSlowTheNextTransfer) {
  Transfer transfer(PortKind::kUdp, {milliseconds(80), 50, milliseconds(80), {.loss_ppm = 30'000}});
  transfer.wire.send_urgent(milliseconds(50));
  transfer.wire.run(seconds(30));
  EXPECT_GT(transfer.wire.sent(0).messages_retransmitted, 5u);
  transfer.wire.faults() = {};
  transfer.start();
  (void)transfer.wire.measure_rate(milliseconds(1'500));
  EXPECT_GE(transfer.wire.received_bytes(0), 4u << 20);
}

TEST(Paths, AnUrgentMessageWaitsOnlyForThePathsQueue) {
  Transfer transfer(PortKind::kUdp, {milliseconds(80), 50, milliseconds(10)});
  transfer.wire.send_urgent(milliseconds(10));
  transfer.start();
  transfer.run(30);
  EXPECT_GE(transfer.measure(50).used, 0.9);
  EXPECT_LE(transfer.wire.urgent_time(75).count, milliseconds(51).count)
      << "others wait behind a lost one";
}

TEST(Paths, RandomOnesAreUsedWellBeforeAndAfterAChange) {
  const SeedRange seeds = seed_range(10);
  for (std::uint64_t seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
    Prng prng{seed};
    const PortKind port = kNetworkPorts[seed % std::size(kNetworkPorts)];
    const Route first = draw_route(prng);
    Transfer transfer(port, first, 1, seed);
    transfer.start();
    for (const Route& route : {first, draw_route(prng)}) {
      SCOPED_TRACE(testing::Message() << "seed " << seed << ", " << row_of(port).name << ": "
                                      << route << "; first " << first);
      transfer.reroute(route);
      // Frames on the old route arrive first, and timers follow it for a while.
      transfer.wire.run(std::min(first.round_trip + first.buffer, route.time_of(100'000)));
      Nanos left =
          (first.round_trip + first.buffer) * 30 + milliseconds(100) + transfer.rounds(300);
      for (int good = 0; good < 3 && left > Nanos{}; left = left - transfer.rounds(10))
        good = transfer.measure(10).used >= 0.7 ? good + 1 : 0;
      EXPECT_GT(left.count, 0) << "it did not recover in time";
      const auto [used, lost] = transfer.measure(100);
      EXPECT_GE(used, 0.7);
      // The window may overshoot once more, when the sender's backlog has grown.
      EXPECT_LE(lost <= 0.06 ? lost : transfer.measure(100).lost, 0.06);
      EXPECT_EQ(transfer.wire.sent(0).sessions, 1u);
    }
  }
}

}  // namespace
}  // namespace ringroad::sim

// Links that share a bottleneck: a wire of 10 Gb/s with a queue that takes all that comes. Virtual
// time, seeded. The figures in CongestionWindow are tuned here.
//
// The expected values. The window of a link is cut when the queue has stood for longer than 24 to
// 32 us, and the links see that up to a round trip and a step late: so the queue is below 60 us
// with four links. With 64, each has about one frame in flight, and 64 frames of 1,498 bytes on the
// wire take 77 us; the target for such windows is 64 us. After each cut the queue runs empty, and
// the wire may idle for a part of a round trip in some twenty: 2 to 4 % of the time.
#include <gtest/gtest.h>

#include <array>
#include <string>

#include "tests/sim/link/shared_wire.h"

namespace ringroad::sim {
namespace {

constexpr std::array<std::uint32_t, 1> kLongMessages{64 * 1024};

struct Group {
  std::size_t links;
  double tolerance;  // of a link's share
  Nanos warm_up;     // to empty the queue of the first frames, and to settle
};
// A window of one frame can't be cut by a tenth, and 20 ms bring each of 64 links 260 frames.
constexpr Group kGroups[] = {{4, 0.2, milliseconds(10)},
#ifndef RINGROAD_SLOW_BUILD
                             {64, 0.4, milliseconds(30)}
#endif
};
constexpr Nanos kMeasured = milliseconds(20);

SharedWireOptions options_of(const Group& group) {
  SharedWireOptions options;
  options.seed = 11;
  options.links = group.links;
  options.link.queue_messages_max = options.link.window_messages = 512;
  return options;
}

void measure(SharedWire& wire, const Group& group) {
  wire.run(group.warm_up);
  wire.begin_count();
  wire.run(kMeasured);
}

void expect_shared(const SharedWire& wire, const Group& group, const std::string& name) {
  const auto [least, most] = wire.shares();
  EXPECT_GE(least, 1 - group.tolerance) << name;
  EXPECT_LE(most, 1 + group.tolerance) << name;
  EXPECT_GE(wire.busy(), 0.9) << name;
  EXPECT_LT(wire.longest_queue().count, microseconds(200).count) << name;
}

std::uint64_t received_bytes(const SharedWire& wire, const Group& group) {
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < group.links; ++i) bytes += wire.received_bytes(i);
  return bytes;
}

TEST(Bottleneck, EachLinkGetsItsShareOfABusyWireWithAShortQueue) {
  for (const Group& group : kGroups) {
    for (const Nanos latency : {microseconds(10), microseconds(50)}) {
      SharedWireOptions options = options_of(group);
      options.latency = latency;
      SharedWire wire(options);
      wire.stream_all(kLongMessages, milliseconds(1));
      measure(wire, group);
      expect_shared(
          wire, group,
          std::to_string(group.links) + " links, " + std::to_string(latency.count / 1'000) + " us");
    }
  }
}

// A node's port may be full of other links' frames. Then the node says how long each may have
// waited.
TEST(Bottleneck, IsSharedByNodesWhosePortsAreNeverEmpty) {
  SharedWireOptions options = options_of(kGroups[0]);
  options.has_busy_ports = true;
  SharedWire wire(options);
  wire.stream_all(kLongMessages, milliseconds(1));
  measure(wire, kGroups[0]);
  expect_shared(wire, kGroups[0], "busy ports");
}

// As links through kernel sockets, which cannot judge by round trips.
TEST(Bottleneck, LinksThatBackOffOnLossShareAShortQueueAndLoseLittle) {
  for (const bool backs_off : {true, false}) {
    SharedWireOptions options = options_of(kGroups[0]);
    options.link.features &= ~kFeatureWaits;
    options.link.backs_off_on_loss = backs_off;
    options.queue_max = microseconds(100);
    SharedWire wire(options);
    wire.stream_all(kLongMessages, milliseconds(1));
    measure(wire, kGroups[0]);
    std::uint64_t lost = 0, sent = 0;
    for (std::size_t i = 0; i < options.links; ++i) {
      lost += wire.sent(i).frames_lost;
      sent += wire.sent(i).frames_sent;
    }
    EXPECT_EQ(lost * 30 < sent, backs_off) << lost << " of " << sent;
    if (backs_off) expect_shared(wire, {.tolerance = 0.4}, "by loss");
  }
}

TEST(Bottleneck, LongFramesAreSharedLikewise) {
  SharedWireOptions options = options_of(kGroups[0]);
  options.link.frame_bytes_max = 8'972;
  SharedWire wire(options);
  wire.stream_all(kLongMessages, milliseconds(1));
  measure(wire, kGroups[0]);
  expect_shared(wire, kGroups[0], "frames of 8,972 bytes");
}

// Frames are full of short messages, too. One of 1,024 bytes leaves a quarter of its frame empty:
// so it is not among 64 links, whose windows are about a frame.
TEST(Bottleneck, MessageSizeMakesNoDifferenceToTheShare) {
  constexpr std::array<std::uint32_t, 4> kSizes[] = {{256, 1'024, 16 * 1024, 64 * 1024},
                                                     {256, 64, 16 * 1024, 64 * 1024}};
  for (std::size_t i = 0; i < std::size(kGroups); ++i) {
    SharedWire wire(options_of(kGroups[i]));
    wire.stream_all(kSizes[i], milliseconds(1));
    measure(wire, kGroups[i]);
    expect_shared(wire, kGroups[i], std::to_string(kGroups[i].links) + " links");
  }
}

TEST(Bottleneck, ALinkThatComesLateGetsItsShare) {
  SharedWire wire(options_of(kGroups[0]));
  wire.stream_all(kLongMessages, milliseconds(1));
  wire.stream(3, kLongMessages[0], milliseconds(10));
  wire.run(milliseconds(10));
  measure(wire, kGroups[0]);
  expect_shared(wire, kGroups[0], "the last one 10 ms late");
}

// Each frame that a fault takes from the wire costs about itself.
TEST(Bottleneck, LossAndReorderingWithoutDelayCostLittle) {
  for (const Group& group : kGroups) {
    const auto bytes = [&](std::uint32_t loss_ppm, std::uint32_t reorder_ppm) {
      SharedWire wire(options_of(group));
      wire.faults().loss_ppm = loss_ppm;
      wire.faults().reorder_ppm = reorder_ppm;
      wire.stream_all(kLongMessages, milliseconds(1));
      measure(wire, group);
      return static_cast<double>(received_bytes(wire, group));
    };
    const double whole = bytes(0, 0);
    EXPECT_GE(bytes(5'000, 0), 0.9 * whole) << group.links << " links, one frame in 200 lost";
    EXPECT_GE(bytes(0, 10'000), 0.85 * whole) << group.links << " links, one in 100 late";
  }
}

// The first path's queue is in the sender's port, at most 20 us and a frame long. On the second it
// is in the network, and a message waits for it: up to 60 us beside 50.
TEST(Bottleneck, AnUrgentMessageBesideAStreamIsNearlyAsFastAsAlone) {
  SharedWireOptions options = options_of({1, 0, {}});
  const auto time = [&](bool has_stream) {
    SharedWire wire(options);
    wire.send_urgent(microseconds(97));
    if (has_stream) wire.stream(0, kLongMessages[0]);
    wire.run(milliseconds(5));
    wire.begin_count();
    wire.run(milliseconds(30));
    return wire.urgent_time();
  };
  options.latency = microseconds(20);
  EXPECT_LE(time(true).count, 3 * time(false).count);
  options.latency = microseconds(50);
  options.port_bits_per_second = 40'000'000'000;
  EXPECT_LE(time(true).count, 3 * time(false).count);
}

// Nineteen frames in twenty are lost. Without a budget, each that arrives would cost nineteen
// repeats.
TEST(Bottleneck, LossCausesNoStormOfRepeats) {
  std::uint64_t all_arrived = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    SharedWireOptions options = options_of({1, 0, {}});
    options.seed = seed;
    SharedWire wire(options);
    wire.faults().loss_ppm = 950'000;
    wire.stream(0, kLongMessages[0]);
    wire.run(milliseconds(300));
    const std::uint64_t arrived = wire.received(0).frames_received;
    all_arrived += arrived;
    // Besides those, a flight and one for each probe.
    EXPECT_LE(wire.sent(0).messages_retransmitted,
              4 * arrived + options.link.flight_frames_max + wire.sent(0).probes_sent)
        << seed;
  }
  EXPECT_GT(all_arrived, 100u);
}

}  // namespace
}  // namespace ringroad::sim

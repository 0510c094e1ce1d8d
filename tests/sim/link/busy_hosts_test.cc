// Links whose hosts need CPU time for each frame. That time is no queue in the network, so it must
// not shrink the congestion window. A real queue still has to.
#include <gtest/gtest.h>

#include <array>

#include "tests/sim/link/shared_wire.h"

namespace ringroad::sim {
namespace {

// A link whose wire is far faster than its hosts.
SharedWireOptions busy_pair(Nanos latency, const HostCpu& sender, const HostCpu& receiver) {
  return {.links = 1,
          .latency = latency,
          .bits_per_second = 100'000'000'000,
          .port_bits_per_second = 100'000'000'000,
          .sender_cpu = sender,
          .receiver_cpu = receiver};
}

// Its rate in both directions, divided by that of the same link without a congestion window.
double share_of_unlimited(SharedWireOptions options) {
  const auto rate = [&] {
    SharedWire wire(options);
    wire.stream(0, 1'024);
    wire.run(milliseconds(15));
    const auto messages = [&] {
      return wire.sent(0).messages_received + wire.received(0).messages_received;
    };
    const std::uint64_t before = messages();
    wire.run(milliseconds(15));
    return static_cast<double>(messages() - before);
  };
  options.link.extensions &= ~kExtensionDelayedAcks;  // which only one of them would use
  const double limited = rate();
  options.link.features &= ~kFeatureWaits;
  return limited / rate();
}

TEST(BusyHosts, TheRateCollapsesIfFramesGetTheTimeOfTheirPass) {
  HostCpu cpu{.frame_time = Nanos{1'400}, .other_work = microseconds(10), .times_frames = false};
  EXPECT_LT(share_of_unlimited(busy_pair(microseconds(10), cpu, cpu)), 0.7);
  cpu.times_frames = true;
  EXPECT_GT(share_of_unlimited(busy_pair(microseconds(10), cpu, cpu)), 0.95);
}

TEST(BusyHosts, TheWindowCostsNoRateOnAnEmptyPath) {
  constexpr std::array<HostCpu, 4> kCpus = {
      {{Nanos{400}}, {Nanos{1'400}}, {Nanos{1'400}, microseconds(40)}, {microseconds(5)}}};
  for (const std::int64_t latency_us : {1, 10, 50, 250}) {
    for (std::size_t pair = 0; pair < kCpus.size() * kCpus.size(); ++pair) {
      for (const bool is_duplex : {false, true}) {
        const std::size_t from = pair / kCpus.size(), to = pair % kCpus.size();
        SharedWireOptions options = busy_pair(microseconds(latency_us), kCpus[from], kCpus[to]);
        options.is_duplex = is_duplex;
        EXPECT_GT(share_of_unlimited(options), is_duplex ? 0.85 : 0.9)
            << latency_us << " us, from CPU " << from << " to " << to << ", duplex " << is_duplex;
      }
    }
  }
}

// The least rate of links whose cards hold frames, divided by their rate with cards that do not.
double share_with_holding_cards(SharedWireOptions options, bool is_known) {
  constexpr std::array<std::uint32_t, 1> kSizes{1'024};
  const auto rate = [&] {
    SharedWire wire(options);
    wire.stream_all(kSizes, milliseconds(1));
    wire.run(milliseconds(10));
    (void)wire.measure_rate(milliseconds(5));
    EXPECT_LT(wire.longest_queue().count, microseconds(200).count) << "a real queue still shows";
    return wire.busy();
  };
  const double prompt = rate();
  double least = prompt;
  for (const HostCard card : {HostCard{.group = 4}, HostCard{.group = 4, .is_periodic = true},
                              HostCard{.group = 1'000}}) {
    for (const int ends : {1, 2, 3}) {
      options.sender_card = options.receiver_card = card;
      options.sender_card.hold = microseconds((ends & 1) != 0 ? 32 : 0);
      options.receiver_card.hold = microseconds((ends & 2) != 0 ? 32 : 0);
      options.sender_card.is_known = options.receiver_card.is_known = is_known;
      least = std::min(least, rate());
    }
  }
  return least / prompt;
}

TEST(BusyHosts, ACardThatHoldsFramesFor32MicrosecondsIsNoQueue) {
  double least_if_unknown = 1;
  for (const std::size_t links : {1U, 4U}) {
    for (const std::int64_t latency_us : {2, 10, 50}) {
      for (const std::uint32_t frame_bytes : {1'472U, 8'972U}) {
        const HostCpu cpu{Nanos{frame_bytes == 1'472 ? 400 : 5'600}};
        const SharedWireOptions options{.links = links,
                                        .link = {.frame_bytes_max = frame_bytes},
                                        .latency = microseconds(latency_us),
                                        .sender_cpu = cpu,
                                        .receiver_cpu = cpu};
        EXPECT_GT(share_with_holding_cards(options, true), 0.9)
            << links << " links, " << latency_us << " us, " << frame_bytes << " bytes";
        if (links == 1 && latency_us == 2)
          least_if_unknown = std::min(least_if_unknown, share_with_holding_cards(options, false));
      }
    }
  }
  EXPECT_LT(least_if_unknown, 0.5) << "without LinkConfig::card_hold";
}

TEST(BusyHosts, StillShareABottleneckAndKeepItsQueueShort) {
  constexpr std::array<std::uint32_t, 1> kSizes{1'024};
  for (const std::size_t links : {2U, 4U, 16U}) {
    for (const std::int64_t latency_us : {2, 10, 50}) {
      for (const HostCpu cpu :
           {HostCpu{Nanos{400}}, HostCpu{Nanos{1'400}}, HostCpu{Nanos{1'400}, microseconds(10)}}) {
        SCOPED_TRACE(testing::Message()
                     << links << " links, " << latency_us << " us, " << cpu.frame_time.count
                     << " + " << cpu.other_work.count << " ns");
        SharedWire wire({.links = links,
                         .latency = microseconds(latency_us),
                         .sender_cpu = cpu,
                         .receiver_cpu = cpu});
        wire.stream_all(kSizes, milliseconds(1));
        wire.run(milliseconds(20));
        (void)wire.measure_rate(milliseconds(20));
        EXPECT_GE(wire.shares().first, 0.6);
        EXPECT_GE(wire.busy(), 0.9);
        EXPECT_LT(wire.longest_queue().count, microseconds(200).count);
      }
    }
  }
}

}  // namespace
}  // namespace ringroad::sim

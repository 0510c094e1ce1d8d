// Several senders and one receiver, whose CPU is slower than each of theirs. All frames arrive in
// one ring of 1,024. The links have a node's defaults for a card. Virtual time, seeded.
#include <gtest/gtest.h>

#include <array>

#include "dataplane/node/link_limits.h"
#include "tests/sim/link/shared_wire.h"

namespace ringroad::sim {
namespace {

constexpr std::array<std::uint32_t, 1> kSizes{1'024};
constexpr double kDroppedMax = 0.001;
constexpr Nanos kHeartbeatMax = milliseconds(15);  // a tenth of the shortest election timeout

SharedWireOptions senders(std::size_t count, Nanos latency, const HostCpu& receiver) {
  SharedWireOptions options{.links = count,
                            .link = link_config_of({}, {.kind = PortKind::kNic}, 1'472),
                            .latency = latency,
                            .bits_per_second = 100'000'000'000,
                            .port_bits_per_second = 100'000'000'000,
                            .sender_cpu = {Nanos{400}},
                            .receiver_cpu = receiver,
                            .has_one_receiver = true};
  options.link.queue_messages_max = 1'024;  // each sender could still fill most of the ring
  return options;
}

Nanos time_for(std::int64_t frames, const HostCpu& cpu) {
  return (cpu.frame_time + cpu.other_work / 32) * frames;
}

// The share of the receiver's time that goes into the senders' payload.
double used_share(const SharedWire& wire, const SharedWireOptions& options, Nanos span) {
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < options.links; ++i) bytes += wire.received_bytes(i);
  const auto frames = static_cast<std::int64_t>(bytes / options.link.frame_bytes_max);
  return static_cast<double>(time_for(frames, options.receiver_cpu).count) /
         static_cast<double>(span.count);
}

TEST(SharedRing, OverflowsUnlessItIsShared) {
  SharedWireOptions options = senders(4, microseconds(10), {Nanos{1'400}});
  options.shares_rings = false;
  SharedWire wire(options);
  wire.stream_all(kSizes, {});
  wire.run(milliseconds(30));
  EXPECT_GT(wire.dropped_share(), 10 * kDroppedMax);
}

TEST(SharedRing, SendersThatStartTogetherShareItAndHeartbeatsPass) {
  for (const std::size_t count : {2U, 5U, 16U, 63U}) {
    for (const std::int64_t latency_us : {2, 250}) {
      for (const HostCpu cpu :
           {HostCpu{Nanos{1'400}, microseconds(40)}, HostCpu{microseconds(5)}}) {
        SCOPED_TRACE(testing::Message() << count << " senders, " << latency_us << " us, "
                                        << cpu.frame_time.count << " ns");
        const SharedWireOptions options = senders(count, microseconds(latency_us), cpu);
        SharedWire wire(options);
        wire.stream_all(kSizes, {});
        wire.send_urgent(milliseconds(3));  // they count against the share of link 0
        const Nanos span = time_for(6 * 1'024, cpu);
        wire.run(span * 3 / 2);
        (void)wire.measure_rate(span);
        EXPECT_LT(wire.dropped_share(), kDroppedMax);
        EXPECT_LT(wire.urgent_time().count, kHeartbeatMax.count);
        EXPECT_GT(wire.shares().first, 0.7);
        EXPECT_GT(used_share(wire, options, span), 0.7);
      }
    }
  }
}

TEST(SharedRing, ManySendersMayJoinOneThatHasMostOfIt) {
  SharedWire wire(senders(63, microseconds(10), {Nanos{1'400}}));
  wire.stream_all(kSizes, {});
  for (std::size_t i = 1; i < 63; ++i) wire.stream(i, kSizes[0], milliseconds(10));
  wire.run(milliseconds(20));
  (void)wire.measure_rate(milliseconds(10));
  EXPECT_LT(wire.dropped_share(), kDroppedMax);
  EXPECT_GT(wire.shares().first, 0.7);
}

TEST(SharedRing, OneSenderAmongIdlePeersKeepsAFastReceiverBusy) {
  for (const std::int64_t latency_us : {2, 50, 250}) {
    const SharedWireOptions options = senders(63, microseconds(latency_us), {Nanos{800}});
    SharedWire wire(options);
    wire.stream(0, kSizes[0]);
    wire.run(milliseconds(10));
    (void)wire.measure_rate(milliseconds(5));
    EXPECT_GT(used_share(wire, options, milliseconds(5)), 0.85) << latency_us << " us";
  }
}

}  // namespace
}  // namespace ringroad::sim

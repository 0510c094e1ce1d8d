// The source at its maximum rate, on a sender that lends its memory.
#include <gtest/gtest.h>

#include <vector>

#include "tools/ringroad-gen/claiming_sender.h"
#include "tools/ringroad-gen/traffic_sink.h"
#include "tools/ringroad-gen/traffic_source.h"

namespace ringroad::gen {
namespace {

// Hands what it accepts to a sink, which checks every byte. It refuses all copies.
struct LendingSender final : ClaimingSender {
  std::span<const dist_net_claim_t> claim(std::uint32_t length, std::uint32_t count) override {
    memory.assign(std::size_t{length} * count, {});
    claims.resize(count);
    for (std::size_t i = 0; i < count; ++i) claims[i] = {&memory[i * length], length};
    return claims;
  }
  std::uint32_t commit(const OutboundMessage& first) override {
    const std::size_t count = std::min(claims.size(), accepts);
    std::vector<std::span<const std::byte>> payloads;
    for (std::size_t i = 0; i < count; ++i) {
      payloads.emplace_back(&memory[i * first.length], first.length);
      in_flight.push_back({.token = first.token + i});
    }
    if (std::exchange(damages_last_byte, false)) memory[count * first.length - 1] ^= std::byte{1};
    EXPECT_EQ(sink.on_messages({self(), first.type, first.priority, payloads}), count);
    largest_batch = std::max(largest_batch, count);
    return static_cast<std::uint32_t>(count);
  }
  SendResult send(const OutboundMessage&) override { return SendResult::kQueueFull; }
  NodeId self() const override { return NodeId{1}; }
  std::span<const NodeId> peers() const override { return {}; }
  bool is_connected(NodeId) const override { return true; }
  Backpressure backpressure(NodeId, Priority) const override { return Backpressure::kNone; }

  TrafficSink sink{{.self = NodeId{2}, .verify = Verify::kFull}};
  std::vector<std::byte> memory;
  std::vector<dist_net_claim_t> claims;
  std::vector<OutboundMessage> in_flight;
  std::size_t accepts = 0, largest_batch = 0;
  bool damages_last_byte = true;
};

TEST(InPlace, LargeBatchesAreVerifiedAndCountedWhateverTheNodeRefuses) {
  for (const std::uint32_t size : {25U, 40U, 64U, 77U}) {
    TrafficSource source({.self = NodeId{1},
                          .to = {NodeId{2}},
                          .sizes = SizeMix{size},
                          .verify = Verify::kFull,
                          .slots_max = 1'000});
    LendingSender sender;
    Prng prng{size};
    const auto end_some = [&](std::size_t count) {
      ASSERT_EQ(source.on_outcomes(std::span(sender.in_flight).last(count), Outcome::kDelivered),
                count);
      sender.in_flight.resize(sender.in_flight.size() - count);
    };
    for (int i = 0; i < 100; ++i) {
      sender.accepts = i % 10 == 9 ? prng.below(3) * 7 : 1'000;
      source.poll(seconds(1) + microseconds(i), sender);
      ASSERT_LE(sender.in_flight.size(), 1'000U);
      end_some(prng.below(sender.in_flight.size() + 1));
    }
    end_some(sender.in_flight.size());
    EXPECT_FALSE(source.awaits_outcomes());
    EXPECT_EQ(sender.largest_batch, TrafficSource::kBatch);
    const std::uint64_t sent = source.counters().sent;
    EXPECT_EQ(source.counters().delivered_bytes, sent * size);
    EXPECT_EQ(sender.sink.counters().received, sent - 1);
    EXPECT_EQ(sender.sink.counters().corrupted, 1U);
    EXPECT_EQ(sender.sink.counters().duplicated, 0U);
  }
}

}  // namespace
}  // namespace ringroad::gen

// Who gets a program's space, and how long others wait for a program that does not read.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "tests/sim/link/flow_world.h"

namespace ringroad::flow_sim {
namespace {

using flow::ReceiveLedger;

constexpr Priority kNormal{4};
constexpr MessageType kFirst{0}, kSecond{1}, kCommon{1'000};

struct Source {
  std::uint32_t bytes = 64;
  Priority priority = kNormal;
  std::uint32_t one_in = 0;  // it sends a message for so many that are read; 0: all that it can
};

// What each writer gets through to readers that are slower than all of them together.
std::vector<std::uint64_t> saturate(Shape shape, const std::vector<Source>& sources,
                                    bool is_shared = false) {
  const auto world = std::make_unique<World>(shape);
  for (const std::uint16_t at : {std::uint16_t{0}, std::uint16_t{1}}) {
    world->readers[at].every = microseconds(20);
    if (is_shared) world->bind(at, kCommon, BindMode::kShared);
  }
  Reader& reader = world->readers[0];
  const auto flood = [&] {
    for (Writer& writer : world->writers) {
      const Source& source = sources.at(writer.name);
      while (writer.sent * source.one_in <= reader.taken &&
             writer.send(is_shared ? kCommon : kFirst, source.bytes, source.priority, world->now)) {
      }
    }
  };
  world->run(milliseconds(160), flood);
  const std::uint64_t before = reader.taken;
  reader.by_sender.clear();
  world->run(milliseconds(100), flood);
  EXPECT_GE(reader.taken - before, 4'900U) << "the program had to wait for messages";
  EXPECT_EQ(world->refusals() == 0, shape.sender_extensions == kExtensions);
  std::vector<std::uint64_t> counts;
  for (const Writer& writer : world->writers) counts.push_back(reader.by_sender[writer.name]);
  return counts;
}

void expect_equal_shares(const Shape& shape, const std::vector<Source>& sources) {
  for (const bool is_shared : {false, true}) {
    std::vector<std::uint64_t> shares = saturate(shape, sources, is_shared);
    const std::string counts = testing::PrintToString(shares);
    for (std::size_t i = 0; i < shares.size(); ++i) {
      shares[i] *= std::max(block_bytes_of(sources[i].bytes), flow::kShareBytesMin);
    }
    EXPECT_GE(std::ranges::min(shares) * 3, std::ranges::max(shares) * 2) << counts;
  }
}

TEST(SaturatedReader, GivesEachSendingProgramAnEqualShare) {
  expect_equal_shares({.nodes = 3}, {{}, {}, {}});
  expect_equal_shares({.nodes = 0, .local_writers = 3}, {{}, {}, {}});
  expect_equal_shares({.nodes = 2, .writers_each = 3, .local_writers = 1}, std::vector<Source>(7));
}

TEST(SaturatedReader, CountsSharesInBytes) {
  expect_equal_shares({.nodes = 2, .local_writers = 1}, {{}, {8'000}, {60'000}});
  expect_equal_shares({.nodes = 2, .local_writers = 1}, {{60'000}, {8'000}, {}});
  expect_equal_shares({.writers_each = 2}, {{60'000}, {8'000}});
}

TEST(SaturatedReader, TakesAllOfALightSenderBesideFloods) {
  for (const std::uint32_t bytes : {64U, 60'000U}) {
    for (const Priority priority : {Priority{1}, kNormal}) {
      const Source light{bytes, priority, 100}, flood{5'000};
      EXPECT_GE(saturate({.nodes = 2, .local_writers = 1}, {light, flood, flood})[0], 47U);
      EXPECT_GE(saturate({.nodes = 2, .local_writers = 1}, {flood, flood, light})[2], 47U);
    }
  }
}

TEST(SaturatedReader, ServesAnUrgentFloodFirst) {
  for (const std::uint32_t bytes : {64U, 60'000U}) {
    const Source urgent{bytes, Priority{2}};
    EXPECT_GE(saturate({.nodes = 2, .local_writers = 1}, {urgent, {}, {}})[0], 4'500U);
    EXPECT_GE(saturate({.nodes = 2, .local_writers = 1}, {{}, {}, urgent})[2], 4'500U);
  }
}

TEST(Flows, AFirstShortMessageTakesOneTripAndABurstOneRoundTripMore) {
  const auto world = std::make_unique<World>(Shape{.latency = milliseconds(100)});
  for (int i = 0; i < 1'000; ++i) {
    ASSERT_TRUE(world->writers[0].send(kFirst, 100, kNormal, world->now));
  }
  EXPECT_FALSE(world->writers[0].has_backlog());
  world->drain();
  EXPECT_LE(world->readers[0].microseconds.front(), 150'000U);
  EXPECT_LE(world->readers[0].microseconds.back(), 400'000U);
}

TEST(Flows, AProgramThatHoldsLongMessagesGetsShortOnesAtFullSpeed) {
  const auto world = std::make_unique<World>(Shape{.nodes = 2, .arena_bytes = 1 << 20});
  Reader& reader = world->readers[0];
  reader.hold_from = 1'000;
  ASSERT_TRUE(world->writers[0].send(kFirst, 1'000, Priority{1}, world->now));
  world->run(milliseconds(100), [&] {
    (void)world->writers[0].send(kFirst, kLengthMax, Priority{1}, world->now);
    (void)world->writers[1].send(kFirst, 64, kNormal, world->now);
  });
  EXPECT_GE(reader.unreleased(), 14U) << "of 16, beside the short ones";
  EXPECT_GE(reader.by_sender[1], 4'900U) << "of 5,000";
}

TEST(Flows, MoreTypesThanALinkHasFlowsAllArrive) {
  const auto world = std::make_unique<World>(Shape{});
  world->bind(0, {}, BindMode::kCatchAll);
  for (std::uint32_t type = 2; type < 2'002; ++type) {
    while (!world->writers[0].send(MessageType{type}, 5'000, kNormal, world->now)) world->step();
  }
  world->drain();
  EXPECT_EQ(world->readers[0].taken, 2'000U);
}

TEST(HaltedReader, IsReportedAsStoppedAndDelaysNoOtherOfItsNode) {
  const auto world = std::make_unique<World>(Shape{.nodes = 8});
  world->readers[0].every = kNever;
  const auto send = [&] {
    for (Writer& writer : world->writers) {
      while (writer.send(kFirst, 64, kNormal, world->now)) continue;
      (void)writer.send(kSecond, 1'000, kNormal, world->now);
    }
  };
  world->run(ReceiveLedger::kStoppedAfter - milliseconds(10), send);
  EXPECT_FALSE(world->writers[0].backlog(kFirst).is_stopped);
  world->readers[1].microseconds.clear();
  world->run(milliseconds(40), send);
  EXPECT_TRUE(world->writers[0].backlog(kFirst).is_stopped);
  EXPECT_TRUE(world->node_of(world->writers[0]).router.has_backlog(kReceiving, kNormal));
  EXPECT_EQ(world->readers[1].microseconds.size(), 8U * 2'000);
  EXPECT_LE(std::ranges::max(world->readers[1].microseconds), 40U);

  world->run(milliseconds(1));
  const std::uint64_t before = world->credit_traffic();
  world->run(milliseconds(100));
  EXPECT_EQ(world->credit_traffic(), before) << "nobody polls it over the link";
  world->drain();
  EXPECT_EQ(world->refusals(), 0U);
}

TEST(HaltedReader, IsReportedToTheNextSenderWhenOneHasLeft) {
  const auto world = std::make_unique<World>(Shape{.writers_each = 2});
  world->readers[0].every = kNever;
  for (Writer& writer : world->writers) {
    world->run(milliseconds(10), [&] {
      while (writer.send(kFirst, 64, kNormal, world->now)) continue;
    });
    EXPECT_TRUE(writer.has_backlog()) << writer.name;
    world->node_of(writer).detach(writer.index());
    world->run(milliseconds(1));
  }
}

TEST(HaltedReader, OfManyTypesLeavesFlowsToOtherSenders) {
  const auto world = std::make_unique<World>(Shape{.writers_each = 2});
  world->bind(0, {}, BindMode::kCatchAll);
  world->readers[0].every = kNever;
  for (std::uint32_t type = 2; type < 4'000; ++type, world->step()) {
    (void)world->writers[0].send(MessageType{type}, 5'000, kNormal, world->now);
  }
  ASSERT_TRUE(world->writers[1].send(kSecond, 5'000, kNormal, world->now));
  world->run(milliseconds(1));
  EXPECT_EQ(world->readers[1].taken, 1U);
}

TEST(SaturatedReader, IsSharedWithASenderThatKnowsNoCredit) {
  const std::vector<std::uint64_t> counts = saturate(
      {.local_writers = 1, .sender_extensions = kExtensions & ~kExtensionCredit}, {{}, {}});
  EXPECT_GE(std::ranges::min(counts), 1'500U) << "of 5,000";
}

TEST(HaltedReader, HoldsUpItsLinkWhereOneEndGrantsNoCredit) {
  for (const bool is_sender_new : {false, true}) {
    constexpr std::uint64_t kEarlier = kExtensions & ~kExtensionCredit;
    const auto world = std::make_unique<World>(
        Shape{.sender_extensions = is_sender_new ? kExtensions : kEarlier,
              .receiver_extensions = is_sender_new ? kEarlier : kExtensions});
    world->readers[0].every = kNever;
    world->run(milliseconds(20), [&] {
      while (world->writers[0].send(kFirst, 64, kNormal, world->now)) continue;
    });
    EXPECT_EQ(world->readers[0].unreleased(), ReceiveLedger::kQueueMessages);
    world->drain();
    EXPECT_EQ(world->readers[0].taken, world->writers[0].sent);
    EXPECT_EQ(world->credit_traffic(), 0U);
  }
}

// Two programs subscribe to a live type, of which 50,000 messages a second are sent.
class LiveSubscribers : public testing::Test {
 protected:
  LiveSubscribers() {
    world_.bind(0, kCommon, BindMode::kLive);
    world_.bind(1, kCommon, BindMode::kLive);
  }
  void send_for(Nanos span) {
    world_.run(span, [&] { refused_ += writer_.send(kCommon, 64, kNormal, world_.now) ? 0 : 1; });
  }
  void expect_no_delay_of_first() {
    first_.microseconds.clear();
    refused_ = 0;
    send_for(milliseconds(600));
    EXPECT_EQ(refused_, 0U);
    EXPECT_LE(std::ranges::max(first_.microseconds), 5'000U);
  }
  void expect_second_told() {
    world_.drain();
    EXPECT_EQ(first_.taken, writer_.sent);
    EXPECT_GT(second_.missed(), 0U);
    EXPECT_EQ(second_.by_type[kCommon.value] + second_.missed(), writer_.sent);
  }

  World world_{{}};
  Writer& writer_ = world_.writers[0];
  Reader &first_ = world_.readers[0], &second_ = world_.readers[1];
  std::uint64_t refused_ = 0;
};

TEST_F(LiveSubscribers, ASteadilySlowerOneDelaysTheOtherOnceAndIsToldWhatItMisses) {
  second_.every = microseconds(200);
  send_for(milliseconds(200));
  expect_no_delay_of_first();
  EXPECT_GE(second_.taken, 3'900U) << "of the 4,000 that it can read";
  expect_second_told();
}

TEST_F(LiveSubscribers, AHaltedOneDelaysTheOtherOnceThoughItsOwnMessagesWait) {
  second_.every = kNever;
  while (!writer_.has_backlog()) {
    (void)writer_.send(kSecond, 60'000, kNormal, world_.now);
    world_.step();
  }
  send_for(ReceiveLedger::kStoppedAfter + milliseconds(50));
  expect_no_delay_of_first();
  EXPECT_EQ(second_.missed(), first_.taken);
}

TEST_F(LiveSubscribers, OneThatPausesAgainAndAgainLosesNothing) {
  for (int i = 0; i < 3; ++i) {
    second_.every = kNever;
    send_for(milliseconds(80));  // of which its queue lasts for half
    second_.every = {};
    send_for(milliseconds(500));
  }
  world_.drain();
  EXPECT_EQ(second_.taken, writer_.sent);
}

TEST_F(LiveSubscribers, SlowTheSenderAndLoseNothingWhenAllAreBehind) {
  first_.every = second_.every = microseconds(200);
  send_for(milliseconds(600));
  world_.drain();
  EXPECT_GT(refused_, 0U);
  EXPECT_EQ(first_.missed() + second_.missed(), 0U);
}

TEST_F(LiveSubscribers, TheFastestSetsThePaceWhenTheSenderIsFasterThanAll) {
  first_.every = microseconds(100);
  second_.every = milliseconds(1);
  send_for(seconds(1));
  EXPECT_GT(first_.taken, 8'000U) << "of the 10,000 that it can read";
  expect_second_told();
}

}  // namespace
}  // namespace ringroad::flow_sim

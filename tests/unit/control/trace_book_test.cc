// The halves of a traced message, put together, and how they come from another node.
#include <gtest/gtest.h>

#include <numeric>

#include "control/core/trace_book.h"
#include "control/core/trace_message.h"
#include "control/core/trace_turn.h"

namespace ringroad::control {
namespace {

constexpr Nanos kBegin = seconds(100);

TraceRecord sent(std::uint64_t packet = 7) {
  return {.event = TraceEvent::kSent,
          .priority = Priority{1},
          .from = NodeId{1},
          .to = NodeId{2},
          .session = 5,
          .length = 64,
          .packet = packet,
          .called = kBegin,
          .committed = kBegin + Nanos{100},
          .taken = kBegin + Nanos{300},
          .first = kBegin + Nanos{600},
          .second = kBegin + Nanos{1'000}};
}

TraceRecord received(std::uint64_t packet = 7) {
  return {.event = TraceEvent::kReceived,
          .priority = Priority{1},
          .from = NodeId{1},
          .to = NodeId{2},
          .session = 5,
          .packet = packet,
          .first = kBegin + Nanos{3'000},
          .second = kBegin + Nanos{3'200},
          .delivered = kBegin + Nanos{3'900}};
}

std::int64_t sum_of(const TracedMessage& message) {
  return std::accumulate(
      message.stages.begin(), message.stages.end(), std::int64_t{0},
      [](std::int64_t sum, const auto& time) { return sum + time.value_or(Nanos{}).count; });
}

TEST(TraceBook, StagesOfAMessageAddUpToItsTotalWhicheverHalfComesFirst) {
  for (const bool is_sent_first : {true, false}) {
    TraceBook book;
    if (is_sent_first) book.add(sent());
    book.add_received(received(), std::nullopt);
    if (!is_sent_first) book.add(sent());
    ASSERT_EQ(book.messages().size(), 1u);
    TracedMessage& message = book.messages().front();
    EXPECT_EQ(message.total, Nanos{3'900});
    EXPECT_EQ(sum_of(message), 3'900);
    EXPECT_EQ(message.stage(TraceStage::kProgram), Nanos{100});
    EXPECT_EQ(message.stage(TraceStage::kRing), Nanos{200});
    EXPECT_EQ(message.stage(TraceStage::kBatch), Nanos{300});
    EXPECT_EQ(message.stage(TraceStage::kSeal), Nanos{400});
    EXPECT_EQ(message.stage(TraceStage::kWire), Nanos{2'000});
    EXPECT_EQ(message.stage(TraceStage::kOpen), Nanos{200});
    EXPECT_EQ(message.stage(TraceStage::kDeliver), Nanos{700});
    EXPECT_EQ(message.stage(TraceStage::kRaft), std::nullopt);
  }
}

TEST(TraceBook, JoinsOnlyHalvesOfOneFrame) {
  TraceBook book;
  book.add(sent(7));
  book.add_received(received(8), std::nullopt);
  EXPECT_TRUE(book.messages().empty());
  book.add_received(received(7), std::nullopt);
  EXPECT_EQ(book.messages().size(), 1u);
}

TEST(TraceBook, WithAnotherClockTheWireIsGivenAndTheTotalIsTheSum) {
  TraceBook book;
  TraceRecord there = received();
  for (Nanos* const time : {&there.first, &there.second, &there.delivered}) {
    *time = *time - seconds(50);
  }
  book.add(sent());
  book.add_received(there, Nanos{1'500});
  ASSERT_EQ(book.messages().size(), 1u);
  TracedMessage& message = book.messages().front();
  EXPECT_EQ(message.stage(TraceStage::kWire), Nanos{1'500});
  EXPECT_EQ(message.total, Nanos{1'000 + 1'500 + 900});
  EXPECT_EQ(sum_of(message), message.total.count);
}

TEST(TraceBook, AProgramWithAnOlderLibraryHasNoStageOfItsOwn) {
  TraceBook book;
  TraceRecord old = sent();
  old.called = old.committed = Nanos{};
  book.add(old);
  book.add_received(received(), std::nullopt);
  ASSERT_EQ(book.messages().size(), 1u);
  TracedMessage& message = book.messages().front();
  EXPECT_EQ(message.stage(TraceStage::kProgram), std::nullopt);
  EXPECT_EQ(message.total, Nanos{3'600}) << "since it was taken";
  EXPECT_EQ(sum_of(message), 3'600);
}

TEST(TraceBook, AWriteIsAgreementAndFlush) {
  TraceBook book;
  TraceRecord write = sent();
  write.event = TraceEvent::kWritten;
  write.first = Nanos{400'000};  // the flush took
  write.second = kBegin + Nanos{1'000'300};
  book.add(write);
  ASSERT_EQ(book.messages().size(), 1u);
  TracedMessage message = book.messages().front();  // a copy: the next one may move them
  EXPECT_TRUE(message.is_write);
  EXPECT_EQ(message.stage(TraceStage::kFlush), Nanos{400'000});
  EXPECT_EQ(message.stage(TraceStage::kRaft), Nanos{600'000});
  EXPECT_EQ(message.stage(TraceStage::kWire), std::nullopt);
  EXPECT_EQ(sum_of(message), message.total.count);
  write.first = seconds(9);  // an earlier flush, while others committed
  book.add(write);
  EXPECT_EQ(book.messages().back().stage(TraceStage::kRaft), Nanos{});
  EXPECT_EQ(sum_of(book.messages().back()), message.total.count);
}

TEST(TraceBook, ForgetsTheOldestHalvesThatWait) {
  TraceBook book;
  for (std::uint64_t packet = 0; packet <= TraceBook::kWaitingMax; ++packet) book.add(sent(packet));
  book.add_received(received(0), std::nullopt);
  EXPECT_TRUE(book.messages().empty());
  book.add_received(received(TraceBook::kWaitingMax), std::nullopt);
  EXPECT_EQ(book.messages().size(), 1u);
}

TEST(TraceMessage, SurvivesTheWay) {
  const TraceMessage ask{
      .kind = TraceMessage::Kind::kAsk, .trace = 9, .every = 100, .time_ms = 2'000, .machine = 3};
  const auto asked = decode_trace_message(encode(ask));
  ASSERT_TRUE(asked);
  EXPECT_EQ(asked->every, 100u);
  EXPECT_EQ(asked->time_ms, 2'000u);
  const TraceMessage full{.kind = TraceMessage::Kind::kRecords,
                          .trace = 9,
                          .machine = 3,
                          .records = std::vector(kTraceMessageRecordsMax, received())};
  const auto bytes = encode(full);
  EXPECT_LE(bytes.size(), kTraceMessageBytesMax);
  const auto told = decode_trace_message(bytes);
  ASSERT_TRUE(told);
  ASSERT_EQ(told->records.size(), kTraceMessageRecordsMax);
  EXPECT_EQ(told->records.back().delivered, received().delivered);
  EXPECT_EQ(told->machine, 3u);
}

TEST(TraceMessage, BelievesNothingThatIsOutOfRange) {
  const TraceMessage message{
      .kind = TraceMessage::Kind::kRecords, .trace = 9, .machine = 3, .records = {received()}};
  const auto right = encode(message);
  ASSERT_TRUE(decode_trace_message(right));
  for (std::size_t size = 0; size < right.size(); ++size) {
    EXPECT_FALSE(decode_trace_message(std::span(right).first(size))) << size;
  }
  for (const std::size_t at : {0u, 4u, 6u, 16u}) {  // magic, version, kind, count
    auto wrong = right;
    wrong[at] = std::byte{0x77};
    EXPECT_FALSE(decode_trace_message(wrong)) << at;
  }
  TraceMessage backwards = message;
  backwards.records[0].delivered = Nanos{1};
  EXPECT_FALSE(decode_trace_message(encode(backwards)));
  TraceMessage unlike = message;
  unlike.records[0].event = TraceEvent::kSent;
  EXPECT_FALSE(decode_trace_message(encode(unlike))) << "a peer tells of its own half only";
  const TraceMessage none{.kind = TraceMessage::Kind::kAsk, .trace = 9, .every = 0, .time_ms = 1};
  EXPECT_FALSE(decode_trace_message(encode(none)));
}

constexpr NodeId kSelfish{2}, kOtherNode{3};

TEST(TraceTurn, EndsForOthersHoweverOftenANodeAsksAgain) {
  TraceTurn turn;
  EXPECT_EQ(turn.wait_of(kOtherNode, kBegin), Nanos{});
  turn.take(kSelfish, kBegin + seconds(60), kBegin);
  EXPECT_EQ(turn.wait_of(kSelfish, kBegin), Nanos{});
  for (Nanos now = kBegin; now < kBegin + TraceTurn::kMost; now = now + seconds(1)) {
    EXPECT_EQ(turn.wait_of(kOtherNode, now), kBegin + TraceTurn::kMost - now);
    turn.end(now);
    EXPECT_EQ(turn.wait_of(kOtherNode, now), Nanos{});
    turn.take(kSelfish, now + seconds(60), now);
  }
  const Nanos later = kBegin + TraceTurn::kMost;
  EXPECT_EQ(turn.wait_of(kOtherNode, later), Nanos{});
  turn.take(kOtherNode, later + seconds(2), later);
  EXPECT_EQ(turn.wait_of(kSelfish, later), seconds(2)) << "the other one has its turn now";
}

TEST(TraceTurn, BeginsAnewAfterAPause) {
  TraceTurn turn;
  turn.take(kSelfish, kBegin + seconds(2), kBegin);
  EXPECT_FALSE(turn.lasts(kBegin + seconds(2)));
  const Nanos later = kBegin + seconds(2) + TraceTurn::kMost;
  turn.take(kSelfish, later + seconds(2), later);
  EXPECT_EQ(turn.wait_of(kOtherNode, later), seconds(2));
}

}  // namespace
}  // namespace ringroad::control

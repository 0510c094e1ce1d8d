// Like neighbouring messages share one record where the peer reads such runs. A run changes the
// frames. Nothing else may change.
#include <gtest/gtest.h>

#include "dataplane/core/link.h"
#include "tests/unit/core/frame_records.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

using Counts = std::vector<std::uint32_t>;

// Payload `i` of a row in which each can be told from its neighbours.
std::string letter(std::size_t i, std::size_t length = 1) {
  return std::string(length, static_cast<char>('a' + i % 26));
}
std::string letters(std::size_t count) {
  std::string all;
  for (std::size_t i = 0; i < count; ++i) all += letter(i);
  return all;
}
void send_letters(End& end, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) ASSERT_EQ(end.send(letter(i)), SendResult::kAccepted);
}

// A payload of `count` pieces, a byte each, which live as long as `end` and this object.
class InPieces {
 public:
  explicit InPieces(std::size_t count) : text_(letters(count)) {
    for (const char& byte : text_) pieces_.push_back(std::as_bytes(std::span{&byte, 1}));
  }
  const std::string& text() const { return text_; }
  void send(End& end) const {
    const OutboundMessage message{.piece_count = static_cast<std::uint16_t>(pieces_.size()),
                                  .type = MessageType{1},
                                  .priority = Priority{1},
                                  .length = static_cast<std::uint32_t>(text_.size()),
                                  .pieces = pieces_.data(),
                                  .token = end.next_token++};
    ASSERT_EQ(end.link->offer(message), SendResult::kAccepted);
  }

 private:
  const std::string text_;
  std::vector<std::span<const std::byte>> pieces_;
};

TEST(RunRecord, LikeMessagesShareARecordAndOthersDoNot) {
  struct Case {
    const char* what;
    Counts want;
    void (*offer)(End& end);
  };
  const Case cases[] = {
      {"alike", {5}, [](End& end) { send_letters(end, 5); }},
      {"of two owners", {2}, [](End& end) { end.send("a", 1, 1, 1), end.send("b", 1, 1, 2); }},
      {"empty", {3}, [](End& end) { end.send(""), end.send(""), end.send(""); }},
      {"alone", {1}, [](End& end) { end.send("a"); }},
      {"of two types", {2, 1}, [](End& end) { end.send("a"), end.send("b"), end.send("c", 1, 2); }},
      {"of two priorities",
       {2, 1},
       [](End& end) { end.send("a", 2), end.send("b", 3), end.send("c", 2); }},
      {"of two lengths",
       {1, 2, 1},
       [](End& end) { end.send("a"), end.send("bc"), end.send("de"), end.send("f"); }},
      {"one cancelled",
       {1, 1, 1},
       [](End& end) {
         end.send("", 1, 0, 1), end.send("", 1, 0, 2), end.send("", 1, 0, 1);
         end.link->forget_owner(2);
       }},
  };
  for (const Case& c : cases) {
    ConnectedPair pair;
    c.offer(*pair.a);
    const auto frames = pair.a->poll(pair.now);
    ASSERT_EQ(frames.size(), 1u) << c.what;
    EXPECT_EQ(messages_by_record(frames[0]), c.want) << c.what;
  }
}

TEST(RunRecord, AMessageInPiecesHasARecordOfItsOwn) {
  ConnectedPair pair;
  const InPieces first(3), second(3);
  send_letters(*pair.a, 2);
  first.send(*pair.a);
  second.send(*pair.a);
  send_letters(*pair.a, 2);
  const auto frames = pair.a->poll(pair.now);
  ASSERT_EQ(frames.size(), 1u);
  EXPECT_EQ(messages_by_record(frames[0]), (Counts{2, 1, 1, 2}));
  pair.carry(frames[0], *pair.b);
  EXPECT_EQ(pair.b->received(), "ab" + first.text() + second.text() + "ab");
}

// A frame has room to note so many pieces; what does not fit goes in the next.
TEST(RunRecord, MessagesInAsManyPiecesAsMayBeTravelAmongOrdinaryOnes) {
  ConnectedPair pair({.frame_bytes_max = 8'972});
  const InPieces most(kMessagePiecesMax);
  std::string expected;
  for (int round = 0; round < 5; ++round) {
    send_letters(*pair.a, 300);
    most.send(*pair.a);
    expected += letters(300) + most.text();
  }
  pair.settle();
  EXPECT_EQ(pair.b->received(), expected);
  pair.a->expect_delivered(5 * 301);
}

TEST(RunRecord, AFrameTakesNoMoreEmptyMessagesThanItsReceiver) {
  ConnectedPair pair;
  for (int i = 0; i < 1'500; ++i) ASSERT_EQ(pair.a->send(""), SendResult::kAccepted);
  const auto frames = pair.a->poll(pair.now);
  ASSERT_EQ(frames.size(), 2u);
  EXPECT_EQ(messages_by_record(frames[0]), Counts{kBatchMessagesMax});
  EXPECT_EQ(messages_by_record(frames[1]), Counts{1'500 - kBatchMessagesMax});
  for (const Frame& frame : frames) pair.carry(frame, *pair.b);
  pair.settle();
  EXPECT_EQ(pair.b->arrivals.size(), 1'500u);
  pair.a->expect_delivered(1'500);
}

TEST(RunRecord, AFrameTakesNoMoreMessagesThanItMay) {
  ConnectedPair pair;
  pair.a->link->set_frame_messages_max(1);
  send_letters(*pair.a, 5);
  const auto alone = pair.a->poll(pair.now);
  ASSERT_EQ(alone.size(), 5u);
  for (const Frame& frame : alone) {
    EXPECT_EQ(messages_by_record(frame), Counts{1});
    pair.carry(frame, *pair.b);
  }
  pair.a->link->set_frame_messages_max(kBatchMessagesMax);
  send_letters(*pair.a, 5);
  const auto together = pair.a->poll(pair.now);
  ASSERT_EQ(together.size(), 1u);
  pair.carry(together[0], *pair.b);
  EXPECT_EQ(pair.b->received(), "abcdeabcde");
  pair.settle();
  pair.a->expect_delivered(10);
}

TEST(RunRecord, ARunEndsWithTheFrameOfTheSmallerEnd) {
  LinkConfig large, small;
  large.frame_bytes_max = 8'972;
  small.frame_bytes_max = 1'472;
  ConnectedPair pair(large, small);
  for (End* const from : {pair.a.get(), pair.b.get()}) {
    End& to = from == pair.a.get() ? *pair.b : *pair.a;
    std::string expected;
    for (std::size_t i = 0; i < 50; ++i) {
      ASSERT_EQ(from->send(letter(i, 100)), SendResult::kAccepted);
      expected += letter(i, 100);
    }
    Counts counts;
    for (const Frame& frame : from->poll(pair.now)) {
      EXPECT_LE(frame.size(), 1'472u);
      for (const std::uint32_t count : messages_by_record(frame)) counts.push_back(count);
      pair.carry(frame, to);
    }
    EXPECT_EQ(counts, (Counts{14, 14, 14, 8}));
    EXPECT_EQ(to.received(), expected);
    pair.settle();
    from->expect_delivered(50);
  }
}

TEST(RunRecord, ARunEndsWithTheCredit) {
  struct Case {
    std::uint32_t window_messages, window_bytes;
    std::uint64_t want;
    Backpressure why;
  };
  const Case cases[] = {
      {16, 10'000, 16, Backpressure::kMessageCredit},
      {64, 155, 15, Backpressure::kByteCredit},
      {64, 160, 16, Backpressure::kByteCredit},
  };
  for (const Case& c : cases) {
    LinkConfig config;
    config.window_messages = c.window_messages;
    config.window_bytes = c.window_bytes;
    config.message_bytes_max = 100;
    ConnectedPair pair(config);
    pair.b->is_busy[1] = true;
    for (std::size_t i = 0; i < 40; ++i) {
      ASSERT_EQ(pair.a->send(letter(i, 10)), SendResult::kAccepted);
    }
    pair.settle();
    EXPECT_EQ(pair.a->link->statistics().messages_sent, c.want);
    EXPECT_EQ(pair.a->link->statistics().payload_bytes_sent, c.want * 10);
    EXPECT_EQ(pair.a->link->backpressure(Priority{1}), c.why);
    pair.b->is_busy[1] = false;
    pair.b->link->redeliver(pair.now);
    pair.settle();
    EXPECT_EQ(pair.a->link->backpressure(Priority{1}), Backpressure::kNone);
    pair.a->expect_delivered(40);
  }
}

// ---- runs that are taken in part ----

TEST(RunRecord, WhatABusyEndpointLeavesOfARunWaitsInItsFrame) {
  ConnectedPair pair;
  for (const std::size_t taken : {0u, 1u, 4u, 39u}) {
    pair.b->arrivals.clear();
    pair.b->arrivals_max = taken;
    send_letters(*pair.a, 40);
    pair.settle();
    EXPECT_EQ(pair.b->received(), letters(taken));
    EXPECT_EQ(pair.b->held.size(), 1u);
    pair.b->arrivals_max = 1'000;
    EXPECT_EQ(pair.b->link->redeliver(pair.now), 40 - taken);
    EXPECT_EQ(pair.b->received(), letters(40));
    EXPECT_TRUE(pair.b->held.empty());
  }
  pair.settle();
  pair.a->expect_delivered(160);
  EXPECT_EQ(pair.a->link->statistics().messages_retransmitted, 0u);
}

TEST(RunRecord, OnlyWhatHasNotEndedOfARunIsSentAgain) {
  ConnectedPair pair({.held_frames_max = 0});  // Messages that were not taken stay.
  const auto sent_again = [&pair] {
    for (int timers = 0; timers < 10; ++timers) {
      pair.now = pair.a->link->next_deadline();
      pair.a->link->on_time(pair.now);
      for (const Frame& frame : pair.a->poll(pair.now)) {
        if (!messages_by_record(frame).empty()) return frame;
      }
    }
    return Frame(kFrameBytesMin);
  };
  pair.b->arrivals_max = 2;
  send_letters(*pair.a, 10);
  pair.carry(pair.a->poll(pair.now).at(0), *pair.b);
  EXPECT_EQ(pair.b->received(), "ab");
  ASSERT_FALSE(pair.b->poll(pair.now).empty());  // The outcomes of two are lost.

  pair.b->arrivals_max = 5;
  Frame again = sent_again();
  EXPECT_EQ(messages_by_record(again), Counts{10});
  pair.carry(again, *pair.b);
  EXPECT_EQ(pair.b->received(), "abcde");
  EXPECT_EQ(pair.b->link->statistics().duplicate_messages, 2u);
  for (const Frame& frame : pair.b->poll(pair.now)) pair.carry(frame, *pair.a);
  EXPECT_EQ(pair.a->outcomes.size(), 3u) << "those of the other three arrive";

  pair.b->arrivals_max = 1'000;
  again = sent_again();
  EXPECT_EQ(messages_by_record(again), (Counts{2, 5})) << "a gap ends a run";
  pair.carry(again, *pair.b);
  EXPECT_EQ(pair.b->received(), letters(10));
  pair.settle(500);
  pair.a->expect_delivered(10);
}

// The header of `end`'s next frame, with a packet number that it will not come to.
FrameHeader next_header(LinkPair& pair, End& end) {
  EXPECT_EQ(end.send("", 7), SendResult::kAccepted);
  auto header = load_record<FrameHeader>(end.poll(pair.now).at(0).data());
  header.packet_number += 1'000;
  return header;
}

RunRecord run_of(std::uint32_t first, std::uint32_t count, std::uint32_t length) {
  RunRecord run;
  run.priority = 1;
  run.type = 1;
  run.sequence = first;
  run.count = static_cast<std::uint16_t>(count);
  run.length = length;
  return run;
}

OutcomeRecord delivered(std::uint32_t first, std::uint32_t count) {
  OutcomeRecord outcome;
  outcome.priority = 1;
  outcome.outcome = static_cast<std::uint16_t>(Outcome::kDelivered);
  outcome.first = first;
  outcome.count = count;
  return outcome;
}

TEST(RunRecord, OutcomesOfPartsOfARunMayOverlapAndRepeat) {
  ConnectedPair pair;
  FrameHeader header = next_header(pair, *pair.b);
  send_letters(*pair.a, 10);
  ASSERT_EQ(pair.a->poll(pair.now).size(), 1u);
  const auto tell = [&](const auto&... outcomes) {
    ++header.packet_number;
    EXPECT_EQ(pair.a->receive(frame_of(header, "", outcomes...), pair.now), FrameError::kNone);
    return pair.a->outcomes.size();
  };
  EXPECT_EQ(tell(delivered(4, 3), delivered(2, 6), delivered(5, 2), delivered(4, 3)), 6u);
  EXPECT_EQ(tell(delivered(0, 1), delivered(0, 2), delivered(0, 8)), 8u);
  EXPECT_EQ(tell(delivered(0, 0xffff'ffff), delivered(0, 10), delivered(3, 7)), 10u);
  EXPECT_EQ(pair.a->link->unresolved(Priority{1}), 0u);
}

TEST(RunRecord, OfARunThatIsEarlyOldOrBeyondTheWindowTheRightPartIsTaken) {
  struct Run {
    std::uint32_t first, count;
  };
  struct Case {
    const char* what;
    std::vector<Run> runs;  // a frame each
    std::size_t delivered;
    std::uint64_t duplicates, beyond;
    std::size_t held;  // frames
  };
  const Case cases[] = {
      {"early", {{3, 4}}, 0, 0, 0, 1},
      {"early, then whole", {{3, 4}, {0, 3}}, 7, 0, 0, 0},
      {"partly there already", {{3, 4}, {0, 10}}, 10, 4, 0, 0},
      {"early twice", {{3, 4}, {1, 8}, {0, 1}}, 9, 4, 0, 0},
      {"old", {{0, 10}, {2, 5}}, 10, 5, 0, 0},
      {"partly old", {{0, 10}, {5, 10}}, 15, 5, 0, 0},
      {"partly beyond the window", {{0, 20}}, 16, 0, 4, 0},
      {"early, partly beyond", {{10, 10}}, 0, 0, 4, 1},
      {"beyond the window", {{16, 10}}, 0, 0, 10, 0},
      {"far behind", {{0xffff'fff0, 10}}, 0, 10, 0, 0},
      {"from far behind on", {{0xffff'fffc, 10}}, 6, 4, 0, 0},
  };
  for (const Case& c : cases) {
    for (const std::uint32_t length : {0u, 3u}) {
      ConnectedPair pair({.window_messages = 16});
      FrameHeader header = next_header(pair, *pair.a);
      for (const Run& run : c.runs) {
        std::string payload;
        for (std::uint32_t i = 0; i < run.count; ++i) payload += letter(run.first + i, length);
        ++header.packet_number;
        const Frame frame = frame_of(header, payload, run_of(run.first, run.count, length));
        EXPECT_EQ(pair.b->receive(frame, pair.now), FrameError::kNone) << c.what;
      }
      std::string expected;
      for (std::size_t i = 0; i < c.delivered; ++i) expected += letter(i, length);
      EXPECT_EQ(pair.b->received(), expected) << c.what;
      EXPECT_EQ(pair.b->arrivals.size(), c.delivered) << c.what;
      EXPECT_EQ(pair.b->link->statistics().duplicate_messages, c.duplicates) << c.what;
      EXPECT_EQ(pair.b->link->statistics().beyond_window, c.beyond) << c.what;
      EXPECT_EQ(pair.b->held.size(), c.held) << c.what;
    }
  }
}

TEST(RunRecord, MalformedRunsAreRefused) {
  LinkConfig config;
  config.message_bytes_max = 4 * 1024 * 1024;
  ConnectedPair pair(config);
  FrameHeader header = next_header(pair, *pair.a);
  const auto refusal = [&](std::size_t payload, const auto&... records) {
    ++header.packet_number;
    return pair.b->receive(frame_of(header, std::string(payload, 'x'), records...), pair.now);
  };
  EXPECT_EQ(refusal(0, run_of(0, 0, 0)), FrameError::kRecord) << "no message";
  EXPECT_EQ(refusal(0, run_of(0, 0, 5)), FrameError::kRecord);
  EXPECT_EQ(refusal(0, run_of(0, 1'025, 0)), FrameError::kRecord) << "too many in a frame";
  EXPECT_EQ(refusal(0, run_of(0, 0xffff, 0)), FrameError::kRecord);
  EXPECT_EQ(refusal(0, run_of(0, 1'000, 0), run_of(1'000, 25, 0)), FrameError::kRecord);
  EXPECT_EQ(refusal(0, MessageRecord{}, run_of(0, 1'024, 0)), FrameError::kRecord);
  RunRecord run = run_of(0, 2, 5);
  run.priority = kPriorities;
  EXPECT_EQ(refusal(10, run), FrameError::kRecord);
  EXPECT_EQ(refusal(0, run_of(0, 1, config.message_bytes_max + 1)), FrameError::kRecord);
  EXPECT_EQ(refusal(9, run_of(0, 2, 5)), FrameError::kLengths);
  EXPECT_EQ(refusal(11, run_of(0, 2, 5)), FrameError::kLengths);
  EXPECT_EQ(refusal(0, run_of(0, 1'024, 4 * 1024 * 1024)), FrameError::kLengths)
      << "2^32 bytes are not none";
  EXPECT_EQ(pair.b->received(), "");

  EXPECT_EQ(refusal(10, run_of(0, 2, 5)), FrameError::kNone);
  EXPECT_EQ(refusal(0, run_of(2, 1'000, 0), run_of(1'002, 24, 0)), FrameError::kNone);
  EXPECT_EQ(pair.b->arrivals.size(), 1'026u);
}

TEST(RunRecord, FeaturesOfANewerReleaseAreIgnored) {
  ConnectedPair pair({}, {.features = ~std::uint64_t{0}});
  send_letters(*pair.a, 3);
  EXPECT_EQ(messages_by_record(pair.a->poll(pair.now).at(0)), Counts{3});
}

}  // namespace
}  // namespace ringroad::test

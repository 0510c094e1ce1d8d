// In a quick exchange, controls wait until the next message has left.
#include <gtest/gtest.h>

#include "tests/unit/core/frame_records.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

// A quick exchange: each message answers the one before, and is the only one under way.
struct Exchange : LinkPair {
  explicit Exchange(const LinkConfig& config = {}) : LinkPair(config) {
    connect();
    say("question", *a, *b);
    b->link->on_time(now);
  }
  void say(const std::string& text, End& from, End& to) {
    now = now + microseconds(1);
    ASSERT_EQ(from.send(text), SendResult::kAccepted);
    const std::vector<Frame> frames = from.poll(now);
    ASSERT_EQ(frames.size(), 1u);
    expect_accepted(to.receive(frames[0], now));
  }
};

TEST(LinkControls, OfAnAnswerWaitUntilTheNextMessageHasLeft) {
  Exchange pair;
  pair.say("answer", *pair.b, *pair.a);
  EXPECT_EQ(pair.a->received(), "answer");
  EXPECT_TRUE(pair.a->outcomes.empty());
  EXPECT_LE(pair.a->link->next_deadline(), pair.now) << "they are due in this pass";

  pair.say("next", *pair.a, *pair.b);
  EXPECT_EQ(pair.b->received(), "questionnext");
  pair.a->link->on_time(pair.now);
  EXPECT_EQ(pair.a->outcomes, (std::map<std::uint64_t, Outcome>{{0, Outcome::kDelivered}}));
  EXPECT_GT(pair.a->link->next_deadline(), pair.now);
}

TEST(LinkControls, InAnExchangeAnAcknowledgementWaitsForTheReplyUntilItsDeadline) {
  Exchange pair({.reply_wait = microseconds(100)});
  EXPECT_TRUE(pair.b->link->has_work()) << "a first message is no exchange";
  pair.say("answer", *pair.b, *pair.a);
  pair.a->link->on_time(pair.now);
  EXPECT_FALSE(pair.a->link->has_work());
  pair.say("next", *pair.a, *pair.b);
  pair.b->link->on_time(pair.now);
  pair.b->expect_delivered(1);

  EXPECT_FALSE(pair.b->link->has_work());
  EXPECT_EQ(pair.b->link->next_deadline(), pair.now + microseconds(100));
  pair.b->link->on_time(pair.now + microseconds(100));
  EXPECT_TRUE(pair.b->link->has_work());
}

TEST(LinkControls, ASecondMessageEndsTheWaitForAReply) {
  Exchange pair({.reply_wait = microseconds(100)});
  pair.say("answer", *pair.b, *pair.a);
  pair.say("more", *pair.b, *pair.a);
  EXPECT_TRUE(pair.a->link->has_work());
}

TEST(LinkControls, ThatWaitCountWhenTheirSessionEnds) {
  Exchange closed, restarted;
  for (Exchange* pair : {&closed, &restarted}) pair->say("answer", *pair->b, *pair->a);
  closed.a->link->close(closed.now);
  restarted.a->link->reset(restarted.now);
  for (const Exchange* pair : {&closed, &restarted}) {
    EXPECT_EQ(pair->a->outcomes, (std::map<std::uint64_t, Outcome>{{0, Outcome::kDelivered}}));
  }
}

// No link of ours writes such frames.
TEST(LinkControls, DoNotWaitWhereTheFrameHasMoreThanAMessage) {
  const MessageRecord answer{.priority = 1, .type = 1, .length = 6};
  const OutcomeRecord outcome{
      .priority = 1, .outcome = static_cast<std::uint16_t>(Outcome::kDelivered), .count = 1};
  const CloseRecord end{.reason = kCloseTellsAll};
  for (const bool is_last : {false, true}) {
    Exchange pair;
    ASSERT_EQ(pair.b->send("answer"), SendResult::kAccepted);
    const auto header = load_record<FrameHeader>(pair.b->poll(pair.now).at(0).data());
    const Frame frame = is_last ? frame_of(header, "answer", outcome, answer, end)
                                : frame_of(header, "answer", answer, outcome);
    LinkPair::expect_accepted(pair.a->receive(frame, pair.now));
    EXPECT_EQ(pair.a->received(), "answer");
    EXPECT_EQ(pair.a->outcomes, (std::map<std::uint64_t, Outcome>{{0, Outcome::kDelivered}}));
  }
}

TEST(LinkControls, WaitNoLongerThanUntilTheNextFrame) {
  Exchange pair;
  pair.say("answer", *pair.b, *pair.a);
  pair.say("more", *pair.b, *pair.a);
  EXPECT_EQ(pair.a->received(), "answermore");
  EXPECT_EQ(pair.a->outcomes.size(), 1u);
}

TEST(LinkControls, GoBeforeMessagesThatMayNeedWhatTheyFree) {
  Exchange pair;
  ASSERT_EQ(pair.a->send("queued", 2), SendResult::kAccepted);
  pair.a->arrivals_max = 0;
  pair.a->when_outcome = [](End& end) { end.arrivals_max = 1; };
  pair.say("answer", *pair.b, *pair.a);
  EXPECT_EQ(pair.a->received(), "answer");
  EXPECT_FALSE(pair.a->link->has_stalled());
}

}  // namespace
}  // namespace ringroad::test

// A link whose peer is silent: when it is dead, and when it only seems so.
#include <gtest/gtest.h>

#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

TEST(LinkSilence, ADeadPeerEndsWhatWasInFlightAsUnknownAndTheRestAsNotSent) {
  ConnectedPair pair({.window_messages = 1});
  ASSERT_EQ(pair.a->send("left"), SendResult::kAccepted);
  ASSERT_EQ(pair.a->send("never"), SendResult::kAccepted);
  const Nanos end = pair.now + seconds(3);
  while (pair.a->link->state() == LinkState::kUp && pair.now < end) {
    pair.a->poll(pair.now);
    pair.now = pair.a->link->next_deadline();
    pair.a->link->on_time(pair.now);
  }
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
  EXPECT_EQ(pair.a->outcomes.at(0), Outcome::kUnknown);
  EXPECT_EQ(pair.a->outcomes.at(1), Outcome::kNotSent);
  pair.settle();
  EXPECT_EQ(pair.a->link->state(), LinkState::kUp);
  EXPECT_EQ(pair.b->link->statistics().sessions, 2u);
  EXPECT_EQ(pair.b->received(), "");
}

TEST(LinkSilence, TimeInWhichThisEndDidNotRunIsNoSilenceOfThePeer) {
  ConnectedPair pair;
  ASSERT_EQ(pair.a->send("left"), SendResult::kAccepted);
  pair.a->poll(pair.now);  // lost on the way
  pair.now = pair.now + pair.a->link->config().dead_after * 3;
  pair.settle();
  EXPECT_EQ(pair.a->link->statistics().sessions, 1u);
  EXPECT_EQ(pair.a->outcomes.at(0), Outcome::kDelivered);
}

TEST(LinkSilence, AnIdleLinkPingsAndStaysUp) {
  ConnectedPair pair;
  for (int i = 0; i < 500; ++i) {
    pair.now = pair.now + milliseconds(10);
    pair.settle(3);
  }
  EXPECT_EQ(pair.a->link->state(), LinkState::kUp);
  EXPECT_EQ(pair.a->link->statistics().sessions, 1u);
}

TEST(LinkSilence, ALongerKeepaliveIntervalPutsThePingOff) {
  ConnectedPair pair;
  Link& link = *pair.a->link;
  link.set_keepalive_interval(seconds(1));
  EXPECT_EQ(link.next_deadline(), link.last_received() + seconds(1));
  link.set_keepalive_interval(milliseconds(1));
  EXPECT_EQ(link.next_deadline(), link.last_received() + link.config().keepalive_interval);
}

// Each answer comes after the next probe has left.
TEST(LinkSilence, AQuietLinkLearnsThatItsRoundTripHasGrownAndStopsProbing) {
  ConnectedPair pair;
  std::deque<std::vector<Frame>> under_way(300);  // a place for each millisecond
  const auto probes_within = [&](Nanos duration) {
    const std::uint64_t before = pair.a->link->statistics().probes_sent;
    for (const Nanos end = pair.now + duration; pair.now < end;) {
      pair.now = pair.now + milliseconds(1);
      for (End* side : {pair.a.get(), pair.b.get()}) side->link->on_time(pair.now);
      under_way.push_back(pair.a->poll(pair.now));
      for (const Frame& frame : under_way.front()) pair.b->receive(frame, pair.now);
      under_way.pop_front();
      for (const Frame& frame : pair.b->poll(pair.now)) pair.a->receive(frame, pair.now);
    }
    return pair.a->link->statistics().probes_sent - before;
  };
  EXPECT_GT(probes_within(seconds(3)), 0u);
  EXPECT_EQ(probes_within(seconds(3)), 0u);
  EXPECT_EQ(pair.a->link->statistics().sessions, 1u);
}

// The time of a loop whose port takes no frame of `a`, until that one's link is down or for 4 s.
void run_unsent(LinkPair& pair, bool is_heard) {
  const Nanos end = pair.now + seconds(4);
  while (pair.a->link->state() == LinkState::kUp && pair.now < end) {
    pair.now = pair.now + milliseconds(5);
    for (End* side : {pair.a.get(), pair.b.get()}) {
      if (pair.now >= side->link->next_deadline()) side->link->on_time(pair.now);
    }
    for (const Frame& frame : pair.b->poll(pair.now)) {
      if (is_heard) LinkPair::expect_accepted(pair.a->receive(frame, pair.now));
    }
  }
}

TEST(LinkSilence, AnIdleLinkWhosePortSendsNothingIsDeadLikeAnyOther) {
  ConnectedPair pair;
  const LinkConfig& config = pair.a->link->config();
  const Nanos start = pair.now;
  run_unsent(pair, false);
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
  EXPECT_GE(pair.now - start, config.dead_after);
  EXPECT_LE(pair.now - start, config.keepalive_interval + config.dead_after + milliseconds(10));
  pair.settle();
  EXPECT_EQ(pair.a->link->state(), LinkState::kUp);
}

// The word that comes in clears what the peer owes, with the ping still waiting for the port.
TEST(LinkSilence, AnIdleLinkWhosePortSendsNothingIsDeadOnceItsPeerIsSilentAsWell) {
  ConnectedPair pair;
  run_unsent(pair, true);
  EXPECT_EQ(pair.b->link->state(), LinkState::kConnecting) << "nobody answered it";
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
}

}  // namespace
}  // namespace ringroad::test

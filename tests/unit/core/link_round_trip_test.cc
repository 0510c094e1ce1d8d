// A link's round trip, as its timers and the rest of the node see it, with default settings.
#include <gtest/gtest.h>

#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

// Two links on a path with a delay, in steps of a millisecond.
struct DelayedPair : LinkPair {
  explicit DelayedPair(Nanos time) : round_trip(time) {}

  // `a` sends a message in every step if `is_streaming`.
  void run(Nanos span, bool is_streaming = false) {
    for (const Nanos end = now + span; now < end;) {
      now = now + milliseconds(1);
      if (is_streaming) (void)a->send("stream");
      serve(*a, to_a_, to_b_);
      if (!is_b_paused) serve(*b, to_b_, to_a_);
    }
  }
  const LinkStatistics& of_a() const { return a->link->statistics(); }
  void expect_measured(Nanos least, Nanos most) const {
    for (const End* side : {a.get(), b.get()}) {
      EXPECT_GE(side->link->statistics().smoothed_rtt.count, least.count);
      EXPECT_LE(side->link->statistics().smoothed_rtt.count, most.count);
    }
  }

  Nanos round_trip;
  bool is_cut = false, is_b_paused = false;

 private:
  using UnderWay = std::multimap<Nanos, Frame>;

  void serve(End& side, UnderWay& in, UnderWay& out) {
    const auto send = [&] {
      for (Frame& frame : side.poll(now)) {
        if (!is_cut) out.emplace(now + round_trip / 2, std::move(frame));
      }
    };
    for (; !in.empty() && in.begin()->first <= now; in.erase(in.begin())) {
      side.receive(in.begin()->second, now);
      send();
    }
    if (now >= side.link->next_deadline()) side.link->on_time(now);
    send();
  }

  UnderWay to_a_, to_b_;
};

TEST(LinkRoundTrip, ALongPathNeedsNoProbeToBeMeasured) {
  DelayedPair pair(milliseconds(300));
  pair.run(seconds(2));
  pair.expect_measured(milliseconds(300), milliseconds(301));
  EXPECT_EQ(pair.b->link->statistics().probes_sent, 0u);
  pair.a->link->reset(pair.now);
  pair.run(seconds(2));
  EXPECT_EQ(pair.of_a().sessions, 2u);
  EXPECT_EQ(pair.of_a().probes_sent, 0u);
}

TEST(LinkRoundTrip, BothEndsFollowThePathWhenIdleAndWhenMessagesGoOneWay) {
  for (const bool is_streaming : {false, true}) {
    SCOPED_TRACE(is_streaming);
    DelayedPair pair(milliseconds(300));
    pair.run(seconds(2), is_streaming);
    pair.round_trip = milliseconds(2);
    pair.run(seconds(1), is_streaming);
    pair.expect_measured(milliseconds(2), milliseconds(5));
    pair.round_trip = milliseconds(300);
    pair.run(seconds(8), is_streaming);
    pair.expect_measured(milliseconds(250), milliseconds(301));
    EXPECT_EQ(pair.of_a().sessions, 1u);
  }
}

TEST(LinkRoundTrip, AnOutageOrAPauseOfThePeerLeavesNoTrace) {
  for (const auto trouble : {&DelayedPair::is_cut, &DelayedPair::is_b_paused}) {
    DelayedPair pair(milliseconds(2));
    pair.run(seconds(1), true);
    pair.*trouble = true;
    pair.run(milliseconds(600), true);
    pair.*trouble = false;
    pair.run(milliseconds(500));
    pair.expect_measured(milliseconds(2), milliseconds(5));
    EXPECT_EQ(pair.of_a().sessions, 1u);
  }
}

// A sample that spans one pause can put the next probe behind the peer's deadline.
TEST(LinkRoundTrip, RepeatedPausesOfBothEndsEndNoSession) {
  for (int run_ms = 1; run_ms <= 40; ++run_ms) {
    for (const bool is_streaming : {false, true}) {
      DelayedPair pair(milliseconds(4));
      pair.run(seconds(1), is_streaming);
      for (int pause = 0; pause < 4; ++pause) {
        (void)pair.a->send("one");
        pair.run(milliseconds(1));
        pair.now = pair.now + milliseconds(1'500);
        pair.run(milliseconds(run_ms), is_streaming);
      }
      pair.run(milliseconds(100));
      ASSERT_EQ(pair.of_a().sessions, 1u) << run_ms << " ms between the pauses, " << is_streaming;
    }
  }
}

TEST(LinkRoundTrip, AQueueCountsInTheTimeThatAPeerHasToAnswer) {
  DelayedPair pair(milliseconds(2));
  pair.run(seconds(1));
  pair.round_trip = milliseconds(400);
  pair.run(seconds(4), true);
  pair.is_cut = true;
  pair.run(seconds(2));
  EXPECT_EQ(pair.a->link->state(), LinkState::kUp);
  pair.run(seconds(2));
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
}

TEST(LinkRoundTrip, ProbesBackOffForAsLongAsThePeerMayBeSilent) {
  DelayedPair pair(milliseconds(2));
  pair.a->link->set_dead_after(seconds(60));
  pair.run(seconds(1));
  pair.is_cut = true;
  pair.run(seconds(59));
  EXPECT_GE(pair.of_a().probes_sent, 8u);
  EXPECT_LE(pair.of_a().probes_sent, 25u);
}

}  // namespace
}  // namespace ringroad::test

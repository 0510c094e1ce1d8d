#include "consensus/replica/vitals.h"

#include <gtest/gtest.h>

namespace ringroad::consensus {
namespace {

using raft::Index;

TEST(Vitals, ANodeIsBehindFromWhenItFirstLackedWhatItStillLacks) {
  Vitals vitals(seconds(1));
  vitals.look({.applied = Index{10}, .committed_by_leader = Index{10}}, seconds(2));
  EXPECT_EQ(vitals.behind_for(seconds(3)), Nanos{});
  vitals.look({.applied = Index{10}, .committed_by_leader = Index{20}}, seconds(3));
  vitals.look({.applied = Index{15}, .committed_by_leader = Index{90}}, seconds(4));
  EXPECT_EQ(vitals.behind_for(seconds(5)), seconds(2));
}

TEST(Vitals, ANodeThatFollowsCloselyIsNotBehindThoughItNeverHasAll) {
  Vitals vitals(seconds(1));
  for (std::uint64_t i = 1; i < 100; ++i) {
    const Nanos now = seconds(1) + milliseconds(static_cast<std::int64_t>(i) * 100);
    vitals.look({.applied = Index{i * 10}, .committed_by_leader = Index{i * 10 + 15}}, now);
    EXPECT_LE(vitals.behind_for(now), milliseconds(200));
  }
}

TEST(Vitals, ANodeThatFallsEverFurtherBehindStaysBehindUntilItFollowsClosely) {
  for (const std::uint64_t slowdown : {3, 4, 10}) {
    Vitals vitals({});
    const auto at = [](std::uint64_t tenths) {
      return milliseconds(static_cast<std::int64_t>(tenths) * 100);
    };
    for (std::uint64_t i = 1; i <= 600; ++i) {
      vitals.look({.applied = Index{i}, .committed_by_leader = Index{i * slowdown}}, at(i));
      EXPECT_GE(vitals.behind_for(at(i)).count, (at(i) - seconds(3)).count) << slowdown;
    }
    for (std::uint64_t i = 601; i <= 602; ++i) {
      vitals.look({.applied = Index{i * 100}, .committed_by_leader = Index{i * 100 + 1}}, at(i));
    }
    EXPECT_EQ(vitals.behind_for(at(602)), Nanos{});
  }
}

TEST(Vitals, TheClockStandsStillOnlyWhileSomebodyNeedsIt) {
  Vitals vitals(seconds(1));
  vitals.look({}, seconds(100));
  EXPECT_EQ(vitals.clock_still_for(seconds(100)), Nanos{});
  vitals.look({.needs_clock = true}, seconds(101));
  EXPECT_EQ(vitals.clock_still_for(seconds(103)), seconds(2));
  vitals.on_clock(seconds(7), seconds(103));
  EXPECT_EQ(vitals.clock_still_for(seconds(104)), seconds(1));
  vitals.look({}, seconds(105));
  EXPECT_EQ(vitals.clock_still_for(seconds(109)), Nanos{});
}

// Flushes that take so long, one after the other, for that time.
Nanos flush(Vitals& vitals, Nanos from, Nanos each, Nanos span) {
  for (const Nanos end = from + span; from < end;) {
    from = from + each;
    vitals.on_flush(each, from);
  }
  return from;
}

TEST(Vitals, ADiskIsSlowAfterAWhileOfSlowFlushesAndQuickAfterAWhileOfQuickOnes) {
  Vitals vitals(seconds(1));
  Nanos now = flush(vitals, seconds(1), milliseconds(1), seconds(1));
  now = flush(vitals, now, milliseconds(900), seconds(2));  // a hiccup
  now = flush(vitals, now, milliseconds(1), seconds(5));
  EXPECT_FALSE(vitals.is_disk_slow());
  now = flush(vitals, now, milliseconds(300), seconds(8));
  EXPECT_TRUE(vitals.is_disk_slow());
  EXPECT_GT(vitals.flush_time(), milliseconds(200));
  now = flush(vitals, now, milliseconds(50), seconds(20));  // neither
  EXPECT_TRUE(vitals.is_disk_slow());
  flush(vitals, now, milliseconds(5), seconds(5));
  EXPECT_FALSE(vitals.is_disk_slow());
}

}  // namespace
}  // namespace ringroad::consensus

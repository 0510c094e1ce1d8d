// How a card's receive ring is shared. tests/sim/link/shared_ring_test.cc shows the effect on
// links.
#include "dataplane/core/ring_shares.h"

#include <gtest/gtest.h>

namespace ringroad {
namespace {

// Of 1,024 places, each of four peers has 64, and 512 can be claimed.
struct RingSharesTest : testing::Test {
  RingSharesTest() { ring.set_peers(4); }
  // The ring has never been empty, unless `is_empty`.
  std::uint32_t share(RingShares::Claim& claim, std::uint32_t frames, bool is_empty = false) {
    return ring.share(claim, frames, is_empty ? now : Nanos{}, now);
  }

  RingShares ring{1'024};
  RingShares::Claim first, second;
  Nanos now = seconds(1);
};

TEST_F(RingSharesTest, AClaimGetsOnlyWhatTheOtherHasGivenBack) {
  EXPECT_EQ(share(first, 0), 64u);
  EXPECT_EQ(share(first, 1), 64u + 512);
  EXPECT_EQ(share(second, 1), 64u);
  EXPECT_EQ(share(first, 100), 64u + 256);
  EXPECT_EQ(share(second, 1), 64u + 100);
  EXPECT_EQ(share(first, 200), 64u + 256);
  EXPECT_EQ(share(second, 1), 64u + 256);
}

TEST_F(RingSharesTest, AClaimEndsWhenTheRingHasGoneRoundTwiceWithoutIt) {
  ASSERT_EQ(share(first, 1), 64u + 512);
  now = now + seconds(1);
  EXPECT_EQ(share(second, 1'024), 64u);
  now = now + seconds(1);
  EXPECT_EQ(share(second, 1'024), 64u + 512);
}

TEST_F(RingSharesTest, AllClaimsEndAfterASilence) {
  ASSERT_EQ(share(first, 1), 64u + 512);
  now = now + kRingShareLifetime * 2;
  EXPECT_EQ(share(second, 1, true), 64u + 512);
}

TEST(RingShareCode, NeverNamesMoreThanTheShareOrLiftsTheLimit) {
  for (std::uint32_t frames = 1; frames < 40'000; ++frames) {
    const std::uint32_t named = ring_share_frames(ring_share_code(frames));
    ASSERT_LE(named, frames);
    ASSERT_GE(named * 5, std::min(frames, 3'120u) * 4);
  }
}

TEST(RingLimit, AddsWhatTheNetworkHoldsAndFallsBackWhenIdle) {
  constexpr Nanos kRoundTrip = microseconds(400);
  RingLimit limit;
  limit.on_ack(1, 4, kRoundTrip, seconds(1));
  const Nanos now = seconds(1) + kRoundTrip;
  limit.on_round_trip(kRoundTrip, microseconds(300));
  limit.on_ack(80, 60, kRoundTrip, now);
  EXPECT_EQ(limit.frames(now), 60u + 20);
  EXPECT_EQ(limit.frames(now + kRingShareLifetime), 4u);
}

TEST(RingLimit, ALongPathHasNoneButALongWaitDoes) {
  RingLimit limit;
  limit.on_round_trip(milliseconds(5), milliseconds(5));
  limit.on_ack(1, 4, milliseconds(5), seconds(1));
  EXPECT_TRUE(limit.is_on());
  limit.on_round_trip(milliseconds(5), microseconds(10));
  limit.on_ack(1, 4, milliseconds(5), seconds(2));
  EXPECT_FALSE(limit.is_on());
}

}  // namespace
}  // namespace ringroad

#include "drivers/interrupt_trust.h"

#include <gtest/gtest.h>

namespace ringroad {
namespace {

TEST(InterruptTrust, IsEarnedSurvivesRareMissesAndEndsWithTheInterrupts) {
  InterruptTrust trust;
  EXPECT_FALSE(trust.is_reliable());
  for (int i = 1; i <= 1'000; ++i) trust.on_packets(i % 10 != 0);
  EXPECT_TRUE(trust.is_reliable());
  for (int i = 0; i < 5; ++i) trust.on_packets(false);
  EXPECT_FALSE(trust.is_reliable() || trust.is_useless());
  for (int i = 0; i < 300; ++i) trust.on_packets(false);
  EXPECT_TRUE(trust.is_useless());
}

TEST(InterruptTrust, ReturnsSoonAfterABurstOfMisses) {
  InterruptTrust trust;
  for (int i = 0; i < 200; ++i) trust.on_packets(false);
  for (int i = 0; i < 15; ++i) trust.on_packets(true);
  EXPECT_FALSE(trust.is_reliable());
  trust.on_packets(true);
  EXPECT_TRUE(trust.is_reliable());
  trust.give_up();
  trust.on_packets(true);
  EXPECT_TRUE(trust.is_useless());
}

}  // namespace
}  // namespace ringroad

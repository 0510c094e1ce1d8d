#include "tools/ringroad-gateway/core/peers.h"

#include <gtest/gtest.h>

namespace ringroad::gateway {
namespace {

class TwoGateways : public testing::Test {
 protected:
  void exchange(Nanos now) {
    one_.read_announcement("ringroad-gateway.2", two_.poll_announcement(now), now);
    two_.read_announcement("ringroad-gateway.1", one_.poll_announcement(now), now);
  }

  Peers one_{"ringroad-gateway.1", "one:4222", Prng(1)};
  Peers two_{"ringroad-gateway.2", "two:4222", Prng(2)};
};

TEST_F(TwoGateways, LeaveAGroupToTheOtherOnlyIfItIsNotServedHere) {
  two_.on_own_group("jobs.*", "g", true);
  two_.on_own_group("jobs.>", "h", true);
  exchange(seconds(1));
  using Shares = std::map<std::string, std::string>;
  EXPECT_EQ(one_.share_out("jobs.a", {}), (Shares{{"ringroad-gateway.2", "g h"}}));
  EXPECT_EQ(one_.share_out("jobs.a", std::vector<std::string>{"g"}),
            (Shares{{"ringroad-gateway.2", "h"}}));
  two_.on_own_group("jobs.>", "h", false);
  exchange(seconds(2));
  EXPECT_EQ(one_.share_out("jobs.a.b", {}), Shares{});
}

TEST_F(TwoGateways, AgreeWhoseTurnAnAgentsEventIs) {
  one_.on_own_group("news", "g", true);
  two_.on_own_group("*", "g", true);
  exchange(seconds(1));
  for (std::uint64_t lot = 0; lot < 4; ++lot) {
    EXPECT_EQ(one_.is_own_turn("news", "g", lot), lot % 2 == 0);
    EXPECT_EQ(two_.is_own_turn("news", "g", lot), lot % 2 == 1);
  }
}

TEST_F(TwoGateways, PauseLongerAfterALongAnnouncement) {
  one_.on_own_group(std::string(1'000'000, 'a'), "g", true);
  EXPECT_FALSE(one_.poll_announcement(seconds(1)).empty());
  one_.on_own_group("b", "g", true);
  EXPECT_TRUE(one_.poll_announcement(milliseconds(1050)).empty());
  EXPECT_FALSE(one_.poll_announcement(milliseconds(1150)).empty());
}

TEST_F(TwoGateways, ForgetTheSilentOneAndBelieveNoOtherAgent) {
  two_.on_own_group("a", "g", true);
  exchange(seconds(1));
  one_.read_announcement("alice", "elsewhere:1\n", seconds(1));
  EXPECT_EQ(one_.addresses(), (std::vector<std::string>{"one:4222", "two:4222"}));
  one_.forget_silent(seconds(4));
  EXPECT_FALSE(one_.is_forsaken());
  one_.forget_silent(seconds(5));
  EXPECT_TRUE(one_.is_forsaken());
  EXPECT_FALSE(one_.has_groups());
}

}  // namespace
}  // namespace ringroad::gateway

// Links with a lane number: their frames name it, and they follow lane 0. And the lane of a flow.
#include <gtest/gtest.h>

#include "dataplane/core/flow_lane.h"
#include "dataplane/core/frame_codec.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

LinkConfig of_lane(std::uint8_t lane, bool encrypts = false, std::uint32_t lanes = 4) {
  LinkConfig config;
  config.lane = lane;
  config.features |= lanes_feature(lanes);
  config.encrypts = encrypts;
  return config;
}

void follow(LinkPair& lane, const LinkPair& first) {
  lane.now = std::max(lane.now, first.now);
  lane.a->link->follow(first.a->link->lead(), lane.now);
  lane.b->link->follow(first.b->link->lead(), lane.now);
}

void give_secret(LinkPair& pair, std::uint64_t id) {
  LinkSecret secret{.bytes = {}, .id = id};
  secret.bytes.fill(static_cast<std::byte>(id));
  pair.a->link->install_secret(secret, false, pair.now);
  pair.b->link->install_secret(secret, true, pair.now);
}

TEST(Lane, FramesNameTheirLaneAndNoOtherTakesThem) {
  ConnectedPair first(of_lane(0)), third(of_lane(3));
  ASSERT_EQ(third.a->send("on lane 3"), SendResult::kAccepted);
  const Frame frame = third.a->poll(third.now).at(0);
  EXPECT_EQ(load_record<FrameHeader>(frame.data()).lane, 3);
  EXPECT_EQ(first.b->receive(frame, first.now), FrameError::kVersion);
  EXPECT_EQ(third.b->receive(frame, third.now), FrameError::kNone);
  EXPECT_EQ(third.b->received(), "on lane 3");
}

TEST(Lane, ALinkHasAsManyAsTheEndWithFewer) {
  LinkPair pair(of_lane(0, false, 16), of_lane(0, false, 3));
  EXPECT_EQ(pair.a->link->lanes(), 0u) << "not up yet";
  pair.connect();
  EXPECT_EQ(pair.a->link->lanes(), 3u);
  EXPECT_EQ(pair.b->link->lanes(), 3u);
}

TEST(Lane, IsClosedUnlessTheSessionOfLaneZeroHasIt) {
  LinkPair first(of_lane(0, false, 2)), second(of_lane(1)), third(of_lane(2));
  follow(second, first);
  EXPECT_EQ(second.a->link->state(), LinkState::kClosed);
  first.connect();
  follow(second, first);
  follow(third, first);
  second.connect();
  EXPECT_EQ(second.a->link->state(), LinkState::kUp);
  EXPECT_EQ(third.a->link->state(), LinkState::kClosed);
}

TEST(Lane, EndsASessionThatIsOlderThanThatOfLaneZeroAndNoOther) {
  ConnectedPair first(of_lane(0));
  LinkPair second(of_lane(1));
  follow(second, first);
  second.connect();
  follow(second, first);
  EXPECT_EQ(second.a->link->state(), LinkState::kUp) << "nothing has changed";

  first.now = second.now + seconds(1);
  first.a->link->reset(first.now);
  first.connect();
  second.now = first.now + milliseconds(1);
  second.a->link->follow(first.a->link->lead(), second.now);
  EXPECT_EQ(second.a->link->state(), LinkState::kConnecting);
  second.connect();
  second.b->link->follow(first.b->link->lead(), second.now);
  EXPECT_EQ(second.b->link->state(), LinkState::kUp) << "the other end has begun it anew";
}

TEST(Lane, TakesEachSecretOfLaneZeroAndForgetsThemWithIt) {
  LinkPair first(of_lane(0, true)), second(of_lane(1, true));
  give_secret(first, 2);
  first.connect();
  follow(second, first);
  second.connect();
  EXPECT_TRUE(second.a->link->is_sealed());

  give_secret(first, 3);
  follow(second, first);
  second.settle();
  ASSERT_EQ(second.a->send("sealed"), SendResult::kAccepted);
  const Frame frame = second.a->poll(second.now).at(0);
  EXPECT_EQ(load_record<FrameHeader>(frame.data()).key_epoch, 3);
  EXPECT_EQ(second.b->receive(frame, second.now), FrameError::kNone);
  EXPECT_EQ(second.a->link->statistics().sessions, 1u);

  // Both before it looks again.
  first.a->link->end_secrets(first.now);
  give_secret(first, 4);
  LinkLead lead = first.a->link->lead();
  lead.lanes = 4;
  lead.is_sealed = true;
  second.a->link->follow(lead, second.now);
  EXPECT_EQ(second.a->link->state(), LinkState::kConnecting);
}

TEST(Lane, IsNeverPlainBesideAnEncryptedLaneZero) {
  LinkPair first(of_lane(0, true));
  give_secret(first, 2);
  first.connect();
  LinkConfig lenient = of_lane(1, true);
  lenient.accepts_plain = true;
  ConnectedPair second(lenient, of_lane(1));
  second.a->link->follow(first.a->link->lead(), second.now);
  second.settle();
  EXPECT_EQ(second.a->link->state(), LinkState::kConnecting);
}

TEST(FlowLane, MovesOnlyWhenAllItsMessagesHaveEnded) {
  FlowLane flow;
  EXPECT_TRUE(flow.may_send(0, true, seconds(1)));
  flow.on_accepted(2);
  flow.on_ended(1);
  EXPECT_FALSE(flow.may_send(3, true, seconds(1)));
  EXPECT_EQ(flow.lane(), 0);
  flow.on_ended(1);
  EXPECT_TRUE(flow.may_send(3, true, seconds(1)));
  EXPECT_EQ(flow.lane(), 3);
}

TEST(FlowLane, StaysWhileThePeerMayStillDeliverWhatEndedAsUnknown) {
  FlowLane flow;
  ASSERT_TRUE(flow.may_send(3, true, seconds(1)));
  flow.stay_until(seconds(3));
  EXPECT_FALSE(flow.may_send(0, false, seconds(2))) << "its lane is down";
  EXPECT_TRUE(flow.may_send(0, true, seconds(2)));
  EXPECT_EQ(flow.lane(), 3);
  EXPECT_TRUE(flow.may_send(0, false, seconds(3)));
  EXPECT_EQ(flow.lane(), 0);
}

}  // namespace
}  // namespace ringroad::test

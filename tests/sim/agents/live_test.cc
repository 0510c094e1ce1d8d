// A request that overtakes its sender's key in the directory. Notes take one step here, while the
// node of `far_` is 50 ms behind the leader.
#include "tests/sim/agents/world.h"

namespace ringroad::agent {
namespace {

using SourcePointer = std::shared_ptr<Source>;

class LateDirectory : public testing::Test {
 protected:
  LateDirectory() {
    for (const std::uint16_t node : consensus::kNodes) {
      if (node != far_node_) set_round_trip(node, milliseconds(100));
    }
    publish(far_, "news", "unheard");
  }

  void set_round_trip(std::uint16_t node, Nanos time) {
    world_.cluster.set_path(node, far_node_, {.round_trip = time});
    world_.cluster.set_path(far_node_, node, {.round_trip = time});
  }
  void publish(Agent& agent, const std::string& topic, const std::string& text) {
    const std::vector events{dist_agent_bytes_t{text.data(), text.size()}};
    dist_agent_written_t written{};
    ASSERT_EQ(agent::publish(agent, topic, events, 60'000, written), DIST_AGENT_OK) << last_error();
  }
  SourcePointer follow(Agent& agent, const std::string& topic) {
    SourcePointer source;
    const dist_agent_follow_t how{DIST_AGENT_TOPIC, DIST_AGENT_FROM_NOW, 0, nullptr};
    EXPECT_EQ(agent::follow(agent, topic, how, world_.soon(), source), DIST_AGENT_OK);
    return source;
  }
  SourcePointer serve(Agent& agent, const std::string& name) {
    SourcePointer source;
    EXPECT_EQ(agent::serve(agent, name, "q/" + name, 1, world_.soon(), source), DIST_AGENT_OK);
    return source;
  }
  SourcePointer call(Agent& agent, const std::string& name) {
    SourcePointer source;
    EXPECT_EQ(begin_call(agent, name, bytes_in("go"), world_.soon(), source), DIST_AGENT_OK);
    return source;
  }
  MessagePointer next(const SourcePointer& source, Nanos timeout = seconds(5)) {
    MessagePointer message;
    (void)source->next(world_.now() + timeout, message);
    return message;
  }
  // All copies of the directory are current, and `far_` knows "news" as a live topic.
  void settle() {
    for (Agent* const agent : {&near_, &far_})
      ASSERT_EQ(agent->directory().sync(world_.soon()), DIST_AGENT_OK);
    world_.run_for(seconds(2));
    publish(far_, "news", "unheard");
  }
  void expect_event_after(const SourcePointer& request, const SourcePointer& news) {
    const MessagePointer cause = next(request);
    ASSERT_NE(cause, nullptr);
    publish(far_, "news", "first");
    const MessagePointer event = next(news);
    ASSERT_NE(event, nullptr) << "the event is lost";
    EXPECT_EQ(event->text(), "first");
  }

  World world_;
  Agent& first_ = world_.open("first");  // there is a leader afterwards
  const std::uint16_t near_node_ = world_.cluster.leader(), far_node_ = world_.cluster.follower();
  Agent& near_ = world_.open("near", near_node_);
  Agent& far_ = world_.open("far", far_node_);
};

TEST_F(LateDirectory, LosesNoEventThatACallCauses) {
  const auto calls = serve(far_, "work");
  settle();
  const auto news = follow(near_, "news"), reply = call(near_, "work");
  expect_event_after(calls, news);
}

TEST_F(LateDirectory, LosesNoEventThatACallCausesThroughAnotherAgent) {
  Agent& relay = world_.open("relay", near_node_);
  const auto calls = serve(far_, "work"), relayed = serve(relay, "pass");
  ASSERT_EQ(relay.directory().sync(world_.soon()), DIST_AGENT_OK);
  settle();
  const auto news = follow(near_, "news"), reply = call(near_, "pass");
  const MessagePointer request = next(relayed);
  const auto second_reply = call(relay, "work");
  expect_event_after(calls, news);
}

TEST_F(LateDirectory, LosesNoEventThatAReplyCauses) {
  const auto calls = serve(near_, "join");
  settle();
  const auto reply = call(far_, "join");
  const MessagePointer request = next(calls);
  const auto news = follow(near_, "news");
  ASSERT_NE(request, nullptr);
  ASSERT_EQ(calls->answer(*request, Note::Type::kReply, {}), DIST_AGENT_OK);
  expect_event_after(reply, news);
}

TEST_F(LateDirectory, LosesNoEventThatALiveEventCauses) {
  const auto orders = follow(far_, "orders");
  publish(near_, "orders", "first");
  ASSERT_NE(next(orders), nullptr);
  settle();
  const auto news = follow(near_, "news");
  publish(near_, "orders", "go");
  expect_event_after(orders, news);
}

// Jobs and inbox messages are entries too. Another key comes first, so that the copy's watch is
// on its way to the leader when the entry arrives.
TEST_F(LateDirectory, LosesNoEventThatAnEntryCauses) {
  Buffer value;
  ASSERT_TRUE(near_.line().ask(declaration("t/orders", {}, true, value), world_.soon()).ok());
  const auto orders = follow(far_, "orders");
  settle();
  const auto other = follow(near_, "other");
  world_.run_for(milliseconds(10));
  const auto news = follow(near_, "news");
  publish(near_, "orders", "go");
  expect_event_after(orders, news);
}

TEST_F(LateDirectory, LosesNoEventOfTheFollowerItself) {
  settle();
  const auto other = follow(near_, "other"), news = follow(far_, "news");
  publish(far_, "news", "first");
  EXPECT_NE(next(news), nullptr);
}

TEST_F(LateDirectory, DelaysNoCallOnceItHasTheCallersKey) {
  const auto calls = serve(far_, "work"), news = follow(near_, "news");
  settle();
  const auto reply = call(near_, "work");
  EXPECT_NE(next(calls, milliseconds(2)), nullptr);
}

TEST_F(LateDirectory, AsksNoLeaderAboutAnEntryAfterWritesOfOtherKeys) {
  Buffer value;
  ASSERT_TRUE(near_.line().ask(declaration("t/orders", {}, true, value), world_.soon()).ok());
  const auto orders = follow(far_, "orders");
  settle();
  const machine::Request put{.kind = Kind::kPut, .key = bytes_in("color")};
  ASSERT_TRUE(near_.line().ask({.request = put}, world_.soon()).ok());
  publish(near_, "orders", "go");
  ASSERT_TRUE(world_.run_until([&] { return orders->has_message(); }));
  EXPECT_NE(next(orders, milliseconds(10)), nullptr);
}

TEST_F(LateDirectory, DelaysCallsOnlyOnceWithoutALeader) {
  const auto calls = serve(far_, "work");
  settle();
  world_.cluster.isolate(far_node_);
  const auto news = follow(near_, "news"), reply = call(near_, "work");
  ASSERT_TRUE(world_.run_until([&] { return calls->has_message(); }));
  bool is_ready = false;
  calls->notify([&] { is_ready = true; });
  EXPECT_FALSE(is_ready) << "an event loop would spin";
  EXPECT_EQ(next(calls, Nanos{}), nullptr);
  ASSERT_TRUE(world_.run_until([&] { return is_ready; }, seconds(1))) << "an event loop is told";
  const MessagePointer first = next(calls, Nanos{});
  EXPECT_NE(first, nullptr);
  const auto second_reply = call(near_, "work");
  EXPECT_NE(next(calls, milliseconds(2)), nullptr);
}

TEST_F(LateDirectory, LetsACallFindTheServerThatHasReplacedAnother) {
  const auto former = serve(near_, "work");
  Agent& successor = world_.open("successor", near_node_);
  settle();
  former->close();
  const auto calls = serve(successor, "work"), reply = call(far_, "work");
  EXPECT_NE(next(calls), nullptr);
}

}  // namespace
}  // namespace ringroad::agent

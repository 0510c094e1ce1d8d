// Where a named follower begins in each topic when it starts again.
#include "tests/sim/agents/world.h"

namespace ringroad::agent {
namespace {

class NamedFollower : public testing::Test {
 protected:
  using Events = std::multiset<std::string>;

  // Makes the topic if it is absent.
  void publish(const std::string& topic, const std::string& text) {
    const std::string stream = "t/" + topic;
    Buffer value;
    ASSERT_TRUE(writer_.line().ask(declaration(stream, {}, true, value), world_.soon()).ok());
    const std::vector events{dist_agent_bytes_t{text.data(), text.size()}};
    dist_agent_written_t written{};
    ASSERT_EQ(append(writer_, stream, writer_.new_entry(), events, world_.soon(), written),
              DIST_AGENT_OK);
  }
  // Removes the topic, or only that follower of it.
  void remove(const std::string& topic, const std::string& follower = "") {
    const std::string stream = "t/" + topic;
    const machine::Request request{
        .kind = Kind::kRemoveStream, .key = bytes_in(stream), .end = bytes_in(follower)};
    ASSERT_TRUE(consensus::is_ok(world_.cluster.told(1, request)));
  }
  // One run of a program that follows "from now", reads all that it gets, and is killed.
  Events run(const std::string& pattern, const char* name = "audit") {
    Agent& agent = world_.open("reader" + std::to_string(++runs_), 2);
    const dist_agent_follow_t how{DIST_AGENT_TOPIC, DIST_AGENT_FROM_NOW, 0, name};
    std::shared_ptr<Source> source;
    EXPECT_EQ(follow(agent, pattern, how, world_.soon(), source), DIST_AGENT_OK);
    Events events;
    for (MessagePointer event; source->next(world_.now() + seconds(1), event) == DIST_AGENT_OK;) {
      events.emplace(static_cast<const char*>(event->data), event->size);
      source->on_release(*event);
    }
    World::halt(agent);
    return events;
  }

  World world_;
  Agent& writer_ = world_.open("writer");
  int runs_ = 0;
};

TEST_F(NamedFollower, GetsTheTopicsThatWereMadeWhileItWasAway) {
  publish("talk.1", "before");
  EXPECT_EQ(run("talk.*"), Events{});
  publish("talk.1", "a");
  publish("talk.2", "b");
  publish("talk.2", "c");
  EXPECT_EQ(run("talk.*"), (Events{"a", "b", "c"}));
  EXPECT_EQ(run("talk.*"), Events{});
  EXPECT_EQ(run("talk.*", "newcomer"), Events{});
}

TEST_F(NamedFollower, GetsThemAlsoIfNoTopicHasItsPosition) {
  for (const auto& [pattern, topic] :
       {std::pair{"a.>", "a.b.c"}, std::pair{"literal", "literal"}}) {
    EXPECT_EQ(run(pattern), Events{});
    publish(topic, "first");
    EXPECT_EQ(run(pattern), Events{"first"}) << pattern;
    remove(topic);
    publish(topic, "second");
    EXPECT_EQ(run(pattern), Events{"second"}) << pattern;
  }
}

TEST_F(NamedFollower, SkipsTheBacklogOfATopicFromWhichItWasRemoved) {
  EXPECT_EQ(run("talk.*"), Events{});
  publish("talk.1", "a");
  EXPECT_EQ(run("talk.*"), Events{"a"});
  publish("talk.1", "backlog");
  remove("talk.1", "audit");
  EXPECT_EQ(run("talk.*"), Events{});
}

}  // namespace
}  // namespace ringroad::agent

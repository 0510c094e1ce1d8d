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

TEST_F(NamedFollower, ContinuesAtTheFirstEventThatItHasNotReleased) {
  publish("talk", "before");
  EXPECT_EQ(run("talk"), Events{});
  Agent& other = world_.open("other");
  std::vector<std::string> texts;
  for (int round = 0; round < 20; ++round) {
    Agent& sender = round % 2 == 0 ? writer_ : other;
    for (int i = 0; i < 100; ++i) texts.push_back(sender.name() + std::to_string(texts.size()));
    std::vector<dist_agent_bytes_t> events;
    for (const std::string& text : std::span(texts).last(100))
      events.push_back({text.data(), text.size()});
    dist_agent_written_t written{};
    ASSERT_EQ(append(sender, "t/talk", sender.new_entry(), events, world_.soon(), written),
              DIST_AGENT_OK);
  }

  Agent& reader = world_.open("reader", 2);
  std::shared_ptr<Source> source;
  ASSERT_EQ(follow(reader, "talk", {DIST_AGENT_TOPIC, DIST_AGENT_FROM_NOW, 0, "audit"},
                   world_.soon(), source),
            DIST_AGENT_OK);
  std::vector<MessagePointer> events(texts.size());
  for (MessagePointer& event : events) ASSERT_EQ(source->next(world_.soon(), event), DIST_AGENT_OK);
  constexpr std::size_t kKept = 1'234;
  for (std::size_t step = 0; step < events.size(); ++step) {
    const std::size_t i = step * 7 % events.size();
    ASSERT_EQ(events[i]->text(), texts[i]);
    ASSERT_TRUE(texts[i].starts_with(events[i]->sender) && *events[i]->sender != '\0');
    ASSERT_STREQ(events[i]->name, "talk");
    if (i != kKept) source->on_release(*events[i]);
  }
  world_.run_for(seconds(1));
  World::halt(reader);
  EXPECT_EQ(run("talk"), Events(texts.begin() + kKept, texts.end()));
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

// Agents in consumer groups.
#include "consensus/agent/group_reader.h"
#include "tests/sim/agents/world.h"
#include "tests/unit/stream/index_commands.h"

namespace ringroad::agent {
namespace {

struct Member {
  Member(World& world, const std::string& name, const char* group, std::uint16_t node)
      : agent(world.open(name, node)) {
    const dist_agent_follow_t how{DIST_AGENT_TOPIC, DIST_AGENT_FROM_BEGINNING, 0, group};
    RR_CHECK(consume(agent, "news", how, 4, world.soon(), source) == DIST_AGENT_OK);
  }

  MessagePointer take(Nanos deadline) const {
    MessagePointer event;
    (void)source->next(deadline, event);
    return event;
  }
  void work(std::multiset<std::uint64_t>& done) {
    if (!source->has_message()) return;
    const MessagePointer event = take({});
    done.insert(event->position);
    EXPECT_EQ(source->answer(*event, Note::Type::kReply, {}), DIST_AGENT_OK);
    ++count;
  }

  Agent& agent;
  std::shared_ptr<Source> source;
  std::size_t count = 0;
};

void publish_news(World& world, std::size_t count, const std::string& text) {
  Agent& writer = world.open("writer");
  Buffer value;
  ASSERT_TRUE(writer.line().ask(declaration("t/news", {}, true, value), world.soon()).ok());
  const std::vector events(count, dist_agent_bytes_t{text.data(), text.size()});
  dist_agent_written_t written{};
  ASSERT_EQ(append(writer, "t/news", writer.new_entry(), events, world.soon(), written),
            DIST_AGENT_OK);
}

TEST(Groups, EachGroupFinishesEachEventOnceThoughAMemberAndANodeDie) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    World world(seed);
    const bool is_indexed = seed % 2 == 0;
    if (is_indexed) world.cluster.told(1, machine::index_of("t/news"));
    publish_news(world, 200, "event");
    Member one(world, "one", "a", 1), two(world, "two", "a", 2), dying(world, "dying", "a", 3),
        other(world, "other", "b", 2);
    ASSERT_NE(dying.take(world.soon()), nullptr);
    World::halt(dying.agent);
    std::multiset<std::uint64_t> a, b, all;
    std::uint64_t indexed_entries = 0;
    const auto work_until = [&](std::size_t count) {
      return world.run_until([&] {
        one.work(a);
        two.work(a);
        other.work(b);
        indexed_entries = machine::check_index(world.cluster.any(1).machine().state(), "t/news");
        return a.size() >= count && b.size() >= count;
      });
    };
    ASSERT_TRUE(work_until(50));
    world.cluster.kill(3);
    ASSERT_TRUE(work_until(200));
    for (std::uint64_t at = 1; at <= 200; ++at) all.insert(at);
    EXPECT_EQ(a, all);
    EXPECT_EQ(b, all);
    EXPECT_EQ(indexed_entries, is_indexed ? 200U : 0U);
    EXPECT_GT(std::min(one.count, two.count), 20U) << "seed " << seed;
    EXPECT_TRUE(world.run_until(
        [&] { return world.index().find(bytes_in("t/news"))->slowest()->second == 201; }));
  }
}

TEST(Groups, ALargeEventStaysWithItsMemberUntilItFailsAndAClosedSourceUsesNoAttempt) {
  World world;
  const std::string text(200'000, 'x');
  publish_news(world, 1, text);
  const Member leaving(world, "leaving", "a", 1);
  ASSERT_TRUE(world.run_until([&] { return leaving.source->has_message(); }));
  leaving.source->close();
  const Member member(world, "member", "a", 2);
  for (std::uint32_t attempt = 1; attempt <= 2; ++attempt) {
    const MessagePointer event = member.take(world.now() + seconds(3));
    ASSERT_NE(event, nullptr);
    EXPECT_TRUE(event->attempt == attempt && event->text() == text);
    EXPECT_EQ(member.take(world.now() + seconds(15)), nullptr);
    member.source->give_up(*event, {});
  }
}

// Reads the group "w" of a topic that keeps only its last entry, as a bucket does for a key.
struct Watcher final : GroupReader::Host {
  Watcher(World& world, const std::string& name, std::uint16_t node, bool can_wait = true)
      : waits(can_wait) {
    Agent& agent = world.open(name, node);
    world.cluster.told(1, machine::index_of("t/key", {.rules = {.subject_entries_max = 1}}));
    world.cluster.told(1,
                       machine::group_of("t/key", "w", {.rules = {.acks = machine::Acks::kNone}}));
    reader =
        std::make_shared<GroupReader>(agent.line(), agent.appenders(), name, "t/key", "w", *this);
    reader->poll();
  }
  ~Watcher() { reader->close(); }

  std::size_t wanted() override { return 100; }
  std::size_t choose(std::span<const Delivery> offered) override { return offered.size(); }
  void on_delivered(std::span<Delivery> delivered) override {
    for (const Delivery& one : delivered) {
      EXPECT_EQ(one.entry.data, std::to_string(one.offer.position));
      EXPECT_TRUE(positions.emplace(one.number, last = one.offer.position).second);
    }
  }
  void on_error(const Reply&) override {}
  bool has_acks() const override { return false; }
  bool may_wait() override { return waits; }

  bool waits;
  std::shared_ptr<GroupReader> reader;
  std::map<std::uint64_t, std::uint64_t> positions;  // by the delivery's number
  std::uint64_t last = 0;
};

void put_in_turn(World& world, int count) {
  Agent& writer = world.open("writer");
  for (int i = 1; i <= count; ++i) {
    const std::string text = std::to_string(i);
    const std::array events{dist_agent_bytes_t{text.data(), text.size()}};
    dist_agent_written_t written{};
    ASSERT_EQ(append(writer, "t/key", writer.new_entry(), events, world.soon(), written),
              DIST_AGENT_OK);
  }
}

TEST(Groups, AWatcherSeesEachOfManyQuickPuts) {
  for (const std::uint16_t node : consensus::kNodes) {
    World world(node);
    world.set_paths({.round_trip = milliseconds(6), .bits_per_second = 1'000'000'000});
    Watcher watcher(world, "watcher", node);
    put_in_turn(world, 200);
    ASSERT_TRUE(world.run_until([&] { return watcher.last == 200; }, seconds(1)));
    EXPECT_EQ(watcher.positions.size(), 200U) << "node " << node;
  }
}

TEST(Groups, WatchersOfOneGroupGetNoEntryTwice) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    World world(seed);
    Watcher one(world, "one", 1), two(world, "two", 2);
    put_in_turn(world, 100);
    ASSERT_TRUE(world.run_until([&] { return std::max(one.last, two.last) == 100; }, seconds(1)));
    one.positions.merge(two.positions);
    EXPECT_TRUE(two.positions.empty());
    std::uint64_t count = 0, before = 0;
    for (const auto& [number, position] : one.positions) {
      EXPECT_EQ(number, ++count);
      EXPECT_GT(position, std::exchange(before, position));
    }
  }
}

TEST(Groups, AReaderThatMayNotWaitPolls) {
  World world;
  Watcher watcher(world, "watcher", 1, false);
  put_in_turn(world, 1);
  EXPECT_FALSE(world.run_until([&] { return watcher.last == 1; }, milliseconds(100)));
  EXPECT_TRUE(world.run_until([&] { return watcher.last == 1; }, seconds(1)));
}

}  // namespace

}  // namespace ringroad::agent

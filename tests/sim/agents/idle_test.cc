// What waiting programs cost: their requests and the log's entries, and that they still wake up.
#include "consensus/agent/route_lease.h"
#include "consensus/machine/renewal_item.h"
#include "tests/sim/agents/world.h"

namespace ringroad::agent {
namespace {

class Idle : public testing::Test {
 protected:
  static constexpr std::int64_t kSeconds = 5;
  struct Cost {
    std::uint64_t entries = 0;
    std::uint64_t reads = 0, writes = 0;  // requests, other than renewals
  };

  // A waiting read is repeated every 5 seconds, so each counts about once.
  Cost idle() {
    world_.run_for(milliseconds(500));
    world_.requests.clear();
    const auto before = machine().applied();
    world_.run_for(seconds(kSeconds));
    Cost cost{.entries = machine().applied().value - before.value};
    world_.requests.erase(Kind::kKeepLease);
    for (const auto& [kind, count] : world_.requests)
      (machine::is_query(kind) ? cost.reads : cost.writes) += count;
    return cost;
  }
  const machine::Machine& machine() { return world_.cluster.any(1).machine(); }
  void tell(const machine::Request& request) {
    ASSERT_TRUE(consensus::is_ok(world_.cluster.told(1, request)));
  }
  // Makes the topics PREFIX0, PREFIX1 and so on.
  void declare_many(const std::string& prefix, std::size_t count) {
    const std::size_t all = world_.index().map().size() + count;
    for (std::size_t i = 0; i < count; ++i)
      world_.cluster.ask(1, machine::declare("t/" + prefix + std::to_string(i)));
    ASSERT_TRUE(world_.run_until([&] { return world_.index().map().size() == all; }));
  }
  void publish(const std::string& topic, const std::string& text) {
    const std::vector events{dist_agent_bytes_t{text.data(), text.size()}};
    dist_agent_written_t written{};
    ASSERT_EQ(append(writer_, "t/" + topic, writer_.new_entry(), events, world_.soon(), written),
              DIST_AGENT_OK);
  }
  std::shared_ptr<Source> follow(Agent& agent, const std::string& pattern,
                                 const char* name = nullptr) {
    std::shared_ptr<Source> source;
    EXPECT_EQ(agent::follow(agent, pattern, {DIST_AGENT_TOPIC, DIST_AGENT_FROM_NOW, 0, name},
                            world_.soon(), source),
              DIST_AGENT_OK);
    return source;
  }
  // Sooner than a waiting read is repeated.
  Nanos promptly() const { return world_.now() + seconds(1); }
  std::string next_text(Source& source) {
    MessagePointer event;
    if (source.next(promptly(), event) != DIST_AGENT_OK) return "nothing";
    source.on_release(*event);
    return {static_cast<const char*>(event->data), event->size};
  }

  World world_;
  Agent& writer_ = world_.open("writer");
};

TEST_F(Idle, AgentsOfOneMemberShareTheEntriesOfTheirRenewals) {
  std::vector<std::pair<Agent*, machine::LeaseId>> agents;
  for (int i = 0; i < 80; ++i) {
    Agent& agent = world_.open("agent" + std::to_string(i), 2);
    agents.emplace_back(&agent, agent.presence().lease());
  }
  const std::int64_t readings = 10, shared = seconds(1).count / machine::kRenewalDelayMax.count;
  const Cost cost = idle();
  EXPECT_LE(cost.entries, (shared + readings + 5) * kSeconds);
  EXPECT_EQ(cost.reads + cost.writes, 0);
  world_.cluster.kill(world_.cluster.leader() == 2 ? 3 : world_.cluster.leader());
  world_.run_for(seconds(4));
  for (const auto& [agent, lease] : agents)
    EXPECT_TRUE(agent->presence().surely_has(lease, Nanos{}));
}

TEST_F(Idle, ASharedEntryTellsEachAgentOfItsOwnLease) {
  Agent& other = world_.open("other");
  const machine::LeaseId own = writer_.presence().lease(), lost = other.presence().lease();
  std::map<machine::LeaseId, dist_registry_error_t> ends;
  const auto renew = [&](machine::LeaseId lease) {
    writer_.line().renew(
        lease, [&ends, lease](const RegistryEnd& end) { ends[lease] = end.error; }, seconds(5));
  };
  renew(own);
  ASSERT_TRUE(world_.run_until([&] { return ends.erase(own) == 1; }));
  renew(own);  // these two wait for the next entry
  renew(lost);
  world_.run_for(milliseconds(2));
  tell({.kind = Kind::kRevokeLease, .lease = lost});
  ASSERT_TRUE(world_.run_until([&] { return ends.size() == 2; }));
  EXPECT_EQ(ends[own], DIST_REGISTRY_OK);
  EXPECT_EQ(ends[lost], DIST_REGISTRY_LEASE_UNKNOWN);
}

TEST_F(Idle, AFollowerOfAPatternHasOneWaitingReadForAllItsTopics) {
  declare_many("talk.", 100);
  declare_many("news.", 1);
  const auto source = follow(world_.open("reader", 2), "*.7");
  const auto all = follow(world_.open("auditor", 3), "talk.*");
  world_.each_step([this] {
    if (world_.prng.below(100) == 0)
      world_.cluster.ask(1, machine::publish("t/news.0", {machine::entry_of("other")}));
  });
  EXPECT_LE(idle().reads, 4);
  publish("talk.7", "old topic");
  EXPECT_EQ(next_text(*source), "old topic");
  EXPECT_EQ(next_text(*all), "old topic");
  tell(machine::declare("t/later.7"));
  publish("later.7", "new topic");
  EXPECT_EQ(next_text(*source), "new topic");
  tell(machine::remove_stream("t/talk.7"));
  EXPECT_LE(idle().reads, 4);
  tell(machine::declare("t/talk.7"));
  publish("talk.7", "made again");
  EXPECT_EQ(next_text(*source), "made again");
}

TEST_F(Idle, AFollowerListsOnlyIfItsNodeHasForgottenTheChangesSinceItsLastRequest) {
  declare_many("talk.", 1);
  const auto awake = follow(world_.open("awake"), "talk.*");
  Agent& sleeper = world_.open("sleeper");
  const auto halted = follow(sleeper, "talk.*");
  world_.run_for(milliseconds(100));
  World::halt(sleeper);
  publish("talk.0", "first");
  tell(machine::declare("t/talk.1"));
  publish("talk.1", "second");
  EXPECT_EQ(next_text(*awake), "first");
  EXPECT_EQ(next_text(*awake), "second");
  world_.requests.clear();
  declare_many("news.", machine::StreamChanges::kRowsMax);
  publish("talk.0", "third");
  EXPECT_EQ(next_text(*awake), "third");
  EXPECT_EQ(world_.requests[Kind::kListStreams], 0);
  World::halt(sleeper, false);
  EXPECT_EQ((std::set{next_text(*halted), next_text(*halted), next_text(*halted)}),
            (std::set<std::string>{"first", "second", "third"}));
  EXPECT_EQ(world_.requests[Kind::kListStreams], 1);
}

TEST_F(Idle, ASourceOfResultsOnlyWaitsAndLearnsOfDroppedOnes) {
  std::shared_ptr<Source> results;
  ASSERT_EQ(await_results(writer_, world_.soon(), results), DIST_AGENT_OK);
  EXPECT_LE(idle().reads, 1);
  const std::string stream = results_name(results->results());
  const std::uint64_t id = world_.index().find(bytes_in(stream))->id.value;
  World::halt(writer_);
  world_.run_for(seconds(6));  // its waiting read has ended
  tell(machine::publish(stream, {machine::entry_of("result")}));
  tell({.kind = Kind::kPurge,
        .key = bytes_in(stream),
        .position = machine::LogPosition{2},
        .after = id});
  World::halt(writer_, false);
  EXPECT_EQ(next_text(*results), "results were dropped unread");
  EXPECT_LE(idle().reads, 1);
  tell(machine::remove_stream(stream));
  MessagePointer none;
  EXPECT_EQ(results->next(promptly(), none), DIST_AGENT_FULL);
}

TEST_F(Idle, AnAgentWhoseNameIsTakenWaitsUntilItIsFree) {
  World::halt(writer_);
  ASSERT_TRUE(world_.run_until([this] { return machine().state().registry.leases().size() == 0; }));
  Agent& successor = world_.open("writer", 2);
  World::halt(writer_, false);
  const Cost cost = idle();
  EXPECT_EQ(cost.writes, 0);
  EXPECT_LE(cost.reads, 1);
  EXPECT_FALSE(writer_.presence().is_named());
  successor.presence().leave();
  EXPECT_EQ(writer_.presence().await_name(promptly()), DIST_AGENT_OK);
}

TEST_F(Idle, AGroupIsKeptWhileItsSubscribersLeaseLastsAndForItsWholeIdleTimeAfterwards) {
  tell(machine::index_of("t/news"));
  tell(machine::group_of("t/news", "group", {.rules = {.idle_max = seconds(2)}}));
  Agent& gateway = world_.open("gateway");
  tell({.kind = Kind::kAcknowledge,
        .key = bytes_in("t/news"),
        .end = bytes_in("group"),
        .lease = gateway.presence().lease(),
        .time = seconds(3)});
  const auto has_group = [this] { return world_.index().tables().groups.map().size() == 1; };
  world_.run_for(seconds(10));
  gateway.presence().leave();
  world_.run_for(seconds(2));
  EXPECT_TRUE(has_group());
  EXPECT_TRUE(world_.run_until([&] { return !has_group(); }, seconds(3)));
}

TEST_F(Idle, APublisherReadsNoRoutesWhileNoKeyChanges) {
  struct NoCopy final : RouteLease::Holder {
    void on_routes(const std::vector<machine::RouteChange>&,
                   std::function<void(bool)> done) override {
      done(true);
    }
  } holder;
  RouteLease lease(writer_.line(), holder);
  lease.start("writer");
  EXPECT_LE(idle().reads, 2);
  EXPECT_GT(lease.valid_until(), world_.now() + seconds(2));
}

TEST_F(Idle, WritersToAFullTopicWaitUntilItHasSpace) {
  tell(machine::declare("t/full", {.when_full = machine::WhenFull::kWait, .bytes_max = 1000}));
  tell(machine::seek("t/full", "slow", 1));
  const std::string text(800, '.');
  publish("full", text);
  int written = 0;
  const auto author = std::make_shared<Author>();
  author->on_written = [&](const Written& one) { written += one.error == DIST_AGENT_OK ? 1 : 0; };
  for (Agent* const agent : {&writer_, &world_.open("second", 2)}) {
    const auto appender = agent->appenders().of("t/full");
    appender->add(author,
                  {.head = agent->new_entry(), .data = bytes_in(text), .deadline = world_.soon()});
    appender->go_on();
  }
  const Cost cost = idle();
  EXPECT_EQ(cost.writes, 0);
  EXPECT_LE(cost.reads, 2);
  for (const int count : {1, 2}) {
    tell(machine::seek("t/full", "slow", count + 1,
                       world_.index().find(bytes_in("t/full"))->id.value));
    EXPECT_TRUE(world_.run_until([&] { return written == count; }, seconds(1)));
  }
}

}  // namespace
}  // namespace ringroad::agent

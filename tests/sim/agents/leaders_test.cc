// The order in which waiters get the lead, and what a handover costs.
#include "tests/sim/agents/world.h"

namespace ringroad::agent {
namespace {

using Candidacy = std::shared_ptr<Source>;
const std::string kLeaderKey = join(kAgentLeaders, "boss");

class Leaders : public World {
 public:
  using World::World;

  Agent& hire() {
    ++hired_;
    return open(join("a", std::to_string(hired_)), 1 + hired_ % 3);
  }
  // Returns when it leads or has joined the queue.
  Candidacy ask(Agent& agent, Nanos timeout = seconds(3600)) {
    Candidacy made;
    const std::size_t before = keys();
    begin_lead(agent, "boss", now() + timeout, made);
    EXPECT_TRUE(run_until([&] { return keys() > before; }));
    return made;
  }
  Term win(const Candidacy& candidacy) {
    Term term;
    EXPECT_EQ(await_lead(*candidacy, term), DIST_AGENT_OK) << last_error();
    candidacy->close();
    EXPECT_GT(term.number, std::exchange(last_term_, term.number));
    return term;
  }
  // Passes the lead on, and expects that candidacy to get it.
  void hand_over(Term& term, const Candidacy& next) {
    resign(term);
    const std::string prefix = next->agent().name() + " ";
    ASSERT_TRUE(run_until([&] { return !leader().empty() && leader() != term.value; }));
    ASSERT_TRUE(leader().starts_with(prefix)) << leader() << " leads, not " << prefix;
    term = win(next);
  }
  std::string leader() {
    const auto* const record = registry().keys().find(bytes_in(kLeaderKey));
    return record == nullptr ? "" : std::string(text_in(record->value.bytes()));
  }
  // Of the leader and the waiters.
  std::size_t keys() {
    std::size_t count = 0;
    const auto& all = registry().keys().map();
    for (auto at = all.lower_bound(bytes_in(kLeaderKey));
         at != all.end() && text_in(at->first.bytes()).starts_with(kLeaderKey); ++at) {
      ++count;
    }
    return count;
  }
  // The agents' requests about the lead that have ended meanwhile, by kind.
  using Requests = std::map<Kind, std::size_t>;
  Requests requests_of(const std::function<void()>& action) {
    run_for(milliseconds(100));
    answered.clear();
    action();
    run_for(milliseconds(100));
    answered.erase(Kind::kKeepLease);
    return answered;
  }

 private:
  const machine::Registry& registry() { return cluster.any(1).machine().state().registry; }

  std::uint16_t hired_ = 0;
  machine::Revision last_term_;
};

TEST(Leaders, TakeTurnsAndOneThatAsksAgainGoesToTheBack) {
  Leaders world;
  Term term = world.win(world.ask(world.hire()));
  std::deque<Candidacy> queue;
  for (int i = 0; i < 5; ++i) queue.push_back(world.ask(world.hire()));
  queue.push_back(world.ask(queue.front()->agent()));
  for (int i = 0; i < 20; ++i) {
    Candidacy again;
    begin_lead(*term.agent, "boss", world.soon(), again);
    ASSERT_NO_FATAL_FAILURE(world.hand_over(term, queue.front()));
    queue.pop_front();
    queue.push_back(again);
    world.run_for(milliseconds(50));
  }
}

TEST(Leaders, WithoutRivalsNeedOneReadAndOneWriteEvenWithoutTime) {
  Leaders world;
  Agent& agent = world.hire();
  EXPECT_EQ(world.requests_of([&] { world.win(world.ask(agent, {})); }),
            (Leaders::Requests{{Kind::kRange, 1}, {Kind::kCompareAndSwap, 1}}));
}

TEST(Leaders, AHandoverIsThreeWritesWithAnyNumberOfWaiters) {
  for (const std::size_t count : {2, 200}) {
    Leaders world;
    Term term = world.win(world.ask(world.hire()));
    std::vector<Agent*> agents(std::min<std::size_t>(count, 20));
    for (Agent*& agent : agents) agent = &world.hire();
    std::vector<Candidacy> queue;
    for (std::size_t i = 0; i < count; ++i) queue.push_back(world.ask(*agents[i % agents.size()]));
    auto cost = world.requests_of([&] {
      for (std::size_t i = 0; i < 2; ++i) world.hand_over(term, queue[i]);
      world.run_for(seconds(3));
    });
    EXPECT_EQ(cost[Kind::kCompareAndSwap] + cost[Kind::kDelete] + cost[Kind::kPut], 2 * 3U);
    EXPECT_LE(cost[Kind::kWatch] + cost[Kind::kGet] + cost[Kind::kRange], 2 * (4 + count))
        << "each waiter looks once for a vacancy, not once for each handover";
    EXPECT_EQ(world.requests_of([&] { world.run_for(Line::kPatience + seconds(1)); }),
              Leaders::Requests{});
  }
}

TEST(Leaders, AWaiterThatLeavesHoldsUpNobody) {
  enum class How : std::uint8_t { kTimesOut, kCancels, kClosesAgent, kIsKilled };
  for (const How how : {How::kTimesOut, How::kCancels, How::kClosesAgent, How::kIsKilled}) {
    for (const std::size_t slot : {0, 1}) {
      Leaders world;
      Term term = world.win(world.ask(world.hire())), none;
      std::vector<Candidacy> queue;
      for (std::size_t i = 0; i < 3; ++i) {
        const bool times_out = i == slot && how == How::kTimesOut;
        queue.push_back(world.ask(world.hire(), seconds(times_out ? 1 : 3600)));
      }
      const Candidacy leaving = queue[slot];
      std::erase(queue, leaving);
      if (how == How::kCancels) leaving->close();
      if (how == How::kClosesAgent) leaving->agent().close();
      if (how == How::kIsKilled) World::halt(leaving->agent());
      if (how == How::kTimesOut) {
        EXPECT_EQ(await_lead(*leaving, none), DIST_AGENT_TIMEOUT);
      }
      for (const Candidacy& next : queue) ASSERT_NO_FATAL_FAILURE(world.hand_over(term, next));
      EXPECT_TRUE(world.run_until([&] { return world.keys() == 1; }));
    }
  }
}

TEST(Leaders, WaitersWithLongLeasesOnAStoppedNodeHoldUpOthersOnlyBriefly) {
  Leaders world;
  world.names_programs = true;
  const auto stopped = static_cast<std::uint16_t>(world.cluster.leader() == 2 ? 3 : 2);
  Term term = world.win(world.ask(world.open("leader", 1)));
  const Candidacy first = world.ask(world.open("first", stopped, seconds(60)));
  const Candidacy second = world.ask(world.open("second", stopped, seconds(60)));
  const Candidacy other = world.ask(world.open("other", 1));
  world.cluster.replica(stopped).leave();
  world.run_for(seconds(1));
  world.cluster.kill(stopped);
  world.run_for(seconds(10));
  ASSERT_EQ(world.keys(), 4U);
  const Nanos began = world.now();
  ASSERT_NO_FATAL_FAILURE(world.hand_over(term, other));
  EXPECT_LT(world.now() - began, seconds(5));
  for (const Nanos timeout : {Nanos{}, seconds(1)}) {
    resign(term);
    world.run_for(milliseconds(100));
    term = world.win(world.ask(other->agent(), timeout));
  }
  world.cluster.start(stopped);
  for (const Candidacy& next : {first, second}) {
    world.run_for(seconds(5));
    ASSERT_NO_FATAL_FAILURE(world.hand_over(term, next));
  }
}

TEST(Leaders, ACancelledWaitLeavesNoKeyAtAnyStage) {
  Leaders world;
  Agent &leader = world.hire(), &waiter = world.hire();
  for (int steps = 0; steps < 40; ++steps) {
    const Term term = world.win(world.ask(leader));
    Candidacy candidacy;
    begin_lead(waiter, "boss", world.soon(), candidacy);
    for (int i = 0; i < steps; ++i) {
      if (i == 20) resign(term);
      world.step();
    }
    candidacy->close();
    resign(term);
    world.run_for(milliseconds(50));
    ASSERT_EQ(world.keys(), 0U) << steps;
  }
}

TEST(Leaders, AWaiterThatLostItsLeaseJoinsAgainAtTheBack) {
  Leaders world;
  Term term = world.win(world.ask(world.hire()));
  const Candidacy suspended = world.ask(world.hire()), other = world.ask(world.hire());
  World::halt(suspended->agent());
  ASSERT_TRUE(world.run_until([&] { return world.keys() == 2; }));
  World::halt(suspended->agent(), false);
  ASSERT_TRUE(world.run_until([&] { return world.keys() == 3; }));
  const Candidacy last = world.ask(world.hire());
  for (const Candidacy& next : {other, suspended, last})
    ASSERT_NO_FATAL_FAILURE(world.hand_over(term, next));
}

TEST(Leaders, AWaiterOnADrainedNodeGivesUpItsTurn) {
  Leaders world;
  Term term = world.win(world.ask(world.open("leader", 1)));
  const Candidacy drained = world.ask(world.open("drained", 2));
  const Candidacy other = world.ask(world.open("other", 3));
  world.drained_node = 2;
  ASSERT_NO_FATAL_FAILURE(world.hand_over(term, other));
  world.drained_node = 0;
  world.hand_over(term, drained);
}

TEST(Leaders, KeepTheirOrderWhenAnAgentThatDoesNotQueueTakesTheKey) {
  Leaders world;
  Term term = world.win(world.ask(world.hire()));
  const Candidacy first = world.ask(world.hire()), second = world.ask(world.hire());
  Agent& old = world.hire();
  world.run_for(milliseconds(100));
  World::halt(first->agent());
  resign(term);
  ASSERT_TRUE(world.run_until([&] { return world.leader().empty(); }));
  term = {.agent = old.shared_from_this(), .key = kLeaderKey, .value = "old"};
  const machine::Request take{.kind = Kind::kCompareAndSwap,
                              .flags = machine::kIfAbsent,
                              .key = bytes_in(term.key),
                              .value = bytes_in(term.value),
                              .lease = old.presence().lease()};
  ASSERT_TRUE(old.line().ask({.request = take}, world.soon()).ok());
  World::halt(first->agent(), false);
  world.run_for(milliseconds(100));
  for (const Candidacy& next : {first, second})
    ASSERT_NO_FATAL_FAILURE(world.hand_over(term, next));
}

TEST(Leaders, KeepTheirOrderWhileMembersRestart) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    Leaders world(seed);
    Term term = world.win(world.ask(world.hire()));
    std::vector<Candidacy> queue(6);
    for (Candidacy& one : queue) one = world.ask(world.hire());
    for (const Candidacy& next : queue) {
      const std::uint16_t node = world.cluster.leader();
      resign(term);
      world.run_for(milliseconds(world.prng.below(10)));
      world.cluster.kill(node);
      world.step();
      world.cluster.start(node);
      term = world.win(next);
    }
  }
}

}  // namespace
}  // namespace ringroad::agent

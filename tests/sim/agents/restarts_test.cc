// Agents that live through an outage of the cluster, or through planned restarts of their nodes.
#include "consensus/replica/planned_restart.h"
#include "tests/sim/agents/team.h"
#include "tests/unit/stream/index_commands.h"

namespace ringroad::agent {
namespace {

constexpr Nanos kHour = seconds(3600);

void go_through_outage(World& world, Nanos downtime) {
  for (const std::uint16_t node : consensus::kNodes) world.cluster.kill(node);
  world.step();
  world.cluster.skip(downtime);
  for (const std::uint16_t node : consensus::kNodes) world.cluster.start(node);
}

bool has_key(World& world, std::string_view key) {
  const machine::State& state = world.cluster.any(world.cluster.leader()).machine().state();
  return state.registry.keys().find(bytes_in(key)) != nullptr;
}

void stop_for_restart(World& world, std::uint16_t node) {
  consensus::RaftReplica& replica = world.cluster.replica(node);
  replica.leave();
  replica.announce_restart();
  EXPECT_TRUE(world.run_until([&] { return !replica.is_announcing_restart(); }, seconds(1)));
  world.cluster.kill(node);
}

void restart(World& world, std::uint16_t node, Nanos away) {
  stop_for_restart(world, node);
  world.run_for(away);
  world.cluster.start(node);
}

TEST(Outage, DelaysCountItAndNoneEndsEarly) {
  for (const Nanos downtime : {seconds(5), seconds(25), kHour * 2, kHour * 24 * 90}) {
    Team team;
    team.hire("worker", always({}));
    std::map<std::uint64_t, Nanos> due;
    const auto submit = [&](Nanos delay) {
      const Nanos time = team.now() + delay;
      due[team.submit(1, "job", {.delay = delay})] = time;
    };
    team.run_for(seconds(1));
    submit(downtime + seconds(15));
    team.run_for(seconds(1));
    submit(downtime / 2);  // no reading of the clock has dated it
    go_through_outage(team, downtime);
    const Nanos back_at = team.now();
    submit(seconds(4));
    EXPECT_EQ(team.finish(seconds(20)), 3U);
    for (const Team::Start& start : team.starts) {
      EXPECT_GE(start.at, due.at(start.id));
      EXPECT_LE(start.at, std::max(due.at(start.id), back_at) + seconds(2));
    }
  }
}

TEST(Outage, ExpiredEventsAreGoneAtTheFirstRead) {
  Team team;
  team.declare([](machine::Keep& keep) { keep.age_max = seconds(20); }, "t/news");
  const auto publish = [&] {
    const std::string event = machine::entry_of("event");
    EXPECT_TRUE(consensus::is_ok(team.cluster.told(1, machine::publish("t/news", {event}))));
  };
  team.run_for(seconds(1));
  publish();
  go_through_outage(team, seconds(25));
  EXPECT_EQ(team.cluster.read(2, "t/news").size(), 0U);
  publish();
  team.run_for(seconds(19));
  EXPECT_EQ(team.cluster.read(2, "t/news").size(), 1U);
}

TEST(Outage, AWorkerKeepsItsLeaseAndItsJob) {
  for (const Nanos downtime : {seconds(40), kHour * 24 * 30}) {
    Team team;
    team.declare([](machine::Keep& keep) { keep.patience = seconds(10); });
    Agent& worker = team.hire("worker", always({downtime + seconds(5)}));
    team.hire("other", always({downtime + seconds(5)}), {.node = 3});
    const machine::LeaseId lease = worker.presence().lease();
    team.submit(1);
    team.run_for(seconds(2));
    go_through_outage(team, downtime);
    EXPECT_EQ(team.finish(), 1U);
    EXPECT_EQ(team.starts.size(), 1U);
    EXPECT_EQ(worker.presence().lease(), lease);
  }
}

TEST(Outage, DoesNotMakeAConsumerIdle) {
  World world;
  world.open("agent");
  const auto apply = [&](const machine::Request& request) {
    const consensus::Told told = world.cluster.told(1, request);
    EXPECT_TRUE(consensus::is_ok(told));
    return told.answer;
  };
  const auto& tables = [&]() -> const machine::StreamTables& { return world.index().tables(); };
  apply(machine::index_of("t/news"));
  apply(machine::group_of("t/news", "group", {.rules = {.idle_max = seconds(10)}}));
  world.run_for(seconds(2));
  go_through_outage(world, kHour);
  world.run_for(seconds(5));
  EXPECT_EQ(tables().groups.map().size(), 1U);
  world.run_for(seconds(5));
  EXPECT_EQ(tables().groups.map().size(), 0U);
}

TEST(RollingRestart, FailsNoJobAndRunsNoneTwice) {
  for (const Nanos away :
       {seconds(1), seconds(4), seconds(45), consensus::kRestartTimeMax - seconds(1)}) {
    Team team;
    team.names_programs = true;
    for (const std::uint16_t node : consensus::kNodes) {
      const auto handler = [away](const Message& job) {
        return Plan{job.id % 2 == 0 ? away / 2 : away * 2};
      };
      team.hire("worker" + std::to_string(node), handler,
                {.threads = 2, .window = 3, .node = node});
    }
    team.submit(16);
    team.run_for(milliseconds(300));
    for (const std::uint16_t node : consensus::kNodes) {
      restart(team, node, away);
      team.run_for(seconds(1));
    }
    EXPECT_EQ(team.finish(away * 8 + seconds(10)), 16U);
    EXPECT_EQ(team.starts.size(), 16U) << away.count;
  }
}

TEST(RollingRestart, TheJobOfAWorkerThatDiedMeanwhileComesAgain) {
  Team team;
  team.names_programs = true;
  Agent& worker = team.hire("dies", always({kHour}));
  team.submit(1);
  team.run_for(seconds(1));
  team.hire("lives", always({}), {.node = 3});
  World::halt(worker);
  restart(team, 2, seconds(10));
  EXPECT_EQ(team.starts.size(), 1U);
  EXPECT_EQ(team.finish(seconds(5)), 1U);
  EXPECT_FALSE(has_key(team, "ringroad/agents/name/dies"));
}

TEST(RollingRestart, ARoleEndsWithItsLeaseWhileTheAgentKeepsItsName) {
  for (const Nanos away : {seconds(1), seconds(30)}) {
    World world;
    world.names_programs = true;
    const auto lead = [&](Agent& agent) {
      std::shared_ptr<Source> candidacy;
      begin_lead(agent, "boss", world.now() + seconds(5), candidacy);
      Term term;
      EXPECT_EQ(await_lead(*candidacy, term), DIST_AGENT_OK) << last_error();
      return term;
    };
    const std::uint16_t node = world.cluster.follower();
    Agent& agent = world.open("leader", node);
    Term term = lead(agent);
    stop_for_restart(world, node);
    const bool outlasts_lease = away > seconds(3);
    world.run_for(std::min(away, milliseconds(3500)));
    EXPECT_NE(has_key(world, "ringroad/leaders/boss"), outlasts_lease);
    if (outlasts_lease) world.run_for(away);
    world.cluster.start(node);
    world.run_for(seconds(5));
    EXPECT_TRUE(has_key(world, "ringroad/agents/name/leader"));
    EXPECT_EQ(agent.presence().lease(), term.lease);
    // The program has not looked at its term during the restart.
    EXPECT_EQ(is_lost(term), outlasts_lease);
    if (outlasts_lease) term = lead(agent);
    EXPECT_FALSE(is_lost(term));
  }
}

}  // namespace
}  // namespace ringroad::agent

// Agents with default settings on long paths. RINGROAD_SEEDS says how many random ones.
#include <cstdlib>

#include "tests/sim/agents/team.h"

namespace ringroad::agent {
namespace {

constexpr consensus::ReplicaCluster::Path kLongestPath{.round_trip = milliseconds(300)};

void expect_each_ran_once(const Team& team) {
  EXPECT_EQ(team.starts.size(), team.submitted);
  EXPECT_TRUE(std::ranges::all_of(team.starts, [](const auto& one) { return one.attempt == 1; }));
}

// A window of jobs takes two claims, of two round trips each. The first ones are smaller.
TEST(Paths, RandomOnesRunAWindowOfJobsInAFewRoundTrips) {
  const char* const seeds = std::getenv("RINGROAD_SEEDS");
  for (std::uint64_t seed = 1; seed <= (seeds ? std::stoull(seeds) : 6); ++seed) {
    const auto path = seed <= 2 ? kLongestPath : random_path(seed);
    SCOPED_TRACE(join("seed ", std::to_string(seed)));
    constexpr std::int64_t kJobs = 256, kWindow = 32;
    const Nanos run_time = seed % 2 == 0 ? milliseconds(50) : Nanos{};
    Team team(seed, path);
    team.hire("only", always({run_time}), {.window = kWindow, .node = team.cluster.follower()});
    team.submit(kJobs);
    const Nanos begun = team.now();
    EXPECT_EQ(team.finish(seconds(200)), std::size_t{kJobs});
    expect_each_ran_once(team);
    const Nanos for_a_window = (path.round_trip + milliseconds(2)) * 5;
    const Nanos limit =
        (run_time * 3 / 2 + milliseconds(2)) * kJobs + for_a_window * (kJobs / kWindow + 4);
    EXPECT_LT((team.now() - begun).count, limit.count);
  }
}

TEST(Paths, WorkersKeepTheirLeasesAndJobsWhenTheLeaderDies) {
  const char* const seeds = std::getenv("RINGROAD_SEEDS");
  for (std::uint64_t seed = 1; seed <= (seeds ? std::stoull(seeds) : 4); ++seed) {
    SCOPED_TRACE(join("seed ", std::to_string(seed)));
    Team team(seed, kLongestPath);
    const std::uint16_t leader = team.cluster.leader();
    Agent& worker = team.hire("only", always({seconds(10)}), {.node = team.cluster.follower()});
    const machine::LeaseId lease = worker.presence().lease();
    team.submit(1);
    team.run_for(seconds(3) + milliseconds(static_cast<std::int64_t>(team.prng.below(750))));
    team.cluster.kill(leader);
    team.run_for(seconds(6));
    team.cluster.start(leader);
    EXPECT_EQ(team.finish(), 1U);
    EXPECT_EQ(worker.presence().lease(), lease);
    expect_each_ran_once(team);
  }
}

TEST(Paths, AWorkerThatClosesDeliversItsLastResults) {
  Team team(1, {{.round_trip = milliseconds(450)}});  // with a queue
  Agent& worker = team.open("only", team.cluster.follower());
  std::shared_ptr<Source> source;
  ASSERT_EQ(serve(worker, "work", "q/work", 4, team.soon(), source), DIST_AGENT_OK);
  team.submit(4);
  std::array<MessagePointer, 4> jobs;
  for (auto& job : jobs) ASSERT_EQ(source->next(team.soon(), job), DIST_AGENT_OK);
  const Buffer result(40'000);  // so each needs a write of its own
  for (auto& job : jobs) ASSERT_EQ(source->answer(*job, Note::Type::kReply, result), DIST_AGENT_OK);
  jobs = {};
  worker.close();
  World::halt(worker);
  EXPECT_EQ(team.finish(seconds(10)), 4U);
}

TEST(Paths, AnAgentIsSureOfItsLeaseFromTheStart) {
  Team team(1, {{.round_trip = milliseconds(450)}});
  const Presence& presence = team.open("first", team.cluster.follower()).presence();
  const machine::LeaseId lease = presence.lease();
  EXPECT_FALSE(team.run_until([&] { return !presence.surely_has(lease, Nanos{}); }, seconds(10)));
}

// The simulated wire has one queue. A short window stands in for BulkQueue, which lets the
// confirmations of renewals pass.
TEST(Paths, AnAgentKeepsItsLeaseWhileItsMemberIsBehindABurst) {
  for (const std::uint64_t megabits : {2, 5, 10}) {
    SCOPED_TRACE(join(std::to_string(megabits), " Mb/s"));
    World world(megabits);
    consensus::ReplicaConfig config;
    config.raft.append_bytes_max = 32 << 10;
    config.raft.inflight_bytes_max = 64 << 10;
    world.set_paths({.round_trip = microseconds(100)}, config);
    const std::uint16_t leader = world.cluster.leader(), slow = world.cluster.follower();
    world.cluster.set_path(
        leader, slow, {.round_trip = milliseconds(30), .bits_per_second = megabits * 1'000'000});
    const Presence& presence = world.open("idle", slow).presence();
    const machine::LeaseId lease = presence.lease();
    const std::string value(25'000, '.');
    for (std::uint64_t i = 0; i < megabits * 40; ++i) {  // for 8 s of the path
      world.cluster.ask(leader, machine::put("key", value));
    }
    EXPECT_FALSE(world.run_until([&] { return !presence.surely_has(lease, Nanos{}); }, seconds(7)));
    EXPECT_GT(world.cluster.any(slow).counts().behind_for, seconds(3));
    EXPECT_NE(world.cluster.any(leader).machine().state().registry.leases().find(lease), nullptr);
  }
}

TEST(Paths, AReceiverOnAFarNodeIsWaitedForLongerThanALocalOne) {
  Courier courier([](const Address&, Bytes, std::uint64_t) { return DIST_NET_WOULD_BLOCK; }, 1,
                  1024);
  courier.set_path_time(1, milliseconds(300));
  const Address local{1, 2}, far{2, 2};
  for (const Address& to : {local, far}) {
    ASSERT_EQ(courier.send(to, Buffer(8 << 20), 0, {}), DIST_NET_SUCCESS);
  }
  EXPECT_EQ(courier.room(local, milliseconds(400)), Room::kNone);
  EXPECT_EQ(courier.room(far, milliseconds(400)), Room::kSoon);
  EXPECT_EQ(courier.room(far, seconds(1)), Room::kNone);
}

}  // namespace
}  // namespace ringroad::agent

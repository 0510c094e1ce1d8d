// What workers cost the cluster while they wait for a job, or run a long one.
#include "tests/sim/agents/team.h"
#include "tests/sim/seed_range.h"

namespace ringroad::agent {
namespace {

std::vector<Agent*> hire_many(Team& team, std::size_t count, const Handler& handler = always({})) {
  std::vector<Agent*> workers;
  for (std::size_t i = 0; i < count; ++i) {
    workers.push_back(&team.hire(join("w", std::to_string(i)), handler,
                                 {.node = static_cast<std::uint16_t>(1 + i % 3)}));
  }
  team.run_for(seconds(1));
  return workers;
}

TEST(WaitingWorkers, AJobCostsThreeCommandsHoweverManyWait) {
  // The larger number takes half a minute, and is near the limit of sessions.
  const int most = seed_range(1).count == 1 ? 150 : 880;
  for (const std::size_t count : {1, 2, 10, most}) {
    Team team;
    team.declare([](auto&) {});
    hire_many(team, count);
    team.commands_for_jobs(1);
    EXPECT_EQ(team.commands_for_jobs(10), 30U) << count << " workers";
  }
}

TEST(WaitingWorkers, FailedJobsThatWaitForTheirLettersWakeNobody) {
  Team team;
  team.declare([](auto& keep) { keep.bytes_max = 1000; }, "d/work");
  hire_many(team, 20, [](const Message& job) {
    return job.text() == "job" ? Plan{} : Plan{.failure = Failure{machine::Verdict::kDead}};
  });
  team.submit(20, std::string(600, 'x'));
  team.run_for(seconds(5));
  ASSERT_GT(team.index().tables().jobs.spent().size(), 10U);
  team.submitted = team.results.size();
  EXPECT_EQ(team.commands_for_jobs(5), 15U);
}

TEST(WaitingWorkers, ManyJobsAtOnceWakeAsManyWorkers) {
  Team team;
  team.declare([](auto&) {});
  hire_many(team, 60, always({seconds(5)}));
  const std::uint64_t claims = team.requests[Kind::kClaim];
  team.submit(40);
  EXPECT_TRUE(team.run_until([&] { return team.starts.size() == 40; }, milliseconds(25)));
  team.run_for(seconds(1));
  EXPECT_EQ(team.requests[Kind::kClaim] - claims, 40U);
}

TEST(WaitingWorkers, AHaltedOneOrADeadNodeDelaysAJobOnlyBriefly) {
  for (const bool kills_node : {false, true}) {
    Team team;
    team.declare([](auto&) {});
    const auto node = static_cast<std::uint16_t>(team.cluster.leader() == 2 ? 3 : 2);
    Agent& first = team.hire("first", always({}), {.node = node});
    team.commands_for_jobs(1);
    hire_many(team, 6);
    kills_node ? team.cluster.kill(node) : World::halt(first);
    for (int i = 0; i < 5; ++i) {
      team.submit(1);
      team.finish(milliseconds(150));
    }
  }
}

TEST(WaitingWorkers, OneThatRunsALongJobAsksNothingAndLearnsOfACancellationAtOnce) {
  Team team;
  team.declare([](auto& keep) { keep.patience = seconds(1000); });
  team.hire("only", always({seconds(1000)}), {.heeds_revocation = true});
  const std::uint64_t id = team.submit(1);
  team.run_for(seconds(1));
  team.requests.clear();
  team.run_for(seconds(20));
  EXPECT_EQ(team.requests[Kind::kListJobs] + team.requests[Kind::kReport], 0U);
  ASSERT_EQ(team.cancel(id), DIST_AGENT_OK);
  EXPECT_TRUE(team.run_until([&] { return team.revocations == 1; }, milliseconds(20)));
}

}  // namespace
}  // namespace ringroad::agent

// When a queue's jobs start: next to idle workers, under its rules, and after a postponement.
#include "tests/sim/agents/team.h"

namespace ringroad::agent {
namespace {

using machine::Verdict;

// "long" runs for an hour, "good" succeeds, and other jobs end as `failure` says.
Handler failing_with(const Failure& failure, std::uint32_t attempts = 1000) {
  return [=](const Message& job) {
    if (job.text() == "long") return Plan{seconds(3000)};
    return job.text() == "good" || job.attempt > attempts ? Plan{} : Plan{.failure = failure};
  };
}

void hire_next_to_a_busy_worker(Team& team, const Handler& handler) {
  team.hire("busy", handler);
  team.submit(1, "long");
  team.run_for(seconds(1));
  team.hire("idle", handler);
}

TEST(IdleWorkers, GetTheJobsThatTheyAskedToRetry) {
  for (const std::size_t count : {3, 50}) {
    Team team;
    hire_next_to_a_busy_worker(team, failing_with({.delay = seconds(1), .why = "429"}, 1));
    team.submit(count);
    EXPECT_TRUE(team.run_until([&] { return team.results.size() == count; }, seconds(2)));
  }
}

TEST(IdleWorkers, GetAGoodJobAfterBadOnes) {
  for (const Verdict verdict : {Verdict::kDead, Verdict::kRetry}) {
    Team team;
    hire_next_to_a_busy_worker(team, failing_with({verdict}));
    team.submit(10, "bad");
    team.run_for(seconds(verdict == Verdict::kDead ? 1 : 30));
    const std::uint64_t good = team.submit(1, "good");
    EXPECT_TRUE(team.run_until([&] { return team.results.contains(good); },
                               milliseconds(verdict == Verdict::kDead ? 100 : 1300)));
  }
}

TEST(IdleWorkers, ReachGoodJobsBehindManyBadOnes) {
  Team team;
  hire_next_to_a_busy_worker(team, failing_with({}));
  for (std::size_t round = 1; round <= 3; ++round) {
    team.submit(50, "bad");
    team.submit(10, "good");
    EXPECT_TRUE(team.run_until([&] { return team.results.size() == round * 10; }, seconds(2)));
    team.run_for(seconds(2));
  }
}

TEST(IdleWorkers, GetTheJobsInABusyWorkersWindow) {
  for (const Nanos time : {milliseconds(15), milliseconds(400), seconds(20)}) {
    Team team;
    team.submit(1000);
    team.hire("greedy", always({time}), {.window = 1024});
    team.run_for(milliseconds(100));
    team.hire("late", always({}), {.window = 64});
    EXPECT_TRUE(team.run_until([&] { return team.results.size() >= 999; }, seconds(2)));
  }
}

TEST(IdleWorkers, ThatAreBrokenUseNoLastAttempt) {
  for (const Failure& failure : {Failure{}, Failure{.delay = milliseconds(100)}}) {
    Team team;
    team.hire("good", always({seconds(100)}));
    team.submit(3);
    team.run_for(seconds(1));
    team.hire("broken", always({.failure = failure}));
    EXPECT_EQ(team.finish(seconds(302)), 3U);
  }
}

TEST(Pause, HoldsNewJobsAndRetriesThroughARestart) {
  Team team;
  team.hire("only", [](const Message& job) {
    return job.attempt == 1 ? Plan{seconds(1), Failure{}} : Plan{};
  });
  team.submit(3);
  team.run_for(milliseconds(500));
  team.set({.is_paused = true}, machine::kSetsPaused);
  team.submit(1);
  for (const std::uint16_t node : consensus::kNodes) team.cluster.kill(node);
  for (const std::uint16_t node : consensus::kNodes) team.cluster.start(node);
  team.run_for(seconds(30));
  EXPECT_EQ(team.starts.size(), 1U);
  team.set({}, machine::kSetsPaused);
  EXPECT_TRUE(team.run_until([&] { return team.starts.size() > 1; }, milliseconds(100)));
  EXPECT_EQ(team.finish(), 4U);
}

TEST(RateLimit, HoldsAcrossWorkersAndIsReached) {
  for (const auto& [interval, count] :
       {std::pair{seconds(30), 3}, {milliseconds(200), 40}, {milliseconds(1), 4000}}) {
    Team team;
    team.set({.start_interval = interval}, machine::kSetsRate);
    for (const char* name : {"a", "b", "c"})
      team.hire(name, always({}), {.threads = 4, .window = 256});
    team.run_for(seconds(20));  // idle time earns no burst
    team.submit(count);
    ASSERT_EQ(team.finish(seconds(100)), std::size_t(count));
    const Nanos time = team.starts.back().at - team.starts.front().at;
    EXPECT_GE(time, interval * (count - 1) - milliseconds(400));
    EXPECT_LE(time, interval * (count - 1) + milliseconds(300));
  }
}

TEST(Backoff, FollowsTheQueuesRules) {
  Team team;
  team.set({.backoff = seconds(10), .backoff_max = seconds(20)},
           machine::kSetsBackoff | machine::kSetsBackoffMax);
  team.hire("only", always(kFails));
  team.submit(1);
  EXPECT_EQ(team.finish(seconds(80)), 0U);
  ASSERT_EQ(team.starts.size(), 5U);
  for (std::size_t i = 0; i < 4; ++i) {
    const Nanos pause = team.starts[i + 1].at - team.starts[i].at, most = seconds(i == 0 ? 10 : 20);
    EXPECT_TRUE(pause >= most / 2 && pause <= most + milliseconds(600)) << pause.count;
  }
}

TEST(Postponing, OutlastsAnOutageWithOneAttempt) {
  Team team;
  team.declare([](auto& keep) { keep.attempts_max = 1; });
  const Nanos end = team.now() + seconds(60);
  for (const char* name : {"a", "b"}) {
    team.hire(name,
              [&](const auto&) {
                return team.now() < end
                           ? Plan{.failure = Failure{Verdict::kPostponed, seconds(5), "down"}}
                           : Plan{};
              },
              {.threads = 8});
  }
  const std::uint64_t id = team.submit(200);
  team.run_for(seconds(2));
  const Team::Job job = team.inspect(id);
  EXPECT_EQ(std::tie(job.state, job.attempts, job.last_error), std::tuple("delayed", 0U, "down"));
  EXPECT_EQ(team.index().tables().jobs.delayed(team.queue().id), 200U);
  EXPECT_EQ(team.finish(seconds(65)), 200U);
}

TEST(Revocation, ReachesTheHandlerWithinHalfASecond) {
  for (const bool cancels : {false, true}) {
    Team team;
    team.declare([](auto& keep) { keep.patience = seconds(10); });
    Source& service = *team.hire("only", always({seconds(100)})).services.at("work");
    const std::uint64_t id = team.submit(1);
    team.run_for(milliseconds(cancels ? 3000 : 9900));
    EXPECT_EQ(service.revocations(), 0U);
    if (cancels) team.cancel(id);
    EXPECT_TRUE(team.run_until([&] { return service.revocations() == 1; },
                               milliseconds(cancels ? 500 : 600)));
  }
}

TEST(Revocation, FollowsTheRemovalOfTheQueue) {
  Team team;
  Source& service = *team.hire("only", always({seconds(100)})).services.at("work");
  team.submit(1);
  team.run_for(seconds(3));
  const machine::Request removal{.kind = Kind::kRemoveStream, .key = bytes_in("q/work")};
  ASSERT_TRUE(team.boss->line().ask({.request = removal}, team.soon()).ok());
  EXPECT_TRUE(team.run_until([&] { return service.revocations() == 1; }, milliseconds(500)));
}

}  // namespace
}  // namespace ringroad::agent

// What a job goes through, with default settings unless a test declares others.
#include "consensus/agent/job_timeout.h"
#include "tests/sim/agents/team.h"

namespace ringroad::agent {
namespace {

using machine::Verdict;

std::ptrdiff_t starts_at(const Team& team, const std::string& worker) {
  return std::ranges::count(team.starts, worker, &Team::Start::worker);
}
bool are_first_attempts(const Team& team) {
  return std::ranges::all_of(team.starts, [](const auto& start) { return start.attempt == 1; });
}

TEST(Retries, AllJobsSucceedNextToABrokenWorker) {
  for (const std::size_t broken_threads : {1, 4, 64}) {
    Team team(broken_threads);
    team.hire("good", always({seconds(1)}), {.threads = 4});
    team.hire("broken", always(kFails), {.threads = broken_threads, .node = 3});
    team.submit(100);
    EXPECT_EQ(team.finish(seconds(30)), 100U);
  }
}

TEST(Retries, ABrokenWorkerDoesNotGoThroughALongQueue) {
  Team team;
  team.hire("good", always({seconds(1)}));
  team.hire("broken", always(kFails), {.threads = 4});
  team.submit(5000);
  team.run_for(seconds(30));
  EXPECT_LE(starts_at(team, "broken"), 100 + 4 + 30) << "then one a second";
}

TEST(Retries, AllJobsSurviveABrokenWorkerNextToOneAtARateLimit) {
  Team team;
  team.hire("limited", [&, end = team.now() + seconds(40)](const Message&) {
    return team.now() < end ? Plan{seconds(1), Failure{.delay = seconds(10)}} : Plan{};
  });
  team.submit(30);
  team.run_for(seconds(4));
  team.hire("broken", always(kFails));
  EXPECT_EQ(team.finish(), 30U);
}

TEST(Retries, AllJobsSurviveABrokenWorkerNextToOneInALongCall) {
  for (const Nanos delay : {seconds(1), seconds(30)}) {
    Team team;
    team.hire("good", [](const Message& one) {
      return Plan{seconds(one.kind == DIST_AGENT_CALL ? 100 : 0)};
    });
    std::shared_ptr<Source> call;
    ASSERT_EQ(begin_call(*team.boss, "work", {}, team.now() + seconds(200), call), DIST_AGENT_OK);
    team.submit(10);
    team.run_for(delay);
    team.hire("broken", always(kFails));
    EXPECT_EQ(team.finish(seconds(110)), 10U);
  }
}

TEST(Retries, ABadJobDiesAlthoughAWorkerHasStoppedServing) {
  Team team;
  Agent& former = team.hire("former", always({}));
  team.submit(1);
  team.finish();
  former.services.at("work")->close();
  team.hire("only", always(kFails));
  team.submit(1);
  EXPECT_EQ(team.finish(seconds(700)), 1U);
}

TEST(Retries, AWorkerThatAlwaysAsksForOneFailsNoJobEither) {
  Team team;
  team.hire("good", always({seconds(1)}), {.threads = 4});
  team.hire("limited", always({.failure = Failure{.delay = seconds(1)}}));
  team.submit(100);
  EXPECT_EQ(team.finish(), 100U);
}

TEST(Retries, JobsThatNobodyWantsStarveNoOthers) {
  Team team;
  team.submit(10, "unwanted");
  team.submit(1);
  team.hire("only", [](const Message& job) {
    return job.text() == "job" ? Plan{} : Plan{milliseconds(50), Failure{Verdict::kPassed}};
  });
  EXPECT_TRUE(team.run_until([&] { return team.results.size() == 1; }, seconds(10)));
}

TEST(Retries, AFewLongJobsSurviveABrokenWorkerToo) {
  Team team;
  team.hire("good", always({seconds(170)}));
  team.hire("broken", always(kFails));
  team.submit(2);
  EXPECT_EQ(team.finish(seconds(350)), 2U);
}

TEST(Retries, AWorkerThatIsRepairedGetsItsShareAgain) {
  Team team;
  team.hire("good", always({seconds(1)}));
  team.hire("repaired", [&](const auto&) { return team.now() < seconds(10) ? kFails : Plan{}; });
  team.submit(200);
  EXPECT_EQ(team.finish(seconds(25)), 200U);
}

TEST(Retries, AnOutageOfFiveSecondsLosesNoJob) {
  Team team;
  team.submit(1000);
  const Nanos end = team.now() + seconds(5);
  team.hire("only", [&](const auto&) { return team.now() < end ? kFails : Plan{}; },
            {.threads = 8});
  EXPECT_EQ(team.finish(), 1000U);
}

TEST(Retries, ThePauseDoublesWithJitter) {
  Team team;
  team.hire("only", always(kFails));
  const std::uint64_t first = team.submit(10);
  EXPECT_EQ(team.finish(), 0U);
  std::set<std::int64_t> last_pauses;
  for (std::uint64_t id = first; id < first + 10; ++id) {
    const auto starts = team.starts_of(id);
    ASSERT_EQ(starts.size(), 5U);
    for (int i = 0; i < 4; ++i) {
      const Nanos pause = starts[i + 1].at - starts[i].at;
      EXPECT_TRUE(pause >= milliseconds(500 << i) && pause <= milliseconds((1000 << i) + 600))
          << pause.count;
      EXPECT_EQ(starts[i + 1].last_error, "wrong API key");
    }
    last_pauses.insert((starts[4].at - starts[3].at).count / milliseconds(500).count);
  }
  EXPECT_GE(last_pauses.size(), 4U);
}

TEST(Retries, AnotherWorkerComesFirst) {
  for (const Verdict verdict : {Verdict::kRetry, Verdict::kPassed}) {
    Team team;
    const auto once = [&](const Message& job) {
      return team.starts_of(job.id).size() == 1 ? Plan{.failure = Failure{verdict}} : Plan{};
    };
    for (const char* name : {"ann", "ben"}) team.hire(name, once);
    const std::uint64_t id = team.submit(1);
    ASSERT_EQ(team.finish(), 1U);
    EXPECT_NE(team.starts.at(0).worker, team.starts.at(1).worker);
    EXPECT_EQ(team.results[id].attempts, verdict == Verdict::kPassed ? 1U : 2U);
  }
}

TEST(Retries, AHandlerChoosesTheTime) {
  Team team;
  team.hire("only", [](const Message& job) {
    return job.attempt == 1 ? Plan{.failure = Failure{.delay = seconds(40), .why = "429"}} : Plan{};
  });
  const std::uint64_t id = team.submit(1);
  team.run_for(seconds(10));
  const Team::Job job = team.inspect(id);
  EXPECT_EQ(std::tie(job.state, job.attempts, job.last_error), std::tuple("delayed", 1U, "429"));
  EXPECT_NEAR(static_cast<double>(job.due_in_ms), 30'000, 300);
  ASSERT_EQ(team.finish(), 1U);
  const Nanos pause = team.starts.at(1).at - team.starts.at(0).at;
  EXPECT_TRUE(pause >= seconds(40) && pause < milliseconds(40'300)) << pause.count;
}

TEST(Attempts, JobsThatCannotBeReadUseNone) {
  for (const std::size_t bytes : {10, 100'000}) {
    Team team;
    team.declare([](auto& keep) { keep.copies = 1; });
    team.submit(20, std::string(bytes, 'j'));
    for (int i = 0; i < 300; ++i) team.cluster.told(1, machine::put("key", std::string(1000, 'v')));
    team.run_for(seconds(15));
    const auto keeper =
        (*team.cluster.any(1).keeper().placement().keepers(team.queue().id, 1).begin()).value;
    team.cluster.kill(keeper);
    for (const char* name : {"a", "b", "c", "d", "e", "f"}) {
      team.hire(name, always({}), {.node = static_cast<std::uint16_t>(keeper % 3 + 1)});
    }
    team.run_for(seconds(300));
    EXPECT_TRUE(team.starts.empty());
    team.cluster.start(keeper);
    EXPECT_EQ(team.finish(), 20U);
    EXPECT_TRUE(are_first_attempts(team));
  }
}

TEST(Attempts, ALongJobRunsOnce) {
  Team team;
  for (const char* name : {"a", "b", "c", "d", "e", "f"}) team.hire(name, always({seconds(170)}));
  team.submit(1);
  EXPECT_EQ(team.finish(seconds(171)), 1U);
  EXPECT_EQ(team.starts.size(), 1U);
}

TEST(Attempts, AnOutageOfTheClusterRevokesNoJob) {
  Team team;
  team.hire("only", always({seconds(20)}), {.heeds_revocation = true});
  team.submit(1);
  team.run_for(seconds(1));
  for (const std::uint16_t node : consensus::kNodes) team.cluster.isolate(node);
  team.run_for(seconds(10));
  team.cluster.heal();
  EXPECT_EQ(team.finish(), 1U);
  EXPECT_EQ(team.starts.size(), 1U);
}

TEST(Attempts, AChosenTimeoutIsNotExtendedAndTheLateHandlerLearnsOfIt) {
  Team team;
  team.declare([](auto& keep) { keep.patience = JobTimeout::chosen(seconds(30)); });
  team.hire("only", [](const Message& job) { return Plan{seconds(job.attempt == 1 ? 170 : 5)}; },
            {.threads = 2, .heeds_revocation = true});
  const std::uint64_t id = team.submit(1);
  ASSERT_EQ(team.finish(seconds(36)), 1U);
  EXPECT_EQ(team.revocations, 1U);
  EXPECT_EQ(team.results[id].text, "job");
  EXPECT_EQ(team.starts.at(1).last_error, "its worker was late");
}

TEST(Attempts, JobsInAWindowDoNotTimeOut) {
  Team team;
  team.declare([](auto& keep) { keep.patience = seconds(2); });
  for (const char* name : {"a", "b"}) team.hire(name, always({milliseconds(500)}), {.window = 16});
  team.submit(60);
  EXPECT_EQ(team.finish(), 60U);
  EXPECT_EQ(team.starts.size(), 60U);
}

TEST(Attempts, ADeadWorkerUsesOnlyThoseOfItsRunningJobs) {
  for (const std::size_t quick_jobs : {0, 200}) {
    Team team;
    team.declare([](auto& keep) { keep.attempts_max = 1; });
    const std::uint64_t fatal = team.submit(quick_jobs + 16) + quick_jobs;
    team.hire("dies",
              [=](const Message& job) {
                return job.id == fatal
                           ? Plan{.time = seconds(quick_jobs == 0 ? 0 : 2), .crashes = true}
                           : Plan{};
              },
              {.window = 16});
    team.run_for(seconds(10));
    team.hire("heir", always({}));
    EXPECT_EQ(team.finish(), quick_jobs + 15);
    EXPECT_EQ(team.starts_of(fatal).size(), 1U);
  }
}

TEST(Attempts, AHungWorkerReturnsItsWindowAndGoesOnLater) {
  Team team;
  team.submit(4);
  team.hire("hung", [&](const auto&) { return Plan{seconds(team.starts.size() == 1 ? 100 : 0)}; },
            {.window = 4});
  team.run_for(seconds(1));
  Agent& other = team.hire("other", always({}));
  EXPECT_TRUE(team.run_until([&] { return team.results.size() == 3; }, seconds(1)));
  other.close();
  team.submit(1);
  EXPECT_EQ(team.finish(seconds(100)), 5U);
  EXPECT_TRUE(are_first_attempts(team));
}

TEST(Attempts, AThirdAttemptIdlesNoOtherThread) {
  Team team;
  team.hire("only",
            [](const Message& job) {
              return job.text() == "job" ? Plan{} : job.attempt < 3 ? kFails : Plan{seconds(15)};
            },
            {.threads = 16});
  team.submit(1, "troubled");
  ASSERT_TRUE(team.run_until([&] { return team.starts.size() == 3; }));
  team.submit(20);
  EXPECT_TRUE(team.run_until([&] { return team.results.size() == 20; }, seconds(1)));
}

TEST(Attempts, AJobThatKillsItsWorkersIsTheOnlyDeadLetter) {
  Team team;
  const std::uint64_t poison = team.submit(40) + 3;
  for (int i = 0; i < 8; ++i) {
    team.hire(join("w", std::to_string(i)),
              [=](const Message& job) {
                return Plan{.time = milliseconds(job.id == poison ? 100 : 300),
                            .crashes = job.id == poison};
              },
              {.threads = 8});
    team.run_for(seconds(6));
  }
  EXPECT_EQ(team.finish(), 39U);
  EXPECT_EQ(team.starts_of(poison).size(), 5U);
}

TEST(JobIds, ADelayedJobLetsLaterOnesPass) {
  Team team;
  team.submit(2);
  const Nanos submitted = team.now();
  const std::uint64_t late = team.submit(3, "late", {.delay = seconds(20)});
  team.submit(2);
  team.hire("only", always({}), {.window = 16});
  team.run_for(seconds(19));
  EXPECT_EQ(team.results.size(), 4U);
  ASSERT_EQ(team.finish(seconds(2)), 7U);
  EXPECT_GE(team.starts_of(late).at(0).at, submitted + seconds(20));
}

TEST(JobIds, AJobIsInspectedAndCancelledInEachState) {
  Team team;
  const std::uint64_t first = team.submit(4),
                      delayed = team.submit(1, "job", {.delay = seconds(9)});
  team.hire("only", always({seconds(20)}), {.window = 2, .heeds_revocation = true});
  ASSERT_TRUE(team.run_until([&] { return team.starts.size() == 1; }));
  for (const auto& [id, state] : {std::pair{first + 1, "reserved"},
                                  {delayed, "delayed"},
                                  {first + 2, "waiting"},
                                  {first, "running"}}) {
    EXPECT_EQ(team.inspect(id).state, state);
    EXPECT_EQ(team.cancel(id), DIST_AGENT_OK);
    EXPECT_EQ(team.inspect(id).state, "none");
    EXPECT_EQ(team.cancel(id), DIST_AGENT_NOT_FOUND);
  }
  EXPECT_EQ(team.finish(seconds(22)), 1U);
  EXPECT_EQ(team.results[first].text, "cancelled by boss");
  EXPECT_EQ(team.revocations, 1U);
  EXPECT_EQ(team.starts.size(), 2U);
  EXPECT_FALSE(team.index().tables().has_rows(team.queue().id));
}

TEST(JobIds, AgentsDrawDifferentOnesAndShareKeys) {
  Team team;
  const std::string large(200'000, 'j');
  const std::uint64_t id = team.submit(1, large, {.key = "order-7"});
  team.boss = &team.open("other", 3);
  EXPECT_EQ(team.submit(1, large, {.key = "order-7"}), id);
  EXPECT_GT(team.submit(1, "job", {.key = "order-8"}) - id, 1000U);
  team.hire("only", always({}));
  EXPECT_EQ(team.finish(), 2U);
  EXPECT_EQ(team.submit(1, "job", {.key = "order-7"}), id) << "also after the job's end";
  const WriteOptions brief{.key = "brief", .key_window = seconds(5)};
  const std::uint64_t before = team.submit(1, "job", brief);
  team.run_for(seconds(6));
  EXPECT_NE(team.submit(1, "job", brief), before);
}

TEST(DeadLetters, KeepTheErrorAndAreSubmittedAgain) {
  Team team;
  bool is_fixed = false;
  team.hire("only",
            [&](const auto&) {
              return is_fixed ? Plan{}
                              : Plan{.failure =
                                         Failure{.verdict = Verdict::kDead, .why = "bad\r\ninput"}};
            },
            {.window = 64});
  const std::uint64_t small = team.submit(600), large = team.submit(1, std::string(200'000, 'j'));
  EXPECT_EQ(team.finish(), 0U);
  for (const std::uint64_t id : {small, large}) {
    const Team::Job job = team.inspect(id);
    EXPECT_EQ(std::tie(job.state, job.attempts, job.last_error),
              std::tuple("dead", 1U, "bad  input"));
  }
  is_fixed = true;
  // As an earlier try that was interrupted has left it.
  const std::string key =
      join("ringroad.dead.", std::to_string(team.index().find(bytes_in("d/work"))->id.value), ".7");
  team.submit(1, "job", {.key = key});
  std::uint64_t count = 0;
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(resubmit_dead_letters(*team.boss, DIST_AGENT_QUEUE, "work", seconds(10), count),
              DIST_AGENT_OK);
    EXPECT_EQ(count, 600U);
  }
  team.run_for(seconds(5));
  EXPECT_EQ(team.starts.size(), 2U * 601);
  EXPECT_EQ(team.starts_of(large).size(), 2U);
  EXPECT_EQ(team.inspect(large).state, "none");
}

TEST(DeadLetters, ACancelledJobDoesNotBecomeOne) {
  Team team;
  team.hire("only", always({milliseconds(500), Failure{Verdict::kDead}}));
  const std::uint64_t id = team.submit(1);
  team.run_for(milliseconds(300));
  EXPECT_EQ(team.cancel(id), DIST_AGENT_OK);
  team.run_for(seconds(1));
  EXPECT_EQ(team.inspect(id).state, "none");
}

TEST(DeadLetters, AreIndexedAgainWhileTheirNeighboursRun) {
  Team team;
  const std::uint64_t first = team.submit(3);
  team.hire("only",
            [&](const auto&) {
              return team.starts.size() == 2 ? Plan{.failure = Failure{Verdict::kDead}}
                                             : Plan{seconds(9)};
            },
            {.threads = 3});
  team.run_for(seconds(1));
  std::uint64_t count = 0;
  EXPECT_EQ(resubmit_dead_letters(*team.boss, DIST_AGENT_QUEUE, "work", seconds(1), count),
            DIST_AGENT_OK);
  for (const auto& [id, position] : {std::pair{first, 1U}, {first + 1, 4U}, {first + 2, 3U}}) {
    EXPECT_EQ(team.index().position_of_job(team.queue(), id), position);
  }
}

}  // namespace
}  // namespace ringroad::agent

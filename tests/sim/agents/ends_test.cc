// A job has one end, whatever races with it: a cancellation, a kill, a full disk or an outage.
#include "tests/sim/agents/team.h"

namespace ringroad::agent {
namespace {

using machine::Verdict;

constexpr std::uint64_t kPlentyOfSpace = std::uint64_t{1} << 40;
constexpr Plan kRejects{.failure = Failure{.verdict = Verdict::kDead, .why = "no"}};

bool says_that_jobs_wait(Team& team) { return team.cluster.health(1).is(StreamState::kJobsWait); }

TEST(Ends, OfACancellationAndARejectionOnlyTheFirstCounts) {
  Team team;
  team.hire("only", [&](const Message&) {
    return Plan{milliseconds(static_cast<std::int64_t>(team.prng.below(12))), kRejects.failure};
  });
  std::vector<std::uint64_t> dead;
  for (std::size_t i = 0; i < 100; ++i) {
    const std::uint64_t id = team.submit(1, std::string(i % 10 == 0 ? 100'000 : 10, 'j'));
    team.run_for(milliseconds(static_cast<std::int64_t>(team.prng.below(8))));
    const bool is_cancelled = team.cancel(id) == DIST_AGENT_OK;
    team.finish();
    team.run_for(milliseconds(50));
    EXPECT_EQ(ending_of(team, id).state,
              is_cancelled ? DIST_AGENT_JOB_CANCELLED : DIST_AGENT_JOB_DEAD);
    EXPECT_EQ(team.inspect(id).state, is_cancelled ? "none" : "dead");
    if (!is_cancelled) dead.push_back(id);
  }
  EXPECT_GT(dead.size(), 10U);
  EXPECT_LT(dead.size(), 90U);
  EXPECT_EQ(all_ids(team, DIST_AGENT_DEAD_LETTERS), dead);
}

TEST(Ends, AWorkerThatIsKilledWhileItRejectsLeavesNoSecondLetter) {
  Team team;
  team.declare([](auto& keep) { keep.attempts_max = 20; });
  team.submit(400);
  for (int i = 0; i < 8; ++i) {
    Agent& worker = team.hire(join("w", std::to_string(i)), always(kRejects), {.window = 8});
    team.run_for(milliseconds(30 + i));
    World::halt(worker);
  }
  team.hire("heir", always({}), {.window = 8});
  const std::size_t done = team.finish();
  const auto letters = all_ids(team, DIST_AGENT_DEAD_LETTERS);
  EXPECT_GT(letters.size(), 8U);
  EXPECT_EQ(letters.size() + done, 400U);
  for (const std::uint64_t id : letters) EXPECT_FALSE(team.results[id].is_ok);
}

TEST(Ends, ARejectionWorksBeforeTheLastNodeIsUpgraded) {
  Team team(1, {}, machine::kLevelPrevious);
  team.hire("only", always(kRejects));
  const std::vector ids = {team.submit(1), team.submit(1, std::string(100'000, 'j'))};
  EXPECT_EQ(team.finish(), 0U);
  EXPECT_EQ(team.cluster.any(1).machine().level(), machine::kLevelPrevious);
  EXPECT_EQ(all_ids(team, DIST_AGENT_DEAD_LETTERS), ids);
  EXPECT_TRUE(ending_of(team, ids[1]) == Ending(DIST_AGENT_JOB_DEAD, "no"));
}

TEST(Ends, AFinishedJobWaitsForSpaceWithoutAnAttemptOrATimeout) {
  Team team;
  team.declare([](auto& keep) {
    keep.attempts_max = 1;
    keep.patience = seconds(2);
  });
  const std::string large(100'000, 'j');
  std::vector ids = {submit_unawaited(team, large)};
  while (ids.size() < 50) ids.push_back(submit_unawaited(team, "job"));
  team.leave_free(3, 50 << 20);
  team.hire("only", always({}), {.window = 64});
  team.run_for(seconds(20));
  EXPECT_EQ(all_ids(team, DIST_AGENT_QUEUE), ids);
  EXPECT_TRUE(says_that_jobs_wait(team));
  team.check_snapshot();

  team.leave_free(3, kPlentyOfSpace);
  for (const std::uint64_t id : ids)
    EXPECT_TRUE(ending_of(team, id) == Ending(DIST_AGENT_JOB_DONE, id == ids[0] ? large : "job"));
  EXPECT_EQ(team.starts.size(), ids.size());
  EXPECT_TRUE(team.run_until([&] { return !says_that_jobs_wait(team); }, seconds(2)));
}

TEST(Ends, AFinishedJobOutlastsALongLackOfSpaceAtBothLevels) {
  for (const machine::Level level : {machine::kLevelPrevious, machine::kLevelKnown}) {
    Team team(1, {}, level);
    team.submit(1);
    team.leave_free(3, 50 << 20);
    team.hire("only", always({}));
    team.run_for(machine::kUnstoredTimeout + seconds(10));
    team.leave_free(3, kPlentyOfSpace);
    EXPECT_EQ(team.finish(), 1U);
    EXPECT_EQ(team.starts.size(), 1U);
  }
}

TEST(Ends, ACancelledJobDoesNotComeBackByASecondResubmission) {
  Team team;
  team.hire("only", always(kRejects));
  const std::uint64_t id = team.submit(1);
  team.finish();
  team.set({.is_paused = true}, machine::kSetsPaused);
  const std::string key =
      join(machine::kResubmitKeys, std::to_string(team.index().find(bytes_in("d/work"))->id.value),
           ".1");
  ASSERT_EQ(delete_dead_letter(*team.boss, "work", id, true, team.soon()), DIST_AGENT_OK);
  ASSERT_EQ(team.cancel(id), DIST_AGENT_OK);
  EXPECT_EQ(submit_unawaited(team, "job", {.key = key}), id);
  EXPECT_EQ(team.queue().entries(), 0U);
}

TEST(Ends, ALateResultRevokesTheNextAttemptAtTheSameWorker) {
  Team team;
  team.declare([](auto& keep) { keep.patience = seconds(2); });
  Agent& worker = team.open("worker", 2);
  std::shared_ptr<Source> source;
  ASSERT_EQ(serve(worker, "work", "q/work", 2, team.soon(), source), DIST_AGENT_OK);
  team.submit(1);
  std::array<MessagePointer, 2> attempts;
  for (MessagePointer& job : attempts) ASSERT_EQ(source->next(team.soon(), job), DIST_AGENT_OK);
  team.run_for(milliseconds(100));
  ASSERT_EQ(source->answer(*attempts[0], Note::Type::kReply, {}), DIST_AGENT_OK);
  EXPECT_TRUE(team.run_until([&] { return source->is_revoked(*attempts[1]); }, milliseconds(50)));
}

TEST(Ends, ResultsUseTheReserveThatNewJobsCannot) {
  Team team;
  team.submit(20);
  team.submit(1, std::string(100'000, 'j'));
  team.leave_free(3, 100 << 20);
  team.hire("only", always({}));
  EXPECT_EQ(team.finish(seconds(2)), 21U);
}

TEST(Ends, WithoutAResultDrainAClusterThatHasNoSpace) {
  Team team;
  const std::uint64_t finished = team.submit(1, "job"), empty = team.submit(1, "");
  const std::uint64_t unwanted = team.submit(1, "later", {.delay = seconds(1000)});
  team.leave_free(3, 10 << 20);
  team.hire("only", always({}), {.window = 4});
  EXPECT_TRUE(ending_of(team, empty) == Ending(DIST_AGENT_JOB_DONE, ""));
  ASSERT_TRUE(team.run_until([&] { return says_that_jobs_wait(team); }));
  for (const std::uint64_t id : {finished, unwanted}) {
    EXPECT_EQ(team.cancel(id), DIST_AGENT_OK);
    EXPECT_EQ(ending_of(team, id).state, DIST_AGENT_JOB_CANCELLED);
  }
  EXPECT_EQ(team.queue().entries(), 0U);
  EXPECT_TRUE(team.run_until([&] { return !says_that_jobs_wait(team); }, seconds(2)));
}

TEST(Ends, ARejectedJobWaitsForTheSpaceOfItsLetterAndDoesNotRunAgain) {
  Team team;
  const std::uint64_t id = team.submit(1);
  team.leave_free(3, 10 << 20);
  team.hire("only", always(kRejects));
  team.run_for(seconds(10));
  EXPECT_TRUE(team.results.empty());
  team.leave_free(3, kPlentyOfSpace);
  EXPECT_TRUE(ending_of(team, id) == Ending(DIST_AGENT_JOB_DEAD, "no"));
  EXPECT_EQ(team.starts.size(), 1U);
}

TEST(Ends, AWorkerThatDiesWithAnUnstoredResultUsesNoAttempt) {
  Team team;
  team.declare([](auto& keep) { keep.attempts_max = 1; });
  const std::uint64_t id = team.submit(1);
  team.leave_free(3, 50 << 20);
  Agent& first = team.hire("first", always({}));
  ASSERT_TRUE(team.run_until([&] { return says_that_jobs_wait(team); }));
  World::halt(first);
  team.leave_free(3, kPlentyOfSpace);
  team.hire("heir", always({}));
  EXPECT_TRUE(ending_of(team, id) == Ending(DIST_AGENT_JOB_DONE, "job"));
}

TEST(Ends, ALargeResultOutlastsALongOutage) {
  Team team;
  const std::string large(100'000, 'j');
  team.hire("only", always({seconds(1)}), {.node = 1});
  const std::uint64_t id = submit_unawaited(team, large);
  ASSERT_TRUE(team.run_until([&] { return team.starts.size() == 1; }));
  for (const std::uint16_t node : consensus::kNodes) team.cluster.isolate(node);
  team.run_for(Line::kPatience + seconds(5));
  team.cluster.heal();
  EXPECT_TRUE(ending_of(team, id) == Ending(DIST_AGENT_JOB_DONE, large));
}

TEST(Ends, AnExpiredResultDiffersFromAnIdThatNeverExisted) {
  Team team;
  team.set({.results_age = seconds(5)}, machine::kSetsResults);
  team.hire("only", [](const Message& job) { return job.text() == "bad" ? kRejects : Plan{}; });
  const std::uint64_t done = team.submit(1), dead = team.submit(1, "bad");
  team.finish();
  team.run_for(seconds(20));
  team.check_snapshot();
  std::shared_ptr<Source> watcher;
  ASSERT_EQ(watch_jobs(*team.boss, watcher), DIST_AGENT_OK);
  const auto state_of = [&](std::uint64_t id) {
    MessagePointer result;
    EXPECT_EQ(watcher->watch_job("work", id), DIST_AGENT_OK);
    return watcher->next(team.soon(), result) == DIST_AGENT_OK ? result->state
                                                               : DIST_AGENT_JOB_WAITING;
  };
  EXPECT_EQ(state_of(done), DIST_AGENT_JOB_EXPIRED);
  EXPECT_EQ(state_of(dead), DIST_AGENT_JOB_DEAD) << "as long as its letter is kept";
  EXPECT_EQ(state_of(dead + 1), DIST_AGENT_JOB_UNKNOWN);
  watcher->close();
}

TEST(Attempts, AreNotUsedByJobsThatWereTakenAndNeverStarted) {
  Team team;
  team.declare([](auto& keep) { keep.attempts_max = 1; });
  const std::uint64_t first = team.submit(4);
  Agent& worker = team.open("taker", 2);
  std::shared_ptr<Source> source;
  ASSERT_EQ(serve(worker, "work", "q/work", 4, team.soon(), source), DIST_AGENT_OK);
  std::array<MessagePointer, 4> jobs;
  for (MessagePointer& job : jobs)
    ASSERT_EQ(source->next(team.soon(), job, jobs.size(), false), DIST_AGENT_OK);
  ASSERT_EQ(source->start(*jobs[0], {}), DIST_AGENT_OK);
  team.run_for(milliseconds(50));
  World::halt(worker);
  team.hire("heir", always({}));
  EXPECT_EQ(team.finish(), 3U);
  EXPECT_EQ(all_ids(team, DIST_AGENT_DEAD_LETTERS), std::vector{first});
}

// With a window, the cluster cannot know which of the quick jobs a dead worker had reached.
TEST(Attempts, AreNotUsedByJobsThatWaitedInAWindow) {
  Team team;
  team.declare([](auto& keep) { keep.attempts_max = 1; });
  team.submit(200);
  const std::uint64_t poison = team.submit(1, "poison");
  team.submit(200);
  const auto handler = [](const Message& job) { return Plan{.crashes = job.text() == "poison"}; };
  for (int i = 0; i < 4; ++i) team.hire(join("w", std::to_string(i)), handler, {.window = 64});
  EXPECT_EQ(team.finish(), 400U);
  EXPECT_EQ(all_ids(team, DIST_AGENT_DEAD_LETTERS), std::vector{poison});
  EXPECT_LE(team.starts_of(poison).size(), 2U);
}

}  // namespace
}  // namespace ringroad::agent

// What remains of jobs that have ended: results by id, and dead letters.
#include <numeric>

#include "tests/sim/agents/team.h"

namespace ringroad::agent {
namespace {

using machine::Verdict;

Plan rejects_bad(const Message& job) {
  return job.text().starts_with("bad")
             ? Plan{.failure = Failure{.verdict = Verdict::kDead, .why = "no"}}
             : Plan{};
}

TEST(Results, OfEachKindAndSizeReachAnyAgent) {
  Team team;
  const std::string large(300'000, 'r');
  const std::uint64_t small = submit_unawaited(team, "small"), big = submit_unawaited(team, large),
                      awaited = team.submit(1, large), bad = submit_unawaited(team, "bad"),
                      cancelled = submit_unawaited(team, "job");
  MessagePointer none;
  EXPECT_EQ(await_result(*team.boss, "work", small, team.now(), none), DIST_AGENT_TIMEOUT);
  team.cancel(cancelled);
  team.hire("only", rejects_bad);
  team.boss = &team.open("other", 3);
  EXPECT_TRUE(ending_of(team, small) == Ending(DIST_AGENT_JOB_DONE, "small"));
  EXPECT_TRUE(ending_of(team, big) == Ending(DIST_AGENT_JOB_DONE, large));
  EXPECT_TRUE(ending_of(team, awaited) == Ending(DIST_AGENT_JOB_DONE, large));
  EXPECT_TRUE(ending_of(team, bad) == Ending(DIST_AGENT_JOB_DEAD, "no"));
  EXPECT_TRUE(ending_of(team, cancelled) == Ending(DIST_AGENT_JOB_CANCELLED, "cancelled by boss"));
  EXPECT_TRUE(ending_of(team, small - 1) == Ending{});
  EXPECT_EQ(team.finish(), 1U);
  EXPECT_TRUE(team.results[awaited].text == large);
  team.check_snapshot();
}

TEST(Results, AreBoundedByTimeAndSizeAndGoWithTheirQueue) {
  Team team;
  team.declare([](auto& keep) { keep.bytes_max = 4 << 20; });
  team.set({.results_age = seconds(60)}, machine::kSetsResults);
  team.hire("only", always({}), {.window = 256});
  const std::uint64_t first = team.submit(3000);
  ASSERT_EQ(team.finish(), 3000U);
  EXPECT_EQ(ending_of(team, first).state, DIST_AGENT_JOB_UNKNOWN);
  team.run_for(seconds(55));
  EXPECT_EQ(ending_of(team, first + 2100).state, DIST_AGENT_JOB_DONE);
  team.run_for(seconds(15));
  EXPECT_EQ(ending_of(team, first + 2999).state, DIST_AGENT_JOB_UNKNOWN);
  EXPECT_EQ(team.index().tables().rows(), 0U);
  EXPECT_EQ(ending_of(team, team.submit(1)).state, DIST_AGENT_JOB_DONE);
  team.declare([](auto& keep) { keep.copies = 3; });
  EXPECT_EQ(team.index().find(bytes_in("e/work"))->keep.copies, 3);
  ASSERT_TRUE(
      team.boss->line()
          .ask({.request = {.kind = Kind::kRemoveStream, .key = bytes_in("q/work")}}, team.soon())
          .ok());
  EXPECT_EQ(team.index().find(bytes_in("e/work")), nullptr);
}

TEST(Results, LeaveNoPiecesIfTheQueueKeepsNone) {
  Team team;
  team.set({.results_age = {}}, machine::kSetsResults);
  team.hire("only", always({}));
  const std::size_t streams = team.index().map().size();
  EXPECT_EQ(ending_of(team, submit_unawaited(team, std::string(300'000, 'r'))).state,
            DIST_AGENT_JOB_UNKNOWN);
  EXPECT_EQ(team.index().map().size(), streams);
}

TEST(Results, LetAKilledPlannerGoOnWithoutRunningAStepAgain) {
  constexpr std::size_t kSteps = 600;
  Team team;
  team.hire("only", always({milliseconds(50)}), {.threads = 4});
  for (const bool is_killed : {true, false}) {
    team.boss = &team.open(is_killed ? "first" : "second");
    std::shared_ptr<Source> watcher;
    ASSERT_EQ(watch_jobs(*team.boss, watcher), DIST_AGENT_OK);
    std::map<std::uint64_t, std::string> open;
    for (std::size_t i = 0; i < (is_killed ? kSteps / 2 : kSteps); ++i) {
      const std::string step = std::to_string(i);
      const std::uint64_t id = submit_unawaited(team, step, {.key = step});
      ASSERT_EQ(watcher->watch_job("work", id), DIST_AGENT_OK);
      open[id] = step;
    }
    World::halt(*team.boss, is_killed);
    for (MessagePointer result; !is_killed && !open.empty(); open.erase(result->id)) {
      ASSERT_EQ(watcher->next(team.soon(), result), DIST_AGENT_OK);
      ASSERT_EQ(result->text(), open.at(result->id));
    }
  }
  EXPECT_EQ(team.starts.size(), kSteps);
}

TEST(Keys, AreFreeAgainAfterACancel) {
  Team team;
  const std::uint64_t id = team.submit(1, "job", {.key = "k"});
  ASSERT_EQ(team.cancel(id), DIST_AGENT_OK);
  const std::uint64_t again = team.submit(1, "job", {.key = "k"});
  EXPECT_NE(again, id);
  EXPECT_EQ(team.submit(1, "job", {.key = "k"}), again);
}

TEST(SpentJobs, BecomeDeadLettersWithoutAFreeWorker) {
  for (const auto& [bytes, crashes] : {std::pair{10, false}, {10, true}, {300'000, true}}) {
    Team team;
    team.declare([=](auto& keep) {
      keep.attempts_max = 1;
      keep.patience = seconds(crashes ? 30 : 2);
    });
    const std::string data(bytes, 'j');
    const std::uint64_t id = team.submit(1, data);
    team.hire("only", always({.time = seconds(crashes ? 0 : 1000), .crashes = crashes}));
    EXPECT_EQ(team.finish(seconds(crashes ? 4 : 3)), 0U);
    const std::string why = crashes ? "its worker died" : "its worker was late";
    EXPECT_EQ(team.results[id].text, why);
    EXPECT_EQ(team.inspect(id).state, "dead");
    EXPECT_TRUE(ending_of(team, id) == Ending(DIST_AGENT_JOB_DEAD, why));
    EXPECT_EQ(team.queue().bytes, 0U);
    team.check_snapshot();
    team.hire("heir", always({}));
    ASSERT_EQ(delete_dead_letter(*team.boss, "work", id, true, team.soon()), DIST_AGENT_OK);
    EXPECT_TRUE(ending_of(team, id) == Ending(DIST_AGENT_JOB_DONE, data));
  }
}

TEST(SpentJobs, OfAWholeWindowAreBuriedOnceEach) {
  Team team;
  team.declare([](auto& keep) { keep.attempts_max = 1; });
  team.submit(1000);
  Agent& worker = team.hire("only", always({seconds(1000)}), {.threads = 1000});
  ASSERT_TRUE(team.run_until([&] { return team.starts.size() == 1000; }));
  World::halt(worker);
  EXPECT_EQ(team.finish(seconds(5)), 0U);
  team.run_for(seconds(1));
  EXPECT_EQ(all_ids(team, DIST_AGENT_DEAD_LETTERS, 333).size(), 1000U);
}

TEST(Listing, GivesEachOpenJobOnceWithAnyPageSize) {
  Team team;
  std::vector<std::uint64_t> ids(250);
  std::iota(ids.begin(), ids.end(), team.submit(ids.size(), std::string(1000, 'j')));
  std::erase_if(ids,
                [&](std::uint64_t id) { return id % 7 < 2 && team.cancel(id) == DIST_AGENT_OK; });
  for (const std::uint32_t page : {1, 10, 1000})
    EXPECT_EQ(all_ids(team, DIST_AGENT_QUEUE, page), ids);
}

TEST(DeadLetters, AreDeletedOneByOneInAnyOrder) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    Team team(seed);
    Agent& worker = team.hire("only", rejects_bad);
    for (int i = 0; i < 12; ++i)
      team.submit(1, std::string("bad").append(i % 4 == 0 ? 100'000 : 0, '.'));
    team.finish();
    worker.close();
    std::vector<std::uint64_t> ids = all_ids(team, DIST_AGENT_DEAD_LETTERS, 5);
    ASSERT_EQ(ids.size(), 12U);
    while (ids.size() > 4) {
      const std::uint64_t id = ids.size() == 12 ? ids.back() : ids[team.prng.below(ids.size())];
      EXPECT_EQ(delete_dead_letter(*team.boss, "work", id, false, team.soon()), DIST_AGENT_OK);
      EXPECT_EQ(delete_dead_letter(*team.boss, "work", id, false, team.soon()),
                DIST_AGENT_NOT_FOUND);
      std::erase(ids, id);
      EXPECT_EQ(all_ids(team, DIST_AGENT_DEAD_LETTERS, 5), ids);
      team.check_snapshot();
    }
    if (seed % 2 == 0) {
      team.declare([](auto& keep) { keep.bytes_max = 1; }, "d/work");
      team.check_snapshot();
      ids = all_ids(team, DIST_AGENT_DEAD_LETTERS, 5);
    }
    std::uint64_t count = 0;
    EXPECT_EQ(resubmit_dead_letters(*team.boss, DIST_AGENT_QUEUE, "work", seconds(10), count),
              DIST_AGENT_OK)
        << last_error();
    EXPECT_EQ(all_ids(team, DIST_AGENT_QUEUE, 5), ids);
    EXPECT_EQ(team.index().find(bytes_in("d/work"))->entries(), 0U);
    team.check_snapshot();
  }
}

}  // namespace
}  // namespace ringroad::agent

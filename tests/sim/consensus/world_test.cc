// A seed gives the same run each time. And single worlds whose outcome is known.
#include <gtest/gtest.h>

#include "tests/sim/consensus/situations.h"
#include "tests/sim/consensus/world.h"

namespace ringroad::raft::sim {
namespace {

std::uint64_t hash_of_run(std::uint64_t seed, Mode mode) {
  World world(draw_scenario(seed, mode));
  const Report report = world.run();
  EXPECT_EQ(report.failure, "") << "seed " << seed;
  return report.hash;
}

TEST(World, ASeedGivesTheSameRunTwice) {
  for (const Mode mode : {Mode::kLinks, Mode::kDirect}) {
    for (std::uint64_t seed = 501; seed <= 504; ++seed) {
      EXPECT_EQ(hash_of_run(seed, mode), hash_of_run(seed, mode)) << "seed " << seed;
    }
  }
}

// Each was found in a long run.
TEST(World, SeedsThatOnceFailedHold) {
  for (const std::uint64_t seed :
       {34'648u, 43'204u, 53'277u, 54'269u, 58'234u, 58'819u, 73'739u, 81'648u, 91'613u}) {
    (void)hash_of_run(seed, Mode::kDirect);
  }
}

// Two appends of 200 bytes may be in flight, and five clients keep all windows full. Whether a
// member falls that far behind depends on chance, which each new message between the nodes changes.
TEST(World, AMemberBehindASaturatedWindowCatchesUpOnceWritersSlowDown) {
  Scenario scenario = draw_scenario(752'922'273, Mode::kDirect);
  scenario.replica.raft.inflight_messages_max = 2;
  for (scenario.seed = 1; scenario.seed <= 100; ++scenario.seed) {
    const Report report = World(scenario).run();
    ASSERT_EQ(report.failure, "") << "seed " << scenario.seed;
    if (report.has_slowed_writers) return;
  }
  ADD_FAILURE() << "no member has fallen behind";
}

TEST(World, AMemberCatchesUpBesideWriters) { EXPECT_EQ(catch_up_beside_writers(), ""); }

TEST(World, ABackupEndsBesideWriters) { EXPECT_EQ(back_up_beside_writers(), ""); }

TEST(World, RestartedFollowersKeepALongPromise) {
  EXPECT_EQ(restart_under_a_far_leaders_lease(), "");
}

TEST(World, NoVoterIsRemovedBesideADeadOne) { EXPECT_EQ(remove_beside_a_dead_voter(), ""); }

}  // namespace
}  // namespace ringroad::raft::sim

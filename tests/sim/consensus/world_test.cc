// A seed gives one run: again, and with every compiler. And single worlds whose outcome is known.
#include <gtest/gtest.h>

#include <array>
#include <cinttypes>
#include <cstdio>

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

// The hashes change with the nodes' code and with the simulator; the test then prints the new ones.
// It fails when two compilers disagree.
TEST(World, SixSeedsRunAsEveryCompilerRunsThem) {
  constexpr std::array<std::uint64_t, 3> kLinks = {0xcbd0743e03f1dc7e, 0xf0793f12e97a91e4,
                                                   0xa8e8ac4c04764d99};
  constexpr std::array<std::uint64_t, 3> kDirect = {0x0ee5b85800d736d5, 0x5fb8bd64c12beeef,
                                                    0x005f12d7e9fec6c4};
  for (const Mode mode : {Mode::kLinks, Mode::kDirect}) {
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      const std::uint64_t known = (mode == Mode::kLinks ? kLinks : kDirect)[seed - 1];
      const std::uint64_t hash = hash_of_run(seed, mode);
      EXPECT_EQ(hash, known);
      if (hash != known) std::printf("0x%016" PRIx64 ",\n", hash);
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

TEST(World, AMemberCatchesUpBesideWriters) { EXPECT_EQ(catch_up_beside_writers(), ""); }

TEST(World, ABackupEndsBesideWriters) { EXPECT_EQ(back_up_beside_writers(), ""); }

TEST(World, NoVoterIsRemovedBesideADeadOne) { EXPECT_EQ(remove_beside_a_dead_voter(), ""); }

}  // namespace
}  // namespace ringroad::raft::sim

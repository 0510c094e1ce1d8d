// Runs world.h. RINGROAD_SEEDS says how many seeds, and RINGROAD_FIRST_SEED from which.
#include <iostream>

#include "gtest/gtest.h"
#include "tests/sim/lifecycle/world.h"
#include "tests/sim/seed_range.h"

namespace ringroad::lifecycle_sim {
namespace {

constexpr std::uint64_t kUsualSeeds = 40;

TEST(LifecycleSim, NoStepCostsTheQuorumOrARevocationAndTheClusterConverges) {
  const auto [first, seeds] = seed_range(kUsualSeeds);
  Tally tally;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    const std::string broken = run_world(seed, tally);
    EXPECT_TRUE(broken.empty()) << "seed " << seed << ": " << broken;
  }
  for (const auto& [what, count] : tally) std::cout << what << ": " << count << "\n";
  if (seeds < kUsualSeeds) return;
  for (const char* what :
       {"promote", "removed", "left", "replacement", "restart", "renewed", "issuing keys",
        "setting", "withdrawal", "power cut", "steps interrupted", "converged after a restore"}) {
    EXPECT_GT(tally[what], 0U) << what;
  }
}

}  // namespace
}  // namespace ringroad::lifecycle_sim

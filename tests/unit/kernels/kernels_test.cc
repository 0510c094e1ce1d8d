#include "dataplane/kernels/kernels.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "dataplane/base/prng.h"
#include "dataplane/kernels/check.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/kernels/crc32c.h"

namespace ringroad {
namespace {

class EachSet : public testing::TestWithParam<const Kernels*> {};

TEST_P(EachSet, AgreesWithTheSimplestCodeAtEveryLengthAndAlignment) {
  const std::string missing = missing_for(GetParam()->set);
  if (!missing.empty()) GTEST_SKIP() << "this machine lacks " << missing;
  const KernelCheck check = check_kernels(*GetParam(), 4'096, 1);
  EXPECT_EQ(check.problem, "");
  EXPECT_EQ(check.cases, 4'097u * 64u);
}

// The check above ends where gather_away_staged() fills its stage for the first time.
TEST_P(EachSet, GathersPiecesAwayThatSpanSeveralStages) {
  const std::string missing = missing_for(GetParam()->set);
  if (!missing.empty()) GTEST_SKIP() << "this machine lacks " << missing;
  Prng prng{1};
  std::vector<std::byte> source(20'000);
  for (std::byte& byte : source) byte = static_cast<std::byte>(prng.next());
  for (std::size_t round = 0; round < 192; ++round) {
    const std::size_t longest = round % 3 == 0 ? 100 : round % 3 == 1 ? 2'000 : source.size();
    std::vector<Piece> pieces;
    for (std::size_t at = 0; at < source.size(); at += pieces.back().bytes) {
      const std::size_t bytes = std::min<std::size_t>(prng.below(longest), source.size() - at);
      pieces.push_back({source.data() + at, bytes});
    }
    std::vector<std::byte> target(source.size() + 64);
    std::byte* const to = target.data() + round % 64;
    ASSERT_EQ(GetParam()->gather_away(0, to, pieces.data(), pieces.size(), source.size()),
              crc32c_portable(source));
    ASSERT_TRUE(std::equal(source.begin(), source.end(), to)) << round;
  }
}

INSTANTIATE_TEST_SUITE_P(Kernels, EachSet, testing::ValuesIn(all_kernels()), [](const auto& set) {
  std::string name = kernel_set_name(set.param->set);
  std::erase(name, '-');
  return name;
});

std::uint32_t forgets_the_state(std::uint32_t, const std::byte* from, std::size_t bytes) {
  return kPortableKernels.crc32c(0, from, bytes);
}

TEST(CheckKernels, FindsAFaultAndNamesIt) {
  const Kernels broken{KernelSet::kPortable, forgets_the_state, kPortableKernels.gather};
  EXPECT_EQ(check_kernels(broken, 10, 1).problem,
            "portable kernels: crc32c is wrong for 0 bytes in 1 pieces, 0 bytes before the end of "
            "a page");
}

// As if the pieces lay side by side.
std::uint32_t looks_at_the_last(std::uint32_t crc, std::byte* to, const Piece* pieces,
                                std::size_t count, std::size_t bytes) {
  if (count == 0) return crc;
  const Piece whole{pieces[count - 1].data + pieces[count - 1].bytes - bytes, bytes};
  return kPortableKernels.gather(crc, to, &whole, 1, bytes);
}

TEST(CheckKernels, GivesEachPieceAPlaceOfItsOwn) {
  Kernels broken = kPortableKernels;
  broken.gather = looks_at_the_last;
  const std::string problem = check_kernels(broken, 60, 1).problem;
  EXPECT_NE(problem.find("gather is wrong for "), std::string::npos) << problem;
}

TEST(ChooseKernels, TakesTheWidestThatRunsHereUnlessOneIsNamed) {
  EXPECT_EQ(*choose_kernels("auto", "/dataplane/kernels"), &best_kernels());
  EXPECT_EQ(*choose_kernels("portable", "/dataplane/kernels"), &kPortableKernels);
}

TEST(ChooseKernels, RefusesAWordThatNamesNone) {
  const auto chosen = choose_kernels("sse9", "/dataplane/kernels");
  ASSERT_FALSE(chosen.ok());
  EXPECT_EQ(std::string{chosen.status().message()}.substr(0, 67),
            "/dataplane/kernels: \"sse9\" names no kernels (one of: auto, portable");
}

TEST(ChooseKernels, RefusesWhatTheMachineLacksAndNamesIt) {
  for (const Kernels* kernels : all_kernels()) {
    const std::string missing = missing_for(kernels->set);
    const auto chosen = choose_kernels(kernel_set_name(kernels->set), "RINGROAD_KERNELS");
    EXPECT_EQ(chosen.ok(), missing.empty());
    if (!chosen.ok()) {
      EXPECT_NE(std::string{chosen.status().message()}.find(missing), std::string::npos);
    }
  }
}

TEST(DescribeKernels, NamesWhoAskedForASlowerSet) {
  EXPECT_EQ(describe(best_kernels(), {"auto", "/dataplane/kernels"}),
            std::string(kernel_set_name(best_kernels().set)) + ", the widest set that runs here");
  if (&best_kernels() == &kPortableKernels) GTEST_SKIP() << "this machine has no slower set";
  EXPECT_EQ(describe(kPortableKernels, {"portable", "RINGROAD_KERNELS"}),
            std::string("portable, as RINGROAD_KERNELS asks; ") +
                kernel_set_name(best_kernels().set) + " runs here too");
}

TEST(KernelsRequest, IsTheEnvironmentsBeforeTheConfigurations) {
  unsetenv(kKernelsVariable);
  EXPECT_EQ(kernels_request("avx2").wanted, "avx2");
  EXPECT_EQ(kernels_request("avx2").source, "/dataplane/kernels");
  setenv(kKernelsVariable, "portable", 1);
  EXPECT_EQ(kernels_request("avx2").wanted, "portable");
  EXPECT_EQ(kernels_request("avx2").source, "RINGROAD_KERNELS");
  setenv(kKernelsVariable, "", 1);
  EXPECT_EQ(kernels_request("avx2").wanted, "avx2") << "an empty variable says nothing";
  unsetenv(kKernelsVariable);
}

}  // namespace
}  // namespace ringroad

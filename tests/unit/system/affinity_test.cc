#include "dataplane/system/affinity.h"

#include <gtest/gtest.h>

#include <thread>

namespace ringroad {
namespace {

using CpuList = std::vector<std::uint32_t>;

TEST(Affinity, AvoidsCpusUnlessNoneWouldBeLeft) {
  EXPECT_EQ(avoiding(CpuList{0, 1, 2}, CpuList{1, 5}), (CpuList{0, 2}));
  EXPECT_EQ(avoiding(CpuList{1, 2}, CpuList{1, 2, 3}), (CpuList{1, 2}));
}

TEST(Affinity, ThreadsInheritAScopesCpusAndItsEndRestoresTheMask) {
  const CpuList before = *allowed_cpus(), last{before.back()};
  CpuList inherited;
  {
    const ScopedAffinity affinity(last);
    std::thread([&] { inherited = *allowed_cpus(); }).join();
  }
  EXPECT_EQ(inherited, last);
  EXPECT_EQ(*allowed_cpus(), before);
}

TEST(Affinity, CpusOutsideTheMaskAreObtainableAndAskingChangesNothing) {
  constexpr std::uint32_t kMissing = 60'000;
  const CpuList all = *allowed_cpus(), first{all.front()};
  const ScopedAffinity affinity(first);
  CpuList wanted = all;
  wanted.push_back(kMissing);
  EXPECT_EQ(obtainable_cpus(wanted), all);
  EXPECT_EQ(obtainable_cpus(CpuList{kMissing}), CpuList{});
  EXPECT_EQ(*allowed_cpus(), first);
}

}  // namespace
}  // namespace ringroad

#include "hugepages/heap_policy.h"

#include <gtest/gtest.h>

namespace ringroad {
namespace {

class HeapPolicyTest : public testing::Test {
 protected:
  static constexpr HeapPolicy::Decision kKeeps{};
  static constexpr HeapPolicy::Decision kReturns{.returns_free_pages = true,
                                                 .uses_huge_pages = false};
  static constexpr HeapPolicy::Decision kKeepsHoles{.uses_huge_pages = false};

  HeapPolicy::Decision after(Nanos pause, std::uint64_t used_mb, std::uint64_t free_mb,
                             bool is_near_budget = false) {
    now_ = now_ + pause;
    return policy_.decide(now_,
                          {.resident_bytes = (used_mb + free_mb) << 20,
                           .used_bytes = used_mb << 20,
                           .free_bytes = free_mb << 20},
                          is_near_budget);
  }

 private:
  HeapPolicy policy_;
  Nanos now_{};
};

TEST_F(HeapPolicyTest, ReturnsPagesThatStayFreeAndKeepsTheHolesUntilTheHeapHasGrownBack) {
  EXPECT_EQ(after(seconds(1), 30, 200), kKeeps);
  EXPECT_EQ(after(HeapPolicy::kUnusedFor, 30, 200), kReturns);
  EXPECT_EQ(after(seconds(100), 30, 0), kKeepsHoles);
  EXPECT_EQ(after(seconds(1), 130, 0), kKeepsHoles);
  EXPECT_EQ(after(seconds(1), 200, 0), kKeeps);
}

TEST_F(HeapPolicyTest, KeepsPagesThatAreUsedAgainSoon) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(after(seconds(1), 100, 200), kKeeps);
    EXPECT_EQ(after(seconds(1), 300, 0), kKeeps);
  }
}

TEST_F(HeapPolicyTest, KeepsAFewFreePagesForever) {
  for (int i = 0; i < 2; ++i) EXPECT_EQ(after(seconds(100), 10, 8), kKeeps);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(after(seconds(100), 300, 100), kKeeps);
}

TEST_F(HeapPolicyTest, KeepsTheHolesThatJemallocHasMade) {
  EXPECT_EQ(after(seconds(1), 200, 0), kKeeps);
  EXPECT_EQ(after(seconds(1), 100, 0), kKeepsHoles);
}

TEST_F(HeapPolicyTest, ReturnsAllPagesNearTheBudgetAndNeverUsesHugePagesAgain) {
  EXPECT_EQ(after(seconds(1), 300, 1, true), kReturns);
  EXPECT_EQ(after(seconds(1), 300, 1), kKeepsHoles);
}

}  // namespace
}  // namespace ringroad

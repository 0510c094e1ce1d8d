// How long members wait for a leader.
#include <gtest/gtest.h>

#include "tests/unit/byzantine/cluster.h"

namespace ringroad::byzantine::test {
namespace {

// Nothing reaches the node, and nothing leaves it. It does not know that.
auto cut_off(NodeId id) {
  return [id](const Cluster::Sent& one) { return one.from == id || one.to == id; };
}

// How long a command of `origin` waits, in steps of a tenth of a timeout.
Nanos time_to_commit(Cluster& cluster, NodeId origin) {
  const BatchNumber before = cluster[origin].ledger().numbers[origin.value];
  cluster[origin].propose(kCommand);
  cluster.settle();
  Nanos waited;
  while (cluster[origin].ledger().numbers[origin.value] == before && waited < kTimeout * 100) {
    cluster.pass(kTimeout / 10);
    waited = waited + kTimeout / 10;
  }
  return waited;
}

// It talks, but no block of it arrives.
auto leads_badly(NodeSet ids) {
  return [ids](const Cluster::Sent& one) {
    return ids.contains(one.from) && type_of(*one.item) == ItemType::kHeader;
  };
}

TEST(Skip, ALeaderThatHasJustDiedCostsOneTimeout) {
  Cluster cluster({kTwo, kThree, kFour});
  cluster[kTwo].propose(kCommand);
  cluster.settle();
  cluster.pass(kTimeout - Nanos{1});
  EXPECT_TRUE(cluster.committed[kTwo].empty());
  cluster.pass(Nanos{1});
  EXPECT_EQ(cluster.committed[kTwo].size(), 1U);
}

TEST(Skip, ALeaderThatIsSilentIsSkippedAtOnce) {
  Cluster cluster({kTwo, kThree, kFour});
  cluster.pass(kTimeout * 4);
  for (int i = 0; i < 40; ++i) {
    const std::size_t before = cluster.committed[kTwo].size();
    cluster[kTwo].propose(kCommand);
    cluster.settle();
    ASSERT_GT(cluster.committed[kTwo].size(), before);
  }
  EXPECT_GE(cluster[kTwo].counts().windows_skipped, 3U);
  EXPECT_EQ(cluster[kTwo].counts().timeouts, 0U);
}

TEST(Skip, ALeaderThatHasFailedGetsNoTimeForAWhile) {
  Cluster cluster(kVoters, {}, 1);
  cluster.is_lost = leads_badly({kOne});
  EXPECT_EQ(time_to_commit(cluster, kTwo), kTimeout);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(time_to_commit(cluster, kTwo), Nanos{});
  cluster.pass(kTimeout * 8);
  Nanos waited;
  for (int i = 0; i < 10; ++i) waited = waited + time_to_commit(cluster, kTwo);
  EXPECT_EQ(waited, kTimeout) << "it gets one more try";
}

TEST(Skip, MoreThanFLeadersThatHaveFailedAllGetTheirTime) {
  Cluster cluster(kVoters, {}, 1);
  cluster.is_lost = leads_badly({kOne, kTwo});
  EXPECT_EQ(time_to_commit(cluster, kThree), kTimeout * 2);
  cluster.is_lost = leads_badly({});
  const std::uint64_t skipped = cluster[kThree].counts().windows_skipped;
  for (int i = 0; i < 10; ++i) EXPECT_EQ(time_to_commit(cluster, kThree), Nanos{});
  EXPECT_EQ(cluster[kThree].counts().windows_skipped, skipped);
}

TEST(Skip, ALeaderThatIsJustInTimeInEachSlotLosesItsWindow) {
  Cluster cluster(kVoters, {}, 64);
  for (int slot = 1; slot <= 2; ++slot) {
    ASSERT_EQ(cluster[kTwo].leader(), kOne);
    cluster.is_lost = [](const Cluster::Sent& one) { return one.to == kOne; };
    cluster[kTwo].propose(kCommand);
    cluster.settle();
    const Item batch = cluster.sent.back().item;
    cluster.pass(kTimeout * 9 / 10);
    cluster.is_lost = leads_badly({});
    cluster[kOne].step(kTwo, *batch);
    cluster.settle();
  }
  EXPECT_EQ(cluster[kTwo].ledger().numbers[kTwo.value].count, 2U);
  EXPECT_EQ(cluster[kTwo].counts().timeouts, 0U);
  EXPECT_EQ(cluster[kTwo].leader(), kTwo);
  EXPECT_GE(cluster[kThree].delay_by(kOne), kTimeout);
  EXPECT_EQ(cluster[kThree].delay_by(kTwo), Nanos{});
}

TEST(Skip, ABatchThatALiarHidesFromTheLeaderDoesNotCountAgainstIt) {
  Cluster cluster(kVoters, {}, 64);
  for (std::uint64_t count = 1; count <= 20; ++count) {
    cluster[kTwo].step(kFour, *cluster.sign({.origin = kFour, .number = {1, count}})->item);
    cluster.pass(kTimeout / 2);
  }
  EXPECT_EQ(cluster.committed[kTwo].size(), 20U);
  EXPECT_EQ(cluster[kTwo].voted().of(Kind::kSkip).slot, Slot{});
  EXPECT_EQ(cluster[kTwo].delay_by(kOne), Nanos{});
}

TEST(Skip, TimeWithoutAQuorumIsNoLeadersDelay) {
  Cluster cluster(kVoters, {}, 64);
  cluster.is_lost = [](const Cluster::Sent& one) {
    return cut_off(kThree)(one) || cut_off(kFour)(one);
  };
  cluster[kTwo].propose(kCommand);
  cluster.pass(kTimeout * 10);
  cluster.is_lost = leads_badly({});
  cluster.pass(kTimeout * 10);
  ASSERT_EQ(cluster[kTwo].ledger().numbers[kTwo.value].count, 1U);
  EXPECT_LT(cluster[kTwo].delay_by(kOne).count, (kTimeout / 2).count);
}

// Node 2 commits the blocks of slots 1 and 65 together.
TEST(Skip, ALeaderDoesNotTakeSkippedSlotsForBlocksThatItLacks) {
  Cluster cluster(kVoters, {}, 64);
  cluster.is_lost = [](const Cluster::Sent& one) { return has_vote(one, Kind::kFinalize, 1); };
  cluster[kTwo].propose(kCommand);
  cluster.settle();
  cluster[kOne].set_reluctance(1);
  cluster.settle();
  ASSERT_EQ(cluster.committed[kTwo].size(), 2U);
  EXPECT_EQ(cluster[kTwo].leader(), kTwo);
}

// Node 3 alone has skipped the window. Node 4 talks, and casts no vote.
TEST(Skip, MembersJoinASkipWhenNotarizedBlocksAreNotFinalized) {
  Cluster cluster(kVoters, {}, 64);
  ASSERT_EQ(time_to_commit(cluster, kTwo), Nanos{});
  cluster.is_lost = [](const Cluster::Sent& one) {
    return type_of(*one.item) != ItemType::kStatus && (one.from == kFour || one.from == kThree);
  };
  cluster[kThree].propose(kCommand);
  cluster.pass(kTimeout);
  ASSERT_NE(cluster[kThree].voted().of(Kind::kSkip).slot, Slot{});
  cluster.is_lost = [](const Cluster::Sent& one) {
    return type_of(*one.item) != ItemType::kStatus && one.from == kFour;
  };
  cluster.pass(kTimeout);  // it sends its vote and its batch again
  EXPECT_LT(time_to_commit(cluster, kTwo), kTimeout / 4);
}

// Node 4 does not see commands wait, so it does not blame the dead leader. It alone then suspects
// the next one, and the other two cannot finalize without it.
TEST(Skip, ADeadLeaderCostsOneTimeoutAlsoWhenMembersDisagreeOnTheNext) {
  Cluster cluster(kVoters, {.first_leaders = {kTwo, kOne, kTwo, kThree}}, 64);
  cluster.is_lost = leads_badly({kTwo});
  ASSERT_EQ(time_to_commit(cluster, kThree), kTimeout);
  cluster.is_lost = [&](const Cluster::Sent& one) {
    const bool is_early_batch = one.to == kFour && type_of(*one.item) == ItemType::kBatch &&
                                cluster[kFour].leader() == kOne;
    return cut_off(kOne)(one) || is_early_batch;
  };
  EXPECT_LT(time_to_commit(cluster, kThree), kTimeout * 3 / 2);
}

}  // namespace
}  // namespace ringroad::byzantine::test

// Changes of members, and who leads while some nodes should not.
#include <gtest/gtest.h>

#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

using raft::ConfChangeType;

struct Members : testing::Test {
  explicit Members(std::uint16_t nodes = 3) : cluster(nodes) {}

  std::uint64_t change(std::uint16_t at, ConfChangeType type, std::uint16_t node,
                       bool may_lose_quorum = false) {
    const std::uint64_t client = ++last_client;
    EXPECT_TRUE(cluster.replica(at).change_members(
        {.type = type, .node = NodeId{node}, .may_lose_quorum = may_lose_quorum}, client,
        cluster.now() + seconds(3)));
    return client;
  }
  raft::NodeSet voters(std::uint16_t node) {
    return cluster.replica(node).raft().tracker().configuration().voters;
  }
  std::uint16_t other(std::uint16_t a, std::uint16_t b) {
    std::uint16_t node = 1;
    while (node == a || node == b) ++node;
    return node;
  }

  ReplicaCluster cluster;
  std::uint64_t last_client = 1'000'000;
};
struct FiveMembers : Members {
  FiveMembers() : Members(5) {}
};

TEST_F(Members, AreChangedWhileItRunsAndStayChangedAfterARestart) {
  const std::uint16_t lead = cluster.leader(), leaving = cluster.follower();
  ASSERT_EQ(cluster.await(change(lead, ConfChangeType::kRemoveNode, leaving)).outcome,
            RegistryOutcome::kDone);
  EXPECT_EQ(voters(lead).count(), 2u);
  cluster.kill(leaving);
  cluster.kill(lead);
  cluster.start(lead);
  EXPECT_EQ(cluster.told(lead, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
  EXPECT_EQ(voters(lead).count(), 2u);
}

TEST_F(FiveMembers, AskedForAtOnceAtDifferentNodesAreAllChangedBeforeAnyoneIsTold) {
  const std::uint16_t lead = cluster.leader();
  const std::uint16_t first = lead % 5 + 1, second = first % 5 + 1;
  const std::uint64_t at_leader = change(lead, ConfChangeType::kRemoveNode, first);
  const std::uint64_t elsewhere = change(second % 5 + 1, ConfChangeType::kRemoveNode, second);
  EXPECT_EQ(cluster.await(at_leader).outcome, RegistryOutcome::kDone);
  EXPECT_FALSE(voters(lead).contains(NodeId{first}));
  EXPECT_EQ(cluster.await(elsewhere).outcome, RegistryOutcome::kDone);
  EXPECT_EQ(voters(lead).count(), 3u);
}

TEST_F(Members, ARemovedFollowerKnowsIt) {
  const std::uint16_t leaving = cluster.follower();
  EXPECT_EQ(cluster.await(change(leaving, ConfChangeType::kRemoveNode, leaving)).outcome,
            RegistryOutcome::kDone);
  EXPECT_FALSE(voters(leaving).contains(NodeId{leaving}));
}

TEST_F(Members, TheLastQuorumIsNotTakenAwayUnlessToldSo) {
  const std::uint16_t lead = cluster.leader(), dead = cluster.follower();
  const std::uint16_t left = other(lead, dead);
  cluster.kill(dead);
  cluster.run_for(seconds(1));
  const std::uint64_t refused = change(lead, ConfChangeType::kRemoveNode, left);
  EXPECT_EQ(cluster.await(refused).outcome, RegistryOutcome::kLosesQuorum);
  EXPECT_EQ(voters(lead).count(), 3u);
  EXPECT_EQ(cluster.told(lead, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
  const std::uint64_t forced = change(lead, ConfChangeType::kRemoveNode, left, true);
  EXPECT_EQ(cluster.await(forced).outcome, RegistryOutcome::kDone);
  EXPECT_EQ(cluster.told(lead, machine::put("key", "more"), seconds(1)).outcome,
            RegistryOutcome::kTimedOut);
  cluster.start(dead);
  EXPECT_EQ(cluster.told(lead, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
}

// Both answer heartbeats, or did so a moment ago, and their links are up.
TEST_F(Members, ANodeThatStoresNothingCountsForNoQuorumWhoeverIsAsked) {
  const std::uint16_t lead = cluster.leader(), stuck = cluster.follower();
  const std::uint16_t left = other(lead, stuck);
  cluster.stall_disk(stuck, true);
  EXPECT_EQ(cluster.await(change(lead, ConfChangeType::kRemoveNode, left)).outcome,
            RegistryOutcome::kLosesQuorum);
  EXPECT_EQ(cluster.await(change(left, ConfChangeType::kRemoveNode, lead)).outcome,
            RegistryOutcome::kLosesQuorum);
  EXPECT_EQ(voters(lead).count(), 3u);
  const std::uint64_t in_time = change(left, ConfChangeType::kRemoveNode, left);
  cluster.run_for(seconds(2));
  cluster.stall_disk(stuck, false);
  EXPECT_EQ(cluster.await(in_time).outcome, RegistryOutcome::kDone);
}

TEST_F(Members, AChangeThatWasProposedIsNeverCalledNotDone) {
  const std::uint16_t lead = cluster.leader(), first = cluster.follower();
  ASSERT_EQ(cluster.told(lead, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
  for (const std::uint16_t node : {first, other(lead, first)}) cluster.stall_disk(node, true);
  const std::uint64_t asked = change(lead, ConfChangeType::kRemoveNode, first, true);
  cluster.run_for(milliseconds(100));
  cluster.isolate(lead);
  EXPECT_EQ(cluster.await(asked).outcome, RegistryOutcome::kTimedOut);
}

TEST_F(Members, ADeadNodeCanBeRemoved) {
  const std::uint16_t lead = cluster.leader(), dead = cluster.follower();
  cluster.kill(dead);
  cluster.run_for(seconds(1));
  const std::uint64_t removal = change(lead, ConfChangeType::kRemoveNode, dead);
  EXPECT_EQ(cluster.await(removal).outcome, RegistryOutcome::kDone);
  EXPECT_EQ(voters(lead).count(), 2u);
}

TEST_F(Members, AChangeInAMinoritySaysThatThereIsNoQuorum) {
  const std::uint16_t alone = cluster.follower();
  cluster.isolate(alone);
  const std::uint64_t asked = change(alone, ConfChangeType::kRemoveNode, cluster.leader());
  cluster.run_for(seconds(2));
  EXPECT_GT(cluster.replica(alone).counts().change_waits_for, seconds(1));
  EXPECT_EQ(cluster.await(asked).outcome, RegistryOutcome::kNoQuorum);
  EXPECT_EQ(cluster.replica(alone).counts().change_waits_for, Nanos{});
}

// ---- who leads ----

TEST_F(FiveMembers, TwoDrainedNodesLeaveTheLeadToAThird) {
  const std::uint16_t first = cluster.leader();
  cluster.replica(first).drain(true);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() != first; }, "another leader"));
  const std::uint16_t second = cluster.leader();
  cluster.replica(second).drain(true);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() != second; }, "a third leader"));
  const std::uint16_t third = cluster.leader();
  EXPECT_NE(third, first);
  const Term term = cluster.replica(third).raft().term();
  cluster.run_for(seconds(5));
  EXPECT_EQ(cluster.leader(), third);
  EXPECT_EQ(cluster.replica(third).raft().term(), term);
}

TEST_F(Members, ALeaderStaysWhenAllAreDrained) {
  for (std::uint16_t i = 1; i <= 3; ++i) cluster.replica(i).drain(true);
  cluster.run_for(seconds(1));
  const Term term = cluster.replica(cluster.leader()).raft().term();
  cluster.run_for(seconds(5));
  EXPECT_EQ(cluster.replica(cluster.leader()).raft().term(), term);
  EXPECT_EQ(cluster.told(cluster.leader(), machine::put("key", "value")).outcome,
            RegistryOutcome::kDone);
}

TEST_F(Members, ALeaderWithASlowDiskHandsOverAndDoesNotLeadAgain) {
  const std::uint16_t slow = cluster.leader();
  const auto write_for = [&](Nanos duration) {
    for (const Nanos end = cluster.now() + duration; cluster.now() < end;) {
      cluster.ask(cluster.leader(), machine::put("key", "value"));
      cluster.stall_disk(slow, true);
      cluster.run_for(milliseconds(300));
      cluster.stall_disk(slow, false);
      cluster.run_for(microseconds(100));
    }
  };
  write_for(seconds(8));
  const std::uint16_t other = cluster.leader();
  EXPECT_NE(other, slow);
  EXPECT_TRUE(cluster.replica(slow).counts().is_disk_slow);
  const Term term = cluster.replica(other).raft().term();
  write_for(seconds(5));
  EXPECT_EQ(cluster.replica(other).raft().term(), term);
}

// Whatever makes terms short.
TEST_F(Members, LeasesEndInTimeThoughLeadersChangeAllTheTime) {
  const std::uint16_t node = cluster.leader();
  const machine::LeaseId lease{cluster.told(node, machine::grant(seconds(1))).answer.value};
  ASSERT_EQ(cluster.told(node, machine::put("lock", "1", lease)).answer.status,
            machine::Status::kOk);
  const Nanos begun = cluster.now();
  while (cluster.now() - begun < seconds(3)) {
    cluster.replica(cluster.leader()).transfer_leader(kNoNode);
    cluster.run_for(milliseconds(40));
  }
  EXPECT_GT(cluster.replica(node).raft().term(), Term{40});
  EXPECT_EQ(cluster.value_of(node, "lock"), "-");
}

TEST_F(Members, ALeaseIsNotShortenedByThat) {
  const std::uint16_t node = cluster.leader();
  const machine::LeaseId lease{cluster.told(node, machine::grant(seconds(2))).answer.value};
  ASSERT_EQ(cluster.told(node, machine::put("lock", "1", lease)).answer.status,
            machine::Status::kOk);
  const Nanos begun = cluster.now();
  while (cluster.now() - begun < milliseconds(1'900)) {
    cluster.replica(cluster.leader()).transfer_leader(kNoNode);
    cluster.run_for(milliseconds(40));
  }
  EXPECT_EQ(cluster.value_of(node, "lock", Consistency::kStale), "1");
}

}  // namespace
}  // namespace ringroad::consensus

// Commits by zones follow the members' own zones, also for members that no configuration lists.
#include <gtest/gtest.h>

#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

using raft::ConfChangeType;

// `zones` has a letter for each node from 1 on, or '-' for none. Nodes 1 to 3 are the first voters,
// and list each other's zones.
class ZonedCluster : public ReplicaCluster {
 public:
  explicit ZonedCluster(std::string zones) : ReplicaCluster(3), zones_(std::move(zones)) {
    set_step(milliseconds(1));
    for (std::uint16_t node = 1; node <= 3; ++node) restart(node);
    lead(1);
  }

  void set_zone(std::uint16_t node, char zone) { zones_.at(node - 1U) = zone; }
  void restart(std::uint16_t node) {
    ReplicaConfig config = short_log();
    config.commits_by_zones = true;
    config.zone = zone_of(node);
    for (std::uint16_t id = 1; id <= 3; ++id) config.listed_zones.at(id) = zone_of(id);
    configure(config);
    if (runs(node)) kill(node);
    start(node);
  }
  void lead(std::uint16_t node) {
    run_until(
        [&] {
          if (replica(node).leader() != NodeId{node}) replica(node).transfer_leader(NodeId{node});
          run_for(milliseconds(200));
          return replica(node).leader() == NodeId{node};
        },
        "the leader");
  }
  void change(ConfChangeType type, std::uint16_t node) {
    EXPECT_EQ(await(ask(1, {type, NodeId{node}})).outcome, RegistryOutcome::kDone);
  }
  void replace_by_4(std::uint16_t old, bool is_learner_first = true) {
    format(4);
    restart(4);
    if (is_learner_first) change(ConfChangeType::kAddLearner, 4);
    change(ConfChangeType::kAddNode, 4);
    change(ConfChangeType::kRemoveNode, old);
    kill(old);
  }
  // Whether a write at the leader commits while the other node stores nothing.
  bool commits_without(std::uint16_t leader, std::uint16_t node) {
    lead(leader);
    stall_disk(node, true);
    const bool is_done =
        told(leader, machine::put("key", "value"), seconds(1)).outcome == RegistryOutcome::kDone;
    stall_disk(node, false);
    EXPECT_EQ(told(leader, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
    return is_done;
  }

 private:
  std::uint64_t zone_of(std::uint16_t node) const {
    const char zone = zones_.at(node - 1U);
    return zone == '-' ? 0 : static_cast<std::uint64_t>(zone);
  }

  std::string zones_;
};

TEST(QuorumZones, ANewVoterCountsForItsZoneUnderEachLeaderAndAfterRestarts) {
  for (const bool is_learner_first : {true, false}) {
    ZonedCluster cluster("abcb");
    cluster.replace_by_4(2, is_learner_first);
    // The second round starts from the log, and the third one from a snapshot.
    for (const int writes : {0, 600, 0}) {
      EXPECT_TRUE(cluster.commits_without(1, 3));
      EXPECT_TRUE(cluster.commits_without(3, 1));
      EXPECT_TRUE(cluster.commits_without(4, 1));
      EXPECT_EQ(cluster.replica(1).counts().voters_without_zone, 0U);
      for (int i = 0; i < writes; ++i) cluster.told(4, machine::put("key", "value"));
      cluster.restart(1);
      cluster.restart(3);
    }
  }
}

TEST(QuorumZones, NothingCommitsInOneZoneAfterAReplacement) {
  for (const char zone : {'b', 'c', '-'}) {
    ZonedCluster cluster(std::string("aab") + zone);
    cluster.replace_by_4(3);
    EXPECT_FALSE(cluster.commits_without(1, 4)) << zone;
    EXPECT_FALSE(cluster.commits_without(2, 4)) << zone;
    EXPECT_TRUE(cluster.commits_without(1, 2)) << zone;
    EXPECT_EQ(cluster.replica(1).counts().voters_without_zone, zone == '-' ? 0b1000U : 0U);
  }
}

TEST(QuorumZones, AMembersOwnZoneCountsBeforeTheListedOne) {
  ZonedCluster cluster("abc");
  cluster.set_zone(2, 'a');
  cluster.restart(2);
  cluster.run_for(seconds(2));
  EXPECT_FALSE(cluster.commits_without(1, 3));
}

TEST(QuorumZones, AZoneCountsForTheCommitOfItsOwnEntry) {
  ZonedCluster cluster("abc-");
  cluster.replace_by_4(2);
  EXPECT_FALSE(cluster.commits_without(1, 3)) << "node 4 may be in the leader's zone";
  cluster.stall_disk(3, true);
  cluster.set_zone(4, 'b');
  cluster.restart(4);
  EXPECT_EQ(cluster.told(1, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
}

}  // namespace
}  // namespace ringroad::consensus

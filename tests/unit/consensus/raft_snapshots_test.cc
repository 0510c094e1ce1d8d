// Snapshots on their way (thesis 5): what the scenarios snapshot*.txt do not show.
#include <gtest/gtest.h>

#include "tests/unit/consensus/core_cluster.h"

namespace ringroad::raft::test {
namespace {

void small_chunks(Config& config) { config.snapshot_chunk_bytes_max = 10; }

// Node 3 misses everything and needs a snapshot of 7 + 60 bytes: seven chunks.
struct Snapshots : testing::Test {
  Snapshots() : cluster(3, small_chunks) {
    cluster.elect(1);
    cluster.isolate(3);
    cluster.propose(1, "payload");
    cluster.snapshot(1, 60);
    cluster.propose(1, "!");
  }
  CoreCluster cluster;
  int chunks = 0;
};

// It has been restarted meanwhile, and says that instead of answering heartbeats.
TEST_F(Snapshots, GoOnToAFollowerThatHasLostEntries) {
  bool is_lost = false;
  cluster.filter = [this, &is_lost](const Message& m) {
    if (m.type == MessageType::kHeartbeatResponse && m.from == id(3)) return !is_lost;
    if (m.type == MessageType::kSnapshot) is_lost = ++chunks == 4 || is_lost;
    return m.type != MessageType::kSnapshot || chunks != 4;
  };
  cluster.heal();
  for (int i = 0; i < 20; ++i) {
    cluster.pass(milliseconds(50));
    if (!is_lost) continue;
    const Message lost{.type = MessageType::kAppendResponse,
                       .from = id(3),
                       .to = id(1),
                       .term = cluster.node(1).term(),
                       .reject = true,
                       .context = kLostEntries};
    EXPECT_EQ(cluster.node(1).step(lost), StepResult::kOk);
  }
  EXPECT_EQ(cluster.state(3), "payload!");
}

// Seven chunks, of which five may be under way.
TEST(SnapshotsInChunks, AreSentAheadOfTheAnswers) {
  CoreCluster cluster(3, [](Config& config) {
    config.snapshot_chunk_bytes_max = 10;
    config.snapshot_chunks_inflight_max = 5;
  });
  cluster.elect(1);
  cluster.isolate(3);
  cluster.propose(1, "payload");
  cluster.snapshot(1, 60);
  int sent = 0, answered = 0, ahead_max = 0;
  cluster.filter = [&](const Message& m) {
    if (m.type == MessageType::kSnapshotResponse) ++answered;
    if (m.type != MessageType::kSnapshot) return true;
    ahead_max = std::max(ahead_max, ++sent - answered);
    return true;
  };
  cluster.heal();
  cluster.pass(milliseconds(100));
  EXPECT_EQ(cluster.state(3), "payload");
  EXPECT_EQ(sent, 7);
  EXPECT_EQ(ahead_max, 5);
}

TEST_F(Snapshots, OfTwoTheNewerWinsAndTheOtherIsIgnored) {
  cluster.filter = [this](const Message& m) {
    if (m.type != MessageType::kSnapshot) return true;
    return ++chunks != 3;
  };
  cluster.heal();
  cluster.pass(milliseconds(60));
  cluster.propose(1, "more");
  cluster.snapshot(1, 60);
  cluster.node(1).report_snapshot(id(3), false);
  cluster.pass(milliseconds(1000));
  EXPECT_EQ(cluster.state(3), "payload!more");
}

TEST_F(Snapshots, NeverReplaceNewerEntries) {
  cluster.heal();
  cluster.pass(milliseconds(400));
  cluster.propose(1, "newer");
  const Index last = cluster.node(3).log().last_index();
  (void)cluster.node(3).step(
      {.type = MessageType::kSnapshot,
       .from = id(1),
       .to = id(3),
       .term = cluster.node(1).term(),
       .snapshot = {
           .index = Index{2}, .term = Term{1}, .conf = {.voters = {id(1), id(2), id(3)}}}});
  cluster.settle();
  EXPECT_EQ(cluster.node(3).log().last_index(), last);
  EXPECT_EQ(cluster.state(3), "payload!newer");
}

TEST(SnapshotsOfNothing, AreSentAgainWhenTheyWereLost) {
  CoreCluster cluster(3);
  cluster.isolate(3);
  cluster.elect(1);
  cluster.snapshot(1, 0);
  ASSERT_EQ(cluster.state(1), "");
  int sent = 0;
  cluster.filter = [&sent](const Message& m) {
    return m.type != MessageType::kSnapshot || ++sent > 1;
  };
  cluster.heal();
  cluster.pass(milliseconds(500));
  EXPECT_EQ(sent, 2);
  cluster.propose(1, "a");
  EXPECT_EQ(cluster.state(3), "a");
}

// It votes again only when what the snapshot holds is on its disk, not when it has come.
TEST(LostEntries, AreThereWhenTheSnapshotThatHasThemIsDurable) {
  Config config;
  config.id = id(2);
  const ConfState members{.voters = {id(1), id(2), id(3)}};
  Raft node(config, {.snapshot = {.conf = members}, .awaited = Index{5}}, Prng{1}, seconds(1));
  const std::byte bytes[4]{};
  const Snapshot snapshot{.index = Index{7}, .term = Term{1}, .conf = members, .size_bytes = 4};
  EXPECT_EQ(node.step({.type = MessageType::kSnapshot,
                       .from = id(1),
                       .to = id(2),
                       .term = Term{1},
                       .snapshot = snapshot,
                       .chunk_bytes = 4,
                       .chunk = bytes}),
            StepResult::kOk);
  EXPECT_EQ(node.log().committed(), Index{7});
  EXPECT_FALSE(node.has_awaited());
  std::vector<Message> responses;
  while (node.has_ready()) {
    const Ready& ready = node.ready();
    responses.insert(responses.end(), ready.responses.begin(), ready.responses.end());
  }
  EXPECT_FALSE(node.has_awaited());
  for (const Message& m : responses) {
    if (m.to != id(2)) continue;
    EXPECT_EQ(node.step(m), StepResult::kOk);
  }
  EXPECT_TRUE(node.has_awaited());
}

// A driver may be told late that a snapshot is durable: the leader's has come and gone meanwhile.
TEST(SnapshotMade, OfAnOlderIndexIsIgnored) {
  CoreCluster cluster(3);
  cluster.elect(1);
  cluster.isolate(3);
  cluster.propose(1, "old");
  const Raft& leader = cluster.node(1);
  const Snapshot old{.index = leader.log().applied(),
                     .term = leader.term(),
                     .conf = conf_state(leader.tracker().configuration()),
                     .size_bytes = 3};
  cluster.propose(1, "new");
  cluster.snapshot(1);
  cluster.node(1).snapshot_made(old);
  std::vector<Index> sent;
  cluster.filter = [&sent](const Message& m) {
    if (m.type == MessageType::kSnapshot) sent.push_back(m.snapshot.index);
    return true;
  };
  cluster.heal();
  cluster.pass(milliseconds(400));
  EXPECT_EQ(sent, std::vector{leader.log().compacted()});
  EXPECT_EQ(cluster.state(3), "oldnew");
}

}  // namespace
}  // namespace ringroad::raft::test

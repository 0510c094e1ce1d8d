// Snapshots that meet other work: the node's own, writes that never pause, damage.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "consensus/log/snapshot_store.h"
#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

// Writes without a pause, at every node that runs.
struct Writes {
  ReplicaCluster& cluster;
  std::size_t value_bytes = 200;
  int written = 0;
  std::optional<Prng> noise{};  // for values that the log cannot compress

  std::string value() {
    std::string text(value_bytes, 'x');
    if (noise) std::ranges::generate(text, [&] { return static_cast<char>(noise->next()); });
    return text;
  }

  void go_on(Nanos duration, Nanos pause = microseconds(200)) {
    for (const Nanos end = cluster.now() + duration; cluster.now() < end;) {
      const std::string key = "key-" + std::to_string(++written % 200);
      cluster.ask(cluster.leader(), machine::put(key, value()));
      cluster.run_for(pause);
    }
  }
};

bool has_caught_up(ReplicaCluster& cluster, std::uint16_t node) {
  return cluster.replica(node).counts().behind_for < milliseconds(100) &&
         cluster.replica(node).machine().applied().value + 100 >
             cluster.replica(cluster.leader()).machine().applied().value;
}

// It has stored many entries, and no snapshot yet.
TEST(ReplicaSnapshots, TheLeadersArrivesThoughTheNodesOwnIsDue) {
  ReplicaConfig without;
  without.compaction_entries = 1'000'000;
  ReplicaCluster cluster(3, without);
  Writes writes{cluster};
  writes.go_on(milliseconds(100));
  const std::uint16_t away = cluster.follower();
  cluster.configure(short_log());
  for (std::uint16_t node = 1; node <= 3; ++node) cluster.kill(node);
  for (std::uint16_t node = 1; node <= 3; ++node) {
    if (node != away) cluster.start(node);
  }
  writes.go_on(milliseconds(300));
  cluster.start(away);
  writes.go_on(seconds(1));
  EXPECT_TRUE(has_caught_up(cluster, away));
  EXPECT_GT(cluster.replica(away).counts().snapshots_installed, 0u);
}

TEST(ReplicaSnapshots, ManyPiecesAreUnderWayAtOnceAndLostOnesAreSentAgain) {
  for (const std::uint32_t inflight : {1u, 16u}) {
    ReplicaConfig config = short_log();
    config.raft.snapshot_chunk_bytes_max = 500;
    config.raft.snapshot_chunks_inflight_max = inflight;
    ReplicaCluster cluster(3, config);
    Writes writes{cluster, 1'000};
    const std::uint16_t away = cluster.follower();
    cluster.kill(away);
    writes.go_on(milliseconds(200));
    cluster.run_for(milliseconds(200));
    cluster.start(away);
    const Nanos begun = cluster.now();
    const auto arriving = [&] { return cluster.replica(away).counts().arriving_bytes; };
    ASSERT_TRUE(cluster.run_until([&] { return arriving() > 50'000; }, "half of it"));
    EXPECT_GT(cluster.replica(away).counts().arriving_bytes_total, 100'000u);
    cluster.isolate(away);
    cluster.run_for(milliseconds(1));
    cluster.heal();
    ASSERT_TRUE(cluster.run_until([&] { return has_caught_up(cluster, away); }, "the rest"));
    const Nanos took = cluster.now() - begun;
    EXPECT_LT(took, inflight > 1 ? milliseconds(400) : seconds(10));
    EXPECT_EQ(arriving(), 0u);
  }
}

// In an idle cluster no other one would be made.
TEST(ReplicaSnapshots, ADamagedOneIsMadeAnewAndReachesWhoNeedsIt) {
  ReplicaCluster cluster(3, short_log());
  Writes writes{cluster};
  const std::uint16_t away = cluster.follower(), lead = cluster.leader();
  cluster.kill(away);
  writes.go_on(milliseconds(300));
  cluster.run_for(seconds(1));
  const ConsensusCounts before = cluster.replica(lead).counts();
  ASSERT_GT(before.snapshots_made, 0u);
  const auto found = durable::find_snapshots(cluster.files(lead));
  ASSERT_TRUE(found.ok() && !found->empty());
  auto& bytes = cluster.files(lead).bytes_of(durable::snapshot_data_name(found->front().id));
  bytes[found->front().snapshot.size_bytes / 2] ^= std::byte{1};
  cluster.start(away);
  ASSERT_EQ(cluster.leader(), lead);
  ASSERT_TRUE(cluster.run_until([&] { return has_caught_up(cluster, away); }, "the snapshot"));
  EXPECT_EQ(cluster.replica(lead).counts().snapshots_damaged, 1u);
  EXPECT_EQ(cluster.replica(lead).counts().snapshots_made, before.snapshots_made + 1);
  // What took its place is whole, also for the node itself.
  cluster.kill(lead);
  cluster.start(lead);
  EXPECT_EQ(cluster.value_of(lead, "key-1"), std::string(200, 'x'));
}

TEST(ReplicaSnapshots, AMemberCatchesUpWhileOthersWrite) {
  ReplicaConfig config = short_log();
  config.held_entries_max = 200;
  config.held_bytes_max = 50'000;
  config.catch_up_bytes_max = 1'000'000;
  config.raft.snapshot_chunks_inflight_max = 4;
  ReplicaCluster cluster(3, config);
  Writes writes{cluster, 2'000};
  const std::uint16_t away = cluster.follower();
  cluster.kill(away);
  writes.go_on(milliseconds(300));
  cluster.start(away);
  writes.go_on(seconds(2));
  EXPECT_TRUE(has_caught_up(cluster, away));
  EXPECT_LE(cluster.replica(away).counts().snapshots_installed, 2u);
}

// The README's limits, for a smaller log.
TEST(ReplicaSnapshots, TheLogWaitsForAMemberWithinItsLimitsOfMemoryAndDisk) {
  ReplicaConfig config = short_log();
  config.limits.history_events_max = 4;
  config.held_bytes_max = 500'000;
  config.catch_up_bytes_max = 2 * config.held_bytes_max;
  ReplicaCluster cluster(3, config);
  Writes writes{.cluster = cluster, .value_bytes = 2'000, .noise = Prng{1}};
  const std::uint16_t lead = cluster.leader(), stuck = cluster.follower();
  const std::uint64_t empty = cluster.files(lead).used_bytes();
  cluster.stall_disk(stuck, true);
  std::uint64_t memory = 0, disk = 0;
  for (int i = 0; i < 250; ++i) {  // 5 MB
    writes.go_on(milliseconds(2));
    memory = std::max(memory, cluster.replica(lead).raft().log().bytes());
    disk = std::max(disk, cluster.files(lead).used_bytes());
  }
  const std::uint64_t state = cluster.replica(lead).counts().snapshot_bytes;
  EXPECT_GT(memory, config.catch_up_bytes_max) << "the log has waited";
  EXPECT_LT(memory, 3 * config.held_bytes_max + state);
  EXPECT_LT(disk, empty + 2 * config.held_bytes_max + 4 * state);
  cluster.stall_disk(stuck, false);
  writes.go_on(seconds(1), milliseconds(10));
  EXPECT_TRUE(has_caught_up(cluster, stuck));
}

}  // namespace
}  // namespace ringroad::consensus

// Snapshots that meet other work: the node's own, writes that never pause, damage.
#include <gmock/gmock.h>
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
  config.log_bytes_max = 2'500'000;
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
  config.log_bytes_max = 4 * config.held_bytes_max;
  ReplicaCluster cluster(3, config);
  Writes writes{.cluster = cluster, .value_bytes = 2'000, .noise = Prng{1}};
  const std::uint16_t lead = cluster.leader(), stuck = cluster.follower();
  const std::uint64_t empty = cluster.files(lead).used_bytes();
  cluster.stall_disk(stuck, true);
  std::uint64_t memory = 0, disk = 0;
  for (int i = 0; i < 250; ++i) {  // 5 MB
    writes.go_on(milliseconds(2));
    cluster.run_until([&] { return cluster.any(lead).counts().requests_waiting < 10; }, "replies");
    memory = std::max(memory, cluster.replica(lead).log_memory_bytes());
    disk = std::max(disk, cluster.files(lead).used_bytes());
  }
  const std::uint64_t state = cluster.replica(lead).counts().snapshot_bytes;
  EXPECT_GT(memory, config.log_bytes_max / 2) << "the log has waited";
  EXPECT_LT(memory, config.log_bytes_max);
  EXPECT_LT(disk, empty + 2 * config.held_bytes_max + 4 * state);
  cluster.stall_disk(stuck, false);
  writes.go_on(seconds(1), milliseconds(10));
  EXPECT_TRUE(has_caught_up(cluster, stuck));
}

// ---- the memory budget ----

ReplicaConfig bounded_log() {
  ReplicaConfig config;
  config.compaction_entries = 1'000'000;
  config.limits.history_events_max = 4;
  config.log_bytes_max = 400'000;
  config.raft.snapshot_chunk_bytes_max = 8192;
  return config;
}

// Each put waits for the one before. Returns the most that a log has held.
std::uint64_t put_keys(ReplicaCluster& cluster, std::uint16_t at, int count, int keys = 200,
                       std::size_t bytes = 2'000) {
  std::uint64_t most = 0;
  const std::string value(bytes, 'x');
  for (int i = 0; i < count; ++i) {
    const Told told = cluster.told(at, machine::put("key-" + std::to_string(i % keys), value));
    EXPECT_TRUE(told.outcome == RegistryOutcome::kDone &&
                told.answer.status == machine::Status::kOk);
    for (const NodeId id : cluster.replica(at).raft().tracker().members()) {
      if (cluster.runs(id.value))
        most = std::max(most, cluster.replica(id.value).log_memory_bytes());
    }
  }
  return most;
}

TEST(ReplicaMemory, AStuckFollowerKeepsItsBoundAndDelaysWritersOnlyBriefly) {
  ReplicaConfig config = bounded_log();
  config.raft.inflight_messages_max = 4096;
  ReplicaCluster cluster(3, config);
  const std::uint16_t lead = cluster.leader(), stuck = cluster.follower();
  put_keys(cluster, lead, 10);
  cluster.stall_disk(stuck, true);
  const Nanos begun = cluster.now();
  EXPECT_LT(put_keys(cluster, lead, 2'000), config.log_bytes_max + 5'000);
  EXPECT_LT(cluster.now() - begun, seconds(2));
  cluster.stall_disk(stuck, false);
  cluster.run_until([&] { return has_caught_up(cluster, stuck); }, "the follower");
}

TEST(ReplicaMemory, WritersOnAnyMemberAreSlowedUntilOneOnASlowPathHasItsSnapshot) {
  ReplicaCluster cluster(3, bounded_log());
  cluster.run_for(seconds(1));
  const std::uint16_t lead = cluster.leader(), slow = cluster.follower();
  cluster.kill(slow);
  const std::uint16_t other = cluster.follower();
  put_keys(cluster, other, 400);
  ASSERT_EQ(cluster.replica(lead).counts().snapshots_made, 0u);
  cluster.set_path(lead, slow, {.round_trip = milliseconds(4), .bits_per_second = 10'000'000});
  cluster.start(slow);
  EXPECT_LT(put_keys(cluster, other, 1'000), bounded_log().log_bytes_max);
  EXPECT_EQ(cluster.replica(slow).counts().snapshots_installed, 1u);
  EXPECT_GE(cluster.replica(lead).raft().tracker().progress(NodeId{slow}).match,
            cluster.replica(lead).raft().log().compacted());
}

TEST(ReplicaMemory, AMemberThatStaysSlowIsLeftBehindAndCatchesUpLater) {
  ReplicaCluster cluster(3, bounded_log());
  cluster.set_step(microseconds(500));
  const std::uint16_t lead = cluster.leader(), slow = cluster.follower();
  cluster.set_path(lead, slow, {.round_trip = milliseconds(4), .bits_per_second = 2'000'000});
  const Nanos begun = cluster.now();
  put_keys(cluster, lead, 5'000, 20);  // 40 s at that member's pace
  EXPECT_GT(cluster.now() - begun, seconds(10));
  EXPECT_LT(cluster.now() - begun, seconds(25));
  cluster.run_until([&] { return has_caught_up(cluster, slow); }, "the follower",
                    cluster.queue_delay(lead, slow) + seconds(10));
}

TEST(ReplicaMemory, ABackupThatIsNotReadGivesWayToAFollower) {
  ReplicaConfig config = bounded_log();
  config.read_ahead_bytes_max = 65'536;
  ReplicaCluster cluster(3, config);
  const std::uint16_t lead = cluster.leader(), away = cluster.follower();
  cluster.kill(away);
  put_keys(cluster, lead, 400, 400);
  machine::Request backup{.kind = machine::Kind::kBackUp};
  backup.after = cluster.told(lead, backup).answer.value;
  backup.position.value = 1;
  ASSERT_EQ(cluster.told(lead, backup).answer.status, machine::Status::kOk);
  cluster.start(away);
  cluster.run_until([&] { return has_caught_up(cluster, away); }, "the follower");
  EXPECT_EQ(cluster.told(lead, backup).answer.status, machine::Status::kCompacted);
}

TEST(ReplicaMemory, ASnapshotFollowsAtLeastItsOwnSizeOfLog) {
  ReplicaConfig config = bounded_log();
  config.held_bytes_max = 20'000;
  ReplicaCluster cluster(1, config);
  put_keys(cluster, cluster.leader(), 400);
  const std::uint64_t before = cluster.replica(1).counts().snapshots_made;
  put_keys(cluster, 1, 1'000);  // five times the state
  EXPECT_THAT(cluster.replica(1).counts().snapshots_made - before, testing::AnyOf(4, 5));
}

TEST(ReplicaMemory, ANodeThatIsTooSmallJoinsOnlyAfterDataIsDeleted) {
  ReplicaConfig config = bounded_log();
  config.log_bytes_max = 4 << 20;
  config.raft.snapshot_chunk_bytes_max = 256 << 10;
  ReplicaCluster cluster(1, config);
  put_keys(cluster, cluster.leader(), 350, 350, 100'000);
  config.state_bytes_max = machine::kStateBytesMin;
  cluster.configure(config);
  cluster.format(2);
  cluster.start(2);
  const auto change = [&](raft::ConfChangeType type, bool is_forced) {
    return cluster.await(cluster.ask(1, MemberChange{type, NodeId{2}, is_forced}));
  };
  const Told refused = change(raft::ConfChangeType::kAddLearner, false);
  ASSERT_NE(refused.outcome, RegistryOutcome::kDone);
  EXPECT_THAT(machine::text_of(refused.bytes),
              testing::HasSubstr("node 2 has memory for 32 MiB of state"));

  ASSERT_EQ(change(raft::ConfChangeType::kAddLearner, true).outcome, RegistryOutcome::kDone);
  cluster.run_until([&] { return cluster.any(2).is_stopped(); }, "the node's own check");
  EXPECT_THAT(cluster.any(2).why_stopped(), testing::HasSubstr("fix: raise /memory/budget_mb"));

  cluster.kill(2);
  put_keys(cluster, 1, 350, 350, 1);
  cluster.start(2);
  cluster.run_until([&] { return has_caught_up(cluster, 2); }, "a smaller snapshot");
}

TEST(ReplicaMemory, FreeRequestSlotsKeepLittleMemory) {
  RequestTable table({.requests_max = 100, .bytes_max = 100'000});
  const std::vector<std::byte> large(20'000), small(10);
  std::size_t kept = 0;
  for (int i = 0; i < 100; ++i) {
    table.remove(table.add({.bytes = large}, NodeId{1}, 0).value());
    kept += table.at(table.add({.bytes = small}, NodeId{1}, 0).value()).entry.capacity();
  }
  EXPECT_LT(kept, 60'000u);
}

}  // namespace
}  // namespace ringroad::consensus

// Faults of the disk of one node in a running cluster: flipped bits, a full disk, writes that hang.
#include <gtest/gtest.h>

#include <algorithm>

#include "consensus/machine/snapshot.h"
#include "tests/sanitized.h"
#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

void put_keys(ReplicaCluster& cluster, std::uint16_t node, int count, Prng& prng) {
  for (int i = 0; i < count; ++i) {
    std::string value(100, ' ');
    for (char& c : value) c = static_cast<char>(prng.below(256));
    const std::string key = "key-" + std::to_string(prng.below(50));
    ASSERT_EQ(cluster.told(node, machine::put(key, value)).outcome, RegistryOutcome::kDone);
  }
}

// Bits anywhere in what the files hold, up to their last byte that is not zero; all are as likely.
void flip_bits(durable::MemoryFileSystem& files, int count, Prng& prng) {
  std::vector<std::pair<std::string, std::size_t>> written;
  std::size_t all = 0;
  for (const auto& [name, bytes] : files.image()) {
    const auto last =
        std::find_if(bytes.rbegin(), bytes.rend(), [](std::byte b) { return b != std::byte{}; });
    if (last == bytes.rend()) continue;
    written.emplace_back(name, bytes.rend() - last);
    all += written.back().second;
  }
  for (int i = 0; i < count; ++i) {
    std::size_t at = prng.below(all);
    auto file = written.begin();
    for (; at >= file->second; ++file) at -= file->second;
    files.bytes_of(file->first)[at] ^= std::byte{1} << prng.below(8);
  }
}

// A folder that is beyond use is refused; then the node comes back with its files as they were.
TEST(ReplicaDisk, OfTenThousandBitsFlippedInAFollowersFolderNoneIsTakenOrCostsAnything) {
  constexpr int kRounds = sampled(200), kFlips = 50;
  ReplicaCluster cluster(3, short_log());
  Prng prng(5);
  int refused = 0, fetched = 0;
  for (int round = 0; round < kRounds; ++round) {
    put_keys(cluster, cluster.leader(), 5, prng);
    const std::uint16_t victim = cluster.follower();
    cluster.run_for(milliseconds(20));  // idle, it marks what is durable
    cluster.kill(victim);
    const durable::Image before = cluster.files(victim).image();
    flip_bits(cluster.files(victim), kFlips, prng);
    if (!cluster.try_start(victim)) {
      ++refused;
      cluster.replace_files(victim, before);
      cluster.start(victim);
    } else if (cluster.replica(victim).raft().status().awaited != Index{}) {
      ++fetched;
    }
    const std::uint16_t lead = cluster.leader();
    const auto machine_of = [&](std::uint16_t node) -> const machine::Machine& {
      return cluster.replica(node).machine();
    };
    ASSERT_TRUE(cluster.run_until(
        [&] {
          return machine_of(victim).applied() == machine_of(lead).applied() &&
                 cluster.replica(victim).raft().status().awaited == Index{};
        },
        "node " + std::to_string(victim) + " to catch up in round " + std::to_string(round)));
    ASSERT_EQ(cluster.replica(victim).why_stopped(), "") << "round " << round;
    ASSERT_EQ(machine::hash_of(machine_of(victim).state()),
              machine::hash_of(machine_of(lead).state()))
        << "round " << round;
  }
  RecordProperty("refused", refused);
  RecordProperty("fetched", fetched);
  EXPECT_GT(fetched, kRounds / 10);
}

TEST(ReplicaDisk, ASnapshotWithoutRoomIsGivenUpAndTheLogGoesOn) {
  ReplicaCluster cluster(3, short_log());
  Prng prng(6);
  const std::uint16_t full = cluster.leader();
  const auto counts = [&] { return cluster.replica(full).counts(); };
  while (counts().snapshots_made == 0) put_keys(cluster, full, 10, prng);
  const std::uint64_t made = counts().snapshots_made;
  cluster.files(full).room_bytes = cluster.files(full).used_bytes();
  put_keys(cluster, full, 300, prng);
  EXPECT_EQ(cluster.leader(), full);
  EXPECT_GT(counts().snapshots_given_up, 0u);
  EXPECT_EQ(counts().snapshots_made, made);
  EXPECT_FALSE(counts().wants_room);
  EXPECT_TRUE(cluster.replica(full).snapshot_lacks_room());
  cluster.files(full).room_bytes = std::uint64_t{1} << 40;
  cluster.run_until([&] { return counts().snapshots_made > made; }, "a snapshot");
  EXPECT_FALSE(cluster.replica(full).snapshot_lacks_room());
}

ReplicaConfig short_log_in_memory() {
  ReplicaConfig config = short_log();
  config.held_bytes_max = 20'000;
  config.log_bytes_max = 40'000;
  return config;
}

TEST(ReplicaDisk, ALogWithoutRoomForASnapshotGrowsToItsBoundAndAnotherNodeLeads) {
  ReplicaCluster cluster(3, short_log_in_memory());
  Prng prng(7);
  const std::uint16_t full = cluster.leader();
  const auto& log = cluster.replica(full).raft().log();
  cluster.files(full).room_bytes = cluster.files(full).used_bytes();
  for (int i = 0; i < 1'000 && cluster.leader() == full; ++i) {
    cluster.ask(full, machine::put("key", std::string(100, 'x')));
    cluster.run_for(milliseconds(1));
  }
  ASSERT_NE(cluster.leader(), full);
  put_keys(cluster, cluster.leader(), 1'000, prng);
  EXPECT_TRUE(cluster.replica(full).wants_room());
  EXPECT_LT(log.bytes(), 45'000u) << "the others' entries take 150,000 more";
  cluster.files(full).room_bytes = std::uint64_t{1} << 40;
  const auto& lead = cluster.replica(cluster.leader());
  EXPECT_TRUE(cluster.run_until(
      [&] { return cluster.replica(full).machine().applied() == lead.machine().applied(); },
      "the node to catch up", seconds(60)));
  EXPECT_FALSE(cluster.replica(full).wants_room());
}

TEST(ReplicaDisk, ALeaderAloneSaysThatItsLogIsFullUntilASnapshotFindsRoom) {
  ReplicaCluster cluster(1, short_log_in_memory());
  cluster.leader();
  cluster.files(1).room_bytes = cluster.files(1).used_bytes();
  const std::string value(100, 'x');
  const machine::Request request = machine::put("key", value);
  RegistryOutcome outcome = RegistryOutcome::kDone;
  for (int i = 0; i < 1'000 && outcome == RegistryOutcome::kDone; ++i) {
    outcome = cluster.told(1, request, milliseconds(100)).outcome;
  }
  EXPECT_EQ(outcome, RegistryOutcome::kLogFull);
  EXPECT_LT(cluster.replica(1).raft().log().bytes(), 41'000u);
  cluster.run_for(seconds(30));
  cluster.files(1).room_bytes = std::uint64_t{1} << 40;
  EXPECT_EQ(cluster.told(1, request, seconds(2)).outcome, RegistryOutcome::kDone)
      << "however long there was no room";
}

TEST(ReplicaDisk, LongEntriesAreCutFromTheLogBeforeThereAreMany) {
  ReplicaConfig config = short_log_in_memory();
  config.compaction_entries = config.kept_entries = 1'000;
  config.limits.history_events_max = 4;  // a growing state would be written less and less often
  ReplicaCluster cluster(1, config);
  const std::uint16_t node = cluster.leader();
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(cluster.told(node, machine::put("key", std::string(2'000, 'x'))).outcome,
              RegistryOutcome::kDone);
    cluster.run_for(milliseconds(10));  // for a snapshot that is due
    ASSERT_LE(cluster.replica(node).raft().log().bytes(), 45'000u);
  }
  EXPECT_GT(cluster.replica(node).counts().snapshots_made, 5u);
}

// The other two have a majority; their leader's disk is no reason to elect another.
TEST(ReplicaDisk, HeartbeatsGoOnWhileTheDiskOfABusyLeaderHangs) {
  ReplicaCluster cluster(3);
  const std::uint16_t lead = cluster.leader();
  ASSERT_EQ(cluster.told(lead, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
  const Term term = cluster.replica(lead).raft().term();
  cluster.stall_disk(lead, true);
  std::vector<std::uint64_t> asked;
  for (int i = 0; i < 2500; ++i) {
    asked.push_back(cluster.ask(lead, machine::put("key", "value")));
    cluster.run_for(microseconds(400));
  }
  for (std::uint16_t node = 1; node <= 3; ++node) {
    EXPECT_EQ(cluster.replica(node).raft().leader(), NodeId{lead});
    EXPECT_EQ(cluster.replica(node).raft().term(), term);
  }
  cluster.stall_disk(lead, false);
  for (const std::uint64_t number : asked) cluster.await(number);
}

}  // namespace
}  // namespace ringroad::consensus

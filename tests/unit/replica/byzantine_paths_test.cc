// The Byzantine mode with default settings, on long and slow paths.
#include <gtest/gtest.h>

#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

constexpr Nanos kFarPath = milliseconds(300), kNearPath = microseconds(100);
constexpr std::uint64_t kSlowRate = 10'000'000;

class FourMembers : public ReplicaCluster {
 public:
  explicit FourMembers(std::uint64_t seed = 1, const Byzantine& mode = {},
                       ReplicaConfig config = {})
      : ReplicaCluster(mode, following(std::move(config)), seed) {
    set_step(milliseconds(1));
  }

  // Returns how long it took.
  Nanos put(std::uint16_t node) {
    const Nanos asked = now();
    EXPECT_EQ(told(node, machine::put("key", "value"), seconds(20)).outcome,
              RegistryOutcome::kDone);
    return now() - asked;
  }
  // Values of 50,000 bytes, `at_once` in flight. Returns how long they took.
  Nanos put_large(std::uint16_t node, int count, int at_once) {
    const Nanos asked = now();
    Prng prng(1);
    std::deque<std::uint64_t> in_flight;
    for (int i = 0; i < count || !in_flight.empty();) {
      if (i < count && std::ssize(in_flight) < at_once) {
        std::string value(50'000, 0);
        for (char& one : value) one = static_cast<char>(prng.next());
        in_flight.push_back(ask(node, machine::put(absl::StrCat(i++), value), seconds(60)));
        continue;
      }
      EXPECT_EQ(await(in_flight.front(), seconds(61)).outcome, RegistryOutcome::kDone);
      in_flight.pop_front();
    }
    return now() - asked;
  }
  // Returns how long node 4 takes to catch up with node 1.
  Nanos catch_up() {
    const Nanos started = now();
    const Index applied = any(1).machine().applied();
    run_until([&] { return any(4).machine().applied() >= applied; }, "node 4", seconds(120));
    return now() - started;
  }
  void expect_no_blame() {
    for (std::uint16_t node = 1; node <= 4; ++node) {
      const byzantine::Simplex& core = member(node).core();
      EXPECT_EQ(core.counts().timeouts, 0U) << "on node " << node;
      for (const NodeId id : core.members().voters) {
        EXPECT_LT(core.delay_by(id).count, core.base_timeout().count / 2)
            << "node " << node << " blames " << id.value;
      }
    }
  }

 private:
  static ReplicaConfig following(ReplicaConfig config) {
    config.raft.follows_round_trips = true;
    return config;
  }
};

// Members lie on a line, in up to four places.
TEST(ByzantinePaths, RandomPathsCommitWithoutBlameAndSurviveADeadLeader) {
  const char* const seeds = std::getenv("RINGROAD_SEEDS");
  for (std::uint64_t seed = 1; seed <= (seeds ? std::stoull(seeds) : 6) && !HasFailure(); ++seed) {
    Prng prng(seed);
    FourMembers cluster(seed);
    const Nanos longest =
        seed == 1 ? kFarPath : milliseconds(10 + static_cast<std::int64_t>(prng.below(291)));
    const std::uint32_t loss_ppm = prng.below(2) == 0 ? 0 : 10'000;
    std::array<std::int64_t, 5> places{};
    for (std::int64_t& place : places) place = static_cast<std::int64_t>(prng.below(4));
    for (std::uint16_t a = 1; a <= 4; ++a) {
      for (std::uint16_t b = 1; b < a; ++b) {
        const Nanos path =
            seed == 1 ? longest : longest * std::abs(places.at(a) - places.at(b)) / 3;
        cluster.set_path(a, b, {kNearPath + path, kSlowRate << prng.below(10), loss_ppm});
      }
    }
    SCOPED_TRACE(absl::StrCat("seed ", seed, ", ", longest.count / 1'000'000, " ms, places ",
                              places[1], places[2], places[3], places[4], ", loss ", loss_ppm));
    cluster.run_for(seconds(1));
    constexpr int kWrites = 150;
    Nanos total;
    for (int i = 0; i < kWrites; ++i)
      total = total + cluster.put(static_cast<std::uint16_t>(1 + prng.below(4)));
    EXPECT_LT((total / kWrites).count, (longest * 3 + milliseconds(10)).count);
    // A leader less than 19 ms from a local quorum is not distant, and does count as slow.
    if (longest >= milliseconds(60)) cluster.expect_no_blame();
    if (seed == 1) {
      EXPECT_EQ(cluster.any(1).counts().byzantine.windows_skipped, 0U);
    }
    const std::uint16_t leader = cluster.any(1).leader().value;
    cluster.kill(leader);
    const Nanos failover = cluster.put(static_cast<std::uint16_t>(leader % 4 + 1));
    EXPECT_LT(failover.count, (longest * 10 + milliseconds(400)).count);
  }
}

TEST(ByzantinePaths, OneFarMemberNeitherStretchesTheTimeoutNorSlowsTheOthers) {
  FourMembers cluster;
  cluster.set_all_paths({kNearPath});
  for (std::uint16_t node = 1; node <= 3; ++node) cluster.set_path(node, 4, {kFarPath});
  cluster.run_for(seconds(1));
  EXPECT_EQ(cluster.any(1).timeout(), ReplicaConfig{}.raft.election_timeout);
  for (int i = 0; i < 300; ++i) ASSERT_LT(cluster.put(1), milliseconds(20));
  EXPECT_LT(cluster.put(4), kFarPath + milliseconds(20));
  cluster.expect_no_blame();
  cluster.kill(3);  // now a quorum needs the far one
  for (int i = 0; i < 20; ++i) EXPECT_LT(cluster.put(1), seconds(3));
  EXPECT_LE(cluster.any(1).counts().byzantine.timeouts, 1U);
}

// On a short and slow path, up to twice as many bytes are sent, depending on when the writes begin.
TEST(ByzantinePaths, BulkWritesCrossAFarLinkOnceAndANearOneAtMostTwice) {
  for (const auto& [path, crossings] : {std::pair{milliseconds(1), 2U}, {kFarPath, 1U}}) {
    FourMembers cluster;
    cluster.set_all_paths({path, kSlowRate});
    cluster.run_for(seconds(1));
    const Nanos took = cluster.put_large(2, 100, 32);  // 4 s of the link
    EXPECT_LT(took, seconds(9));
    EXPECT_LT(cluster.bytes_sent(), crossings * 3 * 5'250'000U);  // with votes and heads
  }
}

// Each with the time in which 5 MB must arrive. They take 4 s of a slow link.
constexpr std::pair<ReplicaCluster::Path, Nanos> kCatchUpPaths[] = {
    {{milliseconds(1), kSlowRate}, seconds(11)},
    {{kFarPath, kSlowRate}, seconds(8)},
    {{kFarPath}, seconds(4)}};

TEST(ByzantinePaths, AMemberFetchesBlocksAtThePathsRate) {
  for (const auto& [path, limit] : kCatchUpPaths) {
    FourMembers cluster;
    cluster.kill(4);
    cluster.put_large(1, 100, 1);
    cluster.set_all_paths(path);
    cluster.start(4);
    EXPECT_LT(cluster.catch_up().count, limit.count);
    EXPECT_LT(cluster.bytes_sent(), 20'000'000U);
  }
}

TEST(ByzantinePaths, ANewMemberFetchesASnapshotAtThePathsRate) {
  for (const auto& [path, limit] : kCatchUpPaths) {
    FourMembers cluster(1, {.voters = 3});
    cluster.put_large(1, 50, 8);  // the snapshot has each value twice, with its history
    cluster.set_all_paths(path);
    cluster.run_for(seconds(1));
    const MemberChange change{.type = raft::ConfChangeType::kAddLearner, .node = NodeId{4}};
    ASSERT_EQ(cluster.await(cluster.ask(1, change)).outcome, RegistryOutcome::kDone);
    EXPECT_LT(cluster.catch_up().count, limit.count);
    EXPECT_EQ(cluster.any(4).counts().snapshots_installed, 1U);
  }
}

TEST(ByzantinePaths, ALeaseLastsItsTimeOnALongPath) {
  FourMembers cluster;
  cluster.set_all_paths({kFarPath});
  cluster.run_for(seconds(1));
  const auto leases = [&] { return cluster.any(1).machine().state().registry.leases().size(); };
  for (int i = 0; i < 4; ++i) {
    const Nanos asked = cluster.now();
    ASSERT_EQ(cluster.told(1, machine::grant(seconds(3))).outcome, RegistryOutcome::kDone);
    cluster.run_until([&] { return leases() == 0; }, "its end");
    EXPECT_GE(cluster.now() - asked, seconds(3));
    EXPECT_LT(cluster.now() - asked, seconds(9));
    cluster.run_for(milliseconds(230) * i);
  }
}

}  // namespace
}  // namespace ringroad::consensus

// The promises of replicas to their clients, tested on whole clusters.
#include "consensus/replica/raft_replica.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "consensus/log/segment_pool.h"
#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

using machine::Status;

void put_many(ReplicaCluster& cluster, std::uint16_t node, int count, const std::string& value) {
  std::vector<std::uint64_t> asked;
  asked.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) {
    asked.push_back(cluster.ask(node, machine::put("key-" + std::to_string(i), value)));
  }
  for (const std::uint64_t number : asked) {
    const Told told = cluster.await(number);
    ASSERT_EQ(told.outcome, RegistryOutcome::kDone);
    ASSERT_EQ(told.answer.status, Status::kOk);
  }
}

// That LZ4 saves nothing on.
std::string random_value(std::size_t size) {
  Prng prng(1);
  std::string value(size, ' ');
  for (char& c : value) c = static_cast<char>(prng.below(256));
  return value;
}

struct ThreeReplicas : testing::Test {
  ReplicaCluster cluster{3};
};

TEST_F(ThreeReplicas, WhatAnyNodeWritesEveryNodeReads) {
  cluster.leader();
  for (std::uint16_t writer = 1; writer <= 3; ++writer) {
    const std::string value = "from " + std::to_string(writer);
    const Told told = cluster.told(writer, machine::put("key", value));
    ASSERT_EQ(told.outcome, RegistryOutcome::kDone);
    ASSERT_EQ(told.answer.status, Status::kOk);
    for (std::uint16_t reader = 1; reader <= 3; ++reader) {
      EXPECT_EQ(cluster.value_of(reader, "key"), value);
    }
  }
}

TEST_F(ThreeReplicas, ARequestBeforeThereIsALeaderIsDoneWhenThereIsOne) {
  EXPECT_EQ(cluster.told(1, machine::put("key", "early")).outcome, RegistryOutcome::kDone);
  EXPECT_EQ(cluster.value_of(2, "key"), "early");
}

TEST_F(ThreeReplicas, WhatWasAcknowledgedOutlivesTheLeaderAndItsRestart) {
  const std::uint16_t first = cluster.leader();
  put_many(cluster, first, 50, "kept");
  cluster.kill(first);
  const std::uint16_t second = cluster.leader();
  EXPECT_NE(first, second);
  EXPECT_EQ(cluster.value_of(second, "key-49"), "kept");
  put_many(cluster, second, 50, "newer");
  cluster.start(first);
  EXPECT_EQ(cluster.value_of(first, "key-49"), "newer");
}

TEST(Replica, AllOfItComesBackAfterAllWereKilled) {
  ReplicaCluster cluster(3, short_log());
  put_many(cluster, cluster.leader(), 250, "kept");
  for (std::uint16_t i = 1; i <= 3; ++i) cluster.kill(i);
  for (std::uint16_t i = 1; i <= 3; ++i) cluster.start(i);
  for (std::uint16_t i = 1; i <= 3; ++i) EXPECT_EQ(cluster.value_of(i, "key-249"), "kept");
}

TEST_F(ThreeReplicas, ARepeatedRequestOfASessionIsDoneOnceAcrossFailover) {
  const std::uint16_t first = cluster.leader();
  const std::uint64_t session =
      cluster.told(first, machine::open_session(seconds(60))).answer.value;
  const machine::Request request = machine::numbered(machine::append("once"), session, 1);
  const Told before = cluster.told(first, request);
  ASSERT_EQ(before.answer.status, Status::kOk);
  cluster.kill(first);
  const Told after = cluster.told(cluster.leader(), request);
  EXPECT_EQ(after.answer.status, Status::kOk);
  EXPECT_TRUE(after.answer.repeated);
  EXPECT_EQ(after.answer.value, before.answer.value);
  EXPECT_EQ(cluster.replica(cluster.leader()).machine().log_last().value, 1u);
}

TEST_F(ThreeReplicas, ARequestOfASessionUnderWayWhenTheLeaderDiesIsStillDone) {
  const std::uint16_t first = cluster.leader();
  const std::uint16_t asked = cluster.follower();
  const std::uint64_t session =
      cluster.told(asked, machine::open_session(seconds(60))).answer.value;
  const std::uint64_t number =
      cluster.ask(asked, machine::numbered(machine::append("once"), session, 1));
  cluster.kill(first);
  EXPECT_EQ(cluster.await(number).outcome, RegistryOutcome::kDone);
  EXPECT_EQ(cluster.replica(asked).machine().log_last().value, 1u);
}

TEST_F(ThreeReplicas, WhatWasProposedIsNotSaidToBeUndoneWhenTheOthersAreGone) {
  const std::uint16_t asked = cluster.follower();
  const std::uint64_t session =
      cluster.told(asked, machine::open_session(seconds(60))).answer.value;
  const std::uint64_t sent = cluster.replica(asked).counts().proposals_sent;
  const std::uint64_t number =
      cluster.ask(asked, machine::numbered(machine::append("perhaps"), session, 1));
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.replica(asked).counts().proposals_sent > sent; }, "the proposal"));
  for (std::uint16_t node = 1; node <= 3; ++node) {
    if (node != asked) cluster.kill(node);
  }
  EXPECT_EQ(cluster.await(number).outcome, RegistryOutcome::kTimedOut);
}

TEST_F(ThreeReplicas, ASessionIsOpenedAlthoughTheLeaderDiesMeanwhile) {
  const std::uint16_t asked = cluster.follower();
  const std::uint64_t number = cluster.ask(asked, machine::open_session(seconds(60)));
  cluster.kill(cluster.leader());
  const Told told = cluster.await(number);
  EXPECT_EQ(told.outcome, RegistryOutcome::kDone);
  EXPECT_EQ(told.answer.status, Status::kOk);
}

TEST(Replica, WhatIsWrittenToTheLogIsCountedAndTimed) {
  ReplicaCluster cluster(3, short_log());
  const std::uint16_t leader = cluster.leader();
  put_many(cluster, leader, 150, "value");
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.replica(leader).counts().snapshots_made == 1; }, "a snapshot"));
  const ConsensusCounts counted = cluster.replica(leader).counts();
  EXPECT_EQ(counted.entries_stored, counted.last_index);
  EXPECT_EQ(counted.log_write.count(), counted.batches_stored);
  EXPECT_GT(counted.log_write.sum(), 0u);
  EXPECT_GT(counted.snapshot_time.count, 0);
  EXPECT_GT(counted.snapshot_bytes, 0u);
}

TEST_F(ThreeReplicas, AMinorityRefusesWritesAndReadsAndTellsWhatItHasWhenAskedForThat) {
  const std::uint16_t alone = cluster.leader();
  ASSERT_EQ(cluster.told(alone, machine::put("key", "old")).answer.status, Status::kOk);
  cluster.isolate(alone);
  cluster.run_for(seconds(1));
  EXPECT_EQ(cluster.told(alone, machine::put("key", "lost")).outcome, RegistryOutcome::kNoQuorum);
  EXPECT_EQ(cluster.value_of(alone, "key"), "no quorum");
  EXPECT_EQ(cluster.value_of(alone, "key", Consistency::kStale), "old");
  const std::uint16_t other = alone == 1 ? 2 : 1;
  ASSERT_EQ(cluster.told(other, machine::put("key", "new")).answer.status, Status::kOk);
  cluster.heal();
  EXPECT_EQ(cluster.value_of(alone, "key"), "new");
}

TEST_F(ThreeReplicas, ADeposedLeaderThatDoesNotKnowItAnswersNoRead) {
  const std::uint16_t old_leader = cluster.leader();
  ASSERT_EQ(cluster.told(old_leader, machine::put("key", "old")).answer.status, Status::kOk);
  cluster.isolate(old_leader);
  const std::uint64_t read = cluster.ask(old_leader, machine::get("key"), milliseconds(100));
  cluster.run_for(milliseconds(200));
  ASSERT_NE(cluster.answer(read), nullptr);
  EXPECT_NE(cluster.answer(read)->outcome, RegistryOutcome::kDone);
}

TEST(Replica, AReadByLeaseWaitsForNobodyAndOneWithoutForARound) {
  ReplicaConfig config;
  config.raft.read_mode = raft::ReadMode::kLease;
  ReplicaCluster cluster(3, config);
  const std::uint16_t leader = cluster.leader();
  ASSERT_EQ(cluster.told(leader, machine::put("key", "value")).answer.status, Status::kOk);
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.replica(leader).raft().status().lease_until > cluster.now(); },
      "a lease"));
  const std::uint64_t by_lease =
      cluster.ask(leader, machine::get("key"), seconds(5), Consistency::kLease);
  const std::uint64_t by_round = cluster.ask(leader, machine::get("key"));
  cluster.run_for(Nanos{1});  // one pass
  ASSERT_NE(cluster.answer(by_lease), nullptr);
  EXPECT_EQ(cluster.answer(by_lease)->answer.status, Status::kOk);
  EXPECT_EQ(cluster.answer(by_round), nullptr);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.answer(by_round) != nullptr; }, "the round"));
  EXPECT_EQ(cluster.value_of(cluster.follower(), "key", Consistency::kLease), "value");

  cluster.isolate(leader);
  cluster.run_for(config.raft.election_timeout);
  const std::uint64_t late =
      cluster.ask(leader, machine::get("key"), milliseconds(100), Consistency::kLease);
  cluster.run_for(milliseconds(200));
  ASSERT_NE(cluster.answer(late), nullptr);
  EXPECT_NE(cluster.answer(late)->outcome, RegistryOutcome::kDone);
}

TEST(Replica, ANodeThatWasAwayTooLongIsSentASnapshot) {
  ReplicaCluster cluster(3, short_log());
  const std::uint16_t away = cluster.follower();
  cluster.kill(away);
  put_many(cluster, cluster.leader(), 500, std::string(200, 'x'));
  cluster.run_for(milliseconds(100));
  ASSERT_GT(cluster.replica(cluster.leader()).counts().snapshots_made, 0u);
  cluster.start(away);
  EXPECT_EQ(cluster.value_of(away, "key-499"), std::string(200, 'x'));
  EXPECT_GT(cluster.replica(away).counts().snapshots_installed, 0u);
  EXPECT_GT(cluster.replica(cluster.leader()).counts().snapshot_chunks_sent, 10u);
  // And it is on its disk.
  cluster.kill(away);
  cluster.start(away);
  EXPECT_EQ(cluster.value_of(away, "key-499"), std::string(200, 'x'));
  EXPECT_EQ(cluster.replica(away).counts().snapshots_installed, 0u);
}

TEST(Replica, SnapshotsAreAsFarApartAsTheirSizeAsks) {
  std::uint64_t made[2] = {};
  for (const std::uint32_t percent : {100, 800}) {
    ReplicaConfig config = short_log();
    config.compaction_percent = percent;
    config.limits.history_events_max = 100;
    ReplicaCluster cluster(1, config);
    const std::uint16_t node = cluster.leader();
    for (int i = 0; i < 30; ++i) {
      put_many(cluster, node, 200, std::string(100, 'x'));
      cluster.run_for(milliseconds(100));  // for one that is due to be written
    }
    made[percent > 100] = cluster.replica(node).counts().snapshots_made;
  }
  EXPECT_GE(made[0], 2 * made[1]);
  EXPECT_GE(made[1], 2u);
}

TEST(Replica, ASessionSurvivesInASnapshot) {
  ReplicaCluster cluster(3, short_log());
  const std::uint16_t away = cluster.follower();
  const std::uint16_t asked = cluster.leader();
  const std::uint64_t session =
      cluster.told(asked, machine::open_session(seconds(60))).answer.value;
  const machine::Request request = machine::numbered(machine::append("once"), session, 1);
  cluster.kill(away);
  ASSERT_EQ(cluster.told(asked, request).answer.status, Status::kOk);
  put_many(cluster, asked, 500, "filler");
  cluster.start(away);
  ASSERT_EQ(cluster.value_of(away, "key-499"), "filler");
  EXPECT_TRUE(cluster.told(away, request).answer.repeated);
}

TEST_F(ThreeReplicas, AFailedFlushEndsItsConsensusAndTheOthersGoOn) {
  const std::uint16_t broken = cluster.leader();
  cluster.files(broken).flushes_fail = true;
  const std::uint64_t number = cluster.ask(broken, machine::put("key", "value"));
  EXPECT_EQ(cluster.await(number).outcome, RegistryOutcome::kStopped);
  EXPECT_TRUE(cluster.replica(broken).is_stopped());
  EXPECT_THAT(cluster.replica(broken).why_stopped(), testing::HasSubstr("flush"));
  EXPECT_EQ(cluster.told(broken, machine::put("a", "b")).outcome, RegistryOutcome::kStopped);
  const std::uint16_t other = cluster.leader();
  EXPECT_NE(other, broken);
  EXPECT_EQ(cluster.told(other, machine::put("key", "new")).outcome, RegistryOutcome::kDone);
}

TEST_F(ThreeReplicas, ALeaderWithoutRoomOnItsDiskGivesWay) {
  const std::uint16_t full = cluster.leader();
  std::uint64_t used = 0;
  for (const auto& [name, bytes] : cluster.files(full).image()) used += bytes.size();
  cluster.files(full).room_bytes = used;
  const std::string value = random_value(20'000);
  for (int i = 0; i < 200 && cluster.replica(full).raft().role() == raft::Role::kLeader; ++i) {
    cluster.ask(full, machine::put("key", value), seconds(1));
    cluster.run_for(milliseconds(5));
  }
  ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() != full; }, "another leader"));
  EXPECT_TRUE(cluster.replica(full).counts().wants_room);
  EXPECT_EQ(cluster.replica(full).why_stopped(), "");
  const std::uint16_t other = cluster.leader();
  ASSERT_EQ(cluster.told(other, machine::put("key", "new")).outcome, RegistryOutcome::kDone);
  cluster.files(full).room_bytes = std::uint64_t{1} << 40;
  EXPECT_EQ(cluster.value_of(full, "key"), "new");
  EXPECT_FALSE(cluster.replica(full).counts().wants_room);
}

TEST_F(ThreeReplicas, AWatchIsAnsweredWhenSomethingChangesAndNotBefore) {
  const std::uint16_t node = cluster.follower();
  ASSERT_EQ(cluster.told(node, machine::put("other", "1")).answer.status, Status::kOk);
  const std::uint64_t watch = cluster.ask(node, machine::watch("key", {2, 0}), seconds(5),
                                          Consistency::kLinearizable, true);
  const std::uint64_t in_vain = cluster.ask(node, machine::watch("none", {2, 0}), milliseconds(300),
                                            Consistency::kLinearizable, true);
  cluster.run_for(milliseconds(200));
  EXPECT_EQ(cluster.answer(watch), nullptr);
  ASSERT_EQ(cluster.told(node, machine::put("key", "2")).answer.status, Status::kOk);
  const Told event = cluster.await(watch);
  const machine::Told told = machine::told(event.bytes);
  ASSERT_EQ(told.events.size(), 1u);
  EXPECT_EQ(machine::text_of(told.events[0].key.value), "2");
  const Told end = cluster.await(in_vain);
  EXPECT_EQ(end.outcome, RegistryOutcome::kDone);
  EXPECT_TRUE(machine::told(end.bytes).events.empty());
}

TEST_F(ThreeReplicas, ALeaseThatNobodyKeepsTakesItsKeysWithItAndOneThatIsKeptDoesNot) {
  const std::uint16_t node = cluster.follower();
  const auto grant = [&] {
    return machine::LeaseId{cluster.told(node, machine::grant(milliseconds(600))).answer.value};
  };
  const machine::LeaseId kept = grant();
  const machine::LeaseId left = grant();
  ASSERT_EQ(cluster.told(node, machine::put("kept", "1", kept)).answer.status, Status::kOk);
  ASSERT_EQ(cluster.told(node, machine::put("left", "1", left)).answer.status, Status::kOk);
  for (int i = 0; i < 20; ++i) {
    cluster.run_for(milliseconds(100));
    ASSERT_EQ(
        cluster.told(node, machine::of_lease(machine::Kind::kKeepLease, kept.value)).answer.status,
        Status::kOk);
  }
  EXPECT_EQ(cluster.value_of(node, "kept"), "1");
  EXPECT_EQ(cluster.value_of(node, "left"), "-");
}

TEST(Replica, WhatIsNoRequestOrNoClientsIsRefusedAtOnce) {
  ReplicaCluster cluster(1);
  EXPECT_EQ(cluster.told(1, machine::clock_at(seconds(1))).answer.status, Status::kBadRequest);
  EXPECT_EQ(cluster.told(1, machine::raise_level(1)).answer.status, Status::kBadRequest);
}

TEST(Replica, MoreRequestsThanItsBoundAreRefusedAndTheOthersAnswered) {
  ReplicaConfig config;
  config.requests.requests_max = 8;
  ReplicaCluster cluster(1, config);
  cluster.leader();
  std::vector<std::uint64_t> asked;
  for (int i = 0; i < 8; ++i) asked.push_back(cluster.ask(1, machine::put("key", "value")));
  const auto bytes = machine::encoded(machine::put("key", "value"));
  EXPECT_FALSE(cluster.replica(1).submit({.client = 99, .bytes = bytes}, cluster.now()));
  for (const std::uint64_t number : asked) {
    EXPECT_EQ(cluster.await(number).outcome, RegistryOutcome::kDone);
  }
  EXPECT_EQ(cluster.told(1, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
}

TEST(Replica, ALeaderWhoseLogTakesNoMoreSaysSoAndNotThatItIsUnknown) {
  ReplicaConfig config;
  config.raft.uncommitted_bytes_max = 1000;
  ReplicaCluster cluster(3, config);
  const std::uint16_t lead = cluster.leader();
  put_many(cluster, lead, 1, "before");
  cluster.run_for(milliseconds(100));  // its own first entries commit
  cluster.isolate(lead);
  const Nanos patience = config.raft.election_timeout / 3;  // it still leads
  const std::uint64_t first = cluster.ask(lead, machine::put("key", random_value(2000)), patience);
  cluster.run_for(microseconds(100));
  const std::uint64_t second = cluster.ask(lead, machine::put("key", "value"), patience);
  EXPECT_EQ(cluster.await(second).outcome, RegistryOutcome::kLogFull);
  EXPECT_EQ(cluster.answer(first)->outcome, RegistryOutcome::kTimedOut);
  cluster.heal();
  EXPECT_EQ(cluster.told(lead, machine::put("key", "after")).outcome, RegistryOutcome::kDone);
}

// Turns over bytes of the records that hold the first entries.
void damage_log(ReplicaCluster& cluster, std::uint16_t node) {
  auto& bytes = cluster.files(node).bytes_of(durable::segment_name(1));
  for (std::size_t i = 1000; i < 2000; i += 100) bytes[i] ^= std::byte{1};
}

TEST_F(ThreeReplicas, ANodeWhoseLogIsDamagedIsSentAgainWhatItLost) {
  const std::string value = random_value(300);
  put_many(cluster, cluster.leader(), 200, value);
  const std::uint16_t damaged = cluster.follower();
  cluster.run_for(milliseconds(100));
  cluster.kill(damaged);
  damage_log(cluster, damaged);
  cluster.start(damaged);
  ASSERT_GT(cluster.replica(damaged).raft().status().awaited, Index{});
  ASSERT_LT(cluster.replica(damaged).raft().log().last_index(), Index{200});
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.replica(damaged).raft().status().awaited == Index{}; },
                        "it to recover"));
  EXPECT_EQ(cluster.replica(damaged).why_stopped(), "");
  put_many(cluster, damaged, 10, "after");
  // With it, and without who led before, the cluster still has everything.
  cluster.kill(cluster.leader());
  EXPECT_EQ(cluster.value_of(damaged, "key-199"), value);
  cluster.kill(damaged);
  cluster.start(damaged);
  EXPECT_EQ(cluster.replica(damaged).raft().status().awaited, Index{});
}

TEST_F(ThreeReplicas, ANodeThatHasLostEntriesElectsNobodyUntilItHasThemAgain) {
  const std::uint16_t lead = cluster.leader();
  std::uint16_t damaged = 0, behind = 0;
  for (std::uint16_t i = 1; i <= 3; ++i) {
    if (i != lead) (damaged == 0 ? damaged : behind) = i;
  }
  cluster.isolate(behind);
  const std::string value = random_value(300);
  put_many(cluster, lead, 100, value);  // only the two have it
  cluster.run_for(milliseconds(100));
  cluster.kill(damaged);
  damage_log(cluster, damaged);
  cluster.kill(lead);
  cluster.heal();
  cluster.start(damaged);
  cluster.run_for(seconds(3));
  for (const std::uint16_t node : {damaged, behind}) {
    EXPECT_NE(cluster.replica(node).raft().role(), raft::Role::kLeader);
    EXPECT_EQ(cluster.value_of(node, "key-99"), "no leader");
  }
  cluster.start(lead);
  EXPECT_EQ(cluster.value_of(behind, "key-99"), value);
}

TEST_F(ThreeReplicas, DamagedOrStrangeMessagesAreCountedAndChangeNothing) {
  const std::uint16_t node = cluster.leader();
  Prng prng(7);
  std::vector<std::byte> bytes(120);
  for (int i = 0; i < 2000; ++i) {
    for (std::byte& b : bytes) b = static_cast<std::byte>(prng.below(256));
    bytes[0] = std::byte{1};
    cluster.replica(node).on_message(NodeId{2}, bytes);
  }
  const ConsensusCounts counted = cluster.replica(node).counts();
  EXPECT_EQ(counted.misaddressed + counted.undecodable, 2000u);
  EXPECT_EQ(cluster.told(node, machine::put("key", "value")).outcome, RegistryOutcome::kDone);
}

}  // namespace
}  // namespace ringroad::consensus

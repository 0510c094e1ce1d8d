// Restores, old disks and rolled-back members, one situation at a time.
#include <gtest/gtest.h>

#include "tests/sim/histories/restoring_cluster.h"

namespace ringroad::history_sim {
namespace {

using raft::ConfChangeType;

constexpr NodeSet kThree{0b111};

void await_name(RestoringCluster& cluster, NodeSet nodes) {
  for (const NodeId id : nodes) {
    const auto& record = [&]() -> auto& { return cluster.any(id.value).machine().state().cluster; };
    cluster.run_until([&] { return record().described.contains(id); }, "the history's name");
  }
}

void restore_and_start(RestoringCluster& cluster, const Backup& backup, NodeSet nodes,
                       NodeSet members = kThree) {
  for (const NodeId id : nodes) cluster.restore(id.value, backup, members);
  for (const NodeId id : nodes) cluster.start(id.value);
}

// Three members that have moved on from their backup, in higher terms, and are now switched off.
Backup outlive_a_backup(RestoringCluster& cluster) {
  await_name(cluster, kThree);
  EXPECT_TRUE(is_ok(cluster.told(1, machine::declare("t/news"))));
  EXPECT_TRUE(cluster.writes(1, "saved"));
  const Backup backup = cluster.back_up(1);
  cluster.told(3, machine::publish("t/news", {machine::entry_of("old")}));
  for (int i = 0; i < 150; ++i) EXPECT_TRUE(cluster.writes(3, "unsaved"));
  for (int i = 0; i < 3; ++i) {
    cluster.replica(cluster.leader()).transfer_leader(NodeId{cluster.follower()});
    cluster.run_for(milliseconds(200));
  }
  for (const std::uint16_t node : kNodes) cluster.kill(node);
  return backup;
}

// Node 3 starts with its old disk next to the restored nodes 1 and 2.
void boot_an_old_member(RestoringCluster& cluster) {
  restore_and_start(cluster, outlive_a_backup(cluster), NodeSet{0b011});
  ASSERT_TRUE(cluster.writes(1, "new"));
  cluster.told(1, machine::publish("t/news", {machine::entry_of("new")}));
  cluster.run_for(milliseconds(50));
  cluster.start(3);
}

// Node 1 gets back the disk from the time when it was alone. Meanwhile the cluster has three
// voters.
void roll_back_the_first_member(RestoringCluster& cluster) {
  await_name(cluster, NodeSet{0b1});
  ASSERT_TRUE(cluster.writes(1, "alone"));
  const durable::Image early = cluster.files(1).image();
  for (const std::uint16_t node : std::array<std::uint16_t, 2>{2, 3}) {
    cluster.format(node);
    cluster.start(node);
    for (const auto type : {ConfChangeType::kAddLearner, ConfChangeType::kAddNode}) {
      ASSERT_EQ(cluster.await(cluster.ask(1, {type, NodeId{node}})).outcome,
                RegistryOutcome::kDone);
    }
  }
  cluster.run_for(milliseconds(200));
  cluster.put_back(1, early);
  ASSERT_TRUE(cluster.writes(cluster.leader(), "together"));
  cluster.isolate(1);
  cluster.start(1);
  ASSERT_TRUE(cluster.writes(1, "in vain"));
  cluster.heal();
}

TEST(History, ANewClusterAgreesOnAnId) {
  RestoringCluster cluster(3), other(3, 2);
  await_name(cluster, kThree);
  await_name(other, kThree);
  for (const std::uint16_t node : kNodes) {
    EXPECT_EQ(cluster.agreement(node).history, cluster.agreement(1).history);
  }
  EXPECT_NE(cluster.agreement(1).history, other.agreement(1).history);
}

TEST(Level, RisesOnlyWhenTheLastMemberIsUpgraded) {
  RestoringCluster cluster(3);
  const auto all_are_at = [&](machine::Level level) {
    return std::ranges::all_of(
        kNodes, [&](std::uint16_t node) { return cluster.any(node).machine().level() == level; });
  };
  cluster.set_release_level(3, machine::kLevelPrevious);
  ASSERT_TRUE(cluster.writes(1, "mixed"));
  cluster.run_for(seconds(12));
  EXPECT_TRUE(all_are_at(machine::kLevelPrevious));
  for (const std::uint16_t node : kNodes) EXPECT_FALSE(cluster.is_red(node));
  cluster.kill(3);
  cluster.run_for(seconds(12));
  EXPECT_EQ(cluster.any(1).machine().level(), machine::kLevelPrevious) << "it may come back as is";
  cluster.set_release_level(3, machine::kLevelKnown);
  cluster.start(3);
  cluster.run_until([&] { return all_are_at(machine::kLevelKnown); }, "the new level");
  EXPECT_EQ(cluster.value_of(3, "mixed"), "v");
}

TEST(History, AnOldMemberAndTheRestoredOnesRefuseEachOther) {
  RestoringCluster cluster(3);
  boot_an_old_member(cluster);
  cluster.run_for(milliseconds(100));
  const std::uint64_t old_state = machine::hash_of(cluster.any(3).machine().state());
  cluster.kill(2);  // so that node 1 wants the vote of node 3
  cluster.run_for(seconds(3));
  cluster.start(2);
  EXPECT_TRUE(cluster.writes(2, "newer"));
  EXPECT_FALSE(cluster.writes(3, "lost"));
  EXPECT_EQ(cluster.value_of(1, "new") + cluster.value_of(1, "unsaved"), "v-");
  EXPECT_EQ(machine::hash_of(cluster.any(3).machine().state()), old_state);
  EXPECT_EQ(cluster.agreement(1).of_other_history, 0b100U);
  EXPECT_EQ(cluster.agreement(3).of_other_history, 0b011U);
}

TEST(History, AnOldMajorityDoesNotTakeOverARestoredSurvivor) {
  RestoringCluster cluster(3);
  restore_and_start(cluster, outlive_a_backup(cluster), NodeSet{0b1}, NodeSet{0b1});
  ASSERT_TRUE(cluster.writes(1, "new"));
  cluster.start(2);
  cluster.start(3);
  cluster.run_for(seconds(3));
  EXPECT_EQ(cluster.value_of(1, "new") + cluster.value_of(1, "unsaved"), "v-");
  EXPECT_EQ(cluster.value_of(2, "new") + cluster.value_of(2, "unsaved"), "-v");
  EXPECT_EQ(cluster.agreement(1).of_other_history, 0b110U);
  EXPECT_EQ(cluster.agreement(2).of_other_history, 0b001U);
}

TEST(History, ANewClusterKeepsOutAMemberThatBringsAnOldDisk) {
  RestoringCluster cluster(3);
  cluster.leader();
  for (int i = 0; i < 150; ++i) ASSERT_TRUE(cluster.writes(3, "old"));
  for (const std::uint16_t node : kNodes) cluster.kill(node);
  const durable::Image old_disk = cluster.files(3).image();
  for (const std::uint16_t node : kNodes) cluster.format(node);
  for (const std::uint16_t node : kNodes) cluster.start(node);
  ASSERT_TRUE(cluster.writes(1, "new"));
  cluster.put_back(3, old_disk);
  cluster.run_for(seconds(11));
  cluster.start(3);
  cluster.run_for(seconds(3));
  EXPECT_EQ(cluster.value_of(2, "new") + cluster.value_of(2, "old"), "v-");
  EXPECT_EQ(cluster.value_of(3, "old", Consistency::kStale), "v");
  EXPECT_EQ(cluster.agreement(1).of_other_history, 0b100U);
}

TEST(History, NewLogsThatAreAMajorityOfTheInitialMembersFoundNoSecondCluster) {
  RestoringCluster cluster(3);
  const auto change = [&](ConfChangeType type, NodeId id) {
    return cluster.await(cluster.ask(1, {type, id})).outcome;
  };
  await_name(cluster, kThree);
  ASSERT_TRUE(cluster.writes(1, "old"));
  for (const NodeId id : NodeSet{0b110}) {
    ASSERT_EQ(change(ConfChangeType::kRemoveNode, id), RegistryOutcome::kDone);
    cluster.run_for(seconds(1));
    cluster.kill(id.value);
    cluster.format(id.value);
  }
  cluster.run_for(seconds(1));
  for (const NodeId id : NodeSet{0b110}) cluster.start(id.value);
  EXPECT_FALSE(cluster.writes(2, "split", seconds(15)));
  cluster.isolate(1);
  EXPECT_FALSE(cluster.writes(3, "split", seconds(15))) << "nor while the old member is away";
  cluster.heal();
  for (const NodeId id : NodeSet{0b110}) {
    for (const auto type : {ConfChangeType::kAddLearner, ConfChangeType::kAddNode})
      ASSERT_EQ(change(type, id), RegistryOutcome::kDone);
    EXPECT_EQ(cluster.value_of(id.value, "old"), "v");
  }
}

TEST(History, EmptyLogsFoundNoClusterWhileAnInitialMemberIsUnreachable) {
  RestoringCluster cluster(3);
  await_name(cluster, kThree);
  cluster.isolate(1);
  for (const NodeId id : NodeSet{0b110}) {
    cluster.kill(id.value);
    cluster.format(id.value);
  }
  for (const NodeId id : NodeSet{0b110}) cluster.start(id.value);
  EXPECT_FALSE(cluster.writes(2, "split", seconds(30)));
  cluster.kill(1);
  cluster.format(1);
  cluster.heal();
  cluster.start(1);
  EXPECT_TRUE(cluster.writes(2, "new", seconds(5))) << "all initial members are empty now";
}

TEST(History, LogsForJoiningFoundNothingAndLearnTheMembersWhenAdded) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    RestoringCluster cluster(1, seed);
    const auto change = [&](std::uint16_t at, ConfChangeType type, std::uint16_t id) {
      return cluster.await(cluster.ask(at, {type, NodeId{id}})).outcome;
    };
    const auto join = [&](std::uint16_t id) {
      cluster.format(id, true);
      cluster.start(id);
    };
    ASSERT_TRUE(cluster.writes(1, "old"));
    cluster.kill(1);
    for (const NodeId id : NodeSet{0b110}) join(id.value);
    EXPECT_FALSE(cluster.writes(2, "split", seconds(5)));
    cluster.start(1);
    cluster.leader();
    for (const NodeId id : NodeSet{0b110}) {
      for (const auto type : {ConfChangeType::kAddLearner, ConfChangeType::kAddNode})
        ASSERT_EQ(change(1, type, id.value), RegistryOutcome::kDone);
    }
    // The only initial member gets a new disk, and keeps its id.
    ASSERT_EQ(change(2, ConfChangeType::kRemoveNode, 1), RegistryOutcome::kDone);
    for (const NodeId id : kThree) cluster.kill(id.value);
    join(1);
    EXPECT_FALSE(cluster.writes(1, "split", seconds(5)));
    for (const NodeId id : NodeSet{0b110}) cluster.start(id.value);
    ASSERT_EQ(change(2, ConfChangeType::kAddLearner, 1), RegistryOutcome::kDone);
    EXPECT_EQ(cluster.value_of(1, "old"), "v");
    EXPECT_EQ(cluster.replica(1).raft().tracker().configuration().voters, NodeSet{0b110});
  }
}

TEST(History, ALogForJoiningDoesNotVoteInThePlaceOfALostOne) {
  RestoringCluster cluster(3);
  await_name(cluster, kThree);
  cluster.run_for(seconds(2));
  cluster.kill(3);
  ASSERT_TRUE(cluster.writes(1, "acknowledged", seconds(5)));
  cluster.kill(1);
  cluster.kill(2);
  cluster.format(2, true);
  for (const NodeId id : NodeSet{0b110}) cluster.start(id.value);
  EXPECT_FALSE(cluster.writes(3, "without it", seconds(15)));
}

TEST(History, ALogForJoiningVotesForTheMemberThatHasAddedIt) {
  RestoringCluster cluster(1);
  ASSERT_TRUE(cluster.writes(1, "old"));
  cluster.format(2, true);
  cluster.start(2);
  cluster.stall_disk(2, true);
  const MemberChange add{
      .type = ConfChangeType::kAddNode, .node = NodeId{2}, .may_lose_quorum = true};
  (void)cluster.ask(1, add);
  cluster.run_until([&] { return cluster.replica(1).raft().tracker().contains(NodeId{2}); }, "it");
  cluster.run_for(seconds(1));
  for (const NodeId id : NodeSet{0b11}) cluster.kill(id.value);
  cluster.format(2, true);
  for (const NodeId id : NodeSet{0b11}) cluster.start(id.value);
  EXPECT_TRUE(cluster.writes(2, "new", seconds(10)));
}

TEST(History, ACopyThatChangedItsMembersByItselfIsAnotherHistory) {
  const auto at = [](std::uint32_t changes, std::uint64_t index) {
    return HistoryStamp{.is_named = true,
                        .history = 7,
                        .changes = changes,
                        .latest_change = {Term{2}, Index{index}}};
  };
  EXPECT_TRUE(may_share_history(at(3, 900), at(4, 950)));
  EXPECT_FALSE(may_share_history(at(3, 900), at(4, 20)));
  EXPECT_FALSE(may_share_history(at(4, 20), at(3, 900)));
  EXPECT_FALSE(may_share_history(at(3, 900), at(3, 20)));
}

TEST(History, AMemberThatIsRestoredLaterJoins) {
  RestoringCluster cluster(3);
  const Backup backup = outlive_a_backup(cluster);
  restore_and_start(cluster, backup, NodeSet{0b001});
  cluster.run_for(seconds(2));
  EXPECT_TRUE(cluster.agreement(1).awaits_history);
  restore_and_start(cluster, backup, NodeSet{0b010});
  ASSERT_TRUE(cluster.writes(1, "new"));
  restore_and_start(cluster, backup, NodeSet{0b100});
  EXPECT_EQ(cluster.value_of(3, "new"), "v");
  cluster.run_for(seconds(25));
  for (const std::uint16_t node : kNodes) EXPECT_FALSE(cluster.is_red(node));
}

TEST(History, OneBackupRestoredTwiceMakesTwoHistoriesEvenOneMachineAtATime) {
  RestoringCluster cluster(3);
  const Backup backup = outlive_a_backup(cluster);
  restore_and_start(cluster, backup, kThree);
  await_name(cluster, kThree);
  const Told first = cluster.told(1, machine::put("first", "v"));
  const std::uint64_t first_history = cluster.agreement(1).history;
  restore_and_start(cluster, backup, NodeSet{0b001});
  cluster.run_for(seconds(3));
  EXPECT_EQ(cluster.agreement(1).of_other_history, 0b110U);
  restore_and_start(cluster, backup, NodeSet{0b010});
  const Told second = cluster.told(1, machine::put("second", "v"));
  ASSERT_TRUE(is_ok(first) && is_ok(second));
  EXPECT_GT(second.answer.revision, first.answer.revision);
  EXPECT_NE(cluster.agreement(1).history, first_history);
  EXPECT_EQ(cluster.value_of(2, "first"), "-");
  EXPECT_EQ(cluster.value_of(3, "first", Consistency::kStale), "v");
}

TEST(History, AWatchALeaseAndASessionOfTheEarlierHistoryMeanNothingAfterARestore) {
  RestoringCluster cluster(3);
  await_name(cluster, kThree);
  const Backup backup = cluster.back_up(1);
  const std::uint64_t lease = cluster.told(1, machine::grant(seconds(60))).answer.value;
  const std::uint64_t session = cluster.told(1, machine::open_session(seconds(60))).answer.value;
  const machine::Revision seen = cluster.told(1, machine::put("unsaved", "v")).answer.revision;
  restore_and_start(cluster, backup, kThree);
  for (int i = 0; i < 20; ++i) {
    EXPECT_GT(cluster.told(1, machine::grant(seconds(60))).answer.value, lease);
    EXPECT_GT(cluster.told(1, machine::open_session(seconds(60))).answer.value, session);
    EXPECT_TRUE(cluster.writes(1, "new"));
  }
  const machine::Request watch{
      .kind = machine::Kind::kWatch, .flags = machine::kOfRange, .revision = next(seen)};
  EXPECT_EQ(cluster.told(2, watch).answer.status, Status::kCompacted);
  EXPECT_NE(machine::restored(cluster.back_up(1).state), nullptr);
}

TEST(History, NumbersJumpByTheMarginIfTheClockIsBehindThem) {
  machine::Driven driven;
  const auto restore_at = [&](Nanos time) {
    machine::begin_new_history(driven.machine().state(), {}, kThree);
    EXPECT_EQ(driven.apply({.kind = machine::Kind::kNameHistory, .after = 7, .time = time}).status,
              Status::kOk);
    return driven.machine().revision().value;
  };
  EXPECT_EQ(restore_at(seconds(1'800'000'000)), 1'800'000'000'000'000U);
  EXPECT_GT(restore_at(Nanos{}), 1'800'000'000'000'000U + machine::kRestoreMargin);
}

TEST(History, RestoredKeysMoveTheRevisionPastTheirBackup) {
  machine::Driven driven;
  const auto jump = [&](std::uint64_t past, Nanos time, std::uint32_t if_behind = 0) {
    return driven.apply({.kind = machine::Kind::kJumpRevision,
                         .revision = machine::Revision{past},
                         .limit = if_behind,
                         .time = time});
  };
  EXPECT_EQ(jump(7, seconds(1)).status, Status::kUnsupported);
  driven.apply(machine::raise_level(machine::kLevelHistory.value));
  EXPECT_EQ(jump(7, seconds(1), 1).revision.value, 1'000'000U);
  EXPECT_EQ(jump(7, seconds(2), 1).revision.value, 1'000'000U);
  EXPECT_GT(jump(5'000'000, seconds(2)).revision.value, 5'000'000 + machine::kRestoreMargin);
  EXPECT_NE(jump(UINT64_MAX, seconds(2)).status, Status::kOk);
}

TEST(History, ARolledBackMemberStopsAndTheOthersGoOn) {
  RestoringCluster cluster(1);
  roll_back_the_first_member(cluster);
  cluster.run_for(milliseconds(100));
  EXPECT_TRUE(cluster.is_rolled_back(1));
  EXPECT_FALSE(cluster.writes(1, "refused"));
  EXPECT_TRUE(cluster.writes(2, "later"));
  EXPECT_EQ(cluster.value_of(3, "together") + cluster.value_of(3, "in vain"), "v-");
}

TEST(History, AMemberThatWasOnlyAwayWhileTheMembersChangedCatchesUp) {
  RestoringCluster cluster(3);
  await_name(cluster, kThree);
  const std::uint16_t away = cluster.leader();
  cluster.isolate(away);
  cluster.format(4);
  cluster.start(4);
  cluster.cut(away, 4);
  const std::uint16_t other = away == 1 ? 2 : 1;
  ASSERT_EQ(cluster.await(cluster.ask(other, {ConfChangeType::kAddLearner, NodeId{4}})).outcome,
            RegistryOutcome::kDone);
  cluster.heal();
  cluster.run_for(seconds(1));
  EXPECT_TRUE(cluster.writes(away, "back"));
}

TEST(Agreement, EachMemberFindsADifferentStateAndTheMajorityKnowsWhose) {
  RestoringCluster cluster(3);
  await_name(cluster, kThree);
  cluster.corrupt(2);
  cluster.run_for(seconds(12));
  EXPECT_EQ(cluster.agreement(1).state_differs_from, 0b010U);
  EXPECT_EQ(cluster.agreement(1).state_equals, 0b100U);
  EXPECT_EQ(cluster.agreement(2).state_differs_from, 0b101U);
  cluster.kill(2);
  cluster.start(2);  // it applies its log again
  cluster.run_for(seconds(12));
  for (const std::uint16_t node : kNodes) EXPECT_FALSE(cluster.is_red(node));
}

TEST(Agreement, AnIdleClusterWritesLessThanAnEntryASecond) {
  RestoringCluster cluster(3);
  await_name(cluster, kThree);
  const Index before = cluster.any(1).machine().applied();
  cluster.run_for(seconds(60));
  EXPECT_LT(cluster.any(1).machine().applied().value - before.value, 60U);
  EXPECT_GE(cluster.agreement(1).digests_compared, 10U);
}

TEST(Agreement, EachMemberNoticesAnEntryThatNoLinkCarries) {
  RestoringCluster cluster(3);
  const std::uint16_t leader = cluster.leader();
  cluster.lose_messages_above(20'000);
  EXPECT_FALSE(is_ok(cluster.told(leader, machine::put("large", std::string(30'000, '.')))));
  cluster.run_for(seconds(6));
  for (const std::uint16_t node : kNodes) {
    EXPECT_EQ(cluster.any(node).leader(), NodeId{leader});
    EXPECT_TRUE(cluster.agreement(node).is_stalled());
  }
}

#ifdef RINGROAD_PLANTED_BUGS
// What the two general checks say: the commit probe, and the comparison of members.
bool is_noticed(RestoringCluster& cluster, std::uint16_t node) {
  const ConsensusCounts::Agreement found = cluster.agreement(node);
  return found.is_stalled() ||
         (found.state_differs_from | found.streams_differ_from | found.lasting_leaders) != 0;
}

std::string describe(RestoringCluster& cluster) {
  std::string text;
  for (const std::uint16_t node : kNodes) {
    text += "\nnode " + std::to_string(node) + " is at " +
            std::to_string(cluster.any(node).machine().applied().value) + " " +
            cluster.any(node).why_stopped();
  }
  return text;
}

TEST(WithoutTheFix, TheGeneralChecksReportAnOldMember) {
  durable::planted_bug = durable::Bug::kOtherHistoryAccepted;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    RestoringCluster cluster(3, seed);
    boot_an_old_member(cluster);
    std::array<bool, 3> has_noticed{};
    for (int second = 0; second < 30; ++second) {
      cluster.run_for(seconds(1));
      for (const std::uint16_t node : kNodes) has_noticed.at(node - 1) |= is_noticed(cluster, node);
    }
    EXPECT_NE(has_noticed, (std::array<bool, 3>{})) << "seed " << seed << describe(cluster);
  }
  durable::planted_bug = durable::Bug::kNone;
}

TEST(WithoutTheFix, TheGeneralChecksReportARolledBackMember) {
  durable::planted_bug = durable::Bug::kNewerMembersIgnored;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    RestoringCluster cluster(1, seed);
    roll_back_the_first_member(cluster);
    cluster.run_for(seconds(30));
    EXPECT_TRUE(is_noticed(cluster, 1) || is_noticed(cluster, 2))
        << "seed " << seed << describe(cluster);
  }
  durable::planted_bug = durable::Bug::kNone;
}
#endif

}  // namespace
}  // namespace ringroad::history_sim

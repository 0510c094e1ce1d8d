// What is not well with consensus: each problem begins at its limit, is told in words, and ends. A
// healthy cluster has none.
#include "control/core/consensus_trouble.h"

#include <gtest/gtest.h>

#include "control/core/problems.h"
#include "control/core/stream_trouble.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

class Trouble : public testing::Test {
 protected:
  Trouble() {
    counts_.is_here = counts_.is_voter = true;
    counts_.leader = kTwo;
    pass(120);
  }

  void pass(int looks) {
    for (int i = 0; i < looks; ++i) {
      now_ = now_ + seconds(1);
      watch_.tick(counts_, now_ - kStart, now_);
    }
  }
  std::uint16_t problems() const { return watch_.trouble().problems; }
  // The only one there is, in words.
  std::string text() const {
    const std::vector<TroubleText> texts = describe(watch_.trouble());
    EXPECT_EQ(texts.size(), 1u);
    return texts.empty() ? "" : texts[0].text;
  }

  Nanos now_ = kStart;
  ConsensusCounts counts_;
  ConsensusWatch watch_;
};

TEST_F(Trouble, IsNoneWhenAllIsWell) { EXPECT_EQ(problems(), 0); }

TEST_F(Trouble, IsAMemberThatStaysBehindUntilItHasCaughtUp) {
  counts_.behind_for = kBehindMax - milliseconds(1);
  counts_.entries_behind = 1'234;
  pass(1);
  EXPECT_EQ(problems(), 0);
  counts_.behind_for = seconds(38);
  pass(1);
  EXPECT_EQ(problems(), kProblemBehind);
  EXPECT_EQ(text(), "it lacks 1234 entries of consensus, and has lacked some for 38 s");
  counts_.arriving_bytes = 12'000'000;
  counts_.arriving_bytes_total = 150'000'000;
  pass(1);
  EXPECT_TRUE(text().ends_with("; 12.0 of 150.0 MB of the leader's snapshot have arrived"))
      << text();
  counts_.behind_for = Nanos{};
  pass(1);
  EXPECT_EQ(problems(), 0);
}

TEST_F(Trouble, LeavesANewMemberAMinuteToCatchUp) {
  counts_.behind_for = kCatchUpMax - milliseconds(1);
  pass(1);
  EXPECT_EQ(problems(), kProblemBehind) << "it had all entries";
  counts_.is_voter = false;
  pass(1);
  EXPECT_EQ(problems(), 0) << "a learner";
  counts_.is_voter = true;
  watch_.tick(counts_, kCatchUpMax - milliseconds(1), now_);
  EXPECT_EQ(problems(), 0) << "it has just started";
  counts_.is_voter = false;
  counts_.behind_for = kCatchUpMax;
  pass(1);
  EXPECT_EQ(problems(), kProblemBehind);
}

TEST_F(Trouble, OfWhoIsBehindMakesItUnreadyFromItsStart) {
  EXPECT_FALSE(is_catching_up(counts_, seconds(5)));
  counts_.behind_for = seconds(3);
  EXPECT_TRUE(is_catching_up(counts_, seconds(5))) << "since its start";
  EXPECT_FALSE(is_catching_up(counts_, seconds(100))) << "a moment";
  counts_.behind_for = kBehindMax;
  EXPECT_TRUE(is_catching_up(counts_, seconds(100)));
}

TEST_F(Trouble, IsALeaderThatChangesTooOftenUntilAMinuteLater) {
  counts_.leader_changes += kLeaderChangesMax;
  pass(1);
  EXPECT_EQ(problems(), 0) << "a rolling restart";
  counts_.leader_changes += 1;
  pass(1);
  EXPECT_EQ(problems(), kProblemLeaderChanges);
  EXPECT_TRUE(text().starts_with("consensus has changed its leader 6 times in the last minute: "))
      << text();
  pass(57);
  EXPECT_EQ(problems(), kProblemLeaderChanges);
  pass(2);
  EXPECT_EQ(problems(), 0);
}

// A control process that has just started knows no earlier total.
TEST_F(Trouble, CountsNoChangesOfTheLeaderFromBeforeItLooked) {
  watch_.reset();
  counts_.leader_changes = 1'000;
  pass(3);
  EXPECT_EQ(problems(), 0);
  counts_.leader_changes = 2;  // of another dataplane
  pass(3);
  EXPECT_EQ(problems(), 0);
}

TEST_F(Trouble, IsATimeOfLeasesThatStandsStillUntilItMoves) {
  counts_.clock_still_for = kClockStillMax - milliseconds(1);
  pass(1);
  EXPECT_EQ(problems(), 0) << "an election";
  counts_.clock_still_for = seconds(46);
  pass(1);
  EXPECT_EQ(problems(), kProblemLeasesStill);
  EXPECT_TRUE(text().starts_with("the time of leases has stood still for 46 s: ")) << text();
  counts_.behind_for = kClockStillMax;
  pass(1);
  EXPECT_EQ(problems(), 0) << "this node would not see it move";
  counts_.behind_for = Nanos{};
  counts_.leader = kNoNode;
  pass(1);
  EXPECT_EQ(problems(), kProblemLeasesStill) << "between two leaders that change all the time";
  pass(1);
  EXPECT_EQ(problems(), 0) << "that nobody leads is told instead";
  EXPECT_EQ(watch_.leaderless_looks(), 2);
  counts_.leader = kTwo;
  counts_.clock_still_for = Nanos{};
  pass(1);
  EXPECT_EQ(problems(), 0);
}

TEST_F(Trouble, IsADiskThatIsTooSlowForALeader) {
  counts_.is_disk_slow = true;
  counts_.flush_time = milliseconds(310);
  ++counts_.batches_stored;
  pass(1);
  EXPECT_EQ(problems(), kProblemDiskSlow);
  EXPECT_TRUE(text().starts_with("a flush of its consensus log takes 310 ms, ")) << text();
  counts_.flush_time = milliseconds(1);
  pass(1);
  EXPECT_TRUE(text().starts_with("the disk of its consensus log stalled")) << text();
  pass(9);
  EXPECT_EQ(problems(), 0) << "nothing is written: it may be quick by now";
  ++counts_.batches_stored;
  pass(1);
  EXPECT_EQ(problems(), kProblemDiskSlow);
  counts_.is_disk_slow = false;
  pass(1);
  EXPECT_EQ(problems(), 0);
}

TEST_F(Trouble, EndsAfterAStallOfTheDiskAlthoughItsAverageIsStillHigh) {
  counts_.is_disk_slow = true;
  counts_.flush_time = seconds(7);
  const auto flush = [&](Nanos took) {
    ++counts_.batches_stored;
    counts_.log_write.record(static_cast<std::uint64_t>(took.count));
    pass(5);
  };
  flush(seconds(30));
  flush(milliseconds(1));
  EXPECT_TRUE(text().starts_with("the disk of its consensus log stalled a moment ago")) << text();
  flush(milliseconds(1));
  EXPECT_EQ(problems(), 0);
}

TEST_F(Trouble, IsAFrozenDiskWhileItsFlushStillWaits) {
  counts_.flush_time = milliseconds(1);
  for (int i = 0; i < 10; ++i) {
    counts_.last_index = ++counts_.stable_index + 1;
    counts_.log_write.record(1'000'000);
    pass(1);
  }
  pass(4);
  EXPECT_EQ(problems(), 0) << "a busy log always has entries that are not durable";
  pass(8);
  EXPECT_TRUE(
      text().starts_with("the disk of its consensus log stalls: a flush has waited for "
                         "12 s; fix: "))
      << text();
  EXPECT_TRUE(describe(watch_.trouble()).at(0).is_grave);

  counts_.stable_index = counts_.last_index;
  ++counts_.batches_stored;
  counts_.log_write.record(12'000'000'000);
  counts_.flush_time = milliseconds(1'500);
  counts_.is_disk_slow = true;
  pass(1);
  EXPECT_TRUE(text().starts_with("the disk of its consensus log stalled a moment ago")) << text();
  ++counts_.last_index;
  counts_.wants_room = true;
  pass(10);
  EXPECT_EQ(problems(), 0) << "a full disk is another problem";
}

TEST_F(Trouble, IsAFrozenDiskInTheByzantineModeOnlyIfAFlushWasRequested) {
  counts_.byzantine.is_on = true;
  counts_.last_index = counts_.stable_index + 1;
  pass(20);
  EXPECT_EQ(problems(), 0) << "some records need no flush";
  ++counts_.batches_stored;
  pass(8);
  EXPECT_TRUE(
      text().starts_with("the disk of its consensus log stalls: a flush has waited for 7 s"))
      << text();
  counts_.log_write.record(8'000'000'000);
  pass(1);
  EXPECT_EQ(problems(), 0);
}

TEST_F(Trouble, IsAChangeOfMembersThatWaitsAndWhoKeepsItWaiting) {
  counts_.change_waits_for = kChangeWaitsMax - milliseconds(1);
  pass(1);
  EXPECT_EQ(problems(), 0);
  counts_.change_waits_for = seconds(38);
  pass(1);
  EXPECT_EQ(problems(), kProblemChangeWaits);
  EXPECT_EQ(text(),
            "a change of the members of consensus waits for 38 s: it needs a majority of the "
            "voters");
  ConsensusTrouble trouble = watch_.trouble();
  trouble.silent_voters = bits({kTwo, kThree});
  EXPECT_TRUE(describe(trouble)[0].text.ends_with(", and no link leads to nodes 2 and 3"));
  counts_.change_waits_for = Nanos{};
  pass(1);
  EXPECT_EQ(problems(), 0);
}

TEST_F(Trouble, IsADamagedSnapshotForAnHour) {
  counts_.snapshots_damaged = 1;
  pass(1);
  EXPECT_EQ(problems(), kProblemSnapshotDamaged);
  EXPECT_TRUE(text().starts_with("a snapshot on its disk was damaged")) << text();
  now_ = now_ + kDamageTold - seconds(2);
  pass(1);
  EXPECT_EQ(problems(), kProblemSnapshotDamaged);
  pass(1);
  EXPECT_EQ(problems(), 0);
  counts_.snapshots_damaged = 2;
  pass(1);
  EXPECT_EQ(problems(), kProblemSnapshotDamaged) << "again";
}

TEST_F(Trouble, IsNotToldBesideWhatExplainsIt) {
  counts_.behind_for = seconds(100);
  counts_.wants_room = true;
  pass(1);
  EXPECT_EQ(problems(), 0);
  counts_.wants_room = false;
  pass(1);
  EXPECT_EQ(problems(), kProblemBehind);
  counts_.is_stopped = true;
  pass(1);
  EXPECT_EQ(problems(), 0);
  counts_ = {};  // without consensus
  pass(1);
  EXPECT_EQ(problems(), 0);
}

// ---- what other nodes are told ----

constexpr ConsensusTrouble kMuch{.problems = kProblemBehind | kProblemChangeWaits,
                                 .leader_changes = 3,
                                 .entries_behind = 1'546'072,
                                 .behind_for = milliseconds(38'001),
                                 .arriving_bytes = 49'283'072,
                                 .arriving_bytes_total = 157'286'400,
                                 .clock_still_for = milliseconds(2),
                                 .flush_time = microseconds(310'007),
                                 .change_waits_for = seconds(12),
                                 .silent_voters = 6};

TEST(TroubleOfARecord, GivesTheProblemsOfAnotherNodeTheirFigures) {
  NodeTable table(kOne, std::array{kTwo, kThree}, kStart);
  table.on_links(bits({kTwo, kThree}), {}, kStart);
  LocalFacts facts;
  facts.attached = true;
  const auto texts = [&] {
    table.tick(kStart);
    std::vector<std::string> found;
    for (const Problem& problem : find_problems(table, facts, kStart))
      found.push_back(problem.text);
    return found;
  };
  for (const NodeId node : {kOne, kTwo, kThree}) {
    Summary summary = told(node, bits({kOne, kTwo, kThree}) & ~node_bit(node));
    if (node != kOne) summary.problems = kProblemLeaderChanges;
    if (node == kThree) summary.problems |= kProblemBehind;
    tell(table, summary, kStart);
  }
  ASSERT_EQ(texts().size(), 2u) << "both nodes tell of one consensus";
  EXPECT_TRUE(texts()[0].starts_with("node 2: consensus has changed its leader too often: "));
  EXPECT_EQ(texts()[1], "node 3: it has lacked entries of consensus");
  EXPECT_EQ(table.find(kThree)->state, NodeState::kDegraded);

  table.at(kThree).record.trouble = kMuch;
  EXPECT_EQ(texts()[1],
            "node 3: it lacks 1546072 entries of consensus, and has lacked some for 38 s; 49.3 of "
            "157.3 MB of the leader's snapshot have arrived");
  EXPECT_EQ(table.find(kThree)->trouble_at(kStart + NodeTable::kFresh).entries_behind, 0u)
      << "told long ago";
  tell(table, told(kTwo, bits({kOne, kThree})), kStart);
  tell(table, told(kThree, bits({kOne, kTwo})), kStart);
  EXPECT_EQ(texts(), std::vector<std::string>{});
}

TEST(StreamTrouble, AFullDiskAboveTheReserveLacksSomethingOtherThanSpace) {
  for (const std::uint64_t free_mib : {0U, 127U, 128U, 419U}) {
    StreamHealth health{.free_bytes = free_mib << 20};
    health.set(StreamState::kDiskFull);
    const std::string text = describe(health).at(0).text;
    EXPECT_EQ(text.find("below 128") != std::string::npos, free_mib < 128) << text;
    EXPECT_EQ(text.find("inodes") != std::string::npos, free_mib >= 128) << text;
  }
}

TEST(StreamTrouble, EachStateReachesThePeersAndHasItsOwnWords) {
  constexpr std::array kWords = {"is checking", "is repairing",  "under-replicated",  "have lost",
                                 "disk full",   "limit reached", "finished jobs wait"};
  for (std::size_t i = 0; i < kWords.size(); ++i) {
    NodeRecord record;
    record.streams.set(static_cast<StreamState>(i));
    record.streams.entries_missing = record.streams.is(StreamState::kUnderReplicated) ? 3 : 0;
    const auto told = describe(decode_record(kTwo, encode(record)).value_or(NodeRecord{}).streams);
    ASSERT_EQ(told.size(), 1U);
    EXPECT_NE(told[0].text.find(kWords.at(i)), std::string::npos) << told[0].text;
  }
}

}  // namespace
}  // namespace ringroad::control

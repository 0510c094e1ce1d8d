// What single members do. tests/sim/byzantine has the proof of safety and progress.
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/byzantine/cluster.h"

namespace ringroad::byzantine::test {
namespace {

std::size_t count_sent(const Cluster& cluster, ItemType type) {
  return static_cast<std::size_t>(std::ranges::count_if(
      cluster.sent, [type](const Cluster::Sent& one) { return type_of(*one.item) == type; }));
}

TEST(Simplex, AnIdleClusterSendsNothingButItsStatus) {
  Cluster cluster(kVoters);
  cluster[kTwo].propose(kCommand);
  cluster.settle();
  for (const NodeId id : kVoters) EXPECT_EQ(cluster.committed[id].size(), 1U);
  cluster.sent.clear();
  cluster.pass(kTimeout * 20);
  EXPECT_GT(cluster.sent.size(), 0U);
  EXPECT_EQ(count_sent(cluster, ItemType::kStatus), cluster.sent.size());
}

TEST(Simplex, RepairHasALimitOfBytesForEachTimeout) {
  Cluster cluster({kOne, kTwo, kThree}, {.repair_bytes_max = 5 * kCommand.size()});
  cluster[kOne].propose(kCommand);
  cluster.settle();
  const Item want = encode(Want{.block = cluster[kOne].ledger().tip, .batches = 1});
  for (int round = 0; round < 2; ++round) {
    cluster.sent.clear();
    for (int i = 0; i < 100; ++i) cluster[kOne].step(kFour, *want);
    cluster[kOne].step(NodeId{9}, *want);
    cluster.settle();
    EXPECT_EQ(count_sent(cluster, ItemType::kBatch), 5U);
    cluster.pass(kTimeout);
  }
}

// A member serves each header that it keeps.
TEST(Simplex, KeepsOnlyTwoHeadersOfANearSlotAndOnlyFromItsLeader) {
  Cluster cluster({kTwo}, {.first_leaders = std::vector(100, kFour)}, 1);
  sim::FakeSigner signer(kOne);
  const auto kept = [&](NodeId from, std::uint64_t slot) {
    cluster.sent.clear();
    for (std::uint8_t i = 0; i < 10; ++i) {
      const Item item = encode(Header{.slot = Slot{slot}, .parent = {Slot{}, {std::byte{i}}}});
      cluster[kTwo].step(from, *item);
      cluster[kTwo].step(kOne, *encode(Want{.block = Block::of(item, signer)->id}));
    }
    cluster.settle();
    return count_sent(cluster, ItemType::kHeader);
  };
  EXPECT_EQ(kept(kThree, 1), 0U);
  EXPECT_EQ(kept(kFour, 1), 2U);
  EXPECT_EQ(kept(kFour, 50), 0U);
}

TEST(Simplex, ALiarWithAFullLineOfChecksHidesNoVoteThatItRepeats) {
  Cluster cluster({kTwo});
  for (std::uint64_t count = 1; count <= 300; ++count) {
    cluster[kTwo].step(kOne, *cluster.sign({.origin = kOne, .number = {1, count + 1}})->item);
  }
  const Statement skip{.kind = Kind::kSkip, .slot = Slot{1}, .extent = 4};
  for (const NodeId id : {kThree, kFour}) {
    const Item vote = encode(Votes{{cluster.sign(id, skip)}});
    cluster[kTwo].step(kOne, *vote);
    cluster[kTwo].step(id, *vote);
  }
  cluster.settle();
  EXPECT_EQ(cluster[kTwo].slot(), Slot{5});
}

TEST(Simplex, TwoVotesThatContradictEachOtherReachAllAsEvidence) {
  Cluster cluster({kOne, kTwo, kThree});
  const Signed finalize = cluster.sign(kFour, {.kind = Kind::kFinalize, .slot = Slot{2}});
  const Signed skip = cluster.sign(kFour, {.kind = Kind::kSkip, .slot = Slot{1}, .extent = 4});
  cluster[kOne].step(kFour, *encode(Votes{{finalize, skip}}));
  cluster.settle();
  EXPECT_EQ(cluster[kThree].accused(), NodeSet{kFour});
}

TEST(Simplex, AFoundingIsOutdatedUnlessItsVotersStillVoteAndSurviveAsManyLiars) {
  Cluster cluster({kOne});
  constexpr NodeId kNew{5};
  sim::FakeSigner signer(kNew);
  Members known = cluster[kOne].members();
  const auto is_outdated = [&](NodeSet voters) {
    cluster[kOne].step(kNew, *encode(founders_of(voters, known, kNew, signer)));
    return cluster[kOne].has_outdated_founding(kNew);
  };
  cluster[kOne].step(kNew, *encode(OwnKey{signer.key()}));
  EXPECT_FALSE(cluster[kOne].has_outdated_founding(kNew)) << "it has told none yet";
  EXPECT_FALSE(is_outdated(kVoters));
  EXPECT_FALSE(is_outdated(kVoters | NodeSet{kNew})) << "a founder comes back";
  EXPECT_TRUE(is_outdated({kOne, kTwo, kThree}));
  EXPECT_TRUE(is_outdated(kVoters | NodeSet{NodeId{6}}));
  known.keys[kTwo.value] = signer.key();
  EXPECT_TRUE(is_outdated(kVoters));
}

// The others commit so many batches of node 1.
void leave_node_four_behind(Cluster& cluster, std::size_t batches) {
  cluster.is_lost = [](const Cluster::Sent& one) { return one.to == kFour || one.from == kFour; };
  for (std::size_t i = 0; i < batches; ++i) {
    cluster[kOne].propose(kCommand);
    cluster.settle();
  }
  ASSERT_EQ(cluster.committed[kOne].size(), batches);
  cluster.is_lost = [](const Cluster::Sent&) { return false; };
}

// On a crowded machine each round takes tens of milliseconds, and the others go on meanwhile.
TEST(Simplex, AMemberThatIsFarBehindHasManyBatchesCheckedAtOnce) {
  Cluster cluster(kVoters, {}, 1'000);
  leave_node_four_behind(cluster, 640);
  cluster.pass(kTimeout * 8);
  EXPECT_EQ(cluster.committed[kFour].size(), 640U);
  EXPECT_LE(cluster.rounds_of_checks[kFour], 20U);
}

TEST(Simplex, AMemberWithASlowCheckerStaysNearTheOthers) {
  for (const std::size_t blocks_a_round : {3U, 8U}) {
    Cluster cluster(kVoters, {}, 10'000);
    cluster.checks_late = kFour;
    std::size_t lacked_most = 0;
    for (std::size_t block = 1; block <= 300; ++block) {
      cluster[kOne].propose(kCommand);
      if (block % blocks_a_round == 0) cluster.end_checks(kFour);
      cluster.settle();
      cluster.pass(kTimeout / 10);
      lacked_most = std::max(lacked_most, block - cluster.committed[kFour].size());
    }
    EXPECT_LE(lacked_most, 10 * blocks_a_round);
  }
}

TEST(Simplex, AMemberWhoseChecksEndOneByOneStaysNearTheOthers) {
  for (const std::size_t checks_a_block : {2U, 3U, 4U}) {
    Cluster cluster(kVoters, {}, 10'000);
    cluster.checks_late = kFour;
    std::size_t lacked_most = 0;
    for (std::size_t block = 1; block <= 600; ++block) {
      cluster[kOne].propose(kCommand);
      for (std::size_t check = 0; check < checks_a_block; ++check) {
        cluster.end_checks(kFour, 1);
        cluster.settle();
      }
      cluster.pass(kTimeout / 10);
      lacked_most = std::max(lacked_most, block - cluster.committed[kFour].size());
    }
    EXPECT_LE(lacked_most, 300 / checks_a_block);
  }
}

TEST(Simplex, RepeatedAndUnwantedBatchesStayInTheirSendersLine) {
  Cluster cluster(kVoters, {}, 1'000);
  leave_node_four_behind(cluster, 40);
  cluster.is_lost = [](const Cluster::Sent& one) { return type_of(*one.item) == ItemType::kBatch; };
  cluster.pass(kTimeout * 4);
  for (std::uint64_t count = 1; count <= 100; ++count) {
    cluster[kFour].step(kThree, *cluster.committed[kOne][0]->batches[0]->item);
    cluster[kFour].step(kThree, *cluster.sign({.origin = kThree, .number = {1, count}})->item);
  }
  EXPECT_EQ(cluster[kFour].ready().checks.size(), 1U + 6U);
}

TEST(Simplex, AForgedCopyOfAFetchedBatchIsBlamedOnItsSenderAndNotKept) {
  Cluster cluster(kVoters, {}, 1'000);
  leave_node_four_behind(cluster, 40);
  cluster.is_lost = [&](const Cluster::Sent& one) {
    if (type_of(*one.item) != ItemType::kBatch) return false;
    std::vector<std::byte> forged = *one.item;
    forged[1] ^= std::byte{1};
    cluster[kFour].step(kThree, forged);
    return false;
  };
  cluster.pass(kTimeout * 8);
  EXPECT_EQ(cluster[kFour].forgers(), NodeSet{kThree});
  ASSERT_EQ(cluster.committed[kFour].size(), 40U);
  for (std::size_t i = 0; i < 40; ++i) {
    EXPECT_EQ(*cluster.committed[kFour][i]->batches[0]->item,
              *cluster.committed[kOne][i]->batches[0]->item);
  }
}

// The others leave one request each unanswered. The liar sends one header every 15 ms.
TEST(Simplex, ALiarThatTricklesHeadersDoesNotStayTheOnlyServer) {
  Cluster cluster(kVoters, {}, 1'000);
  leave_node_four_behind(cluster, 400);
  NodeSet asked;
  NodeId liar = kNoNode, server = kNoNode;
  cluster.is_lost = [&](const Cluster::Sent& one) {
    if (type_of(*one.item) != ItemType::kWant) return false;
    server = one.to;
    asked.insert(server);
    if (liar == kNoNode && asked.count() == 3) liar = server;
    return liar == kNoNode || server == liar;
  };
  std::size_t next = 400;
  for (Nanos time; time < kTimeout * 16; time = time + milliseconds(15)) {
    cluster.pass(milliseconds(15));
    if (liar == kNoNode || server != liar) continue;
    cluster[kFour].step(liar, *cluster.committed[kOne][--next]->item);
  }
  EXPECT_LT(next, 390U);
  EXPECT_EQ(cluster.committed[kFour].size(), 400U);
}

// A member serves each batch that a block or the pool holds.
TEST(Simplex, HeadersWithoutAVoteHoldNoBatchesBeyondThePool) {
  Cluster cluster({kTwo}, {}, 64);
  for (const NodeId id : {kOne, kThree, kFour}) {
    const Signed vote = cluster.sign(id, {.kind = Kind::kFinalize, .slot = Slot{20}});
    cluster[kTwo].step(id, *encode(Votes{{vote}}));
  }
  cluster.settle();
  sim::FakeSigner signer(kOne);
  std::uint64_t count = 0;
  for (std::uint64_t slot = 1; slot <= 10; ++slot) {
    Header header{.slot = Slot{slot}};
    std::vector<BatchPtr> batches;
    while (batches.size() < Header::kBatchesMax) {
      batches.push_back(cluster.sign({.origin = kOne, .number = {1, ++count}}));
      header.batches.push_back(batches.back()->id);
    }
    const BlockPtr block = Block::of(encode(header), signer);
    cluster[kTwo].step(kOne, *block->item);
    for (const BatchPtr& batch : batches) cluster[kTwo].step(kOne, *batch->item);
    cluster.settle();
    cluster[kTwo].step(kThree, *encode(Want{.block = block->id, .batches = UINT64_MAX}));
  }
  cluster.settle();
  EXPECT_EQ(count_sent(cluster, ItemType::kBatch), Pool::kBatchesMax);
}

TEST(Simplex, CopiesOfABatchAreCheckedOnce) {
  Cluster cluster({kOne});
  const Item batch = cluster.sign({.origin = kTwo, .number = {1, 1}})->item;
  for (const NodeId id : {kTwo, kThree}) cluster[kOne].step(id, *batch);
  EXPECT_EQ(cluster[kOne].ready().checks.size(), 1U);
  cluster[kOne].step(kFour, *batch);
  EXPECT_EQ(cluster[kOne].ready().checks.size(), 0U);
}

TEST(Simplex, ABatchDoesNotWaitForItsCopyInALiarsLongLine) {
  Cluster cluster({kOne});
  for (std::uint64_t count = 1; count <= 100; ++count) {
    cluster[kOne].step(kFour, *cluster.sign({.origin = kFour, .number = {1, count}})->item);
  }
  const Item batch = cluster.sign({.origin = kTwo, .number = {1, 1}})->item;
  for (const NodeId id : {kFour, kTwo}) cluster[kOne].step(id, *batch);
  EXPECT_EQ(cluster[kOne].ready().checks.size(), 1U + 6U);
}

TEST(Simplex, AMemberCatchesUpWithAChangeThatOnlyALaterBlockHasFinalized) {
  Cluster cluster(kVoters);
  cluster.is_lost = [](const Cluster::Sent& one) {
    return one.to == kFour || one.from == kFour || has_vote(one, Kind::kFinalize, 1);
  };
  const Change change{NodeId{5}, Change::To::kLearner, sim::FakeSigner(NodeId{5}).key()};
  cluster[kOne].wish(change);
  cluster[kTwo].wish(change);
  cluster.settle();
  cluster.pass(kTimeout);
  ASSERT_EQ(cluster[kOne].ledger().epoch(), 1U);
  ASSERT_TRUE(std::ranges::any_of(
      cluster.sent, [](const Cluster::Sent& one) { return has_vote(one, Kind::kFinalize, 2); }));
  cluster.is_lost = [](const Cluster::Sent&) { return false; };
  cluster.pass(kTimeout * 8);
  EXPECT_EQ(cluster[kFour].ledger().epoch(), 1U);
}

}  // namespace
}  // namespace ringroad::byzantine::test

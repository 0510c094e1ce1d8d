// Items, quorums, the marks of votes, the ledger, and the bounds of what waits.
#include <gtest/gtest.h>

#include "tests/unit/byzantine/cluster.h"

namespace ringroad::byzantine::test {
namespace {

constexpr Digest kSome{std::byte{7}}, kOther{std::byte{8}};

Statement vote_for(Kind kind, std::uint64_t slot, const Digest& digest = kSome) {
  return {.kind = kind, .slot = Slot{slot}, .digest = digest};
}
Statement skip_of(std::uint64_t first, std::uint64_t last) {
  return {.kind = Kind::kSkip, .slot = Slot{first}, .extent = last};
}

template <typename T>
void expect_round_trip(const T& value, bool has_tail = false) {
  SCOPED_TRACE(static_cast<int>(T::kType));
  std::vector<std::byte> bytes = bytes_of(value);
  const std::optional<T> read = decode<T>(bytes);
  ASSERT_TRUE(read);
  EXPECT_EQ(bytes_of(*read), bytes);
  EXPECT_NE(bytes_of(T{}), bytes);
  if (has_tail) return;
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode<T>(Bytes(bytes).first(size))) << size;
  }
  bytes.emplace_back();
  EXPECT_FALSE(decode<T>(bytes));
}

TEST(Items, AreReadAsTheyWereWrittenAndNotWhenCutOrLengthened) {
  const Signed one{skip_of(2, 4), kTwo, {std::byte{9}}};
  const PublicKey key = sim::FakeSigner(kOne).key();
  const Change change{kThree, Change::To::kLearner, key};
  std::vector<std::byte> commands;
  append_sized(commands, kSome);
  expect_round_trip(Votes{{one, one}});
  expect_round_trip(BatchBody{one.signature, kTwo, {3, 4}, 5, seconds(6), commands}, true);
  expect_round_trip(Header{Slot{5}, {Slot{3}, kSome}, {{kOne, {1, 2}, kOther}}, {one}, change});
  expect_round_trip(Status{Slot{1}, Slot{2}, Slot{3}, Slot{4}, {kFour}, 1});
  expect_round_trip(Want{{Slot{3}, kSome}, 5, Slot{1}});
  expect_round_trip(Evidence{key, one, one});
  expect_round_trip(Wish{change, one});
  expect_round_trip(OwnKey{key});
  expect_round_trip(Founders{NodeSet{NodeId{2}}, kOther});
  expect_round_trip(byzantine::Run{7});
  expect_round_trip(WantPiece{Slot{1}, 2, 3});
  expect_round_trip(Piece{Slot{1}, 2, kSome}, true);
  expect_round_trip(Voted{{one.statement}, Slot{1}});
}

TEST(Items, OfAWrongFormAreRefused) {
  EXPECT_FALSE(decode<Votes>(bytes_of(Votes{})));
  EXPECT_FALSE(decode<Votes>(bytes_of(Votes{{{skip_of(1, 1), NodeId{65}}}})));
  EXPECT_FALSE(decode<Header>(bytes_of(Header{.slot = Slot{3}, .parent = {Slot{3}}})));
  EXPECT_FALSE(decode<Header>(bytes_of(Header{.slot = after(base_of(1)), .parent = {Slot{3}}})));
  EXPECT_FALSE(
      decode<BatchBody>(bytes_of(BatchBody{.origin = kOne, .number = {1, 1}, .commands = kSome})));
}

TEST(Quorums, ShareAnHonestVoterAndNeedNoLiar) {
  EXPECT_EQ(quorum_of(4), 3U);
  EXPECT_EQ(quorum_of(7), 5U);
  for (std::uint32_t voters = 1; voters <= kNodesMax; ++voters) {
    EXPECT_GT(2 * quorum_of(voters), voters + liars_of(voters)) << voters;
    EXPECT_LE(quorum_of(voters), voters - liars_of(voters)) << voters;
  }
}

TEST(Voted, AllowsNothingThatContradictsOrRepeatsAVote) {
  Voted voted{{vote_for(Kind::kNotarize, 5), vote_for(Kind::kFinalize, 4), skip_of(5, 8)}};
  EXPECT_FALSE(voted.allows(vote_for(Kind::kNotarize, 5, kOther)));
  EXPECT_TRUE(voted.allows(vote_for(Kind::kNotarize, 6)));
  EXPECT_FALSE(voted.allows(vote_for(Kind::kFinalize, 8)));
  EXPECT_TRUE(voted.allows(vote_for(Kind::kFinalize, 9)));
  EXPECT_FALSE(voted.allows(skip_of(6, 8)));
  voted.latest[1] = vote_for(Kind::kFinalize, 9);
  EXPECT_FALSE(voted.allows(skip_of(9, 12)));
  EXPECT_TRUE(voted.allows(skip_of(10, 12)));
  voted.lost_until = Slot{20};
  EXPECT_FALSE(voted.allows(vote_for(Kind::kNotarize, 20)));
  EXPECT_TRUE(voted.allows(vote_for(Kind::kNotarize, 21)));
}

bool apply_reading(Ledger& ledger, NodeId origin, std::uint64_t round, Nanos elapsed) {
  sim::FakeSigner signer(origin);
  Block block{.id = {after(ledger.tip.slot), kSome}, .header = {.parent = ledger.tip}};
  const BatchBody body{
      .origin = origin, .number = {1, 1}, .clock_round = round, .elapsed = elapsed};
  block.batches = {Batch::of(encode(body), signer)};
  return ledger.apply(block);
}

TEST(Ledger, ItsClockMovesByTheMedianOfThreeVotersOfThisRound) {
  Ledger ledger{.members = sim::fake_founding(kVoters, 1).members};
  EXPECT_FALSE(apply_reading(ledger, kFour, 1, seconds(999)));
  EXPECT_FALSE(apply_reading(ledger, kFour, 1, seconds(999)));
  EXPECT_FALSE(apply_reading(ledger, NodeId{5}, 1, seconds(999)));
  EXPECT_FALSE(apply_reading(ledger, kThree, 2, seconds(999)));
  EXPECT_FALSE(apply_reading(ledger, kOne, 1, seconds(1)));
  EXPECT_EQ(Ledger::read(ledger.bytes()), ledger);
  EXPECT_TRUE(apply_reading(ledger, kTwo, 1, seconds(2)));
  EXPECT_EQ(ledger.clock, seconds(2));

  EXPECT_FALSE(apply_reading(ledger, kFour, 2, Nanos{}));
  EXPECT_FALSE(apply_reading(ledger, kOne, 2, seconds(3)));
  EXPECT_TRUE(apply_reading(ledger, kTwo, 2, seconds(4)));
  EXPECT_EQ(ledger.clock, seconds(5));
}

TEST(Tally, APeerFillsOnlyItsShareAndItsLatestVotesStay) {
  constexpr std::size_t kShare = 8;
  Tally tally;
  tally.hold({skip_of(1, 1), kTwo}, kTwo, kShare);
  for (std::uint64_t slot = 10; slot < 100; ++slot) {
    tally.hold({skip_of(slot, slot), kFour}, kFour, kShare);
  }
  for (const NodeId id : kVoters) tally.hold({skip_of(2, 2), id}, kFour, kShare);
  EXPECT_EQ(tally.ballots().size(), kShare + 1);
  EXPECT_EQ(tally.skippers(Slot{1}, Tally::State::kHeld), NodeSet{kTwo});
  EXPECT_EQ(tally.skippers(Slot{2}, Tally::State::kHeld), kVoters);
}

TEST(Pool, KeepsSoManyBatchesAndBytesOfAnOrigin) {
  sim::FakeSigner signer(kOne);
  Pool pool;
  std::vector<std::byte> large;
  append_sized(large, std::vector<std::byte>(1 << 20));
  for (std::uint64_t count = 100; count > 0; --count) {
    pool.add(Batch::of(encode(BatchBody{.origin = kOne, .number = {1, count}}), signer), {});
    if (count > 12) continue;
    const BatchBody body{.origin = kTwo, .number = {1, count}, .commands = large};
    pool.add(Batch::of(encode(body), signer), {});
  }
  EXPECT_TRUE(pool.has(kOne, {1, Pool::kBatchesMax}));
  EXPECT_FALSE(pool.has(kOne, {1, Pool::kBatchesMax + 1}));
  EXPECT_TRUE(pool.has(kTwo, {1, 1}));
  EXPECT_LT(pool.bytes(kTwo, 1), Pool::kBytesMax + large.size());
}

TEST(Pool, KeepsTheBatchThatFollowsTheLedgerWhateverElseComes) {
  sim::FakeSigner signer(kOne);
  Pool pool;
  const auto add = [&](const BatchNumber& number) {
    pool.add(Batch::of(encode(BatchBody{.origin = kOne, .number = number}), signer), {5, 7});
  };
  for (std::uint64_t count = 2; count < 200; ++count) {
    if (count == 100) add({5, 8});
    add({6, count});
  }
  EXPECT_TRUE(pool.has(kOne, {5, 8}));
}

TEST(Ledger, ANodeThatComesBackBeginsItsNumbersAnewOnlyWithANewKey) {
  Ledger ledger{.members = sim::fake_founding(kVoters, 1).members};
  const auto change = [&ledger](Change::To to, const PublicKey& key) {
    ledger.apply(
        {.id = {after(ledger.tip.slot), kSome},
         .header = {.parent = ledger.tip, .wishes = {Signed{}}, .change = {kFour, to, key}}});
  };
  constexpr BatchNumber kLast{~std::uint64_t{0}, 1};
  const PublicKey former = ledger.members.keys[4];
  ledger.numbers[4] = kLast;
  change(Change::To::kNothing, {});
  change(Change::To::kVoter, former);
  EXPECT_EQ(ledger.numbers[4], kLast);
  change(Change::To::kNothing, {});
  change(Change::To::kVoter, sim::FakeSigner(NodeId{9}).key());
  EXPECT_EQ(ledger.numbers[4], BatchNumber{});
}

TEST(CheckQueue, TheHeadOfALongLineGetsItsTurnWhileFinalizeVotesKeepComing) {
  CheckQueue queue;
  const auto add = [&queue](Kind kind) {
    ASSERT_TRUE(queue.add({.sender = kTwo, .signatures = {{{.kind = kind}, kTwo, {}}}}));
  };
  for (int i = 0; i < 30; ++i) add(Kind::kCheckpoint);
  int begun = 0;
  for (int pass = 0; pass < 40; ++pass) {
    add(Kind::kFinalize);
    queue.hurry_long_lines([](const Signed&) { return false; });
    queue.begin([&](const Signed& one) { begun += one.statement.kind == Kind::kCheckpoint; });
    ASSERT_TRUE(queue.on_result(true));
  }
  EXPECT_EQ(begun, 30);
}

TEST(CheckQueue, AFullWideLineTakesNoRoomOfAnotherPeer) {
  CheckQueue queue;
  const auto add = [&queue](NodeId id) {
    return queue.add({.sender = id, .signatures = {{{}, id}}, .catches_up = true});
  };
  for (int i = 0; i < 512; ++i) ASSERT_TRUE(add(kOne));
  EXPECT_FALSE(add(kOne));
  EXPECT_TRUE(add(kTwo));
}

TEST(CheckQueue, APeerThatFloodsItIsRefusedAndDelaysOthersByLittle) {
  CheckQueue queue;
  int taken = 0;
  while (taken < 10'000 && queue.add({.sender = kOne, .signatures = {{{}, kOne}}})) ++taken;
  EXPECT_LE(taken, 256);
  ASSERT_TRUE(queue.add({.sender = kTwo, .signatures = {{{}, kTwo}}}));
  std::vector<NodeId> begun;
  queue.begin([&begun](const Signed& one) { begun.push_back(one.signer); });
  EXPECT_LE(begun.size(), 8U);
  EXPECT_EQ(begun.back(), kTwo);
}

}  // namespace
}  // namespace ringroad::byzantine::test

#include "tools/ringroad-liar/liar.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "tests/sim/byzantine/fake_signer.h"

namespace ringroad::liar {
namespace {

using namespace byzantine;
using Row = std::vector<std::byte>;

constexpr NodeId kSelf{1};
constexpr std::uint64_t kSlots = 200;

// Is the links of node 1, which leads and votes in each slot.
class Lying : public ::testing::Test, public consensus::Outbox {
 protected:
  Lying() { founding_.members.voters = {kSelf, NodeId{2}, NodeId{3}, NodeId{4}}; }

  void send(const raft::Message& /*message*/) override {}
  bool is_connected(NodeId /*peer*/) const override { return true; }
  bool send_bytes(NodeId /*to*/, Bytes message) override {
    Bytes row = message.subspan(kMessageFront.size());
    while (const auto item = take_sized(row)) got_.emplace_back(item->begin(), item->end());
    return true;
  }

  Row vote_for(const Statement& statement) {
    const SignedText text = text_of(founding_.digest(signer_), statement, kSelf);
    return bytes_of(Votes{{{statement, kSelf, signer_.sign(text)}}});
  }
  void tell(Lie lie) {
    Liar liar(*this, signer_, founding_, kSelf, Lies{}.set(lie), 7);
    const Row content(100, std::byte{5});
    for (Slot slot{1}; slot.value <= kSlots; slot = after(slot)) {
      Header header;
      header.slot = slot;
      header.batches = {{kSelf, {1, slot.value}}};
      const Digest digest = signer_.hash(bytes_of(header));
      Row message(kMessageFront.begin(), kMessageFront.end());
      for (const Row& item :
           {bytes_of(header), vote_for({Kind::kNotarize, slot, 0, digest}),
            vote_for({Kind::kFinalize, slot, 0, digest}),
            vote_for({Kind::kCheckpoint, slot, 0, digest}), bytes_of(Piece{slot, 0, content})}) {
        append_sized(message, item);
        true_.insert(item);
      }
      for (const NodeId to : {NodeId{2}, NodeId{3}, NodeId{4}}) {
        EXPECT_TRUE(liar.send_bytes(to, message));
      }
    }
  }

  std::size_t got_count(ItemType type, bool is_true) const {
    return static_cast<std::size_t>(std::ranges::count_if(got_, [&](const Row& item) {
      return type_of(item) == type && true_.contains(item) == is_true;
    }));
  }
  std::vector<Signed> false_votes() const {
    std::vector<Signed> all;
    for (const Row& item : got_) {
      const auto votes = true_.contains(item) ? std::nullopt : decode<Votes>(item);
      if (votes) all.insert(all.end(), votes->votes.begin(), votes->votes.end());
    }
    return all;
  }
  bool is_well_signed(const Signed& vote) {
    const SignedText text = text_of(founding_.digest(signer_), vote.statement, vote.signer);
    return sim::holds({sim::FakeSigner(vote.signer).key(), text, vote.signature});
  }

  Founding founding_;
  sim::FakeSigner signer_{kSelf};
  std::set<Row> true_;
  std::vector<Row> got_;
};

TEST_F(Lying, EquivocationSendsOtherBlocksWithWellSignedVotesAndSkipsToTheWindowsEnd) {
  tell(kEquivocate);
  EXPECT_GT(got_count(ItemType::kHeader, true), 0u);
  EXPECT_GT(got_count(ItemType::kHeader, false), 0u);
  std::set<Digest> blocks;
  for (const Row& item : got_) blocks.insert(signer_.hash(item));
  std::set<Kind> kinds;
  for (const Signed& vote : false_votes()) {
    const Statement& statement = vote.statement;
    kinds.insert(statement.kind);
    EXPECT_TRUE(is_well_signed(vote));
    EXPECT_TRUE(statement.kind == Kind::kSkip ? statement.extent % founding_.window_slots == 0
                                              : blocks.contains(statement.digest));
  }
  EXPECT_EQ(kinds, (std::set{Kind::kNotarize, Kind::kFinalize, Kind::kSkip}));
}

TEST_F(Lying, WithholdingLeavesSomeBlocksOutAndChangesNothing) {
  tell(kWithhold);
  EXPECT_GT(got_count(ItemType::kHeader, true), 0u);
  EXPECT_LT(got_count(ItemType::kHeader, true), 3 * kSlots);
  EXPECT_EQ(got_count(ItemType::kPiece, true), 3 * kSlots);
  EXPECT_TRUE(false_votes().empty());
}

TEST_F(Lying, ReplayRepeatsTrueItems) {
  tell(kReplay);
  EXPECT_GT(got_count(ItemType::kHeader, true), 3 * kSlots);
  EXPECT_EQ(std::set(got_.begin(), got_.end()), true_);
}

TEST_F(Lying, GarbageHasVotesInOtherNamesAndNoneThatIsWellSigned) {
  tell(kGarbage);
  const std::vector<Signed> votes = false_votes();
  EXPECT_GT(std::ranges::count(votes, NodeId{3}, &Signed::signer), 0);
  for (const Signed& vote : votes) EXPECT_FALSE(is_well_signed(vote));
}

TEST_F(Lying, EachPieceOfASnapshotIsChangedAndFalseCheckpointsAreWellSigned) {
  tell(kSnapshot);
  EXPECT_EQ(got_count(ItemType::kPiece, false), 3 * kSlots);
  EXPECT_EQ(false_votes().size(), 3 * kSlots);
  for (const Signed& vote : false_votes()) {
    EXPECT_TRUE(vote.statement.kind == Kind::kCheckpoint && is_well_signed(vote));
  }
}

TEST(NamesOfLies, NoneMeansAllAndAnUnknownOneIsRefused) {
  EXPECT_TRUE(read_lies("")->all());
  EXPECT_TRUE(read_lies("all")->all());
  EXPECT_EQ(*read_lies("replay, snapshot"), Lies{}.set(kReplay).set(kSnapshot));
  EXPECT_FALSE(read_lies("replay,boast").ok());
}

}  // namespace
}  // namespace ringroad::liar

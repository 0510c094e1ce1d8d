#include "tests/sim/byzantine/liar.h"

#include "tests/sim/consensus/chance.h"

namespace ringroad::byzantine::twins {

std::vector<Item> Liar::twist(const Simplex& core, const Item& item) {
  if (blocks_.empty()) blocks_.push_back(core.ledger().tip);
  const std::optional<Votes> votes = decode<Votes>(*item);
  const bool notarizes =
      votes && votes->votes.size() == 1 && votes->votes[0].statement.kind == Kind::kNotarize;
  if (notarizes) blocks_.push_back(votes->votes[0].statement.block());
  if (lies_ == Lies::kMutations) {
    sent_.push_back(item);
    return {prng_.below(4) == 0 ? mutate(core, item) : item};
  }
  if (lies_ == Lies::kFalseBlocks && type_of(*item) == ItemType::kHeader) {
    return {falsify(core, item)};
  }
  if (!notarizes) return {item};
  Statement statement = votes->votes[0].statement;
  if (lies_ == Lies::kForgedVotes) {
    statement.kind = Kind::kFinalize;
    Votes forged;
    for (const NodeId id : core.members().voters) forged.votes.push_back({statement, id, {}});
    return {item, encode(forged)};
  }
  if (false_block_ == nullptr || statement.digest != true_digest_) return {item};
  statement.digest = false_block_->id.digest;
  const Item notarize = encode(Votes{{sign(core, statement)}});
  statement.kind = Kind::kFinalize;
  return {notarize, encode(Votes{{sign(core, statement)}})};
}

Signed Liar::sign(const Simplex& core, const Statement& statement) const {
  return sim::fake_signed(core.cluster(), statement, id_);
}

Item Liar::falsify(const Simplex& core, const Item& item) {
  const BlockPtr block = Block::of(item, signer_);
  Header header = block->header;
  if (block->id.digest == true_digest_) return false_block_->item;
  if (header.slot != core.slot()) return item;
  named_.insert(named_.end(), header.batches.begin(), header.batches.end());
  const BlockId old = prng_.below(2) == 0 ? core.finalized() : blocks_[prng_.below(blocks_.size())];
  if (old.slot < header.parent.slot && epoch_of(old.slot) == epoch_of(header.slot)) {
    header.parent = old;
    header.batches.clear();
  } else if (!named_.empty() && prng_.below(3) != 0) {
    header.batches.resize(std::min(header.batches.size(), Header::kBatchesMax - 1));
    header.batches.push_back(named_[prng_.below(named_.size())]);
  } else {
    // A change that only this liar wishes for.
    const NodeId victim = raft::sim::some_of(prng_, core.members().voters);
    header.change = {.node = victim};
    header.wishes = {sign(core, wish_for(header.change, core.ledger().epoch(), signer_))};
  }
  true_digest_ = block->id.digest;
  false_block_ = Block::of(encode(header), signer_);
  return false_block_->item;
}

Item Liar::mutate(const Simplex& core, const Item& item) {
  const std::uint64_t kind = prng_.below(8);
  if (kind == 0) return sent_[prng_.below(sent_.size())];
  if (kind == 1) {
    std::vector<std::byte> bytes = *item;
    const std::size_t place = prng_.below(bytes.size());
    bytes[place] ^= std::byte{1} << prng_.below(8);
    return copy_of(bytes);
  }
  if (const auto votes = decode<Votes>(*item)) return mutate_votes(core, *votes);
  if (const auto body = decode<BatchBody>(*item)) return mutate_batch(core, *body);
  if (auto status = decode<Status>(*item)) {
    status->applied = status->finalized = Slot{prng_.below(2 * status->slot.value)};
    status->reluctance = 0;
    return encode(*status);
  }
  if (auto header = decode<Header>(*item)) {
    header->slot = after(header->slot);
    return encode(*header);
  }
  return item;
}

Item Liar::mutate_votes(const Simplex& core, Votes votes) {
  Signed& vote = votes.votes[prng_.below(votes.votes.size())];
  Statement statement = vote.statement;
  const NodeId other = raft::sim::some_of(prng_, core.members().voters);
  switch (prng_.below(8)) {
    case 0:
      vote.signer = other;
      return encode(votes);
    case 1: {
      // Evidence against another member, of which one half at most is true.
      Evidence evidence{core.members().keys[vote.signer.value], vote, vote};
      evidence.second.statement.digest[0] ^= std::byte{1};
      return encode(evidence);
    }
    case 2:
      return encode(Votes{std::vector(core.members().quorum(), sign(core, statement))});
    case 3:
    case 4:
      statement.slot = after(statement.slot);
      if (statement.kind == Kind::kSkip && statement.last() < statement.slot) ++statement.extent;
      break;
    case 5:
      statement.digest = blocks_[prng_.below(blocks_.size())].digest;
      break;
    case 6:
      statement = {.kind = Kind::kSkip, .slot = statement.slot, .extent = statement.slot.value};
      break;
    default:
      statement = {
          .kind = Kind::kFinalize, .slot = statement.slot, .digest = blocks_.back().digest};
  }
  vote = sign(core, statement);
  return encode(votes);
}

// A false reading of the clock. Now and then it is in the name of another member.
Item Liar::mutate_batch(const Simplex& core, BatchBody body) {
  body.clock_round = core.ledger().clock_round;
  body.elapsed = prng_.below(4) == 0 ? Nanos{} : seconds(1'000);
  if (prng_.below(4) == 0) body.origin = raft::sim::some_of(prng_, core.members().voters);
  body.signature = sign(core, Batch::of(encode(body), signer_)->statement()).signature;
  return encode(body);
}

}  // namespace ringroad::byzantine::twins

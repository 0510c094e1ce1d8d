#include "tests/sim/byzantine/invariants.h"

#include "dataplane/base/coder.h"
#include "tests/sim/byzantine/fake_signer.h"

namespace ringroad::byzantine::twins {
namespace {

std::string name_of(Slot slot) {
  return "slot " + std::to_string(epoch_of(slot)) + "." + std::to_string(number_of(slot));
}

bool excludes(const Statement& a, const Statement& b) {
  if (a.kind == Kind::kSkip) {
    return b.kind == Kind::kFinalize && a.slot <= b.slot && b.slot.value <= a.extent;
  }
  return a.kind == b.kind && a.slot == b.slot && a.digest != b.digest;
}

}  // namespace

std::uint64_t Invariants::add_command(NodeId origin) {
  commands_.push_back({origin});
  return commands_.size() - 1;
}

void Invariants::on_header(const Item& item) {
  if (const auto header = decode<Header>(*item)) parents_[sim::fake_hash(*item)] = header->parent;
}

void Invariants::on_sent(NodeId from, const Simplex& core, const Item& item) {
  if (const auto evidence = decode<Evidence>(*item)) {
    if (!scenario_.liars.contains(evidence->first.signer)) fail("evidence: against the honest");
  }
  const std::optional<Votes> votes = decode<Votes>(*item);
  if (!votes) return;
  for (const Signed& vote : votes->votes) {
    if (vote.signer == from && vote.statement.is_vote()) on_vote({from, vote.statement});
    const SignedText text = text_of(core.cluster(), vote.statement, vote.signer);
    if (vote.signer != from &&
        !sim::holds({sim::FakeSigner(vote.signer).key(), text, vote.signature})) {
      fail("forgery: an honest member passes one on");
    }
  }
}

void Invariants::on_vote(const Vote& vote) {
  for (Slot slot = vote.statement.slot; slot <= vote.statement.last(); slot = after(slot)) {
    for (const Vote& earlier : votes_[slot]) {
      if (earlier.signer != vote.signer) continue;
      if (earlier.statement == vote.statement) return;
      if (excludes(earlier.statement, vote.statement) ||
          excludes(vote.statement, earlier.statement)) {
        fail("contradiction: node " + std::to_string(vote.signer.value) + " in " +
             name_of(vote.statement.slot));
      }
    }
    votes_[slot].push_back(vote);
  }
  if (vote.statement.kind == Kind::kNotarize) check_parent(vote.statement);
}

// Rule 1, by the votes that have left. The liars may have signed anything.
void Invariants::check_parent(const Statement& notarize) {
  const auto parent = parents_.find(notarize.digest);
  const std::uint64_t epoch = epoch_of(notarize.slot);
  if (parent == parents_.end() || epoch >= members_.size()) return;
  const auto has_quorum = [&](Slot slot, auto counts) {
    NodeSet signers = scenario_.liars & members_[epoch].voters;
    for (const Vote& vote : votes_[slot]) {
      if (counts(vote.statement)) signers.insert(vote.signer);
    }
    return 3 * signers.count() >= 2 * members_[epoch].voters.count();
  };
  const BlockId& id = parent->second;
  const Statement for_parent{.kind = Kind::kNotarize, .slot = id.slot, .digest = id.digest};
  if (number_of(id.slot) > 0 &&
      !has_quorum(id.slot, [&](const auto& one) { return one == for_parent; })) {
    fail("parent: it is not notarized, in " + name_of(notarize.slot));
  }
  for (Slot slot = after(id.slot); slot < notarize.slot; slot = after(slot)) {
    if (has_quorum(slot, [slot](const Statement& one) { return one.skips(slot); })) continue;
    fail("parent: a vote passes over " + name_of(slot) + ", which is not skipped");
  }
}

void Invariants::on_commit(const Simplex& core, const Block& block, Nanos now) {
  const Ledger& ledger = core.ledger();
  const auto [known, is_new] = children_.try_emplace(block.header.parent.slot, ledger);
  if (!is_new) {
    if (known->second.tip != ledger.tip) fail("fork: behind " + name_of(block.header.parent.slot));
    if (known->second != ledger) fail("ledger: it differs in " + name_of(block.id.slot));
    return;
  }
  if (block.header.parent.slot != applied_) fail("fork: a gap before " + name_of(block.id.slot));
  applied_ = ledger.tip.slot;
  if (ledger.clock > now - start_) fail("clock: it is ahead in " + name_of(block.id.slot));
  for (const BatchPtr& batch : block.batches) check_batch(core, *batch);
  if (!block.header.ends_epoch()) return;
  if (block.header.change != scenario_.change) fail("members: no honest voter wished for that");
  members_.push_back(ledger.members);
}

void Invariants::check_batch(const Simplex& core, const Batch& batch) {
  const NodeId origin = batch.id.origin;
  const Digest digest = sim::fake_hash(Bytes(*batch.item).subspan(BatchBody::kSignedFrom));
  const SignedText text = text_of(core.cluster(), {.kind = Kind::kBatch, .digest = digest}, origin);
  if (!sim::holds({sim::FakeSigner(origin).key(), text, batch.body.signature})) {
    return fail("batch: its origin has not signed it");
  }
  if (batch.id.number <= std::exchange(numbers_[origin.value], batch.id.number)) {
    fail("batch: twice, or out of order");
  }
  if (scenario_.liars.contains(origin)) return;
  Bytes row = batch.body.commands;
  while (const std::optional<Bytes> bytes = take_sized(row)) {
    const auto number = load_le<std::uint64_t>(bytes->data());
    Command& command = commands_.at(number);
    if (command.origin != origin) fail("command: of another origin");
    for (std::size_t i = number; i < commands_.size(); ++i) {
      const Command& later = commands_[i];
      if (later.origin == origin && later.is_committed) {
        fail("command: twice, or out of order");
      }
    }
    command.is_committed = true;
  }
}

void Invariants::on_pass(const Simplex& core) {
  if (core.is_forked()) fail("fork: a member has two finalized blocks that contradict each other");
  if (core.counts().signatures_bad > 0 && !(core.forgers() - scenario_.liars).empty()) {
    fail("forgery: an honest member is blamed for one");
  }
}

}  // namespace ringroad::byzantine::twins

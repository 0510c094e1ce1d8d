// Rule 6. A vote is durable before it leaves. So is the block that it is for, and each certificate
// that led to it.
//
// Every vote is cast by vote(), and only if Voted allows it. Voted is three marks that only rise.
// It is never cut with old slots. A restart reads the records in any order.
#include <algorithm>
#include <utility>

#include "consensus/byzantine/planted.h"
#include "consensus/byzantine/simplex.h"

namespace ringroad::byzantine {
namespace {

// Damaged records are taken to hide no more runs than this.
constexpr std::uint64_t kRunsLostMax = 1'024;

}  // namespace

Slot Voted::last() const {
  return std::max({latest[0].last(), latest[1].last(), latest[2].last(), lost_until});
}

bool Voted::allows(const Statement& vote) const {
  if (vote.slot <= lost_until) return false;
  if (vote.kind == Kind::kNotarize) return vote.slot > of(Kind::kNotarize).slot;
  return vote.slot > of(Kind::kFinalize).slot && vote.slot > of(Kind::kSkip).last();
}

// A vote counts here, too, only when it comes back as durable: a certificate may pass it on.
void Simplex::vote(const Statement& statement) {
  const bool is_unruled = planted(Bug::kLateVoteWithoutRule) && statement.slot < slot_;
  if (!is_voter() || !(voted_.allows(statement) || is_unruled)) return;
  const auto kind = static_cast<std::size_t>(statement.kind);
  voted_.latest[kind] = statement;
  own_votes_[kind] = nullptr;
  next_.must_sync = true;
  send_vote(statement.kind);
}

// The latest vote of that kind, if it is still of use. A leader's block goes with its vote.
void Simplex::send_vote(Kind kind) {
  const Statement& statement = voted_.of(kind);
  if (epoch_of(statement.slot) != ledger_.epoch() || statement.last() <= finalized().slot) return;
  Item& item = own_votes_[static_cast<std::size_t>(kind)];
  if (item == nullptr) item = encode(Votes{{sign(statement)}});
  if (planted(Bug::kSentBeforeDurable)) send(members().voters, item);
  next_.responses.push_back({members().voters, item});
  if (kind != Kind::kNotarize || leader_of(statement.slot) != config_.id) return;
  const auto block = open_.find(statement.block());
  if (block != open_.end()) send(members().all(), block->second->item);
}

// Adds what the log lacks of the block.
void Simplex::keep(Block& block, std::vector<Item>& records) const {
  const auto keep_one = [&](auto& one) {
    if (std::exchange(one.kept_in, generation_) != generation_) records.push_back(one.item);
  };
  for (const BatchPtr& batch : block.batches) {
    if (batch != nullptr) keep_one(*batch);
  }
  keep_one(block);
}

std::vector<Item> Simplex::rewrite() {
  ++generation_;
  std::vector<Item> records;
  for (const auto& [id, block] : open_) {
    if (block->kept_in != 0) keep(*block, records);
  }
  for (const auto& [epoch, certificate] : finalizations_) records.push_back(certificate.item);
  for (const auto& [slot, certificate] : notarized_) records.push_back(certificate.item);
  for (const auto& [slot, certificate] : skipped_) records.push_back(certificate.item);
  for (const auto& [id, evidence] : evidence_) records.push_back(encode(evidence));
  records.push_back(encode(Run{sealed_.run}));
  records.push_back(encode(voted_));
  return records;
}

void Simplex::load(const Restored& restored) {
  std::map<Digest, BatchPtr> batches;
  std::uint64_t last_run = ledger_.numbers[config_.id.value].run;
  voted_.lost_until = restored.lost_until;
  for (const Item& record : restored.records) {
    if (const BatchPtr batch = Batch::of(record, signer_)) {
      batch->kept_in = generation_;
      batches.emplace(batch->id.digest, batch);
    } else if (const BlockPtr block = Block::of(record, signer_)) {
      block->kept_in = generation_;
      if (block->id.slot > ledger_.tip.slot) open_.emplace(block->id, block);
    } else if (const auto votes = decode<Votes>(*record)) {
      remember(votes->votes, record);
    } else if (const auto run = decode<Run>(*record)) {
      last_run = std::max(last_run, run->run);
    } else if (const auto evidence = decode<Evidence>(*record)) {
      evidence_[evidence->first.signer] = *evidence;
    } else if (const auto voted = decode<Voted>(*record); voted && !planted(Bug::kVotesForgotten)) {
      voted_.lost_until = std::max(voted_.lost_until, voted->lost_until);
      for (std::size_t i = 0; i < Statement::kVoteKinds; ++i) {
        if (voted->latest[i].slot > voted_.latest[i].slot) voted_.latest[i] = voted->latest[i];
      }
    }
  }
  for (const auto& [id, block] : open_) {
    for (std::size_t i = 0; i < block->batches.size(); ++i) {
      const auto at = batches.find(block->header.batches[i].digest);
      if (at == batches.end()) continue;
      const BatchId& batch = at->second->id;
      block->batches[i] = at->second;
      if (batch.origin == config_.id) last_run = std::max(last_run, batch.number.run);
      if (id.slot > finalized().slot && batch.number > ledger_.numbers[batch.origin.value]) {
        pool_.add(at->second, ledger_.numbers[batch.origin.value]);
      }
    }
  }
  // A stored log may lack the record of its latest run.
  const std::uint64_t unrecorded = restored.lost_until == Slot{} ? 1 : kRunsLostMax;
  begin_run(last_run + (unrecorded << kRunRandomBits));
  drop_finalized();
}

}  // namespace ringroad::byzantine

// How a member that is far behind knows which snapshot is true. All members make snapshots behind
// the same blocks, with the same bytes. They sign size and digest for a member that lacks more than
// their history has. Of f+1 who sign the same, one is honest.
//
// More than f+1 cannot be asked for: of four members, one may lie and one is the one behind.
#include <algorithm>

#include "consensus/byzantine/simplex.h"

namespace ringroad::byzantine {
namespace {

constexpr std::size_t kCheckpointsKept = 2;  // as the log keeps snapshots

}  // namespace

void Simplex::on_checkpoint(const Statement& checkpoint) {
  if (checkpoints_.size() == kCheckpointsKept) checkpoints_.erase(checkpoints_.begin());
  checkpoints_.push_back(sign(checkpoint));
}

void Simplex::vouch(NodeId to, Slot applied) {
  if (!members().all().contains(to)) return;
  for (const Signed& checkpoint : checkpoints_) {
    if (checkpoint.statement.slot > applied) repair(to, encode(Votes{{checkpoint}}));
  }
}

void Simplex::on_vouch(NodeId from, const Signed& vouch) {
  if (from != vouch.signer || !members().voters.contains(from) ||
      vouch.statement.slot <= ledger_.tip.slot) {
    return;
  }
  const std::vector<Statement>& known = peers_[from].checkpoints;
  if (std::ranges::find(known, vouch.statement) == known.end()) check(from, {vouch}, nullptr);
}

void Simplex::take_vouch(const Signed& vouch) {
  std::vector<Statement>& known = peers_[vouch.signer].checkpoints;
  if (std::ranges::find(known, vouch.statement) != known.end()) return;
  known.push_back(vouch.statement);
  if (known.size() > kCheckpointsKept) {
    known.erase(std::ranges::min_element(known, {}, &Statement::slot));
  }
}

std::optional<Offer> Simplex::offer() const {
  std::optional<Offer> latest;
  for (const auto& [id, peer] : peers_) {
    for (const Statement& checkpoint : peer.checkpoints) {
      if (checkpoint.slot <= (latest ? latest->checkpoint.slot : ledger_.tip.slot)) continue;
      NodeSet vouchers;
      for (const auto& [other, its] : peers_) {
        const bool has_it = std::ranges::count(its.checkpoints, checkpoint) > 0;
        if (has_it && members().voters.contains(other)) vouchers.insert(other);
      }
      if (vouchers.count() > members().liars()) latest = Offer{checkpoint, vouchers};
    }
  }
  return latest;
}

void Simplex::restore(const Ledger& ledger) {
  RR_CHECK(ledger.tip.slot > ledger_.tip.slot);
  const std::uint64_t epoch = ledger_.epoch(), round = ledger_.clock_round;
  for (auto& [id, peer] : peers_) {
    if (ledger.members.keys[id.value] == members().keys[id.value]) continue;
    pool_.drop(id);
    peer.checkpoints.clear();
  }
  ledger_ = ledger;
  path_.clear();
  path_lacks_.reset();
  former_members_ = {};
  history_.begin_after(ledger_.tip.slot);
  on_ledger(epoch, round);
}

// Blocks stay until a snapshot has them, and while a member that is heard lacks them.
void Simplex::trim_history() {
  Slot last = checkpoints_.empty() ? Slot{} : checkpoints_.back().statement.slot;
  for (const NodeId id : members().all() & heard()) last = std::min(last, applied_by(id));
  history_.trim(last, config_.history_bytes);
  history_.trim(kSlotMax, config_.history_bytes_max);
}

}  // namespace ringroad::byzantine

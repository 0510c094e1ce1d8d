// Rule 2. A quorum of notarize votes notarizes the block. Then enter the next slot, and vote
// finalize, unless you have voted to skip the block's slot.
#include <algorithm>
#include <utility>

#include "consensus/byzantine/planted.h"
#include "consensus/byzantine/simplex.h"

namespace ringroad::byzantine {

void Simplex::on_certificate(const std::vector<Signed>& votes) {
  const Statement& statement = votes.back().statement;
  const Item item = encode(Votes{votes});
  next_.records.push_back(item);
  pass_on(item);
  const bool is_new_skip = statement.kind == Kind::kSkip && !skipped_.contains(statement.last());
  remember(votes, item);
  if (statement.kind == Kind::kNotarize &&
      (statement.slot >= slot_ || planted(Bug::kLateVoteWithoutRule))) {
    vote({.kind = Kind::kFinalize, .slot = statement.slot, .digest = statement.digest});
  }
  if (statement.kind == Kind::kFinalize) drop_finalized();
  if (is_new_skip) blame(statement.last());
  enter_slot();
}

// The last vote of a skip certificate has the latest first slot.
void Simplex::remember(const std::vector<Signed>& votes, Item item) {
  const Statement& statement = votes.back().statement;
  Certificate certificate{statement.block(), std::move(item)};
  if (statement.kind == Kind::kNotarize) {
    notarized_[statement.slot] = std::move(certificate);
  } else if (statement.kind == Kind::kSkip) {
    Certificate& known = skipped_[statement.last()];
    if (known.item == nullptr || statement.slot < known.id.slot) known = std::move(certificate);
  } else {
    Certificate& known = finalizations_[epoch_of(statement.slot)];
    if (statement.slot > known.id.slot) known = std::move(certificate);
  }
}

BlockId Simplex::finalized() const {
  const auto at = finalizations_.find(ledger_.epoch());
  const bool is_later = at != finalizations_.end() && at->second.id.slot > ledger_.tip.slot;
  return is_later ? at->second.id : ledger_.tip;
}

// After a restart there may be certificates of later epochs.
BlockId Simplex::highest_notarized() const {
  const BlockId last = finalized();
  const auto end = notarized_.lower_bound(base_of(ledger_.epoch() + 1));
  if (end == notarized_.begin() || std::prev(end)->first <= last.slot) return last;
  return std::prev(end)->second.id;
}

// A member is in the first slot behind the highest notarized one that is not skipped.
void Simplex::enter_slot() {
  Slot slot = after(highest_notarized().slot);
  while (are_skipped(slot, after(slot))) slot = after(window_end(slot));
  if (slot == slot_) return;
  // Of slots that are long gone, only blocks stay that are known to matter.
  const auto long_before = [this](Slot one) {
    return open_.lower_bound({Slot{one.value - std::min(one.value, 4 * window_slots_ + 64)}});
  };
  for (auto at = long_before(std::min(slot_, slot)), end = long_before(slot); at != end;) {
    const bool matters = at->second->kept_in != 0 || at->second->is_notarized;
    at = matters ? std::next(at) : open_.erase(at);
  }
  slot_ = slot;
  entered_at_ = now_;
  waits_since_ = kNever;
  has_bad_block_ = false;
}

}  // namespace ringroad::byzantine

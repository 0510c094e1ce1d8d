// How the members change. One member must not decide that, so a change needs the signed wishes of
// f+1 voters. The block that has them is the last one with commands. When it is finalized, the new
// members begin the next epoch on it.
#include "consensus/byzantine/simplex.h"

namespace ringroad::byzantine {
namespace {

// Time for an operator to get to the next node.
constexpr Nanos kWishLasts = seconds(600);
// A wish is repeated once a timeout.
constexpr std::int64_t kTimeoutsUntilWishEnds = 8;

}  // namespace

void Simplex::wish(const Change& change) {
  RR_CHECK(is_voter() && members().allows(change));
  Peer& self = peers_[config_.id];
  self.wish = Wish{change, sign(wish_for(change, ledger_.epoch(), signer_))};
  self.wish_ends_at = now_ + kWishLasts;
  send(members().voters, encode(*self.wish));
  has_news_ = true;
}

void Simplex::on_wish(NodeId from, const Wish& wish, Bytes item) {
  if (from != wish.wish.signer || !members().voters.contains(from) ||
      !members().allows(wish.change) ||
      wish.wish.statement != wish_for(wish.change, ledger_.epoch(), signer_)) {
    return;
  }
  const std::optional<Wish>& known = peers_[from].wish;
  if (known && known->wish == wish.wish) return take_wish(wish);
  check(from, {wish.wish}, copy_of(item));
}

void Simplex::take_wish(const Wish& wish) {
  Peer& peer = peers_[wish.wish.signer];
  peer.wish = wish;
  peer.wish_ends_at = now_ + base_timeout_ * kTimeoutsUntilWishEnds;
}

std::optional<Change> Simplex::wish_of(NodeId id) const {
  const auto at = peers_.find(id);
  if (at == peers_.end() || now_ >= at->second.wish_ends_at) return std::nullopt;
  const std::optional<Wish>& wish = at->second.wish;
  return wish ? std::optional(wish->change) : std::nullopt;
}

NodeSet Simplex::wishers(const Change& change) const {
  NodeSet wishers;
  for (const NodeId id : members().voters) {
    if (wish_of(id) == change) wishers.insert(id);
  }
  return wishers;
}

std::optional<PublicKey> Simplex::key_of(NodeId id) const {
  if (members().all().contains(id)) return members().keys[id.value];
  return heard().contains(id) && peers_.contains(id) ? peers_.at(id).key : std::nullopt;
}

// A node that joins trusts f+1 of its founders, with the f of their number. One of these is honest
// only if they all still vote, and f has not grown.
bool Simplex::has_outdated_founding(NodeId id) const {
  const auto at = peers_.find(id);
  if (at == peers_.end() || members().all().contains(id)) return false;
  const std::optional<Founders>& told = at->second.founders;
  return told && (liars_of(told->voters.count()) < members().liars() ||
                  !(told->voters - members().voters - NodeSet{id}).empty() ||
                  told->keys != founders_of(told->voters, members(), id, signer_).keys);
}

// Those who wish for a change send empty batches, so that slots pass until a leader makes it.
bool Simplex::pushes_change() const {
  const std::optional<Change> change = wish_of(config_.id);
  return change && wishers(*change).count() > members().liars();
}

void Simplex::add_change(Header& header) const {
  for (const NodeId id : members().voters) {
    const std::optional<Change> change = wish_of(id);
    if (!change || wishers(*change).count() <= members().liars()) continue;
    header.change = *change;
    for (const NodeId wisher : wishers(*change)) {
      const std::optional<Wish>& wish = peers_.at(wisher).wish;
      if (wish && header.wishes.size() <= members().liars()) header.wishes.push_back(wish->wish);
    }
    return;
  }
}

// The signatures were checked before the header was taken.
bool Simplex::is_wished(const Header& header) const {
  const Statement statement = wish_for(header.change, ledger_.epoch(), signer_);
  NodeSet signers;
  for (const Signed& wish : header.wishes) {
    if (wish.statement == statement) signers.insert(wish.signer);
  }
  return members().allows(header.change) &&
         (signers & members().voters).count() > members().liars();
}

}  // namespace ringroad::byzantine

#include "tests/sim/byzantine/saboteur.h"

#include <algorithm>
#include <utility>

#include "tests/sim/byzantine/fake_signer.h"

namespace ringroad::byzantine::twins {

std::uint64_t Saboteur::slots_done(Slot slot) const {
  return (number_of(slot) - 1) % scenario_.window_slots;
}

bool Saboteur::leads(Slot slot) const {
  return (number_of(slot) - 1) / scenario_.window_slots % scenario_.voters.count() + 1 == id_.value;
}

// The core's votes and blocks of that slot do not leave.
bool Saboteur::is_mute(Slot slot) const {
  return leads(slot) ? slots_done(slot) >= plan_.blocks_max : plan_.voting != Plan::Voting::kAlways;
}

std::vector<Outgoing> Saboteur::act(Simplex& core, Nanos now) {
  now_ = now;
  const Slot slot = core.slot();
  const Nanos interval = leads(slot) ? plan_.block_interval : plan_.batch_interval;
  const bool hurries = leads(slot) && slots_done(slot) < plan_.quick_blocks && slot != wrote_in_;
  if ((hurries || now - wrote_at_ >= interval) && core.has_room()) {
    core.propose(std::array<std::byte, 1>{});
    wrote_at_ = now;
    wrote_in_ = slot;
  }
  std::vector<Outgoing> messages;
  const auto tell = [&](const Statement& statement) {
    messages.push_back({NodeSet{~std::uint64_t{0}},
                        encode(Votes{{sim::fake_signed(core.cluster(), statement, id_)}})});
  };
  const bool skips = leads(slot) ? is_mute(slot) : plan_.voting == Plan::Voting::kSkips;
  if (skips && slot > skipped_until_) {
    skipped_until_ = Slot{slot.value - slots_done(slot) + scenario_.window_slots - 1};
    tell({.kind = Kind::kSkip, .slot = slot, .extent = skipped_until_.value});
  }
  if (plan_.vouches_falsely && now - vouched_at_ >= scenario_.timeout) {
    vouched_at_ = now;
    tell({.kind = Kind::kCheckpoint, .slot = base_of(core.ledger().epoch() + 2)});
  }
  if (std::exchange(is_hoard_due_, false)) messages.push_back({scenario_.voters, hoarded_});
  std::erase_if(held_, [&](const Held& held) {
    if (held.due <= now) messages.push_back(held.message);
    return held.due <= now;
  });
  return messages;
}

bool Saboteur::admits(Simplex& core, const Item& item, Nanos age) {
  schedule_batches(item, now_);
  if (type_of(*item) != ItemType::kBatch) return true;
  if (hoarded_ == nullptr && plan_.hoards_for > Nanos{}) hoarded_ = item;
  // The core needs batches only to follow another leader that makes blocks.
  const bool follows = !leads(core.slot()) && slots_done(core.slot()) > 0;
  if (item != hoarded_) {
    const bool is_read = follows || age >= plan_.ignores_batches_for;
    if (is_read && plan_.pads_blocks && leads(core.slot()) && core.has_room()) {
      core.propose(std::array<std::byte, 1>{});
    }
    return is_read;
  }
  is_hoard_due_ = is_hoard_due_ || age >= plan_.hoards_for;
  return age >= plan_.hoards_for;
}

std::vector<Outgoing> Saboteur::redirect(const Simplex& core, const Outgoing& message) {
  schedule_batches(message.item, now_ + plan_.header_delay);
  std::vector<Outgoing> messages = filter(core, message);
  for (Outgoing& one : messages) {
    const NodeSet late = (one.to & plan_.delayed) - NodeSet{core.leader()};
    const Nanos due = due_of(one.item);
    if (late.empty() || due == now_) continue;
    held_.push_back({{late, one.item}, due});
    one.to = one.to - late;
  }
  return messages;
}

Nanos Saboteur::due_of(const Item& item) const {
  if (type_of(*item) == ItemType::kHeader) return now_ + plan_.header_delay;
  if (type_of(*item) == ItemType::kVotes) return now_ + plan_.vote_delay;
  const auto body = decode<BatchBody>(*item);
  if (!body || plan_.batch_delay == Nanos{}) return now_;
  return body->origin == id_ && body->number > named_ ? kNever : now_ + plan_.batch_delay;
}

// If the item is a header, the held batches that it names get their time.
void Saboteur::schedule_batches(const Item& item, Nanos header_at) {
  const auto header = decode<Header>(*item);
  if (!header) return;
  for (const BatchId& id : header->batches) {
    if (id.origin == id_) named_ = std::max(named_, id.number);
  }
  for (Held& held : held_) {
    if (held.due == kNever && due_of(held.message.item) != kNever) {
      held.due = header_at + plan_.batch_delay;
    }
  }
}

std::vector<Outgoing> Saboteur::filter(const Simplex& core, Outgoing message) const {
  if (plan_.is_silent) return {};
  if (auto status = decode<Status>(*message.item)) {
    status->reluctance = 0;
    return {{message.to, encode(*status)}};
  }
  message.to = message.to - plan_.excluded;
  if (const auto body = decode<BatchBody>(*message.item); body && body->origin == id_) {
    return spread(core, message, *body);
  }
  if (const auto header = decode<Header>(*message.item); header && is_mute(header->slot)) return {};
  const auto is_muted = [this](const Signed& vote) {
    return vote.signer == id_ && is_mute(vote.statement.slot);
  };
  const auto votes = decode<Votes>(*message.item);
  if (votes && std::ranges::any_of(votes->votes, is_muted)) return {};
  return {message};
}

std::vector<Outgoing> Saboteur::spread(const Simplex& core, const Outgoing& message,
                                       BatchBody body) const {
  using enum Plan::Batches;
  const NodeSet leader{core.leader()}, followers = scenario_.voters - leader - NodeSet{id_};
  if (plan_.batches == kToAll || leads(core.slot())) return {message};
  if (plan_.batches == kToOneFollower) {
    return {{message.to & NodeSet{*followers.begin()}, message.item}};
  }
  if (plan_.batches == kToLeader) return {{message.to & leader, message.item}};
  sim::FakeSigner signer(id_);
  body.elapsed = kTick;
  const Statement other = Batch::of(encode(body), signer)->statement();
  body.signature = sim::fake_signed(core.cluster(), other, id_).signature;
  return {{message.to & leader, message.item}, {message.to & followers, encode(body)}};
}

}  // namespace ringroad::byzantine::twins

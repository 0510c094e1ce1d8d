// The renewals of a member's agents share entries, so that idle agents do not fill the log. A
// renewal waits until kRenewalDelayMax after the member's previous such entry, and less for a short
// lease. Other renewals do not wait, since a program may make many, one after the other.
//
// The leader tells a follower which of its renewals of leases and sessions it has applied. The
// follower answers them at once, because it may need longer than a lease to reach those entries.
//
// A confirmation is the result of a committed entry, which is the same on all nodes. It names the
// request as the entry's envelope does, so it cannot answer a later renewal. Without one, the
// follower answers when it applies the entry.
#include <algorithm>

#include "consensus/machine/renewal_item.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {

namespace {

// An item of PeerMessage::Type::kRenewed.
struct Renewed {
  static constexpr std::size_t kBytes = 28;

  std::uint32_t life = 0;
  RequestSlot slot;
  machine::Revision revision;
  std::uint64_t time_to_live_ns = 0;
};

template <typename C, Coded<Renewed> R>
void code(C& c, R& r) {
  c.number(r.life);
  c.number(r.slot.index);
  c.number(r.slot.generation);
  code_id(c, r.revision);
  c.number(r.time_to_live_ns);
}

// Such a message fits a small buffer, and entries may hold all large ones.
constexpr std::size_t kRenewedBytesMax = 14 * Renewed::kBytes;

// A renewal waits for this part of its lease's time at most.
constexpr std::int64_t kDelaysInLease = 32;

}  // namespace

// ---- shared entries ----

void RaftReplica::share_renewals() {
  if (machine_->level() < level_of(machine::Kind::kKeepLeases) || !may_propose()) return;
  auto& [waiting, proposed_at, due_at] = shared_renewals_;
  std::erase_if(to_renew_, [&](RequestSlot slot) {
    const Request* const request = requests_.find(slot);
    if (request == nullptr || request->kind != machine::Kind::kKeepLease ||
        request->share != Share::kAgents) {
      return false;
    }
    const machine::Request renewal = request->decoded();
    const machine::Lease* const lease = machine_->state().registry.leases().find(renewal.lease);
    if (lease == nullptr || renewal.session != machine::kNoClient) return false;
    const Nanos delay = std::min(machine::kRenewalDelayMax, lease->time_to_live / kDelaysInLease);
    due_at = std::min(due_at, proposed_at + delay);
    waiting.push_back(slot);
    return true;
  });
  if (now_ < due_at) return;
  std::erase_if(waiting, [this](RequestSlot slot) { return requests_.find(slot) == nullptr; });
  const std::size_t most =
      std::clamp<std::size_t>(config_.message_bytes_max / 64, 1, machine::kRenewalsMax);
  for (std::span rest(waiting); !rest.empty();) {
    const auto part = rest.first(std::min(rest.size(), most));
    // propose_from() tells each request why it is refused.
    if (!propose_renewals(part)) to_renew_.append_range(part);
    rest = rest.subspan(part.size());
  }
  waiting.clear();
  proposed_at = now_;
  due_at = kNever;
}

bool RaftReplica::propose_renewals(std::span<const RequestSlot> slots) {
  std::vector<std::byte> renewals;
  for (const RequestSlot slot : slots) {
    machine::append_item(machine::RenewalItem{requests_.at(slot).decoded().lease, token_of(slot)},
                         renewals);
  }
  const auto bytes = own_entry({.kind = machine::Kind::kKeepLeases, .value = renewals});
  write_envelope({.node = self(), .life = life_, .slot = {}},
                 std::span(own_entry_).first<kEnvelopeBytes>());
  const raft::Entry entry{.data = bytes.data(),
                          .size_bytes = static_cast<std::uint32_t>(bytes.size())};
  if (is_log_full() || propose({&entry, 1}) != raft::StepResult::kOk) return false;
  for (const RequestSlot slot : slots) mark_proposed(requests_.at(slot));
  counts_.proposals_sent += slots.size();
  return true;
}

// Right after the entry was applied, so the leases that exist are those that it has renewed.
void RaftReplica::note_shared_renewals(const Envelope& envelope, machine::Bytes renewals) {
  const bool is_own = envelope.node == self() && envelope.life == life_;
  if (!is_own && (leader_ != self() || envelope.node == self())) return;
  machine::for_each_item<machine::RenewalItem>(renewals, [&](const machine::RenewalItem& one) {
    const machine::Lease* const lease = machine_->state().registry.leases().find(one.lease);
    const machine::Answer result{
        .status = lease != nullptr ? machine::Status::kOk : machine::Status::kLeaseUnknown,
        .revision = machine_->revision(),
        .value = lease != nullptr ? static_cast<std::uint64_t>(lease->time_to_live.count) : 0};
    const RequestSlot slot = slot_of(one.request);
    if (is_own && requests_.find(slot) != nullptr) answer(slot, RegistryOutcome::kDone, result);
    if (!is_own && lease != nullptr) {
      machine::append_item(Renewed{envelope.life, slot, result.revision, result.value},
                           to_confirm_[envelope.node]);
    }
    return true;
  });
}

// ---- confirmations ----

void RaftReplica::note_renewal(const raft::Entry& entry, const machine::Answer& result) {
  const auto bytes = entry.payload();
  if (const auto shared = request_of_kind(entry, machine::Kind::kKeepLeases)) {
    const auto envelope = read_envelope(bytes);
    if (result.status == machine::Status::kOk && envelope && raft::is_node(envelope->node))
      note_shared_renewals(*envelope, shared->value);
    return;
  }
  if (leader_ != self() || result.status != machine::Status::kOk || result.repeated ||
      bytes.size() < kEnvelopeBytes + 2 ||
      !is_renewal(static_cast<machine::Kind>(bytes[kEnvelopeBytes + 1]))) {
    return;
  }
  const auto envelope = read_envelope(bytes);
  if (!envelope || !raft::is_node(envelope->node) || envelope->node == self()) return;
  machine::append_item(Renewed{.life = envelope->life,
                               .slot = envelope->slot,
                               .revision = result.revision,
                               .time_to_live_ns = result.value},
                       to_confirm_[envelope->node]);
}

void RaftReplica::confirm_renewals() {
  for (const auto& [node, items] : to_confirm_) {
    if (!outbox_.is_connected(node)) continue;
    for (machine::Bytes rest = items; !rest.empty();) {
      const machine::Bytes part = rest.first(std::min(rest.size(), kRenewedBytesMax));
      send_to_keeper(node, {.type = stream::PeerMessage::Type::kRenewed, .items = part});
      rest = rest.subspan(part.size());
    }
  }
  to_confirm_.clear();
}

void RaftReplica::on_renewed(machine::Bytes items) {
  machine::for_each_item<Renewed>(items, [this](const Renewed& one) {
    const Request* const request = one.life == life_ ? requests_.find(one.slot) : nullptr;
    if (request != nullptr && is_renewal(request->kind) && request->was_proposed) {
      answer(one.slot, RegistryOutcome::kDone,
             {.revision = one.revision, .value = one.time_to_live_ns});
    }
    return true;
  });
}

}  // namespace ringroad::consensus

// The leader tells a follower which of its renewals of leases and sessions it has applied. The
// follower answers them at once, because it may need longer than a lease to reach those entries.
//
// A confirmation is the result of a committed entry, which is the same on all nodes. It names the
// request as the entry's envelope does, so it cannot answer a later renewal. Without one, the
// follower answers when it applies the entry.
#include <algorithm>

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

}  // namespace

void RaftReplica::note_renewal(const raft::Entry& entry, const machine::Answer& result) {
  const auto bytes = entry.payload();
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

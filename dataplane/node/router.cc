#include "dataplane/node/router.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace ringroad {

using flow::SendLedger;

Router::Router(Delivery& delivery, Links& links, TableMemory* memory)
    : delivery_(delivery), links_(links), ledger_(*this, memory) {
  own_notes_.reserve(flow::kLinkFlowsMax + kPriorities);  // at start
  on_offer(delivery.self(), true);
  pass_records();
}

[[gnu::hot]] std::uint32_t Router::send(std::span<const OutboundMessage> messages,
                                        std::uint32_t length_max, SendResult& refusal) {
  const OutboundMessage& first = messages.front();
  const bool is_own = first.to == delivery_.self();
  // Consensus and control have buffers of their own.
  const bool needs_credit =
      first.priority.value != 0 && !(is_own && first.type == kRegistryRequest);
  return needs_credit ? ledger_.send(messages, length_max, refusal)
                      : carry(messages.first(1), refusal);
}

[[gnu::hot]] std::size_t Router::deliver_local(std::uint16_t owner, const InboundBurst& burst) {
  const flow::FlowKey key{burst.from, burst.priority, burst.type};
  const SendLedger::Credit credit = ledger_.credit_of(owner, key);
  Amount cost = flow::cost_within(credit.left, credit.block_max, burst);
  if (cost.messages == 0) return 0;
  cost = delivery_.send_burst(burst, cost);
  ledger_.use(key, credit, cost);
  return cost.messages;
}

std::uint32_t Router::carry(std::span<const OutboundMessage> messages, SendResult& refusal) {
  if (messages.front().to != delivery_.self()) [[likely]]
    return links_.offer(messages, refusal);
  std::uint32_t accepted = 0;
  for (const OutboundMessage& message : messages) {
    if (message.marks == kMarkNote) {
      const std::span<const std::byte> payload{message.payload, message.length};
      on_note({message.to, message.type, message.priority, message.length, {&payload, 1}});
      own_notes_.push_back(message);  // has room
    } else if (refusal = delivery_.send(message); refusal != SendResult::kAccepted) {
      break;
    }
    ++accepted;
  }
  return accepted;
}

[[gnu::hot]] std::uint32_t Router::poll() {
  // For a flow of this node: its note, and then the messages that the answer allows.
  constexpr int kRoundsMax = 2;
  std::uint32_t work = 0;
  for (int round = 0; round < kRoundsMax; ++round) {
    work += ledger_.poll();
    for (const OutboundMessage& note : own_notes_) ledger_.on_note_ended(note);
    own_notes_.clear();
    delivery_.ledger().poll();
    if (!pass_records()) break;
    ++work;
  }
  return work;
}

// Returns whether there were any for this node.
bool Router::pass_records() {
  const auto [nodes, urgent] = delivery_.ledger().take_changes();
  const NodeId self = delivery_.self();
  for (std::uint64_t left = nodes & ~flow::bit_of(self); left != 0; left &= left - 1) {
    const NodeId peer{static_cast<std::uint16_t>(std::countr_zero(left) + 1)};
    links_.note_credit(peer, (urgent & flow::bit_of(peer)) != 0);
  }
  if ((nodes & flow::bit_of(self)) == 0) return false;
  for (CreditRecord record; poll_credit(self, record);) on_credit(self, record, 0);
  return true;
}

void Router::on_link_state(NodeId peer, bool is_up) {
  delivery_.forget_peer(peer);
  ledger_.forget_peer(peer);
  if (is_up) ledger_.set_peer(peer, SendLedger::Peer::kUnknown);
}

void Router::on_offer(NodeId peer, bool has_credit) {
  ledger_.set_peer(peer, has_credit ? SendLedger::Peer::kGrants : SendLedger::Peer::kUnlimited);
  if (has_credit) delivery_.ledger().add_peer(peer);
}

void Router::on_note(const InboundMessage& message) {
  flow::Note note;
  if (message.length != sizeof note) return;
  message.copy_to(reinterpret_cast<std::byte*>(&note));
  delivery_.ledger().on_note({message.from, message.priority, message.type}, note);
}

}  // namespace ringroad

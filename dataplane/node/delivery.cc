#include "dataplane/node/delivery.h"

#include <utility>

#include "dataplane/base/check.h"

namespace ringroad {

void Delivery::attach(std::uint16_t index, Endpoint& endpoint) {
  RR_CHECK(index < kEndpointsMax && endpoints_[index] == nullptr);
  endpoints_[index] = &endpoint;
  inboxes_[index] = endpoint.inbox();
  attached_.add(index);
  const ProgramFacts* const facts = endpoint.facts();
  if (service_ != nullptr && facts != nullptr) service_->on_attached(index, *facts);
}

void Delivery::detach(std::uint16_t index) {
  RR_CHECK(index < kEndpointsMax && endpoints_[index] != nullptr);
  bindings_.unbind_all(index);
  local_[index].fill({});
  ledger_.update_routes();
  ledger_.forget_program(index);
  inboxes_[index] = nullptr;
  const auto forget = [index](auto& all) {
    for (Streams& streams : all) {
      for (Partial& partial : streams) partial.taken.remove(index);
    }
  };
  forget(from_peers_);
  forget(local_);
  endpoints_[index] = nullptr;
  attached_.remove(index);
  if (service_ != nullptr) service_->on_detached(index);
}

BindResult Delivery::bind(std::uint16_t index, MessageType type, BindMode mode) {
  const BindResult result = bindings_.bind(index, type, mode);
  if (result == BindResult::kBound) ledger_.update_routes();
  return result;
}

bool Delivery::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  const bool was_bound = bindings_.unbind(index, type, mode);
  if (was_bound) ledger_.update_routes();
  return was_bound;
}

void Delivery::attach_system(Endpoint& endpoint) {
  RR_CHECK(endpoints_[kSystemIndex] == nullptr);
  endpoints_[kSystemIndex] = &endpoint;
}

void Delivery::attach_consensus(Endpoint& endpoint, LocalService& service) {
  RR_CHECK(endpoints_[kConsensusIndex] == nullptr);
  endpoints_[kConsensusIndex] = &endpoint;
  service_ = &service;
}

// ---- between endpoints of this node ----

SendResult Delivery::send(const OutboundMessage& message) {
  if (message.priority.value >= kPriorities) return SendResult::kBadPriority;
  if (message.length > message_bytes_max_) return SendResult::kTooLarge;
  Partial& partial = local_[message.owner][message.priority.value];
  if (partial.token != message.token) partial = {.token = message.token};
  std::span<const std::byte> whole;
  std::span<const std::span<const std::byte>> pieces{&whole, 1};
  if (message.piece_count == 0) {
    whole = {message.payload, message.length};
  } else {
    pieces = {message.pieces, message.piece_count};
  }
  const InboundMessage inbound{.from = self_,
                               .type = message.type,
                               .priority = message.priority,
                               .length = message.length,
                               .pieces = pieces};
  const bool is_request = message.type == kRegistryRequest && service_ != nullptr;
  const DeliverResult result =
      is_request ? service_->on_request(message.owner, inbound) : deliver(inbound, partial);
  if (result == DeliverResult::kBusy) return SendResult::kQueueFull;
  ++statistics_.local;
  on_outcome(message,
             result == DeliverResult::kDelivered ? Outcome::kDelivered : Outcome::kNoReceiver);
  return SendResult::kAccepted;
}

// An endpoint sends no burst while an earlier message of that stream waits for some of its
// receivers, so no Partial describes any of these.
Amount Delivery::send_burst(const InboundBurst& burst, Amount cost) {
  const Amount delivered = deliver_burst(burst, cost);
  statistics_.local += delivered.messages;
  return delivered;
}

DeliverResult Delivery::answer(std::uint16_t owner, const InboundMessage& message) {
  RR_CHECK(owner < kEndpointsMax);
  Endpoint* endpoint = endpoints_[owner];
  if (endpoint == nullptr) return DeliverResult::kNoReceiver;
  const std::uint32_t block = block_bytes_of(message.length);
  if (!ledger_.has_spare(owner, {1, block}, block, true)) return DeliverResult::kBusy;
  return endpoint->on_message(message);
}

// ---- from peers ----

// Not while a receiver lacks an earlier message. The system's messages are few, and so are peers
// that send without credit: theirs go one by one.
[[gnu::hot]] std::size_t Delivery::on_messages(const InboundBurst& burst) {
  if (burst.priority.value == 0 || is_leaving_ || !ledger_.grants_to(burst.from) ||
      !from_peers_[burst.from.value][burst.priority.value].taken.is_empty()) {
    return 0;
  }
  return deliver_burst(burst, flow::cost_within(flow::kAnyCredit, kMessageBytesMaxLimit, burst))
      .messages;
}

// Only to a single receiver. `cost` is that of the messages to deliver, from the first on.
[[gnu::hot]] Amount Delivery::deliver_burst(const InboundBurst& burst, Amount cost) {
  const flow::FlowKey key{burst.from, burst.priority, burst.type};
  flow::ReceiveLedger::Flow* const open = ledger_.find(key);
  const std::uint16_t receiver = open == nullptr  ? receiver_of(burst.type)
                                 : open->is_whole ? open->only
                                                  : Receivers::kNone;
  if (receiver == Receivers::kNone) return {};
  const std::size_t delivered = endpoints_[receiver]->on_messages(burst.first(cost.messages));
  if (delivered != cost.messages) [[unlikely]] {
    cost = flow::cost_within(cost, kMessageBytesMaxLimit, burst.first(delivered));
  }
  statistics_.delivered += delivered;
  if (open != nullptr) [[likely]] {
    ledger_.on_used(*open, cost);
  } else {
    ledger_.on_used(key, cost, EndpointSet::of(receiver));
  }
  return cost;
}

[[gnu::hot]] DeliverResult Delivery::deliver(const InboundMessage& message, Partial& partial) {
  if (message.priority.value == 0) {
    const bool is_consensus = message.type == kConsensusMessage;
    Endpoint* system = endpoints_[is_consensus ? kConsensusIndex : kSystemIndex];
    return system == nullptr ? DeliverResult::kNoReceiver : system->on_message(message);
  }
  const flow::FlowKey key{message.from, message.priority, message.type};
  flow::ReceiveLedger::Flow* const open = ledger_.find(key);
  const bool has_credit = ledger_.grants_to(message.from);
  const EndpointSet bound =
      open != nullptr && open->is_whole ? open->active : receivers_of(message.type).all();
  EndpointSet receivers = open != nullptr ? open->active : bound;
  const DeliverResult result =
      has_credit || !partial.taken.is_empty() || finds_space(message, receivers)
          ? deliver_to(message, partial, receivers)
          : DeliverResult::kBusy;
  if (result == DeliverResult::kBusy) [[unlikely]] {
    ++statistics_.busy;
    return result;
  }
  ++(result == DeliverResult::kDelivered ? statistics_.delivered : statistics_.no_receiver);
  if (receivers != bound) [[unlikely]]
    note_missed(message.type, bound.without(receivers));
  const Amount cost{1, block_bytes_of(message.length)};
  if (open != nullptr) {
    ledger_.on_used(*open, cost);
  } else if (has_credit) {
    ledger_.on_used(key, cost, receivers);
  }
  return result;
}

// Delivered when one of them took it; busy until each has taken it or refused it for good. Only an
// endpoint without an inbox is ever busy.
[[gnu::always_inline]] inline DeliverResult Delivery::deliver_to(const InboundMessage& message,
                                                                 Partial& partial,
                                                                 const EndpointSet& receivers) {
  bool is_busy = false;
  receivers.without(partial.taken).for_each([&](std::size_t index) {
    const DeliverResult result = endpoints_[index]->on_message(message);
    is_busy = is_busy || result == DeliverResult::kBusy;
    if (result != DeliverResult::kBusy) partial.taken.add(index);
    partial.delivered = partial.delivered || result == DeliverResult::kDelivered;
  });
  if (is_busy) return DeliverResult::kBusy;
  partial.taken = {};
  return std::exchange(partial.delivered, false) ? DeliverResult::kDelivered
                                                 : DeliverResult::kNoReceiver;
}

// A peer of the previous release sends without credit. Its message waits in the link until its
// receivers have space that nobody was promised. A live one goes to those that have.
bool Delivery::finds_space(const InboundMessage& message, EndpointSet& receivers) {
  const std::uint32_t block = block_bytes_of(message.length);
  EndpointSet full;
  receivers.for_each([&](std::size_t index) {
    if (!ledger_.has_spare(index, {1, block}, block)) full.add(index);
  });
  if (full.is_empty()) return true;
  if (full == receivers || !bindings_.is_live(message.type)) return false;
  receivers = receivers.without(full);
  return true;
}

void Delivery::note_missed(MessageType type, const EndpointSet& skipped) {
  if (!bindings_.is_live(type)) return;
  statistics_.missed += skipped.size();
  skipped.for_each([this](std::size_t index) {
    if (inboxes_[index] != nullptr) inboxes_[index]->on_missed();
  });
}

bool Delivery::has_partial() const {
  for (const Streams& streams : from_peers_) {
    for (const Partial& partial : streams) {
      if (!partial.taken.is_empty()) return true;
    }
  }
  return false;
}

// ---- outcomes ----

// An endpoint may be detached while its link reports outcomes.
void Delivery::on_outcome(const OutboundMessage& message, Outcome outcome) {
  if (Endpoint* owner = endpoints_[message.owner]) {
    owner->on_outcome(message.to, message.token, outcome);
  }
}

}  // namespace ringroad

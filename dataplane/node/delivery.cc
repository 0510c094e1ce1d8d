#include "dataplane/node/delivery.h"

#include "dataplane/base/check.h"

namespace ringroad {
namespace {

// The id of a live type's subscribers, by the first of them.
std::uint16_t live_group_of(std::size_t first) {
  return static_cast<std::uint16_t>(kEndpointsMax + first);
}

constexpr DeliverResult returned_for(std::uint16_t receiver) {
  return static_cast<DeliverResult>(static_cast<std::uint16_t>(DeliverResult::kReturned) +
                                    receiver);
}

}  // namespace

void Delivery::attach(std::uint16_t index, Endpoint& endpoint) {
  RR_CHECK(index < kEndpointsMax && endpoints_[index] == nullptr);
  endpoints_[index] = &endpoint;
  attached_.add(index);
  const ProgramFacts* const facts = endpoint.facts();
  if (service_ != nullptr && facts != nullptr) service_->on_attached(index, *facts);
}

void Delivery::detach(std::uint16_t index) {
  RR_CHECK(index < kEndpointsMax && endpoints_[index] != nullptr);
  bindings_.unbind_all(index);
  local_[index].fill({});
  patience_.forget(index);
  turns_.forget_receiver(index);
  const auto forget = [index](auto& all) {
    for (Streams& streams : all) {
      for (Partial& partial : streams) partial.taken.remove(index);
    }
  };
  forget(from_peers_);
  forget(local_);
  endpoints_[index] = nullptr;
  attached_.remove(index);
  gates_.forget_receiver(live_group_of(index));
  ids_.update(bindings_, gates_, EndpointSet::of(index));
  if (service_ != nullptr) service_->on_detached(index);
}

BindResult Delivery::bind(std::uint16_t index, MessageType type, BindMode mode) {
  const BindResult result = bindings_.bind(index, type, mode);
  if (mode == BindMode::kShared && result == BindResult::kBound) ids_.update(bindings_, gates_);
  return result;
}

bool Delivery::unbind(std::uint16_t index, MessageType type, BindMode mode) {
  const bool was_bound = bindings_.unbind(index, type, mode);
  if (mode == BindMode::kShared && was_bound) ids_.update(bindings_, gates_);
  return was_bound;
}

std::uint16_t Delivery::receiver_of(MessageType type) const {
  const Receivers receivers = receivers_of(type);
  if (receivers.is_none()) return kNobody;
  const std::size_t first = receivers.is_one() ? receivers.one() : receivers.all().first();
  if (!receivers.is_one() && bindings_.is_live(type)) return live_group_of(first);
  return static_cast<std::uint16_t>(ids_.is_shared(first) ? 2 * kEndpointsMax + ids_.of(first)
                                                          : first);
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
                               .pieces = pieces,
                               .owner = message.owner};
  const bool is_request = message.type == kRegistryRequest && service_ != nullptr;
  const DeliverResult result =
      is_request ? service_->on_request(message.owner, inbound) : deliver(inbound, partial);
  if (result == DeliverResult::kBusy) return SendResult::kQueueFull;
  ++statistics_.local;
  on_outcome(message,
             result == DeliverResult::kDelivered ? Outcome::kDelivered : Outcome::kNoReceiver);
  return SendResult::kAccepted;
}

// Only to a single receiver. An endpoint sends no burst while an earlier message of that stream
// waits for some of its receivers, so no Partial describes any of these. A burst does not name
// its sender, so it cannot take a turn.
std::size_t Delivery::send_burst(const InboundBurst& burst) {
  const Receivers receivers = receivers_of(burst.type);
  if (!receivers.is_one() || turns_.has_flows(receivers.one())) return 0;
  const std::size_t delivered = endpoints_[receivers.one()]->on_messages(burst);
  statistics_.local += delivered;
  statistics_.delivered += delivered;
  return delivered;
}

// A reply is never held back, but other flows leave room for one that was refused.
DeliverResult Delivery::answer(std::uint16_t owner, const InboundMessage& message) {
  RR_CHECK(owner < kEndpointsMax);
  Endpoint* endpoint = endpoints_[owner];
  if (endpoint == nullptr) return DeliverResult::kNoReceiver;
  const DeliverResult result = endpoint->on_message(message);
  const ReceiverTurns::Flow flow{self_, kConsensusIndex, message.priority};
  if (result == DeliverResult::kBusy) {
    turns_.on_refused(owner, flow, message.length, ReceiverTurns::Retry::kLater);
  } else if (turns_.has_flows(owner)) {
    turns_.on_taken(owner, flow, ReceiverTurns::cost_of(message.length));
  }
  return result;
}

// ---- from peers ----

// Only to a single receiver, and not while it lacks an earlier message. The system's messages are
// few: they go one by one.
std::size_t Delivery::on_messages(const InboundBurst& burst) {
  if (burst.priority.value == 0 || is_leaving_) return 0;
  const Receivers receivers = receivers_of(burst.type);
  const Partial& partial = from_peers_[burst.from.value][burst.priority.value];
  if (!receivers.is_one() || !partial.taken.is_empty()) return 0;
  const std::uint16_t receiver = receivers.one();
  const std::uint16_t id = ids_.of(receiver);
  if (!gates_.is_free(burst.from, burst.priority, id)) [[unlikely]]
    return 0;
  const std::size_t delivered = turns_.has_flows(receiver)
                                    ? offer_in_turn(burst, receiver)
                                    : endpoints_[receiver]->on_messages(burst);
  if (delivered != 0) gates_.on_taken(id);
  statistics_.delivered += delivered;
  return delivered;
}

[[gnu::hot]] DeliverResult Delivery::deliver(const InboundMessage& message, Partial& partial) {
  if (message.priority.value == 0) {
    const bool is_consensus = message.type == kConsensusMessage;
    Endpoint* system = endpoints_[is_consensus ? kConsensusIndex : kSystemIndex];
    return system == nullptr ? DeliverResult::kNoReceiver : system->on_message(message);
  }
  const Receivers receivers = receivers_of(message.type);
  DeliverResult result = DeliverResult::kNoReceiver;
  if (receivers.is_one() && partial.taken.is_empty()) [[likely]] {
    result = deliver_alone(message, receivers.one());
  } else if (!receivers.is_none() || !partial.taken.is_empty()) {
    result = deliver_shared(message, partial, receivers.all());
  }
  switch (result) {
    case DeliverResult::kDelivered:
      ++statistics_.delivered;
      break;
    case DeliverResult::kNoReceiver:
      ++statistics_.no_receiver;
      break;
    case DeliverResult::kBusy:
    default:  // returned
      ++statistics_.busy;
      break;
  }
  return result;
}

bool Delivery::is_only_receiver(std::uint16_t index) {
  if (only_receiver_of_ != bindings_.changes()) {
    only_receiver_of_ = bindings_.changes();
    only_receiver_ = bindings_.only_receiver();
  }
  return only_receiver_ == index;
}

DeliverResult Delivery::deliver_alone(const InboundMessage& message, std::uint16_t receiver) {
  const std::uint16_t id = ids_.of(receiver);
  if (!gates_.lets_in(message, id)) [[unlikely]]
    return returned_for(id);
  const DeliverResult result = turns_.has_flows(receiver)
                                   ? offer_in_turn(message, receiver)
                                   : endpoints_[receiver]->on_message(message);
  if (result != DeliverResult::kBusy) [[likely]] {
    gates_.on_taken(id);
    return result;
  }
  const bool is_returned = gates_.sends_back(message, id, is_only_receiver(receiver));
  note_refusal(message, receiver, is_returned);
  return is_returned ? returned_for(id) : result;
}

// Together they are one receiver: all have room, or none gets it. Delivered when one of them took
// it; busy until each has taken it or refused it for good.
DeliverResult Delivery::deliver_shared(const InboundMessage& message, Partial& partial,
                                       const EndpointSet& receivers) {
  if (partial.taken.is_empty()) {
    const bool is_live = bindings_.is_live(message.type);
    const std::size_t first = receivers.first();
    const std::uint16_t group = is_live ? live_group_of(first) : ids_.of(first);
    if (!gates_.lets_in(message, group)) return returned_for(group);
    const EndpointSet full = find_full(message, receivers);
    const EndpointSet skipped =
        is_live ? patience_.skip(receivers, full, gates_.now()) : EndpointSet{};
    // A subscriber keeps room for the flow's next message, also if it misses this one.
    skipped.for_each([&](std::size_t index) {
      turns_.on_refused(index, flow_of(message), message.length, ReceiverTurns::Retry::kLater);
    });
    if (!full.without(skipped).is_empty()) {
      const bool is_returned = gates_.sends_back(message, group, false);
      receivers.without(skipped).for_each([&](std::size_t index) {
        if (full.has(index)) {
          note_refusal(message, index, is_returned);
        } else if (turns_.has_flows(index)) {  // it keeps its room until the others have some
          turns_.on_refused(index, flow_of(message), message.length, ReceiverTurns::Retry::kLater);
        }
      });
      return is_returned ? returned_for(group) : DeliverResult::kBusy;
    }
    gates_.on_taken(group);
    partial.taken = skipped;
    if (!skipped.is_empty()) statistics_.missed += skipped.size();
  }
  receivers.without(partial.taken).for_each([&](std::size_t index) {
    const DeliverResult result = endpoints_[index]->on_message(message);
    if (result == DeliverResult::kBusy) return;
    if (turns_.has_flows(index)) [[unlikely]]
      turns_.on_taken(index, flow_of(message), ReceiverTurns::cost_of(message.length));
    partial.taken.add(index);
    partial.delivered |= result == DeliverResult::kDelivered;
  });
  if (!receivers.without(partial.taken).is_empty()) return DeliverResult::kBusy;
  const bool delivered = partial.delivered;
  partial.taken = {};
  partial.delivered = false;
  return delivered ? DeliverResult::kDelivered : DeliverResult::kNoReceiver;
}

bool Delivery::has_partial() const {
  for (const Streams& streams : from_peers_) {
    for (const Partial& partial : streams) {
      if (!partial.taken.is_empty()) return true;
    }
  }
  return false;
}

// ---- turns at a program that has had no room ----

ReceiverTurns::Flow Delivery::flow_of(const InboundMessage& message) const {
  const bool names_sender = message.from == self_ || (message.marks & kMarkInLine) != 0;
  return {message.from, names_sender ? message.owner : ReceiverTurns::Flow::kWholeNode,
          message.priority};
}

std::size_t Delivery::offer_in_turn(const InboundBurst& burst, std::uint16_t receiver) {
  Endpoint& endpoint = *endpoints_[receiver];
  const ReceiverTurns::Flow flow{.node = burst.from, .priority = burst.priority};
  if (!turns_.admits(receiver, endpoint, flow)) return 0;
  const std::size_t delivered = endpoint.on_messages(burst);
  std::uint64_t cost = 0;
  for (std::size_t i = 0; i < delivered; ++i) cost += ReceiverTurns::cost_of(burst.length(i));
  if (delivered != 0) turns_.on_taken(receiver, flow, cost);
  return delivered;
}

DeliverResult Delivery::offer_in_turn(const InboundMessage& message, std::uint16_t receiver) {
  Endpoint& endpoint = *endpoints_[receiver];
  const ReceiverTurns::Flow flow = flow_of(message);
  if (!turns_.admits(receiver, endpoint, flow)) return DeliverResult::kBusy;
  const DeliverResult result = endpoint.on_message(message);
  if (result != DeliverResult::kBusy) {
    turns_.on_taken(receiver, flow, ReceiverTurns::cost_of(message.length));
  }
  return result;
}

void Delivery::note_refusal(const InboundMessage& message, std::size_t receiver, bool is_returned) {
  using Retry = ReceiverTurns::Retry;
  const ReceiverTurns::Flow flow = flow_of(message);
  // The message will come again in its sender's line, which is another flow.
  if (is_returned && flow.sender == ReceiverTurns::Flow::kWholeNode) {
    return turns_.forget(receiver, flow);
  }
  turns_.on_refused(receiver, flow, message.length, is_returned ? Retry::kLater : Retry::kNextPass);
}

// The receivers that have no room for the message, or keep it for other flows.
EndpointSet Delivery::find_full(const InboundMessage& message, const EndpointSet& receivers) {
  EndpointSet full;
  receivers.for_each([&](std::size_t index) {
    Endpoint& endpoint = *endpoints_[index];
    const bool is_held_back =
        turns_.has_flows(index) && !turns_.admits(index, endpoint, flow_of(message));
    if (is_held_back || !endpoint.has_room(message.length)) full.add(index);
  });
  return full;
}

// ---- outcomes ----

// An endpoint may be detached while its link reports outcomes.
void Delivery::on_outcome(const OutboundMessage& message, Outcome outcome) {
  if (Endpoint* owner = endpoints_[message.owner]) {
    owner->on_outcome(message.to, message.token, outcome);
  }
}

}  // namespace ringroad

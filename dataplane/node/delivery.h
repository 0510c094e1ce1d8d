// Delivers arriving messages and outcomes to the endpoints of a node, by the types that these are
// bound to. Also delivers messages between them. Pure.
//
// Owned by the io lcore of its node; nothing is allocated after construction.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/limits.h"
#include "dataplane/core/endpoint.h"
#include "dataplane/core/local_service.h"
#include "dataplane/core/receiver_gates.h"
#include "dataplane/node/bindings.h"
#include "dataplane/node/live_patience.h"
#include "dataplane/node/receiver_ids.h"
#include "dataplane/node/receiver_turns.h"

namespace ringroad {

struct DeliveryStatistics {
  std::uint64_t delivered = 0, no_receiver = 0, busy = 0;
  std::uint64_t local = 0;   // between endpoints of this node
  std::uint64_t missed = 0;  // live messages, once for each subscriber that was skipped
};

class Delivery {
 public:
  // Indices of endpoints, behind those of programs.
  static constexpr std::uint16_t kSystemIndex = kEndpointsMax;
  static constexpr std::uint16_t kConsensusIndex = kEndpointsMax + 1;
  // At priority 0 this type goes to consensus, and all others to the system's endpoint: 1 and 2 are
  // echoes (host/control_protocol.h).
  static constexpr MessageType kConsensusMessage{3};

  Delivery(NodeId self, std::uint32_t message_bytes_max)
      : self_(self), message_bytes_max_(message_bytes_max) {}

  // Programs: `index` is below kEndpointsMax. The caller ends the endpoint's messages to peers
  // before detach().
  void attach(std::uint16_t index, Endpoint& endpoint);
  void detach(std::uint16_t index);
  void attach_system(Endpoint& endpoint);
  void attach_consensus(Endpoint& endpoint, LocalService& service);
  LocalService* service() const { return service_; }
  const EndpointSet& attached() const { return attached_; }  // programs
  Endpoint* system() const { return endpoints_[kSystemIndex]; }
  template <typename Visit>
  void for_each_endpoint(Visit&& visit) {
    attached_.for_each([&](std::size_t index) { visit(*endpoints_[index]); });
    if (Endpoint* system = endpoints_[kSystemIndex]) visit(*system);
    if (Endpoint* consensus = endpoints_[kConsensusIndex]) visit(*consensus);
  }

  [[nodiscard]] BindResult bind(std::uint16_t index, MessageType type, BindMode mode);
  bool unbind(std::uint16_t index, MessageType type, BindMode mode);

  // Names the line in which this node's messages of that type wait. It is below kEndpointsMax only
  // if one program gets them and shares no type: then it is that program's index.
  static constexpr std::uint16_t kNobody = 0xffff;
  std::uint16_t receiver_of(MessageType type) const;

  // A message of an endpoint to this node. Delivers it and reports its outcome before it returns. A
  // busy receiver refuses it as a full queue would (kQueueFull).
  [[nodiscard]] SendResult send(const OutboundMessage& message);
  // As Sender::deliver_local().
  [[nodiscard]] std::size_t send_burst(const InboundBurst& burst);
  // A reply of the local service to a program. kNoReceiver: the program is gone.
  [[nodiscard]] DeliverResult answer(std::uint16_t owner, const InboundMessage& message);

  // Once a pass, before any message. And when to look again at one that waits for its program.
  void begin_pass(Nanos now) {
    gates_.begin_pass(now);
    turns_.begin_pass(now);
  }
  Nanos next_deadline() const {
    return std::min(
        {gates_.next_deadline(), turns_.next_deadline(), patience_.next_deadline(gates_.now())});
  }

  // Messages of peers, as LinkSink hands them over.
  [[nodiscard]] DeliverResult on_message(const InboundMessage& message) {
    Partial& partial = from_peers_[message.from.value][message.priority.value];
    if (is_leaving_ && message.priority.value != 0 && partial.taken.is_empty()) [[unlikely]]
      return DeliverResult::kBusy;
    return deliver(message, partial);
  }
  [[nodiscard]] std::size_t on_messages(const InboundBurst& burst);
  // The link's session has ended, and with it all messages that some receivers still lack.
  void forget_peer(NodeId peer) {
    from_peers_[peer.value].fill({});
    gates_.forget_peer(peer);
    turns_.forget_peer(peer);
  }

  // From now on, messages of peers wait undelivered, those of priority 0 aside. What some of its
  // receivers have taken still goes to the others.
  void leave() { is_leaving_ = true; }
  // Whether some receivers have taken a message of a peer, and others not.
  bool has_partial() const;

  void on_outcome(const OutboundMessage& message, Outcome outcome);
  // The outcome of several messages of one endpoint.
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) {
    if (Endpoint* endpoint = endpoints_[messages.front().owner]) {
      endpoint->on_outcomes(messages, outcome);
    }
  }

  const DeliveryStatistics& statistics() const { return statistics_; }

 private:
  // Which of several shared receivers have taken, or refused for good, the message at the head of a
  // stream. The stream offers that message again until all have.
  struct Partial {
    EndpointSet taken;
    bool delivered = false;   // to at least one of them
    std::uint64_t token = 0;  // local streams: the message that `taken` describes
  };
  using Streams = std::array<Partial, kPriorities>;

  // The endpoints a message of that type goes to.
  Receivers receivers_of(MessageType type) const {
    return is_service_type(type) ? Receivers{} : bindings_.find(type);
  }
  DeliverResult deliver(const InboundMessage& message, Partial& partial);
  bool is_only_receiver(std::uint16_t index);
  DeliverResult deliver_alone(const InboundMessage& message, std::uint16_t receiver);
  ReceiverTurns::Flow flow_of(const InboundMessage& message) const;
  std::size_t offer_in_turn(const InboundBurst& burst, std::uint16_t receiver);
  DeliverResult offer_in_turn(const InboundMessage& message, std::uint16_t receiver);
  void note_refusal(const InboundMessage& message, std::size_t receiver, bool is_returned);
  EndpointSet find_full(const InboundMessage& message, const EndpointSet& receivers);
  DeliverResult deliver_shared(const InboundMessage& message, Partial& partial,
                               const EndpointSet& receivers);

  const NodeId self_;
  const std::uint32_t message_bytes_max_;
  Bindings bindings_;
  ReceiverGates gates_;
  ReceiverTurns turns_;
  ReceiverIds ids_;
  LivePatience patience_;
  std::uint16_t only_receiver_ = kNobody;  // as of so many changes of the bindings
  std::uint64_t only_receiver_of_ = 0;
  std::array<Endpoint*, kEndpointsMax + 2> endpoints_{};
  EndpointSet attached_;  // programs
  bool is_leaving_ = false;
  LocalService* service_ = nullptr;
  std::array<Streams, kNodesMax + 1> from_peers_{};
  std::array<Streams, kEndpointsMax + 2> local_{};  // by sender
  DeliveryStatistics statistics_;
};

}  // namespace ringroad

// Delivers arriving messages and outcomes to the endpoints of a node, by the types that these are
// bound to. Also delivers messages between them. It keeps the account of their credit. Pure.
//
// Owned by the io lcore of its node; nothing is allocated after construction.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/limits.h"
#include "dataplane/core/endpoint.h"
#include "dataplane/core/local_service.h"
#include "dataplane/flow/receive_ledger.h"
#include "dataplane/node/bindings.h"

namespace ringroad {

struct DeliveryStatistics {
  std::uint64_t delivered = 0, no_receiver = 0, busy = 0;
  std::uint64_t local = 0;   // between endpoints of this node
  std::uint64_t missed = 0;  // live messages, once for each subscriber that was skipped
};

class Delivery final : flow::ReceiveLedger::Node {
 public:
  // Indices of endpoints, behind those of programs.
  static constexpr std::uint16_t kSystemIndex = kEndpointsMax;
  static constexpr std::uint16_t kConsensusIndex = kEndpointsMax + 1;
  // At priority 0 this type goes to consensus, and all others to the system's endpoint: 1 and 2 are
  // echoes (host/control_protocol.h).
  static constexpr MessageType kConsensusMessage{3};

  // `memory` outlives it; null: the heap.
  Delivery(NodeId self, std::uint32_t message_bytes_max, TableMemory* memory = nullptr)
      : self_(self), message_bytes_max_(message_bytes_max), ledger_(*this, memory) {}

  NodeId self() const { return self_; }
  flow::ReceiveLedger& ledger() { return ledger_; }
  // The round trip to a peer, which should be renewed now and then.
  void set_round_trip(NodeId peer, Nanos time) { round_trips_[peer.value] = time; }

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

  // As Sender::receiver_of().
  std::uint16_t receiver_of(MessageType type) const { return receivers_of(type).one(); }

  // A message of an endpoint to this node. Delivers it and reports its outcome before it returns. A
  // busy receiver refuses it as a full queue would (kQueueFull).
  [[nodiscard]] SendResult send(const OutboundMessage& message);
  // As Sender::deliver_local(), for the first messages, which cost so much. Returns the cost of
  // those that were delivered.
  [[nodiscard]] Amount send_burst(const InboundBurst& burst, Amount cost);
  // A reply of the local service to a program. kNoReceiver: the program is gone.
  [[nodiscard]] DeliverResult answer(std::uint16_t owner, const InboundMessage& message);

  // Once a pass, before any message.
  void begin_pass(Nanos now) { ledger_.begin_pass(now); }
  Nanos next_deadline() const { return ledger_.next_deadline(); }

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
    ledger_.forget_peer(peer);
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

  void on_backlog(const Backlog& backlog) {
    if (Endpoint* endpoint = endpoints_[backlog.owner]) endpoint->on_backlog(backlog);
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
  DeliverResult deliver_to(const InboundMessage& message, Partial& partial,
                           const EndpointSet& receivers);
  bool finds_space(const InboundMessage& message, EndpointSet& receivers);
  void note_missed(MessageType type, const EndpointSet& skipped);
  Amount deliver_burst(const InboundBurst& burst, Amount cost);

  flow::ReceiveLedger::Route route_of(MessageType type) const override {
    return {receivers_of(type).all(), bindings_.is_live(type)};
  }
  Inbox* inbox_of(std::size_t program) const override { return inboxes_[program]; }
  Nanos round_trip(NodeId node) const override { return round_trips_[node.value]; }

  const NodeId self_;
  const std::uint32_t message_bytes_max_;
  Bindings bindings_;
  flow::ReceiveLedger ledger_;
  std::array<Nanos, kNodesMax + 1> round_trips_{};
  std::array<Inbox*, kEndpointsMax> inboxes_{};
  std::array<Endpoint*, kEndpointsMax + 2> endpoints_{};
  EndpointSet attached_;  // programs
  bool is_leaving_ = false;
  LocalService* service_ = nullptr;
  std::array<Streams, kNodesMax + 1> from_peers_{};
  std::array<Streams, kEndpointsMax + 2> local_{};  // by sender
  DeliveryStatistics statistics_;
};

}  // namespace ringroad

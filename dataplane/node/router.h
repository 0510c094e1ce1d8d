// Takes the messages of a node's endpoints to its links, or to its own Delivery, as credit allows.
// It joins both ledgers of flow control (flow/credit.h) to the links. This node is its own peer,
// whose notes and records arrive within the pass.
//
// Pure. Owned by the io lcore of its node; nothing is allocated after construction.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "dataplane/flow/send_ledger.h"
#include "dataplane/node/delivery.h"

namespace ringroad {

class Router final : flow::SendLedger::Carrier {
 public:
  class Links {
   public:
    // As Sender::send_burst(), for messages to one other node.
    virtual std::uint32_t offer(std::span<const OutboundMessage> messages, SendResult& refusal) = 0;
    // As Link::note_credit().
    virtual void note_credit(NodeId peer, bool is_urgent) = 0;

   protected:
    ~Links() = default;
  };

  // All outlive it. `memory` may be null.
  Router(Delivery& delivery, Links& links, TableMemory* memory = nullptr);

  // As SendLedger::send(). The first message has a valid priority, and a link that is up.
  [[nodiscard]] std::uint32_t send(std::span<const OutboundMessage> messages,
                                   std::uint32_t length_max, SendResult& refusal);
  // As Sender::deliver_local().
  [[nodiscard]] std::size_t deliver_local(std::uint16_t owner, const InboundBurst& burst);

  // Once a pass, after the endpoints and before the links send. Returns the work done.
  std::uint32_t poll();
  bool expects_credit() { return ledger_.expects_credit(delivery_.self()); }
  bool has_backlog(NodeId peer, Priority priority) const {
    return ledger_.has_backlog(peer, priority);
  }
  // Its waiting messages are not sent.
  void forget_owner(std::uint16_t owner) { ledger_.forget_owner(owner); }

  // As those of LinkSink.
  void on_link_state(NodeId peer, bool is_up);
  void on_offer(NodeId peer, bool has_credit);
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) {
    if (messages.front().marks != kMarkNote) return delivery_.on_outcomes(messages, outcome);
    for (const OutboundMessage& note : messages) ledger_.on_note_ended(note);
  }
  void on_note(const InboundMessage& message);
  bool poll_credit(NodeId peer, CreditRecord& record) {
    return delivery_.ledger().poll_record(peer, record);
  }
  void on_credit(NodeId peer, const CreditRecord& record, std::uint64_t packet_number) {
    ledger_.on_record(peer, record, packet_number);
  }
  void on_credit_lost(NodeId peer) {
    delivery_.ledger().repeat_records(peer);
    links_.note_credit(peer, true);
  }
  void on_cancelled(NodeId peer, Priority priority) { ledger_.on_cancelled(peer, priority); }

 private:
  std::uint32_t carry(std::span<const OutboundMessage> messages, SendResult& refusal) override;
  void on_not_sent(const OutboundMessage& message) override {
    delivery_.on_outcome(message, Outcome::kNotSent);
  }
  void on_backlog(const Backlog& backlog) override { delivery_.on_backlog(backlog); }
  bool pass_records();

  Delivery& delivery_;
  Links& links_;
  flow::SendLedger ledger_;
  std::vector<OutboundMessage> own_notes_;  // that have arrived, and are yet to end
};

}  // namespace ringroad

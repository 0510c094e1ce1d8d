// The sending end of flow control (credit.h): decides whether a message may leave, and keeps those
// that may not. The programs of this node that share a flow take turns with its credit.
//
// A line is what one program has for one node at one priority. Its waiting messages stand in a
// queue for each flow, and the queues are sorted by the age of their first messages.
//
// Pure, and without timers. Owned by an io lcore; nothing is allocated after construction.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "dataplane/flow/credit.h"
#include "dataplane/flow/keyed_table.h"

namespace ringroad::flow {

class SendLedger {
 public:
  // The way to the nodes, and back to the programs. Its methods do not call the ledger.
  class Carrier {
   public:
    // As Sender::send_burst(), for messages of one line.
    virtual std::uint32_t carry(std::span<const OutboundMessage> messages, SendResult& refusal) = 0;
    // The message had waited, and will not be sent.
    virtual void on_not_sent(const OutboundMessage& message) = 0;
    virtual void on_backlog(const Backlog& backlog) = 0;

   protected:
    ~Carrier() = default;
  };

  enum class Peer : std::uint8_t {
    kUnlimited,  // it grants no credit, or has no link: the carrier decides
    kUnknown,    // its session has begun, and it has not yet said which it is
    kGrants,
  };

  // Both outlive it. `memory` may be null.
  SendLedger(Carrier& carrier, TableMemory* memory);

  // As Sender::send_burst(), for some messages at the front that are of one program and flow, and
  // at most `length_max` long, as the first one is. One without credit is accepted too, and waits.
  [[nodiscard]] std::uint32_t send(std::span<const OutboundMessage> messages,
                                   std::uint32_t length_max, SendResult& refusal);

  // For a caller that carries messages itself: the credit that the program may use at once, and
  // then what it has used of that.
  struct Credit {
    Amount left;
    std::uint32_t block_max = 0;
    Amount* used = nullptr;  // of an open flow
  };
  Credit credit_of(std::uint16_t owner, const FlowKey& key);
  void use(const FlowKey& key, const Credit& credit, Amount cost) {
    if (credit.used != nullptr) [[likely]] {
      *credit.used += cost;
    } else {
      links_[key.node.value].starter_used += cost;
      stream_of(key.node, key.priority).starter_used += cost;
    }
  }

  // Sends the waiting messages that may leave, and notes. Returns how many of both.
  std::uint32_t poll() { return changed_ == 0 ? 0 : poll_changed(); }
  // Whether messages wait for another node, which has not said that they have to.
  bool expects_credit(NodeId except);

  // Whether messages wait because a program of that node has no space.
  bool has_backlog(NodeId node, Priority priority) const {
    return links_[node.value].streams[priority.value].backlog != 0;
  }

  void on_record(NodeId node, const CreditRecord& record, std::uint64_t packet_number);
  void on_note_ended(const OutboundMessage& note);
  // Messages that had used credit will not arrive.
  void on_cancelled(NodeId node, Priority priority);
  void set_peer(NodeId node, Peer kind);
  // The session has ended, after all its notes. Its waiting messages are not sent.
  void forget_peer(NodeId node);
  // Likewise those of a program that is gone.
  void forget_owner(std::uint16_t owner);

 private:
  // Of all programs together. Beyond these limits, a message is refused like one for a full link.
  static constexpr std::uint32_t kWaitingMax = 1 << 19, kQueuesMax = 1 << 14;
  // A line sends so much in its turn, counted as in kShareBytesMin.
  static constexpr std::uint32_t kTurnMessages = 32, kTurnBytes = kTurnMessages * kShareBytesMin;

  struct Waiting {
    OutboundMessage message;
    std::uint64_t number;  // in the order of arrival
    Waiting* next;
  };
  struct Queue;
  struct Flow {
    FlowKey key;
    Amount used, limit;
    std::uint32_t block_max = 0;
    Queue* queues = nullptr;  // those that are not empty

    // By the latest record.
    bool is_known = false;
    std::uint8_t flags = 0;  // kRecordWait stays until no message waits
    std::uint32_t epoch = 0;
    std::uint64_t packet_number = 0;
    EndpointSet receivers;
    std::uint64_t reroute_at = 0;  // with kRecordReroute: the first number that has to wait for it

    bool is_open = false;
    bool is_blocked = false;  // a message would leave if there were credit
    bool has_asked = false;   // since the latest grant
    bool needs_sync = false;  // the receiver lacks some of `used`
    bool is_due = false;      // it is in `due_`
    bool is_note_in_flight = false;
    std::uint32_t first_note = 0;  // records that answer earlier notes are void
    std::uint64_t asked_at = 0;    // the number that was next at the latest note
    Note note;
  };
  struct Line {
    NodeId node;
    Priority priority;
    std::uint16_t owner = 0;
    std::uint16_t queue_count = 0;
    Queue* first = nullptr;
    std::uint64_t passed = 0;  // messages with lower numbers have been passed
  };
  struct Queue {
    Flow* flow;
    Line* line;
    Queue *next_in_line = nullptr, *next_of_flow = nullptr;
    Waiting *first = nullptr, *last = nullptr;
    Amount amount;
    Amount told;  // to its program, as a backlog
    bool is_told_stopped = false;
  };
  // One node at one priority.
  struct Stream {
    std::uint32_t queue_count = 0;
    std::uint32_t backlog = 0;  // messages, as told to the programs
    bool may_pass = false;
    bool needs_sync = false, is_note_in_flight = false;
    std::uint32_t pass_epoch = 0;  // receivers are known from this epoch on
    std::uint32_t calm_note = 0;   // records that answer earlier notes let nothing pass
    Amount starter_used;
    Note note;
  };
  struct Link {
    Peer kind = Peer::kUnlimited;
    std::uint32_t flow_count = 0;
    std::uint32_t notes = 0;  // the number of the latest
    Amount starter_used, starter_limit;
    std::array<Stream, kPriorities> streams;
  };

  static std::uint64_t key_of(const FlowKey& flow, std::uint16_t owner) {
    return flow.word() | std::uint64_t{owner} << 48;
  }
  Stream& stream_of(NodeId node, Priority priority) {
    return links_[node.value].streams[priority.value];
  }

  // send_ledger.cc
  bool keep(const OutboundMessage& message);
  Flow* find_or_add_flow(const FlowKey& key, std::uint16_t owner);
  std::uint32_t poll_changed();
  std::uint32_t advance(Line& line);
  std::uint32_t send_front(Queue& queue, std::uint64_t& turn_bytes, bool is_passing);
  OutboundMessage pop(Queue& queue);
  void settle(Queue*& place);
  bool knows_receivers(const Flow& flow);
  void tell_backlogs(const Line& line);
  void tell_backlog(Queue& queue, Amount amount, bool is_stopped);
  template <typename Matches>
  void drop_lines(Matches matches);

  // send_notes.cc
  void make_due(Flow& flow);
  std::uint32_t send_notes(std::uint64_t nodes);
  std::uint8_t note_flags(const Flow& flow) const;
  bool send_note(Flow& flow);
  bool send_starter_note(NodeId node, Priority priority);
  bool carry_note(const FlowKey& key, const Note& note, std::uintptr_t token);
  void plan_reroute(Flow& flow) const;
  void remove(Flow& flow);

  Carrier& carrier_;
  std::uint64_t changed_ = 0;  // nodes whose lines or flows need a look
  std::uint64_t next_number_ = 1;
  std::array<Link, kNodesMax + 1> links_;
  KeyedTable<Flow> flows_;
  KeyedTable<Line> lines_;
  KeyedTable<Queue> queues_;
  Table<Waiting> waiting_;
  FreePlaces free_waiting_;
  std::vector<Line*> turns_;  // all lines, the one that has waited longest first
  std::vector<Flow*> due_;    // flows that may need a note
};

}  // namespace ringroad::flow

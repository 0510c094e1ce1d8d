// The receiving end of flow control (credit.h): grants credit, and keeps the account of each
// program's space.
//
// A flow has a window, which is topped up as its messages arrive. It doubles when the sender has
// had to ask while the program kept up. Where space is short, more urgent flows come first, and
// those of one priority get equal shares for each sending program. Credit that another flow needs
// is recalled once it has lain unused for two round trips.
//
// Pure. Owned by an io lcore; nothing is allocated after construction.
//
// Invariant: the credit of a program's flows, and all starter credit, fit into its space.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/flow/credit.h"
#include "dataplane/flow/keyed_table.h"

namespace ringroad::flow {

class ReceiveLedger {
 public:
  // A program that holds this many messages gets no more credit. Once it is behind, credit counts
  // too, so that its queue stays short. It keeps up with less than a quarter of them, and of its
  // bytes.
  static constexpr std::uint32_t kQueueMessages = 2'048;
  // A program has stopped if it releases nothing for so long while messages wait for it.
  static constexpr Nanos kStoppedAfter = milliseconds(250);
  // A subscriber of a live type may hold up others that keep up for so long, which it earns back in
  // ten times as long. Then it misses messages, until it has caught up.
  static constexpr Nanos kLivePatience = milliseconds(50);

  struct Route {
    EndpointSet receivers;
    bool is_live = false;
  };
  // Its methods do not call the ledger.
  class Node {
   public:
    virtual Route route_of(MessageType type) const = 0;
    // Null: the endpoint has no limit that it can show.
    virtual Inbox* inbox_of(std::size_t program) const = 0;
    virtual Nanos round_trip(NodeId node) const = 0;

   protected:
    ~Node() = default;
  };

  struct Flow {
    FlowKey key;
    Amount used, limit;
    Amount low;            // with less credit, it wants more
    EndpointSet active;    // the programs that get its messages, and have space reserved
    EndpointSet told;      // those, and others that will join them
    std::uint16_t only;    // the one program of `active`, or kSeveral
    bool is_whole = true;  // `active` has all that are bound
    bool is_live = false;
    bool is_wanting = false;                        // it is in `wanting_`
    bool is_changed = false;                        // it is in its link's list
    std::uint8_t flags = 0;                         // kRecord...
    std::uint8_t block_order = 0, asked_order = 0;  // 0: it has had no credit since it gave it back
    std::uint16_t weight = kWholeSender;
    std::uint32_t demand = 0;  // messages that its sender cannot send; 0: it is not blocked
    std::uint32_t window = 0, mean_bytes = 1;  // so many messages of that size
    std::uint32_t note = 0, route_epoch = 0;
    std::uint64_t served = 0;  // in bytes for each sender, compared within a priority
    Nanos granted_at;
    Flow* next_changed = nullptr;
  };
  static constexpr std::uint16_t kSeveral = 0xffff;  // or none

  // Both outlive it. `memory` may be null.
  ReceiveLedger(const Node& node, TableMemory* memory);

  // Once a pass, before all else.
  void begin_pass(Nanos now) { now_ = now; }
  // After messages, notes and releases: grants what can be granted.
  void poll() {
    if (has_news_ || !starved_.is_empty()) poll_wants();
  }
  // When poll() is due, if nothing happens before.
  Nanos next_deadline() const { return has_news_ ? now_ : starved_.is_empty() ? kNever : look_at_; }

  // ---- messages

  bool grants_to(NodeId node) const { return links_[node.value].grants; }
  // Null: it is not open. Valid until the next note or end of a session.
  Flow* find(const FlowKey& key) { return flows_.find(key.word()); }
  // Messages have ended, which used the credit of an open flow.
  void on_used(Flow& flow, Amount cost);
  // Likewise starter credit.
  void on_used(const FlowKey& key, Amount cost, const EndpointSet& receivers);
  // For messages without credit: whether the program has so much space that nobody was promised.
  // Replies of this node may use the part that flows leave for them.
  [[nodiscard]] bool has_spare(std::size_t program, Amount cost, std::uint32_t block_bytes,
                               bool is_reply = false);

  // ---- the senders

  // A session with a node that asks for credit has begun.
  void add_peer(NodeId node);
  void forget_peer(NodeId node);
  void on_note(const FlowKey& key, const Note& note);
  struct Changes {
    std::uint64_t nodes = 0;   // that have records to get
    std::uint64_t urgent = 0;  // of those, the ones that may be waiting for them
  };
  Changes take_changes() { return std::exchange(changes_, {}); }
  // False: there is none.
  bool poll_record(NodeId node, CreditRecord& record);
  // Some of its records were lost.
  void repeat_records(NodeId node);

  // ---- the programs

  // Types were bound or unbound.
  void update_routes();
  // After update_routes(): the index may be another program's next.
  void forget_program(std::size_t program);

 private:
  static constexpr std::uint8_t kSmallOrder = std::countr_zero(kSmallBlockBytes);
  static constexpr std::size_t kOrders = std::bit_width(kMessageBytesMaxLimit);

  struct Link {
    bool grants = false;
    bool is_starter_changed = false;
    std::uint8_t may_pass = 0;  // a bit a priority: its messages may be out of order
    std::uint32_t flow_count = 0;
    std::uint32_t epoch = 0;
    Amount starter_limit;
    std::array<Amount, kPriorities> starter_used;
    EndpointSet starter_receivers;  // since the latest renewal
    Flow* first_changed = nullptr;
  };
  struct Program {
    Amount reserved;
    std::array<std::uint16_t, kOrders> flows_by_order{};
    std::array<std::uint64_t, kPriorities> served{};  // of the flow that was served last
    bool is_behind = false;  // from when it is full, or has half its bytes, until it keeps up
    std::uint32_t released = 0;
    std::uint32_t taken_without_credit = 0;  // bytes, since the latest grant
    Nanos moved_at;                          // it released a message, or nothing waited for it
    // As a subscriber of live types.
    Nanos held_up, held_up_at;
    // Within one schedule(): what earlier flows are waiting for.
    Amount awaited;
    std::uint8_t awaited_order = 0;
  };
  // What may still be promised. It may be negative.
  struct Spare {
    std::int64_t messages, bytes;
    std::uint32_t bytes_max;
    bool is_full;  // it holds kQueueMessages
    bool keeps_up, is_stopped;
  };
  enum class Margin : bool { kKept, kUsed };

  // receive_ledger.cc
  Flow* open(const FlowKey& key);
  void close(Flow& flow);
  void on_starter_note(const FlowKey& key, const Note& note);
  void renew_starter(NodeId node);
  void on_demand(Flow& flow, const Note& note);
  void set_credit(Flow& flow, Amount limit, std::uint8_t block_order);
  void set_active(Flow& flow, const EndpointSet& active);
  EndpointSet served_by(const Route& route) const {
    return route.is_live ? route.receivers.without(lagging_) : route.receivers;
  }
  void update_route(Flow& flow);
  void set_flag(Flow& flow, std::uint8_t flag, bool is_set);
  void tell(Flow& flow, bool is_urgent);

  // receive_schedule.cc
  void want(Flow& flow);
  Spare spare_of(std::size_t program, std::uint8_t order, std::uint64_t bytes_wanted,
                 Margin margin);
  void poll_wants();
  void schedule();
  bool serve(Flow& flow);
  void grant(Flow& flow, std::uint32_t level);
  void leave_waiting(Flow& flow, const EndpointSet& lacking, Amount need);
  void recall_unused(const EndpointSet& programs);
  void judge_subscribers();

  const Node& node_;
  Nanos now_, look_at_;
  bool has_news_ = false;
  Changes changes_;
  // Programs.
  EndpointSet starved_;     // something waits for their space
  EndpointSet asked_;       // of those, the ones that block a sender
  EndpointSet refused_;     // by has_spare(), since the latest schedule()
  EndpointSet holding_up_;  // subscribers that others wait for
  EndpointSet lagging_;     // subscribers that miss live messages
  // The same and more, as one schedule() finds them.
  struct {
    EndpointSet starved, asked, holding_up, stopped_subscribers;
    EndpointSet claimed;          // their Program::awaited is set
    EndpointSet short_of_credit;  // they read fast enough, but their space is promised
  } found_;
  std::vector<Flow*> wanting_;  // in the order in which they are served
  KeyedTable<Flow> flows_;
  std::array<Link, kNodesMax + 1> links_;
  std::array<Program, kEndpointsMax> programs_;
};

}  // namespace ringroad::flow

// The io lcore's side of an attached application: takes its descriptors, copies arriving messages
// to it, and reports outcomes. Made and destroyed by the slow path (HostServer); between attach and
// detach owned by its home lcore, which alone calls the Endpoint functions. Nothing is allocated
// after construction.
//
// The application is not trusted. All bookkeeping is in private memory. Each value in the shared
// segment is read once, and then checked. Malformed descriptors are counted and skipped. After
// kViolationsMax of them, or one impossible index, the verdict is published, and the rings are not
// read again.
//
// Messages to this node go by bursts (application_bursts.cc) as long as they end at once. So do
// those to one peer (application_peers.cc, application_batches.cc). All others go one at a time.
//
// If the node's queue has no room for a message, it waits here, in order, and is offered again in
// every pass. Meanwhile the application sees that peer and priority as blocked. So of what a
// library commits, only messages to a peer whose link just went down are refused late, and those it
// is told about.
//
// publish() costs a few compares when nothing changed. It wakes the program for all events that it
// can wait for: deliveries, completions (also refusals in poll()), changes of peers, room in a
// ring that was full, and choices of nodes that a refused sender awaits.
//
// Invariants: units in use + free units = kTransmitUnits. Unread completions + those still owed
// never exceed kCompletionRing.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/core/endpoint.h"
#include "dataplane/core/local_service.h"
#include "dataplane/host/block_allocator.h"
#include "dataplane/host/lane_receiver.h"
#include "dataplane/host/layout.h"
#include "dataplane/host/node_chooser.h"
#include "dataplane/host/protocol.h"
#include "dataplane/host/shared_segment.h"
#include "dataplane/system/core_distance.h"

namespace ringroad::host {

inline constexpr std::uint32_t kTransmitBurst = 1024;  // descriptors taken in one poll
inline constexpr std::uint32_t kPeerBurst = 64;        // of those, offered to a link at a time

// gcc would otherwise rebuild the value field by field for each copy, which stalls the copy's
// loads.
template <typename T>
void keep_in_memory(const T& value) {
  asm volatile("" : : "r"(&value) : "memory");
}

struct ApplicationConfig {
  std::uint16_t index = 0;  // names the endpoint, below kEndpointsMax
  NodeId self;
  std::vector<NodeId> peers;
  std::uint32_t message_bytes_max = 0;
  bool never_rings = false;  // was told that this lcore never sleeps, so it may not while attached
  int bell = -1;             // rung for the application; owned by the caller, outlives this
  int notice = -1;           // eventfd written once when the application is broken; likewise
  std::string kernels;       // the node's, for people; below kKernelsNameMax bytes
  NodeChooser* chooser = nullptr;  // of messages to a service; outlives this
  ProgramFacts program;
  std::uint32_t home = 0;   // the io lcore that serves it
  std::uint32_t lanes = 0;  // that have a receive ring each; 0: it has only one
};

class Application final : public Endpoint, public RingReader {
 public:
  // `segment` is mapped and populated, laid out as `geometry` says.
  Application(const ApplicationConfig& config, const ChannelGeometry& geometry,
              SharedSegment segment);

  DeliverResult on_message(const InboundMessage& message) override {
    end_rest();
    return receiving_.put(message);
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    end_rest();
    return receiving_.put(burst, !is_shown_near_);
  }
  Inbox* inbox() override { return &receiving_; }
  void on_backlog(const Backlog& backlog) override;
  Endpoint* on_lane(std::size_t lane) override { return on_lanes_[lane].get(); }
  void on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) override;
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override;
  std::uint32_t poll(Nanos now, Sender& sender) override;
  void publish() override;
  bool arm() override;
  void disarm() override;
  void on_peers(const Sender& sender) override;
  void set_trace(MessageTrace* trace) override;
  const ProgramFacts* facts() const override { return &config_.program; }

  std::uint16_t index() const { return config_.index; }
  // On the slow thread, once the io lcore no longer uses it: publishes the reason, and wakes the
  // application.
  void publish_verdict(Verdict verdict);
  // On the slow thread, before the program's user gets a permit: see application_notes.cc.
  void guard_notes();
  // Any thread may read these.
  ChannelCounts counts();
  // For tests and invariants: nothing in flight, everything returned.
  std::uint32_t units_in_use() const {
    return kTransmitUnits - static_cast<std::uint32_t>(free_units_.size()) + reserved_units_;
  }
  std::uint32_t slots_in_use() const { return receiving_.slots_in_use(); }

 private:
  static constexpr std::uint16_t kNoUnit = 0xffff;

  // A descriptor, as it was read once.
  struct Descriptor {
    std::uint64_t peers;  // of a broadcast, or those to choose from
    std::uint32_t offset, length, type;
    std::uint16_t token;
    std::uint16_t to;  // kBroadcast's value included
    std::uint8_t priority, flags;
  };
  // Beside the flags that a program may set: the node was chosen here.
  static constexpr std::uint8_t kChosen = 0x80;
  static constexpr std::uint8_t kCopied = 0x20;   // its offset is one of `note_copies_`
  static constexpr std::uint8_t kInBatch = 0x01;  // its token is that of a batch
  static_assert((kTransmitOptionsKnown & (kChosen | kCopied)) == 0);

  // One message toward one node, or the broadcast it belongs to.
  struct Unit {
    std::uint32_t offset, length, type;
    std::uint16_t token;  // the application's
    std::uint16_t to;
    std::uint16_t parent;     // the broadcast's unit, or kNoUnit
    std::uint16_t next;       // parked behind this one
    std::uint16_t remaining;  // peers of a broadcast, or messages of a batch, without outcome
    std::uint8_t priority;
    std::uint8_t flags;
    std::uint8_t result;  // of a broadcast: the worst so far
    bool in_use;
  };

  // Messages of one (node, priority) that wait for room in the node's queue.
  struct ParkingQueue {
    std::uint16_t first = kNoUnit, last = kNoUnit;
  };

  struct FlowBacklog : Backlog {
    bool is_full = false;  // the program shall send it no more for now
  };

  struct NoteCopies {
    std::unique_ptr<std::byte[]> bytes;
    BlockAllocator blocks;
  };
  // Null: messages of that type need no check.
  const Permit* permit_for(std::uint32_t type) const {
    const PermitSlot* const slot = config_.program.permit;
    return slot != nullptr && is_type_of_agents(type) ? slot->load(std::memory_order_acquire)
                                                      : nullptr;
  }
  SendResult copy_and_check(Descriptor& descriptor, const Permit& permit, const Sender& sender);

  // Messages of a burst with consecutive tokens.
  struct TokenRun {
    std::uint32_t begin;  // its first message
    std::uint16_t token;
  };

  std::uint32_t retry_parked(Sender& sender);
  std::uint32_t take_descriptors(Sender& sender);
  void ask_for_descriptors();
  bool is_settled() const;
  void show_to_trace() const;
  std::uint32_t take_local(std::uint32_t limit, Sender& sender);
  std::uint32_t take_for_peer(std::uint32_t limit, Sender& sender);
  bool take_batch(const DescriptorWords& batch, Sender& sender);
  bool may_burst(std::uint16_t to, std::uint8_t priority, std::uint32_t type) const;
  // The tokens of a batch's messages have a bit set beyond their units'.
  static constexpr unsigned kBatchTokenShift = 48;
  static bool is_batch_token(std::uint64_t token) { return token >> kBatchTokenShift != 0; }
  std::uint16_t unit_of(std::uint64_t token);
  std::size_t end_in_batch(std::span<const OutboundMessage> messages, Outcome outcome);
  void offer_burst(std::span<const OutboundMessage> messages, Sender& sender);
  std::size_t end_run(std::span<const OutboundMessage> messages, Outcome outcome);
  Descriptor read_descriptor() const;
  bool take(Descriptor& descriptor, Sender& sender);
  void take_broadcast(const Descriptor& descriptor, Sender& sender);
  NodeChooser::Choice choose_node(const Descriptor& descriptor, const Sender& sender) const;
  bool is_well_formed(const Descriptor& descriptor) const;
  bool has_completion_room(std::uint32_t units) const;
  void offer_or_park(std::uint16_t index, Sender& sender);
  SendResult offer(std::uint16_t index, Sender& sender);
  bool has_backlog(std::uint16_t node, std::uint8_t priority, std::uint32_t type) const;
  void show_backlogs();
  void park(std::uint16_t index);
  void end_unit(std::uint16_t index, std::uint8_t result);
  void complete(const Completion& completion);
  void complete_one(const Descriptor& message, std::uint8_t result);
  void complete_delivered(std::span<const TokenRun> runs, std::uint32_t count);
  SendResult fault_of(const Descriptor& descriptor, bool is_receiver_known) const;
  void refuse(const Descriptor& descriptor, SendResult result);
  void refuse(std::uint16_t unit, SendResult result);
  std::uint16_t new_unit(const Descriptor& descriptor);  // there is a free one
  std::size_t queue_index(std::uint16_t node, std::uint8_t priority) const {
    return std::size_t{node} * kPriorities + priority;
  }
  void refresh_state(NodeId node, std::uint8_t priority, const Sender& sender);
  bool is_shown_right(NodeId node, const Sender& sender) const;
  bool is_all_shown_right() const;
  void refresh_next_peer(const Sender& sender);
  void show_distance();
  void show_worth(Sender& sender);
  void show_peers();
  void wake() override;
  NodeId node() const override { return config_.self; }
  void violation(std::uint32_t weight) override;
  LaneArea lane_area() const { return LaneArea::in(segment_.data(), geometry_, config_.lanes); }
  bool read_completion_head();
  ChannelControl& control() const { return *control_; }

  ApplicationConfig config_;
  ChannelGeometry geometry_;
  SharedSegment segment_;
  ChannelControl* control_;
  const TransmitDescriptor* transmit_ring_;
  std::uint64_t* transmit_masks_;
  Completion* completion_ring_;
  const std::byte* transmit_arena_;

  // Sending.
  std::uint32_t transmit_head_ = 0;
  std::uint32_t completion_tail_ = 0, completion_head_ = 0;
  std::vector<Unit> units_;
  std::vector<std::uint16_t> free_units_;
  std::uint32_t reserved_units_ = 0;         // of those, for the messages of batches
  std::unique_ptr<NoteCopies> note_copies_;  // the lcore uses it only after it has seen a permit
  std::array<ParkingQueue, (kNodesMax + 1) * kPriorities> queues_;
  std::vector<std::uint16_t> parked_queues_;  // those with anything in them
  std::vector<FlowBacklog> backlogs_;
  bool have_backlogs_changed_ = false;
  Nanos rest_at_{};                // unless it has work before
  std::uint64_t known_peers_ = 0;  // bit n: node n + 1
  Completion last_completion_{};
  struct LocalBurst {
    std::array<std::span<const std::byte>, kLocalBurst> payloads;
    std::array<TokenRun, kLocalBurst> runs;
  };
  LocalBurst local_{};                                // the one being delivered
  std::array<OutboundMessage, kPeerBurst> outbound_;  // the one being offered to a link

  CoreDistance distance_;  // of the program's core
  bool is_shown_near_ = false;
  ReceiveRing receiving_;
  std::array<std::unique_ptr<LaneReceiver>, kLanesMax> on_lanes_;  // those lanes own them

  // The values that the application sees now. publish() compares them.
  std::uint32_t shown_transmit_head_ = 0, shown_completion_tail_ = 0;
  std::array<std::uint8_t, (kNodesMax + 1) * kPriorities> shown_states_{};
  std::uint32_t changes_ = 0;
  bool state_changed_ = false;
  const Sender* sender_ = nullptr;  // the node that polls; outlives being attached to it
  bool stuck_ = false;  // a descriptor waits for units or for room among the completions
  std::size_t next_peer_ = 0;
  MessageTrace* trace_ = nullptr;
  std::atomic<std::uint32_t> violations_{0};
  ChannelCounts counters_{};
};

}  // namespace ringroad::host

// An io lcore that runs lanes for a node whose programs, control and consensus are on lcore 0. It
// turns their messages into frames and back: copies, checksums and encryption are done here, and so
// the work of a busy node is spread. Its loop polls it; it has a queue of the port, or lcore 0
// moves its packets.
//
//   lcore 0 -> this one   messages of its lanes; new lanes; what programs are bound to; frames
//   this one -> lcore 0   outcomes; received messages, into each program's inbox; frames
//
// All by rings. Nothing is allocated after construction but lanes, by another thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/base/sequence_lock.h"
#include "dataplane/core/link.h"
#include "dataplane/host/spsc_queue.h"
#include "dataplane/loop/loop.h"
#include "dataplane/loop/pollable.h"
#include "dataplane/node/delivery.h"
#include "dataplane/node/lcore_ring.h"
#include "dataplane/node/node_lane.h"
#include "dataplane/node/node_wire.h"
#include "dataplane/node/packet_mesh.h"
#include "dataplane/node/program_inbox.h"
#include "dataplane/node/spare_buffers.h"

namespace ringroad {

class RemoteLane;

// Shared by all io lcores of a node. Lcore 0 writes; the others follow and say how far they are.
struct LcoreExchange {
  explicit LcoreExchange(std::uint32_t lcores) : packets(lcores), loops(lcores) {}

  void wake(std::uint32_t lcore) {
    if (loops[lcore] != nullptr) loops[lcore]->wake();
  }

  PacketMesh packets;
  std::vector<Loop*> loops;  // by lcore; null: nobody sleeps there
  std::array<ProgramInbox, kEndpointsMax> inboxes;

  // The idle policy that control has set since the start; kUnchanged: none.
  static constexpr std::uint8_t kUnchanged = 0xff;
  std::atomic<std::uint8_t> idle{kUnchanged};

  // Whether lcore 0 wants to see all packets, and how many could not be copied for it.
  std::atomic<bool> is_tapped{false};
  std::atomic<std::uint64_t> taps_missed{0};

  // Each change of programs and bindings has a number, which is written last.
  std::atomic<std::uint64_t> change{0};
  std::array<std::atomic<std::uint32_t>, kEndpointsMax> departures{};  // of programs there
  SequenceLocked<EndpointSet> attached;                                // programs
  std::atomic<std::uint64_t> bindings_change{0};                       // Bindings::changes()
  SequenceLocked<Bindings> bindings;
};

class LaneLcore final : public Pollable, private PacketTap {
 public:
  // The lcores' number `index` is above 0. All else outlives it. `second_port`: null: the node has
  // one.
  LaneLcore(const NodeConfig& config, std::uint32_t index, Port& port, rte_mempool* pool,
            LcoreExchange& exchange, Nanos now, const Port* second_port = nullptr);
  ~LaneLcore() override;

  std::uint32_t poll(Nanos now) override;
  bool arm() override;
  void disarm() override { wire_.queue().disarm(); }
  Nanos next_deadline() const override;
  int wait_descriptor() const override { return wire_.queue().wait_descriptor(); }
  bool has_signal() const override { return !has_queue_ || wait_descriptor() >= 0; }

  // ---- lcore 0

  struct Ended {
    OutboundMessage message;
    Outcome outcome = Outcome::kUnknown;
  };
  // A message of one of its lanes. False: it has too many under way.
  [[nodiscard]] bool send(RemoteLane& lane, const OutboundMessage& message);
  // The others see what was sent. At the end of a pass.
  void publish_sent();
  // Outcomes, as long as pop_ended() was not called.
  std::span<const Ended> ended() const { return ended_.peek(); }
  void pop_ended(std::size_t count) {
    ended_.pop(count);
    ended_read_ += count;
    under_way_ -= static_cast<std::uint32_t>(count);
  }
  void open(RemoteLane& lane);
  // A lane of its was told something.
  void note_order();
  // At the end, when its loop has ended: says goodbye on all lanes.
  void close(Nanos now);
  // How often a lane came up or went down.
  std::uint32_t state_changes() const { return state_changes_.load(std::memory_order_acquire); }
  // Whether it works with the latest programs and bindings, and all outcomes of messages were read
  // that ended before.
  bool has_settled() const {
    const std::uint64_t settled = settled_.load(std::memory_order_acquire);
    return settled == exchange_.change.load(std::memory_order_relaxed) &&
           ended_read_ >= settled_after_.load(std::memory_order_relaxed);
  }
  std::uint32_t index() const { return index_; }
  struct Counts {
    NodeStatistics node;
    StackStatistics stack;
    PortStatistics queue;
  };
  // As they were up to 100 ms ago, or a little longer.
  const Counts& counts() {
    shown_counts_.update(counts_read_);
    return counts_read_;
  }
  bool has_queue() const { return has_queue_; }

 private:
  friend class RemoteLane;
  static constexpr std::uint32_t kUnderWayMax = 4'096;  // messages

  struct Sent {
    OutboundMessage message;
    RemoteLane* lane = nullptr;
  };

  // Passes packets of its own queue to lcore 0, for captures.
  void on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos now) override;
  void follow_idle();
  void follow_programs();
  std::uint32_t take_arrivals();
  std::uint32_t take_sent();
  std::uint32_t receive(Nanos now);
  void on_packet(rte_mbuf* packet, bool is_handed, Nanos now);
  void hand_on(std::uint32_t lcore, rte_mbuf* packet);
  std::uint32_t update_lanes(Nanos now);
  std::uint32_t retry_refused();
  std::uint32_t transmit(Nanos now);
  std::uint32_t note_sent(std::uint32_t by_first, std::uint32_t by_second);
  void tell_others(Nanos now);
  void show_counts();
  void end(std::span<const OutboundMessage> messages, Outcome outcome);

  const std::uint32_t index_;
  rte_mempool* const pool_;
  const SpareBuffers spare_buffers_;
  const Kernels& kernels_;
  const std::unique_ptr<AeadLibrary> library_;  // null: frames are plain
  LcoreExchange& exchange_;
  const bool has_queue_;  // of the port
  RelayedQueue relayed_, relayed_by_second_;
  Wire wire_;
  const std::unique_ptr<Wire> second_wire_;  // null: the node has one port
  Delivery delivery_;
  LongMessages long_messages_;
  std::vector<std::unique_ptr<InboxFront>> programs_;
  std::array<std::uint32_t, kEndpointsMax> departures_{};  // seen
  EndpointSet attached_;
  std::uint64_t bindings_change_ = 0;                                             // seen
  const std::unique_ptr<Bindings> bindings_read_ = std::make_unique<Bindings>();  // large

  std::vector<RemoteLane*> lanes_;
  std::array<std::array<RemoteLane*, kLanesMax>, kNodesMax + 1> lane_index_{};
  std::size_t first_lane_ = 0;   // round robin
  std::uint32_t handed_to_ = 0;  // a bit an lcore that is to be woken
  NodeStatistics statistics_;
  Nanos pass_time_, counts_time_;
  Nanos quiet_since_ = kNever;  // the first of the latest passes that received nothing
  Nanos silence_;               // before this pass
  Nanos emptied_, waited_max_;  // as in Wire, of its queue

  // From and to lcore 0.
  LcoreRing<Sent, kUnderWayMax> sent_;
  LcoreRing<Ended, kUnderWayMax> ended_;
  std::uint32_t under_way_ = 0;  // lcore 0's: sent, and their outcomes not read
  host::SpscQueue<RemoteLane*, 1'024> arrivals_;
  std::atomic<std::uint32_t> orders_{0}, state_changes_{0};
  std::uint32_t orders_seen_ = 0;
  std::uint8_t idle_seen_ = LcoreExchange::kUnchanged;
  std::uint64_t ended_count_ = 0;  // all in ended_ so far
  std::uint64_t ended_read_ = 0;   // likewise, lcore 0's
  std::atomic<std::uint64_t> settled_{0}, settled_after_{0};
  SequenceLocked<Counts> shown_counts_;
  Counts counts_read_;  // lcore 0's
};

// A lane of that lcore.
class RemoteLane final : public LinkSink, public NodeLane {
 public:
  RemoteLane(LaneLcore& lcore, const LinkConfig& config, Prng prng, Nanos now);

  // ---- lcore 0

  void open(const Stack::Destination& to) override;
  void close(Nanos now) override;
  bool has_left(Nanos) override { return has_left_.load(std::memory_order_acquire); }
  LinkState state() const override { return shown_state_.load(std::memory_order_acquire); }
  std::uint32_t offer_burst(std::span<const OutboundMessage> messages,
                            SendResult& refusal) override;
  std::uint64_t queue_bytes(Nanos) override { return queue_bytes_.load(std::memory_order_relaxed); }
  void install_secret(const LinkSecret& secret, bool sends, Nanos now) override;
  void end_secrets(Nanos now) override;
  void set_dead_after(Nanos dead_after) override;
  void on_path_limit(SessionId session, std::uint32_t frame_bytes, Nanos now) override;
  Nanos owed_since() const override { return Nanos{owed_since_.load(std::memory_order_relaxed)}; }
  void set_way(const Way& way) override;
  Load load() const override;
  void add_to(NodeReport::LinkRow& row) const override;
  Link& link() override { return link_; }

  // ---- its lcore

  DeliverResult on_message(const InboundMessage& message) override {
    is_touched_ = true;
    return lcore_.delivery_.on_message(message, link_.config().lane);
  }
  std::size_t on_messages(const InboundBurst& messages) override {
    is_touched_ = true;
    return lcore_.delivery_.on_messages(messages, link_.config().lane);
  }
  void on_outcome(const OutboundMessage& message, Outcome outcome) override {
    on_outcomes({&message, 1}, outcome);
  }
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override {
    is_touched_ = true;
    lcore_.end(messages, outcome);
  }
  void release_frame(std::uintptr_t handle) override;
  bool can_spare_frames() const override { return lcore_.spare_buffers_.has_any(); }
  void on_link_state(NodeId peer, LinkState state) override;
  AeadLibrary* aead() override { return lcore_.library_.get(); }
  const Kernels& kernels() const override { return lcore_.kernels_; }

 private:
  friend class LaneLcore;

  struct Renewal {  // without a secret: all are forgotten
    LinkSecret secret;
    bool sends = false;
  };
  // The part of a report that lcore 0 makes.
  struct Figures {
    LinkStatistics statistics;
    std::array<std::uint32_t, kPriorities> unresolved{};
    std::array<Backpressure, kPriorities> backpressure{};
    std::uint64_t has_stalled = 0;
  };

  bool is_from(const IpAddress& source) const {
    return way_taken_.to.address() == source || way_taken_.other == source;
  }
  void take(const OutboundMessage& message);
  void follow_orders(Nanos now);
  // Whether it has closed, and its goodbye has left.
  bool is_done(Nanos now) const;
  void show(Nanos now);

  LaneLcore& lcore_;
  Link link_;

  // Lcore 0's.
  std::array<std::uint32_t, kPriorities> given_{};  // messages
  mutable Figures figures_read_;

  // Its lcore's.
  Way way_taken_;
  std::uint32_t ways_seen_ = 0;  // 0: the way is not known yet
  bool was_up_ = false;
  bool is_touched_ = false, has_changed_ = false;   // since the last show(): anything, its state
  std::array<std::uint32_t, kPriorities> taken_{};  // messages, of those given
  std::int64_t dead_after_seen_ = 0;
  Nanos closed_ = kNever, figures_time_;

  // From lcore 0 to its lcore.
  std::atomic<bool> is_leaving_{false};
  std::atomic<std::int64_t> dead_after_{0};  // 0: as configured
  std::atomic<std::uint64_t> path_limit_{0};
  std::atomic<std::uint32_t> ways_{0};
  SequenceLocked<Way> way_;
  host::SpscQueue<Renewal, 4> renewals_;

  // Back. Of `taken_`, how many have left the link's queue again.
  std::array<std::atomic<std::uint32_t>, kPriorities> freed_{};
  std::atomic<LinkState> shown_state_{LinkState::kConnecting};
  std::atomic<bool> has_left_{false};
  std::atomic<std::uint32_t> message_bytes_max_{0};
  std::atomic<std::uint64_t> queue_bytes_{0}, moved_{0};
  std::atomic<bool> has_messages_{false}, is_behind_{false};
  std::atomic<std::int64_t> owed_since_{kNever.count};
  SequenceLocked<Figures> figures_;
};

}  // namespace ringroad

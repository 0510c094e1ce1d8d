// Joins the node of a further lane to the programs, which are lcore 0's. Messages come from there
// by a ring, and their outcomes go back by another. So do copies of packets, for a capture.
//
// To its node it is the system's endpoint. Nothing is allocated after construction.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <span>

#include "dataplane/base/sequence_lock.h"
#include "dataplane/lanes/lcore_ring.h"
#include "dataplane/lanes/program_inbox.h"
#include "dataplane/loop/loop.h"
#include "dataplane/node/node.h"

namespace ringroad {

class LaneRelay final : public Endpoint, public PacketTap {
 public:
  // All outlive it. `first_loop` is lcore 0's. Attaches itself to the node.
  LaneRelay(Node& node, Loop& loop, Loop& first_loop, rte_mempool* pool);
  ~LaneRelay() override;

  Node& node() const { return node_; }
  Loop& loop() const { return loop_; }

  // ---- lcore 0

  // Whether the lane is up, and belongs to the present session of that link of lane 0.
  bool carries(const Link& first) const {
    const NodeId peer = first.config().peer;
    return (links_seen_up_ >> (peer.value - 1) & 1) != 0 && followed_[peer.value] == first.began();
  }
  // The lane's link has followed the session of lane 0 that began then.
  void on_followed(NodeId peer, Nanos began) {
    followed_[peer.value] = began;
    links_seen_up_ = links_up_.load(std::memory_order_acquire);
  }
  // Takes messages of one flow, from the first on. Returns how many found room.
  std::uint32_t send(std::span<const OutboundMessage> flow);
  // As Sender::queue_bytes(); 0 while it carries none.
  std::uint64_t queue_bytes(NodeId peer) const {
    return shown_[peer.value].queue_bytes.load(std::memory_order_relaxed);
  }
  // Once a pass: shows the lane what was sent. Tells outcomes to `programs`, which are by index,
  // and packets to `tap`; either may be null. Returns how much that was.
  std::uint32_t exchange(std::span<Endpoint* const> programs, PacketTap* tap);
  bool has_news() const;
  // As of up to 100 ms ago.
  const NodeReport& report();

  // ---- the lane's lcore

  // A program, as the lane's node sees it.
  class Program;
  // Hands all messages in the ring to the node. Returns how many.
  std::uint32_t take_sent();
  void show_report();

  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
  void on_outcome(NodeId, std::uint64_t, Outcome) override {}
  std::uint32_t poll(Nanos now, Sender& sender) override;
  void publish() override;
  bool arm() override { return sent_.empty(); }
  void disarm() override {}
  Nanos next_deadline() const override;
  void on_packet(bool is_outgoing, std::span<const std::byte> bytes, Nanos now) override;

 private:
  static constexpr std::uint32_t kUnderWayMax = 16'384;  // messages
  // A peer and priority gets this share of what the others leave. Its receiver may be halted.
  static constexpr std::uint32_t kShare = 8;

  struct Ended {
    OutboundMessage message;
    Outcome outcome = Outcome::kUnknown;
  };
  struct Tapped {
    rte_mbuf* copy = nullptr;
    Nanos time;
    bool is_outgoing = false;
  };
  using Counts = std::array<std::uint32_t, kPriorities>;  // of messages
  // Of a link, for lcore 0.
  struct alignas(kCacheLineBytes) Shown {
    std::array<std::atomic<std::uint32_t>, kPriorities> freed{};  // have left its queue again
    std::atomic<std::uint64_t> queue_bytes{0};
  };

  std::uint32_t report_outcomes(std::span<Endpoint* const> programs);
  std::uint32_t pass_captured_packets(PacketTap* tap);
  void end(std::span<const OutboundMessage> messages, Outcome outcome);
  void show(NodeId peer);

  Node& node_;
  Loop& loop_;
  Loop& first_loop_;
  rte_mempool* const pool_;
  const std::uint32_t queue_messages_max_;

  // Between the two.
  LcoreRing<OutboundMessage, kUnderWayMax> sent_;
  LcoreRing<Ended, kUnderWayMax> ended_;
  LcoreRing<Tapped, kLcoreRingPackets> tapped_;
  std::array<Shown, kNodesMax + 1> shown_;  // by peer
  std::atomic<std::uint64_t> links_up_{0}, taps_missed_{0};
  SequenceLocked<NodeReport> shown_report_;

  // Lcore 0's.
  alignas(kCacheLineBytes) std::uint32_t under_way_ = 0;  // sent, and their outcomes not told
  std::uint64_t links_seen_up_ = 0;
  std::array<Counts, kNodesMax + 1> given_{};
  std::array<Nanos, kNodesMax + 1> followed_{};
  NodeReport report_read_{};

  // The lane's.
  alignas(kCacheLineBytes) Nanos now_;
  Nanos report_time_;
  std::uint64_t touched_ = 0;  // bit n: the link to node n + 1 has to be shown
  bool has_delivered_ = false;
  bool is_inbox_full_ = false;
  std::array<Counts, kNodesMax + 1> taken_{};
  LongMessages long_messages_;
  NodeReport report_{};
};

class LaneRelay::Program final : public Endpoint {
 public:
  // Both outlive it.
  Program(LaneRelay& relay, ProgramInbox& inbox, std::uint16_t index)
      : relay_(relay), inbox_(inbox), index_(index) {}

  DeliverResult on_message(const InboundMessage& message) override {
    const DeliverResult result = inbox_.put(message, relay_.long_messages_, index_);
    (result == DeliverResult::kBusy ? relay_.is_inbox_full_ : relay_.has_delivered_) = true;
    if (result != DeliverResult::kBusy) relay_.loop_.count_crossed(1, 0);
    return result;
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    const std::size_t count = inbox_.put(burst);
    relay_.has_delivered_ |= count != 0;
    relay_.loop_.count_crossed(count, 0);
    return count;
  }
  bool has_room(std::uint32_t /*length*/) override {
    const bool may_put = inbox_.may_put();
    relay_.is_inbox_full_ |= !may_put;
    return may_put;
  }
  // Links tell outcomes with their messages.
  void on_outcome(NodeId, std::uint64_t, Outcome) override {}
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override {
    relay_.end(messages, outcome);
  }
  std::uint32_t poll(Nanos, Sender&) override { return 0; }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}

 private:
  LaneRelay& relay_;
  ProgramInbox& inbox_;
  const std::uint16_t index_;
};

}  // namespace ringroad

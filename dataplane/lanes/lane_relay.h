// Carries messages of programs from their home lcore to another lane, and the outcomes back. That
// is needed while the link lacks the home's own lane. Payloads stay where they are.
//
// A message has one slot until its outcome is reported, so neither ring can overflow. At the lane
// it waits in a queue of its peer and priority, so a full link delays no other. Nothing is
// allocated after construction.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <span>
#include <vector>

#include "dataplane/core/endpoint.h"
#include "dataplane/lanes/lcore_ring.h"
#include "dataplane/loop/loop.h"

namespace ringroad {

class LaneRelay {
 public:
  // All outlive it. `node` is that of the lane.
  LaneRelay(Loop& home, Loop& lane, Sender& node);

  // ---- the home lcore

  // Takes messages of one flow, from the first on. Returns how many found room.
  std::uint32_t send(std::span<const OutboundMessage> flow);
  // As Sender::queue_bytes(); 0 before the first message.
  std::uint64_t queue_bytes(NodeId peer) const {
    return queue_bytes_[peer.value].load(std::memory_order_relaxed);
  }
  // Publishes what was sent. Reports outcomes to `programs`, which are by index. Returns how many.
  std::uint32_t poll_home(std::span<Endpoint* const> programs);
  bool has_outcomes() const { return !ended_.empty() || !backlogs_.empty(); }

  // ---- the lane's lcore

  // Takes new messages, offers them, and publishes outcomes. Returns how many left their queues.
  std::uint32_t poll_lane();
  bool has_messages() const { return !sent_.empty() || !untold_.empty(); }
  // Offers waiting messages to the node. Returns how many left their queues.
  std::uint32_t offer();
  // With the token that the node was given.
  void on_outcome(std::uint64_t token, Outcome outcome);
  void on_backlog(const Backlog& backlog);
  // Ends the waiting messages of a program as not sent.
  void cancel(std::uint16_t owner);

 private:
  using Slot = std::uint16_t;
  static constexpr Slot kSlots = 16'384, kNoSlot = kSlots;
  // A peer and priority gets this share of what the others leave. Its receivers may be halted.
  static constexpr std::uint32_t kShare = 2;
  static constexpr std::size_t kQueues = (kNodesMax + 1) * kPriorities, kBurst = 64;

  struct Ended {
    Slot slot;
    Outcome outcome;
  };
  struct Queue {
    Slot first = kNoSlot, last = kNoSlot;
  };

  static std::size_t queue_of(const OutboundMessage& message) {
    return message.to.value * kPriorities + message.priority.value;
  }
  void append(Queue& queue, Slot slot);
  std::uint32_t offer(Queue& queue);

  Loop& home_;
  Loop& lane_;
  Sender& node_;

  // Between the two.
  LcoreRing<Slot, kSlots> sent_;
  LcoreRing<Ended, kSlots> ended_;
  LcoreRing<Backlog, 256> backlogs_;
  std::array<OutboundMessage, kSlots> messages_;
  std::array<std::atomic<std::uint64_t>, kNodesMax + 1> queue_bytes_{};

  // The home's.
  alignas(kCacheLineBytes) std::vector<Slot> free_;
  std::array<std::uint32_t, kQueues> in_flight_{};

  // The lane's.
  alignas(kCacheLineBytes) std::vector<Queue*> waiting_;  // those that are not empty
  std::vector<Backlog> untold_;                           // the latest of each flow, oldest first
  std::array<Queue, kQueues> queues_;
  std::array<Slot, kSlots> next_{};  // in its queue
};

}  // namespace ringroad

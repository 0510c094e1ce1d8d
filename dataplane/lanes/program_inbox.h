// Messages for a program that other io lcores have received. Only lcore 0 touches the program's
// channel. The others put messages into this inbox, and report them as delivered, since the inbox
// counts as a part of the program's own queue. A full inbox is a busy program, and holds up nobody
// else.
//
// Order: a message's outcome leaves only after the message lies here, and a flow changes its lane
// only after that outcome (core/flow_lane.h). So whatever the flow sends next arrives later, on
// any lane. Lcore 0 empties the inbox before it delivers a message of lane 0.
//
// Payloads stay in the frames that brought them: each entry, or the last of a burst, holds a
// reference to its packet. A message in several frames takes a place among a few long ones. A
// program that does not read holds up no other: each has a place of its own, and a limit of frames.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/limits.h"
#include "dataplane/core/endpoint.h"

namespace ringroad {

// Messages in several frames, of one lcore. That one fills a place, lcore 0 frees it.
class LongMessages {
 public:
  struct Place {
    std::atomic<bool> is_taken{false};
    std::vector<std::span<const std::byte>> pieces;
    std::vector<rte_mbuf*> frames;
  };
  explicit LongMessages(std::uint32_t pieces_max);
  // Null: the program's own place is taken, and so are those for all.
  Place* take(const InboundMessage& message, std::uint16_t program);
  static void free(Place& place);

 private:
  std::array<Place, kEndpointsMax> own_;
  std::array<Place, 16> shared_;
};

class ProgramInbox {
 public:
  // Only lcore 0 calls `program`, which outlives this.
  explicit ProgramInbox(Endpoint& program) : program_(program) {}
  // Drops what is left. No other lcore uses it any more.
  ~ProgramInbox();

  // ---- any other lcore

  // How many messages found room, from the first on.
  std::size_t put(const InboundBurst& burst);
  // kDelivered or kBusy.
  [[nodiscard]] DeliverResult put(const InboundMessage& message, LongMessages& long_messages,
                                  std::uint16_t program);

  // Whether there may be room for one more.
  bool may_put() const {
    return frames_.load(std::memory_order_relaxed) < frames_max_.load(std::memory_order_relaxed) &&
           tail_.load(std::memory_order_relaxed) - head_.load(std::memory_order_relaxed) < kEntries;
  }

  // ---- lcore 0

  // How many frames it may hold from now on.
  void set_frames_max(std::uint32_t frames) {
    frames_max_.store(frames, std::memory_order_relaxed);
  }
  // Delivers what it can. Whether it has delivered all that was put before the call.
  bool drain() { return is_empty() || deliver(); }
  // Messages, since the last call.
  std::uint32_t take_delivered() { return std::exchange(delivered_, 0); }
  // A program that is busy wakes the lcore when it has room again.
  bool is_idle() const { return is_busy_ || is_empty(); }

 private:
  static constexpr std::uint32_t kEntries = 512;
  static constexpr std::size_t kBurst = 32;

  struct Entry {
    std::atomic<std::uint64_t> ready{0};  // its number and one more, once it is written
    const std::byte* data = nullptr;
    rte_mbuf* frame = nullptr;  // null: a later entry refers to it
    LongMessages::Place* place = nullptr;
    std::uint32_t length = 0;
    MessageType type;
    NodeId from;
    Priority priority;
  };

  std::uint32_t reserve(std::uint32_t wanted, std::uint64_t& first);
  Entry& entry(std::uint64_t number) { return entries_[number % kEntries]; }
  bool is_ready(std::uint64_t number) {
    return entry(number).ready.load(std::memory_order_acquire) == number + 1;
  }
  bool is_empty() const {
    return tail_.load(std::memory_order_acquire) == head_.load(std::memory_order_relaxed);
  }
  bool deliver();
  std::size_t deliver_burst(std::uint64_t first);
  bool deliver_one(Entry& first);
  void drop(std::uint64_t first, std::size_t count);

  alignas(kCacheLineBytes) std::atomic<std::uint64_t> tail_{0};  // reserved by the other lcores
  std::atomic<std::uint32_t> frames_{0};                         // that entries refer to
  std::atomic<std::uint32_t> frames_max_{kInboxFrames};
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> head_{0};
  std::uint32_t delivered_ = 0;
  bool is_busy_ = false;
  Endpoint& program_;
  std::array<Entry, kEntries> entries_;
};

}  // namespace ringroad

// Messages for a program that other io lcores have received. Only lcore 0 touches the program's
// channel. The others put messages into this inbox, and report them as delivered, since the inbox
// counts as a part of the program's own queue. A full inbox is a busy program, and holds up nobody
// else.
//
// Order: a message's outcome leaves only after the message lies here, and a flow changes its lane
// only after that outcome (core/lane_choice.h). So whatever the flow sends next arrives later, on
// any lane. Lcore 0 empties the inbox before it delivers a message of its own lanes.
//
// Payloads stay in the frames that brought them: each entry, or the last of a burst, holds a
// reference to its packet. A message in several frames takes a place among a few long ones. A
// program that does not read holds up no other: each has a place of its own, and a limit of frames.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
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

class ProgramInbox final : public Endpoint {
 public:
  ProgramInbox();
  ~ProgramInbox() override { clear(); }

  // ---- any other lcore

  // How many messages found room, from the first on.
  std::size_t put(const InboundBurst& burst);
  // kDelivered or kBusy.
  [[nodiscard]] DeliverResult put(const InboundMessage& message, LongMessages& long_messages,
                                  std::uint16_t program);

  // Whether there may be room for one more.
  bool may_put() const {
    return frames_.load(std::memory_order_relaxed) < kInboxFrames &&
           tail_.load(std::memory_order_relaxed) - head_.load(std::memory_order_relaxed) < kEntries;
  }

  // ---- lcore 0

  // Stands between the node and the program's endpoint from now on.
  Endpoint& lead_to(Endpoint& program);
  void leave();
  // How many frames it may hold from now on.
  void set_frames_max(std::uint32_t frames) {
    frames_max_.store(frames, std::memory_order_relaxed);
  }
  // Drops what another lcore has put here before it knew that the program had left.
  void tidy() {
    if (program_ == nullptr) clear();
  }

  DeliverResult on_message(const InboundMessage& message) override {
    return drain() ? program_->on_message(message) : DeliverResult::kBusy;
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    return drain() ? program_->on_messages(burst) : 0;
  }
  bool has_room(std::uint32_t length) override { return drain() && program_->has_room(length); }
  void on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) override {
    program_->on_outcome(peer, token, outcome);
  }
  void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) override {
    program_->on_outcomes(messages, outcome);
  }
  std::uint32_t poll(Nanos now, Sender& sender) override;
  void publish() override { program_->publish(); }
  // A program that is busy wakes the lcore when it has room again.
  bool arm() override { return program_->arm() && (is_busy_ || is_empty()); }
  void disarm() override { program_->disarm(); }
  void on_peers(const Sender& sender) override { program_->on_peers(sender); }
  void set_trace(MessageTrace* trace) override { program_->set_trace(trace); }
  Nanos next_deadline() const override { return program_->next_deadline(); }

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
  // Delivers what it can. Whether nothing is left.
  bool drain() { return is_empty() || deliver(); }
  bool deliver();
  std::size_t deliver_burst(std::uint64_t first);
  bool deliver_one(Entry& first);
  void drop(std::uint64_t first, std::size_t count);
  void clear();

  alignas(kCacheLineBytes) std::atomic<std::uint64_t> tail_{0};  // reserved by the other lcores
  std::atomic<std::uint32_t> frames_{0};                         // that entries refer to
  std::atomic<std::uint32_t> frames_max_{kInboxFrames};
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> head_{0};
  std::uint32_t delivered_ = 0;  // since the last poll()
  bool is_busy_ = false;
  Endpoint* program_ = nullptr;
  std::unique_ptr<Entry[]> entries_;
};

// The program as another lcore's delivery sees it.
class InboxFront final : public Endpoint {
 public:
  InboxFront(ProgramInbox& inbox, LongMessages& long_messages, std::uint16_t program)
      : inbox_(inbox), long_messages_(long_messages), program_(program) {}

  DeliverResult on_message(const InboundMessage& message) override {
    return note(inbox_.put(message, long_messages_, program_));
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    const std::size_t count = inbox_.put(burst);
    has_put_ = has_put_ || count != 0;
    return count;
  }
  bool has_room(std::uint32_t) override { return inbox_.may_put(); }
  // Outcomes go to lcore 0 by another way.
  void on_outcome(NodeId, std::uint64_t, Outcome) override {}
  std::uint32_t poll(Nanos, Sender&) override { return 0; }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}

  // Whether it has put anything since the last call.
  bool take_news() { return std::exchange(has_put_, false); }

 private:
  DeliverResult note(DeliverResult result) {
    has_put_ = has_put_ || result == DeliverResult::kDelivered;
    return result;
  }

  ProgramInbox& inbox_;
  LongMessages& long_messages_;
  const std::uint16_t program_;
  bool has_put_ = false;
};

}  // namespace ringroad

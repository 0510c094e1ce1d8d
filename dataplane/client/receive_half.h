// The receiving half of an attachment. receive() belongs to one thread at a time; release() may be
// called by any, under the Context's lock for it.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

#include "dataplane/client/attachment.h"
#include "dataplane/client/dist_net.h"
#include "dataplane/host/lane_reader.h"

namespace ringroad::client {

class ReceiveHalf {
 public:
  explicit ReceiveHalf(Attachment& attachment)
      : attachment_(attachment),
        control_(attachment.control()),
        ring_(attachment.at<host::ReceiveDescriptor>(attachment.offer().geometry.receive_ring)),
        returns_(attachment.at<std::uint32_t>(attachment.offer().geometry.return_ring)),
        arena_(attachment.at<std::byte>(attachment.offer().geometry.receive_arena)),
        lanes_(host::LaneArea::in(attachment.at<std::byte>(0), attachment.offer().geometry,
                                  attachment.lanes())) {}

  bool has_messages() const {
    if (has_lanes()) return lanes_.has_messages();
    return control_.dataplane.receive_tail.load(std::memory_order_acquire) != head_;
  }

  std::uint32_t receive(dist_net_message_t* messages, std::uint32_t count) {
    if (has_lanes()) return receive_from_lanes(messages, count);
    // The dataplane writes the tail's cache line, so it is read only when the known messages are
    // too few.
    if (tail_seen_ - head_ < count) {
      tail_seen_ = control_.dataplane.receive_tail.load(std::memory_order_acquire);
    }
    const std::uint32_t taken = std::min(count, tail_seen_ - head_);
    const std::uint32_t at = head_ % host::kReceiveSlots;
    const std::uint32_t before_end = std::min(taken, host::kReceiveSlots - at);
    read(ring_ + at, arena_, 0, {messages, before_end});
    if (before_end < taken) read(ring_, arena_, 0, {messages + before_end, taken - before_end});
    head_ += taken;
    if (taken != 0) control_.reader.received.store(head_, std::memory_order_relaxed);
    return taken;
  }

  // Returns whether the dataplane had to be woken.
  bool release(const dist_net_message_t* messages, std::uint32_t count) {
    const std::uint32_t tail = std::exchange(return_tail_, return_tail_ + count);
    if (has_lanes()) {
      for (const dist_net_message_t& message : std::span(messages, count)) {
        // A wrong handle stays wrong, so that the dataplane counts it.
        const std::uint32_t lane = std::min(message.handle >> kLaneShift, lanes_.area().lanes - 1);
        lanes_.give_back(lane, message.handle - (lane << kLaneShift));
      }
      lanes_.publish_returns();
    } else {
      std::uint32_t* const returns = returns_;
#pragma GCC unroll 4
      for (std::uint32_t i = 0; i < count; ++i) {
        returns[(tail + i) % host::kReceiveSlots] = messages[i].handle;
      }
      control_.application.return_tail.store(return_tail_, std::memory_order_release);
    }
    return attachment_.wake_dataplane(host::kWakeForReturns);
  }

  // Pages with all payloads that the program holds. From any thread, under the lock of release().
  std::span<std::byte> held_memory() const {
    if (static_cast<std::uint32_t>(messages_received()) == return_tail_) return {};
    return has_lanes() ? lanes_.memory_in_use() : std::span(arena_, lanes_.area().arena_bytes);
  }

  // Live messages that have skipped the program. From any thread.
  std::uint64_t missed() const {
    std::uint64_t count = control_.reader.missed.load(std::memory_order_relaxed);
    for (std::uint32_t lane = 0; lane < lanes_.area().lanes; ++lane) {
      count += lanes_.area().rings(lane).reader.missed.load(std::memory_order_relaxed);
    }
    return count;
  }
  std::uint64_t messages_received() const { return messages_.load(std::memory_order_relaxed); }
  std::uint64_t bytes_received() const { return bytes_.load(std::memory_order_relaxed); }

 private:
  static constexpr unsigned kLaneShift = host::ReceiveDescriptor::kHandleBits;  // in a handle

  bool has_lanes() const { return lanes_.area().lanes != 0; }

  std::uint32_t receive_from_lanes(dist_net_message_t* messages, std::uint32_t count) {
    std::uint32_t taken = 0;
    while (taken < count) {
      const auto [lane, run] = lanes_.peek(count - taken);
      if (run.empty()) break;
      read(run.data(), lanes_.area().arena(lane), lane, {messages + taken, run.size()});
      lanes_.pop(lane, run.size());
      taken += static_cast<std::uint32_t>(run.size());
    }
    return taken;
  }

  void read(const host::ReceiveDescriptor* next, const std::byte* arena, std::uint32_t lane,
            std::span<dist_net_message_t> messages) {
    std::uint64_t bytes = 0;
    for (dist_net_message_t& message : messages) {
      const host::ReceiveDescriptor descriptor = *next++;
      // Two words, so that the compiler does not gather the four fields in a vector.
      const std::uint64_t origin = descriptor.from() | std::uint64_t{descriptor.type} << 32;
      const std::uint64_t rest =
          descriptor.priority() | std::uint64_t{descriptor.handle() | lane << kLaneShift} << 32;
      message.payload = arena + descriptor.offset;
      message.size = descriptor.length;
      static_assert(offsetof(dist_net_message_t, from) == 16 && sizeof message == 32);
      host::write_words(reinterpret_cast<std::array<std::uint32_t, 4>*>(&message.from), origin,
                        rest);
      __builtin_prefetch(message.payload);
      bytes += descriptor.length;
    }
    messages_.store(messages_received() + messages.size(), std::memory_order_relaxed);
    bytes_.store(bytes_received() + bytes, std::memory_order_relaxed);
  }

  Attachment& attachment_;
  host::ChannelControl& control_;
  const host::ReceiveDescriptor* ring_;
  std::uint32_t* returns_;
  std::byte* arena_;
  host::LaneReader lanes_;  // in place of those three, on a node with several io lcores
  std::uint32_t head_ = 0, tail_seen_ = 0, return_tail_ = 0;
  std::atomic<std::uint64_t> messages_{0}, bytes_{0};  // written by receive() alone
};

}  // namespace ringroad::client

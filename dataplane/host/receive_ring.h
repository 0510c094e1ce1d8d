// The writing end of a receive ring: copies messages into its arena, and takes back those that were
// read. Owned by one io lcore. Nothing is allocated after construction.
//
// The reader is not trusted: each value that it writes is read once, and then checked.
// Invariant: delivered and not returned never exceeds kReceiveSlots.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "dataplane/core/endpoint.h"
#include "dataplane/host/block_allocator.h"
#include "dataplane/host/lane_layout.h"
#include "dataplane/host/protocol.h"

namespace ringroad::host {

inline constexpr std::uint32_t kViolationsMax = 16;
inline constexpr std::uint32_t kLocalBurst = 32;  // messages that are delivered at a time

// For a counter with one writer, and readers on other threads.
inline void add(std::uint64_t& counter, std::uint64_t n = 1) {
  std::atomic_ref{counter}.store(counter + n, std::memory_order_relaxed);
}

// The reader of one or more receive rings, as their writers see it. Any io lcore may call these.
class RingReader {
 public:
  // Follows a full fence.
  virtual void wake() = 0;
  // It has written what no library writes. A sum of kViolationsMax breaks it.
  virtual void violation(std::uint32_t weight) = 0;
  // Its node.
  virtual NodeId node() const = 0;
  bool is_broken() const { return is_broken_.load(std::memory_order_acquire); }
  std::uint32_t draw_ticket() { return ticket_.value.fetch_add(1, std::memory_order_relaxed); }

 protected:
  ~RingReader() = default;
  // True the first time.
  bool mark_broken() { return !is_broken_.exchange(true); }

 private:
  std::atomic<bool> is_broken_{false};
  Line<std::uint32_t> ticket_{};
};

class ReceiveRing final : public Inbox {
 public:
  // The only ring of a segment, or that of one lane. The memory and the reader outlive it.
  ReceiveRing(std::byte* segment, const ChannelGeometry& geometry, RingReader& reader);
  ReceiveRing(const LaneArea& area, std::size_t lane, RingReader& reader);

  // As those of Endpoint. `is_far`: the reader's core (CoreDistance).
  DeliverResult put(const InboundMessage& message);
  std::size_t put(const InboundBurst& burst, bool is_far);

  std::optional<Space> space(std::uint32_t block_bytes, std::uint64_t bytes_wanted) override;
  bool has_read_all() const override {
    return counts_.received.load(std::memory_order_relaxed) == receive_tail_;
  }
  void await_space(bool is_blocking) override {
    stalled_ = true;
    if (is_blocking) add(refusals_);
  }
  void on_missed() override {
    counts_.missed.fetch_add(1, std::memory_order_relaxed);
    add(refusals_);
  }

  bool has_unpublished() const { return published_tail_ != receive_tail_; }
  void publish();

  std::uint32_t take_returns();
  std::uint32_t return_tail() const { return return_tail_.load(std::memory_order_acquire); }
  bool has_returns() const { return return_tail() != return_head_; }
  bool is_stalled() const { return stalled_; }  // something has waited since the latest delivery
  std::uint32_t slots_in_use() const { return kReceiveSlots - free_slot_count_; }
  // From any thread.
  void add_counts_to(ChannelCounts& sum);

 private:
  // Holds a message that was delivered and not returned.
  struct Slot {
    std::uint32_t handle;  // that the reader returns; without a message, one of another slot
    std::uint32_t block;   // its offset, and in the bits below that its order
  };

  void free_all_slots();
  void show();
  void show_if_local(NodeId from);
  std::uint32_t allocate(std::uint32_t length);
  void take_return_run(std::uint32_t tail);
  template <typename LengthOf>
  std::size_t put_first(const InboundBurst& burst, std::size_t most, bool is_far,
                        LengthOf length_of);
  template <typename LengthOf>
  std::size_t place(LengthOf length_of, bool asks_for_lines, std::span<std::uint32_t> blocks);
  template <typename LengthOf>
  void describe(const InboundBurst& burst, std::span<const std::uint32_t> blocks,
                LengthOf length_of);

  RingReader& reader_;
  std::atomic<std::uint32_t>& shared_tail_;
  const std::atomic<std::uint32_t>& return_tail_;
  ReaderCounts& counts_;
  ReceiveDescriptor* const receive_ring_;
  const std::uint32_t* const return_ring_;
  std::uint32_t* const tickets_ = nullptr;
  std::byte* const receive_arena_;

  std::uint32_t receive_tail_ = 0, shown_tail_ = 0, published_tail_ = 0, return_head_ = 0;
  std::uint32_t free_slot_count_ = kReceiveSlots;
  bool stalled_ = false;
  std::uint64_t messages_ = 0, bytes_ = 0, refusals_ = 0;
  BlockAllocator receive_blocks_;
  std::vector<Slot> slots_{kReceiveSlots};
  std::array<std::uint32_t, kReceiveSlots>
      free_handles_{};  // of free slots, for their next message
};

}  // namespace ringroad::host

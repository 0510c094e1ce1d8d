// Each step handles a whole burst before the next step begins. So the cache lines that it needs
// come from the other core together.
#include "dataplane/host/receive_ring.h"

#include <algorithm>
#include <cstring>

#include "dataplane/base/copy_bytes.h"
#include "dataplane/base/stream_bytes.h"

namespace ringroad::host {
namespace {

constexpr std::uint32_t kReturnsALine = kCacheLineBytes / sizeof(std::uint32_t);

// The slot's handle for its next message.
constexpr std::uint32_t next_handle(std::uint32_t handle) {
  return (handle + kReceiveSlots) & ((1U << ReceiveDescriptor::kHandleBits) - 1);
}

// From 16 to 64 bytes, in four pieces that overlap.
struct LineCopy {
  explicit LineCopy(std::size_t size)
      : last(size - 16),
        second(std::min<std::size_t>(16, last)),
        third(std::min<std::size_t>(32, last)) {}
  void operator()(std::byte* to, const std::byte* from, std::size_t /*size*/) const {
    copy_fixed<16>(to, from);
    copy_fixed<16>(to + second, from + second);
    copy_fixed<16>(to + third, from + third);
    copy_fixed<16>(to + last, from + last);
  }

  std::size_t last, second, third;
};

}  // namespace

ReceiveRing::ReceiveRing(std::byte* segment, const ChannelGeometry& geometry, RingReader& reader)
    : reader_(reader),
      shared_tail_(reinterpret_cast<ChannelControl*>(segment)->dataplane.receive_tail),
      return_tail_(reinterpret_cast<ChannelControl*>(segment)->application.return_tail),
      counts_(reinterpret_cast<ChannelControl*>(segment)->reader),
      receive_ring_(reinterpret_cast<ReceiveDescriptor*>(segment + geometry.receive_ring)),
      return_ring_(reinterpret_cast<std::uint32_t*>(segment + geometry.return_ring)),
      receive_arena_(segment + geometry.receive_arena),
      receive_blocks_(geometry.receive_arena_bytes) {
  free_all_slots();
}

ReceiveRing::ReceiveRing(const LaneArea& area, std::size_t lane, RingReader& reader)
    : reader_(reader),
      shared_tail_(area.rings(lane).receive_tail.value),
      return_tail_(area.rings(lane).return_tail.value),
      counts_(area.rings(lane).reader),
      receive_ring_(area.rings(lane).descriptors.data()),
      return_ring_(area.rings(lane).returns.data()),
      tickets_(area.rings(lane).tickets.data()),
      receive_arena_(area.arena(lane)),
      receive_blocks_(area.arena_bytes) {
  free_all_slots();
}

void ReceiveRing::free_all_slots() {
  for (std::uint32_t i = 0; i < kReceiveSlots; ++i) {
    free_handles_[i] = kReceiveSlots - 1 - i;
    slots_[i].handle = ~i;
  }
}

// A block, if there is a slot too. Else BlockAllocator::kNone.
std::uint32_t ReceiveRing::allocate(std::uint32_t length) {
  if (free_slot_count_ == 0) take_returns();
  const std::uint32_t offset =
      free_slot_count_ == 0 ? BlockAllocator::kNone : receive_blocks_.allocate(length);
  if (offset == BlockAllocator::kNone) await_space(true);
  return offset;
}

std::optional<Space> ReceiveRing::space(std::uint32_t block_bytes, std::uint64_t bytes_wanted) {
  take_returns();
  if (reader_.is_broken()) return std::nullopt;
  // Starter credit is for small blocks, which are cut from large ones only when they run out.
  const auto look = [&] {
    const auto free = receive_blocks_.free_bytes(kSmallBlockBytes, block_bytes);
    return Space{.used = {slots_in_use(), receive_blocks_.arena_bytes() - free.all},
                 .free_messages = std::int64_t{free_slot_count_} - kStarterSpace.messages,
                 .free_bytes = std::min<std::int64_t>(
                     free.large, std::int64_t{free.small} - kStarterSpace.bytes),
                 .bytes_max = receive_blocks_.arena_bytes() - kStarterSpace.bytes,
                 .released = return_head_};
  };
  const Space space = look();
  const bool is_short = space.free_bytes < static_cast<std::int64_t>(bytes_wanted);
  return is_short && receive_blocks_.drain_caches() ? look() : space;
}

DeliverResult ReceiveRing::put(const InboundMessage& message) {
  if (reader_.is_broken()) return DeliverResult::kNoReceiver;
  const std::uint32_t offset = allocate(message.length);
  if (offset == BlockAllocator::kNone) return DeliverResult::kBusy;
  message.copy_to(receive_arena_ + offset);
  const std::uint32_t block = offset | BlockAllocator::order_of(message.length);
  describe({message.from, message.type, message.priority}, {&block, 1},
           [&message](std::size_t) { return message.length; });
  show_if_local(message.from);
  return DeliverResult::kDelivered;
}

// Finds a block for each payload, as far as there are any: its offset, and in the bits below that
// its order.
template <typename LengthOf>
std::size_t ReceiveRing::place(LengthOf length_of, bool asks_for_lines,
                               std::span<std::uint32_t> blocks) {
  std::size_t placed = 0;
  while (placed < blocks.size()) {
    // Blocks of one size at a time.
    const std::uint32_t length = length_of(placed);
    const auto alike = BlockAllocator::lengths_like(length);
    std::size_t end = placed + 1;
    while (end < blocks.size() && alike.has(length_of(end))) ++end;
    const std::span found = blocks.subspan(
        placed, receive_blocks_.allocate_burst(length, blocks.subspan(placed, end - placed)));
    if (asks_for_lines && !BlockAllocator::can_foresee(length)) {
      for (const std::uint32_t offset : found) prefetch_to_write(receive_arena_ + offset);
    }
    const std::uint32_t order = BlockAllocator::order_of(length);
    if (order != 0) {
      for (std::uint32_t& block : found) block |= order;
    }
    placed += found.size();
    if (placed != end) break;
  }
  return placed;
}

// Where all messages have one length, the compiler takes all that depends on it out of the loops.
std::size_t ReceiveRing::put(const InboundBurst& burst, bool is_far) {
  if (reader_.is_broken()) return 0;
  if (free_slot_count_ < burst.payloads.size()) take_returns();
  const std::size_t room =
      std::min<std::size_t>({burst.payloads.size(), free_slot_count_, kLocalBurst});
  if (room == 0) return 0;
  if (const std::uint32_t length = burst.same_length; length != 0) {
    return put_first(burst, room, is_far, [length](std::size_t) { return length; });
  }
  std::array<std::uint32_t, kLocalBurst> lengths;
  for (std::size_t i = 0; i < room; ++i) lengths[i] = burst.length(i);
  return put_first(burst, room, is_far, [&lengths](std::size_t i) { return lengths[i]; });
}

template <typename LengthOf>
std::size_t ReceiveRing::put_first(const InboundBurst& burst, std::size_t most, bool is_far,
                                   LengthOf length_of) {
  // Judged by the first payload; the others are mostly like it.
  const bool streams = is_far && is_worth_streaming(most, length_of(0));
  std::array<std::uint32_t, kLocalBurst> blocks;
  const std::size_t count = place(length_of, !streams, std::span{blocks}.first(most));
  if (count == 0) return 0;
  const auto copy_all = [&, arena = receive_arena_, payloads = burst.payloads.data()](auto copy) {
    for (std::size_t i = 0; i < count; ++i) {
      std::byte* const to = arena + (blocks[i] & ~BlockAllocator::kOrderMask);
      const std::span<const std::byte> payload = payloads[i];
      if (payload.size() == length_of(i)) [[likely]] {
        copy(to, payload.data(), length_of(i));
      } else {
        std::memcpy(to, payload.data(), payload.size());
        std::memcpy(to + payload.size(), burst.rests[i].data(), burst.rests[i].size());
      }
    }
  };
  if (streams) {
    copy_all([](auto... arguments) { stream_bytes(arguments...); });
  } else if (burst.same_length >= 16 && burst.same_length <= 64) {
    copy_all(LineCopy(burst.same_length));
  } else {
    copy_all([](auto... arguments) { copy_payload(arguments...); });
  }
  describe(burst, std::span{blocks}.first(count), length_of);  // while what was streamed leaves
  if (streams) end_stream();
  show_if_local(burst.from);
  // The next burst is likely to be as this one: asks for the lines it will write.
  for (std::size_t i = 0; i < count; i += kDescriptorsALine) {
    prefetch_to_write(&receive_ring_[(receive_tail_ + i) % kReceiveSlots]);
  }
  if (streams) return count;
  receive_blocks_.foresee(
      length_of(0), static_cast<std::uint32_t>(count),
      [arena = receive_arena_](std::uint32_t offset) { prefetch_to_write(arena + offset); });
  return count;
}

// Gives a slot and a descriptor to the first messages of the burst, which lie in these blocks.
template <typename LengthOf>
void ReceiveRing::describe(const InboundBurst& burst, std::span<const std::uint32_t> blocks,
                           LengthOf length_of) {
  // Locals, since the program's memory might be any of ours as far as the compiler knows.
  Slot* const slots = slots_.data();
  const std::uint32_t* next_free = free_handles_.data() + free_slot_count_;
  const std::uint64_t header =
      burst.type.value |
      std::uint64_t{ReceiveDescriptor::rest_of(burst.from.value, burst.priority.value)} << 32;
  const auto count = static_cast<std::uint32_t>(blocks.size());
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < count;) {
    const std::size_t at = (receive_tail_ + i) % kReceiveSlots;
    ReceiveDescriptor* to = receive_ring_ + at;
    for (const std::size_t end = std::min<std::size_t>(count, i + kReceiveSlots - at); i < end;
         ++i) {
      const std::uint64_t length = length_of(i);
      const std::uint32_t handle = *--next_free, block = blocks[i];
      Slot& slot = slots[handle % kReceiveSlots];
      slot.handle = handle;
      slot.block = block;
      write_words(to++, (block & ~BlockAllocator::kOrderMask) | length << 32,
                  header | std::uint64_t{handle} << 32);
      bytes += length;
    }
  }
  receive_tail_ += count;
  free_slot_count_ -= count;
  stalled_ = false;
  add(messages_, count);
  add(bytes_, bytes);
}

std::uint32_t ReceiveRing::take_returns() {
  if (reader_.is_broken()) return 0;
  const std::uint32_t tail = return_tail();
  const std::uint32_t count = tail - return_head_;
  if (count == 0) return 0;
  if (count > kReceiveSlots) {
    reader_.violation(kViolationsMax);
    return 0;
  }
  for (std::uint32_t i = 0; i < count; i += kReturnsALine) {
    __builtin_prefetch(&return_ring_[(return_head_ + i) % kReceiveSlots]);
  }
  while (return_head_ != tail && !reader_.is_broken()) take_return_run(tail);
  return count;
}

// Some of the returns before `tail`: those with blocks of one size, which go back together, or one
// that names no slot.
void ReceiveRing::take_return_run(std::uint32_t tail) {
  std::array<std::uint32_t, 2 * kLocalBurst> offsets;
  Slot* const slots = slots_.data();
  const std::uint32_t at = return_head_ % kReceiveSlots;
  const std::uint32_t* const returns = return_ring_ + at;
  std::uint32_t* const free_handles = free_handles_.data() + free_slot_count_;
  const std::size_t most =
      std::min<std::size_t>({tail - return_head_, kReceiveSlots - at, offsets.size()});
  const std::uint32_t order =
      slots[word_once<std::uint32_t>(returns) % kReceiveSlots].block & BlockAllocator::kOrderMask;
  std::size_t run = 0;
  for (; run < most; ++run) {
    const auto handle = word_once<std::uint32_t>(returns + run);
    Slot& slot = slots[handle % kReceiveSlots];
    const std::uint32_t offset = slot.block ^ order;
    if (slot.handle != handle || (offset & BlockAllocator::kOrderMask) != 0) break;
    offsets[run] = offset;
    slot.handle = ~handle;  // names another slot, so that nothing returned here is like it
    free_handles[run] = next_handle(handle);
  }
  if (run == 0) {
    ++return_head_;
    return reader_.violation(1);
  }
  return_head_ += static_cast<std::uint32_t>(run);
  free_slot_count_ += static_cast<std::uint32_t>(run);
  receive_blocks_.release_burst(std::span{offsets}.first(run),
                                static_cast<BlockAllocator::Order>(order));
}

// The sender may learn the outcome before this ring's turn to publish.
void ReceiveRing::show_if_local(NodeId from) {
  if (tickets_ != nullptr && from == reader_.node()) show();
}

void ReceiveRing::publish() {
  published_tail_ = receive_tail_;
  show();
}

void ReceiveRing::show() {
  if (shown_tail_ == receive_tail_) return;
  if (tickets_ != nullptr) {
    const std::uint32_t ticket = reader_.draw_ticket(), end = receive_tail_;
    for (std::uint32_t at = shown_tail_; at != end; ++at) tickets_[at % kReceiveSlots] = ticket;
  }
  shown_tail_ = receive_tail_;
  shared_tail_.store(receive_tail_, std::memory_order_release);
}

void ReceiveRing::add_counts_to(ChannelCounts& sum) {
  sum.messages_received += std::atomic_ref{messages_}.load(std::memory_order_relaxed);
  sum.bytes_received += std::atomic_ref{bytes_}.load(std::memory_order_relaxed);
  sum.receive_busy += std::atomic_ref{refusals_}.load(std::memory_order_relaxed);
}

}  // namespace ringroad::host

// Allocates blocks of an arena, which may come back in any order. It is a binary buddy allocator
// with caches in front. With the same sizes again and again, a call is a push or pop in the same
// cache lines. Out-of-order return is the point: one peer that never answers pins its own messages,
// not the arena.
//
// Caches of small blocks are first in, first out: which ones come next is known early enough to ask
// for their lines, which another core has. Those of large blocks are last in, first out: of many
// lines the warm ones are worth more.
//
// All bookkeeping is in private memory; the arena itself is never touched. Owned by one thread (or
// one lock). Nothing is allocated after construction.
//
// Invariant: a block is in exactly one of: handed out, a cache, the buddy lists, split.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/base/copy_bytes.h"
#include "dataplane/core/message.h"

namespace ringroad::host {

class BlockAllocator {
 public:
  static constexpr std::uint32_t kNone = ~std::uint32_t{0};
  static constexpr std::uint32_t kBlockBytes = 64;

  // Blocks of 2^order times kBlockBytes.
  using Order = std::uint8_t;
  static constexpr Order order_of(std::uint32_t bytes) {
    return static_cast<Order>(std::countr_zero(block_bytes(bytes) / kBlockBytes));
  }

  explicit BlockAllocator(std::uint32_t arena_bytes)
      : blocks_(arena_bytes / kBlockBytes),
        links_((blocks_ + 1) / 2, Links{kNone, kNone}),
        free_order_(blocks_, kNotFree) {
    heads_.fill(kNone);
    for (unsigned order = 0; order < kOrders; ++order) {
      // No more than a quarter of the arena waits in any one cache.
      const std::uint32_t depth = std::min(kCacheDepthMax, (blocks_ / 4) >> order);
      caches_[order].depth = depth;
      caches_[order].offsets.resize(std::bit_ceil(depth));
      caches_[order].mask = std::bit_ceil(depth) - 1;
      caches_[order].is_fifo = order <= kFifoOrderMax;
    }
    std::uint32_t block = 0;
    while (block < blocks_) {
      unsigned order =
          block == 0 ? kOrders - 1 : std::min<unsigned>(kOrders - 1, std::countr_zero(block));
      while (block + (1U << order) > blocks_) --order;
      push_free(block, order);
      block += 1U << order;
    }
  }

  // The size of the block for a payload of `bytes`.
  static constexpr std::uint32_t block_bytes(std::uint32_t bytes) { return block_bytes_of(bytes); }
  static_assert(block_bytes_of(0) == kBlockBytes);

  // The bits that are 0 in every offset. There is room for a block's order.
  static constexpr std::uint32_t kOrderMask = kBlockBytes - 1;

  // The lengths of payloads that share a block size.
  struct Lengths {
    std::uint32_t least, most;
    constexpr bool has(std::uint64_t bytes) const { return bytes - least <= most - least; }
  };
  static constexpr Lengths lengths_like(std::uint32_t bytes) {
    const std::uint32_t most = block_bytes(bytes);
    return {most == kBlockBytes ? 0 : most / 2 + 1, most};
  }

  // The offset of a block for `bytes` (aligned to 64), or kNone when there is none.
  [[nodiscard]] std::uint32_t allocate(std::uint32_t bytes) {
    const unsigned order = order_of(bytes);
    if (order >= kOrders) return kNone;
    Cache& cache = caches_[order];
    if (cache.count != 0) [[likely]] {
      return cache.offsets[cache.take(1) & cache.mask];
    }
    std::uint32_t block = take(order);
    if (block == kNone) {
      if (!drain_caches()) return kNone;
      block = take(order);
    }
    return block == kNone ? kNone : block * kBlockBytes;
  }

  // As many of them as there are, and as `offsets` has room for; returns how many.
  [[nodiscard]] std::size_t allocate_burst(std::uint32_t bytes, std::span<std::uint32_t> offsets) {
    const unsigned order = order_of(bytes);
    if (order >= kOrders) return 0;
    Cache& cache = caches_[order];
    const std::uint32_t cached = std::min(static_cast<std::uint32_t>(offsets.size()), cache.count);
    const std::uint32_t first = cache.take(cached) & cache.mask;
    const std::uint32_t straight = std::min(cached, cache.mask + 1 - first);
    copy_offsets(offsets.data(), &cache.offsets[first], straight);
    copy_offsets(offsets.data() + straight, cache.offsets.data(), cached - straight);
    std::size_t count = cached;
    while (count < offsets.size()) {
      offsets[count] = allocate(bytes);
      if (offsets[count] == kNone) break;
      ++count;
    }
    return count;
  }

  // Takes back what allocate(bytes) returned; `bytes` needs the same block as then.
  void release(std::uint32_t offset, std::uint32_t bytes) {
    const Order order = order_of(bytes);
    Cache& cache = caches_[order];
    if (cache.count < cache.depth) [[likely]] {
      cache.offsets[(cache.first + cache.count++) & cache.mask] = offset;
    } else {
      merge(offset / kBlockBytes, order);
    }
  }
  void release_burst(std::span<const std::uint32_t> offsets, Order order) {
    Cache& cache = caches_[order];
    const std::uint32_t cached =
        std::min(static_cast<std::uint32_t>(offsets.size()), cache.depth - cache.count);
    const std::uint32_t next = (cache.first + cache.count) & cache.mask;
    const std::uint32_t straight = std::min(cached, cache.mask + 1 - next);
    copy_offsets(&cache.offsets[next], offsets.data(), straight);
    copy_offsets(cache.offsets.data(), offsets.data() + straight, cached - straight);
    cache.count += cached;
    for (const std::uint32_t offset : offsets.subspan(cached)) merge(offset / kBlockBytes, order);
  }

  std::uint32_t arena_bytes() const { return blocks_ * kBlockBytes; }
  struct FreeBytes {
    std::uint32_t all = 0, small = 0, large = 0;
  };
  // Of all free blocks, and of those with at least so many bytes. Blocks of up to that size are
  // found, in any order, as long as their sum is no more. drain_caches() may make it more.
  FreeBytes free_bytes(std::uint32_t small_bytes, std::uint32_t large_bytes) const {
    FreeBytes free;
    for (unsigned order = 0; order < kOrders; ++order) {
      const std::uint32_t size = kBlockBytes << order;
      const std::uint32_t bytes = (listed_[order] + caches_[order].count) * size;
      free.all += bytes;
      free.small += size >= small_bytes ? bytes : 0;
      free.large += size >= large_bytes ? bytes : 0;
    }
    return free;
  }
  // At most kCacheDepthMax merges an order, each for a block that was released since the last time.
  // Returns whether there were any.
  bool drain_caches() {
    bool any = false;
    for (unsigned order = 0; order < kOrders; ++order) {
      Cache& cache = caches_[order];
      any = any || cache.count != 0;
      while (cache.count != 0) {
        merge(cache.offsets[cache.take(1) & cache.mask] / kBlockBytes, order);
      }
    }
    return any;
  }

  // Whether it is known which blocks come next for `bytes`.
  static constexpr bool can_foresee(std::uint32_t bytes) {
    return order_of(bytes) <= kFifoOrderMax;
  }
  // Calls `function` with the offsets of up to `count` blocks that will be handed out next for
  // `bytes`, as far as that is known.
  template <typename Function>
  void foresee(std::uint32_t bytes, std::uint32_t count, Function function) const {
    if (!can_foresee(bytes)) return;
    const Cache& cache = caches_[order_of(bytes)];
    const std::uint32_t known = std::min(count, cache.count);
    // Up to the ring's end: it is only a hint.
    const std::span rest = std::span(cache.offsets).subspan(cache.first & cache.mask);
    for (const std::uint32_t offset : rest.first(std::min<std::size_t>(known, rest.size()))) {
      function(offset);
    }
  }

 private:
  static constexpr unsigned kOrders = 19;  // 64 B to 16 MB
  static_assert(kOrders <= kOrderMask);
  static constexpr std::uint32_t kCacheDepthMax = 4'096;  // all that a program has in flight
  static constexpr unsigned kFifoOrderMax = 2;
  static constexpr std::uint8_t kNotFree = 0xff;
  struct Links {
    std::uint32_t next, previous;
  };
  struct Cache {
    std::vector<std::uint32_t> offsets;  // of its blocks: a ring
    std::uint32_t first = 0, count = 0, depth = 0, mask = 0;
    bool is_fifo = false;

    // Where `n` of its blocks begin, which are not its own any more.
    std::uint32_t take(std::uint32_t n) {
      count -= n;
      if (!is_fifo) return first + count;
      return std::exchange(first, first + n);
    }
  };

  // Bursts are up to 64 offsets, which are copied inline.
  static void copy_offsets(std::uint32_t* to, const std::uint32_t* from, std::uint32_t count) {
    copy_bytes(reinterpret_cast<std::byte*>(to), reinterpret_cast<const std::byte*>(from),
               count * sizeof *to);
  }

  // Two neighbouring blocks share an entry, since free buddies are merged.
  Links& links_of(std::uint32_t block) { return links_[block / 2]; }

  void push_free(std::uint32_t block, unsigned order) {
    links_of(block) = {heads_[order], kNone};
    if (heads_[order] != kNone) links_of(heads_[order]).previous = block;
    heads_[order] = block;
    free_order_[block] = static_cast<std::uint8_t>(order);
    ++listed_[order];
  }

  void remove_free(std::uint32_t block, unsigned order) {
    const Links links = links_of(block);
    if (links.previous == kNone) {
      heads_[order] = links.next;
    } else {
      links_of(links.previous).next = links.next;
    }
    if (links.next != kNone) links_of(links.next).previous = links.previous;
    free_order_[block] = kNotFree;
    --listed_[order];
  }

  std::uint32_t take(unsigned order) {
    unsigned have = order;
    while (have < kOrders && heads_[have] == kNone) ++have;
    if (have == kOrders) return kNone;
    const std::uint32_t block = heads_[have];
    remove_free(block, have);
    while (have > order) {
      --have;
      push_free(block + (1U << have), have);
    }
    return block;
  }

  void merge(std::uint32_t block, unsigned order) {
    RR_CHECK(block < blocks_ && free_order_[block] == kNotFree);
    while (order + 1 < kOrders) {
      const std::uint32_t buddy = block ^ (1U << order);
      if (buddy >= blocks_ || free_order_[buddy] != order) break;
      remove_free(buddy, order);
      block = std::min(block, buddy);
      ++order;
    }
    push_free(block, order);
  }

  std::uint32_t blocks_;
  std::array<std::uint32_t, kOrders> listed_{};  // blocks in each buddy list
  std::vector<Links> links_;                     // of free blocks, by first block
  std::vector<std::uint8_t> free_order_;         // of a free block's first; kNotFree elsewhere
  std::array<std::uint32_t, kOrders> heads_{};
  std::array<Cache, kOrders> caches_;
};

}  // namespace ringroad::host

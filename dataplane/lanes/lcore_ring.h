// A ring from one io lcore to another. Items are shown in bursts, so that the two take the line
// with the ring's ends from each other once a burst, not once an item. Nothing is allocated.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <span>
#include <type_traits>

#include "dataplane/base/limits.h"

namespace ringroad {

template <typename T, std::uint32_t kCapacity>
class LcoreRing {
  static_assert((kCapacity & (kCapacity - 1)) == 0 && std::is_trivially_copyable_v<T>);

 public:
  // The producer's. False: it is full. The other end sees the item after publish().
  [[nodiscard]] bool push(const T& item) {
    if (tail_ - seen_head_ == kCapacity) {
      seen_head_ = head_.load(std::memory_order_acquire);
      if (tail_ - seen_head_ == kCapacity) return false;
    }
    items_[tail_++ % kCapacity] = item;
    return true;
  }
  // Whether there was anything new.
  bool publish() {
    if (shared_tail_.load(std::memory_order_relaxed) == tail_) return false;
    shared_tail_.store(tail_, std::memory_order_release);
    return true;
  }

  // The consumer's. Items side by side, as long as it does not pop() them; none: it is empty.
  std::span<const T> peek() const {
    const std::uint32_t head = head_.load(std::memory_order_relaxed);
    const std::uint32_t count = shared_tail_.load(std::memory_order_acquire) - head;
    const std::uint32_t until_wrap = kCapacity - head % kCapacity;
    return {&items_[head % kCapacity], std::min(count, until_wrap)};
  }
  void pop(std::size_t count) {
    const auto step = static_cast<std::uint32_t>(count);
    head_.store(head_.load(std::memory_order_relaxed) + step, std::memory_order_release);
  }
  bool empty() const { return peek().empty(); }

 private:
  alignas(kCacheLineBytes) std::atomic<std::uint32_t> shared_tail_{0};
  alignas(kCacheLineBytes) std::atomic<std::uint32_t> head_{0};
  // The producer's own.
  alignas(kCacheLineBytes) std::uint32_t tail_ = 0;
  std::uint32_t seen_head_ = 0;
  alignas(kCacheLineBytes) std::array<T, kCapacity> items_{};
};

}  // namespace ringroad

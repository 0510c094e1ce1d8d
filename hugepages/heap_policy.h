// Decides when the heap returns its free pages, and whether it uses huge pages. Pure.
//
// jemalloc returns free pages only while threads allocate, so a quiet node would keep them forever.
// Returning them is not enough: the kernel fills the holes again to make huge pages, as long as one
// page in 512 is in use. So a heap that has shrunk gets no new huge pages until it has grown back.
// Its complete huge pages stay.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/base/ids.h"

namespace ringroad {

struct HeapSize {
  std::uint64_t resident_bytes = 0;  // all private memory of the process
  std::uint64_t used_bytes = 0;      // pages with allocations, also those that were never written
  std::uint64_t free_bytes = 0;      // pages that are not yet returned to the kernel
};

class HeapPolicy {
 public:
  struct Decision {
    bool returns_free_pages = false;
    bool uses_huge_pages = true;
    bool operator==(const Decision&) const = default;
  };

  // A busy heap needs its free pages again within this time.
  static constexpr Nanos kUnusedFor = seconds(3);
  // A quarter of the resident memory, or this much, is not worth splitting huge pages for.
  static constexpr std::uint64_t kSlackBytesMin = 8 << 20;

  [[nodiscard]] Decision decide(Nanos now, const HeapSize& heap, bool is_near_budget) {
    const std::uint64_t slack_bytes = std::max(kSlackBytesMin, heap.resident_bytes / 4);
    return_at_ = heap.free_bytes > slack_bytes ? std::min(return_at_, now + kUnusedFor) : kNever;
    const bool returns = is_near_budget || now >= return_at_;
    if (returns) return_at_ = kNever;

    was_near_budget_ |= is_near_budget;
    bytes_max_ = std::max(bytes_max_, heap.used_bytes + heap.free_bytes);
    const std::uint64_t hole_bytes = bytes_max_ - heap.used_bytes - (returns ? 0 : heap.free_bytes);
    return {.returns_free_pages = returns,
            .uses_huge_pages = !was_near_budget_ && hole_bytes <= slack_bytes};
  }

 private:
  Nanos return_at_ = kNever;
  std::uint64_t bytes_max_ = 0;  // the largest size that the heap has had
  bool was_near_budget_ = false;
};

}  // namespace ringroad

// The pool that an af_xdp port gives to its driver. drivers/xdp_port.h says why it has its own.
#pragma once

#include <cstdint>

#include "hugepages/memory_plan.h"

namespace ringroad {

inline PoolPlan plan_xdp_pool(std::uint32_t numa_node) {
  // The driver keeps 2,048 buffers in its fill ring. The others hold packets that it sends.
  constexpr std::uint32_t kBuffers = 4'095;
  constexpr std::uint32_t kBufferBytes = 4'096 - 384;  // with its headers, it fills a 4 KB page
  return {.numa_node = numa_node,
          .buffers = kBuffers,
          .buffer_bytes = kBufferBytes,
          .bytes = packet_pool_bytes(kBuffers, kBufferBytes),
          .may_cross_pages = false};
}

}  // namespace ringroad

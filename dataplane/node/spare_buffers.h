// Which packet buffers links may keep. A node whose programs do not read must still receive, or all
// of its links would go down. So links leave it the buffers that its ports need. Where they could
// fill the pool, they leave a quarter of it: each must be able to complete its next messages.
#pragma once

#include <rte_lcore.h>
#include <rte_mempool.h>

#include <algorithm>
#include <cstdint>

#include "dataplane/config/config.h"

namespace ringroad {

class SpareBuffers {
 public:
  SpareBuffers(const rte_mempool* pool, const NodeConfig& config)
      : pool_(pool), needed_(std::min(needed_by_ports(config), pool->size / 4)) {
    if (std::uint64_t{config.limits.held_frames} * config.peers_planned() >= pool->size) {
      reserve_ = pool->size / 4 - needed_;
      needed_ += reserve_;
    }
  }

  // What links leave beyond the ports' need. Reports leave it out, so that they show few free
  // buffers when links can keep no more.
  std::uint32_t reserve() const { return reserve_; }

  // On the lcore that takes and frees them. Buffers in another lcore's cache are not at hand.
  bool has_any() const {
    const rte_mempool_cache* cache =
        rte_mempool_default_cache(const_cast<rte_mempool*>(pool_), rte_lcore_id());
    const std::uint32_t cached = cache == nullptr ? 0 : cache->len;
    return cached > needed_ || cached + uncached() > needed_;
  }

 private:
  // For each loop a burst to receive and one to send. The rings of devices have buffers of their
  // own in pools that the memory plan derives.
  static constexpr std::uint32_t kPortBursts = 2 * 32;

  static std::uint32_t needed_by_ports(const NodeConfig& config) {
    return kPortBursts * config.cpu.io_lcores * static_cast<std::uint32_t>(config.ports.size());
  }

  // rte_mempool_avail_count() would also look at the caches of 128 lcores.
  std::uint32_t uncached() const { return rte_mempool_get_ops(pool_->ops_index)->get_count(pool_); }

  const rte_mempool* const pool_;
  std::uint32_t needed_;
  std::uint32_t reserve_ = 0;
};

}  // namespace ringroad

// A pool of buffers for a test. All of them must be back when it ends.
#pragma once

#include <gtest/gtest.h>
#include <rte_mbuf.h>
#include <rte_mempool.h>

#include <cstdint>

#include "dataplane/base/check.h"

namespace ringroad {

class BufferPool {
 public:
  // `bytes` fit into each buffer. Each lcore keeps about `cached` of them for itself.
  BufferPool(const char* name, unsigned buffers, std::uint32_t bytes, unsigned cached = 64)
      : pool_(rte_pktmbuf_pool_create(name, buffers, cached, 0,
                                      static_cast<std::uint16_t>(RTE_PKTMBUF_HEADROOM + bytes),
                                      SOCKET_ID_ANY)) {
    RR_CHECK(pool_ != nullptr);
  }
  ~BufferPool() {
    EXPECT_EQ(rte_mempool_in_use_count(pool_), 0u) << "a buffer was not given back";
    rte_mempool_free(pool_);
  }
  BufferPool(const BufferPool&) = delete;
  BufferPool& operator=(const BufferPool&) = delete;
  operator rte_mempool*() const { return pool_; }  // NOLINT: is used as one

 private:
  rte_mempool* const pool_;
};

}  // namespace ringroad

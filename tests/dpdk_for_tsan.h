// Shows ThreadSanitizer how DPDK's rings and pools order their users. A build with that sanitizer
// includes it before each source that uses DPDK.
#pragma once

// On x86 the rings otherwise use volatile and compiler barriers, which it cannot see.
#define RTE_USE_C11_MEM_MODEL

#include <rte_config.h>
#include <rte_mempool_trace_fp.h>
#include <sanitizer/tsan_interface.h>

// A pool's shared ring is in DPDK's library, which is not instrumented. These trace points stand
// before a buffer goes into it, and after one has come out.
#define rte_mempool_trace_ops_enqueue_bulk(pool, ...) __tsan_release(pool)
#define rte_mempool_trace_generic_get(pool, ...) __tsan_acquire(pool)

#include <rte_mempool.h>

// The last holder of a shared buffer reads its count by a relaxed load, which x86 orders.
#define __atomic_load_n(address, order) __atomic_load_n(address, __ATOMIC_ACQUIRE)
#include <rte_mbuf.h>
#undef __atomic_load_n

// DPDK's own is in the library, too.
#define rte_pktmbuf_free_bulk free_buffers_for_tsan
inline void free_buffers_for_tsan(rte_mbuf** buffers, unsigned count) {
  for (unsigned i = 0; i < count; ++i) rte_pktmbuf_free(buffers[i]);
}

/* Preloaded into a dataplane, this leaves its buffers without bus addresses. The IOMMU then blocks
 * the card's DMA, which `ringroad doctor` has to find. */
#define _GNU_SOURCE
#include <dlfcn.h>

typedef void* Create(const char*, unsigned, unsigned, unsigned, unsigned, int, unsigned);

void* rte_mempool_create_empty(const char* name, unsigned count, unsigned bytes, unsigned cache,
                               unsigned private_bytes, int numa_node, unsigned flags) {
  const unsigned no_iova_contig = 0x20;
  Create* const create = (Create*)dlsym(RTLD_NEXT, "rte_mempool_create_empty");
  return create(name, count, bytes, cache, private_bytes, numa_node, flags | no_iova_contig);
}

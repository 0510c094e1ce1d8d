#include "hugepages/mempool.h"

#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_mbuf.h>
#include <rte_mempool.h>
#include <rte_memzone.h>

#include <algorithm>
#include <cerrno>

#include "absl/strings/str_cat.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

static_assert(RTE_PKTMBUF_HEADROOM == 128, "kBufferBytesMax and packet_pool_bytes count on it");

absl::Status check_plan(const std::string& name, const PoolPlan& plan) {
  if (plan.buffer_bytes == 0 || plan.buffer_bytes > kBufferBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("pool ", name, ": a buffer of ", with_commas(plan.buffer_bytes),
                     " bytes is out of range; an mbuf holds 1 to ", with_commas(kBufferBytesMax),
                     ": lower the ports' mtu or buffer_bytes"));
  }
  if (plan.buffers == 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("pool ", name, ": no buffers; set /memory/buffers to 1 or more"));
  }
  return absl::OkStatus();
}

absl::Status creation_error(const std::string& name, const PoolPlan& plan, int error) {
  const std::string what =
      absl::StrCat("pool ", name, ": ", with_commas(plan.buffers), " buffers of ",
                   with_commas(plan.buffer_bytes), " bytes (", megabytes(plan.bytes),
                   ") on NUMA node ", plan.numa_node, ": ");
  if (error == EEXIST) return absl::AlreadyExistsError(what + "a pool of that name exists");
  if (error != ENOMEM) return absl::ErrnoToStatus(error, what + rte_strerror(error));
  return absl::ResourceExhaustedError(
      absl::StrCat(what, "EAL has not that much memory there\n  fix: ",
                   rte_eal_has_hugepages() != 0
                       ? cat("reserve more pages (", Advice().reserve_hugepages(512), ")")
                       : "give EAL more (\"-m\" in /eal_extra)",
                   ", or set /memory/buffers lower"));
}

// Fills the pool from one memory zone. rte_mempool_populate_default() would leave the buffers of
// such a pool without bus addresses. Returns their number, or a negative errno.
int populate_densely(rte_mempool& pool) {
  const std::size_t stride = pool.header_size + pool.elt_size + pool.trailer_size;
  const rte_memzone* const zone =
      rte_memzone_reserve(cat("B_", pool.name).c_str(), stride * pool.size, pool.socket_id, 0);
  if (zone == nullptr) return -rte_errno;
  const auto free_zone = [](rte_mempool_memhdr* /*chunk*/, void* own) {
    rte_memzone_free(static_cast<const rte_memzone*>(own));
  };
  const int made = rte_mempool_populate_iova(&pool, static_cast<char*>(zone->addr), zone->iova,
                                             zone->len, free_zone, const_cast<rte_memzone*>(zone));
  if (made < 0) rte_memzone_free(zone);
  // Neither flag is true any more, and mlx5 registers no pool that has the second.
  pool.flags &= ~unsigned{RTE_MEMPOOL_F_NO_IOVA_CONTIG | RTE_MEMPOOL_F_NON_IO};
  return made;
}

}  // namespace

void MempoolDeleter::operator()(rte_mempool* pool) const { rte_mempool_free(pool); }

absl::StatusOr<Mempool> create_packet_pool(const std::string& name, const PoolPlan& plan) {
  if (absl::Status checked = check_plan(name, plan); !checked.ok()) return checked;

  // rte_pktmbuf_pool_create, in steps. It keeps each buffer within one page, which wastes up to
  // half of 4 KB pages. An IOMMU makes neighbouring pages contiguous, so there it is not needed.
  const bool is_dense =
      plan.may_cross_pages && rte_eal_has_hugepages() == 0 && rte_eal_iova_mode() == RTE_IOVA_VA;
  const unsigned flags = is_dense ? RTE_MEMPOOL_F_NO_IOVA_CONTIG : 0;
  const auto data_room = static_cast<std::uint16_t>(RTE_PKTMBUF_HEADROOM + plan.buffer_bytes);
  const auto element = static_cast<unsigned>(sizeof(rte_mbuf) + (data_room + 63) / 64 * 64);
  // A cache no larger than this is all the pool takes.
  const unsigned cache = std::min(plan.cache, plan.buffers * 2 / 3);
  Mempool pool(rte_mempool_create_empty(name.c_str(), plan.buffers, element, cache,
                                        sizeof(rte_pktmbuf_pool_private),
                                        static_cast<int>(plan.numa_node), flags));
  if (pool == nullptr) return creation_error(name, plan, rte_errno);

  rte_pktmbuf_pool_private settings{};
  settings.mbuf_data_room_size = data_room;
  rte_pktmbuf_pool_init(pool.get(), &settings);
  const int made = is_dense ? populate_densely(*pool) : rte_mempool_populate_default(pool.get());
  if (made < 0) return creation_error(name, plan, -made);
  rte_mempool_obj_iter(pool.get(), rte_pktmbuf_init, nullptr);
  return pool;
}

}  // namespace ringroad

#include "drivers/xdp_port.h"

#include <rte_mempool.h>

#include "dataplane/system/text.h"
#include "drivers/host_traffic.h"
#include "hugepages/xdp_pool.h"

namespace ringroad {

absl::Status check_xdp_interface(const std::string& interface) {
  const HostTraffic traffic = host_traffic_of(interface);
  if (!traffic.has_ssh) return absl::OkStatus();
  return absl::FailedPreconditionError(
      cat("port af_xdp: ", traffic.text,
          ", and the node would take all its packets; fix: use another interface, or a udp port"));
}

absl::StatusOr<Mempool> make_xdp_pool(const std::string& interface, const rte_mempool& node_pool) {
  return create_packet_pool(cat("xdp-", interface),
                            plan_xdp_pool(static_cast<std::uint32_t>(node_pool.socket_id)));
}

// The pool has no caches, so this thread can take all free buffers.
void refill_xdp_pool(rte_mempool& pool) {
  void* taken = nullptr;
  while (rte_mempool_get(&pool, &taken) == 0) {
  }
  const auto put_back = [](rte_mempool* home, void* /*argument*/, void* buffer,
                           unsigned /*index*/) { rte_mempool_put(home, buffer); };
  rte_mempool_obj_iter(&pool, put_back, nullptr);
}

}  // namespace ringroad

// What an af_xdp port needs beyond other ethdevs.
//
// DPDK's driver never frees the buffers that are in its rings when it closes, and does not reveal
// which they are. So it gets a pool that nobody else uses, which can be refilled as a whole.
// Packets are copied between that pool and the node's: by the driver when it sends, and by
// EthdevQueue when it receives.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "hugepages/mempool.h"

namespace ringroad {

// An error if the host would lose an SSH session: the port takes all packets of its interface.
absl::Status check_xdp_interface(const std::string& interface);

// On the NUMA node of `node_pool`.
absl::StatusOr<Mempool> make_xdp_pool(const std::string& interface, const rte_mempool& node_pool);
// Makes all of its buffers free again. Only after the device was closed.
void refill_xdp_pool(rte_mempool& pool);

}  // namespace ringroad

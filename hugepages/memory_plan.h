// How much memory a node will take, before it takes any: base, each link, packet buffers, each
// application. A pure function of the configuration and of a table of sizes. The node allocates
// these numbers, also the elements of its mempools.
//
// Buffers live in EAL memory (hugepages, or one plain mapping under no-huge), in a pool for each
// io lcore. It is on the NUMA node of the first card, or else of its lcore. Everything else is
// ordinary memory.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "dataplane/config/config.h"
#include "hugepages/cpu_plan.h"
#include "hugepages/memory_budget.h"

namespace ringroad {

// Bytes for one of each thing. The defaults are upper bounds for the named structs. A test compares
// them with a link.
struct MemorySizes {
  // The program itself: text, stacks, EAL's tables and its heap outside the pools.
  std::uint64_t base = 24ull << 20;
  // EAL memory beside the pools: lcore and device tables, ethdev queues, memzones.
  std::uint64_t eal = 8ull << 20;
  // EAL memory for the driver of one PCI card: its admin queues, filter tables and timers.
  std::uint64_t card = 16ull << 20;

  // One unresolved message a priority: OutboundMessage (32), whether it ended, whether it was lost.
  std::uint64_t queue_slot = 33;
  // One message the peer may send us: ReceiveSlot (32), and a few bits of how it ended.
  std::uint64_t window_slot = 34;
  // One sent, unacknowledged frame: SentPacket (256), and the two fragments in it that may have to
  // be sent again: room for four (16 each) in every priority.
  std::uint64_t flight_slot = 769;
  // One received frame that is kept for reordering or reassembly: its owner, its two pieces of
  // messages, and one again when a message is put together. Its bytes are a buffer.
  std::uint64_t held_slot = 100;
  // A link's counters, timers and cursors, notes of what it has returned, and frames to encrypt.
  std::uint64_t link = 39ull << 10;
  // The pages of all this that a link writes while only control processes talk (core/table.h).
  std::uint64_t quiet_link = 64ull << 10;
  // A LaneRelay. A node of n lanes has n * n / 4 of them.
  std::uint64_t relay = 700ull << 10;

  // Consensus: messages of the largest size between its lcore and the io lcore (two pools of 256,
  // consensus/lcore/consensus_lcore.cc), and memory of the log's writer and of recovery.
  std::uint64_t consensus_messages = 512;
  std::uint64_t consensus_base = 16ull << 20;

  // One application: session, its private copy of the rings' geometry, statistics.
  std::uint64_t application = 64ull << 10;
  // An application's rings and their bookkeeping, in each direction.
  std::uint64_t application_rings = 512ull << 10;
};

// EAL memory wanted on one NUMA node.
struct MemoryDemand {
  std::uint32_t numa_node = 0;
  std::uint64_t bytes = 0;  // whole hugepages
};

// The packet pool of an io lcore.
struct PoolPlan {
  std::uint32_t numa_node = 0;
  std::uint32_t buffers = 0;
  std::uint32_t buffer_bytes = 0;  // room for one packet, headroom not counted
  std::uint32_t cache = 0;         // buffers an lcore keeps to itself
  std::uint64_t bytes = 0;         // what the pool takes in all
  // False for af_xdp: in zero-copy mode, the kernel drops buffers that span two 4 KB pages.
  bool may_cross_pages = true;
};

struct MemoryPlan {
  std::uint64_t base = 0;
  std::uint64_t per_link = 0;  // at most
  std::uint64_t per_quiet_link = 0;
  std::uint32_t links = 0;
  std::uint32_t links_to_come = 0;            // that the configuration expects
  std::uint32_t lanes = 1;                    // of each link
  std::uint64_t consensus = 0;                // without log and keys; 0: none here
  std::uint64_t forwarding = 0;               // messages between lcores, at most, without consensus
  std::vector<PoolPlan> pools;                // by lane
  std::uint64_t eal_bytes_per_pool_node = 0;  // on each NUMA node with pools
  std::uint64_t relays = 0;                   // between lanes
  // Further EAL memory, by ascending NUMA node. Drivers allocate on their card's node, and DPDK on
  // that of its main lcore.
  std::vector<MemoryDemand> drivers;
  std::uint64_t per_application = 0;
  std::uint32_t applications_max = 0;
  MemoryBudget budget;

  // Memory of all further lanes. Each takes as much as a link.
  std::uint64_t lane_bytes() const { return per_quiet_link * links * (lanes - 1) + relays; }
  // What traffic can add to all links and lanes.
  std::uint64_t busy_bytes() const {
    return ((per_link - per_quiet_link) * links + per_link * links_to_come) * lanes;
  }
  // From the start on, without applications.
  std::uint64_t node_bytes() const {
    return base + per_quiet_link * links + lane_bytes() + consensus;
  }
  // Their sums, each with eal_bytes_per_pool_node.
  std::vector<PoolPlan> pools_by_numa_node() const;
  std::uint64_t buffer_bytes() const;
  std::uint64_t start_bytes() const { return node_bytes() + buffer_bytes(); }
  // The most that does not depend on the budget.
  std::uint64_t fixed_bytes() const { return start_bytes() + busy_bytes() + forwarding; }
  std::uint64_t budgeted_bytes() const { return fixed_bytes() + budget.parts_bytes(); }
  std::uint64_t most_bytes() const { return budgeted_bytes() + per_application * applications_max; }
};

// How many of the planned io lcores run.
std::uint32_t lanes_in(const NodeConfig& config, const CpuPlan& cpus);

// The default budget follows `machine_bytes` (MemoryOffer::total_bytes). With 0 it is the smallest.
MemoryPlan plan_memory(const NodeConfig& config, const CpuPlan& cpus,
                       std::uint64_t machine_bytes = 0, const MemorySizes& sizes = {});

// An error if the configured budget is too small.
absl::Status check_budget(const MemoryPlan& plan);

// The size of an rte_pktmbuf pool with `count` buffers of `buffer_bytes`. An upper bound, exact but
// for the allocator's rounding.
std::uint64_t packet_pool_bytes(std::uint32_t count, std::uint32_t buffer_bytes);

// Whether lane 0's pool of `buffers` carries `peers` links. An empty pool only delays frames. So a
// node takes further peers while each has a quarter of the frames that it may keep.
bool has_buffers_for(const NodeConfig& config, std::uint32_t buffers, std::size_t peers);

// A table: base, links, buffers, applications, totals.
std::string describe(const MemoryPlan& plan);

}  // namespace ringroad

// The derivation of every count and size, line by line.
#include "hugepages/memory_plan.h"

#include <algorithm>
#include <bit>
#include <map>

#include "absl/strings/str_format.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/limits.h"
#include "dataplane/system/text.h"
#include "hugepages/xdp_pool.h"

namespace ringroad {
namespace {

// Packets of one port that receive and transmit hold at a time.
constexpr std::uint32_t kPortBurst = 64;

// An lcore's own stock of buffers. It is last in, first out: a loop that moves few packets keeps
// using the same few buffers, which stay in its L2.
constexpr std::uint32_t pool_cache(std::uint32_t lanes) { return lanes == 1 ? 256 : 64; }

// The largest packet, and the node's needs beside it: Ethernet header, VLAN tag, slack for packing
// kernels that store whole vectors.
constexpr std::uint32_t kPacketSlack = 64;

// Links keep frames only after a loss, or for a program that does not read. So many links share
// this much, unless that is less than a quarter of what they may keep.
constexpr std::uint64_t kHeldBytesOfAll = 96 << 20;

std::uint32_t largest_buffer(const NodeConfig& config) {
  std::uint32_t bytes = 2'048;
  for (const PortConfig& port : config.ports) {
    bytes = std::max({bytes, port.mtu + kPacketSlack, port.buffer_bytes});
  }
  // Drivers round a buffer's size down for their card: ixgbe to 1,024 bytes, i40e, iavf and ice to
  // 128. The last three then lose frames that only fit the size before rounding.
  const std::uint32_t step =
      std::ranges::any_of(config.ports, &PortConfig::is_pci_card) ? 1'024 : 64;
  const std::uint32_t rounded = (bytes + step - 1) / step * step;
  // data_len and buf_len of an mbuf have 16 bits, and the headroom is in buf_len.
  return std::min<std::uint32_t>(rounded, 65'535 - 128);
}

// Buffers of a lane's pool that are in use at the worst moment. Lane 0 may receive for all lanes,
// since some ports have one queue, and some cards spread nothing.
std::uint32_t derive_buffers(const NodeConfig& config, std::uint32_t lanes, std::uint32_t lane) {
  std::uint64_t count = 0;
  for (const PortConfig& port : config.ports) {
    // An ethdev's descriptors hold a buffer each. Both directions may be full. af_xdp's driver has
    // its own pool.
    const bool is_ethdev = row_of(port.kind).ethdev != nullptr;
    if (is_ethdev && port.kind != PortKind::kAfXdp)
      count += std::uint64_t{2} * port.ring_slots * port.device_count();
    // The bonding driver keeps three received LACP packets for each member, and one reply.
    if (port.members) count += 4 * port.device_count();
    // A burst received and not yet looked at, one built and not yet taken.
    count += std::uint64_t{2} * (port.kind == PortKind::kUdp ? kSocketBurst : kPortBurst);
  }
  // Frames that links keep, for reordering and reassembly.
  const std::uint64_t links = config.cluster_nodes.size();
  // Peers that come while the node runs need a quarter: has_buffers_for().
  const std::uint64_t links_to_come = (config.peers_planned() + 3) / 4;
  const std::uint64_t held = config.limits.held_frames;
  // A quarter for each further lane: they seldom all keep many.
  const std::uint64_t held_by_all =
      held * std::max(links, links_to_come) + held * links * (lanes - 1) / 4;
  const std::uint64_t least = held * links_to_come;
  count += lane != 0
               ? least
               : std::min(held_by_all, std::max(kHeldBytesOfAll / largest_buffer(config), least));
  // Packets handed from lcore to lcore: a full ring from lane 0 to each, and one back.
  count += std::uint64_t{kLcoreRingPackets} * (lane == 0 ? lanes - 1 : 1);
  // Each lcore that frees buffers has a cache of them, which may grow by half before it gives back.
  count += std::uint64_t{pool_cache(lanes)} * 3 / 2 * lanes;
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(count, 1u << 24));
}

// The pool's ring holds a power of two less one; anything between wastes room.
std::uint32_t round_to_ring(std::uint32_t count) { return std::bit_ceil(count + 1) - 1; }

std::uint64_t link_bytes(const NodeConfig& config, const MemorySizes& sizes) {
  const LimitsConfig& limits = config.limits;
  const PortConfig port = config.ports.empty() ? PortConfig{} : config.ports.front();
  return kPriorities * limits.queue_messages * sizes.queue_slot +
         kPriorities * limits.window_messages * sizes.window_slot +
         limits.flight_frames * sizes.flight_slot + limits.held_frames * sizes.held_slot +
         limits.copied_frames(port) * (port.mtu + sizes.held_slot) + sizes.link;
}

std::uint64_t application_bytes(const LimitsConfig& limits, const MemorySizes& sizes) {
  // An arena and rings in each direction.
  return 2 * (limits.application_arena_bytes + sizes.application_rings) + sizes.application;
}

std::vector<PoolPlan> plan_pools(const NodeConfig& config, const CpuPlan& cpus) {
  const std::uint32_t lanes = lanes_in(config, cpus);
  const std::uint32_t first = derive_buffers(config, lanes, 0),
                      other = derive_buffers(config, lanes, 1);
  const std::uint32_t derived = first + other * (lanes - 1);
  std::uint64_t total = lanes == 1 ? round_to_ring(derived) : derived;
  if (config.memory.buffers > 0) total = round_to_ring(config.memory.buffers);
  const bool is_shared = total < derived;  // too few were configured for a pool each
  std::vector<PoolPlan> pools;
  for (const Placement& lcore : cpus.placements) {
    if (lcore.role != CpuRole::kIo || lcore.index >= (is_shared ? 1 : lanes)) continue;
    PoolPlan pool{.buffer_bytes = largest_buffer(config), .cache = pool_cache(lanes)};
    pool.numa_node = cpus.cards.empty() ? lcore.numa_node : cpus.cards.front().numa_node;
    pool.buffers = static_cast<std::uint32_t>(
        is_shared ? total : total * (pools.empty() ? first : other) / derived);
    pool.bytes = packet_pool_bytes(pool.buffers, pool.buffer_bytes);
    pools.push_back(pool);
  }
  return pools;
}

std::vector<MemoryDemand> plan_drivers(const NodeConfig& config, const CpuPlan& cpus,
                                       std::uint32_t pool_node, const MemorySizes& sizes) {
  std::map<std::uint32_t, std::uint64_t> bytes_by_node;
  std::size_t card = 0;
  for (const PortConfig& port : config.ports) {
    if (!port.is_pci_card()) continue;
    // The bonding driver makes a pool of LACP packets for each member, one for each transmit
    // descriptor. It ends the process if that fails.
    const std::uint64_t lacp_bytes =
        port.members ? packet_pool_bytes(port.ring_slots * lanes_in(config, cpus) + 1, 192) : 0;
    for (std::size_t i = 0; i < port.device_count(); ++i, ++card) {
      bytes_by_node[card < cpus.cards.size() ? cpus.cards[card].numa_node : pool_node] +=
          sizes.card + lacp_bytes;
    }
  }
  for (const PortConfig& port : config.ports) {
    if (port.kind == PortKind::kAfXdp) bytes_by_node[pool_node] += plan_xdp_pool(pool_node).bytes;
  }
  const std::uint32_t main_node = cpus.placements.front().numa_node;
  if (main_node != pool_node) bytes_by_node[main_node] += sizes.eal;
  std::vector<MemoryDemand> demands;
  demands.reserve(bytes_by_node.size());
  for (const auto& [node, bytes] : bytes_by_node) demands.push_back({node, bytes});
  return demands;
}

}  // namespace

std::uint64_t packet_pool_bytes(std::uint32_t count, std::uint32_t buffer_bytes) {
  // A buffer has rte_mempool's header (64), struct rte_mbuf (128), headroom (128) and room, in
  // whole cache lines. Up to one more line spreads buffers over the memory channels.
  const std::uint64_t element = 64 + 128 + 128 + (buffer_bytes + 63ull) / 64 * 64 + 64;
  // No buffer crosses a 2 MB page: the end of each page stays empty.
  const std::uint64_t page = 2ull << 20;
  const std::uint64_t per_page = page / element;
  const std::uint64_t pages = (count + per_page - 1) / per_page;
  // The ring of free buffers: a pointer each. The pool keeps a cache of 1,024 pointers for each of
  // EAL's 128 possible lcores, whether they exist or not.
  const std::uint64_t ring = std::bit_ceil(std::uint64_t{count} + 1) * 8;
  const std::uint64_t caches = 128 * (1'024 * 8 + 128);
  return pages * page + ring + caches + (64ull << 10);
}

// /cpu/io and /cpu/io_lcores only plan CPUs. Without /dataplane/io_lcores, one lcore runs.
std::uint32_t lanes_in(const NodeConfig& config, const CpuPlan& cpus) {
  const auto planned = static_cast<std::uint32_t>(
      std::ranges::count(cpus.placements, CpuRole::kIo, &Placement::role));
  if (!config.dataplane.io_lcores) return 1;
  return std::min(planned, config.limits.lanes_max.value_or(planned));
}

MemoryPlan plan_memory(const NodeConfig& config, const CpuPlan& cpus, std::uint64_t machine_bytes,
                       const MemorySizes& sizes) {
  MemoryPlan plan;
  plan.base = sizes.base;
  plan.per_link = link_bytes(config, sizes);
  plan.per_quiet_link = std::min(sizes.quiet_link, plan.per_link);
  plan.links = static_cast<std::uint32_t>(config.cluster_nodes.size());
  plan.lanes = lanes_in(config, cpus);
  plan.relays = plan.lanes * plan.lanes / 4 * sizes.relay;
  plan.links_to_come =
      std::max(static_cast<std::uint32_t>(config.peers_planned()), plan.links) - plan.links;
  const std::uint64_t messages =
      sizes.consensus_messages * plan.lanes * config.limits.message_bytes_max;
  if (config.consensus.directory.empty()) {
    plan.forwarding = messages;
  } else {
    plan.consensus = sizes.consensus_base + messages;
  }
  plan.per_application = application_bytes(config.limits, sizes);
  // A receive arena for each further lane, and a sixth of that for its ring and its allocator.
  plan.per_application +=
      std::uint64_t{config.limits.application_arena_bytes} * 7 / 6 * (plan.lanes - 1);
  plan.applications_max = config.limits.applications_max;
  plan.eal_bytes_per_pool_node = sizes.eal;

  plan.pools = plan_pools(config, cpus);
  plan.drivers = plan_drivers(config, cpus, plan.pools.front().numa_node, sizes);
  plan.budget = divide_budget(config, plan.fixed_bytes(), machine_bytes);
  return plan;
}

absl::Status check_budget(const MemoryPlan& plan) {
  if (plan.budget.bytes >= plan.budget.bytes_min) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      cat("/memory/budget_mb: ", plan.budget.bytes >> 20, " is too small for this configuration",
          "\n  fix: set it to at least ", plan.budget.bytes_min >> 20,
          ", or lower /limits/nodes_max, /limits/message_bytes_max or /memory/buffers"));
}

bool has_buffers_for(const NodeConfig& config, std::uint32_t buffers, std::size_t peers) {
  NodeConfig alone = config;
  alone.cluster_nodes.clear();
  alone.limits.nodes_max = 1;
  const std::uint64_t links = std::uint64_t{config.limits.held_frames} * peers / 4;
  return buffers >= derive_buffers(alone, config.lanes(), 0) + links;
}

std::vector<PoolPlan> MemoryPlan::pools_by_numa_node() const {
  std::vector<PoolPlan> sums;
  for (const PoolPlan& pool : pools) {
    const auto same = std::ranges::find(sums, pool.numa_node, &PoolPlan::numa_node);
    if (same == sums.end()) {
      sums.emplace_back(pool).bytes += eal_bytes_per_pool_node;
    } else {
      same->buffers += pool.buffers;
      same->bytes += pool.bytes;
    }
  }
  return sums;
}

std::uint64_t MemoryPlan::buffer_bytes() const {
  std::uint64_t total = 0;
  for (const PoolPlan& pool : pools_by_numa_node()) total += pool.bytes;
  for (const MemoryDemand& demand : drivers) total += demand.bytes;
  return total;
}

std::string describe(const MemoryPlan& plan) {
  std::string text;
  const auto line = [&](const std::string& what, const std::string& derivation,
                        std::uint64_t bytes) {
    absl::StrAppendFormat(&text, "%-14s%-44s%10s\n", what, derivation, megabytes(bytes));
  };
  line("base", "program, stacks, tables", plan.base);
  line("links",
       absl::StrFormat("%s x %u KB while quiet", plural(plan.links, "link"),
                       plan.per_quiet_link >> 10),
       plan.per_quiet_link * plan.links);
  if (plan.lanes > 1) {
    line("lanes", absl::StrFormat("%u more a link", plan.lanes - 1), plan.lane_bytes());
  }
  if (plan.consensus > 0) line("consensus", "without its log and keys", plan.consensus);
  for (const PoolPlan& pool : plan.pools_by_numa_node()) {
    line("buffers",
         absl::StrFormat("%s x %s bytes, NUMA node %u", with_commas(pool.buffers),
                         with_commas(pool.buffer_bytes), pool.numa_node),
         pool.bytes);
  }
  for (const MemoryDemand& demand : plan.drivers) {
    line("drivers", cat("queues and tables, NUMA node ", demand.numa_node), demand.bytes);
  }
  line("at start", "", plan.start_bytes());
  line("busy links", absl::StrFormat("%s each, with all queues full", megabytes(plan.per_link)),
       plan.busy_bytes());
  const MemoryBudget& budget = plan.budget;
  if (plan.consensus == 0) {
    line("forwarding", "requests to a member", plan.forwarding + budget.queues);
  } else {
    line("queues", "requests, replies, streams, backups", budget.queues);
    line("log", "the part that is in memory", budget.log);
    line("state", "keys and all other tables, when full", budget.state);
    line("snapshots", "a second state, while one is in progress", budget.snapshots);
    line("allocator", "free and partly used pages", budget.allocator);
  }
  line("dataplane",
       cat("at most; ", budget.is_default ? "default " : "", "budget ", megabytes(budget.bytes)),
       plan.budgeted_bytes());
  line("applications",
       absl::StrFormat("%s each, at most %u", megabytes(plan.per_application),
                       plan.applications_max),
       plan.per_application * plan.applications_max);
  line("at most", "with all of these", plan.most_bytes());
  return text;
}

}  // namespace ringroad

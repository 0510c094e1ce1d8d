// Which CPU each role of a node runs on. A pure function of the machine, of what this process may
// use of it, and of the /cpu part of the configuration.
//
// Roles are loops (io, consensus), the control process and the background thread that writes the
// log. Rules, in order of weight:
//   1. A CPU named in the configuration is taken, or refused with an error; never replaced.
//   2. A CPU each while there are enough. When there are not, control and background join the CPU
//      that carries the fewest io loops.
//   3. io wants the first card's NUMA node. Then io and consensus want P-cores; control and
//      background want E-cores.
//   4. A physical core nobody uses comes before the SMT sibling of a busy one.
//   5. All stay on the NUMA node of the first io loop: the node of the first CPU in /cpu/io, else
//      that of the first card, else the one with the most allowed cores of the wanted kind.
//   6. CPU 0 comes last for io and consensus: the kernel's housekeeping and interrupts live there.
//
// Invariant: every placement's CPU is in the topology and allowed.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/config/config.h"
#include "hugepages/topology.h"

namespace ringroad {

inline constexpr std::uint32_t kIoLcoresMax = 16;

enum class CpuRole : std::uint8_t { kIo, kConsensus, kControl, kBackground };

struct Placement {
  CpuRole role = CpuRole::kIo;
  std::uint32_t index = 0;  // among the io loops; 0 for every other role
  std::uint32_t cpu = 0;
  std::uint32_t numa_node = 0;
};

// One EAL lcore: the loops (io, consensus) that take turns on one CPU. Lcore 0 is EAL's main one.
struct Lcore {
  std::uint32_t id = 0;
  std::uint32_t cpu = 0;
  std::uint32_t numa_node = 0;
  std::vector<Placement> loops;
};

// A PCI card of the node, where the machine has several NUMA nodes and tells the card's.
struct CardLocation {
  std::string address;
  std::uint32_t numa_node = 0;
};

struct CpuPlan {
  std::vector<Placement> placements;  // io 0, io 1, ..., consensus, control, background
  std::vector<Lcore> lcores;          // ascending ids from 0; lcore 0 runs io 0
  std::vector<std::string> shared;    // "CPU 1: io 0 and control share it"
  std::vector<std::string> warnings;  // each ends with its mend
  std::vector<CardLocation> cards;    // in the order of their ports
};

// Which roles this node has besides io.
struct CpuRoles {
  bool consensus = true;
  bool control = true;
  bool background = true;
};

struct CipherInstructions {
  bool has_aes = true, has_vaes = false;
};

// The line rate that one io lcore keeps up with in one direction, for messages of 1 KB at MTU
// 1,500. The manual's page on sizing derives the values.
std::uint64_t io_lcore_bits_per_s(const SecurityConfig& security, CipherInstructions cpu);

// The number of io lcores for "auto": enough for `bits_per_s`, but at least one allowed P-core
// stays free for the other roles. With 0 bits a second, an unknown speed, it is one. Only cores on
// the first card's NUMA node count, if any of them is allowed.
std::uint32_t suggest_io_lcores(const Topology& topology, std::span<const std::uint32_t> allowed,
                                std::uint64_t bits_per_s, std::uint64_t lcore_bits_per_s,
                                std::span<const CardLocation> cards = {});

// `allowed` is the affinity mask, in any order. An error names the JSON pointer, the value and the
// mend.
absl::StatusOr<CpuPlan> plan_cpus(const Topology& topology, std::span<const std::uint32_t> allowed,
                                  const CpuConfig& config, const CpuRoles& roles = {},
                                  std::span<const CardLocation> cards = {});

// Where loops that are not pinned may run, ascending: the P-cores on the NUMA node of the first io
// loop. Where these are fewer than the loops, that node's E-cores too, and else all that is
// allowed. Io loops that fit on their card's NUMA node stay there.
std::vector<std::uint32_t> floating_cpus(const Topology& topology,
                                         std::span<const std::uint32_t> allowed,
                                         const CpuPlan& plan);

// "io 0", "consensus", "control", "log writer".
std::string placement_name(const Placement& placement);

// One line a placement, then the shared CPUs and the warnings.
std::string describe(const CpuPlan& plan, const Topology& topology);

}  // namespace ringroad

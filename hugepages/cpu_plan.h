// Which CPU each role of a node runs on. A pure function of the machine, of what this process may
// use of it, and of the /cpu part of the configuration.
//
// Roles are loops (io, consensus), the control process and the background thread that writes the
// log. Rules, in order of weight:
//   1. A CPU named in the configuration is taken, or refused with an error; never replaced.
//   2. Only loops that poll get an isolated CPU, unless no other CPU is allowed.
//   3. A CPU each while there are enough. When there are not, control and background join the CPU
//      that carries the fewest io loops.
//   4. io wants the first card's NUMA node. Then io and consensus want P-cores; control and
//      background want E-cores.
//   5. A physical core nobody uses comes before the SMT sibling of a busy one.
//   6. A loop that polls wants an isolated CPU.
//   7. All stay on the NUMA node of the first io loop. If no rule above decides it, that is the one
//      with the most allowed P-cores.
//   8. CPU 0 comes last for io and consensus: the kernel's housekeeping and interrupts live there.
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
  bool polls = false;      // it never sleeps
  bool is_pinned = false;  // otherwise `cpu` only stands for its NUMA node; see cpus_of()
};

// A PCI card of the node, where the machine has several NUMA nodes and tells the card's.
struct CardLocation {
  std::string address;
  std::uint32_t numa_node = 0;
};

struct CpuPlan {
  std::vector<Placement> placements;  // io 0, io 1, ..., consensus, control, background
  std::vector<std::string> shared;    // "CPU 1: io 0 and control share it"
  std::vector<std::string> starved;   // those of `shared` where a loop polls
  std::vector<std::string> warnings;  // each ends with its mend
  std::vector<CardLocation> cards;    // in the order of their ports
  // For all threads without a role, EAL's too. If possible, none is isolated or has a polling loop.
  std::vector<std::uint32_t> other_cpus;
  // For loops that are not pinned: the P-cores on the NUMA node of the first io loop. Where these
  // are fewer than the loops, that node's E-cores too, and else all nodes. Io loops that fit on
  // their card's NUMA node stay there. If possible, none is isolated.
  std::vector<std::uint32_t> floating_cpus;

  // Whether the io loops are not pinned: they sleep when idle, and /cpu/io names no CPU.
  bool floats() const { return !placements.front().is_pinned; }
  // Where that role's thread is to run. `index` counts io loops.
  std::vector<std::uint32_t> cpus_of(CpuRole role, std::uint32_t index = 0) const;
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

// The CPUs that a node is allowed, from its affinity mask and its cpuset; all are ascending.
//
// The kernel leaves isolated CPUs out of the mask that it hands down. So a mask with exactly the
// other CPUs of the cpuset is no choice of the user's, and the whole cpuset is allowed. Any other
// mask comes from taskset or CPUAffinity=, and stays as it is.
std::vector<std::uint32_t> cpus_for_node(const Topology& topology,
                                         std::span<const std::uint32_t> mask,
                                         std::span<const std::uint32_t> cpuset);
// The same, with the cpuset of this process.
std::vector<std::uint32_t> cpus_for_node(const Topology& topology,
                                         std::span<const std::uint32_t> mask);

// The configuration's /cpu, with the number of io lcores that "auto" stands for: enough for
// `bits_per_s`, but at least one allowed P-core stays free for the other roles. With 0 bits a
// second, an unknown speed, it is one. Only cores on the first card's NUMA node count, if any of
// them is allowed. Isolated ones count only if the io loops poll.
CpuConfig with_io_lcores(const NodeConfig& config, const Topology& topology,
                         std::span<const std::uint32_t> allowed, std::uint64_t bits_per_s,
                         CipherInstructions cpu, std::span<const CardLocation> cards = {});

// `allowed` is from cpus_for_node(). An error names the JSON pointer, the value and the mend.
absl::StatusOr<CpuPlan> plan_cpus(const Topology& topology, std::span<const std::uint32_t> allowed,
                                  const CpuConfig& config, const CpuRoles& roles = {},
                                  std::span<const CardLocation> cards = {});

// The CPUs of polling loops, ascending, without CPU 0, which the kernel keeps. Once they are
// isolated, these loops are planned there again. None while a polling loop has to share its CPU.
std::vector<std::uint32_t> cpus_to_isolate(const CpuPlan& plan);

// "io 0", "consensus", "control", "log writer".
std::string placement_name(const Placement& placement);

// One line a placement, then the shared CPUs and the warnings.
std::string describe(const CpuPlan& plan, const Topology& topology);

}  // namespace ringroad

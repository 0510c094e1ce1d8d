// Decides whether packet buffers are in hugepages or in plain memory. It reads the machine's offer
// from /sys and /proc, and the choice is a pure function of that.
//
// Only 2 MB pages count. No hugetlbfs is needed: EAL takes the pages as anonymous memory
// (--in-memory), which any user may do.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/config/config.h"
#include "dataplane/system/file_descriptor.h"
#include "hugepages/memory_plan.h"

namespace ringroad {

inline constexpr std::uint64_t kHugepageBytes = 2ull << 20;
// Set in the environment of a process that restart_without_hugepages() has started.
inline constexpr char kHugepagesRefusedVariable[] = "RINGROAD_HUGEPAGES_REFUSED";

struct NodePages {
  std::uint32_t numa_node = 0;
  std::uint64_t total = 0;
  std::uint64_t free = 0;  // and not reserved by another program
};

struct MemoryOffer {
  std::vector<NodePages> pages;       // ascending NUMA nodes; empty: a kernel without hugepages
  std::uint64_t available_bytes = 0;  // of plain memory; 0: not known
  std::string limit_file;  // of the control group whose limit leaves no more; empty: the machine
  bool were_pages_refused = false;  // kHugepagesRefusedVariable is set
  // The machine's plain memory, or its control group's limit if that is less. 0: not known.
  std::uint64_t total_bytes = 0;
};

// `root` stands before /sys and /proc, so that a test can plant its own.
absl::StatusOr<MemoryOffer> read_memory_offer(const std::string& root = "");

// Nodes that start together would count the same free pages. So one process at a time looks for
// them and takes them, while it has such an object. Others wait for it, but no longer than 5 s.
class HugepageTurn {
 public:
  explicit HugepageTurn(const std::string& root = "");

 private:
  FileDescriptor folder_;  // locked; closing it ends the turn
};

// While it lives, the calling thread's new pages come from that NUMA node, as far as it has room.
// For plain memory, which EAL itself does not place. A policy set by numactl stays in force.
class PreferredNumaNode {
 public:
  explicit PreferredNumaNode(std::uint32_t numa_node);
  ~PreferredNumaNode();
  PreferredNumaNode(const PreferredNumaNode&) = delete;
  PreferredNumaNode& operator=(const PreferredNumaNode&) = delete;

 private:
  bool is_set_ = false;
};

// All EAL memory of the plan: the pool's NUMA node first, and each node once.
std::vector<MemoryDemand> memory_demands(const MemoryPlan& plan);
void add_demand(const MemoryDemand& more, std::vector<MemoryDemand>& demands);

struct MemoryChoice {
  MemoryMode mode = MemoryMode::kNone;  // kHuge or kNone
  std::string reason;                   // one line
};

// An error has the form "/memory/mode: ...\n  fix: ...".
absl::StatusOr<MemoryChoice> choose_memory_mode(MemoryMode wanted,
                                                std::span<const MemoryDemand> demands,
                                                const MemoryOffer& offer);

}  // namespace ringroad

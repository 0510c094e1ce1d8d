#include "hugepages/memory.h"

#include <fcntl.h>
#include <numa.h>
#include <numaif.h>
#include <sys/file.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <thread>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/text.h"
#include "hugepages/control_group.h"

namespace ringroad {
namespace {

namespace fs = std::filesystem;

constexpr char kPagesFolder[] = "hugepages/hugepages-2048kB";

std::optional<std::uint64_t> read_number(const fs::path& path) {
  std::ifstream file(path);
  std::uint64_t value = 0;
  if (file >> value) return value;
  return std::nullopt;
}

std::optional<NodePages> read_pages(std::uint32_t node, const fs::path& folder) {
  const auto total = read_number(folder / "nr_hugepages");
  const auto free = read_number(folder / "free_hugepages");
  if (!total || !free) return std::nullopt;
  return NodePages{node, *total, *free};
}

// A program that has mapped pages and not touched them yet still counts them as free. The kernel
// keeps them for it, on whichever node.
void leave_reserved(std::uint64_t reserved, std::vector<NodePages>& pages) {
  std::uint64_t free = 0;
  for (const NodePages& node : pages) free += node.free;
  const std::uint64_t left = free - std::min(free, reserved);
  for (NodePages& node : pages) node.free = std::min(node.free, left);
}

std::vector<NodePages> read_all_pages(const fs::path& root) {
  std::vector<NodePages> pages;
  std::error_code ignored;  // no such folder: a kernel without NUMA, see below
  for (const auto& entry : fs::directory_iterator(root / "sys/devices/system/node", ignored)) {
    const std::string name = entry.path().filename().string();
    std::uint32_t node = 0;
    if (!absl::StartsWith(name, "node") || !absl::SimpleAtoi(name.substr(4), &node)) continue;
    if (const auto found = read_pages(node, entry.path() / kPagesFolder)) pages.push_back(*found);
  }
  if (pages.empty()) {
    if (const auto found = read_pages(0, root / "sys/kernel/mm" / kPagesFolder)) {
      pages.push_back(*found);
    }
  }
  std::ranges::sort(pages, {}, &NodePages::numa_node);
  leave_reserved(read_number(root / "sys/kernel/mm" / kPagesFolder / "resv_hugepages").value_or(0),
                 pages);
  return pages;
}

std::uint64_t read_meminfo(const fs::path& root, std::string_view name) {
  std::ifstream meminfo(root / "proc/meminfo");
  std::string key;
  for (std::uint64_t kilobytes = 0; meminfo >> key >> kilobytes;) {
    if (key == name) return kilobytes * 1'024;
    meminfo.ignore(256, '\n');
  }
  return 0;
}

// The machine's available memory, or less where a control group's limit is nearer.
void read_plain_memory(const std::string& root, MemoryOffer& offer) {
  const fs::path base = root.empty() ? "/" : root;
  offer.available_bytes = read_meminfo(base, "MemAvailable:");
  const std::uint64_t total = read_meminfo(base, "MemTotal:");
  offer.total_bytes = total - std::min(total, read_meminfo(base, "Hugetlb:"));
  const GroupLimits limits = read_group_limits(root);
  if (limits.memory) {
    const auto limit = static_cast<std::uint64_t>(limits.memory->value);
    offer.total_bytes = total == 0 ? limit : std::min(offer.total_bytes, limit);
  }
  const auto& room = limits.room;
  if (!room) return;
  const auto left = std::max<std::uint64_t>(1, static_cast<std::uint64_t>(room->value));
  if (offer.available_bytes != 0 && left >= offer.available_bytes) return;
  offer.available_bytes = left;
  offer.limit_file = room->file;
}

const NodePages* find_pages(const MemoryOffer& offer, std::uint32_t node) {
  for (const NodePages& pages : offer.pages) {
    if (pages.numa_node == node) return &pages;
  }
  return nullptr;
}

// Why the demand cannot be met from hugepages, or nothing.
std::optional<std::string> shortage(const MemoryDemand& demand, const MemoryOffer& offer) {
  const std::uint64_t needed = (demand.bytes + kHugepageBytes - 1) / kHugepageBytes;
  if (offer.pages.empty()) return "this kernel offers no 2 MB hugepages";
  const NodePages* pages = find_pages(offer, demand.numa_node);
  const std::uint64_t free = pages == nullptr ? 0 : pages->free;
  if (free >= needed) return std::nullopt;
  return absl::StrCat(with_commas(free), " of ", plural(needed, "page"), " ",
                      needed == 1 ? "is" : "are", " free on NUMA node ", demand.numa_node);
}

std::string reserve_command(const MemoryDemand& demand, const MemoryOffer& offer) {
  const std::uint64_t mb = (demand.bytes + kHugepageBytes - 1) / kHugepageBytes * 2;
  const std::string node = offer.pages.size() > 1 ? absl::StrCat(" --node ", demand.numa_node) : "";
  return Advice().reserve_hugepages(mb, node);
}

absl::StatusOr<MemoryChoice> choose_plain(std::uint64_t total, const MemoryOffer& offer,
                                          std::string reason) {
  if (offer.available_bytes != 0 && total > offer.available_bytes) {
    const std::string left = megabytes(offer.available_bytes);
    return absl::ResourceExhaustedError(absl::StrCat(
        "/memory/buffers: packet buffers need ", megabytes(total), ", ",
        offer.limit_file.empty() ? cat("this machine has ", left, " available")
                                 : cat("the limit in ", offer.limit_file, " leaves ", left),
        "\n  fix: set /memory/buffers, /limits/held_frames or the ports' mtu lower",
        offer.limit_file.empty() ? "" : ", or raise that limit"));
  }
  return MemoryChoice{MemoryMode::kNone, std::move(reason)};
}

}  // namespace

absl::StatusOr<MemoryOffer> read_memory_offer(const std::string& root) {
  const fs::path base = root.empty() ? fs::path("/") : fs::path(root);
  std::error_code error;
  if (!fs::is_directory(base / "proc", error)) {
    return absl::NotFoundError(
        absl::StrCat((base / "proc").string(), ": not there; mount proc first"));
  }
  MemoryOffer offer;
  offer.pages = read_all_pages(base);
  offer.were_pages_refused = std::getenv(kHugepagesRefusedVariable) != nullptr;
  read_plain_memory(root, offer);
  return offer;
}

HugepageTurn::HugepageTurn(const std::string& root) {
  // Pages in use count too: their owner may exit before this process counts the free ones.
  const auto has_pages = [](const NodePages& pages) { return pages.total != 0; };
  if (std::ranges::none_of(read_all_pages(root.empty() ? "/" : root), has_pages)) return;
  const std::string folder = root + "/sys/kernel/mm/hugepages";
  folder_.reset(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  using std::chrono::steady_clock;
  const auto end = steady_clock::now() + std::chrono::seconds(5);
  while (folder_.valid() && ::flock(folder_.get(), LOCK_EX | LOCK_NB) != 0 &&
         steady_clock::now() < end) {
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
}

PreferredNumaNode::PreferredNumaNode(std::uint32_t numa_node) {
  int policy = MPOL_DEFAULT;
  is_set_ = get_mempolicy(&policy, nullptr, 0, nullptr, 0) == 0 && policy == MPOL_DEFAULT;
  if (is_set_) numa_set_preferred(static_cast<int>(numa_node));
}

PreferredNumaNode::~PreferredNumaNode() {
  if (is_set_) set_mempolicy(MPOL_DEFAULT, nullptr, 0);
}

void add_demand(const MemoryDemand& more, std::vector<MemoryDemand>& demands) {
  const auto same = std::ranges::find(demands, more.numa_node, &MemoryDemand::numa_node);
  if (same == demands.end()) return demands.push_back(more);
  same->bytes += more.bytes;
}

std::vector<MemoryDemand> memory_demands(const MemoryPlan& plan) {
  std::vector<MemoryDemand> demands;
  for (const PoolPlan& pool : plan.pools_by_numa_node()) {
    demands.push_back(
        {pool.numa_node, (pool.bytes + kHugepageBytes - 1) / kHugepageBytes * kHugepageBytes});
  }
  for (const MemoryDemand& more : plan.drivers) add_demand(more, demands);
  return demands;
}

absl::StatusOr<MemoryChoice> choose_memory_mode(MemoryMode wanted,
                                                std::span<const MemoryDemand> demands,
                                                const MemoryOffer& offer) {
  std::uint64_t total = 0;
  for (const MemoryDemand& demand : demands) total += demand.bytes;
  if (wanted == MemoryMode::kNone) {
    return choose_plain(total, offer, "no-huge: /memory/mode is \"none\"");
  }
  if (wanted == MemoryMode::kAuto && offer.were_pages_refused) {
    return choose_plain(total, offer, "no-huge: the kernel refused pages that it listed as free");
  }
  for (const MemoryDemand& demand : demands) {
    const auto lacking = shortage(demand, offer);
    if (!lacking) continue;
    const std::string mend = reserve_command(demand, offer);
    if (wanted == MemoryMode::kAuto) {
      return choose_plain(total, offer,
                          absl::StrCat("no-huge: ", *lacking, "; for hugepages: ", mend));
    }
    return absl::ResourceExhaustedError(
        absl::StrCat("/memory/mode: \"huge\" asked for ", megabytes(demand.bytes), ", ", *lacking,
                     "\n  fix: ", mend, "    or set /memory/mode to \"auto\""));
  }
  return MemoryChoice{MemoryMode::kHuge,
                      absl::StrCat("huge: ", megabytes(total), " in 2 MB pages")};
}

}  // namespace ringroad

#include "dataplane/system/affinity.h"

#include <sched.h>

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <memory>
#include <thread>

#include "dataplane/base/freed.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

using CpuSet = std::unique_ptr<cpu_set_t, Freed<[](cpu_set_t* set) { CPU_FREE(set); }>>;

constexpr std::size_t kListBytesMax = 16'384;

std::vector<std::uint32_t> allowed_cpus_or_none() {
  return allowed_cpus().value_or(std::vector<std::uint32_t>{});
}

}  // namespace

absl::StatusOr<std::vector<std::uint32_t>> allowed_cpus() {
  // Grows until the kernel's mask fits. Its size is fixed at boot, and no call returns it.
  for (std::size_t capacity = 1'024; capacity <= 1'048'576; capacity *= 2) {
    const std::size_t bytes = CPU_ALLOC_SIZE(capacity);
    const CpuSet set(CPU_ALLOC(capacity));
    if (sched_getaffinity(0, bytes, set.get()) != 0) {
      if (errno == EINVAL) continue;
      return absl::ErrnoToStatus(errno, "sched_getaffinity");
    }
    std::vector<std::uint32_t> cpus;
    for (std::size_t cpu = 0; cpu < capacity; ++cpu) {
      if (CPU_ISSET_S(cpu, bytes, set.get())) cpus.push_back(static_cast<std::uint32_t>(cpu));
    }
    return cpus;
  }
  return absl::ResourceExhaustedError("the affinity mask has more than 1,048,576 CPUs");
}

// It asks the kernel, since a container may not see its cgroup's files. A thread of its own does
// that, because a mask that was once set no longer grows with the cpuset.
std::vector<std::uint32_t> obtainable_cpus(std::span<const std::uint32_t> cpus) {
  std::vector<std::uint32_t> obtained;
  std::thread([&] {
    run_on(cpus);
    std::ranges::set_intersection(allowed_cpus_or_none(), cpus, std::back_inserter(obtained));
  }).join();
  return obtained;
}

std::vector<std::uint32_t> isolated_cpus(const std::string& root) {
  const std::string text =
      read_file(root + "/sys/devices/system/cpu/isolated", kListBytesMax).value_or("");
  return parse_cpu_list(std::string_view(text).substr(0, text.find('\n')));
}

std::vector<std::uint32_t> avoiding(std::span<const std::uint32_t> cpus,
                                    std::span<const std::uint32_t> avoided) {
  std::vector<std::uint32_t> left;
  std::ranges::set_difference(cpus, avoided, std::back_inserter(left));
  if (left.empty()) left.assign(cpus.begin(), cpus.end());
  return left;
}

void run_on(std::span<const std::uint32_t> cpus) {
  if (cpus.empty()) return;
  const std::size_t capacity = *std::ranges::max_element(cpus) + std::size_t{1};
  const std::size_t bytes = CPU_ALLOC_SIZE(capacity);
  const CpuSet set(CPU_ALLOC(capacity));
  CPU_ZERO_S(bytes, set.get());
  for (const std::uint32_t cpu : cpus) CPU_SET_S(cpu, bytes, set.get());
  (void)sched_setaffinity(0, bytes, set.get());
}

ScopedAffinity::ScopedAffinity(std::span<const std::uint32_t> cpus)
    : before_(allowed_cpus_or_none()) {
  run_on(cpus);
}

ScopedAffinity::~ScopedAffinity() { run_on(before_); }

}  // namespace ringroad

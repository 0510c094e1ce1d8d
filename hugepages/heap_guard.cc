#include "hugepages/heap_guard.h"

#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <fstream>
#include <limits>
#include <mutex>
#include <utility>

#include "dataplane/system/affinity.h"
#include "dataplane/system/clock.h"
#include "hugepages/eal.h"
#include "hugepages/heap.h"
#include "hugepages/heap_policy.h"

namespace ringroad {
namespace {

constexpr std::chrono::milliseconds kInterval{1'000}, kIntervalNearBudget{100};

std::uint64_t private_resident_bytes(std::istream& statm) {
  std::uint64_t mapped = 0, resident = 0, shared = 0;
  statm.clear();
  statm.seekg(0) >> mapped >> resident >> shared;
  return (resident - shared) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

// 0 if jemalloc does not report it.
std::uint64_t read_statistic(const char* name) {
  std::size_t value = 0, size = sizeof value;
  (void)mallctl(name, &value, &size, nullptr, 0);
  return value;
}

HeapSize heap_size(std::uint64_t resident_bytes) {
  if (mallctl == nullptr) return {.resident_bytes = resident_bytes};
  std::uint64_t epoch = 1;
  (void)mallctl("epoch", nullptr, nullptr, &epoch, sizeof epoch);  // refreshes the statistics
  return {.resident_bytes = resident_bytes,
          .used_bytes = read_statistic("stats.active"),
          .free_bytes = read_statistic("stats.arenas.4096.pdirty") * read_statistic("arenas.page")};
}

void guard(const std::stop_token& stop, std::uint64_t bytes_max) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any stopped;
  std::ifstream statm("/proc/self/statm");  // stays open, since descriptors may run out
  HeapPolicy policy;
  // If the process was started without huge pages, they stay off.
  const bool may_use_huge_pages = ::prctl(PR_GET_THP_DISABLE, 0UL, 0UL, 0UL, 0UL) == 0;
  bool uses_huge_pages = true;
  while (!stop.stop_requested()) {
    const std::uint64_t bytes = private_resident_bytes(statm);
    const HeapSize heap = heap_size(bytes);
    const auto decision = policy.decide(monotonic_now(), heap, bytes > bytes_max / 4 * 3);
    if (decision.uses_huge_pages != uses_huge_pages && (uses_huge_pages || may_use_huge_pages)) {
      uses_huge_pages = decision.uses_huge_pages;
      (void)::prctl(PR_SET_THP_DISABLE, uses_huge_pages ? 0UL : 1UL, 0UL, 0UL, 0UL);
    }
    if (decision.returns_free_pages) return_free_pages();
    stopped.wait_for(lock, stop, bytes > bytes_max / 3 ? kIntervalNearBudget : kInterval,
                     [] { return false; });
  }
}

}  // namespace

std::jthread guard_heap(std::optional<std::uint64_t> bytes_max, std::vector<std::uint32_t> cpus) {
  return std::jthread([bytes_max, cpus = std::move(cpus)](const std::stop_token& stop) {
    sigset_t signals;
    sigfillset(&signals);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    pthread_setname_np(pthread_self(), "rr-heap");
    run_on(cpus);
    guard(stop, bytes_max.value_or(std::numeric_limits<std::uint64_t>::max()));
  });
}

}  // namespace ringroad

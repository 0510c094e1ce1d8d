#include "hugepages/heap_guard.h"

#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <fstream>
#include <mutex>
#include <utility>

#include "hugepages/eal.h"
#include "hugepages/heap.h"

namespace ringroad {
namespace {

constexpr std::chrono::milliseconds kInterval{1'000}, kIntervalNearBudget{100};

std::uint64_t private_resident_bytes() {
  std::uint64_t mapped = 0, resident = 0, shared = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> shared;
  return (resident - shared) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

void guard(const std::stop_token& stop, std::uint64_t bytes_max) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any stopped;
  while (!stop.stop_requested()) {
    const std::uint64_t bytes = private_resident_bytes();
    if (bytes > bytes_max / 4 * 3) {
      // Otherwise the kernel would fill the holes again, to make huge pages.
      (void)::prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
      return_free_pages();
    }
    stopped.wait_for(lock, stop, bytes > bytes_max / 3 ? kIntervalNearBudget : kInterval,
                     [] { return false; });
  }
}

}  // namespace

std::jthread guard_heap(std::uint64_t bytes_max, std::vector<std::uint32_t> cpus) {
  return std::jthread([bytes_max, cpus = std::move(cpus)](const std::stop_token& stop) {
    sigset_t signals;
    sigfillset(&signals);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    pthread_setname_np(pthread_self(), "rr-heap");
    run_on(cpus);
    guard(stop, bytes_max);
  });
}

}  // namespace ringroad

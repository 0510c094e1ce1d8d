// Reads and sets the CPUs that a thread runs on. All lists of CPUs are ascending.
//
// The kernel's option isolcpus takes CPUs out of the mask that processes inherit. A thread may
// still ask for them, but the scheduler balances no load there. hugepages/cpu_plan.h decides who
// does.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace ringroad {

// The calling thread's affinity mask.
absl::StatusOr<std::vector<std::uint32_t>> allowed_cpus();
// Those of `cpus` that a thread of this process gets if it asks: its cgroup's cpuset limits them.
std::vector<std::uint32_t> obtainable_cpus(std::span<const std::uint32_t> cpus);

// `root` stands before /sys, so that a test can plant its own.
std::vector<std::uint32_t> isolated_cpus(const std::string& root = "");
// `cpus` without `avoided`. If that leaves none, all of `cpus`.
std::vector<std::uint32_t> avoiding(std::span<const std::uint32_t> cpus,
                                    std::span<const std::uint32_t> avoided);

// Lets the calling thread run on these CPUs, whichever its parent was pinned to. Best effort: where
// it is refused the thread stays where it is, which is slower, not wrong.
void run_on(std::span<const std::uint32_t> cpus);

// As run_on(), until the end of the scope. Threads that start meanwhile inherit these CPUs.
class ScopedAffinity {
 public:
  explicit ScopedAffinity(std::span<const std::uint32_t> cpus);
  ~ScopedAffinity();
  ScopedAffinity(const ScopedAffinity&) = delete;
  ScopedAffinity& operator=(const ScopedAffinity&) = delete;

 private:
  const std::vector<std::uint32_t> before_;
};

}  // namespace ringroad

// DPDK's environment layer (EAL): the arguments it is started with, derived from the CPU and memory
// plans, and an object that holds it up.
//
// EAL is a process-wide singleton of DPDK's own and cannot be started twice in a process. Its
// runtime directory is private and gone again before Eal::start returns: nothing in it is needed,
// for there are no secondary processes.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/config/config.h"
#include "dataplane/system/affinity.h"
#include "hugepages/cpu_plan.h"
#include "hugepages/memory.h"

namespace ringroad {

// The argument vector after the program's name. `mode` is kHuge or kNone. `eal_extra` comes last,
// and replaces the options that it names, except -a and --log-level. `cards` are the PCI addresses
// of the network cards that EAL may touch, each with its driver arguments after a comma. An -a of
// `eal_extra` for such a card is merged into it. Without cards, EAL does not look at the bus.
// `by_physical_address` is for cards whose addresses nobody translates; it takes hugepages and
// root.
std::vector<std::string> derive_eal_arguments(const CpuPlan& cpus, MemoryMode mode,
                                              std::span<const MemoryDemand> demands,
                                              std::span<const std::string> eal_extra,
                                              std::span<const std::string> cards = {},
                                              bool by_physical_address = false);

// On Hyper-V, DPDK's vdev_netvsc takes over every unrouted interface of the machine unasked. These
// arguments prevent that. None if the driver is not installed, or `eal_extra` configures it.
std::vector<std::string> netvsc_arguments(bool is_hyper_v, std::span<const std::string> eal_extra);

// As it would be typed in a shell.
std::string print_eal_arguments(std::span<const std::string> arguments);

// Hugepages that were free at planning may be gone when EAL maps them, or a cgroup may deny them.
// If `failure` is that error of Eal::start(), this executes the program again with the same
// arguments, and memory mode "auto" then chooses ordinary memory. Otherwise, and the second time,
// it returns. Only for our own programs, before they have done any work.
void restart_without_hugepages(const absl::Status& failure);

class Eal {
 public:
  // Starts EAL; the calling thread becomes lcore 0 and is pinned to its CPU. An error carries what
  // EAL itself logged. Takes about 0.15 s, 0.1 s of which EAL sleeps to measure the TSC.
  // The threads of EAL and its drivers run on `other_cpus`, by default the caller's.
  static absl::StatusOr<std::unique_ptr<Eal>> start(std::span<const std::string> arguments,
                                                    std::span<const std::uint32_t> other_cpus = {});

  // Cleans EAL up; ports, pools and rings must be gone. The calling thread, the one that started
  // it, gets its affinity back.
  ~Eal();
  Eal(const Eal&) = delete;
  Eal& operator=(const Eal&) = delete;

 private:
  explicit Eal(std::unique_ptr<ScopedAffinity> affinity) : affinity_(std::move(affinity)) {}

  const std::unique_ptr<ScopedAffinity> affinity_;
};

}  // namespace ringroad

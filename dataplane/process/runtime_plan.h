// The resources that a runtime will use: CPUs, memory, kernels and EAL's arguments. Also the lines
// that describe it to the operator.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "dataplane/config/config.h"
#include "dataplane/kernels/kernels.h"
#include "hugepages/cpu_plan.h"
#include "hugepages/memory.h"
#include "hugepages/memory_plan.h"
#include "hugepages/topology.h"

namespace ringroad {

struct RuntimePlan {
  Topology topology;
  CpuPlan cpus;
  std::uint32_t lanes = 1;          // the io lcores that run
  std::uint64_t machine_bytes = 0;  // which a default budget follows
  MemoryPlan memory;
  MemoryChoice mode;
  const Kernels* kernels = nullptr;
  absl::Status lack;  // of memory: Runtime::create() refuses, and there are no EAL arguments
  std::vector<std::string> eal_arguments;

  std::uint32_t io_lcores() const;
};
// `others`: nodes that will share its EAL and its loop.
absl::StatusOr<RuntimePlan> plan_runtime(const NodeConfig& config,
                                         std::span<const NodeConfig> others = {});

// The kernels that the environment, or else `config`, asks for. An error names the variable, or the
// key in `file`, and means that the configuration is wrong.
absl::StatusOr<const Kernels*> kernels_for(const NodeConfig& config, const std::string& file = {});

// The machine, the CPUs (each shared one named), the memory and its mode, the kernels, as --plan
// prints them.
std::string describe(const RuntimePlan& plan, const NodeConfig& config);
// Whether the node encrypts its frames, as a line for the operator.
std::string describe_security(const NodeConfig& config);
// Where /security/tls/fips asks for it, limits this process to OpenSSL's FIPS provider.
absl::Status check_fips(const NodeConfig& config);

}  // namespace ringroad

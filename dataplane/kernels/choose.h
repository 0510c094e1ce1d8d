// Chooses a node's kernels: the widest that the CPU and the operating system support, or the
// requested ones.
#pragma once

#include <functional>
#include <span>
#include <string>

#include "absl/status/statusor.h"
#include "dataplane/kernels/kernels.h"

namespace ringroad {

// RINGROAD_KERNELS in the environment stands above the configuration.
inline constexpr const char* kKernelsVariable = "RINGROAD_KERNELS";

// All sets, narrowest first.
std::span<const Kernels* const> all_kernels();
const char* kernel_set_name(KernelSet set);

// Lists the features that `set` needs and this machine lacks: "AVX512BW, VPCLMULQDQ". Empty if the
// set runs here.
std::string missing_for(KernelSet set);
// What is missing on a machine that says itself which `flags` its CPU has: "avx512bw", as in
// /proc/cpuinfo.
std::string missing_for(KernelSet set, const std::function<bool(const char* flag)>& has);
// The widest set that runs here.
const Kernels& best_kernels();

// The requested set, and where it was requested.
struct KernelsRequest {
  std::string wanted;  // "auto" or a set's name
  std::string source;  // the environment's variable or the configuration's key, for error texts
};
// The environment's request when it has one, else `configured`, which stands at /dataplane/kernels.
KernelsRequest kernels_request(const std::string& configured);

// "portable, as RINGROAD_KERNELS asks; avx512 runs here too".
std::string describe(const Kernels& chosen, const KernelsRequest& request);

// `wanted` is "auto" or a set's name. An error names `source` (the configuration's key or the
// environment's variable), the value and what is possible here.
absl::StatusOr<const Kernels*> choose_kernels(const std::string& wanted, const std::string& source);

}  // namespace ringroad

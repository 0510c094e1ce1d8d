#include "dataplane/kernels/choose.h"

#include <array>
#include <cstdlib>

#include "absl/strings/str_cat.h"

namespace ringroad {
namespace {

constexpr std::array<const Kernels*, 4> kAll{&kPortableKernels, &kAvx2PclmulKernels, &kAvx2Kernels,
                                             &kAvx512Kernels};

struct Feature {
  const char* flag;  // in /proc/cpuinfo
  const char* name;
  KernelSet from;  // the narrowest set that takes it
  bool (*is_here)();
};
// The compiler's run time has asked both the CPU and, through XGETBV, the operating system, which
// must save the wide registers.
constexpr Feature kFeatures[] = {
    {"avx2", "AVX2", KernelSet::kAvx2Pclmul, [] { return __builtin_cpu_supports("avx2") != 0; }},
    {"bmi2", "BMI2", KernelSet::kAvx2Pclmul, [] { return __builtin_cpu_supports("bmi2") != 0; }},
    {"pclmulqdq", "PCLMULQDQ", KernelSet::kAvx2Pclmul,
     [] { return __builtin_cpu_supports("pclmul") != 0; }},
    {"avx512f", "AVX512F", KernelSet::kAvx512,
     [] { return __builtin_cpu_supports("avx512f") != 0; }},
    {"avx512bw", "AVX512BW", KernelSet::kAvx512,
     [] { return __builtin_cpu_supports("avx512bw") != 0; }},
    {"avx512vl", "AVX512VL", KernelSet::kAvx512,
     [] { return __builtin_cpu_supports("avx512vl") != 0; }},
    {"vpclmulqdq", "VPCLMULQDQ", KernelSet::kAvx2,
     [] { return __builtin_cpu_supports("vpclmulqdq") != 0; }},
};

template <typename IsHere>
std::string list_missing(KernelSet set, IsHere is_here) {
  std::string list;
  for (const Feature& feature : kFeatures) {
    if (feature.from > set || is_here(feature)) continue;
    absl::StrAppend(&list, list.empty() ? "" : ", ", feature.name);
  }
  return list;
}

}  // namespace

std::span<const Kernels* const> all_kernels() { return kAll; }

const char* kernel_set_name(KernelSet set) {
  switch (set) {
    case KernelSet::kPortable:
      return "portable";
    case KernelSet::kAvx2Pclmul:
      return "avx2-pclmul";
    case KernelSet::kAvx2:
      return "avx2";
    case KernelSet::kAvx512:
      return "avx512";
  }
  return "unknown";
}

std::string missing_for(KernelSet set) {
  return list_missing(set, [](const Feature& feature) { return feature.is_here(); });
}

std::string missing_for(KernelSet set, const std::function<bool(const char* flag)>& has) {
  return list_missing(set, [&](const Feature& feature) { return has(feature.flag); });
}

const Kernels& best_kernels() {
  const Kernels* best = &kPortableKernels;
  for (const Kernels* kernels : kAll) {
    if (missing_for(kernels->set).empty()) best = kernels;
  }
  return *best;
}

KernelsRequest kernels_request(const std::string& configured) {
  const char* variable = std::getenv(kKernelsVariable);
  if (variable != nullptr && *variable != '\0') return {variable, kKernelsVariable};
  return {configured, "/dataplane/kernels"};
}

std::string describe(const Kernels& chosen, const KernelsRequest& request) {
  const std::string name = kernel_set_name(chosen.set);
  const Kernels& best = best_kernels();
  if (&chosen == &best) return name + ", the widest set that runs here";
  return absl::StrCat(name, ", as ", request.source, " asks; ", kernel_set_name(best.set),
                      " runs here too");
}

absl::StatusOr<const Kernels*> choose_kernels(const std::string& wanted,
                                              const std::string& source) {
  if (wanted == "auto") return &best_kernels();
  std::string possible = "auto";
  for (const Kernels* kernels : kAll) {
    const std::string missing = missing_for(kernels->set);
    const std::string name = kernel_set_name(kernels->set);
    if (missing.empty()) absl::StrAppend(&possible, ", ", name);
    if (name != wanted) continue;
    if (missing.empty()) return kernels;
    return absl::FailedPreconditionError(
        absl::StrCat(source, ": \"", wanted, "\" kernels need ", missing,
                     ", which this machine does not offer; fix: \"auto\", which takes ",
                     kernel_set_name(best_kernels().set), " here"));
  }
  return absl::InvalidArgumentError(
      absl::StrCat(source, ": \"", wanted, "\" names no kernels (one of: ", possible, ")"));
}

}  // namespace ringroad

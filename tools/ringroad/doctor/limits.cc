// Limits of the control group of the running dataplane, or of this program: CPU time and memory.
// The set of CPUs it narrows is in the affinity mask, and so in the CPU plan.
#include "absl/strings/str_format.h"
#include "hugepages/control_group.h"
#include "tools/ringroad/doctor/checks.h"

namespace ringroad::cli {
namespace {

std::string mend_of(const Machine& machine, const GroupLimit& limit) {
  if (machine.advice().is_in_container()) return "start the container with a higher limit, or none";
  return cat("echo ", limit.none, " | sudo tee ", limit.file);
}

void say_cpu(const Machine& machine, const GroupLimit& limit, Findings& findings) {
  const double loops =
      machine.config() ? static_cast<double>(machine.config()->cpu.io_lcores) : 1.0;
  const std::string text = absl::StrFormat("%.2f CPUs' time is allowed", limit.value);
  // A loop that is out of time stands still until the next period: up to 100 ms.
  if (limit.value >= loops + 1) return findings.ok(text);
  findings.warning(absl::StrFormat("%s, %g io loop%s and the rest want %g: it will be stopped for "
                                   "milliseconds",
                                   text, loops, loops == 1 ? "" : "s", loops + 1),
                   mend_of(machine, limit));
}

void say_memory(const Machine& machine, const GroupLimit& limit, Findings& findings) {
  const auto plan = machine.memory_plan();
  const auto allowed = static_cast<std::uint64_t>(limit.value);
  const std::string text = cat(megabytes(allowed), " of memory are allowed");
  if (!plan || allowed >= plan->most_bytes()) return findings.ok(text);
  const std::string mend = mend_of(machine, limit);
  if (allowed < plan->start_bytes()) {
    return findings.wrong(
        cat(text, ", the node takes ", megabytes(plan->start_bytes()), " to start"), mend);
  }
  findings.warning(cat(text, ", the node takes up to ", megabytes(plan->most_bytes())), mend);
}

}  // namespace

void check_cgroup(const Machine& machine, Findings& findings) {
  const GroupLimits limits = read_group_limits(machine.real(""), machine.process_folder());
  if (!limits.is_known) return findings.ok("limits not readable here: no control group is mounted");
  if (!limits.cpu && !limits.memory) return findings.ok("limits neither CPU time nor memory");
  if (limits.cpu) say_cpu(machine, *limits.cpu, findings);
  if (limits.memory) say_memory(machine, *limits.memory, findings);
}

}  // namespace ringroad::cli

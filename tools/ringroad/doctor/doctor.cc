#include "tools/ringroad/doctor/doctor.h"

#include <array>

#include "absl/strings/match.h"
#include "tools/ringroad/doctor/checks.h"
#include "tools/ringroad/doctor/machine.h"

namespace ringroad::cli {
namespace {

struct Check {
  const char* subject;
  void (*run)(const Machine&, Findings&);
  bool needs_config = false;
};

constexpr std::array kChecks = {
    Check{"node", check_node},
    Check{"config", check_config_in_force},
    Check{"links", check_links},
    Check{"programs", check_programs},
    Check{"identity", check_certificate, true},
    Check{"CPU", check_cpu_flags},
    Check{"kernels", check_kernel_set},
    Check{"CPU plan", check_cpu_plan},
    Check{"governor", check_governor},
    Check{"isolation", check_isolated_cpus},
    Check{"siblings", check_smt_siblings},
    Check{"throttling", check_throttling},
    Check{"steal time", check_steal_time},
    Check{"memory", check_hugepages},
    Check{"memlock", check_memlock},
    Check{"cgroup", check_cgroup},
    Check{"clock", check_clock_source},
    Check{"time", check_time_synchronised},
    Check{"port 0", check_port, true},
    Check{"port 0", check_port_state},
    Check{"MTU", check_mtu, true},
    Check{"MTU", check_link_mtu},
    Check{"metrics", check_metrics_port, true},
    Check{"sockets", check_unix_sockets, true},
    Check{"disk", check_free_space},
    Check{"flush", check_flush_latency},
    Check{"buffers", check_leaked_buffers},
    Check{"left files", check_left_hugepages},
    Check{"left files", check_left_sockets},
};

}  // namespace

Parted part_mend(std::string_view sentence, std::string mend) {
  const std::size_t at = sentence.find("fix: ");
  if (at == std::string_view::npos) return {std::string(sentence), std::move(mend)};
  const std::string_view text = sentence.substr(0, at);
  return {std::string(text.substr(0, text.find_last_not_of("; \n") + 1)),
          std::string(sentence.substr(sentence.find(' ', at) + 1))};
}

std::optional<Finding> find_disk_wait(const Examination& examination) {
  if (!Machine(examination).control_waits_for_disk()) return std::nullopt;
  return Finding{Severity::kWrong, "control",
                 "the control process does not answer, because it waits for a disk",
                 control::kDiskStallFix};
}

std::vector<Finding> examine(const Examination& examination) {
  const Machine machine(examination);
  Findings findings;
  for (const Check& check : kChecks) {
    findings.subject(check.subject);
    if (check.needs_config && !machine.config()) {
      findings.ok("no node is configured here");
    } else {
      check.run(machine, findings);
    }
  }
  std::vector<Finding> found = findings.take();
  // What takes sudo and is left now changes the kernel or the hardware.
  const Advice advice = machine.advice();
  for (Finding& finding : found) {
    if (absl::StrContains(finding.mend, "sudo ")) finding.mend = advice.on_host(finding.mend);
  }
  return found;
}

}  // namespace ringroad::cli

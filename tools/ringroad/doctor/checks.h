// The checks, in groups by subject. Each is a function that appends its findings. A check always
// reports something, so that no subject is missing. If it cannot read something, it reports why.
// That is a warning only where it matters.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "dataplane/system/text.h"
#include "tools/ringroad/doctor/doctor.h"
#include "tools/ringroad/doctor/machine.h"

namespace ringroad::cli {

class Findings {
 public:
  void subject(const std::string& subject) { subject_ = subject; }
  template <typename... Pieces>
  void ok(const Pieces&... text) {
    add(Severity::kOk, cat(text...), "");
  }
  void warning(const std::string& text, const std::string& mend) {
    add(Severity::kWarning, text, mend);
  }
  void wrong(const std::string& text, const std::string& mend) {
    add(Severity::kWrong, text, mend);
  }

  std::vector<Finding> take() { return std::move(found_); }

 private:
  void add(Severity severity, const std::string& text, const std::string& mend) {
    found_.push_back({severity, subject_, text, mend});
  }
  std::string subject_;
  std::vector<Finding> found_;
};

// cpu.cc
void check_cpu_flags(const Machine& machine, Findings& findings);
void check_cpu_plan(const Machine& machine, Findings& findings);
void check_governor(const Machine& machine, Findings& findings);
void check_isolated_cpus(const Machine& machine, Findings& findings);
void check_smt_siblings(const Machine& machine, Findings& findings);
void check_throttling(const Machine& machine, Findings& findings);
void check_steal_time(const Machine& machine, Findings& findings);
// kernels.cc
void check_kernel_set(const Machine& machine, Findings& findings);
// memory.cc
void check_hugepages(const Machine& machine, Findings& findings);
void check_memlock(const Machine& machine, Findings& findings);
// limits.cc
void check_cgroup(const Machine& machine, Findings& findings);
// certificate.cc
void check_certificate(const Machine& machine, Findings& findings);
// clock.cc
void check_clock_source(const Machine& machine, Findings& findings);
void check_time_synchronised(const Machine& machine, Findings& findings);
// address.cc
// Nothing if that cannot be read.
std::optional<bool> kernel_has(const Machine& machine, const IpAddress& address);
// False unless the kernel lacks it. `pointer` is its key in the configuration.
bool say_missing_address(const Machine& machine, const IpAddress& address,
                         const std::string& pointer, Findings& findings);
// port.cc
void check_port(const Machine& machine, Findings& findings);
void check_mtu(const Machine& machine, Findings& findings);
// port_state.cc
void check_port_state(const Machine& machine, Findings& findings);
// node.cc
// The problem's fix, else the command that shows more of it.
std::string fix_of_problem(const nlohmann::json& problem);
void check_node(const Machine& machine, Findings& findings);
void check_config_in_force(const Machine& machine, Findings& findings);
void check_links(const Machine& machine, Findings& findings);
void check_programs(const Machine& machine, Findings& findings);
void check_link_mtu(const Machine& machine, Findings& findings);
// For checks that need a running dataplane. False if there is none, or no node. Then it reports
// that, with the fix.
bool is_told(const Machine& machine, Findings& findings);
// False if the process runs.
bool say_halted(const Machine& machine, const std::string& what, std::uint64_t process,
                Findings& findings);
// sockets.cc
void check_metrics_port(const Machine& machine, Findings& findings);
void check_unix_sockets(const Machine& machine, Findings& findings);
// storage.cc
void check_free_space(const Machine& machine, Findings& findings);
void check_flush_latency(const Machine& machine, Findings& findings);
// Its finding about the folder, where flushes took so long; at least one.
void judge_flushes(const std::string& folder, std::vector<std::chrono::nanoseconds> took,
                   Findings& findings);
// leaks.cc
void check_leaked_buffers(const Machine& machine, Findings& findings);
void check_left_hugepages(const Machine& machine, Findings& findings);
void check_left_sockets(const Machine& machine, Findings& findings);

}  // namespace ringroad::cli

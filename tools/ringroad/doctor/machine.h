// The checks' view of a machine: the files of one machine under a root, read when asked for, and
// what follows from them and from the node's configuration, worked out once. Reads only; files are
// bounded, and one that cannot be read is an empty optional, never an error.
//
// Paths are the machine's own ("/proc/stat"). Only this class puts the root before them, so that
// the commands of a mend are right.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "control/state/restart_commands.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/quantity.h"
#include "hugepages/cpu_plan.h"
#include "hugepages/memory_plan.h"
#include "hugepages/topology.h"
#include "tools/ringroad/doctor/doctor.h"

namespace ringroad::cli {

struct ProcessName {
  std::uint32_t id = 0;
  std::string name;  // of its program
};

class Machine {
 public:
  explicit Machine(const Examination& examination);

  // ---- files ----
  bool is_this_one() const { return root_.empty(); }
  Advice advice() const { return Advice(root_); }
  // The machine's `path` as this process opens it.
  std::string real(const std::string& path) const { return root_ + path; }
  bool exists(const std::string& path) const;
  bool is_writable(const std::string& path) const;
  // Without the newline at its end.
  std::optional<std::string> read(const std::string& path) const;
  std::optional<std::uint64_t> read_number(const std::string& path) const;
  std::vector<std::string> read_lines(const std::string& path) const;
  // The last part of a symbolic link's target.
  std::optional<std::string> read_link_name(const std::string& path) const;
  std::vector<std::string> list(const std::string& folder) const;  // names, ascending
  // The folders where a file system of this type is mounted.
  std::vector<std::string> mounts_of(std::string_view type) const;
  // Whether this user may not see the folder's content.
  bool is_denied(const std::string& folder) const;
  // The directory itself, or the closest one above that is there.
  std::string closest_folder(const std::string& path) const;

  // ---- the node ----
  const std::optional<NodeConfig>& config() const { return config_; }
  std::optional<std::uint64_t> status_number(const std::string& pointer) const;
  std::string status_text(const std::string& pointer) const;
  // Null where the node did not answer.
  const nlohmann::json& status() const { return status_; }
  const nlohmann::json& links() const { return links_; }
  const nlohmann::json& programs() const { return programs_; }
  bool is_control_missed() const { return is_control_missed_; }
  // The node says that its dataplane is gone, or does not move.
  bool is_dataplane_still() const;
  // The folder of the running dataplane, else of this program: "/proc/4711".
  std::string process_folder() const;
  // Where its sockets stand.
  std::string runtime_folder() const;
  // Where durable data is written: the folder of the consensus log, or else that of the systemd
  // units.
  std::string state_folder() const;
  // The command that starts, or restarts, one of the node's processes or its network.
  std::string start_command(control::Restart process) const;
  std::string restart_command(control::Restart process) const;
  // Whether a path is a socket of a node that is kept here, or of its fabric, whose next start
  // replaces it.
  bool is_kept_socket(const std::string& path) const;

  // ---- the CPUs ----
  const std::optional<Topology>& topology() const { return topology_; }
  const std::vector<std::uint32_t>& allowed_cpus() const { return allowed_; }
  // Where the node's loops go; none without a configuration, or with a wrong one (plan_fault()).
  const std::optional<CpuPlan>& plan() const { return plan_; }
  const std::string& plan_fault() const { return plan_fault_; }
  // None as well when loops float over all allowed CPUs.
  std::vector<std::uint32_t> pinned_io_cpus() const;
  std::optional<MemoryPlan> memory_plan() const;
  bool has_cpu_flag(const std::string& flag) const;
  bool is_virtual() const { return has_cpu_flag("hypervisor"); }

  // ---- processes ----
  // The letter in /proc/N/stat; 0 if it cannot be read.
  char state_of(std::uint64_t process) const;
  // The control process does not answer, and is in an uninterruptible sleep.
  bool control_waits_for_disk() const;
  // Inodes of the listening Unix sockets, by path.
  std::map<std::string, std::uint64_t> listening_sockets() const;
  // The process that has the socket with this inode open, if there is one that we may look at.
  std::optional<ProcessName> owner_of_socket(std::uint64_t inode) const;

 private:
  const nlohmann::json& status_at(const std::string& pointer) const;  // or null
  // The affinity mask of the process or thread in that folder of /proc.
  std::vector<std::uint32_t> mask_in(const std::string& folder) const;
  // All CPUs that a thread of the running dataplane may use.
  std::vector<std::uint32_t> cpus_of_dataplane() const;
  void plan_loops(const std::vector<std::uint32_t>& mask);
  NodeId node() const;
  control::RestartCommands restart_commands() const;
  std::string name_of_process(const std::string& folder) const;

  std::string root_;  // without the slash at its end: empty for this machine
  std::optional<NodeConfig> config_;
  nlohmann::json status_, links_, programs_;
  bool is_control_missed_;
  std::optional<Topology> topology_;
  std::vector<std::uint32_t> allowed_;
  std::optional<CpuPlan> plan_;
  std::string plan_fault_;
  std::string cpu_flags_;  // " fpu vme ... ": a space before and after each
};

}  // namespace ringroad::cli

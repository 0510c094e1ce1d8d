// Nothing here judges. Files of the kernel are taken as text from outside: lines that are not as
// expected are passed over.
#include "tools/ringroad/doctor/machine.h"

#include <unistd.h>

#include <filesystem>
#include <set>

#include "absl/strings/str_join.h"
#include "dataplane/base/limits.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "drivers/card_locations.h"

namespace ringroad::cli {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kFileBytesMax = 8u << 20;

}  // namespace

Machine::Machine(const Examination& examination)
    : root_(examination.root),
      config_(examination.config),
      status_(examination.status.value_or(nullptr)),
      links_(examination.links.value_or(nullptr)),
      programs_(examination.programs.value_or(nullptr)),
      is_control_missed_(examination.is_control_missed) {
  while (!root_.empty() && root_.back() == '/') root_.pop_back();
  for (const std::string& line : read_lines("/proc/cpuinfo")) {
    if (!line.starts_with("flags")) continue;
    cpu_flags_ = cat(" ", join(split_words(line), " "), " ");
    break;
  }
  if (auto topology = read_topology(root_); topology.ok()) topology_ = *std::move(topology);
  // A running node may have another mask than this process, as from CPUAffinity= in its unit.
  plan_loops(cpus_of_dataplane());
  if (!plan_) plan_loops(mask_in("/proc/self"));
}

std::vector<std::uint32_t> Machine::mask_in(const std::string& folder) const {
  for (const std::string& line : read_lines(folder + "/status")) {
    if (line.starts_with("Cpus_allowed_list:")) return parse_cpu_list(split_words(line).back());
  }
  return {};
}

std::vector<std::uint32_t> Machine::cpus_of_dataplane() const {
  const auto process = status_number("/dataplane/process_id");
  if (!process) return {};
  const std::string threads = cat("/proc/", *process, "/task/");
  std::set<std::uint32_t> cpus;
  for (const std::string& thread : list(threads)) cpus.insert_range(mask_in(threads + thread));
  return {cpus.begin(), cpus.end()};
}

void Machine::plan_loops(const std::vector<std::uint32_t>& mask) {
  allowed_ = mask;
  plan_fault_.clear();
  if (!topology_ || mask.empty()) return;
  allowed_ = is_this_one() ? cpus_for_node(*topology_, mask)
                           : cpus_for_node(*topology_, mask, topology_->ids());
  if (!config_) return;
  const std::vector<CardLocation> cards = locate_cards(config_->ports, root_);
  const CpuConfig cpu =
      with_io_lcores(*config_, *topology_, allowed_, line_rate_of(config_->ports.front(), root_),
                     {.has_aes = has_cpu_flag("aes"), .has_vaes = has_cpu_flag("vaes")}, cards);
  const bool has_consensus = !config_->consensus.directory.empty();
  auto plan =
      plan_cpus(*topology_, allowed_, cpu,
                {.consensus = has_consensus, .control = true, .background = has_consensus}, cards);
  if (plan.ok()) {
    plan_ = *std::move(plan);
  } else {
    plan_fault_ = std::string(plan.status().message());
  }
}

bool Machine::exists(const std::string& path) const {
  std::error_code ignored;
  return fs::exists(fs::symlink_status(real(path), ignored));
}

bool Machine::is_writable(const std::string& path) const {
  return access(real(path).c_str(), W_OK) == 0;
}

std::optional<std::string> Machine::read(const std::string& path) const {
  auto text = read_file(real(path), kFileBytesMax);
  while (text && !text->empty() && text->back() == '\n') text->pop_back();
  return text;
}

std::optional<std::uint64_t> Machine::read_number(const std::string& path) const {
  const auto text = read(path);
  return text ? parse_number(*text) : std::nullopt;
}

std::vector<std::string> Machine::read_lines(const std::string& path) const {
  return split_lines(read(path).value_or(""));
}

std::optional<std::string> Machine::read_link_name(const std::string& path) const {
  std::error_code error;
  const fs::path target = fs::read_symlink(real(path), error);
  if (error) return std::nullopt;
  return target.filename().string();
}

std::vector<std::string> Machine::list(const std::string& folder) const {
  return names_in(real(folder));
}

std::vector<std::string> Machine::mounts_of(std::string_view type) const {
  std::vector<std::string> folders;
  for (const std::string& line : read_lines("/proc/mounts")) {
    const auto fields = split_words(line);
    if (fields.size() >= 3 && fields[2] == type) folders.emplace_back(fields[1]);
  }
  return folders;
}

bool Machine::is_denied(const std::string& folder) const {
  std::error_code error;
  const fs::directory_iterator first(real(folder), error);
  return error == std::errc::permission_denied;
}

std::string Machine::closest_folder(const std::string& path) const {
  fs::path folder = path;
  std::error_code ignored;
  while (folder.has_relative_path() && !fs::is_directory(real(folder.string()), ignored)) {
    folder = folder.parent_path();
  }
  return folder.empty() ? "/" : folder.string();
}

const nlohmann::json& Machine::status_at(const std::string& pointer) const {
  static const nlohmann::json kNothing;
  const nlohmann::json::json_pointer at(pointer);
  return status_.contains(at) ? status_[at] : kNothing;
}

std::optional<std::uint64_t> Machine::status_number(const std::string& pointer) const {
  const nlohmann::json& value = status_at(pointer);
  if (!value.is_number_integer() || value < 0) return std::nullopt;
  return value.get<std::uint64_t>();
}

std::string Machine::status_text(const std::string& pointer) const {
  const nlohmann::json& value = status_at(pointer);
  return value.is_string() ? value.get<std::string>() : "";
}

bool Machine::is_dataplane_still() const { return status_at("/dataplane/moves") == false; }

std::string Machine::process_folder() const {
  if (const auto process = status_number("/dataplane/process_id")) {
    const std::string folder = cat("/proc/", *process);
    if (exists(folder)) return folder;
  }
  return "/proc/self";
}

std::string Machine::runtime_folder() const {
  if (!config_) return runtime_directory();
  return std::filesystem::path(config_->host.socket).parent_path().string();
}

std::string Machine::state_folder() const {
  const bool has_log = config_ && !config_->consensus.directory.empty();
  return has_log ? config_->consensus.directory : "/var/lib/ringroad";
}

// "4711 (name) T ...", where the name may hold any character.
char Machine::state_of(std::uint64_t process) const {
  const std::string text = read(cat("/proc/", process, "/stat")).value_or("");
  const std::size_t name_end = text.rfind(") ");
  return name_end == std::string::npos || name_end + 2 >= text.size() ? '\0' : text[name_end + 2];
}

bool Machine::control_waits_for_disk() const {
  if (!is_control_missed_ || !config_) return false;
  const auto sockets = listening_sockets();
  const auto found = sockets.find(config_->control.socket);
  const auto owner = found == sockets.end() ? std::nullopt : owner_of_socket(found->second);
  return owner && state_of(owner->id) == 'D';
}

NodeId Machine::node() const { return config_ ? config_->local_node.node_id : NodeId{1}; }

control::RestartCommands Machine::restart_commands() const {
  return control::RestartCommands(runtime_folder(), root_);
}

std::string Machine::start_command(control::Restart process) const {
  return restart_commands().start_command(node(), process);
}

std::string Machine::restart_command(control::Restart process) const {
  return restart_commands().restart_command(node(), process);
}

bool Machine::is_kept_socket(const std::string& path) const {
  if (config_ && (path == config_->host.socket || path == config_->control.socket)) return true;
  const control::RestartCommands restart_commands = this->restart_commands();
  const std::string fabric = cat(runtime_folder(), "/fabric");
  if (path == fabric + ".sock" || path == fabric + "-control.sock") {
    return restart_commands.config_file(node()).has_value();
  }
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    const std::string front = cat(runtime_folder(), "/node-", id);
    if (path != front + ".sock" && path != front + "-control.sock") continue;
    return restart_commands.config_file(NodeId{id}).has_value();
  }
  return false;
}

std::vector<std::uint32_t> Machine::pinned_io_cpus() const {
  std::vector<std::uint32_t> cpus;
  if (!plan_ || plan_->floats()) return cpus;
  for (const Placement& placement : plan_->placements) {
    if (placement.role == CpuRole::kIo) cpus.push_back(placement.cpu);
  }
  return cpus;
}

std::optional<MemoryPlan> Machine::memory_plan() const {
  if (!plan_) return std::nullopt;
  return ringroad::plan_memory(*config_, *plan_);
}

bool Machine::has_cpu_flag(const std::string& flag) const {
  return cpu_flags_.find(" " + flag + " ") != std::string::npos;
}

std::map<std::string, std::uint64_t> Machine::listening_sockets() const {
  // "Num RefCount Protocol Flags Type St Inode Path"; bit 16 of the flags is __SO_ACCEPTCON.
  constexpr std::uint64_t kListening = 1u << 16;
  std::map<std::string, std::uint64_t> inodes;
  for (const std::string& line : read_lines("/proc/net/unix")) {
    const auto fields = split_words(line);
    if (fields.size() < 8) continue;
    const auto flags = parse_number(fields[3], 16), inode = parse_number(fields[6]);
    if (flags && inode && (*flags & kListening) != 0) inodes[std::string(fields[7])] = *inode;
  }
  return inodes;
}

std::string Machine::name_of_process(const std::string& folder) const {
  const std::string name = read(folder + "/comm").value_or("a program");
  // The kernel cuts it after 15 bytes; the command line has it whole, unless it was made up.
  const std::string command = read(folder + "/cmdline").value_or("");
  const std::string whole = fs::path(command.substr(0, command.find('\0'))).filename().string();
  return whole.starts_with(name) ? whole : name;
}

std::optional<ProcessName> Machine::owner_of_socket(std::uint64_t inode) const {
  const std::string wanted = cat("socket:[", inode, "]");
  for (const std::string& process : list("/proc")) {
    const auto id = parse_number(process);
    if (!id) continue;
    const std::string folder = cat("/proc/", process);
    for (const std::string& descriptor : list(folder + "/fd")) {
      if (read_link_name(cat(folder, "/fd/", descriptor)) != wanted) continue;
      return ProcessName{static_cast<std::uint32_t>(*id), name_of_process(folder)};
    }
  }
  return std::nullopt;
}

}  // namespace ringroad::cli

// Ports and sockets the node listens at: free, its own, or somebody else's; and whether the one of
// its two processes is there without the other. Who has a socket is found by its inode among the
// open files of the processes this user may look at.
#include <filesystem>

#include "absl/strings/str_format.h"
#include "dataplane/net/address.h"
#include "tools/ringroad/doctor/checks.h"

namespace ringroad::cli {
namespace {

using control::Restart;

constexpr char kOurs[] = "ringroad";

bool is_ours(const ProcessName& process) { return process.name.starts_with(kOurs); }

std::string print(const ProcessName& process) {
  return cat(process.name, " (process ", process.id, ")");
}

// As /proc/net/tcp and tcp6 write it: eight digits for each four bytes, the last of them first.
std::string kernel_address(const IpAddress& address) {
  std::string text;
  for (std::size_t i = address.is_ipv4() ? 12 : 0; i < address.bytes.size(); ++i) {
    absl::StrAppendFormat(&text, "%02X", address.bytes[i ^ 3]);
  }
  return text;
}

// The inode of who listens at the endpoint, or at its port on every address.
std::optional<std::uint64_t> find_listener(const Machine& machine, const IpEndpoint& endpoint) {
  const std::string wanted = kernel_address(endpoint.address);
  for (const char* file : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    for (const std::string& line : machine.read_lines(file)) {
      const auto fields = split_words(line);  // sl local remote st queues timer retransmits uid ...
      constexpr std::size_t kInode = 9;
      if (fields.size() <= kInode || fields[3] != "0A") continue;  // TCP_LISTEN
      const std::size_t colon = fields[1].find(':');
      if (colon == std::string::npos) continue;
      const std::string_view address = fields[1].substr(0, colon);
      const bool everywhere = address.find_first_not_of('0') == std::string::npos;
      const bool wants_everywhere = wanted.find_first_not_of('0') == std::string::npos;
      if (parse_number(fields[1].substr(colon + 1), 16) == endpoint.port &&
          (everywhere || wants_everywhere || address == wanted)) {
        return parse_number(fields[kInode]);
      }
    }
  }
  return std::nullopt;
}

// Checks a socket's path. True if a process listens there.
bool check_socket(const Machine& machine, const std::string& path, const std::string& pointer,
                  Findings& findings) {
  const auto sockets = machine.listening_sockets();
  const auto found = sockets.find(path);
  if (found == sockets.end()) return false;
  const auto owner = machine.owner_of_socket(found->second);
  if (!owner) {
    findings.ok(path, " is served; by whom is not readable to this user");
  } else if (is_ours(*owner)) {
    if (say_halted(machine, cat(path, " does not answer: ", owner->name), owner->id, findings)) {
      return true;
    }
    findings.ok(path, " is served by ", print(*owner));
  } else {
    findings.wrong(cat(path, " is taken by ", print(*owner)),
                   cat("kill ", owner->id, "    or set ", pointer, " to another path"));
  }
  return true;
}

// A path nobody listens at: free, or one this user cannot make.
void say_free(const Machine& machine, const std::string& path, const std::string& pointer,
              Findings& findings) {
  const std::string folder =
      machine.closest_folder(std::filesystem::path(path).parent_path().string());
  if (machine.is_writable(folder)) return findings.ok(path + " is free: nobody serves it");
  findings.warning(cat(path, " cannot be made by this user: ", folder, " is not writable"),
                   cat(machine.start_command(Restart::kDataplane), "    or set ", pointer));
}

}  // namespace

void check_metrics_port(const Machine& machine, Findings& findings) {
  const NodeConfig& config = *machine.config();
  const bool is_automatic = config.metrics.listen == MetricsConfig::kAutomatic;
  const std::string listen =
      is_automatic ? default_metrics_listen(config.local_node.node_id) : config.metrics.listen;
  const std::string in_force = machine.status_text("/metrics_listen");
  if (!in_force.empty() && (in_force == listen || !is_automatic)) {
    return findings.ok(in_force, " is served, as the node says");
  }
  const char* const fix = "set /metrics/listen to a free port";
  if (!in_force.empty()) {
    return findings.warning(cat(listen, " was taken, so metrics and probes are at ", in_force),
                            fix);
  }
  const auto endpoint = parse_ip_endpoint(listen);
  if (!endpoint) return findings.ok("not served: /metrics/listen is empty");
  if (endpoint->port == 0) return findings.ok("served at a port the kernel chooses");
  const auto inode = find_listener(machine, *endpoint);
  if (!inode) return findings.ok(listen, " is free");
  const auto owner = machine.owner_of_socket(*inode);
  if (owner && is_ours(*owner)) return findings.ok(listen, " is served by ", print(*owner));
  findings.warning(cat(listen, " is taken by ",
                       owner ? print(*owner) : "a program that is not readable to this user",
                       is_automatic ? "" : ", so the control process cannot start"),
                   fix);
}

void check_unix_sockets(const Machine& machine, Findings& findings) {
  const std::string& host = machine.config()->host.socket;
  const std::string& control = machine.config()->control.socket;
  const bool has_host = check_socket(machine, host, "/host/socket", findings);
  const bool has_control = check_socket(machine, control, "/control/socket", findings);
  if (has_host && !has_control) {
    const std::string text = "the dataplane runs and its control process does not";
    if (machine.is_control_missed()) return findings.ok(text);  // which another line calls wrong
    findings.warning(cat(text, ": nobody serves ", control),
                     machine.start_command(Restart::kControl));
  } else if (!has_host && (has_control || machine.is_control_missed())) {
    findings.wrong(cat("its dataplane does not run: nobody serves ", host),
                   machine.start_command(Restart::kDataplane));
  } else if (!has_host) {
    say_free(machine, host, "/host/socket", findings);
    say_free(machine, control, "/control/socket", findings);
  }
}

}  // namespace ringroad::cli

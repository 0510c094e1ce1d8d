#include "control/state/restart_commands.h"

#include <algorithm>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// As tools/local_cluster/deployment.py names them.
constexpr char kMarker[] = "deployment";
constexpr char kScript[] = "tools/deploy_distributed.sh ";
constexpr char kInstalledScript[] = "ringroad deploy ";
constexpr char kSystemDeployment[] = "/var/lib/ringroad-deploy";
constexpr std::size_t kMarkerBytesMax = 4096;
// As tools/packaging/systemd installs the units.
constexpr char kUnitSockets[] = "/run/ringroad";
constexpr const char* kUnitFolders[] = {"/etc/systemd/system", "/usr/local/lib/systemd/system",
                                        "/usr/lib/systemd/system", "/lib/systemd/system"};

std::string config_name(NodeId node) { return absl::StrCat("/node-", node.value, ".json"); }

bool is_file(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored);
}

bool has_line(const std::string& marker, std::string_view line) {
  return read_file(marker, kMarkerBytesMax).value_or("").find(cat("\n", line, "\n")) !=
         std::string::npos;
}

bool is_installed_marker(const std::string& marker) {
  return has_line(marker, "command=ringroad-deploy");
}

// The marker tells which of the two scripts made it. Nothing else of its text is taken over.
const char* script_of(const std::string& marker) {
  return is_installed_marker(marker) ? kInstalledScript : kScript;
}

}  // namespace

// Its sockets lie in the runtime directory, with the deployment's directory below it, or, where a
// directory was chosen, beside the marker.
std::optional<RestartCommands::Deployment> RestartCommands::find_deployment(NodeId node) const {
  const std::string below = absl::StrCat(folder_, "/", kMarker);
  const auto is_deployment = [&](const std::string& directory) {
    return is_file(absl::StrCat(root_, directory, "/", kMarker)) &&
           is_file(absl::StrCat(root_, directory, config_name(node)));
  };
  if (is_deployment(below)) return Deployment{.directory = below, .option = ""};
  if (folder_ == kUnitSockets && is_deployment(kSystemDeployment))
    return Deployment{.directory = kSystemDeployment, .option = ""};
  if (!is_deployment(folder_)) return std::nullopt;
  return Deployment{.directory = folder_,
                    .option = absl::StrCat(" --directory ", shell_word(folder_))};
}

std::optional<RestartCommands::Deployment> RestartCommands::find_joined() const {
  const auto is_joined = [&](const std::string& directory) {
    return has_line(cat(root_, directory, "/", kMarker), "fabric=none");
  };
  for (const std::string& directory :
       {cat(folder_, "/", kMarker),
        std::string(folder_ == kUnitSockets ? kSystemDeployment : "")}) {
    if (!directory.empty() && is_joined(directory))
      return Deployment{.directory = directory, .option = ""};
  }
  if (!is_joined(folder_)) return std::nullopt;
  return Deployment{.directory = folder_, .option = cat(" --directory ", shell_word(folder_))};
}

void RestartCommands::add_advice(NodeId node, CertificateFacts& facts) const {
  const auto joined = find_joined();
  if (!joined) return;
  const std::string marker = cat(root_, joined->directory, "/", kMarker);
  if (!has_line(marker, cat("node=", node.value))) return;
  // Installed, join and invite are commands of ringroad itself.
  facts.deploy_program = cat(folder_ == kUnitSockets ? "sudo " : "",
                             is_installed_marker(marker) ? "ringroad " : kScript);
  facts.deploy_program.pop_back();
  facts.deploy_option = joined->option;
}

// A node whose sockets are elsewhere was not started by the unit, even where that is installed.
bool RestartCommands::has_unit(const std::string& program, NodeId node) const {
  return folder_ == kUnitSockets && std::ranges::any_of(kUnitFolders, [&](const char* units) {
           return is_file(cat(root_, units, "/", program, "@.service")) ||
                  is_file(cat(root_, units, "/", program, "@", node.value, ".service"));
         });
}

std::string RestartCommands::command(const char* verb, NodeId node, Restart restart) const {
  if (restart == Restart::kNothing) return "";
  const bool is_network = restart == Restart::kNetwork;
  if (const auto deployment = find_deployment(node)) {
    const std::string what =
        is_network ? "fabric" : absl::StrCat(node.value, " ", restart_name(restart));
    const std::string marker = absl::StrCat(root_, deployment->directory, "/", kMarker);
    if (is_network && has_line(marker, "fabric=none")) return "";
    return absl::StrCat(script_of(marker), verb, " ", what, deployment->option);
  }
  if (is_network) return "";
  if (const auto joined = find_joined()) {
    const std::string marker = cat(root_, joined->directory, "/", kMarker);
    const bool is_here = has_line(marker, cat("node=", node.value));
    return cat(is_here ? "" : cat("on the machine of node ", node.value, ": "),
               folder_ == kUnitSockets ? "sudo " : "", script_of(marker), verb, " ",
               restart_name(restart), is_here ? joined->option : "");
  }
  if (Advice(root_).is_in_container()) {
    return cat(verb, " the container of ringroad-", restart_name(restart));
  }
  const std::string program = cat("ringroad-", restart_name(restart));
  if (has_unit(program, node)) return cat("sudo systemctl ", verb, " ", program, "@", node.value);
  return cat(verb, " it by hand: ", program, " --config FILE");
}

std::string RestartCommands::restart_command(NodeId node, Restart restart) const {
  return command("restart", node, restart);
}

std::string RestartCommands::start_command(NodeId node, Restart restart) const {
  return command("start", node, restart);
}

std::optional<std::string> RestartCommands::config_file(NodeId node) const {
  if (const auto deployment = find_deployment(node)) {
    return absl::StrCat(deployment->directory, config_name(node));
  }
  return std::nullopt;
}

}  // namespace ringroad::control

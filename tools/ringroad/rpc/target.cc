#include "tools/ringroad/rpc/target.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "absl/strings/str_join.h"
#include "control/state/restart_commands.h"
#include "dataplane/host/socket_path.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/rpc/remote_transport.h"
#include "tools/ringroad/rpc/rpc_connection.h"
#include "tools/ringroad/tree.h"

namespace ringroad::cli {
namespace {

constexpr double kLookSeconds = 1;  // at each of several sockets

std::string socket_of(std::uint32_t id) {
  return host::find_socket(NodeId{static_cast<std::uint16_t>(id)}, host::kControlSuffix);
}

// Such commands take no --node.
bool runs_other_program(std::string_view command) {
  const Tree tree = ringroad_tree();
  const Command* found = tree.find(command.substr(0, command.find(' ')));
  return found != nullptr && !found->program.empty();
}

Target of_node(std::uint32_t id) { return {.socket = socket_of(id), .node_id = id}; }

// The folder in which the node was deployed, by its files.
std::optional<std::string> deployed(std::optional<std::uint32_t> node_id, bool is_restart) {
  if (!node_id) return std::nullopt;
  const NodeId node{static_cast<std::uint16_t>(*node_id)};
  const control::RestartCommands restart_commands = of_node(*node_id).restart_commands();
  if (!restart_commands.config_file(node)) return std::nullopt;
  return is_restart ? restart_commands.restart_command(node, control::Restart::kControl)
                    : restart_commands.start_command(node, control::Restart::kControl);
}

}  // namespace

std::string Target::name() const { return node_id ? cat("node ", *node_id) : socket; }

control::RestartCommands Target::restart_commands() const {
  return control::RestartCommands(std::filesystem::path(socket).parent_path().string());
}

std::string start_command(std::optional<std::uint32_t> node_id) {
  if (const auto command = deployed(node_id, false)) return *command;
  if (Advice().is_in_container()) {
    return "start the container of ringroad-control, with /run/ringroad mounted in both";
  }
  const std::string node = node_id ? std::to_string(*node_id) : "N";
  return cat("systemctl start ringroad-control@", node, ", ", deploy_tool(), " start ", node,
             " control, or ringroad-control --config FILE");
}

std::string restart_command(std::optional<std::uint32_t> node_id) {
  if (const auto command = deployed(node_id, true)) return *command;
  if (Advice().is_in_container()) return "restart the container of ringroad-control";
  const std::string node = node_id ? std::to_string(*node_id) : "N";
  return cat("systemctl restart ringroad-control@", node, ", or ", deploy_tool(), " restart ", node,
             " control");
}

std::string with_node(std::string text, const std::string& node) {
  if (node.empty()) return text;
  for (const std::string_view lead : {"next: ringroad ", "fix: ringroad "}) {
    for (std::size_t at = text.find(lead); at != std::string::npos; at = text.find(lead, at + 1)) {
      const std::size_t end = std::min(text.find_first_of(";\n)", at), text.size());
      const std::string_view command = std::string_view{text}.substr(at, end - at);
      const bool is_asking = command.find("--node") == std::string_view::npos &&
                             !runs_other_program(command.substr(lead.size()));
      if (is_asking) text.insert(end, cat(" --node ", node));
    }
  }
  return text;
}

std::vector<std::uint32_t> control_sockets_here() {
  std::vector<std::uint32_t> ids;
  for (const NodeId node : host::nodes_here(host::kControlSuffix)) ids.push_back(node.value);
  return ids;
}

absl::StatusOr<Target> choose_target(const std::string& text, const std::string& source,
                                     Interrupts& interrupts) {
  if (!text.empty() && text.find_first_not_of("0123456789") == std::string::npos) {
    const auto id = node_id_of(source, text);
    if (!id.ok()) return id.status();
    return of_node(*id);
  }
  if (!text.empty()) return Target{.socket = text, .is_remote = parse_remote(text).has_value()};
  const auto ids = control_sockets_here();
  if (ids.empty()) {
    const std::vector<std::string> directories = host::socket_directories();
    if (access(directories.front().c_str(), R_OK | X_OK) != 0 && errno == EACCES) {
      return absl::PermissionDeniedError(
          cat(directories.front(),
              ": permission denied; fix: ask as the user that runs the node, or name a socket "
              "with --node"));
    }
    const std::string problem =
        cat("no control process: no node-N-control.sock in ", absl::StrJoin(directories, " or "));
    return absl::UnavailableError(cat(problem, "; fix: ", start_command({}),
                                      "; or name its socket with --node",
                                      host::nodes_elsewhere(host::kControlSuffix)));
  }
  if (ids.size() == 1) return of_node(ids.front());
  absl::Status denied;
  std::string silent;  // whom the note is to name, since it is not who was expected to answer
  for (const std::uint32_t id : ids) {
    Target target = of_node(id);
    const auto client = RpcConnection::connect(target.socket, kLookSeconds, interrupts);
    if (denied.ok() && absl::IsPermissionDenied(client.status())) {
      denied = absl::PermissionDeniedError(cat(target.name(), ": ", message_of(client.status())));
    }
    if (!client.ok()) {
      const char* const words = absl::IsPermissionDenied(client.status())
                                    ? "lets this user ask nothing"
                                    : "has a control process that does not answer";
      if (silent.empty()) silent = cat(target.name(), " ", words, "; ");
      continue;
    }
    target.note =
        cat(silent, ids.size(), " nodes here; asking node ", id, " (another one: --node N)");
    return target;
  }
  if (!denied.ok()) return denied;
  return absl::UnavailableError(
      cat("none of ", ids.size(),
          " control sockets on this machine answers; fix: ", start_command(ids.front())));
}

}  // namespace ringroad::cli

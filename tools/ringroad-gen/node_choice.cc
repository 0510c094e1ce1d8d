#include "tools/ringroad-gen/node_choice.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "dataplane/host/socket_path.h"
#include "dataplane/system/quantity.h"

namespace ringroad::gen {
absl::StatusOr<NodeChoice> choose_node(const std::string& text) {
  NodeChoice choice;
  if (text.empty()) {
    std::vector<std::string> sockets;
    for (const NodeId node : host::nodes_here(host::kHostSuffix)) {
      sockets.push_back(host::find_socket(node, host::kHostSuffix));
    }
    if (sockets.empty()) {
      return absl::NotFoundError(absl::StrCat(
          "--node: no node runs here (no node-*.sock in ",
          absl::StrJoin(host::socket_directories(), " or "), ")",
          "; start ringroad-dataplane, or name its configuration or socket with --node",
          host::nodes_elsewhere(host::kHostSuffix)));
    }
    if (sockets.size() > 1) {
      return absl::NotFoundError(absl::StrCat("--node: several nodes run here; name one of: ",
                                              absl::StrJoin(sockets, ", ")));
    }
    choice.socket = sockets.front();
    return choice;
  }
  if (text.ends_with(".json")) {
    auto config = read_config(text);
    if (!config.ok()) return config.status();
    choice.config_file = text;
    choice.medium = medium_of(*config);
    choice.encrypts = config->security.tls_enabled;
    choice.link = link_of(*config);
    choice.has_only_null_ports = has_only_null_ports(*config);
    choice.control_socket = config->control.socket;
    return choice;
  }
  if (std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; })) {
    const auto id = parse_quantity(text, 1000);
    if (!id || *id == 0 || *id > kNodesMax) {
      return absl::InvalidArgumentError(
          absl::StrCat("--node: \"", text, "\" is not a node id from 1 to ", kNodesMax));
    }
    choice.node = NodeId{static_cast<std::uint16_t>(*id)};
    choice.socket = host::find_socket(choice.node, host::kHostSuffix);
    return choice;
  }
  choice.socket = text;
  return choice;
}

bool has_only_null_ports(const NodeConfig& config) {
  return std::ranges::all_of(config.ports,
                             [](const PortConfig& port) { return port.kind == PortKind::kNull; });
}

std::string medium_of(const NodeConfig& config) {
  if (config.ports.empty()) return {};
  const PortConfig& port = config.ports.front();
  const PortKindRow& row = row_of(port.kind);
  return absl::StrCat(row.name, " (", row.medium,
                      port.mtu > 1500 ? ", jumbo frames, MTU " : ", MTU ", port.mtu, ")");
}

}  // namespace ringroad::gen

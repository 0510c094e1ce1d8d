#include "dataplane/client/config_file.h"

#include <fcntl.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "dataplane/base/edited_text.h"
#include "dataplane/base/limits.h"
#include "dataplane/client/error.h"
#include "dataplane/host/socket_path.h"
#include "dataplane/system/open_file.h"

namespace ringroad::client {
namespace {

dist_net_error_t read_config_file(const std::string& path, ConfigFile& config) {
  constexpr std::size_t kFileBytesMax = 16 << 20;
  const OpenedFile opened = open_file(path, O_RDONLY, Pipes::kAllowed);
  if (!opened.file.valid())
    return fail(DIST_NET_CONFIGURATION, path + ": cannot be read: " + opened.fault);
  const std::string text = read_to_end(opened.file.get(), kFileBytesMax).value_or("");
  if (!is_utf8_text(text)) return fail(DIST_NET_CONFIGURATION, path + ": " + kNotUtf8);
  const auto json =
      nlohmann::json::parse(normalized_text(text), nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) return fail(DIST_NET_CONFIGURATION, path + ": is not a JSON object");
  const nlohmann::json::json_pointer node_at{"/local_node/node_id"};
  if (json.contains(node_at)) {
    const auto& node = json[node_at];
    if (!node.is_number_unsigned() || node.get<std::uint64_t>() == 0 ||
        node.get<std::uint64_t>() > kNodesMax) {
      return fail(DIST_NET_CONFIGURATION, path + ": /local_node/node_id: expected 1 to 64");
    }
    config.node_id = node.get<raft_node_id_t>();
  }
  for (const auto& [pointer, socket] : {std::pair{"/host/socket", &config.socket},
                                        std::pair{"/control/socket", &config.control_socket}}) {
    const nlohmann::json::json_pointer place{pointer};
    if (!json.contains(place)) continue;
    if (!json[place].is_string()) {
      return fail(DIST_NET_CONFIGURATION, path + ": " + pointer + ": expected a path");
    }
    *socket = json[place].get<std::string>();
  }
  return DIST_NET_SUCCESS;
}

dist_net_error_t find_only_node(raft_node_id_t& node_id) {
  const auto nodes = host::nodes_here(host::kHostSuffix);
  if (nodes.empty()) {
    return fail(DIST_NET_UNAVAILABLE, "no node runs on this machine; fix: start one" +
                                          host::nodes_elsewhere(host::kHostSuffix));
  }
  if (nodes.size() > 1) {
    std::string ids;
    for (const NodeId node : nodes) ids += (ids.empty() ? "" : ", ") + std::to_string(node.value);
    return fail(DIST_NET_INVALID_ARGUMENT,
                "several nodes run on this machine; fix: pass the id of one: " + ids);
  }
  node_id = nodes.front().value;
  return DIST_NET_SUCCESS;
}

}  // namespace

dist_net_error_t find_socket(raft_node_id_t node_id, const char* config_file, const char* socket,
                             ConfigFile& found) {
  if (node_id > kNodesMax) return fail(DIST_NET_INVALID_ARGUMENT, "a node id is 1 to 64");
  found = {};
  if (config_file != nullptr) {
    const dist_net_error_t error = read_config_file(config_file, found);
    if (error != DIST_NET_SUCCESS) return error;
    if (node_id != DIST_NET_ANY_NODE && found.node_id != DIST_NET_ANY_NODE &&
        node_id != found.node_id) {
      return fail(DIST_NET_CONFIGURATION, std::string{config_file} + ": is for node " +
                                              std::to_string(found.node_id) + ", not " +
                                              std::to_string(node_id));
    }
  }
  if (node_id != DIST_NET_ANY_NODE) found.node_id = node_id;
  if (socket != nullptr) found.socket = socket;
  if (!found.socket.empty()) return DIST_NET_SUCCESS;
  if (found.node_id == DIST_NET_ANY_NODE) {
    // The file may belong to a node other than the one that runs.
    if (config_file != nullptr) {
      return fail(DIST_NET_INVALID_ARGUMENT, "neither a node, a socket nor a file names the node");
    }
    const dist_net_error_t error = find_only_node(found.node_id);
    if (error != DIST_NET_SUCCESS) return error;
  }
  found.socket =
      host::find_socket(NodeId{static_cast<std::uint16_t>(found.node_id)}, host::kHostSuffix);
  return DIST_NET_SUCCESS;
}

dist_net_error_t find_node_here(raft_node_id_t wanted, ConfigFile& found) {
  const ConfigFile* named = default_node();
  const bool is_meant =
      named != nullptr && (wanted == DIST_NET_ANY_NODE || named->node_id == DIST_NET_ANY_NODE ||
                           named->node_id == wanted);
  if (is_meant) {
    found = *named;
    return DIST_NET_SUCCESS;
  }
  return find_socket(wanted, nullptr, nullptr, found);
}

std::string control_socket_of(const ConfigFile& where, raft_node_id_t node_id) {
  if (!where.control_socket.empty()) return where.control_socket;
  const std::size_t slash = where.socket.rfind('/');
  const std::string folder = slash == std::string::npos ? "." : where.socket.substr(0, slash);
  return host::socket_in(folder, NodeId{static_cast<std::uint16_t>(node_id)}, host::kControlSuffix);
}

}  // namespace ringroad::client

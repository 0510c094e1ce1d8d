// Reading a configuration: text -> strict JSON -> schema -> values with their defaults -> how the
// values fit each other. Each step runs only on what the one before found right, and reports all
// its faults. Runs once, at start.
#include <fcntl.h>
#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "dataplane/config/check.h"
#include "dataplane/config/config.h"
#include "dataplane/config/fault.h"
#include "dataplane/config/kept_rights.h"
#include "dataplane/config/keys.h"
#include "dataplane/config/schema.h"
#include "dataplane/config/strict_json.h"
#include "dataplane/system/file.h"

namespace ringroad {
namespace {

using Json = nlohmann::json;

void set_if_empty(std::string& text, const std::string& value) {
  if (text.empty()) text = value;
}

// The defaults that follow from other values; config.h has the rest. The schema lets none of these
// strings be empty.
void fill_in_defaults(const Json& document, NodeConfig& config) {
  const auto name_of = [](NodeId id) { return absl::StrCat("node-", id.value); };
  const NodeId id = config.local_node.node_id;
  set_if_empty(config.local_node.name, name_of(id));
  for (PeerConfig& peer : config.cluster_nodes) set_if_empty(peer.name, name_of(peer.node_id));
  for (std::size_t i = 0; i < config.ports.size(); ++i) {
    PortConfig& port = config.ports[i];
    if (!document["ports"][i].contains("mtu")) port.mtu = row_of(port.kind).mtu_default;
    const IpAddress address =
        i == 0 ? config.local_node.bind_address : port.address.value_or(Ipv4Address{});
    if (!document["ports"][i].contains("prefix_length") && !address.is_ipv4()) {
      port.prefix_length = kPrefixLength6Default;
    }
  }
  // A node that names nobody looks for the others, where they have to prove who they are.
  std::size_t ways = document.value("discovery", Json::object()).size();
  for (const char* other : {"/discovery/detector", "/discovery/gossip"}) {
    if (document.contains(Json::json_pointer(other))) --ways;
  }
  if (!document.contains("cluster_nodes") && ways == 0) {
    config.discovery.multicast = config.security.tls_enabled;
  }
  // 1 is the default, and so says nothing against another number.
  const LcoreCount lcores = config.dataplane.io_lcores.value_or(LcoreCount{});
  if (config.cpu.io_lcores == 1) {
    const auto named = static_cast<std::uint32_t>(config.cpu.io.size());
    config.cpu.io_lcores = std::max({1u, lcores.value, named});
  }
  set_if_empty(config.host.socket, default_host_socket(id));
  set_if_empty(config.control.socket, default_control_socket(id));
  set_if_empty(config.security.tls_directory, default_tls_directory(id));
}

}  // namespace

absl::StatusOr<NodeConfig> parse_config(std::string_view json, std::string_view file_name) {
  ConfigFaults faults(file_name);
  Json document = parse_strict_json(json, faults);
  if (!faults.empty()) return faults.status();
  check_schema(document, faults);
  if (!faults.empty()) return faults.status();
  if (!document.contains("ports")) document["ports"][0]["kind"] = row_of(PortKind::kUdp).name;
  NodeConfig config = document.get<NodeConfig>();
  fill_in_defaults(document, config);
  check_config(document, config, faults);
  if (!faults.empty()) return faults.status();
  std::ranges::sort(config.cluster_nodes, {}, &PeerConfig::node_id);
  return config;
}

absl::StatusOr<NodeConfig> read_config(const std::string& path) {
  const OpenedFile opened = open_file(path, O_RDONLY, Pipes::kAllowed);
  if (!opened.file.valid())
    return absl::NotFoundError(absl::StrCat(path, ": cannot be opened: ", opened.fault));
  const auto text = read_to_end(opened.file.get(), kConfigBytesMax + 1);
  if (!text)
    return absl::NotFoundError(absl::StrCat(path, ": cannot be read: ", std::strerror(errno)));
  auto config = parse_config(*text, path);
  if (config.ok() && has_had_rights(path, *config)) keep_restricted(*config);
  return config;
}

}  // namespace ringroad

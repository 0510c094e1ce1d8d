// The members of the cluster: who is configured or was discovered, and asking one who is there.
#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "asio/steady_timer.hpp"
#include "asio/this_coro.hpp"
#include "control/base/wait_for_call.h"
#include "control/methods/method.h"
#include "dataplane/base/limits.h"
#include "dataplane/config/check.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

Json member_json(NodeId node, const std::string& name, const std::string& zone,
                 const IpAddress& address, std::uint16_t port, bool is_self = false) {
  return {{"node_id", node.value},         {"name", name}, {"zone", zone},
          {"address", to_string(address)}, {"port", port}, {"is_self", is_self}};
}

// The nodes that are configured or have a link, and those that gossip tells of.
std::vector<Json> all_members(const NodeConfig& config, const NodeTable& table, Nanos now) {
  const LocalNodeConfig& local = config.local_node;
  std::vector<Json> members = {member_json(local.node_id, local.name, local.zone,
                                           local.advertised(local.bind_address), local.bind_port,
                                           true)};
  for (const PeerConfig& peer : config.cluster_nodes) {
    members.push_back(member_json(peer.node_id, peer.name, peer.zone, peer.address, peer.port));
  }
  for (const NodeEntry& entry : table.entries()) {
    if (entry.is_configured || !entry.is_listed(now)) continue;
    const NodeIdentity& told = entry.record.identity;
    members.push_back(
        member_json(entry.node, told.name, told.zone, told.endpoint.address, told.endpoint.port));
  }
  std::ranges::sort(members, {}, [](const Json& member) { return member["node_id"].get<int>(); });
  return members;
}

// The member's description of itself. Null values: nothing was heard of it.
void add_own_word(const NodeEntry* told, Json& member) {
  for (const char* key : {"region", "version", "services", "load", "can_issue"})
    member[key] = nullptr;
  if (told == nullptr) return;
  member["region"] = told->record.identity.region;
  member["version"] = told->record.identity.version;
  member["services"] = told->record.services;
  member["load"] = told->record.load / 1'000.0;
  if (told->record.issuer != 0) member["can_issue"] = told->record.can_issue();
}

RpcResult members(MethodParts& parts, const Json&) {
  const Nanos now = monotonic_now();
  const NodeConfig& config = parts.state.config();
  std::vector<Json> members = all_members(config, parts.state.table(), now);
  const std::vector<PeerConfig>& listed = parts.configuration.running().cluster_nodes;
  for (Json& member : members) {
    const NodeId node{member["node_id"].get<std::uint16_t>()};
    const DiscoveredPeer* const heard = parts.discovery.find(node);
    const NodeReport::LinkRow* const link = parts.state.find_link(node);
    const bool is_up = link != nullptr && link->state == LinkState::kUp;
    Json seen_by = Json::array();
    if (std::ranges::find(listed, node, &PeerConfig::node_id) != listed.end()) {
      seen_by.push_back("configuration");
    }
    if (heard != nullptr) {
      for (const std::string& name : seen_by_names(heard->means)) seen_by.push_back(name);
    }
    // Without a dataplane that moves, gossip stands still.
    const NodeEntry& entry = parts.state.table().at(node);
    const NodeEntry* const told = parts.state.is_live() && entry.is_listed(now) ? &entry : nullptr;
    if (told != nullptr && node != parts.state.table().self()) seen_by.push_back("gossip");
    member["seen_by"] = std::move(seen_by);
    member["gossip"] = told == nullptr ? Json() : Json(member_state_name(*told->member));
    member["gossip_seconds"] =
        told == nullptr ? Json() : Json(seconds_of(now - told->member_since));
    add_own_word(told, member);
    member["known_seconds"] =
        heard == nullptr ? Json() : Json(seconds_of(now - heard->first_heard));
    member["heard_seconds"] = heard == nullptr ? Json() : Json(seconds_of(now - heard->last_heard));
    member["link_seconds"] = is_up ? Json(seconds_of(now - link->since)) : Json();
    if (is_up) {
      const PeerPlace place = parts.state.place_of(*link);
      member["address"] = to_string(place.address);
      member["port"] = place.port;
    }
  }
  return Json{{"schema_version", 1}, {"cluster", config.cluster_name}, {"members", members}};
}

// Why nobody can be asked at that address.
std::optional<RpcError> fault_of_asking(const MethodParts& parts, const IpAddress& address) {
  if (!parts.discovery.is_on()) {
    return RpcError::failed(
        "discovery is off at this node; fix: set /discovery/answer to true in its configuration, "
        "and remove the nodes from /cluster_nodes that are to be discovered");
  }
  if (!can_reach(parts.configuration.running(), address)) {
    return RpcError::failed(
        absl::StrCat(to_string(address),
                     " is no host that this node has a way to; fix: the address of another "
                     "node, or /ports/0/gateway"));
  }
  return fault_of_dataplane(parts);
}

asio::awaitable<RpcResult> join_by_address(MethodParts& parts, Json params,
                                           std::shared_ptr<RpcClient>) {
  const IpAddress address = parse_ip(params.at("address").get<std::string>()).value_or(IpAddress{});
  const std::uint16_t port = params.value("port", kDiscoveryPort);
  if (auto fault = fault_of_asking(parts, address)) co_return *fault;
  asio::steady_timer timer(co_await asio::this_coro::executor);
  const Nanos begun = monotonic_now(), ends = begun + seconds_in(params, "timeout_seconds", 10);
  for (Nanos next_question = begun; monotonic_now() < ends;) {
    if (monotonic_now() >= next_question) {
      parts.discovery.ask(address, port);
      next_question = monotonic_now() + seconds(1);
    }
    co_await wait_for(timer, milliseconds(20));
    const DiscoveredPeer* const heard = parts.discovery.find_at(address, begun);
    if (heard == nullptr) continue;
    co_return Json{{"schema_version", 1},
                   {"node_id", heard->beacon.node.value},
                   {"name", heard->beacon.name},
                   {"nodes", parts.state.config().cluster_nodes.size() + 1}};
  }
  // A new one is in force within seconds, so this is known at the end only.
  if (!parts.discovery.has_identity()) {
    co_return RpcError::failed(absl::StrCat(
        "this node has no certificate, and the others believe no node without one; fix: ringroad "
        "cluster join ",
        to_string(address), " --token TOKEN, with what ringroad cert invite ",
        parts.state.config().local_node.node_id.value, " prints on the node that signs"));
  }
  co_return RpcError::timed_out(absl::StrCat(
      "no node of cluster ", parts.state.config().cluster_name, " answers at ",
      to_string(address, port),
      "; fix: see that its control process runs, that it has /discovery/answer, and that both "
      "nodes' certificates are of one authority"));
}

}  // namespace

std::vector<Method> member_methods() {
  return {{.name = "cluster.members", .read = members},
          {.name = "cluster.join", .act = join_by_address}};
}

}  // namespace ringroad::control

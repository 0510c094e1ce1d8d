#include "control/discovery/desired_peers.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// A node may have an address of each family, and tells one of them.
bool contradicts(const PeerConfig& listed, const Beacon& told) {
  if (listed.address.is_ipv4() != told.address.is_ipv4()) return false;
  const bool is_there = listed.address == told.address && listed.port == told.port;
  return !is_there && listed.second_address != told.address;
}

// With those of its places that no other node has. Nothing: there is none.
std::optional<PeerConfig> peer_at_free_places(const DiscoveredPeer& peer,
                                              std::map<IpAddress, NodeId>& owners) {
  const NodeId node = peer.beacon.node;
  const auto is_free = [&](const PeerPlace& place) {
    return owners.emplace(place.address, node).first->second == node;
  };
  std::vector<PeerPlace> places;
  if (is_free(peer.place)) places.push_back(peer.place);
  if (peer.former && is_free(*peer.former)) places.push_back(*peer.former);
  if (places.empty()) return std::nullopt;
  PeerConfig config;
  config.node_id = node;
  config.name = peer.beacon.name;
  config.zone = peer.beacon.zone;
  config.address = places.front().address;
  config.port = places.front().port;
  if (places.size() > 1) {
    config.second_address = places.back().address;
    config.second_port = places.back().port;
  }
  return config;
}

std::string contradiction(const PeerConfig& listed, const Beacon& told) {
  return cat("node ", told.node.value, " says that it is at ", to_string(told.address, told.port),
             ", but /cluster_nodes has ", to_string(listed.address, listed.port),
             ", which counts; fix: remove it there, or correct it");
}

}  // namespace

DesiredPeers desired_peers(const NodeConfig& config, const PeerBook& book) {
  DesiredPeers desired{.peers = config.cluster_nodes, .conflicts = {}};
  std::map<IpAddress, NodeId> owners = {
      {config.local_node.bind_address, config.local_node.node_id}};
  if (config.local_node.advertise_address) {
    owners.emplace(*config.local_node.advertise_address, config.local_node.node_id);
  }
  if (config.local_node.bind_address6) {
    owners.emplace(*config.local_node.bind_address6, config.local_node.node_id);
  }
  for (const PeerConfig& peer : config.cluster_nodes) owners.emplace(peer.address, peer.node_id);

  std::vector<const DiscoveredPeer*> heard;
  for (const auto& [node, peer] : book.peers()) {
    const auto listed = std::ranges::find(config.cluster_nodes, node, &PeerConfig::node_id);
    if (listed == config.cluster_nodes.end()) {
      heard.push_back(&peer);
    } else if (contradicts(*listed, peer.beacon)) {
      desired.conflicts.push_back(contradiction(*listed, peer.beacon));
    }
  }
  std::ranges::sort(heard, {}, [](const DiscoveredPeer* peer) {
    return std::pair(peer->first_heard.count, peer->beacon.node.value);
  });
  // A node that is said to have moved takes no place from another.
  for (const DiscoveredPeer* peer : heard) {
    owners.emplace(peer->where().address, peer->beacon.node);
  }
  for (const DiscoveredPeer* peer : heard) {
    const NodeId node = peer->beacon.node;
    if (auto wanted = peer_at_free_places(*peer, owners)) desired.peers.push_back(*wanted);
    const NodeId owner = owners.at(peer->place.address);
    if (owner == node) continue;
    desired.conflicts.push_back(cat("node ", node.value, " says that it is at ",
                                    to_string(peer->place.address), ", which is node ", owner.value,
                                    "'s; fix: give one of them another /local_node/bind_address"));
  }
  std::ranges::sort(desired.peers, {}, &PeerConfig::node_id);
  return desired;
}

}  // namespace ringroad::control

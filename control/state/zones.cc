#include "control/state/zones.h"

#include <algorithm>
#include <bit>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/partition.h"

namespace ringroad::control {
namespace {

// Masks of nodes by the zone's name; "" has those without one.
std::map<std::string, std::uint64_t> zones_of(const NodeConfig& config) {
  std::map<std::string, std::uint64_t> zones;
  zones[config.local_node.zone] |= node_bit(config.local_node.node_id);
  for (const PeerConfig& peer : config.cluster_nodes) zones[peer.zone] |= node_bit(peer.node_id);
  return zones;
}

// As consensus sees them: a node's own zone counts before the one that this node lists for it.
std::map<std::string, std::uint64_t> zones_of(const NodeConfig& config, const NodeTable& table) {
  std::map<std::string, std::uint64_t> zones;
  zones[config.local_node.zone] |= node_bit(config.local_node.node_id);
  for (const PeerConfig& peer : config.cluster_nodes) {
    const NodeEntry* const node = table.find(peer.node_id);
    const bool has_own = node != nullptr && !node->record.identity.zone.empty();
    zones[has_own ? node->record.identity.zone : peer.zone] |= node_bit(peer.node_id);
  }
  return zones;
}

// The voters that say that they have no zone. Another leader may not list a zone for them.
std::uint64_t voters_without_own_zone(const NodeTable& table) {
  std::uint64_t nodes = 0;
  for (const NodeEntry& node : table.nodes()) {
    const NodeIdentity& identity = node.record.identity;
    if (!identity.version.empty() && identity.zone.empty()) nodes |= node_bit(node.node);
  }
  return nodes & table.voters();
}

}  // namespace

std::uint64_t nodes_in_zone(const NodeConfig& config, const NodeTable& table,
                            const std::string& zone) {
  return zones_of(config, table)[zone];
}

std::vector<std::string> zone_warnings(const NodeConfig& config) {
  const std::uint32_t wanted = config.consensus.quorum_zones;
  if (wanted < 2) return {};
  std::map<std::string, std::uint64_t> zones = zones_of(config);
  const std::uint64_t nowhere = zones[""];
  zones.erase("");
  std::vector<std::string> warnings;
  if (zones.size() <= wanted) {
    warnings.push_back(absl::StrCat(
        "/consensus/quorum_zones: ", wanted, " of ", zones.size(),
        " zones: nothing commits while one of them is lost; fix: voters in a further zone"));
  }
  if (nowhere != 0) {
    warnings.push_back(absl::StrCat("/consensus/quorum_zones: ", describe_nodes(nowhere),
                                    " without a zone: what is stored there counts for no zone; "
                                    "fix: set its zone"));
  }
  return warnings;
}

std::string zone_fault(const NodeConfig& config, const NodeTable& table,
                       std::uint64_t voters_without_zone) {
  const std::uint32_t wanted = config.consensus.quorum_zones;
  if (wanted < 2) return "";
  const std::string needed =
      absl::StrCat("an entry shall be in ", wanted, " zones (/consensus/quorum_zones), and ");
  if (const std::uint64_t unknown = voters_without_zone | voters_without_own_zone(table)) {
    return absl::StrCat(needed, "no zone is known for ", describe_nodes(unknown),
                        ": one failure may stop or lose writes; fix: set /local_node/zone there, "
                        "and restart its dataplane");
  }
  const bool have_all_told = std::ranges::all_of(
      table.nodes(), [](const NodeEntry& node) { return node.record.summary.has_value(); });
  const std::uint64_t voters = table.voters();
  if (!have_all_told || voters == 0) return "";
  std::vector<std::string> empty;
  std::string largest;  // the zone that has half of the voters or more
  std::size_t with_voters = 0;
  for (const auto& [zone, nodes] : zones_of(config, table)) {
    if (zone.empty()) continue;
    const int here = std::popcount(nodes & voters);
    if (here == 0) {
      empty.push_back(zone);
    } else {
      ++with_voters;
    }
    if (2 * here >= std::popcount(voters)) largest = zone;
  }
  const std::string without = absl::StrCat("there is none in ", absl::StrJoin(empty, ", "));
  if (with_voters < wanted) {
    return absl::StrCat(needed, "only ", with_voters, " have a voter: ", without);
  }
  // With no zone to spare, the loss of one stops commits in any case: zone_warnings() says so.
  if (with_voters + empty.size() == wanted) return "";
  if (with_voters == wanted) {
    return absl::StrCat(needed, "no more have a voter: ", without,
                        ", and nothing commits while another one is lost");
  }
  if (largest.empty()) return "";
  return absl::StrCat(needed, "nothing commits while ", largest,
                      " is lost: half of the voters or more are there");
}

}  // namespace ringroad::control

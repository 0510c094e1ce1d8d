// Checks identities, networks, the keys of each kind of port, powers of two, and limits that depend
// on each other. Each check adds its own faults and stops no other, so that one reading reports all
// of them. Runs once, at start.
#include "dataplane/config/check.h"

#include <algorithm>
#include <bit>
#include <map>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "dataplane/config/names.h"
#include "dataplane/core/aead.h"
#include "dataplane/core/frame_sizes.h"
#include "dataplane/net/headers.h"
#include "dataplane/net/stack.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

using Json = nlohmann::json;

// The keys that say where the node is in the network of one family.
struct NetworkKeys {
  const char *address, *prefix_length, *gateway;
};
constexpr NetworkKeys kFirstKeys{"/local_node/bind_address", "/ports/0/prefix_length",
                                 "/ports/0/gateway"};
constexpr NetworkKeys kSecondKeys{"/local_node/bind_address6", "/ports/0/prefix_length6",
                                  "/ports/0/gateway6"};

// The network of the address's family, and its keys.
IpNetwork network_for(const NodeConfig& config, const IpAddress& address) {
  return address.is_ipv4() ? config.ipv4() : config.ipv6();
}
const NetworkKeys& keys_for(const NodeConfig& config, const IpAddress& address) {
  const bool is_first = address.is_ipv4() == config.local_node.bind_address.is_ipv4();
  return is_first ? kFirstKeys : kSecondKeys;
}

std::string network_text(const IpNetwork& network) {
  return absl::StrCat(to_string(network_of(network.address, network.prefix_length)), "/",
                      network.prefix_length);
}

const char* family_of(const IpAddress& address) { return address.is_ipv4() ? "IPv4" : "IPv6"; }

// Why no host of the network can have the address; null: one can.
const char* why_no_host(const IpNetwork& network, const IpAddress& address) {
  if (!address.is_ipv4()) {
    if (address.is_none()) return "names no host";
    if (address == kIpv6Loopback) return "is a loopback address";
    return address.is_multicast() ? "is a multicast address" : nullptr;
  }
  const std::uint32_t value = address.ipv4().value;
  const std::uint32_t first = value >> 24;
  if (first == 0) return "names no host";
  if (first == 127) return "is a loopback address";
  if (first >= 224) return "is a multicast, reserved or broadcast address";
  if (network.prefix_length > 30 || !network.contains(address)) return nullptr;
  const std::uint32_t host_bits = ~prefix_mask(network.prefix_length);
  if ((value & host_bits) == 0) return "is the network's own address";
  return (value & host_bits) == host_bits ? "is the network's broadcast address" : nullptr;
}

// Whether one host can have the address. Adds a fault if not.
bool check_host(const IpNetwork& network, const IpAddress& address, std::string_view pointer,
                ConfigFaults& faults) {
  const char* const why = why_no_host(network, address);
  if (why == nullptr) return true;
  faults.add(pointer, absl::StrCat("\"", to_string(address), "\" ", why, " (the network is ",
                                   network_text(network), "); expected the address of one host"));
  return false;
}

// With a udp port the kernel routes. So the node knows no network, and may use 127.0.0.0/8.
bool is_routed_by_kernel(const NodeConfig& config, const IpAddress& address) {
  if (config.ports[0].kind != PortKind::kUdp) return false;
  return address.ipv4().value >> 24 == 127 ||
         why_no_host({.address = address, .prefix_length = 32}, address) == nullptr;
}

// Whether the node can send there. Adds a fault if not.
void check_way(const NodeConfig& config, const IpAddress& address, std::string_view pointer,
               ConfigFaults& faults) {
  const IpNetwork network = network_for(config, address);
  const std::string text = absl::StrCat("\"", to_string(address), "\" is ");
  if (!network.has_address()) {
    faults.add(pointer,
               absl::StrCat(text, "an ", family_of(address), " address, and this node has none; ",
                            address.is_ipv4()
                                ? "set /local_node/bind_address to one, and bind_address6 to its "
                                  "IPv6 address"
                                : "set /local_node/bind_address6"));
    return;
  }
  if (is_routed_by_kernel(config, address)) return;
  if (!check_host(network, address, pointer, faults)) return;
  if (network.contains(address) || address.is_link_local() || network.gateway) return;
  const NetworkKeys& keys = keys_for(config, address);
  faults.add(pointer, absl::StrCat(text, "not in this node's network ", network_text(network),
                                   "; set ", keys.gateway, ", or a shorter ", keys.prefix_length));
}

void check_peers(const NodeConfig& config, ConfigFaults& faults) {
  std::map<NodeId, std::string> ids = {{config.local_node.node_id, "/local_node/node_id"}};
  std::map<std::string, std::string> names = {{config.local_node.name, "/local_node"}};
  std::map<IpAddress, std::string> addresses = {
      {config.local_node.bind_address, kFirstKeys.address}};
  if (config.local_node.bind_address6) {
    addresses.emplace(*config.local_node.bind_address6, kSecondKeys.address);
  }
  for (std::size_t i = 0; i < config.cluster_nodes.size(); ++i) {
    const PeerConfig& peer = config.cluster_nodes[i];
    const std::string pointer = pointer_to("/cluster_nodes", i);
    const auto [id, id_new] = ids.emplace(peer.node_id, pointer + "/node_id");
    if (!id_new) {
      faults.add(pointer + "/node_id",
                 absl::StrCat(peer.node_id.value, " stands at ", id->second, " too",
                              peer.node_id == config.local_node.node_id
                                  ? "; cluster_nodes lists the other nodes only"
                                  : "; each node has an id of its own"));
    }
    const auto [name, name_new] = names.emplace(peer.name, pointer);
    if (!name_new && id_new) {
      faults.add(pointer + "/name",
                 absl::StrCat("\"", peer.name, "\" is the name of ", name->second, " too"));
    }
    const std::string at = pointer + "/endpoints/0/address";
    const auto [address, address_new] = addresses.emplace(peer.address, at);
    if (!address_new) {
      faults.add(at, absl::StrCat("\"", to_string(peer.address), "\" stands at ", address->second,
                                  " too; each node has an address of its own"));
    }
    check_way(config, peer.address, at, faults);
    // With a second port, either network may lead there.
    if (peer.second_address && config.ports.size() == 1) {
      check_way(config, *peer.second_address, pointer + "/endpoints/1/address", faults);
    }
  }
}

// The gateway of the network that `keys` say. It may lie outside the prefix, and is on the link.
void check_gateway(const IpNetwork& network, const NetworkKeys& keys, ConfigFaults& faults) {
  if (!network.gateway) return;
  const std::string text = absl::StrCat("\"", to_string(*network.gateway), "\" is ");
  if (network.gateway->is_ipv4() != network.address.is_ipv4()) {
    faults.add(keys.gateway, absl::StrCat(text, "an ", family_of(*network.gateway), " address, ",
                                          keys.address, " of ", family_of(network.address),
                                          "; expected one of the same family"));
    return;
  }
  if (!check_host(network, *network.gateway, keys.gateway, faults)) return;
  if (*network.gateway == network.address) {
    faults.add(keys.gateway,
               absl::StrCat(text, "this node's own ", keys.address + sizeof "/local_node"));
  }
  if (network.address.is_link_local()) {
    faults.add(keys.gateway,
               absl::StrCat(text, "of no use: routers pass on nothing from ", keys.address, " (",
                            to_string(network.address), "), which is good on one link only"));
  }
}

// Checks bind_address6 and the keys that need it.
void check_second_address(const NodeConfig& config, ConfigFaults& faults) {
  const PortConfig& port = config.ports[0];
  if (!config.local_node.bind_address6) {
    const std::string why = absl::StrCat(" has no meaning without ", kSecondKeys.address);
    if (port.gateway6) {
      faults.add(kSecondKeys.gateway, absl::StrCat("\"", to_string(*port.gateway6), "\"", why));
    }
    if (port.prefix_length6) {
      faults.add(kSecondKeys.prefix_length, absl::StrCat(*port.prefix_length6, why));
    }
    return;
  }
  const IpAddress& address = *config.local_node.bind_address6;
  if (address.is_ipv4() || !config.local_node.bind_address.is_ipv4()) {
    faults.add(kSecondKeys.address,
               absl::StrCat("\"", to_string(address), "\" stands beside the bind_address \"",
                            to_string(config.local_node.bind_address),
                            "\"; expected an IPv6 address here, and an IPv4 address there"));
    return;
  }
  check_host(config.ipv6(), address, kSecondKeys.address, faults);
  check_gateway(config.ipv6(), kSecondKeys, faults);
}

void check_networks(const NodeConfig& config, ConfigFaults& faults) {
  const IpNetwork network = config.first_network();
  if (network.address.is_ipv4() && network.prefix_length > 32) {
    faults.add(kFirstKeys.prefix_length,
               absl::StrCat(network.prefix_length, " is too long for the IPv4 address ",
                            kFirstKeys.address, "; expected 1 to 32"));
    return;
  }
  if (!is_routed_by_kernel(config, network.address)) {
    check_host(network, network.address, kFirstKeys.address, faults);
  }
  check_gateway(network, kFirstKeys, faults);
  check_second_address(config, faults);
  if (config.ipv6().has_address() && config.ports[0].mtu < ipv6::kMtuMin) {
    faults.add("/ports/0/mtu",
               absl::StrCat(config.ports[0].mtu, " is too small for IPv6; expected ", ipv6::kMtuMin,
                            " or more"));
  }
}

// The keys that only some kinds of port have, each once.
std::vector<std::string> kind_keys() {
  std::vector<std::string> keys;
  for (const PortKindRow& row : kPortKinds) {
    for (const std::string_view key : row.keys) {
      if (!key.empty() && std::ranges::count(keys, key) == 0) keys.emplace_back(key);
    }
  }
  return keys;
}

void check_port_keys(const Json& port, std::string_view port_pointer, PortKind kind,
                     ConfigFaults& faults) {
  const PortKindRow& row = row_of(kind);
  for (const std::string& key : kind_keys()) {
    const std::string pointer = pointer_to(port_pointer, key);
    if (key == row.required_key && !port.contains(key)) {
      faults.add(pointer, absl::StrCat("missing: a port of kind \"", row.name, "\" needs it"));
    }
    if (row.has_key(key) || !port.contains(key)) continue;
    std::vector<std::string> users;
    for (const PortKindRow& other : kPortKinds) {
      if (other.has_key(key)) users.push_back(absl::StrCat("\"", other.name, "\""));
    }
    faults.add(pointer, absl::StrCat(quoted(port[key]), " has no meaning for a port of kind \"",
                                     row.name, "\" (only for ", join_and(users), ")"));
  }
}

void check_power_of_two(std::string_view pointer, std::uint32_t value, ConfigFaults& faults) {
  if (std::has_single_bit(value)) return;
  const std::uint32_t below = std::bit_floor(value);
  faults.add(pointer, absl::StrCat(value, " is not a power of two; did you mean ",
                                   value - below <= 2 * below - value ? below : 2 * below, "?"));
}

void check_members(const PortConfig& port, const std::string& pointer, ConfigFaults& faults) {
  if (!port.members) return;
  if (is_virtual_device(port.device)) {
    faults.add(pointer + "/device", "names a virtual device; expected a name like \"bond0\"");
  }
  const std::vector<std::string>& members = *port.members;
  for (auto member = members.begin(); member != members.end(); ++member) {
    const std::string at = absl::StrCat(pointer, "/members/", member - members.begin());
    if (is_virtual_device(*member)) faults.add(at, "is a virtual device; expected a PCI card");
    if (std::find(members.begin(), member, *member) != member) {
      faults.add(at, "is listed twice; expected each card once");
    }
  }
}

void check_port(const PortConfig& port, const Json& document, const std::string& pointer,
                ConfigFaults& faults) {
  check_port_keys(document, pointer, port.kind, faults);
  for (const char* key : {"mac", "vlan", "gateway", "gateway6"}) {
    if (port.kind != PortKind::kUdp || !document.contains(key)) continue;
    faults.add(pointer_to(pointer, key),
               absl::StrCat(quoted(document[key]),
                            " has no meaning for a port of kind \"udp\", "
                            "which uses the host's interfaces and routes"));
  }
  if (port.mac && (port.mac->is_multicast() || *port.mac == MacAddress{})) {
    faults.add(pointer + "/mac", absl::StrCat("\"", to_string(*port.mac),
                                              "\" names no single station; expected a unicast MAC "
                                              "address, like \"02:52:52:00:00:01\""));
  }
  check_members(port, pointer, faults);
  if (port.driver_arguments && is_virtual_device(port.device)) {
    faults.add(pointer + "/driver_arguments",
               "is for PCI cards; put a virtual device's arguments into its --vdev in /eal_extra");
  }
  if (port.kind == PortKind::kNic && port.autonegotiation == false && !port.speed_mbps) {
    faults.add(pointer + "/speed_mbps", "missing: a link without autonegotiation needs it");
  }
  check_power_of_two(pointer + "/ring_slots", port.ring_slots, faults);
  // Drivers raise fewer to their own minimum, for which the memory plan would lack buffers.
  constexpr std::uint16_t kCardSlotsMin = 256;
  if (port.kind == PortKind::kNic && port.ring_slots < kCardSlotsMin) {
    faults.add(
        pointer + "/ring_slots",
        absl::StrCat(port.ring_slots, " is too few for a card; expected at least ", kCardSlotsMin));
  }
  constexpr std::uint32_t kBufferBytesMin = 512;
  if (port.buffer_bytes == 0 || port.buffer_bytes >= kBufferBytesMin) return;
  faults.add(pointer + "/buffer_bytes",
             absl::StrCat(
                 port.buffer_bytes,
                 " is too small for a packet's parts; expected 0 (what the MTU needs) or at least ",
                 kBufferBytesMin));
}

void check_ports(const Json& document, const NodeConfig& config, ConfigFaults& faults) {
  for (std::size_t i = 0; i < config.ports.size(); ++i) {
    check_port(config.ports[i], document["ports"][i], pointer_to("/ports", i), faults);
  }
  if (config.ports[0].address) {
    faults.add("/ports/0/address", "is for a second port; the first has /local_node/bind_address");
  }
  if (config.ports.size() == 1) return;
  // It takes the first one's place, with an address of its own.
  const PortConfig& second = config.ports[1];
  if (!second.address) faults.add("/ports/1/address", "missing: a second port needs its own");
  if (second.address == config.local_node.bind_address) {
    faults.add("/ports/1/address", "is /local_node/bind_address; expected another address");
  }
  if (second.prefix_length6 || second.gateway6) {
    faults.add("/ports/1", "has one address; prefix_length6 and gateway6 are for the first port");
  }
}

// The longest frame, and its trailer. Links over IPv6 have the shorter frames.
std::pair<std::uint32_t, std::uint32_t> frame_sizes_of(const NodeConfig& config) {
  const std::size_t header_bytes =
      config.ipv6().has_address() ? Stack::kIpv6AndUdpBytes : Stack::kIpv4AndUdpBytes;
  const std::size_t trailer =
      config.security.tls_enabled ? trailer_bytes_of(config.security.suite) : kChecksumBytes;
  return {static_cast<std::uint32_t>(
              std::min<std::size_t>(config.ports[0].mtu - header_bytes, kFrameBytesMax)),
          static_cast<std::uint32_t>(trailer)};
}

// Checks that a link has room to reassemble the longest message. Links use the same arithmetic and
// refuse longer messages.
void check_held_frames(const NodeConfig& config, ConfigFaults& faults) {
  constexpr std::uint64_t kHeldFramesMost = 65'536;  // the schema's maximum
  const LimitsConfig& limits = config.limits;
  const std::uint32_t mtu = config.ports[0].mtu;
  const auto [frame_bytes_max, trailer] = frame_sizes_of(config);
  const std::uint32_t copies = limits.copied_frames(config.ports[0]);
  const std::uint64_t needed = held_frames_for_messages(config);
  if (limits.held_frames >= needed) return;
  const std::uint32_t share = held_frames_share(limits.held_frames + copies);
  const std::string mend = needed <= kHeldFramesMost ? absl::StrCat("at least ", needed)
                                                     : std::string("a larger /ports/0/mtu");
  faults.add("/limits/held_frames",
             absl::StrCat(limits.held_frames, " frames leave ", share, " to each of the ",
                          kPriorities, " priorities, but a message of /limits/message_bytes_max (",
                          limits.message_bytes_max, ") takes ",
                          fragments_of(limits.message_bytes_max, frame_bytes_max, trailer),
                          " at /ports/0/mtu ", mtu, "; expected ", mend,
                          ", or a /limits/message_bytes_max of at most ",
                          completable_bytes_max(share, frame_bytes_max, trailer)));
}

void check_limits(const NodeConfig& config, ConfigFaults& faults) {
  const LimitsConfig& limits = config.limits;
  check_power_of_two("/limits/queue_messages", limits.queue_messages, faults);
  check_power_of_two("/limits/window_messages", limits.window_messages, faults);
  check_power_of_two("/limits/flight_frames", limits.flight_frames, faults);
  if (limits.window_bytes < limits.message_bytes_max) {
    faults.add("/limits/window_bytes",
               absl::StrCat(limits.window_bytes, " is less than /limits/message_bytes_max (",
                            limits.message_bytes_max, "); a window holds at least one message"));
  }
  check_held_frames(config, faults);
  const std::uint64_t quota =
      std::uint64_t{limits.application_arena_bytes} * limits.application_quota_percent / 100;
  if (quota < limits.message_bytes_max) {
    faults.add(
        "/limits/application_arena_bytes",
        absl::StrCat(limits.application_arena_bytes, " at ", limits.application_quota_percent,
                     " % a peer cannot hold a message of /limits/message_bytes_max (",
                     limits.message_bytes_max, ")"));
  }
}

// The Byzantine mode has no leader to place, and no single node may change its members.
void check_byzantine(const NodeConfig& config, ConfigFaults& faults) {
  constexpr std::uint32_t kMessageBytesLeast = 8192;  // a certificate or a header of 64 members
  const ConsensusConfig& consensus = config.consensus;
  if (consensus.mode != ConsensusMode::kByzantine) return;
  const auto refuse = [&](bool is_set, const char* pointer, const std::string& value,
                          const std::string& expected) {
    if (!is_set) return;
    faults.add(pointer, absl::StrCat(value, " does not go with /consensus/mode \"byzantine\"; ",
                                     "expected ", expected));
  };
  refuse(config.limits.message_bytes_max < kMessageBytesLeast, "/limits/message_bytes_max",
         absl::StrCat(config.limits.message_bytes_max),
         absl::StrCat("at least ", kMessageBytesLeast));
  refuse(consensus.membership != MembershipMode::kManual, "/consensus/membership", "\"automatic\"",
         "\"manual\"");
  refuse(!consensus.leader_zone.empty(), "/consensus/leader_zone",
         absl::StrCat("\"", consensus.leader_zone, "\""), "none: all voters lead in turn");
  refuse(consensus.quorum_zones > 1, "/consensus/quorum_zones",
         absl::StrCat(consensus.quorum_zones), "1");
}

void check_consensus(const NodeConfig& config, ConfigFaults& faults) {
  check_byzantine(config, faults);
  constexpr std::uint32_t kMessageBytesLeast = 4096;  // its status, and entries worth the sending
  const ConsensusConfig& consensus = config.consensus;
  if (!consensus.directory.empty() && config.limits.message_bytes_max < kMessageBytesLeast) {
    faults.add(
        "/limits/message_bytes_max",
        absl::StrCat(config.limits.message_bytes_max,
                     " is too little for consensus (/consensus/directory); expected at least ",
                     kMessageBytesLeast));
  }
  if (consensus.heartbeat_interval_ms <= consensus.election_timeout_ms / 2) return;
  faults.add("/consensus/heartbeat_interval_ms",
             absl::StrCat(consensus.heartbeat_interval_ms, " is more than half of ",
                          "/consensus/election_timeout_ms (", consensus.election_timeout_ms,
                          "): one that is lost would cost the leader its office; expected at most ",
                          consensus.election_timeout_ms / 2));
}

void check_zones(const NodeConfig& config, ConfigFaults& faults) {
  std::set<std::string> zones = {config.local_node.zone};
  for (const PeerConfig& peer : config.cluster_nodes) zones.insert(peer.zone);
  zones.erase("");
  const ConsensusConfig& consensus = config.consensus;
  const std::string names = absl::StrJoin(zones, ", ");
  if (consensus.quorum_zones > std::max<std::size_t>(zones.size(), 1)) {
    faults.add(
        "/consensus/quorum_zones",
        absl::StrCat(consensus.quorum_zones, " zones are asked for, and the nodes are in ",
                     zones.size(), zones.empty() ? "" : " (", names, zones.empty() ? "" : ")",
                     "; expected at most ", std::max<std::size_t>(zones.size(), 1),
                     ", or nodes in further zones (/cluster_nodes/N/zone)"));
  }
  // Zones of nodes that are not listed are not known yet.
  const bool knows_all = !config.cluster_nodes.empty() && !config.discovery.is_on();
  if (consensus.leader_zone.empty() || !knows_all) return;
  if (zones.contains(consensus.leader_zone)) return;
  faults.add("/consensus/leader_zone",
             absl::StrCat("\"", consensus.leader_zone, "\" is no node's zone; expected ",
                          zones.empty() ? "a zone of /local_node or /cluster_nodes"
                                        : absl::StrCat("one of ", names)));
}

void check_security(const NodeConfig& config, ConfigFaults& faults) {
  if (config.security.post_quantum == PostQuantum::kRequired &&
      (!config.security.tls_enabled || config.security.accept_plain)) {
    faults.add("/security/tls/post_quantum",
               "\"required\" protects nothing while frames may be plain; expected \"preferred\", "
               "or /security/tls/enabled without /security/tls/accept_plain");
  }
  if (!config.security.fips || config.security.suite != AeadSuite::kChaCha20Poly1305) return;
  faults.add(
      "/security/tls/suite",
      absl::StrCat("\"", word_of(config.security.suite), "\" is no cipher of FIPS; expected \"",
                   word_of(AeadSuite::kAes256GcmRandomNonce), "\", or no /security/tls/fips"));
}

void check_lcores(const NodeConfig& config, ConfigFaults& faults) {
  const std::uint32_t wanted = config.dataplane.io_lcores.value_or(LcoreCount{}).value;
  if (wanted == 0 || wanted == config.cpu.io_lcores) return;
  faults.add("/dataplane/io_lcores",
             absl::StrCat(wanted, " contradicts /cpu/io_lcores or /cpu/io, which say ",
                          config.cpu.io_lcores, "; expected one of them alone"));
}

void check_discovery(const NodeConfig& config, ConfigFaults& faults) {
  for (std::size_t i = 0; i < config.discovery.addresses.size(); ++i) {
    check_way(config, config.discovery.addresses[i], pointer_to("/discovery/addresses", i), faults);
  }
}

void check_gossip(const NodeConfig& config, ConfigFaults& faults) {
  const GossipTimers timers = config.discovery.gossip.timers();
  const auto in_ms = [](Nanos time) { return time.count / milliseconds(1).count; };
  if (timers.ping_timeout >= timers.probe_interval) {
    faults.add("/discovery/gossip/ping_timeout_ms",
               absl::StrCat(
                   in_ms(timers.ping_timeout), " is not less than probe_interval_ms (",
                   in_ms(timers.probe_interval),
                   "); expected about half of it, so that a node is asked before it is suspected"));
  }
  if (timers.suspicion_min > timers.suspicion_max) {
    faults.add("/discovery/gossip/suspicion_min_ms",
               absl::StrCat(in_ms(timers.suspicion_min), " is more than suspicion_max_ms (",
                            in_ms(timers.suspicion_max), "); expected at most that"));
  }
}

}  // namespace

bool can_reach(const NodeConfig& config, const IpAddress& address) {
  ConfigFaults faults("");
  check_way(config, address, "", faults);
  return faults.empty();
}

std::vector<std::string> keys_of_other_kinds(PortKind kind) {
  std::vector<std::string> keys = kind_keys();
  std::erase_if(keys, [kind](const std::string& key) { return row_of(kind).has_key(key); });
  return keys;
}

std::uint64_t held_frames_for_messages(const NodeConfig& config) {
  const auto [frame_bytes_max, trailer] = frame_sizes_of(config);
  const std::uint64_t copies = config.limits.copied_frames(config.ports[0]);
  const std::uint64_t frames =
      held_frames_needed(config.limits.message_bytes_max, frame_bytes_max, trailer);
  return std::max(frames, copies) - copies;
}

void check_config(const Json& document, const NodeConfig& config, ConfigFaults& faults) {
  check_networks(config, faults);
  const auto& advertised = config.local_node.advertise_address;
  if (advertised && advertised->is_ipv4() != config.local_node.bind_address.is_ipv4()) {
    faults.add("/local_node/advertise_address",
               absl::StrCat("\"", to_string(*advertised), "\" is an ", family_of(*advertised),
                            " address; expected one of the same family as bind_address"));
  }
  check_peers(config, faults);
  check_ports(document, config, faults);
  check_limits(config, faults);
  check_consensus(config, faults);
  check_zones(config, faults);
  check_security(config, faults);
  check_lcores(config, faults);
  check_discovery(config, faults);
  check_gossip(config, faults);
}

}  // namespace ringroad

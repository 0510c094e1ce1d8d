// One node's configuration, as read from its JSON file: every field has a value, defaults filled
// in. Plain data: copied, never shared between threads.
//
// Each struct lists its keys once, in for_each_key(): the key's place below the struct's own, as a
// JSON pointer without its first slash, and the member that holds its value. The list reads, prints
// and compares configurations. dataplane/config/ringroad.schema.json describes the same keys.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/base/detector_kind.h"
#include "dataplane/base/gossip_timers.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/base/rights.h"
#include "dataplane/core/aead_suite.h"
#include "dataplane/net/address.h"
#include "drivers/port_kinds.h"

namespace ringroad {

struct Kernels;  // kernels/kernels.h

enum class MemifRole : std::uint8_t { kSlave, kMaster };
enum class MemoryMode : std::uint8_t { kAuto, kHuge, kNone };
enum class IdlePolicy : std::uint8_t { kAdaptive, kPoll };
enum class ConsensusMode : std::uint8_t { kRaft, kByzantine };
enum class MembershipMode : std::uint8_t { kManual, kAutomatic };
enum class Failover : std::uint8_t { kNormal, kFast };
enum class GossipProfile : std::uint8_t { kLan, kWide };
enum class PostQuantum : std::uint8_t { kPreferred, kRequired };

inline constexpr std::uint8_t kPrefixLength6Default = 64;

struct LocalNodeConfig {  // /local_node
  NodeId node_id;
  std::string name;    // default "node-<id>"
  std::string zone;    // a label; empty for none
  std::string region;  // likewise
  IpAddress bind_address = Ipv4Address{};
  std::optional<IpAddress> bind_address6;  // of IPv6, beside an IPv4 bind_address
  std::uint16_t bind_port = kUdpPortDefault;
  std::optional<IpAddress> advertise_address{};  // where peers reach bind_address through NAT

  // The address that peers use for one of this node's own.
  IpAddress advertised(const IpAddress& own) const {
    return own == bind_address ? advertise_address.value_or(own) : own;
  }

  static void for_each_key(auto&& key) {
    key("node_id", &LocalNodeConfig::node_id);
    key("name", &LocalNodeConfig::name);
    key("zone", &LocalNodeConfig::zone);
    key("region", &LocalNodeConfig::region);
    key("bind_address", &LocalNodeConfig::bind_address);
    key("bind_address6", &LocalNodeConfig::bind_address6);
    key("bind_port", &LocalNodeConfig::bind_port);
    key("advertise_address", &LocalNodeConfig::advertise_address);
  }
};

struct PeerConfig {  // /cluster_nodes/*
  NodeId node_id;
  std::string name;
  std::string zone;
  IpAddress address = Ipv4Address{};
  std::uint16_t port = kUdpPortDefault;
  // Where it is when it does not answer there.
  std::optional<IpAddress> second_address;
  std::optional<std::uint16_t> second_port;  // default: kUdpPortDefault

  static void for_each_key(auto&& key) {
    key("node_id", &PeerConfig::node_id);
    key("name", &PeerConfig::name);
    key("zone", &PeerConfig::zone);
    key("endpoints/0/address", &PeerConfig::address);
    key("endpoints/0/port", &PeerConfig::port);
    key("endpoints/1/address", &PeerConfig::second_address);
    key("endpoints/1/port", &PeerConfig::second_port);
  }
};

struct PortConfig {  // /ports/*
  PortKind kind = PortKind::kMemif;
  std::optional<MacAddress> mac;     // default: 02:52:52:00:00:<node id>, or the device's own
  std::uint32_t mtu = 9000;          // default: the kind's (port_kinds.h)
  std::optional<IpAddress> address;  // of the second port; the first has bind_address
  std::uint8_t prefix_length = 24;   // of that address; default of IPv6: kPrefixLength6Default
  std::optional<IpAddress> gateway;
  // Prefix and gateway of bind_address6.
  std::optional<std::uint8_t> prefix_length6;
  std::optional<IpAddress> gateway6;
  std::optional<bool> udp_checksum;   // fill it; default: no
  std::optional<std::uint16_t> vlan;  // default: packets have no tag
  std::optional<std::uint8_t> dscp;   // default: 0
  // memif
  std::string socket;  // a path, or "@name"
  MemifRole role = MemifRole::kSlave;
  std::uint32_t id = 0;
  std::uint16_t ring_slots = 1'024;  // a power of two; of nic, too
  std::uint32_t buffer_bytes = 0;    // 0: what the MTU needs in one buffer
  // tap, af_packet, af_xdp
  std::string interface;  // the kernel's interface name
  // pcap: a capture whose packets are received, and one of what is sent
  std::optional<std::string> read_file, write_file;
  // nic: a PCI address, the name of an interface on the card, or a device that eal_extra makes
  std::string device;                               // with `members`, only the bond's name
  std::optional<std::vector<std::string>> members;  // nic: the cards of an 802.3ad bond
  std::optional<std::string> driver_arguments;      // nic: DPDK's devargs, "key=value,key=value"
  // nic: to match a switch port with fixed settings. The default of each is the driver's.
  std::optional<std::uint32_t> speed_mbps;
  std::optional<bool> autonegotiation, pause_frames;
  std::optional<std::string> fec;  // "auto", "off", "baser" or "rs"
  // No key: its loops start with the idle policy adaptive.
  bool is_waited_on = false;

  bool is_pci_card() const { return kind == PortKind::kNic && !is_virtual_device(device); }
  std::vector<std::string> pci_cards() const {
    return is_pci_card() ? members.value_or(std::vector{device}) : std::vector<std::string>{};
  }
  // How many devices it has, each with rings of its own.
  std::size_t device_count() const { return members ? members->size() : 1; }

  static void for_each_key(auto&& key) {
    key("kind", &PortConfig::kind);
    key("mac", &PortConfig::mac);
    key("mtu", &PortConfig::mtu);
    key("address", &PortConfig::address);
    key("prefix_length", &PortConfig::prefix_length);
    key("gateway", &PortConfig::gateway);
    key("prefix_length6", &PortConfig::prefix_length6);
    key("gateway6", &PortConfig::gateway6);
    key("udp_checksum", &PortConfig::udp_checksum);
    key("vlan", &PortConfig::vlan);
    key("dscp", &PortConfig::dscp);
    key("socket", &PortConfig::socket);
    key("role", &PortConfig::role);
    key("id", &PortConfig::id);
    key("ring_slots", &PortConfig::ring_slots);
    key("buffer_bytes", &PortConfig::buffer_bytes);
    key("interface", &PortConfig::interface);
    key("read_file", &PortConfig::read_file);
    key("write_file", &PortConfig::write_file);
    key("device", &PortConfig::device);
    key("members", &PortConfig::members);
    key("driver_arguments", &PortConfig::driver_arguments);
    key("speed_mbps", &PortConfig::speed_mbps);
    key("autonegotiation", &PortConfig::autonegotiation);
    key("fec", &PortConfig::fec);
    key("pause_frames", &PortConfig::pause_frames);
  }
};

struct CpuConfig {  // /cpu
  IdlePolicy idle = IdlePolicy::kAdaptive;
  std::optional<IdlePolicy> io_idle, consensus_idle;  // default: `idle`
  std::uint32_t io_lcores = 1;
  std::vector<std::uint32_t> io;  // CPUs; empty: the plan chooses
  std::optional<std::uint32_t> consensus;
  std::optional<std::uint32_t> control;

  bool operator==(const CpuConfig&) const = default;
  IdlePolicy idle_of_io() const { return io_idle.value_or(idle); }
  // Without a policy of its own, consensus polls only on a CPU that the configuration names.
  IdlePolicy idle_of_consensus() const {
    return consensus_idle.value_or(consensus ? idle : IdlePolicy::kAdaptive);
  }

  static void for_each_key(auto&& key) {
    key("idle", &CpuConfig::idle);
    key("io_idle", &CpuConfig::io_idle);
    key("consensus_idle", &CpuConfig::consensus_idle);
    key("io_lcores", &CpuConfig::io_lcores);
    key("io", &CpuConfig::io);
    key("consensus", &CpuConfig::consensus);
    key("control", &CpuConfig::control);
  }
};

struct MemoryConfig {  // /memory
  MemoryMode mode = MemoryMode::kAuto;
  std::uint32_t buffers = 0;  // packet buffers a NUMA node; 0: derived from the limits
  // For the dataplane without programs' arenas, in MiB. Default: by the machine or its cgroup.
  std::optional<std::uint32_t> budget_mb;

  static void for_each_key(auto&& key) {
    key("mode", &MemoryConfig::mode);
    key("buffers", &MemoryConfig::buffers);
    key("budget_mb", &MemoryConfig::budget_mb);
  }
};

struct LimitsConfig {  // /limits
  std::uint32_t message_bytes_max = kMessageBytesMaxDefault;
  std::uint32_t queue_messages = 4'096;   // a link and priority; a power of two
  std::uint32_t window_messages = 4'096;  // a link and priority; a power of two
  std::uint32_t window_bytes = 1024 * 1024;
  std::uint32_t window_bytes_max = 8 * 1024 * 1024;
  std::uint32_t held_frames = 512;      // a link
  std::uint32_t flight_frames = 4'096;  // a link; a power of two
  std::uint32_t applications_max = 64;
  std::uint32_t application_arena_bytes = 8 * 1024 * 1024;  // each direction
  std::uint32_t application_quota_percent = 50;  // of its arena and slots, toward one peer
  std::uint32_t dead_after_ms = 1'000;
  std::optional<std::uint32_t> lanes_max;  // a link; default: as many as io lcores
  std::optional<std::uint32_t> nodes_max;  // default: see NodeConfig::peers_planned()

  // The frames that a link may copy besides `held_frames`, so that it can keep a whole window
  // behind a lost frame. A loss takes about two flights to repair.
  std::uint32_t copied_frames(const PortConfig& port) const {
    constexpr std::uint32_t kHeaderBytes = 200;  // of a packet with a fragment, roughly
    if (!crosses_networks(port.kind) || port.mtu <= kHeaderBytes) return 0;
    return std::min(window_bytes_max / (port.mtu - kHeaderBytes), 2 * flight_frames);
  }

  static void for_each_key(auto&& key) {
    key("message_bytes_max", &LimitsConfig::message_bytes_max);
    key("queue_messages", &LimitsConfig::queue_messages);
    key("window_messages", &LimitsConfig::window_messages);
    key("window_bytes", &LimitsConfig::window_bytes);
    key("window_bytes_max", &LimitsConfig::window_bytes_max);
    key("held_frames", &LimitsConfig::held_frames);
    key("flight_frames", &LimitsConfig::flight_frames);
    key("applications_max", &LimitsConfig::applications_max);
    key("application_arena_bytes", &LimitsConfig::application_arena_bytes);
    key("application_quota_percent", &LimitsConfig::application_quota_percent);
    key("dead_after_ms", &LimitsConfig::dead_after_ms);
    key("lanes_max", &LimitsConfig::lanes_max);
    key("nodes_max", &LimitsConfig::nodes_max);
  }
};

struct HostConfig {    // /host
  std::string socket;  // default <runtime>/node-<id>.sock, see default_host_socket
  std::string group;   // may connect besides our own user; empty: nobody else

  static void for_each_key(auto&& key) {
    key("socket", &HostConfig::socket);
    key("group", &HostConfig::group);
  }
};

struct LcoreCount {
  std::uint32_t value = 0;  // 0: "auto", chosen at start

  bool operator==(const LcoreCount&) const = default;
};

struct DataplaneConfig {                // /dataplane
  std::string kernels = "auto";         // or a set's name (kernels/choose.h)
  std::optional<LcoreCount> io_lcores;  // a number stands in /cpu/io_lcores, too

  static void for_each_key(auto&& key) {
    key("kernels", &DataplaneConfig::kernels);
    key("io_lcores", &DataplaneConfig::io_lcores);
  }
};

struct ConsensusConfig {  // /consensus
  std::string directory;  // of the log; empty: this node takes no part
  ConsensusMode mode = ConsensusMode::kRaft;
  std::uint32_t election_timeout_ms = 150;
  std::uint32_t heartbeat_interval_ms = 50;
  Failover failover = Failover::kNormal;
  std::uint32_t compaction_entries = 10'000;
  std::uint32_t flush_interval_us = 0;
  std::string leader_zone;         // where the leader should be; empty: anywhere
  std::uint32_t quorum_zones = 1;  // in which an entry must be to commit
  MembershipMode membership = MembershipMode::kManual;
  std::uint32_t remove_missing_after_s = 1'800;  // of automatic membership
  // The longest log in memory. Not a key: the memory plan counts with it too.
  static constexpr std::uint64_t kLogBytesMax = 256 << 20;

  Nanos election_timeout() const { return in_force(election_timeout_ms); }
  Nanos heartbeat_interval() const { return in_force(heartbeat_interval_ms); }
  // The default election timeout grows with the round trips. Any other one is used as it is.
  bool follows_round_trips() const {
    return election_timeout_ms == ConsensusConfig{}.election_timeout_ms &&
           failover == Failover::kNormal;
  }
  Nanos in_force(std::uint32_t time_ms) const {
    return milliseconds(time_ms) / (failover == Failover::kFast ? 3 : 1);
  }

  static void for_each_key(auto&& key) {
    key("directory", &ConsensusConfig::directory);
    key("mode", &ConsensusConfig::mode);
    key("election_timeout_ms", &ConsensusConfig::election_timeout_ms);
    key("heartbeat_interval_ms", &ConsensusConfig::heartbeat_interval_ms);
    key("failover", &ConsensusConfig::failover);
    key("compaction_entries", &ConsensusConfig::compaction_entries);
    key("flush_interval_us", &ConsensusConfig::flush_interval_us);
    key("leader_zone", &ConsensusConfig::leader_zone);
    key("quorum_zones", &ConsensusConfig::quorum_zones);
    key("membership", &ConsensusConfig::membership);
    key("remove_missing_after_s", &ConsensusConfig::remove_missing_after_s);
  }
};

enum class LogLevel : std::uint8_t { kTrace, kDebug, kInfo, kWarning, kError };
enum class LogFormat : std::uint8_t { kLogfmt, kJson };

struct ControlConfig {  // /control
  std::string socket;   // of JSON-RPC; default <runtime>/node-<id>-control.sock
  // The packages make it, and a user of that name who runs their nodes.
  static constexpr char kDefaultGroup[] = "ringroad";
  std::string group = kDefaultGroup;  // may ask and tell besides our own user; empty: nobody else
  LogLevel log_level = LogLevel::kInfo;
  LogFormat log_format = LogFormat::kLogfmt;
  // Empty: there is none. Default: control::audit_file_of().
  std::optional<std::string> audit_file;
  std::uint32_t audit_rotate_mb = 0;  // 0: never
  std::string remote_listen;  // "address:port" for people on other machines; empty: not at all

  static void for_each_key(auto&& key) {
    key("socket", &ControlConfig::socket);
    key("group", &ControlConfig::group);
    key("log/level", &ControlConfig::log_level);
    key("log/format", &ControlConfig::log_format);
    key("audit/file", &ControlConfig::audit_file);
    key("audit/rotate_mb", &ControlConfig::audit_rotate_mb);
    key("remote/listen", &ControlConfig::remote_listen);
  }
};

struct MetricsConfig {  // /metrics
  // "address:port" to serve HTTP at; empty: not at all. Port 0 lets the kernel choose.
  // kAutomatic stands for default_metrics_listen().
  static constexpr char kAutomatic[] = "auto";
  std::string listen = kAutomatic;

  static void for_each_key(auto&& key) { key("listen", &MetricsConfig::listen); }
};

struct GatewayConfig {    // /gateway
  std::string listen;     // "address:port"; empty: the node has no gateway
  std::string advertise;  // "host:port" for clients of other gateways; empty: from `listen`
  bool tls_enabled = true;
  std::string tls_directory = "/etc/ringroad/tls/gateway";
  std::string tokens_file;  // empty: there are no tokens
  bool anonymous = false;
  std::uint32_t connections_max = 16'384;
  std::uint32_t payload_bytes_max = 1024 * 1024;
  std::uint32_t pending_bytes_max = 64 * 1024 * 1024;

  bool operator==(const GatewayConfig&) const = default;

  static void for_each_key(auto&& key) {
    key("listen", &GatewayConfig::listen);
    key("advertise", &GatewayConfig::advertise);
    key("tls/enabled", &GatewayConfig::tls_enabled);
    key("tls/directory", &GatewayConfig::tls_directory);
    key("tokens_file", &GatewayConfig::tokens_file);
    key("anonymous", &GatewayConfig::anonymous);
    key("connections_max", &GatewayConfig::connections_max);
    key("payload_bytes_max", &GatewayConfig::payload_bytes_max);
    key("pending_bytes_max", &GatewayConfig::pending_bytes_max);
  }
};

struct BalanceConfig {          // /balance
  std::uint32_t failures = 3;   // in a row, until a node is out
  std::uint32_t successes = 5;  // in a row, until it is healthy again
  std::uint32_t slow_start_ms = 10'000;
  std::uint32_t near_load_percent = 80;

  static void for_each_key(auto&& key) {
    key("failures", &BalanceConfig::failures);
    key("successes", &BalanceConfig::successes);
    key("slow_start_ms", &BalanceConfig::slow_start_ms);
    key("near_load_percent", &BalanceConfig::near_load_percent);
  }
};

struct SecurityConfig {  // /security
  bool tls_enabled = true;
  bool accept_plain = false;  // toward a peer whose frames are plain
  std::string tls_directory;  // default /etc/ringroad/tls/node-<id>
  std::string tls_issuer;     // the authority's folder, to sign for others from; empty: not here
  std::uint32_t renew_keys_s = 600;
  std::uint32_t keys_last_s = 86'400;
  AeadSuite suite = AeadSuite::kAes256Gcm;  // of frames
  bool fips = false;                        // by OpenSSL's FIPS provider alone: aead/fips.h
  PostQuantum post_quantum = PostQuantum::kPreferred;  // of the links' key exchange

  static void for_each_key(auto&& key) {
    key("tls/enabled", &SecurityConfig::tls_enabled);
    key("tls/accept_plain", &SecurityConfig::accept_plain);
    key("tls/directory", &SecurityConfig::tls_directory);
    key("tls/issuer", &SecurityConfig::tls_issuer);
    key("tls/renew_keys_s", &SecurityConfig::renew_keys_s);
    key("tls/keys_last_s", &SecurityConfig::keys_last_s);
    key("tls/suite", &SecurityConfig::suite);
    key("tls/fips", &SecurityConfig::fips);
    key("tls/post_quantum", &SecurityConfig::post_quantum);
  }
};

struct GossipConfig {  // /discovery/gossip
  GossipProfile profile = GossipProfile::kLan;
  // In place of the profile's.
  std::optional<std::uint32_t> probe_interval_ms, ping_timeout_ms;
  std::optional<std::uint32_t> suspicion_min_ms, suspicion_max_ms;
  // No effect: stored configurations may have them.
  std::optional<std::uint32_t> news_interval_ms, retry_interval_ms;

  GossipTimers timers() const {
    const GossipTimers& base = profile == GossipProfile::kWide ? kWideTimers : kLanTimers;
    const auto chosen = [](const std::optional<std::uint32_t>& own, Nanos usual) {
      return own ? milliseconds(*own) : usual;
    };
    return {.probe_interval = chosen(probe_interval_ms, base.probe_interval),
            .ping_timeout = chosen(ping_timeout_ms, base.ping_timeout),
            .suspicion_min = chosen(suspicion_min_ms, base.suspicion_min),
            .suspicion_max = chosen(suspicion_max_ms, base.suspicion_max)};
  }

  static void for_each_key(auto&& key) {
    key("profile", &GossipConfig::profile);
    key("probe_interval_ms", &GossipConfig::probe_interval_ms);
    key("ping_timeout_ms", &GossipConfig::ping_timeout_ms);
    key("suspicion_min_ms", &GossipConfig::suspicion_min_ms);
    key("suspicion_max_ms", &GossipConfig::suspicion_max_ms);
    key("news_interval_ms", &GossipConfig::news_interval_ms);
    key("retry_interval_ms", &GossipConfig::retry_interval_ms);
  }
};

struct DiscoveryConfig {                          // /discovery
  DetectorKind detector = DetectorKind::kHybrid;  // of partitions
  GossipConfig gossip;
  bool answer = false;     // tell those who ask, though this node looks for nobody
  bool multicast = false;  // default: yes where frames are encrypted and no peers are listed
  std::string dns_domain;  // empty: DNS is not asked
  std::vector<std::string> dns_resolvers;  // "10.0.0.53" or "10.0.0.53:53"; empty: the machine's
  std::vector<IpAddress> addresses;
  std::uint32_t forget_after_s = 3'600;

  bool is_on() const { return answer || multicast || !dns_domain.empty() || !addresses.empty(); }

  static void for_each_key(auto&& key) {
    key("detector", &DiscoveryConfig::detector);
    key("gossip", &DiscoveryConfig::gossip);
    key("answer", &DiscoveryConfig::answer);
    key("multicast", &DiscoveryConfig::multicast);
    key("dns/domain", &DiscoveryConfig::dns_domain);
    key("dns/resolvers", &DiscoveryConfig::dns_resolvers);
    key("addresses", &DiscoveryConfig::addresses);
    key("forget_after_s", &DiscoveryConfig::forget_after_s);
  }
};

struct NodeConfig {
  std::string cluster_name = "ringroad";
  LocalNodeConfig local_node;
  std::vector<PeerConfig> cluster_nodes;  // ascending ids, without the local node
  SecurityConfig security;
  std::vector<PortConfig> ports;
  CpuConfig cpu;
  MemoryConfig memory;
  LimitsConfig limits;
  HostConfig host;
  DataplaneConfig dataplane;
  ConsensusConfig consensus;
  ControlConfig control;
  MetricsConfig metrics;
  GatewayConfig gateway;
  DiscoveryConfig discovery;
  BalanceConfig balance;
  Rights rights;
  std::vector<std::string> eal_extra;

  // Where frames arrive on the port with this index.
  std::vector<IpEndpoint> endpoints_of(std::size_t port) const {
    if (port != 0) return {{ports[port].address.value_or(IpAddress{}), local_node.bind_port}};
    std::vector<IpEndpoint> all{{local_node.bind_address, local_node.bind_port}};
    if (local_node.bind_address6) all.push_back({*local_node.bind_address6, local_node.bind_port});
    return all;
  }
  // The node's address of each family, whichever keys hold it. It may have none.
  IpNetwork ipv4() const {
    return local_node.bind_address.is_ipv4() ? first_network() : IpNetwork{};
  }
  IpNetwork ipv6() const {
    if (!local_node.bind_address.is_ipv4()) return first_network();
    return {.address = local_node.bind_address6.value_or(IpAddress{}),
            .prefix_length = ports.front().prefix_length6.value_or(kPrefixLength6Default),
            .gateway = ports.front().gateway6};
  }
  IpNetwork first_network() const {  // of bind_address
    return {.address = local_node.bind_address,
            .prefix_length = ports.front().prefix_length,
            .gateway = ports.front().gateway};
  }

  // In no file: the kernels that a starting runtime chose by `dataplane` and the environment. Null
  // in a configuration that was only read.
  const Kernels* kernels = nullptr;

  // Of each link. An io lcore runs one.
  std::uint32_t lanes() const {
    return std::min(limits.lanes_max.value_or(cpu.io_lcores), cpu.io_lcores);
  }
  // Memory is set aside for so many peers: the listed ones, and those that may be discovered.
  std::size_t peers_planned() const {
    constexpr std::uint32_t kNodesWithDiscovery = 16;
    const std::uint32_t nodes =
        limits.nodes_max.value_or(discovery.is_on() ? kNodesWithDiscovery : 1);
    return std::max<std::size_t>(cluster_nodes.size(), nodes - 1);
  }

  static void for_each_key(auto&& key) {
    key("cluster/name", &NodeConfig::cluster_name);
    key("local_node", &NodeConfig::local_node);
    key("cluster_nodes", &NodeConfig::cluster_nodes);
    key("security", &NodeConfig::security);
    key("ports", &NodeConfig::ports);
    key("cpu", &NodeConfig::cpu);
    key("memory", &NodeConfig::memory);
    key("limits", &NodeConfig::limits);
    key("host", &NodeConfig::host);
    key("dataplane", &NodeConfig::dataplane);
    key("consensus", &NodeConfig::consensus);
    key("control", &NodeConfig::control);
    key("metrics", &NodeConfig::metrics);
    key("gateway", &NodeConfig::gateway);
    key("discovery", &NodeConfig::discovery);
    key("balance", &NodeConfig::balance);
    key("rights", &NodeConfig::rights);
    key("eal_extra", &NodeConfig::eal_extra);
  }
};

// Reads and checks a file. The error has one line for each fault: "<file>: <JSON pointer>: <value>
// <what was expected>; <what to do>".
absl::StatusOr<NodeConfig> read_config(const std::string& path);
absl::StatusOr<NodeConfig> parse_config(std::string_view json, std::string_view file_name);

// The whole configuration as JSON, defaults filled in; parse_config takes it back unchanged.
std::string print_config(const NodeConfig& config);
// The configuration as JSON without what has its default.
std::string print_started_config(const NodeConfig& config);

// Where a node makes its sockets. Programs that look for a node use host::find_socket().
std::string runtime_directory();
std::string default_host_socket(NodeId node);
std::string default_control_socket(NodeId node);
// "127.0.0.1:8901" for node 1, so that the nodes of one host do not share a port.
std::string default_metrics_listen(NodeId node);
std::string default_tls_directory(NodeId node);

}  // namespace ringroad

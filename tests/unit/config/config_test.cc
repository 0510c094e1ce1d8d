// The meaning of a configuration file, and the text of each fault in one. Texts stand here in full,
// since people read them at the worst moment. That makes it one long file.
#include "dataplane/config/config.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <span>

#include "dataplane/config/check.h"
#include "dataplane/config/schema.h"
#include "tests/unit/config/sample_configs.h"

namespace ringroad {

Json small() {
  return Json::parse(R"({
    "local_node": {"node_id": 1, "bind_address": "10.0.1.1"},
    "cluster_nodes": [{"node_id": 2, "endpoints": [{"address": "10.0.1.2"}]}],
    "security": {"tls": {"enabled": false}},
    "ports": [{"kind": "memif", "socket": "@fabric"}]
  })");
}

namespace {

// Calls use(JSON pointer, schema) for each key that holds a value, also for those inside arrays.
void for_each_key(const Json& schema, const std::string& above, const auto& use) {
  for (const auto& [key, value] : schema["properties"].items()) {
    const bool is_array = value.contains("items");
    const Json& inner = is_array ? value["items"] : value;
    const std::string pointer = above + "/" + key;
    if (!value.contains("properties")) use(pointer, value);
    if (inner.contains("properties")) for_each_key(inner, is_array ? pointer + "/0" : pointer, use);
  }
}

// Valid, and not the default.
Json other_value(const Json& schema) {
  const Json usual = schema.value("default", Json());
  for (const Json& word : schema.value("enum", Json::array())) {
    if (word != usual) return word;
  }
  if (schema.value("type", Json()) == "boolean") return usual != true;
  if (!schema.contains("minimum")) return "/x";
  return schema[usual == schema["minimum"] ? "maximum" : "minimum"];
}

// Other kinds of port than memif, or a second port, have it.
bool is_of_other_port(const std::string& pointer) {
  const std::string key = pointer.substr(pointer.rfind('/') + 1);
  const auto has_key = [&](const PortKindRow& row) { return row.has_key(key); };
  return pointer == "/ports/0/address" ||
         (pointer.starts_with("/ports/0/") && std::ranges::any_of(kPortKinds, has_key) &&
          !has_key(row_of(PortKind::kMemif)));
}

}  // namespace

// Keys that are not listed get a value by the schema.
Json full() {
  Json document = Json::parse(R"({
    "$schema": "ringroad.schema.json",
    "cluster": {"name": "demo"},
    "local_node": {"node_id": 7, "name": "seven", "zone": "az-1", "region": "north", "bind_address": "10.1.0.7",
                   "bind_address6": "fd00::7", "bind_port": 9000, "advertise_address": "192.0.2.7"},
    "cluster_nodes": [
      {"node_id": 9, "name": "nine", "zone": "az-2", "endpoints": [{"address": "192.168.5.9", "port": 8802}]},
      {"node_id": 3, "endpoints": [{"address": "10.1.9.3"}]}
    ],
    "security": {"tls": {"enabled": false, "accept_plain": true, "directory": "/tmp/tls",
                         "issuer": "/tmp/ca", "renew_keys_s": 300, "keys_last_s": 7200,
                         "suite": "chacha20-poly1305", "fips": false, "protocol_version": "1.3",
                         "post_quantum": "preferred",
                         "cipher_suites": ["TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"]}},
    "ports": [{"kind": "memif", "mac": "02:00:00:AA:00:01", "mtu": 4000, "prefix_length": 16,
               "gateway": "10.1.0.1", "prefix_length6": 60, "gateway6": "fe80::1",
               "udp_checksum": true, "vlan": 12, "socket": "/run/x.sock", "role": "master", "id": 4,
               "ring_slots": 256, "buffer_bytes": 2048}],
    "cpu": {"idle": "poll", "io_idle": "adaptive", "consensus_idle": "poll", "io_lcores": 1,
            "io": [2], "consensus": 0, "control": 1},
    "memory": {"mode": "none", "buffers": 4096},
    "limits": {"message_bytes_max": 32768, "queue_messages": 512, "window_messages": 1024,
               "window_bytes": 65536, "window_bytes_max": 131072, "held_frames": 81, "flight_frames": 128,
               "applications_max": 3, "application_arena_bytes": 131072,
               "application_quota_percent": 25, "dead_after_ms": 500, "lanes_max": 4,
               "nodes_max": 12},
    "host": {"socket": "/tmp/host.sock", "group": "ring"},
    "dataplane": {"kernels": "portable", "io_lcores": 1},
    "consensus": {"directory": "/tmp/log", "mode": "raft", "election_timeout_ms": 300,
      "failover": "fast",
                  "heartbeat_interval_ms": 40, "compaction_entries": 5000, "flush_interval_us": 800,
                  "leader_zone": "az-2", "quorum_zones": 2, "membership": "automatic",
                  "remove_missing_after_s": 60},
    "control": {"socket": "/tmp/control.sock", "group": "operators",
                "log": {"level": "debug", "format": "json"}, "audit": {"file": "/tmp/audit.log"},
                "remote": {"listen": "10.1.0.7:9443"}},
    "metrics": {"listen": "0.0.0.0:9100"},
    "gateway": {"listen": "0.0.0.0:4222", "advertise": "seven.example:4222",
                "tls": {"enabled": false, "directory": "/tmp/gateway"},
                "tokens_file": "/tmp/tokens", "anonymous": true, "connections_max": 10,
                "payload_bytes_max": 2048, "pending_bytes_max": 131072},
    "discovery": {"detector": "gossip", "answer": true, "multicast": true, "addresses": ["10.1.0.3", "fd00::3"],
                  "dns": {"domain": "cluster.example", "resolvers": ["10.1.0.53:5353"]},
                  "gossip": {"profile": "wide", "probe_interval_ms": 900, "ping_timeout_ms": 300,
                             "suspicion_min_ms": 2000, "suspicion_max_ms": 3000,
                             "news_interval_ms": 60, "retry_interval_ms": 2500}},
    "rights": [{"who": "user:ann", "serve": ["a"], "call": ["b.*"], "publish": ["c.>"], "follow": [">"]}],
    "eal_extra": ["--log-level=8"]
  })");
  for_each_key(Json::parse(kConfigSchemaText), "",
               [&](const std::string& pointer, const Json& key) {
                 const Json::json_pointer at(pointer);
                 if (document.contains(at) || is_of_other_port(pointer)) return;
                 document[at] = other_value(key);
               });
  return document;
}

NodeConfig config_of(const Json& document) {
  return parse_config(document.dump(), "n.json").value();
}

std::string error_of(const std::string& text) {
  const auto config = parse_config(text, "n.json");
  return config.ok() ? "no error" : std::string(config.status().message());
}

namespace {

// The error for `document` changed by one JSON patch operation.
std::string error_with(Json document, const char* pointer, const char* value) {
  document[Json::json_pointer(pointer)] = Json::parse(value);
  return error_of(document.dump());
}

std::string error_without(const Json& document, const char* pointer) {
  Json patch = Json::array({{{"op", "remove"}, {"path", pointer}}});
  return error_of(document.patch(patch).dump());
}

TEST(Config, FillsInEveryDefault) {
  const NodeConfig config = config_of(small());
  EXPECT_EQ(config.cluster_name, "ringroad");
  EXPECT_EQ(config.local_node.name, "node-1");
  EXPECT_EQ(config.local_node.bind_port, 8801);
  EXPECT_EQ(config.cluster_nodes[0].name, "node-2");
  EXPECT_EQ(config.cluster_nodes[0].port, 8801);
  EXPECT_FALSE(config.security.tls_enabled);
  EXPECT_EQ(config.security.tls_directory, "/etc/ringroad/tls/node-1");
  EXPECT_EQ(config.ports[0].mtu, 9000u);
  EXPECT_EQ(config.ports[0].prefix_length, 24);
  EXPECT_EQ(config.ports[0].role, MemifRole::kSlave);
  EXPECT_EQ(config.cpu.io_lcores, 1u);
  EXPECT_EQ(config.host.socket, default_host_socket(NodeId{1}));
}

TEST(Config, FramesAreEncryptedUnlessPlainOnesAreAskedFor) {
  Json document = small();
  document.erase("security");
  EXPECT_TRUE(config_of(document).security.tls_enabled);
}

TEST(Config, TheDefaultMtuIsTheKindsOwn) {
  Json document = small();
  document["ports"][0] = {{"kind", "tap"}, {"interface", "tap0"}};
  EXPECT_EQ(config_of(document).ports[0].mtu, 1500u);
}

TEST(Config, TheSchemaListsTheKindsOfPorts) {
  Json names;
  for (const PortKindRow& row : kPortKinds) names.push_back(std::string(row.name));
  const Json schema = Json::parse(kConfigSchemaText);
  EXPECT_EQ(schema["properties"]["ports"]["items"]["properties"]["kind"]["enum"], names);
}

TEST(Config, ReadsEveryKey) {
  const NodeConfig config = config_of(full());
  EXPECT_EQ(config.cluster_name, "demo");
  EXPECT_EQ(config.local_node.zone, "az-1");
  EXPECT_EQ(config.local_node.bind_port, 9000);
  ASSERT_EQ(config.cluster_nodes.size(), 2u);
  EXPECT_EQ(config.cluster_nodes[0].node_id, NodeId{3}) << "peers are in ascending order";
  EXPECT_EQ(config.cluster_nodes[1].zone, "az-2");
  EXPECT_EQ(config.cluster_nodes[1].port, 8802);
  const PortConfig& port = config.ports[0];
  EXPECT_EQ(to_string(*port.mac), "02:00:00:aa:00:01");
  EXPECT_EQ(to_string(*port.gateway), "10.1.0.1");
  EXPECT_EQ(to_string(config.ipv6().address), "fd00::7");
  EXPECT_EQ(config.ipv6().prefix_length, 60);
  EXPECT_EQ(to_string(*config.ipv6().gateway), "fe80::1");
  EXPECT_EQ(port.udp_checksum, true);
  EXPECT_EQ(port.vlan, 12);
  EXPECT_EQ(port.mtu, 4000u);
  EXPECT_EQ(port.role, MemifRole::kMaster);
  EXPECT_EQ(port.id, 4u);
  EXPECT_EQ(port.ring_slots, 256);
  EXPECT_EQ(port.buffer_bytes, 2048u);
  EXPECT_EQ(config.cpu.idle, IdlePolicy::kPoll);
  EXPECT_EQ(config.cpu.io_idle, IdlePolicy::kAdaptive);
  EXPECT_EQ(config.cpu.consensus_idle, IdlePolicy::kPoll);
  EXPECT_EQ(config.cpu.io, std::vector<std::uint32_t>{2});
  EXPECT_EQ(config.cpu.consensus, 0u);
  EXPECT_EQ(config.memory.mode, MemoryMode::kNone);
  EXPECT_EQ(config.memory.buffers, 4096u);
  EXPECT_EQ(config.limits.message_bytes_max, 32768u);
  EXPECT_EQ(config.limits.dead_after_ms, 500u);
  EXPECT_EQ(config.host.group, "ring");
  EXPECT_EQ(config.security.suite, AeadSuite::kChaCha20Poly1305);
  EXPECT_EQ(config.dataplane.kernels, "portable");
  EXPECT_EQ(config.local_node.region, "north");
  EXPECT_EQ(config.consensus.leader_zone, "az-2");
  EXPECT_EQ(config.consensus.quorum_zones, 2u);
  EXPECT_EQ(config.consensus.membership, MembershipMode::kAutomatic);
  EXPECT_EQ(config.discovery.detector, DetectorKind::kGossip);
  EXPECT_EQ(config.discovery.gossip.news_interval_ms, 60u);
  EXPECT_EQ(config.eal_extra, std::vector<std::string>{"--log-level=8"});
}

TEST(Config, TheSchemaNamesForEachKeyTheProgramsToRestart) {
  const std::set<std::string> allowed = {"", "ringroad-dataplane", "ringroad-control",
                                         "ringroad-dataplane and ringroad-control"};
  for_each_key(Json::parse(kConfigSchemaText), "", [&](const std::string& pointer, const Json&) {
    EXPECT_TRUE(allowed.contains(restart_for(pointer))) << pointer;
  });
  EXPECT_EQ(restart_for("/control/log/level"), "");
  EXPECT_EQ(restart_for("/cluster_nodes/3"), "");
  EXPECT_EQ(restart_for("/ports/0/mtu"), "ringroad-dataplane");
  EXPECT_EQ(restart_for("/host/socket"), "ringroad-dataplane and ringroad-control");
  EXPECT_EQ(restart_for("/host/group"), "ringroad-dataplane and ringroad-control");
  for (const char* pointer :
       {"/eal_extra", "/eal_extra/0", "/host/group", "/control/group", "/control/remote/listen",
        "/ports/0/kind", "/ports/0/interface", "/ports/0/device", "/ports/0/driver_arguments",
        "/ports/1/socket", "/ports/0/members", "/ports/0/members/1"}) {
    EXPECT_TRUE(is_owner_only(pointer)) << pointer;
  }
  EXPECT_FALSE(is_owner_only("/host/socket"));
}

TEST(Config, PrintsEachWordAsItWasRead) {
  int words = 0;
  for_each_key(Json::parse(kConfigSchemaText), "",
               [&](const std::string& pointer, const Json& schema) {
                 // Other kinds of port have other keys; what TLS is to be like is not kept.
                 if (pointer == "/ports/0/kind" || pointer.starts_with("/security")) return;
                 for (const Json& word : schema.value("enum", Json::array())) {
                   Json document = full();
                   if (pointer == "/consensus/mode") document.erase("consensus");
                   if (is_of_other_port(pointer)) {
                     document = small();
                     document["ports"][0] = {{"kind", "nic"}, {"device", "eth0"}};
                   }
                   document[Json::json_pointer(pointer)] = word;
                   const Json printed = Json::parse(print_config(config_of(document)));
                   EXPECT_EQ(printed[Json::json_pointer(pointer)], word) << pointer;
                   ++words;
                 }
               });
  EXPECT_GE(words, 40);
}

// Each default of the schema that print_config shows must be the program's.
void expect_defaults(const Json& schema, const Json& printed, const std::string& at,
                     int& compared) {
  if (schema.contains("default")) {
    EXPECT_EQ(printed, schema["default"]) << at;
    ++compared;
  }
  const Json properties = schema.value("properties", Json::object());
  for (const auto& [key, property] : properties.items()) {
    if (printed.contains(key)) expect_defaults(property, printed[key], at + "/" + key, compared);
  }
  if (printed.is_array() && !printed.empty()) {
    expect_defaults(schema["items"], printed[0], at + "/0", compared);
  }
}

TEST(Config, TheSchemaAndTheProgramHaveTheSameDefaults) {
  Json document = small();
  document.erase("cluster_nodes");
  document.erase("security");
  const Json schema = Json::parse(kConfigSchemaText);
  int compared = 0;
  expect_defaults(schema, Json::parse(print_config(config_of(document))), "", compared);
  EXPECT_GE(compared, 24);
}

TEST(ConfigFaults, FipsHasOneCipherAlone) {
  Json document = small();
  document["security"]["tls"] = {{"fips", true}};
  EXPECT_TRUE(config_of(document).security.fips);
  document["security"]["tls"]["suite"] = "chacha20-poly1305";
  EXPECT_EQ(error_of(document.dump()),
            R"(n.json: /security/tls/suite: "chacha20-poly1305" is no cipher of FIPS; expected )"
            R"("aes-256-gcm-random-nonce", or no /security/tls/fips)");
}

TEST(ConfigFaults, MlKemCannotBeRequiredWhileFramesMayBePlain) {
  Json document = small();
  document["security"]["tls"] = {{"post_quantum", "required"}};
  EXPECT_EQ(config_of(document).security.post_quantum, PostQuantum::kRequired);
  for (const Json& plain : {Json{{"enabled", false}}, Json{{"accept_plain", true}}}) {
    Json wrong = document;
    wrong["security"]["tls"].update(plain);
    EXPECT_NE(error_of(wrong.dump()).find("/security/tls/post_quantum: "), std::string::npos);
  }
}

struct Fault {
  const char* pointer;
  const char* value;
  const char* error;
};

void expect_faults(std::span<const Fault> faults, const Json& document) {
  for (const Fault& fault : faults) {
    EXPECT_EQ(error_with(document, fault.pointer, fault.value), fault.error);
  }
}

TEST(ConfigFaults, EachWrongValueIsNamedWithWhatWasExpected) {
  const Fault faults[] = {
      {"/ports/0/role", R"("salve")",
       R"(n.json: /ports/0/role: "salve" is not a memif role; did you mean "slave"? (one of: master, slave))"},
      {"/dataplane/kernels", R"("avx52")",
       R"(n.json: /dataplane/kernels: "avx52" is not a set of kernels; did you mean "avx2"? (one of: auto, portable, avx2-pclmul, avx2, avx512))"},
      {"/memory/mode", R"("infiniband")",
       R"(n.json: /memory/mode: "infiniband" is not a memory mode (one of: auto, huge, none))"},
      {"/ports/0/mtu", R"("9000")",
       R"(n.json: /ports/0/mtu: "9000" is not an MTU; did you mean 9000 without quotes? (an integer from 576 to 65000))"},
      {"/ports/0/mtu", "575",
       "n.json: /ports/0/mtu: 575 is not an MTU (an integer from 576 to 65000)"},
      {"/ports/0/mtu", "65001",
       "n.json: /ports/0/mtu: 65001 is not an MTU (an integer from 576 to 65000)"},
      {"/ports/0/mtu", "1500.5",
       "n.json: /ports/0/mtu: 1500.5 is not an MTU (an integer from 576 to 65000)"},
      {"/local_node/node_id", "0",
       "n.json: /local_node/node_id: 0 is not a node id (an integer from 1 to 64)"},
      {"/local_node/node_id", "65",
       "n.json: /local_node/node_id: 65 is not a node id (an integer from 1 to 64)"},
      {"/local_node/node_id", "18446744073709551615",
       "n.json: /local_node/node_id: 18446744073709551615 is not a node id (an integer from 1 to "
       "64)"},
      {"/local_node/bind_address", R"("10.0.1.256")",
       R"(n.json: /local_node/bind_address: "10.0.1.256" is not an IP address (like "10.0.1.1"))"},
      {"/local_node/name", R"("zo\u00eb\u00a0\u009b")",
       R"(n.json: /local_node/name: "zoë\u00a0\u009b" is not a name (like "node-1"); it has up to 63 of the characters A-Z a-z 0-9 . _ - and begins with a letter or digit)"},
      {"/ports/0/mac", R"("02-00-00-00-00-01")",
       R"(n.json: /ports/0/mac: "02-00-00-00-00-01" is not a MAC address (like "02:52:52:00:00:01"))"},
      {"/ports/0/mac", R"("01:00:00:00:00:01")",
       R"(n.json: /ports/0/mac: "01:00:00:00:00:01" names no single station; expected a unicast MAC address, like "02:52:52:00:00:01")"},
      {"/ports/0", R"({"kind": "nic", "device": "bond0", "members": ["eth0", "eth0"]})",
       "n.json: /ports/0/members/1: is listed twice; expected each card once"},
      {"/ports/0", R"({"kind": "nic", "device": "bond0", "members": ["net_vhost0"]})",
       "n.json: /ports/0/members/0: is a virtual device; expected a PCI card"},
      {"/ports/0", R"({"kind": "nic", "device": "net_bond", "members": ["eth0"]})",
       R"(n.json: /ports/0/device: names a virtual device; expected a name like "bond0")"},
      {"/ports/0/sockte", R"("@x")",
       R"(n.json: /ports/0/sockte: unknown key; did you mean "socket"? (known here: address, autonegotiation, buffer_bytes, device, driver_arguments, dscp, fec, gateway, gateway6, id, interface, kind, mac, members, mtu, pause_frames, prefix_length, prefix_length6, read_file, ring_slots, role, socket, speed_mbps, udp_checksum, vlan, write_file))"},
      {"/nothing~1like~0it", "1",
       "n.json: /nothing~1like~0it: unknown key (known here: balance, cluster, cluster_nodes, "
       "consensus, "
       "control, "
       "cpu, dataplane, discovery, eal_extra, gateway, host, limits, local_node, memory, "
       "metrics, ports, rights, "
       "security)"},
      {"/security/tls/enabled", "1", "n.json: /security/tls/enabled: 1 is not true or false"},
      {"/security/tls/cipher_suites", R"(["TLS_AES_256_GCM_SHA385"])",
       R"(n.json: /security/tls/cipher_suites/0: "TLS_AES_256_GCM_SHA385" is not a TLS 1.3 cipher suite; did you mean "TLS_AES_256_GCM_SHA384"? (one of: TLS_AES_256_GCM_SHA384, TLS_CHACHA20_POLY1305_SHA256, TLS_AES_128_GCM_SHA256))"},
      {"/ports", "[]", "n.json: /ports: has 0 items; expected at least 1"},
      {"/ports", R"([{"kind": "null"}, {"kind": "null"}])",
       "n.json: /ports/1/address: missing: a second port needs its own"},
      {"/ports", R"([{"kind": "null"}, {"kind": "null", "address": "10.0.1.1"}])",
       "n.json: /ports/1/address: is /local_node/bind_address; expected another address"},
      {"/ports/1", R"({"kind": "null", "address": "10.0.1.9", "mac": "00:00:00:00:00:00"})",
       R"(n.json: /ports/1/mac: "00:00:00:00:00:00" names no single station; expected a unicast MAC address, like "02:52:52:00:00:01")"},
      {"/ports/0/address", R"("10.0.1.9")",
       "n.json: /ports/0/address: is for a second port; the first has /local_node/bind_address"},
      {"/ports", R"({"kind": "null"})",
       R"(n.json: /ports: {"kind":"null"} is not the ports (an array))"},
      {"/cpu", R"({"idle": "Poll"})",
       R"(n.json: /cpu/idle: "Poll" is not an idle policy; did you mean "poll"? (one of: adaptive, poll))"},
      {"/memory", R"({"mode": ["huge"]})",
       R"(n.json: /memory/mode: ["huge"] is not a memory mode; did you mean "huge" without brackets? (one of: auto, huge, none))"},
      {"/eal_extra", R"(["-l", 3])",
       R"(n.json: /eal_extra/1: 3 is not an EAL argument; did you mean "3" in quotes? (a string of 1 to 256 bytes))"},
  };
  expect_faults(faults, small());
}

TEST(ConfigFaults, ValuesThatDoNotFitEachOtherAreNamed) {
  const Fault faults[] = {
      {"/cluster_nodes/0/node_id", "1",
       "n.json: /cluster_nodes/0/node_id: 1 stands at /local_node/node_id too; cluster_nodes lists "
       "the other nodes only"},
      {"/cluster_nodes/1", R"({"node_id": 2, "endpoints": [{"address": "10.0.1.3"}]})",
       "n.json: /cluster_nodes/1/node_id: 2 stands at /cluster_nodes/0/node_id too; each node has "
       "an id of its own"},
      {"/cluster_nodes/1", R"({"node_id": 3, "endpoints": [{"address": "10.0.1.2"}]})",
       R"(n.json: /cluster_nodes/1/endpoints/0/address: "10.0.1.2" stands at /cluster_nodes/0/endpoints/0/address too; each node has an address of its own)"},
      {"/cluster_nodes/0/name", R"("node-1")",
       R"(n.json: /cluster_nodes/0/name: "node-1" is the name of /local_node too)"},
      {"/cluster_nodes/0/endpoints/0/address", R"("10.0.2.2")",
       R"(n.json: /cluster_nodes/0/endpoints/0/address: "10.0.2.2" is not in this node's network 10.0.1.0/24; set /ports/0/gateway, or a shorter /ports/0/prefix_length)"},
      {"/cluster_nodes/0/endpoints/0/address", R"("10.0.1.255")",
       R"(n.json: /cluster_nodes/0/endpoints/0/address: "10.0.1.255" is the network's broadcast address (the network is 10.0.1.0/24); expected the address of one host)"},
      {"/local_node/bind_address", R"("0.0.0.0")",
       "n.json: /local_node/bind_address: \"0.0.0.0\" names no host (the network is 0.0.0.0/24); "
       "expected the address of one host\n"
       "n.json: /cluster_nodes/0/endpoints/0/address: \"10.0.1.2\" is not in this node's network "
       "0.0.0.0/24; set /ports/0/gateway, or a shorter /ports/0/prefix_length"},
      {"/ports/0/gateway", R"("10.0.1.1")",
       R"(n.json: /ports/0/gateway: "10.0.1.1" is this node's own bind_address)"},
      {"/ports/0/ring_slots", "1000",
       "n.json: /ports/0/ring_slots: 1000 is not a power of two; did you mean 1024?"},
      {"/ports/0", R"({"kind": "nic", "device": "eth0", "ring_slots": 64})",
       "n.json: /ports/0/ring_slots: 64 is too few for a card; expected at least 256"},
      {"/ports/0", R"({"kind": "nic", "device": "eth0", "autonegotiation": false})",
       "n.json: /ports/0/speed_mbps: missing: a link without autonegotiation needs it"},
      {"/ports/0/buffer_bytes", "100",
       "n.json: /ports/0/buffer_bytes: 100 is too small for a packet's parts; expected 0 (what the "
       "MTU needs) or at least 512"},
      {"/ports/0/interface", R"("eth0")",
       R"(n.json: /ports/0/interface: "eth0" has no meaning for a port of kind "memif" (only for "tap", "af_packet" and "af_xdp"))"},
      {"/ports/0", R"({"kind": "memif"})",
       R"(n.json: /ports/0/socket: missing: a port of kind "memif" needs it)"},
      {"/ports/0", R"({"kind": "tap"})",
       R"(n.json: /ports/0/interface: missing: a port of kind "tap" needs it)"},
      {"/limits", R"({"queue_messages": 2500})",
       "n.json: /limits/queue_messages: 2500 is not a power of two; did you mean 2048?"},
      {"/limits", R"({"window_bytes": 65535})",
       "n.json: /limits/window_bytes: 65535 is less than /limits/message_bytes_max (65536); a "
       "window holds at least one message"},
      {"/limits", R"({"held_frames": 16, "message_bytes_max": 262144})",
       "n.json: /limits/held_frames: 16 frames leave 0 to each of the 8 priorities, but a message "
       "of /limits/message_bytes_max (262144) takes 30 at /ports/0/mtu 9000; expected at least "
       "270, or a /limits/message_bytes_max of at most 8920"},
      {"/limits", R"({"held_frames": 512, "message_bytes_max": 65536})", "no error"},
      {"/limits", R"({"held_frames": 72})", "no error"},
      {"/limits", R"({"held_frames": 71})",
       "n.json: /limits/held_frames: 71 frames leave 7 to each of the 8 priorities, but a message "
       "of /limits/message_bytes_max (65536) takes 8 at /ports/0/mtu 9000; expected at least 72, "
       "or a /limits/message_bytes_max of at most 61880"},
      {"/ports/0", R"({"kind": "null", "mtu": 1500})", "no error"},
      {"/ports/0", R"({"kind": "tap", "interface": "t0", "mtu": 1280})", "no error"},
      {"/ports/0", R"({"kind": "null", "mtu": 65000})", "no error"},
      {"/ports/0", R"({"kind": "null", "mtu": 576})",
       "n.json: /limits/held_frames: 512 frames leave 56 to each of the 8 priorities, but a "
       "message "
       "of /limits/message_bytes_max (65536) takes 158 at /ports/0/mtu 576; expected at least "
       "1422, "
       "or a /limits/message_bytes_max of at most 23296"},
      {"/limits",
       R"({"message_bytes_max": 16777216, "window_bytes": 16777216,
           "application_arena_bytes": 33554432})",
       "n.json: /limits/held_frames: 512 frames leave 56 to each of the 8 priorities, but a "
       "message "
       "of /limits/message_bytes_max (16777216) takes 1898 at /ports/0/mtu 9000; expected at least "
       "17082, or a /limits/message_bytes_max of at most 495040"},
      {"/limits", R"({"application_arena_bytes": 65536})",
       "n.json: /limits/application_arena_bytes: 65536 at 50 % a peer cannot hold a message of "
       "/limits/message_bytes_max (65536)"},
  };
  expect_faults(faults, small());
}

// Two nodes that speak IPv6 alone.
Json small_ipv6() {
  Json document = small();
  document["local_node"]["bind_address"] = "fd00::1";
  document["cluster_nodes"][0]["endpoints"][0]["address"] = "FD00:0::2";
  return document;
}

TEST(Config, TakesIpv6AddressesForIpv4Ones) {
  const NodeConfig config = config_of(small_ipv6());
  EXPECT_EQ(config.ports[0].prefix_length, 64);
  EXPECT_TRUE(config.ipv6().has_address());
  EXPECT_FALSE(config.ipv4().has_address());
  const Json printed = Json::parse(print_config(config));
  EXPECT_EQ(printed["cluster_nodes"][0]["endpoints"][0]["address"], "fd00::2");
  EXPECT_EQ(print_config(config_of(Json::parse(print_started_config(config)))),
            print_config(config));
}

TEST(ConfigFaults, AddressesOfIpv6AndOfBothFamiliesFitEachOther) {
  const Fault faults[] = {
      {"/cluster_nodes/0/endpoints/0/address", R"("fe80::2")", "no error"},
      {"/cluster_nodes/0/endpoints/0/address", R"("fd00:0:0:1::2")",
       R"(n.json: /cluster_nodes/0/endpoints/0/address: "fd00:0:0:1::2" is not in this node's network fd00::/64; set /ports/0/gateway, or a shorter /ports/0/prefix_length)"},
      {"/cluster_nodes/0/endpoints/0/address", R"("ff02::1")",
       R"(n.json: /cluster_nodes/0/endpoints/0/address: "ff02::1" is a multicast address (the network is fd00::/64); expected the address of one host)"},
      {"/cluster_nodes/0/endpoints/0/address", R"("10.0.1.2")",
       R"(n.json: /cluster_nodes/0/endpoints/0/address: "10.0.1.2" is an IPv4 address, and this node has none; set /local_node/bind_address to one, and bind_address6 to its IPv6 address)"},
      {"/local_node/bind_address6", R"("fd00::3")",
       R"(n.json: /local_node/bind_address6: "fd00::3" stands beside the bind_address "fd00::1"; expected an IPv6 address here, and an IPv4 address there)"},
      {"/ports/0/gateway", R"("fe80::1")", "no error"},
      {"/ports/0/gateway", R"("fd00:0:0:1::1")", "no error"},
      {"/ports/0/gateway", R"("10.0.1.9")",
       R"(n.json: /ports/0/gateway: "10.0.1.9" is an IPv4 address, /local_node/bind_address of IPv6; expected one of the same family)"},
      {"/ports/0/gateway6", R"("fe80::1")",
       R"(n.json: /ports/0/gateway6: "fe80::1" has no meaning without /local_node/bind_address6)"},
  };
  expect_faults(faults, small_ipv6());
  const Fault faults_of_ipv4[] = {
      {"/cluster_nodes/0/endpoints/0/address", R"("fd00::2")",
       R"(n.json: /cluster_nodes/0/endpoints/0/address: "fd00::2" is an IPv6 address, and this node has none; set /local_node/bind_address6)"},
      {"/ports/0/gateway", R"("10.0.2.1")", "no error"},
      {"/local_node/bind_address6", R"("fd00::1")", "no error"},
      {"/local_node/bind_address6", R"("10.0.1.9")",
       R"(n.json: /local_node/bind_address6: "10.0.1.9" stands beside the bind_address "10.0.1.1"; expected an IPv6 address here, and an IPv4 address there)"},
      {"/ports/0/prefix_length", "33",
       "n.json: /ports/0/prefix_length: 33 is too long for the IPv4 address "
       "/local_node/bind_address; expected 1 to 32\n"
       "n.json: /cluster_nodes/0/endpoints/0/address: \"10.0.1.2\" is not in this node's network "
       "10.0.1.1/33; set /ports/0/gateway, or a shorter /ports/0/prefix_length"},
  };
  expect_faults(faults_of_ipv4, small());
  Json narrow = small_ipv6();
  narrow["ports"][0]["mtu"] = 1'279;
  narrow["limits"] = {{"message_bytes_max", 32'768}};
  EXPECT_EQ(error_of(narrow.dump()),
            "n.json: /ports/0/mtu: 1279 is too small for IPv6; expected 1280 or more");
}

// The local node is in az-1, its peer in az-2.
TEST(ConfigFaults, ZonesOfConsensusAreThoseOfNodes) {
  Json document = small();
  document["local_node"]["zone"] = "az-1";
  document["cluster_nodes"][0]["zone"] = "az-2";
  document["consensus"] = {{"leader_zone", "az-2"}, {"quorum_zones", 2}};
  EXPECT_EQ(error_of(document.dump()), "no error");
  EXPECT_EQ(error_with(document, "/consensus/quorum_zones", "3"),
            "n.json: /consensus/quorum_zones: 3 zones are asked for, and the nodes are in 2 (az-1, "
            "az-2); expected at most 2, or nodes in further zones (/cluster_nodes/N/zone)");
  EXPECT_EQ(error_with(document, "/consensus/leader_zone", "\"az-9\""),
            "n.json: /consensus/leader_zone: \"az-9\" is no node's zone; expected one of az-1, "
            "az-2");
  document["discovery"] = {{"answer", true}};
  EXPECT_EQ(error_with(document, "/consensus/leader_zone", "\"az-9\""), "no error")
      << "a node there may be discovered";
}

TEST(ConfigFaults, TheByzantineModeRefusesWhatTakesOneLeader) {
  Json document = small();
  document["local_node"]["zone"] = "az-1";
  document["cluster_nodes"][0]["zone"] = "az-2";
  document["consensus"] = {{"mode", "byzantine"}};
  EXPECT_EQ(config_of(document).consensus.mode, ConsensusMode::kByzantine);
  EXPECT_EQ(error_with(document, "/consensus/membership", "\"automatic\""),
            "n.json: /consensus/membership: \"automatic\" does not go with /consensus/mode "
            "\"byzantine\"; expected \"manual\"");
  for (const auto& [pointer, value] :
       {std::pair("/consensus/leader_zone", "\"az-2\""), std::pair("/consensus/quorum_zones", "2"),
        std::pair("/limits/message_bytes_max", "4096")}) {
    const std::string error = error_with(document, pointer, value);
    EXPECT_TRUE(error.starts_with(std::string("n.json: ") + pointer)) << error;
  }
}

TEST(ConfigFaults, ConsensusWantsMessagesOfSomeLength) {
  Json document = small();
  document["limits"] = {{"message_bytes_max", 2'048}};
  EXPECT_EQ(error_of(document.dump()), "no error");
  document["consensus"] = {{"directory", "/tmp/log"}};
  EXPECT_EQ(error_of(document.dump()),
            "n.json: /limits/message_bytes_max: 2048 is too little for consensus "
            "(/consensus/directory); expected at least 4096");
}

// At a small MTU no held_frames that may be written is enough, so that is not what is asked for.
TEST(ConfigFaults, AMessageThatNoNumberOfHeldFramesHoldsIsNamedAsTooLarge) {
  Json document = small();
  document["ports"][0] = {{"kind", "null"}, {"mtu", 1500}};
  document["limits"] = {{"message_bytes_max", 16'777'216},
                        {"window_bytes", 16'777'216},
                        {"held_frames", 65'536},
                        {"application_arena_bytes", 33'554'432}};
  EXPECT_EQ(error_of(document.dump()),
            "n.json: /limits/held_frames: 65536 frames leave 7281 to each of the 8 priorities, but "
            "a message of /limits/message_bytes_max (16777216) takes 12558 at /ports/0/mtu 1500; "
            "expected a larger /ports/0/mtu, or a /limits/message_bytes_max of at most 9727416");
  document["limits"]["message_bytes_max"] = 9'727'416;
  EXPECT_EQ(error_of(document.dump()), "no error");
}

TEST(ConfigFaults, MissingKeysAreNamedByTheirWholePointer) {
  EXPECT_EQ(error_without(small(), "/local_node"),
            "n.json: /local_node/node_id: missing: expected a node id (an integer from 1 to 64)\n"
            "n.json: /local_node/bind_address: missing: expected an IP address (like "
            "\"10.0.1.1\")");
}

TEST(ConfigDefaults, ThePortIsUdp) {
  const auto config = parse_config(R"({
    "local_node": {"node_id": 1, "name": "node-1", "bind_address": "10.0.1.1", "bind_port": 8801},
    "cluster_nodes": [{"node_id": 2, "endpoints": [{"address": "10.0.1.2", "port": 8802}]}]})",
                                   "n.json");
  ASSERT_TRUE(config.ok()) << config.status();
  ASSERT_EQ(config->ports.size(), 1U);
  EXPECT_EQ(config->ports[0].kind, PortKind::kUdp);
  EXPECT_EQ(config->ports[0].mtu, 1500U);
}

TEST(ConfigFaults, SeveralAreToldTogetherAndAFloodIsCut) {
  Json document = small();
  document["ports"][0]["mtu"] = 1;
  document["limitz"] = 1;
  document["local_node"]["node_id"] = "one";
  const std::string error = error_of(document.dump());
  EXPECT_NE(error.find("/ports/0/mtu"), error.npos);
  EXPECT_NE(error.find("did you mean \"limits\"?"), error.npos);
  EXPECT_NE(error.find("/local_node/node_id"), error.npos);

  for (int i = 0; i < 100; ++i) document["key" + std::to_string(i)] = i;
  const std::string flood = error_of(document.dump());
  EXPECT_EQ(std::ranges::count(flood, '\n'), 20);
  EXPECT_NE(flood.find("n.json: and 83 more faults"), flood.npos) << flood;
}

}  // namespace
}  // namespace ringroad

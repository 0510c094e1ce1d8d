// Configurations as text: how they are printed, and files or text that are none. config_test.cc has
// the meaning of each key.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <set>

#include "dataplane/config/strict_json.h"
#include "tests/sim/operator_new.h"
#include "tests/temporary_directory.h"
#include "tests/unit/config/sample_configs.h"

namespace ringroad {
namespace {

TEST(Config, ASecondPortAndEndpointArePrintedAsTheyWereRead) {
  Json document = small();
  document["ports"].push_back({{"kind", "memif"}, {"socket", "@other"}, {"address", "10.0.9.1"}});
  document["cluster_nodes"][0]["endpoints"].push_back({{"address", "10.0.9.2"}, {"port", 8802}});
  const NodeConfig config = config_of(document);
  EXPECT_EQ(to_string(*config.cluster_nodes[0].second_address), "10.0.9.2");
  EXPECT_EQ(config.cluster_nodes[0].second_port, 8802);
  const Json printed = Json::parse(print_config(config));
  EXPECT_EQ(printed["ports"][1]["address"], "10.0.9.1");
  EXPECT_EQ(printed["cluster_nodes"][0]["endpoints"][1],
            document["cluster_nodes"][0]["endpoints"][1]);
  document["cpu"]["io_lcores"] = 2;
  EXPECT_EQ(error_of(document.dump()), "no error") << "each of them may use both ports";
}

TEST(Config, TheNumberOfIoLcoresMayStandInThreePlaces) {
  const auto lcores = [](const char* keys) {
    Json document = small();
    document.merge_patch(Json::parse(keys));
    const auto config = parse_config(document.dump(), "n.json");
    return config.ok() ? std::to_string(config->cpu.io_lcores) + " lcores, " +
                             std::to_string(config->lanes()) + " lanes"
                       : std::string(config.status().message());
  };
  EXPECT_EQ(lcores("{}"), "1 lcores, 1 lanes");
  EXPECT_EQ(lcores(R"({"cpu": {"io_lcores": 3}})"), "3 lcores, 3 lanes");
  EXPECT_EQ(lcores(R"({"dataplane": {"io_lcores": 4}})"), "4 lcores, 4 lanes");
  EXPECT_EQ(lcores(R"({"cpu": {"io": [1, 2]}})"), "2 lcores, 2 lanes");
  EXPECT_EQ(lcores(R"({"dataplane": {"io_lcores": 4}, "limits": {"lanes_max": 9}})"),
            "4 lcores, 4 lanes");
  EXPECT_EQ(lcores(R"({"dataplane": {"io_lcores": 4}, "limits": {"lanes_max": 2}})"),
            "4 lcores, 2 lanes");
  EXPECT_EQ(lcores(R"({"dataplane": {"io_lcores": 4}, "cpu": {"io_lcores": 3}})"),
            "n.json: /dataplane/io_lcores: 4 contradicts /cpu/io_lcores or /cpu/io, which say 3; "
            "expected one of them alone");
}

TEST(Config, IoAndConsensusHaveTheirOwnIdlePolicies) {
  const auto idle = [](const char* cpu) {
    Json document = small();
    document["cpu"] = Json::parse(cpu);
    const CpuConfig config = config_of(document).cpu;
    const auto word = [](IdlePolicy policy) {
      return policy == IdlePolicy::kPoll ? "poll" : "adaptive";
    };
    return std::string("io ") + word(config.idle_of_io()) + ", consensus " +
           word(config.idle_of_consensus());
  };
  EXPECT_EQ(idle("{}"), "io adaptive, consensus adaptive");
  EXPECT_EQ(idle(R"({"idle": "poll"})"), "io poll, consensus adaptive")
      << "consensus has no CPU of its own";
  EXPECT_EQ(idle(R"({"idle": "poll", "consensus": 1})"), "io poll, consensus poll");
  EXPECT_EQ(idle(R"({"idle": "poll", "consensus": 1, "consensus_idle": "adaptive"})"),
            "io poll, consensus adaptive");
  EXPECT_EQ(idle(R"({"idle": "poll", "io_idle": "adaptive", "consensus_idle": "poll"})"),
            "io adaptive, consensus poll");
  EXPECT_EQ(idle(R"({"io_idle": "poll"})"), "io poll, consensus adaptive");
}

// The file's own text, so that a key that print_config forgets shows up as a difference.
TEST(Config, PrintsEveryKeyAndReadsItBackUnchanged) {
  const std::string printed = print_config(config_of(full()));
  EXPECT_EQ(print_config(config_of(Json::parse(printed))), printed);

  Json expected = full();
  expected.erase("$schema");
  expected["security"]["tls"].erase("protocol_version");
  expected["security"]["tls"].erase("cipher_suites");
  std::swap(expected["cluster_nodes"][0], expected["cluster_nodes"][1]);
  expected["cluster_nodes"][0]["name"] = "node-3";
  expected["cluster_nodes"][0]["zone"] = "";
  expected["cluster_nodes"][0]["endpoints"][0]["port"] = 8801;
  expected["ports"][0]["mac"] = "02:00:00:aa:00:01";
  EXPECT_EQ(Json::parse(printed), expected);
}

TEST(Config, IsPrintedAsStartedWithoutItsDefaults) {
  const Json printed = Json::parse(print_started_config(config_of(small())));
  std::set<std::string> sections;
  for (const auto& [key, value] : printed.items()) sections.insert(key);
  EXPECT_EQ(sections, (std::set<std::string>{"cluster_nodes", "control", "host", "local_node",
                                             "ports", "security"}));
  EXPECT_EQ(printed["control"], Json({{"socket", default_control_socket(NodeId{1})}}));

  for (const Json& document : {small(), full()}) {
    const NodeConfig started = config_of(document);
    EXPECT_EQ(print_config(config_of(Json::parse(print_started_config(started)))),
              print_config(started));
  }
}

TEST(Config, EveryKindOfPortIsPrintedSoThatItReadsBack) {
  for (const char* port :
       {R"({"kind": "tap", "interface": "tap0"})", R"({"kind": "af_packet", "interface": "veth1"})",
        R"({"kind": "null"})", R"({"kind": "ring"})", R"({"kind": "memif", "socket": "@x"})",
        R"({"kind": "af_xdp", "interface": "veth1"})", R"({"kind": "pcap", "read_file": "/x"})",
        R"({"kind": "nic", "device": "0000:3b:00.0", "driver_arguments": "a=1,b=[2,3]"})"}) {
    Json document = small();
    document["ports"][0] = Json::parse(port);
    const Json printed = Json::parse(print_config(config_of(document)));
    EXPECT_EQ(Json::parse(print_config(config_of(printed))), printed);
    for (const auto& [key, value] : document["ports"][0].items()) {
      EXPECT_EQ(printed["ports"][0][key], value);
    }
  }
}

TEST(ConfigFaults, WhatIsNotJsonIsToldByLineAndColumn) {
  EXPECT_EQ(error_of("{\n  \"cpu\": {},\n  \"memory\" {}\n}").find("n.json:3:12: not JSON: "), 0u)
      << error_of("{\n  \"cpu\": {},\n  \"memory\" {}\n}");
  for (const char* text : {"", " ", "{", "[1,]", "{} {}", "{'a': 1}", "{\"a\": 01}",
                           "{\"a\": 1e999}", "// note\n{}", "nul"}) {
    EXPECT_EQ(error_of(text).find("n.json:1:"), 0u) << text << ": " << error_of(text);
  }
  EXPECT_EQ(error_of("{\"a\": \"\xc3\"}"), "n.json: not UTF-8; fix: save it as UTF-8");
  EXPECT_EQ(error_of("[]"), "n.json: /: [] is not a configuration (an object)");
  EXPECT_EQ(error_of("null"), "n.json: /: null is not a configuration (an object)");
}

TEST(ConfigFaults, FilesOfOtherEditorsAreReadOrCalledByTheirName) {
  std::string text = small().dump(1);
  for (std::size_t at = 0; (at = text.find('\n', at)) != std::string::npos; at += 2) {
    text.insert(at, "\r");
  }
  EXPECT_TRUE(parse_config("\xef\xbb\xbf" + text, "n.json").ok());
  std::string wide;
  for (const char c : text) wide += {c, '\0'};
  for (const std::string& encoded : {wide, "\xff\xfe" + wide, "\xfe\xff" + ('\0' + wide)}) {
    EXPECT_EQ(error_of(encoded), "n.json: not UTF-8; fix: save it as UTF-8");
  }
  const std::string said = ": not JSON: a comment, and JSON has none; fix: take it out";
  EXPECT_EQ(error_of("{\n  // the first\n}"), "n.json:2:3" + said);
  EXPECT_EQ(error_of("{\"a\": 1 /* one */}"), "n.json:1:9" + said);
  EXPECT_EQ(error_of("\xef\xbb\xbf# all\r\n{}"), "n.json:1:4" + said);
  EXPECT_EQ(error_of("{\"a\": 1 / 2}").find("a comment"), std::string::npos);
}

TEST(ConfigFaults, RepeatedKeysAreFoundAtAnyDepth) {
  EXPECT_EQ(error_of(R"({"cpu": {}, "cpu": {}})"), "n.json: /cpu: this key stands here twice");
  EXPECT_EQ(error_of(R"({"ports": [{}, {"kind": "null", "mtu": 1500, "kind": "ring"}]})"),
            "n.json: /ports/1/kind: this key stands here twice");
}

TEST(ConfigFaults, SizeAndDepthAreBounded) {
  EXPECT_EQ(error_of(std::string(kConfigBytesMax + 1, ' ')),
            "n.json: 1048577 bytes; a configuration has at most 1048576");
  const std::string deep(kConfigDepthMax + 1, '[');
  EXPECT_NE(error_of(deep).find("nested more than 32 deep"), std::string::npos) << error_of(deep);
  EXPECT_NE(error_of(std::string(100'000, '[')).find("nested more than 32 deep"),
            std::string::npos);
  // A text as long as the file may be, where the schema has a regular expression for it.
  Json document = small();
  document["local_node"]["name"] = std::string(900'000, 'a');
  EXPECT_LT(error_of(document.dump()).size(), 300u);
}

std::size_t bytes_made = 0;

// JSON of 64 KB: `item(0)`, `item(1)` and so on between two other texts.
std::string filled(const std::string& front, const std::function<std::string(int)>& item,
                   const std::string& back) {
  std::string text = front + item(0);
  for (int i = 1; text.size() < 64 * 1024; ++i) text += "," + item(i);
  return text + back;
}

// Memory that is asked for stands for the work: each text that a fault needs is made there.
TEST(ConfigFaults, AreFoundWithAnEffortThatGrowsWithTheSizeOnly) {
  const std::string long_key = "{\"" + std::string(32 * 1024, 'k') + "\": ";
  const auto empty_list = [](int) { return "[]"; };
  const auto same_key = [](int) { return R"("a":1)"; };
  const auto new_key = [](int i) { return "\"node_" + std::to_string(i) + "\":1"; };
  sim::on_operator_new([](std::size_t bytes) { bytes_made += bytes; });
  for (const std::string& text : {
           filled(long_key + "[", empty_list, "]}"),
           filled(long_key + "{", same_key, "}}"),
           filled("{", new_key, "}"),
           filled(R"({"limits": {)", new_key, "}}"),
           filled(R"({"cluster_nodes": [)", empty_list, "]}"),
           long_key + "\x01",
       }) {
    bytes_made = 0;
    const std::string error = error_of(text);
    EXPECT_LT(bytes_made / text.size(), 100u) << error;
    EXPECT_LT(error.size(), 20'000u) << "long keys are cut, and most faults only counted";
    EXPECT_NE(error, "no error");
  }
  sim::on_operator_new(nullptr);
}

TEST(Config, ReadsAFileAndNamesOneThatIsNotThere) {
  const TemporaryDirectory directory;
  const std::string path = directory / "node1.json";
  std::ofstream(path) << small();
  EXPECT_TRUE(read_config(path).ok());
  std::filesystem::remove(path);
  EXPECT_EQ(read_config(path).status().message(),
            path + ": cannot be opened: No such file or directory");
  EXPECT_FALSE(read_config(directory.path()).ok()) << "a directory is no configuration";
}

TEST(Config, KeepsItsSocketsWhereTheEnvironmentSays) {
  ASSERT_EQ(setenv("RINGROAD_RUNTIME_DIR", "/tmp/somewhere", 1), 0);
  EXPECT_EQ(runtime_directory(), "/tmp/somewhere");
  EXPECT_EQ(default_host_socket(NodeId{3}), "/tmp/somewhere/node-3.sock");
  ASSERT_EQ(setenv("RINGROAD_RUNTIME_DIR", "relative", 1), 0);
  EXPECT_NE(runtime_directory(), "relative");
  ASSERT_EQ(unsetenv("RINGROAD_RUNTIME_DIR"), 0);
  EXPECT_EQ(runtime_directory().front(), '/');
}

TEST(CardSettings, ArePrintedOnlyIfSetSoThatAnEarlierControlProcessReadsThem) {
  const Json settings = {{"ring_slots", 4096},       {"speed_mbps", 25000},
                         {"autonegotiation", false}, {"fec", "rs"},
                         {"pause_frames", true},     {"members", Json::array({"eth0", "eth1"})}};
  Json document = small();
  document["ports"][0] = {{"kind", "nic"}, {"device", "eth0"}};
  const Json unset = Json::parse(print_started_config(config_of(document)))["ports"][0];
  document["ports"][0].update(settings);
  const Json set = Json::parse(print_started_config(config_of(document)))["ports"][0];
  for (const auto& [key, value] : settings.items()) {
    EXPECT_EQ(unset.contains(key), key == "ring_slots") << key;
    EXPECT_EQ(set.at(key), value) << key;
  }
}

}  // namespace
}  // namespace ringroad

// How a node finds others, and the timers of gossip, by its configuration.
#include <gtest/gtest.h>

#include "dataplane/config/check.h"
#include "dataplane/config/config.h"
#include "tests/unit/config/sample_configs.h"

namespace ringroad {
namespace {

// Configurations with peers go on as before, and plain clusters find nobody unasked.
TEST(Config, OnlyAnEncryptedNodeThatListsNobodyLooksForOthersByItself) {
  Json document = small();
  const auto looks = [&] { return config_of(document).discovery.is_on(); };
  document.erase("security");
  EXPECT_FALSE(looks()) << "it lists peers";
  document["cluster_nodes"] = Json::array();
  EXPECT_FALSE(looks()) << "it says that there are none";
  document.erase("cluster_nodes");
  EXPECT_TRUE(looks());
  EXPECT_TRUE(config_of(document).discovery.multicast);
  document["discovery"] = {{"multicast", false}};
  EXPECT_FALSE(looks());
  document.erase("discovery");
  document["security"]["tls"]["enabled"] = false;
  EXPECT_FALSE(looks());
  document["discovery"]["addresses"] = Json::array({"10.0.1.2"});
  EXPECT_TRUE(looks());
}

TEST(ConfigFaults, AddressesToAskAreThoseOfHosts) {
  Json document = small();
  document["discovery"]["addresses"] = Json::array({"10.0.1.2", "10.0.1.255"});
  EXPECT_EQ(error_of(document.dump()),
            R"(n.json: /discovery/addresses/1: "10.0.1.255" is the network's broadcast address )"
            "(the network is 10.0.1.0/24); expected the address of one host");
  const NodeConfig config = config_of(small());
  EXPECT_TRUE(can_reach(config, *parse_ip("10.0.1.9")));
  for (const char* address : {"10.0.2.9", "10.0.1.0", "224.0.0.1", "127.0.0.1", "fd00::2"}) {
    EXPECT_FALSE(can_reach(config, *parse_ip(address))) << address;
  }
}

TEST(Config, TimersOfGossipComeFromAProfileAndFromKeysOfTheirOwn) {
  Json document = small();
  document.erase("cluster_nodes");
  document.erase("security");
  document["discovery"]["gossip"] = {{"profile", "wide"}, {"ping_timeout_ms", 700}};
  const NodeConfig config = config_of(document);
  EXPECT_TRUE(config.discovery.multicast) << "timers are no way to find nodes";
  const GossipTimers timers = config.discovery.gossip.timers();
  EXPECT_EQ(timers.probe_interval, kWideTimers.probe_interval);
  EXPECT_EQ(timers.ping_timeout, milliseconds(700));
  document["discovery"]["gossip"] = {{"ping_timeout_ms", 300}, {"suspicion_max_ms", 999}};
  EXPECT_EQ(error_of(document.dump()),
            "n.json: /discovery/gossip/ping_timeout_ms: 300 is not less than probe_interval_ms "
            "(300); expected about half of it, so that a node is asked before it is suspected\n"
            "n.json: /discovery/gossip/suspicion_min_ms: 1000 is more than suspicion_max_ms (999); "
            "expected at most that");
}

TEST(Config, EachTimerOfGossipCanBeSetByItself) {
  const std::pair<const char*, Nanos GossipTimers::*> keys[] = {
      {"probe_interval_ms", &GossipTimers::probe_interval},
      {"ping_timeout_ms", &GossipTimers::ping_timeout},
      {"suspicion_min_ms", &GossipTimers::suspicion_min},
      {"suspicion_max_ms", &GossipTimers::suspicion_max},
  };
  for (const auto& [changed, changed_timer] : keys) {
    const Nanos wanted = kLanTimers.*changed_timer + milliseconds(1);
    Json document = small();
    document["discovery"]["gossip"] = {{changed, wanted.count / milliseconds(1).count}};
    const GossipTimers timers = config_of(document).discovery.gossip.timers();
    for (const auto& [key, timer] : keys) {
      EXPECT_EQ(timers.*timer, key == changed ? wanted : kLanTimers.*timer) << changed << key;
    }
  }
}

}  // namespace
}  // namespace ringroad

// The cases that need a distant, a mixed or a discovering cluster. tests/e2e/deploy/keys_test.py
// has the others.
#include "control/config/cluster_impact.h"

#include <gtest/gtest.h>

#include <functional>
#include <utility>

namespace ringroad::control {
namespace {

// Node 1 of three voters in three zones, with encrypted links to both others.
class ClusterImpactTest : public testing::Test {
 protected:
  ClusterImpactTest() {
    running_.local_node.node_id = NodeId{1};
    running_.local_node.zone = "a";
    running_.discovery.multicast = false;
    running_.consensus.directory = "/log";
    for (const std::uint16_t id : {std::uint16_t{2}, std::uint16_t{3}}) {
      PeerConfig& peer = running_.cluster_nodes.emplace_back();
      peer.node_id = NodeId{id};
      peer.address = Ipv4Address{id};
      peer.zone = id == 2 ? "b" : "c";
      facts_.links.push_back({.peer = NodeId{id}, .is_encrypted = true, .round_trip = {}});
    }
  }
  void discover_peers() {
    discovered_ = std::exchange(running_.cluster_nodes, {});
    running_.discovery.answer = true;
  }
  // The pointers of the faults, if `edit` changes the running configuration.
  std::string refused(const std::function<void(NodeConfig&)>& edit) {
    NodeConfig wanted = running_;
    edit(wanted);
    const auto with_peers = [this](const NodeConfig& config) {
      return ConfigWithPeers{config, config.discovery.is_on() ? discovered_ : config.cluster_nodes};
    };
    std::string pointers;
    for (const auto& fault : cluster_faults(with_peers(running_), with_peers(wanted), facts_)) {
      EXPECT_NE(fault.find("; fix: "), std::string::npos) << fault;
      pointers += fault.substr(0, fault.find(':'));
    }
    return pointers;
  }

  NodeConfig running_;
  std::vector<PeerConfig> discovered_;
  ClusterFacts facts_{.links = {}, .is_voter = true, .voters = 0b111, .quorum = 2};
};

TEST_F(ClusterImpactTest, AllowsEachStepFromPlainToEncryptedAndBackAndNoShortcut) {
  const auto set = [](bool encrypts, bool accepts_plain) {
    return [=](NodeConfig& config) {
      config.security.tls_enabled = encrypts;
      config.security.accept_plain = accepts_plain;
    };
  };
  EXPECT_EQ(refused(set(false, false)), "/security/tls/enabled");
  EXPECT_EQ(refused(set(true, true)), "");
  set(true, true)(running_);
  EXPECT_EQ(refused(set(false, false)), "");
  EXPECT_EQ(refused(set(true, false)), "");
  facts_.links[1].is_encrypted = false;
  EXPECT_EQ(refused(set(true, false)), "/security/tls/accept_plain");
  facts_.links[0].is_encrypted = false;
  set(false, false)(running_);
  EXPECT_EQ(refused(set(true, false)), "/security/tls/enabled");
  EXPECT_EQ(refused(set(true, true)), "");
}

TEST_F(ClusterImpactTest, RefusesNoChangeOfALinkThatIsDown) {
  const auto edit = [](NodeConfig& config) {
    config.security.suite = AeadSuite::kChaCha20Poly1305;
    config.local_node.bind_port = 9;
    config.cluster_nodes.clear();
  };
  EXPECT_EQ(refused(edit), "/security/tls/suite/local_node/bind_port/cluster_nodes");
  facts_.links.clear();
  EXPECT_EQ(refused(edit), "");
}

TEST_F(ClusterImpactTest, LetsAPeerGoWhileAQuorumIsLeft) {
  const auto drop_last = [](NodeConfig& config) { config.cluster_nodes.pop_back(); };
  EXPECT_EQ(refused(drop_last), "");
  facts_.links.erase(facts_.links.begin());
  EXPECT_EQ(refused(drop_last), "/cluster_nodes");
}

TEST_F(ClusterImpactTest, ANodeThatDiscoversItsPeersMayMoveButNotForgetThem) {
  discover_peers();
  EXPECT_EQ(refused([](NodeConfig& c) { c.local_node.bind_address = Ipv4Address{9}; }), "");
  EXPECT_EQ(refused([](NodeConfig& c) { c.discovery.answer = false; }), "/discovery");
  EXPECT_EQ(refused([](NodeConfig& c) { c.limits.nodes_max = 2; }), "/limits/nodes_max");
  EXPECT_EQ(refused([](NodeConfig& c) { c.limits.nodes_max = 3; }), "");
}

TEST_F(ClusterImpactTest, RefusesWhatAPeersSoftwareLacks) {
  const auto edit = [](NodeConfig& config) {
    config.security.post_quantum = PostQuantum::kRequired;
  };
  EXPECT_EQ(refused(edit), "");
  facts_.links[0].lacks_post_quantum = true;
  EXPECT_EQ(refused(edit), "/security/tls/post_quantum");
}

TEST_F(ClusterImpactTest, RefusesTimersBelowTwoRoundTrips) {
  const auto fast = [](NodeConfig& c) { c.consensus.failover = Failover::kFast; };
  EXPECT_EQ(refused(fast), "");
  facts_.links[0].round_trip = milliseconds(40);
  EXPECT_EQ(refused(fast), "/consensus/failover");
  EXPECT_EQ(refused([](NodeConfig& c) { c.consensus.election_timeout_ms = 79; }),
            "/consensus/election_timeout_ms");
  EXPECT_EQ(refused([](NodeConfig& c) { c.consensus.election_timeout_ms = 80; }), "");
  EXPECT_EQ(refused([](NodeConfig& c) { c.limits.dead_after_ms = 50; }), "/limits/dead_after_ms");
}

TEST_F(ClusterImpactTest, RefusesMoreZonesThanItReaches) {
  const auto three = [](NodeConfig& c) { c.consensus.quorum_zones = 3; };
  EXPECT_EQ(refused(three), "");
  facts_.links.pop_back();
  EXPECT_EQ(refused(three), "/consensus/quorum_zones");
  EXPECT_EQ(refused([](NodeConfig& c) { c.consensus.quorum_zones = 2; }), "");
}

}  // namespace
}  // namespace ringroad::control

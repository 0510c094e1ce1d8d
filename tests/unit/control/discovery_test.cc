// Nodes that look for each other, on a network made of a queue.
#include "control/discovery/discovery.h"

#include <gmock/gmock.h>

#include <deque>
#include <set>

#include "dataplane/base/check.h"
#include "dataplane/core/frame.h"
#include "dataplane/system/clock.h"
#include "spdlog/sinks/null_sink.h"
#include "tests/unit/control_tls/two_nodes.h"

namespace ringroad::control::test {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

IpAddress address_of(std::uint16_t host) { return Ipv4Address{0x0a00'0100u + host}; }

DiscoveryConfig by_multicast() { return {.multicast = true}; }
DiscoveryConfig by_address(std::uint16_t host) { return {.addresses = {address_of(host)}}; }

class DiscoveryTest : public TwoNodes {
 protected:
  struct Member {
    NodeConfig config;
    std::shared_ptr<const Credentials> credentials;
    std::unique_ptr<Discovery> discovery;
    int changes = 0;
    int received = 0;
    Nanos set_back;  // its wall clock
  };
  struct Datagram {
    IpAddress from, to;
    std::vector<std::byte> bytes;
  };

  // Node `id` at 10.0.1.`host`, which looks for others in that way.
  Member& add(std::uint16_t id, std::uint16_t host, const DiscoveryConfig& ways,
              std::shared_ptr<const Credentials> credentials = nullptr, bool with_file = false) {
    Member& member = *members_.emplace_back(std::make_unique<Member>());
    NodeConfig& config = member.config;
    config.cluster_name = kCluster;
    config.local_node = {.node_id = NodeId{id},
                         .name = "node-" + std::to_string(id),
                         .zone = {},
                         .bind_address = address_of(host),
                         .bind_address6 = std::nullopt};
    config.ports.resize(1);
    config.security.tls_enabled = credentials != nullptr;
    config.discovery = ways;
    member.credentials = std::move(credentials);
    start(member, with_file);
    return member;
  }

  void start(Member& member, bool with_file = false) {
    const IpAddress own = member.config.local_node.bind_address;
    Discovery::Surroundings around;
    around.send = [this, own](const IpAddress& to, std::uint16_t port,
                              std::span<const std::byte> bytes) {
      if (port != kDiscoveryPort) {
        EXPECT_EQ(port, kUdpPortDefault) << "in a frame";
        bytes = bytes.subspan(kFrameHeaderBytes);
      }
      EXPECT_LE(bytes.size(), kDatagramBytesMax);
      on_wire_.push_back({own, to, {bytes.begin(), bytes.end()}});
      return true;
    };
    around.receive = [](bool) {};
    around.wall_clock = [this, &member] { return now_ - member.set_back; };
    around.credentials = [&member] { return member.credentials; };
    around.on_change = [&member] { ++member.changes; };
    const std::string file = "found-" + std::to_string(member.config.local_node.node_id.value);
    if (with_file) around.files = {directory_ / "no/folder", directory_ / file};
    member.discovery = std::make_unique<Discovery>(loop_, log_, std::move(around));
    member.discovery->set_config(member.config);
  }

  void deliver() {
    for (; !on_wire_.empty(); on_wire_.pop_front()) {
      const Datagram datagram = on_wire_.front();
      for (const auto& member : members_) {
        const IpAddress own = member->config.local_node.bind_address;
        if (own == datagram.from || blocked_.contains(datagram.from)) continue;
        if (datagram.to != own && datagram.to != kDiscoveryGroup) continue;
        ++member->received;
        member->discovery->on_datagram(datagram.from, datagram.bytes, now_);
      }
    }
  }
  void pass(int seconds_passed) {
    for (int i = 0; i < seconds_passed; ++i) {
      now_ = now_ + seconds(1);
      for (const auto& member : members_) member->discovery->tick(now_, {});
      deliver();
    }
  }
  // A plain beacon in the name of node 2.
  std::vector<std::byte> beacon_of_two(std::uint64_t instance, const IpAddress& address) const {
    return encode(Beacon{.instance = instance,
                         .time_ms = static_cast<std::uint64_t>(now_.count / 1'000'000),
                         .address = address,
                         .port = 8801,
                         .node = kTwo,
                         .cluster = kCluster,
                         .name = "two",
                         .zone = {}});
  }
  void hear_two(Member& member, std::uint64_t instance, const IpAddress& address) {
    member.discovery->on_datagram(address, beacon_of_two(instance, address), now_);
  }
  static std::vector<int> peers_of(const Member& member) {
    std::vector<int> ids;
    for (const PeerConfig& peer : member.discovery->with_peers(member.config).cluster_nodes) {
      ids.push_back(peer.node_id.value);
    }
    return ids;
  }

  asio::io_context loop_{1};
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  std::deque<Datagram> on_wire_;
  std::set<IpAddress> blocked_;  // senders
  std::vector<std::unique_ptr<Member>> members_;
  Nanos now_ = monotonic_now();
};

TEST_F(DiscoveryTest, FiveNodesFindEachOtherByMulticastAlone) {
  for (std::uint16_t id = 1; id <= 5; ++id) add(id, id, by_multicast());
  pass(6);
  for (const auto& member : members_) EXPECT_EQ(peers_of(*member).size(), 4u);
  EXPECT_THAT(peers_of(*members_[2]), ElementsAre(1, 2, 4, 5));
  const DiscoveredPeer* const found = members_[0]->discovery->find(NodeId{5});
  ASSERT_NE(found, nullptr);
  EXPECT_EQ(found->beacon.name, "node-5");
  EXPECT_NE(found->means & kSeenByMulticast, 0);
}

TEST_F(DiscoveryTest, OneLivingAddressLeadsToAll) {
  add(1, 1, {.answer = true});
  for (std::uint16_t id = 2; id <= 5; ++id) {
    DiscoveryConfig ways = by_address(1);
    ways.addresses.push_back(address_of(99));  // nobody is there
    add(id, id, ways);
  }
  pass(12);
  for (const auto& member : members_) EXPECT_EQ(peers_of(*member).size(), 4u);
}

TEST_F(DiscoveryTest, BlamesANewAddressOnlyAfterItWasAsked) {
  Member& one = add(1, 1, by_address(99));
  pass(20);
  EXPECT_THAT(one.discovery->problems(now_), ElementsAre(HasSubstr("10.0.1.99")));
  one.config.discovery = by_address(98);
  one.discovery->set_config(one.config);
  EXPECT_THAT(one.discovery->problems(now_), IsEmpty());
  pass(60);
  EXPECT_THAT(one.discovery->problems(now_), ElementsAre(HasSubstr("10.0.1.98")));
}

TEST_F(DiscoveryTest, SaysThatNoListedAddressAnswers) {
  DiscoveryConfig ways = by_address(99);
  ways.addresses.push_back(address_of(1));  // its own
  const Member& one = add(1, 1, ways);
  pass(10);
  EXPECT_THAT(one.discovery->problems(now_), IsEmpty()) << "it may yet";
  pass(10);
  EXPECT_THAT(one.discovery->problems(now_),
              ElementsAre(HasSubstr("no node answers at 10.0.1.99; fix:")));
  add(2, 99, {.answer = true});
  pass(12);
  EXPECT_THAT(one.discovery->problems(now_), IsEmpty());
  EXPECT_THAT(peers_of(one), ElementsAre(2));

  const Member& first = add(3, 3, by_address(3));
  pass(20);
  EXPECT_THAT(first.discovery->problems(now_), IsEmpty()) << "it lists itself alone";
}

TEST_F(DiscoveryTest, WhatWasFoundOutlivesARestart) {
  Member& one = add(1, 1, by_multicast(), nullptr, true);
  Member& two = add(2, 2, by_multicast());
  pass(6);
  start(one, true);
  EXPECT_THAT(peers_of(one), ElementsAre(2));
  EXPECT_EQ(one.discovery->find(NodeId{2})->means, kSeenByMemory);
  pass(6);
  EXPECT_NE(one.discovery->find(NodeId{2})->means & kSeenByMulticast, 0);
  EXPECT_THAT(one.discovery->problems(now_), IsEmpty()) << "a restart is no second machine";
  EXPECT_THAT(two.discovery->problems(now_), IsEmpty());
}

TEST_F(DiscoveryTest, AnEncryptedClusterForgetsWhatAPlainOneFound) {
  Member& one = add(1, 1, by_multicast(), nullptr, true);
  add(2, 2, by_multicast());
  pass(6);
  one.config.security.tls_enabled = true;
  one.credentials = one_;
  start(one, true);
  EXPECT_THAT(peers_of(one), IsEmpty()) << "nobody proved to be node 2";
}

TEST_F(DiscoveryTest, BeginsWithAnotherAddressEachTime) {
  DiscoveryConfig ways;
  for (std::uint16_t host = 2; host <= 41; ++host) ways.addresses.push_back(address_of(host));
  const Member& one = add(1, 1, ways);
  std::set<IpAddress> first;
  for (int i = 0; i < 20; ++i) {
    now_ = now_ + seconds(1);
    one.discovery->tick(now_, {});
    if (!on_wire_.empty()) first.insert(on_wire_.front().to);
    on_wire_.clear();
  }
  EXPECT_GE(first.size(), 3u);
}

TEST_F(DiscoveryTest, ForgetsTheSilent) {
  Member& one = add(1, 1, by_multicast());
  one.config.discovery.forget_after_s = 60;
  one.discovery->set_config(one.config);
  add(2, 2, by_multicast());
  pass(6);
  members_.pop_back();
  pass(50);
  EXPECT_THAT(peers_of(one), ElementsAre(2));
  const int changes = one.changes;
  pass(20);
  EXPECT_THAT(peers_of(one), IsEmpty());
  EXPECT_EQ(one.changes, changes + 1);
}

TEST_F(DiscoveryTest, TheConfigurationCountsAndContradictionsAreNamed) {
  Member& one = add(1, 1, by_multicast());
  one.config.cluster_nodes = {
      {.node_id = kTwo, .name = "two", .zone = {}, .address = address_of(9)}};
  one.discovery->set_config(one.config);
  add(2, 2, by_multicast());
  add(3, 9, by_multicast());
  pass(6);
  const NodeConfig whole = one.discovery->with_peers(one.config);
  ASSERT_EQ(whole.cluster_nodes.size(), 1u);
  EXPECT_EQ(whole.cluster_nodes[0].address, address_of(9));
  EXPECT_THAT(one.discovery->problems(now_),
              testing::UnorderedElementsAre(
                  HasSubstr("node 2 says that it is at 10.0.1.2:8801, but /cluster_nodes has "
                            "10.0.1.9:8801"),
                  HasSubstr("node 3 says that it is at 10.0.1.9, which is node 2's")));
}

TEST_F(DiscoveryTest, TwoMachinesWithOneIdAreNamedOnBothAndElsewhere) {
  Member& first = add(2, 2, by_multicast());
  Member& second = add(2, 22, by_multicast());
  Member& other = add(1, 1, by_multicast());
  pass(12);
  EXPECT_THAT(first.discovery->problems(now_),
              ElementsAre(HasSubstr("another live machine, at 10.0.1.22, is node 2 too")));
  EXPECT_THAT(second.discovery->problems(now_),
              ElementsAre(HasSubstr("another live machine, at 10.0.1.2, is node 2 too")));
  EXPECT_THAT(other.discovery->problems(now_),
              ElementsAre(HasSubstr("two live machines are node 2")));
}

TEST_F(DiscoveryTest, TwoMachinesWithOneIdProveThemselvesToEachOtherWithoutDiscovery) {
  for (const bool is_signed : {false, true}) {
    members_.clear();
    const auto own = is_signed ? two_ : nullptr;
    Member& first = add(2, 2, {}, own);
    Member& second = add(2, 22, {}, own);
    const Member& liar = add(2, 23, {}, is_signed ? one_ : nullptr);
    const auto greet = [&](std::uint16_t host) {
      now_ = now_ + seconds(5);
      first.discovery->greet(address_of(host));
      deliver();
    };
    greet(22);
    EXPECT_THAT(first.discovery->problems(now_), IsEmpty()) << "it may be the last of a run";
    greet(22);
    EXPECT_THAT(first.discovery->problems(now_),
                ElementsAre(HasSubstr("another live machine, at 10.0.1.22, is node 2 too")));
    EXPECT_THAT(second.discovery->problems(now_),
                ElementsAre(HasSubstr("another live machine, at 10.0.1.2, is node 2 too")));
    if (!is_signed) continue;
    now_ = now_ + PeerBook::kDuplicateLasts;
    greet(23);
    greet(23);
    EXPECT_THAT(first.discovery->problems(now_), IsEmpty()) << "it has no certificate of node 2";
    EXPECT_EQ(liar.received, 2);
  }
}

TEST_F(DiscoveryTest, ARestartedNodeStaysAtTheAddressOfTheUsualFamily) {
  Member& one = add(1, 1, {.answer = true});
  const IpAddress own6 = parse_ip("fd00::1").value_or(IpAddress{});
  const IpAddress other6 = parse_ip("fd00::2").value_or(IpAddress{});
  one.config.local_node.bind_address6 = own6;
  one.discovery->set_config(one.config);
  const auto hear = [&](std::uint64_t instance, const IpAddress& address) {
    hear_two(one, instance, address);
    return one.discovery->find(kTwo)->beacon.address;
  };
  ASSERT_EQ(hear(7, address_of(2)), address_of(2));
  now_ = now_ + seconds(1);
  EXPECT_EQ(hear(8, other6), address_of(2)) << "its IPv4 address may be told later";
  now_ = now_ + seconds(61);
  EXPECT_EQ(hear(8, other6), other6) << "it has no IPv4 address any more";
}

TEST_F(DiscoveryTest, AForgedBeaconMovesNoNodeWhoseLinkIsUp) {
  Member& one = add(1, 1, {.answer = true});
  const auto hear = [&](std::uint64_t instance, const IpAddress& address) {
    hear_two(one, instance, address);
    return one.discovery->with_peers(one.config).cluster_nodes.at(0);
  };
  ASSERT_EQ(hear(7, address_of(2)).address, address_of(2));
  now_ = now_ + seconds(60);
  const PeerLink link{.peer = kTwo, .place = {.address = address_of(2), .port = 8801}};
  one.discovery->tick(now_, {&link, 1});
  const int changes = one.changes;
  EXPECT_EQ(hear(8, address_of(66)).address, address_of(2));
  EXPECT_EQ(one.changes, changes);
  EXPECT_EQ(one.discovery->counts().elsewhere, 1u);

  now_ = now_ + PeerBook::kHoldsFor;
  const PeerConfig moved = hear(8, address_of(66));
  EXPECT_EQ(moved.address, address_of(66)) << "its link has been down for a while";
  EXPECT_EQ(moved.second_address, address_of(2)) << "it may be there all the same";
  EXPECT_EQ(moved.second_port, 8801);
}

// Node 1 has a link to node 2 at 10.0.1.2, and then a machine at 10.0.1.22 starts with its key.
class SecondMachineTest : public DiscoveryTest {
 protected:
  SecondMachineTest() {
    add(1, 1, {.answer = true}, one_);
    add(2, 2, by_address(1), two_);
    run(100, true);
    add(2, 22, by_address(1), two_);
  }
  void run(int seconds_passed, bool is_link_up) {
    const std::vector<PeerLink> links(is_link_up, {kTwo, {.address = address_of(2), .port = 8801}});
    for (int i = 0; i < seconds_passed; ++i) {
      now_ = now_ + seconds(1);
      members_[0]->discovery->tick(now_, links, ~std::uint64_t{0});
      for (const auto& member : std::span(members_).subspan(1)) member->discovery->tick(now_, {});
      deliver();
    }
  }
  IpAddress address_of_two() const {
    return members_[0]->discovery->with_peers(members_[0]->config).cluster_nodes.at(0).address;
  }
};

TEST_F(SecondMachineTest, ACloneIsReportedAndDoesNotDisplaceTheRunningNode) {
  for (int i = 0; i < 120; ++i) {
    run(1, true);
    ASSERT_EQ(address_of_two(), address_of(2)) << i;
  }
  EXPECT_THAT(members_[0]->discovery->problems(now_),
              ElementsAre(HasSubstr("two live machines are node 2, at 10.0.1.2 and 10.0.1.22")));
  start(*members_[1]);
  run(8, false);
  run(60, true);
  EXPECT_EQ(address_of_two(), address_of(2)) << "nor after a restart of the original";
}

TEST_F(SecondMachineTest, ANodeThatHasMovedIsBackSoonAfterItsOldLinkIsDown) {
  members_.erase(members_.begin() + 1);
  run(45, true);  // until its beacons are rare
  run(4, false);
  EXPECT_EQ(address_of_two(), address_of(22));
  EXPECT_THAT(members_[0]->discovery->problems(now_), IsEmpty());
}

// Node 1 has founded the cluster, so it lists no address. The others list its first one.
class MovesTest : public DiscoveryTest {
 protected:
  MovesTest() {
    add(1, 1, {.answer = true});
    for (std::uint16_t id = 2; id <= 3; ++id) add(id, id, by_address(1));
    for (const auto& member : members_) start(*member, true);
    run(100);
  }
  static IpAddress address_seen(const Member& by, const Member& of) {
    const DiscoveredPeer* const peer = by.discovery->find(of.config.local_node.node_id);
    return peer == nullptr ? IpAddress{} : peer->place.address;
  }
  bool has_link(const Member& a, const Member& b) const {
    const IpAddress at_a = a.config.local_node.bind_address,
                    at_b = b.config.local_node.bind_address;
    return address_seen(a, b) == at_b && address_seen(b, a) == at_a && !blocked_.contains(at_a) &&
           !blocked_.contains(at_b);
  }
  bool are_all_linked() const {
    return has_link(*members_[0], *members_[1]) && has_link(*members_[0], *members_[2]) &&
           has_link(*members_[1], *members_[2]);
  }
  void run(int seconds_passed) {
    for (int i = 0; i < seconds_passed; ++i) {
      now_ = now_ + seconds(1);
      for (const auto& member : members_) {
        std::vector<PeerLink> links;
        for (const auto& other : members_) {
          const LocalNodeConfig& node = other->config.local_node;
          if (other != member && has_link(*member, *other))
            links.push_back({node.node_id, {node.bind_address, node.bind_port}});
        }
        member->discovery->tick(now_, links, ~std::uint64_t{0});
      }
      deliver();
    }
  }
  // The new address is blocked at first, as by a firewall that is changed late.
  void move(std::size_t index, std::uint16_t host) {
    members_[index]->config.local_node.bind_address = address_of(host);
    blocked_.insert(address_of(host));
    start(*members_[index], true);
  }
};

TEST_F(MovesTest, MovedNodesAreBackSoonAfterTheirAddressesAreAdmitted) {
  std::uint16_t host = 10;
  for (const std::size_t moved : {1U, 2U}) {
    for (const int blocked_seconds : {1, 8, 25, 100, 1'000}) {
      ASSERT_TRUE(are_all_linked());
      for (std::size_t index = 0; index < moved; ++index) move(index, ++host);
      run(blocked_seconds);
      blocked_.clear();
      run(25);
      EXPECT_TRUE(are_all_linked()) << moved << " nodes, " << blocked_seconds << " s";
      run(30);
    }
  }
}

TEST_F(DiscoveryTest, AForgedBeaconTakesNoAddressOfAnotherNode) {
  Member& one = add(1, 1, by_multicast());
  add(3, 3, by_multicast());
  hear_two(one, 7, address_of(2));
  pass(12);
  ASSERT_THAT(peers_of(one), ElementsAre(2, 3));
  hear_two(one, 8, address_of(3));
  ASSERT_THAT(peers_of(one), ElementsAre(2, 3));
  const std::vector<PeerConfig> peers = one.discovery->with_peers(one.config).cluster_nodes;
  EXPECT_EQ(peers[0].address, address_of(2));
  EXPECT_EQ(peers[0].second_address, std::nullopt);
  EXPECT_EQ(peers[1].address, address_of(3));
  EXPECT_THAT(one.discovery->problems(now_),
              Contains(HasSubstr("node 2 says that it is at 10.0.1.3, which is node 3's")));
}

TEST_F(DiscoveryTest, AFloodOfNewsDoesNotFillTheLog) {
  Member& one = add(1, 1, {.answer = true});
  for (std::uint64_t instance = 1; instance <= 40; ++instance) {
    now_ = now_ + milliseconds(1);
    hear_two(one, instance, address_of(2));
  }
  EXPECT_EQ(one.discovery->counts().received, 40u);
  EXPECT_EQ(log_.recent().size(), 16u);
}

TEST_F(DiscoveryTest, AClockThatIsSetBackMakesNoSecondMachine) {
  Member& one = add(1, 1, by_multicast());
  const Member& other = add(2, 2, by_multicast());
  pass(200);
  one.set_back = seconds(120);
  pass(70);
  EXPECT_THAT(other.discovery->problems(now_), IsEmpty());
  EXPECT_THAT(peers_of(other), ElementsAre(1));
}

TEST_F(DiscoveryTest, AnEncryptedClusterBelievesOnlyItsOwnNodes) {
  Member& one = add(1, 1, by_multicast(), one_);
  add(2, 2, by_multicast(), two_);
  const auto others = make_authority(kCluster);
  ASSERT_TRUE(others.ok());
  add(3, 3, by_multicast(), credentials_of(NodeId{3}, *others));
  add(4, 4, by_multicast(), two_);  // with the key of another node
  add(5, 5, by_multicast());        // with none
  pass(3);
  EXPECT_THAT(peers_of(one), ElementsAre(2));
  const DiscoveryCounts counts = one.discovery->counts();
  EXPECT_GE(counts.wrong_signature, 2u);
  EXPECT_GE(counts.without_signature, 1u);
  EXPECT_EQ(counts.peers, 1u);
}

TEST_F(DiscoveryTest, AFloodOfFalseSignaturesLeavesTheOthersChecked) {
  Member& one = add(1, 1, by_multicast(), one_);
  Member& two = add(2, 2, by_multicast(), two_);
  std::vector<std::byte> forged = beacon_of_two(7, address_of(2));
  forged.push_back(std::byte{1});
  for (int i = 0; i < 300; ++i) one.discovery->on_datagram(address_of(3), forged, now_);
  EXPECT_EQ(one.discovery->counts().wrong_signature, 50u);
  EXPECT_EQ(one.discovery->counts().too_many, 250u);
  two.discovery->tick(now_, {});
  deliver();
  EXPECT_THAT(peers_of(one), ElementsAre(2));
}

TEST_F(DiscoveryTest, ForeignBeaconsAreCountedAndIgnored) {
  Member& one = add(1, 1, by_multicast());
  Member& foreign = add(2, 2, by_multicast());
  foreign.config.cluster_name = "other";
  foreign.discovery->set_config(foreign.config);
  Member& far = add(3, 3, by_multicast());
  far.config.local_node.bind_address = *parse_ip("10.9.9.9");
  far.discovery->set_config(far.config);
  pass(3);
  one.discovery->on_datagram(address_of(4), {}, now_);
  EXPECT_THAT(peers_of(one), IsEmpty());
  const DiscoveryCounts counts = one.discovery->counts();
  EXPECT_GE(counts.other_cluster, 1u);
  EXPECT_GE(counts.unreachable, 1u);
  EXPECT_EQ(counts.malformed, 1u);
}

TEST_F(DiscoveryTest, OffItSaysAndHearsNothing) {
  Member& one = add(1, 1, {});
  Member& two = add(2, 2, by_multicast());
  pass(6);
  EXPECT_THAT(peers_of(one), IsEmpty());
  EXPECT_THAT(peers_of(two), IsEmpty());
  EXPECT_EQ(two.received, 0);
  EXPECT_FALSE(one.discovery->ask(address_of(2), kDiscoveryPort));
}

TEST_F(DiscoveryTest, AsksAnAddressThatIsNamedLater) {
  Member& one = add(1, 1, {.answer = true});
  add(2, 2, {.answer = true});
  pass(2);
  ASSERT_THAT(peers_of(one), IsEmpty());
  ASSERT_TRUE(one.discovery->ask(address_of(2), kDiscoveryPort));
  deliver();
  ASSERT_NE(one.discovery->find_at(address_of(2), now_), nullptr);
  EXPECT_THAT(peers_of(one), ElementsAre(2));
}

}  // namespace
}  // namespace ringroad::control::test

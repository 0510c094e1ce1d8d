// Datagrams of control processes between two nodes: what arrives, what is counted instead, and that
// messages do not suffer from them.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <vector>

#include "dataplane/net/headers.h"
#include "tests/pmd/node/node_pair.h"
#include "tests/unit/net/packets.h"

namespace ringroad {
namespace {

constexpr Ipv4Address kFirst{0x0a4d0001}, kSecond{0x0a4d0002}, kUnknownHost{0x0a4d0009};

struct RecordingSink final : DatagramSink {
  void on_datagram(const IpAddress& from, std::uint16_t port,
                   std::span<const std::byte> bytes) override {
    received.push_back({from, port, {reinterpret_cast<const char*>(bytes.data()), bytes.size()}});
  }
  struct Datagram {
    IpAddress from;
    std::uint16_t port;
    std::string text;
    bool operator==(const Datagram&) const = default;
  };
  std::vector<Datagram> received;
};

class Datagrams : public NodePair {
 protected:
  void SetUp() override {
    NodePair::SetUp();
    ASSERT_TRUE(connect_and_bind());
    nodes_[1]->set_datagram_sink(&sink_);
  }
  bool send_datagram(const IpAddress& to, std::string_view text) {
    return nodes_[0]->send_datagram(to, kDiscoveryPort, std::as_bytes(std::span(text)));
  }
  // Arrives at a node as if a switch had passed it on.
  void inject(int node, const test::Packet& bytes) {
    cable_->direction[node].push_back(buffer_of(pool_, bytes));
  }
  std::uint64_t drops(int node, DropReason reason) {
    return report_of(node).stack.drops[static_cast<std::size_t>(reason)];
  }

  RecordingSink sink_;
};

// To the node at end 1 of the cable.
test::Packet from_unknown_host(std::string_view payload, const IpAddress& to = kDiscoveryGroup,
                               std::uint16_t port = kDiscoveryPort) {
  const bool is_to_group = to == kDiscoveryGroup;
  return test::ipv4_packet({.to = is_to_group ? mac_of_group(to) : test::kPeerMac,
                            .source = kUnknownHost,
                            .destination = to.ipv4()},
                           test::udp_body(payload, port));
}

TEST_F(Datagrams, ReachTheOtherNodeByItsGroupAndByItsAddress) {
  const std::string longest(kDatagramBytesMax, 'x');
  ASSERT_TRUE(send_datagram(kDiscoveryGroup, "who is there?"));
  ASSERT_TRUE(send_datagram(kSecond, longest));
  ASSERT_TRUE(run_until([&] { return sink_.received.size() == 2; }));
  EXPECT_EQ(sink_.received[0], (RecordingSink::Datagram{kFirst, kDiscoveryPort, "who is there?"}));
  EXPECT_EQ(sink_.received[1], (RecordingSink::Datagram{kFirst, kDiscoveryPort, longest}));

  nodes_[1]->set_datagram_sink(nullptr);
  ASSERT_TRUE(send_datagram(kDiscoveryGroup, "who is there?"));
  ASSERT_TRUE(send_datagram(kSecond, "you?"));
  EXPECT_TRUE(run_until([&] { return drops(1, DropReason::kUdpPort) == 1; }));
  EXPECT_EQ(sink_.received.size(), 2u);
}

TEST_F(Datagrams, OfAWrongLengthOrGroupAreCounted) {
  inject(1, from_unknown_host(std::string(kDatagramBytesMax + 1, 'x')));
  inject(1, from_unknown_host(""));
  test::Packet to_other_group = from_unknown_host("hello");
  to_other_group[30] = 224;  // its MAC is the same
  test::fix_ipv4_checksum(to_other_group);
  inject(1, to_other_group);
  inject(1, from_unknown_host("hello", kSecond));
  ASSERT_TRUE(run_until([&] { return !sink_.received.empty(); }));
  EXPECT_EQ(sink_.received,
            (std::vector<RecordingSink::Datagram>{{kUnknownHost, 40'000, "hello"}}));
  EXPECT_EQ(drops(1, DropReason::kDatagramLength), 2u);
  EXPECT_EQ(drops(1, DropReason::kIpv4NotOurs), 1u);
}

TEST_F(Datagrams, AFloodOfThemHarmsNoMessage) {
  constexpr std::uint64_t kMessages = 2'000;
  constexpr std::size_t kFlood = 3;  // a pass, which takes 5 packets
  const test::Packet datagram = from_unknown_host(std::string(200, 'x'));
  const std::uint64_t lost = nodes_[0]->link(NodeId{2})->statistics().frames_lost;
  for (std::uint64_t i = 0; i < kMessages; ++i) {
    ASSERT_EQ(send(0, std::to_string(i), i), SendResult::kAccepted);
    for (std::size_t k = 0; k < kFlood; ++k) inject(1, datagram);
    pass();
  }
  ASSERT_TRUE(run_until([&] { return endpoints_[0].outcomes.size() == kMessages; }));
  for (std::uint64_t i = 0; i < kMessages; ++i) {
    EXPECT_EQ(endpoints_[0].outcomes[i], std::vector{Outcome::kDelivered});
    ASSERT_EQ(endpoints_[1].received.at(i), std::to_string(i));
  }
  EXPECT_EQ(nodes_[0]->link(NodeId{2})->statistics().frames_lost, lost);
  EXPECT_EQ(sink_.received.size(), SourceShares::kOfOneSource);
  EXPECT_EQ(drops(1, DropReason::kDatagramRate), kMessages * kFlood - SourceShares::kOfOneSource);
}

struct RecordingUnknownSources final : UnknownSourceSink {
  void on_unknown_source(NodeId named, const IpAddress& from, std::uint16_t,
                         std::span<const std::byte>) override {
    EXPECT_EQ(from, kUnknownHost);
    told.push_back(named.value);
  }
  std::vector<int> told;
};

TEST_F(Datagrams, FramesInANodesNameThatComeFromElsewhereAreToldWithinLimits) {
  RecordingUnknownSources sources;
  nodes_[1]->set_unknown_source_sink(&sources);
  const auto frame_of = [](std::uint16_t source) {
    const FrameHeader header{.version = kFrameVersion,
                             .kind = static_cast<std::uint8_t>(FrameKind::kHello),
                             .source_node = source,
                             .destination_node = 2};
    std::string bytes(kFrameBytesMin, '\0');
    std::memcpy(bytes.data(), &header, sizeof header);
    return from_unknown_host(bytes, kSecond, kUdpPortDefault);
  };
  const auto refused = [this] {
    return report_of(1).node.frame_errors[static_cast<std::size_t>(FrameError::kSource)];
  };
  for (std::uint16_t source = 1; source <= 3; ++source) inject(1, frame_of(source));
  ASSERT_EQ(send(0, "from where the peer is", 1), SendResult::kAccepted);
  ASSERT_TRUE(run_until([&] { return refused() == 3 && !endpoints_[1].received.empty(); }));
  EXPECT_EQ(sources.told, (std::vector{1, 2})) << "node 3 is not known";

  constexpr std::uint64_t kFlood = 500;
  for (std::uint64_t i = 0; i < kFlood; ++i) inject(1, frame_of(1));
  ASSERT_TRUE(run_until([&] { return refused() == 3 + kFlood; }));
  EXPECT_EQ(sources.told.size(), SourceShares::kOfOneSource);
  EXPECT_EQ(nodes_[1]->link(NodeId{1})->state(), LinkState::kUp);
}

}  // namespace
}  // namespace ringroad

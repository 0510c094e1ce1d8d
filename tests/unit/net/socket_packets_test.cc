#include "dataplane/net/socket_packets.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "dataplane/net/stack.h"

namespace ringroad {
namespace {

class SocketPackets : public testing::TestWithParam<std::pair<const char*, const char*>> {
 protected:
  const MacAddress mac_{{2, 0, 0, 0, 0, 1}};
  const IpEndpoint own_{*parse_ip(GetParam().first), 8801}, peer_{*parse_ip(GetParam().second), 77};
  Stack stack_{{.mac = mac_,
                .address = own_.address.ipv4(),
                .udp_port = own_.port,
                .ipv6 = {own_.address.is_ipv4() ? IpAddress{} : own_.address, 64},
                .is_behind_kernel = true}};
  const std::vector<std::byte> payload_{32, std::byte{0x5a}};
  std::vector<std::byte> packet_{256};
};

TEST_P(SocketPackets, TheStackNeedsNoNeighbourAndItsPacketNamesTheDatagram) {
  stack_.announce();
  stack_.listen(true, {});
  Stack::Destination to = stack_.destination(peer_.address, peer_.port, own_.port);
  ASSERT_EQ(stack_.route(to, {}), Route::kReady);
  EXPECT_FALSE(stack_.has_packet());
  stack_.encapsulate(to, packet_.data(), 5);
  const UdpDatagram datagram = datagram_in(packet_).value_or(UdpDatagram{});
  EXPECT_TRUE(datagram.from.address == own_.address && datagram.from.port == own_.port);
  EXPECT_TRUE(datagram.to.address == peer_.address && datagram.to.port == peer_.port);
  EXPECT_EQ(datagram.payload.data(), &packet_[to.headroom_bytes()]);
  EXPECT_EQ(datagram.payload.size(), 5u);
}

TEST_P(SocketPackets, DatagramsBecomeFramesOrDatagramsOfDiscovery) {
  stack_.listen(true, {});
  const IpAddress group = own_.address.is_ipv4() ? kDiscoveryGroup : kDiscoveryGroupIpv6;
  for (const IpEndpoint& to : {own_, {own_.address, kDiscoveryPort}, {group, kDiscoveryPort}}) {
    std::ranges::copy(payload_,
                      &packet_[write_datagram_headers(packet_, {peer_, to, payload_}, mac_)]);
    const Inbound in = stack_.on_packet(packet_, {});
    EXPECT_EQ(in.kind, to.port == own_.port ? Inbound::Kind::kFrame : Inbound::Kind::kDatagram);
    EXPECT_TRUE(in.source == peer_.address && std::ranges::equal(in.payload, payload_));
  }
}

TEST_P(SocketPackets, AnErrorAboutTheMtuBecomesARoutersReport) {
  packet_.resize(write_too_long_report(packet_, {own_, peer_, payload_}, 1'333, mac_));
  const Inbound in = stack_.on_packet(packet_, {});
  ASSERT_EQ(in.kind, Inbound::Kind::kTooLong);
  EXPECT_EQ(in.mtu, 1'333);
  EXPECT_TRUE(in.source == peer_.address && in.source_port == peer_.port &&
              in.own_port == own_.port);
  EXPECT_TRUE(std::ranges::equal(in.payload, payload_));
}

INSTANTIATE_TEST_SUITE_P(Addresses, SocketPackets,
                         testing::Values(std::pair{"127.0.0.1", "127.0.0.2"},
                                         std::pair{"10.0.0.1", "10.0.0.255"},
                                         std::pair{"fd00::1", "2001:db8::2"}));

}  // namespace
}  // namespace ringroad

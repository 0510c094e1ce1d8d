// Which lanes get a packet.
#include "dataplane/lanes/packet_lane.h"

#include <gtest/gtest.h>

#include "tests/unit/net/ipv6_packets.h"

namespace ringroad::test {
namespace {

std::size_t lane_for(const Packet& packet) { return lane_of(Exact(packet), 8801); }

TEST(PacketLane, AFrameGoesToTheLaneThatItNames) {
  constexpr std::string_view kFrame = "\x01\x02\x05 and the rest of a header";
  EXPECT_EQ(lane_for(udp_packet(kFrame)), 5u);
  EXPECT_EQ(lane_for(tagged(udp_packet(kFrame), 7)), 5u);
  EXPECT_EQ(lane_for(udp6_packet(kFrame)), 5u);
  EXPECT_EQ(lane_for(ipv4_packet({}, udp_body(kFrame, 8899))), 0u) << "a datagram for control";
}

TEST(PacketLane, AllLearnOfNeighboursAndPathsAndLaneZeroAloneAnswers) {
  for (const Packet& news :
       {arp_packet({.operation = 2}), arp_packet({.target = kPeerAddress}), advertisement_packet(),
        too_long_packet(1'400, Packet(60)), too_big_packet(1'400, Packet(60))}) {
    EXPECT_EQ(lane_for(news), kAllLanes);
  }
  for (const Packet& question :
       {arp_packet(), solicitation_packet(), echo_packet(56), echo6_packet(56), Packet(13)}) {
    EXPECT_EQ(lane_for(question), 0u);
  }
}

}  // namespace
}  // namespace ringroad::test

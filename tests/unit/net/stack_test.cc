// The stack's checks of packets, and its answers. Every packet is written by hand (packets.h) and
// lies at the end of its own allocation.
#include "dataplane/net/stack.h"

#include <gtest/gtest.h>

#include <cstring>
#include <set>

#include "tests/unit/net/bad_packets.h"
#include "tests/unit/net/packets.h"

namespace ringroad::test {
namespace {

TEST(Stack, AcceptsWhatTheStandardsAllow) {
  Packet padded = udp_packet("hi");
  padded.resize(60, 0xaa);
  Packet longer_body = udp_body("hi", 8801, true);
  longer_body.insert(longer_body.end(), {0xde, 0xad});
  const std::pair<const char*, Packet> cases[] = {
      {"an ordinary packet", udp_packet("hi")},
      {"Ethernet padding", padded},
      {"a priority tag", tagged(udp_packet("hi"), 0xe000)},
      {"IPv4 options", ipv4_packet({.option_words = 10}, udp_body("hi"))},
      {"no don't-fragment flag", ipv4_packet({.flags_and_offset = 0}, udp_body("hi"))},
      {"the reserved flag", ipv4_packet({.flags_and_offset = 0x8000}, udp_body("hi"))},
      {"a UDP checksum", ipv4_packet({}, udp_body("hi", 8801, true))},
      {"bytes of the IPv4 packet behind the datagram", ipv4_packet({}, longer_body)},
      {"a source off-link", ipv4_packet({.source = Ipv4Address{0xc0a80105}}, udp_body("hi"))},
  };
  for (const auto& [name, packet] : cases) {
    Stack stack(our_config());
    const Taken taken = take(stack, packet);
    ASSERT_EQ(taken.kind, Inbound::Kind::kFrame) << name << drop_reason_name(taken.reason);
    EXPECT_EQ(taken.text, "hi") << name;
    EXPECT_EQ(taken.source_port, 40'000) << name;
    EXPECT_EQ(stack.statistics().frames, 1u) << name;
  }
}

TEST(Stack, AcceptsAnEmptyDatagramAndOneThatFillsTheMtu) {
  Stack stack(our_config(9000));
  EXPECT_EQ(take(stack, udp_packet("")).kind, Inbound::Kind::kFrame);
  const std::string large(8'972, 'x');
  EXPECT_EQ(take(stack, udp_packet(large)).payload.size(), large.size());
}

Packet with_byte(Packet packet, std::size_t at, std::uint8_t value) {
  packet.at(at) = value;
  return packet;
}
Packet with_ip_byte(Packet packet, std::size_t at, std::uint8_t value) {
  packet.at(kIpv4At + at) = value;
  fix_ipv4_checksum(packet);
  return packet;
}
Packet with_ip16(Packet packet, std::size_t at, unsigned value) {
  set16(packet, kIpv4At + at, value);
  fix_ipv4_checksum(packet);
  return packet;
}
Packet with16(Packet packet, std::size_t at, unsigned value) {
  set16(packet, at, value);
  return packet;
}
Packet udp_from(std::uint32_t source) {
  return ipv4_packet({.source = Ipv4Address{source}}, udp_body("hello"));
}
Packet udp_to(std::uint32_t destination) {
  return ipv4_packet({.destination = Ipv4Address{destination}}, udp_body("hello"));
}

std::vector<BadPacket> bad_packets() {
  const Packet udp = udp_packet("hello");
  const Packet arp = arp_packet();
  const Packet echo = echo_packet(56);
  using R = DropReason;
  return {
      {"to another MAC", with_byte(udp, 5, 9), R::kEthernetNotOurs},
      {"UDP in an Ethernet broadcast", ipv4_packet({.to = kMacBroadcast}, udp_body("hello")),
       R::kEthernetNotOurs},
      {"to a multicast MAC", with_byte(udp, 0, 0x03), R::kEthernetNotOurs},
      {"tagged for VLAN 5", tagged(udp, 5), R::kVlan},
      {"IPv6", with16(udp, 12, 0x86dd), R::kEtherType},
      {"an 802.3 length", with16(udp, 12, 46), R::kEtherType},

      {"ARP hardware type", with16(arp, 14, 6), R::kArpMalformed},
      {"ARP protocol type", with16(arp, 16, 0x86dd), R::kArpMalformed},
      {"ARP hardware length", with_byte(arp, 18, 8), R::kArpMalformed},
      {"ARP protocol length", with_byte(arp, 19, 16), R::kArpMalformed},
      {"ARP operation 0", with16(arp, 20, 0), R::kArpMalformed},
      {"ARP operation 3 (RARP)", with16(arp, 20, 3), R::kArpMalformed},
      {"ARP from a multicast MAC", arp_packet({.sender_mac = {{1, 0, 0x5e, 0, 0, 1}}}),
       R::kArpMalformed},
      {"ARP from no MAC", arp_packet({.sender_mac = {}}), R::kArpMalformed},
      {"ARP from off-link", arp_packet({.sender = Ipv4Address{0xc0a80101}}), R::kArpMalformed},
      {"ARP from the broadcast address", arp_packet({.sender = Ipv4Address{0x0a0000ff}}),
       R::kArpMalformed},
      {"ARP reply from 0.0.0.0",
       arp_packet({.to = kOurMac, .operation = 2, .sender = Ipv4Address{0}}), R::kArpMalformed},
      {"ARP for somebody else", arp_packet({.target = Ipv4Address{0x0a000003}}), R::kArpNotOurs},
      {"our own ARP come back", arp_packet({.sender_mac = kOurMac, .sender = kOurAddress}),
       R::kArpNotOurs},
      {"an ARP reply nobody asked for", arp_packet({.to = kOurMac, .operation = 2}),
       R::kArpUnsolicited},
      {"somebody with our address", arp_packet({.sender = kOurAddress}), R::kArpConflict},

      {"IPv4 version 5", with_ip_byte(udp, 0, 0x55), R::kIpv4Malformed},
      {"IPv4 header of 16 bytes", with_ip_byte(udp, 0, 0x44), R::kIpv4Malformed},
      {"IPv4 header longer than the packet says", with_ip_byte(udp, 0, 0x4f), R::kIpv4Malformed},
      {"IPv4 total length beyond the packet", with_ip16(udp, 2, 34), R::kIpv4Malformed},
      {"merged TCP segments, cut", with_ip_byte(with_ip16(udp, 2, 60'000), 9, 6), R::kIpv4Protocol},
      {"IPv4 total length less than the header", with_ip16(udp, 2, 19), R::kIpv4Malformed},
      {"IPv4 header checksum", with_byte(udp, 22, 63), R::kIpv4Checksum},
      {"a first fragment", with_ip16(udp, 6, 0x2000), R::kIpv4Fragment},
      {"a last fragment", with_ip16(udp, 6, 0x0001), R::kIpv4Fragment},
      {"to another address", udp_to(0x0a000003), R::kIpv4NotOurs},
      {"to the subnet's broadcast", udp_to(0x0a0000ff), R::kIpv4NotOurs},
      {"to everybody", udp_to(0xffffffff), R::kIpv4NotOurs},
      {"from our own address", udp_from(kOurAddress.value), R::kIpv4Source},
      {"from 0.0.0.0", udp_from(0), R::kIpv4Source},
      {"from loopback", udp_from(0x7f000001), R::kIpv4Source},
      {"from multicast", udp_from(0xe0000001), R::kIpv4Source},
      {"from everybody", udp_from(0xffffffff), R::kIpv4Source},
      {"from the subnet's broadcast", udp_from(0x0a0000ff), R::kIpv4Source},
      {"TCP", with_ip_byte(udp, 9, 6), R::kIpv4Protocol},

      {"UDP length beyond the packet", with16(udp, 38, 14), R::kUdpMalformed},
      {"UDP length less than its header", with16(udp, 38, 7), R::kUdpMalformed},
      {"UDP for another port", with16(udp, 36, 8802), R::kUdpPort},
      {"UDP checksum", with16(udp, 40, 0x1234), R::kUdpChecksum},

      {"ICMP checksum", with_byte(echo, 60, 0xff), R::kIcmpChecksum},
      {"an echo reply", ipv4_packet({.protocol = 1}, echo_body(8, 0)), R::kIcmpType},
      {"an ICMP redirect", ipv4_packet({.protocol = 1}, echo_body(28, 5)), R::kIcmpType},
      {"an echo longer than the MTU", echo_packet(1473), R::kIcmpMalformed},
  };
}

TEST(Stack, RefusesAndCountsEachKindOfBadPacketByItsReason) {
  expect_refused(bad_packets(), our_config(), DropReason::kArpConflict);
}

TEST(Stack, RefusesEveryTruncationOfEveryKindOfPacket) {
  const Packet whole_packets[] = {udp_packet("hello"),
                                  arp_packet(),
                                  echo_packet(56),
                                  tagged(udp_packet("hello"), 0),
                                  ipv4_packet({.option_words = 10}, udp_body("hello", 8801, true)),
                                  arp_packet({.to = kOurMac, .operation = 2})};
  for (const Packet& whole : whole_packets) {
    Stack stack(our_config());
    for (std::size_t size = 0; size < whole.size(); ++size) {
      const Packet cut(whole.begin(), whole.begin() + static_cast<std::ptrdiff_t>(size));
      EXPECT_EQ(take(stack, cut).kind, Inbound::Kind::kDropped) << size << " of " << whole.size();
    }
    EXPECT_FALSE(stack.has_packet());
    EXPECT_EQ(stack.statistics().frames, 0u);
  }
}

TEST(Stack, RefusesEveryTruncationEvenWhenTheIpLengthIsMadeToFit) {
  for (const Packet& whole : {udp_packet("hello"), echo_packet(0)}) {
    Stack stack(our_config());
    for (std::size_t size = kIpv4At + 20; size < whole.size(); ++size) {
      Packet cut(whole.begin(), whole.begin() + static_cast<std::ptrdiff_t>(size));
      cut = with_ip16(cut, 2, static_cast<unsigned>(size - kIpv4At));
      EXPECT_EQ(take(stack, cut).kind, Inbound::Kind::kDropped) << size;
    }
  }
}

TEST(Stack, AnswersAnArpRequestAndLearnsItsSender) {
  Stack stack(our_config());
  EXPECT_EQ(take(stack, arp_packet()).kind, Inbound::Kind::kHandled);
  ASSERT_TRUE(stack.has_packet());
  Packet expected = arp_packet({.to = kPeerMac,
                                .operation = 2,
                                .sender_mac = kOurMac,
                                .sender = kOurAddress,
                                .target_mac = kPeerMac,
                                .target = kPeerAddress});
  expected.resize(60);
  EXPECT_EQ(poll(stack), expected);
  EXPECT_FALSE(stack.has_packet());
  auto peer = stack.destination(kPeerAddress, 8801, 50'000);
  EXPECT_EQ(stack.route(peer, kStart), Route::kReady);
}

TEST(Stack, AnswersAnArpProbeWithoutLearningFromIt) {
  Stack stack(our_config());
  EXPECT_EQ(take(stack, arp_packet({.sender = Ipv4Address{0}})).kind, Inbound::Kind::kHandled);
  const Packet reply = poll(stack);
  ASSERT_EQ(reply.size(), 60u);
  EXPECT_EQ(get16(reply, 20), 2u);
  EXPECT_EQ(stack.neighbours().size(), 0u);
}

TEST(Stack, KeepsNoMoreArpRepliesThanItsQueueHolds) {
  Stack stack(our_config());
  for (std::size_t i = 0; i < Stack::kNeighbourRepliesMax + 5; ++i) take(stack, arp_packet());
  EXPECT_EQ(drops(stack, DropReason::kArpQueueFull), 5u);
  std::size_t replies = 0;
  while (!poll(stack).empty()) ++replies;
  EXPECT_EQ(replies, Stack::kNeighbourRepliesMax);
}

TEST(Stack, DefendsItsAddressOnceInTenSeconds) {
  Stack stack(our_config());
  const Packet claim = arp_packet({.sender = kOurAddress, .target = kOurAddress});
  for (int i = 0; i < 3; ++i) take(stack, claim, kStart + seconds(i));
  const Packet defence = poll(stack);
  ASSERT_EQ(defence.size(), 60u);
  Packet expected = arp_packet({.sender_mac = kOurMac, .sender = kOurAddress});
  expected.resize(60);
  EXPECT_EQ(defence, expected);
  EXPECT_FALSE(stack.has_packet());
  take(stack, claim, kStart + seconds(10));
  EXPECT_TRUE(stack.has_packet());
}

TEST(Stack, AnnouncesItselfWhenAsked) {
  Stack stack(our_config());
  EXPECT_FALSE(stack.has_packet());
  stack.announce();
  Packet expected = arp_packet({.sender_mac = kOurMac, .sender = kOurAddress});
  expected.resize(60);
  EXPECT_EQ(poll(stack), expected);
}

// Everything a reply must be: addressed back, its checksums right by the simple twin.
void expect_echo_reply(const Packet& reply, std::size_t data_bytes) {
  const std::size_t ip_bytes = 20 + 8 + data_bytes;
  ASSERT_EQ(reply.size(), std::max<std::size_t>(60, 14 + ip_bytes));
  EXPECT_EQ(std::memcmp(reply.data(), kPeerMac.bytes.data(), 6), 0);
  EXPECT_EQ(std::memcmp(reply.data() + 6, kOurMac.bytes.data(), 6), 0);
  const auto ip = std::span(reply).subspan(14, ip_bytes);
  EXPECT_EQ(get16(ip, 2), ip_bytes);
  EXPECT_EQ(simple_checksum(ip.first(20)), 0u);
  EXPECT_EQ(get16(ip, 14), kOurAddress.value & 0xffff);
  EXPECT_EQ(get16(ip, 18), kPeerAddress.value & 0xffff);
  const Packet expected = echo_body(data_bytes, 0);
  EXPECT_TRUE(std::ranges::equal(ip.subspan(20), expected));
}

TEST(Stack, AnswersEchoRequestsUpToTheMtu) {
  Stack stack(our_config(9000));
  for (const std::size_t data_bytes : {0, 1, 17, 18, 56, 1472, 8971, 8972}) {
    EXPECT_EQ(take(stack, echo_packet(data_bytes)).kind, Inbound::Kind::kHandled);
    expect_echo_reply(poll(stack), data_bytes);
  }
  EXPECT_EQ(stack.neighbours().size(), 0u) << "unknown hosts' echoes take no ARP entry";
}

TEST(Stack, KeepsNoMoreEchoRepliesThanItsQueueHoldsInOrder) {
  Stack stack(our_config());
  for (std::size_t i = 0; i < Stack::kEchoRepliesMax + 3; ++i) {
    take(stack, echo_packet(100 + i));
  }
  EXPECT_EQ(drops(stack, DropReason::kEchoQueueFull), 3u);
  for (std::size_t i = 0; i < Stack::kEchoRepliesMax; ++i) {
    expect_echo_reply(poll(stack), 100 + i);
  }
  EXPECT_TRUE(poll(stack).empty());
}

TEST(Stack, TakesAndAnswersOnlyPacketsOfItsVlan) {
  StackConfig in_vlan = our_config();
  in_vlan.vlan_id = 5;
  Stack stack(in_vlan);
  const Packet udp = udp_packet("hello");
  EXPECT_EQ(take(stack, tagged(udp, 0x6005)).kind, Inbound::Kind::kFrame);
  for (const Packet& other : {udp, tagged(udp, 0), tagged(udp, 6)}) {
    EXPECT_EQ(take(stack, other).reason, DropReason::kVlan);
  }
  EXPECT_EQ(drops(stack, DropReason::kVlan), 3u);

  take(stack, tagged(echo_packet(56), 5));
  Packet reply = poll(stack);
  ASSERT_EQ(reply.size(), 14u + 4 + 20 + 8 + 56);
  EXPECT_EQ(get16(reply, 12), 0x8100u);
  EXPECT_EQ(get16(reply, 14), 5u);
  reply.erase(reply.begin() + 12, reply.begin() + 16);
  expect_echo_reply(reply, 56);
}

// Our own packet as a router has seen it, from its IPv4 header on.
Packet quoted(const Ipv4Fields& fields = {.source = kOurAddress, .destination = kPeerAddress}) {
  Packet packet = ipv4_packet(fields, udp_body("frame"));
  packet.erase(packet.begin(), packet.begin() + kIpv4At);
  return packet;
}

TEST(Stack, HandsOutARoutersWordThatAPacketWasTooLong) {
  Stack stack(our_config());
  const Taken taken = take(stack, too_long_packet(1'400, quoted()));
  ASSERT_EQ(taken.kind, Inbound::Kind::kTooLong);
  EXPECT_EQ(taken.mtu, 1'400);
  EXPECT_EQ(taken.source, kPeerAddress);
  EXPECT_EQ(taken.source_port, 8801);
  EXPECT_EQ(taken.own_port, 40'000);
  EXPECT_EQ(taken.text, "frame");
  EXPECT_FALSE(stack.has_packet());
}

TEST(Stack, BelievesNoRouterThatQuotesAnotherPacketOrNamesNoMtu) {
  Packet cut = quoted();
  cut.resize(27);
  const Packet bad[] = {
      too_long_packet(0, quoted()),
      too_long_packet(1'400, quoted({.source = kPeerAddress, .destination = kOurAddress})),
      too_long_packet(1'400,
                      quoted({.source = kOurAddress, .destination = kPeerAddress, .protocol = 6})),
      too_long_packet(1'400, cut),
      too_long_packet(1'400, {}),
  };
  for (const Packet& packet : bad) {
    Stack stack(our_config());
    EXPECT_EQ(take(stack, packet).kind, Inbound::Kind::kDropped) << packet.size();
  }
}

TEST(Stack, EveryReasonHasItsOwnName) {
  std::set<std::string> names;
  for (std::size_t i = 0; i < static_cast<std::size_t>(DropReason::kCount); ++i) {
    names.insert(drop_reason_name(static_cast<DropReason>(i)));
  }
  EXPECT_EQ(names.size(), static_cast<std::size_t>(DropReason::kCount));
  EXPECT_FALSE(names.contains("unknown"));
}

}  // namespace
}  // namespace ringroad::test

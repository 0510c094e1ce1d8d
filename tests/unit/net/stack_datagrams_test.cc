// Datagrams of control processes: who gets them, what is refused, how they leave, and what switches
// are told of their groups.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "dataplane/net/headers.h"
#include "dataplane/net/stack.h"
#include "tests/unit/net/bad_packets.h"
#include "tests/unit/net/ipv6_packets.h"

namespace ringroad::test {
namespace {

constexpr MacAddress kGroupMac{{0x01, 0x00, 0x5e, 0x7f, 0x2a, 0x63}};
constexpr MacAddress kGroupMacIpv6{{0x33, 0x33, 0xef, 0xff, 0x2a, 0x63}};

StackConfig config_of(const MacAddress& mac, Ipv4Address address, const IpAddress& ipv6) {
  return {.mac = mac,
          .address = address,
          .prefix_length = 24,
          .gateway = kGateway,
          .udp_port = 8801,
          .ipv6 = {.address = ipv6, .prefix_length = 64, .gateway = {}}};
}
StackConfig ours() { return config_of(kOurMac, kOurAddress, kOurIpv6); }
StackConfig theirs() { return config_of(kPeerMac, kPeerAddress, kPeerIpv6); }

Stack listening(const StackConfig& config = ours()) {
  Stack stack(config);
  stack.listen(true, kStart);
  while (!poll(stack).empty()) {
  }
  return stack;
}

Packet to_us(std::string_view payload) { return ipv4_packet({}, udp_body(payload, 8899)); }
Packet to_group(std::string_view payload, Ipv4Address group = kDiscoveryGroup.ipv4()) {
  return ipv4_packet({.to = kGroupMac, .destination = group}, udp_body(payload, 8899));
}
Packet to_ipv6(std::string_view payload, const Ipv6Fields& fields) {
  Packet packet = ipv6_packet(fields, udp_body(payload, 8899));
  fix_ipv6_checksum(packet, 6);
  return packet;
}
Packet to_ipv6_group(std::string_view payload) {
  return to_ipv6(payload, {.to = kGroupMacIpv6, .destination = kDiscoveryGroupIpv6});
}

bool send(Stack& stack, const IpAddress& to, std::string_view payload, Nanos now = kStart) {
  return stack.send_datagram(to, 8899, std::as_bytes(std::span(payload)), now);
}

TEST(StackDatagrams, HandsThemOutOnlyWhileSomebodyListens) {
  const std::pair<Packet, DropReason> cases[] = {
      {to_us("beacon"), DropReason::kUdpPort},
      {to_group("beacon"), DropReason::kEthernetNotOurs},
      {to_ipv6("beacon", {}), DropReason::kUdpPort},
      {to_ipv6_group("beacon"), DropReason::kIpv6NotOurs},
  };
  Stack stack(ours());
  for (const auto& [packet, reason] : cases) {
    EXPECT_EQ(take(stack, packet).reason, reason);
    stack.listen(true, kStart);
    const Taken taken = take(stack, packet);
    ASSERT_EQ(taken.kind, Inbound::Kind::kDatagram) << drop_reason_name(taken.reason);
    EXPECT_EQ(taken.text, "beacon");
    EXPECT_EQ(taken.source_port, 40'000);
    EXPECT_EQ(taken.source, taken.source.is_ipv4() ? IpAddress{kPeerAddress} : kPeerIpv6);
    stack.listen(false, kStart);
    EXPECT_EQ(take(stack, packet).reason, reason);
  }
  EXPECT_EQ(stack.statistics().frames, 0u);
}

TEST(StackDatagrams, RefusesAndCountsWhatIsWrong) {
  const std::string longest(kDatagramBytesMax, 'x');
  Packet summed = to_us("hello");
  set16(summed, 40, 0x1234);
  Packet unsummed = to_ipv6_group("hello");
  set16(unsummed, kIpv6BodyAt + 6, 0);
  const auto to_group_from = [](std::uint32_t source) {
    return ipv4_packet(
        {.to = kGroupMac, .source = Ipv4Address{source}, .destination = kDiscoveryGroup.ipv4()},
        udp_body("hello", 8899));
  };
  using R = DropReason;
  const BadPacket cases[] = {
      {"the longest", to_us(longest), R::kNone},
      {"a longer one", to_us(longest + "x"), R::kDatagramLength},
      {"an empty one", to_group(""), R::kDatagramLength},
      {"another port",
       ipv4_packet({.to = kGroupMac, .destination = kDiscoveryGroup.ipv4()},
                   udp_body("hello", 8898)),
       R::kUdpPort},
      {"a frame to the group",
       ipv4_packet({.to = kGroupMac, .destination = kDiscoveryGroup.ipv4()},
                   udp_body("hello", 8801)),
       R::kUdpPort},
      {"another group of the same MAC", to_group("hello", Ipv4Address{0xe0ff2a63}),
       R::kIpv4NotOurs},
      {"another group of another MAC",
       ipv4_packet({.to = {{1, 0, 0x5e, 0, 0, 9}}, .destination = Ipv4Address{0xe0000009}},
                   udp_body("hello", 8899)),
       R::kEthernetNotOurs},
      {"our address in a frame to the group",
       ipv4_packet({.to = kGroupMac}, udp_body("hello", 8899)), R::kEthernetNotOurs},
      {"another IPv6 group",
       to_ipv6("hello", {.to = kGroupMacIpv6, .destination = *parse_ip("ff12::1:efff:2a63")}),
       R::kIpv6NotOurs},
      {"a checksum", summed, R::kUdpChecksum},
      {"no checksum over IPv6", unsummed, R::kUdpChecksum},
      {"from a group", to_group_from(0xe0000001), R::kIpv4Source},
      {"our own", to_group_from(kOurAddress.value), R::kIpv4Source},
      {"a fragment",
       ipv4_packet(
           {.to = kGroupMac, .destination = kDiscoveryGroup.ipv4(), .flags_and_offset = 0x2000},
           udp_body("hello", 8899)),
       R::kIpv4Fragment},
  };
  for (const BadPacket& one : cases) {
    Stack stack = listening();
    const Inbound inbound = take(stack, one.packet);
    EXPECT_STREQ(drop_reason_name(inbound.reason), drop_reason_name(one.reason)) << one.name;
    EXPECT_NE(inbound.kind, Inbound::Kind::kFrame) << one.name;
    if (one.reason != R::kNone) {
      EXPECT_EQ(drops(stack, one.reason), 1u) << one.name;
    }
    EXPECT_FALSE(stack.has_packet()) << one.name;
  }
}

TEST(StackDatagrams, HandsOutSoManyASecondAndEveryFrame) {
  Stack stack = listening();
  const Packet datagram = to_group("beacon"), frame = udp_packet("frame");
  std::uint32_t taken = 0;
  for (int i = 0; i < 3'000; ++i) {
    const Nanos now = kStart + milliseconds(i);
    taken += take(stack, datagram, now).kind == Inbound::Kind::kDatagram;
    ASSERT_EQ(take(stack, frame, now).kind, Inbound::Kind::kFrame);
  }
  EXPECT_EQ(taken, 3 * SourceShares::kOfOneSource);
  EXPECT_EQ(drops(stack, DropReason::kDatagramRate), 3'000u - taken);
}

TEST(SourceShares, AFloodFromOneAddressLeavesRoomForTheOthers) {
  SourceShares shares;
  const auto host = [](std::uint32_t number) {
    return IpAddress(Ipv4Address{0x0a000000 + number});
  };
  for (std::int64_t second = 1; second <= 3; ++second) {
    std::size_t taken = 0;
    for (int i = 0; i < 10'000; ++i) taken += shares.take(host(1), seconds(second)) ? 1 : 0;
    EXPECT_EQ(taken, SourceShares::kOfOneSource);
    for (std::uint32_t other = 2; other <= 26; ++other) {
      EXPECT_TRUE(shares.take(host(other), seconds(second))) << other;
      EXPECT_FALSE(shares.take(host(1), seconds(second)));
      EXPECT_TRUE(shares.take(host(other), seconds(second))) << other;
    }
    EXPECT_FALSE(shares.take(host(27), seconds(second))) << "a hundred are enough";
  }
}

TEST(StackDatagrams, WhatOneSendsToAGroupAnotherOneHears) {
  Stack sender(ours()), receiver = listening(theirs());
  for (const IpAddress& group : {kDiscoveryGroup, kDiscoveryGroupIpv6}) {
    ASSERT_TRUE(send(sender, group, "beacon"));
    ASSERT_TRUE(sender.has_packet());
    const Packet packet = poll(sender);
    EXPECT_FALSE(sender.has_packet());
    EXPECT_EQ(std::memcmp(packet.data(), mac_of_group(group).bytes.data(), 6), 0);
    EXPECT_EQ(packet[group.is_ipv4() ? 22 : 21], 1) << "it stays on the link";
    const Taken taken = take(receiver, packet);
    ASSERT_EQ(taken.kind, Inbound::Kind::kDatagram) << drop_reason_name(taken.reason);
    EXPECT_EQ(taken.text, "beacon");
    EXPECT_EQ(taken.source, group.is_ipv4() ? IpAddress{kOurAddress} : kOurIpv6);
    EXPECT_EQ(taken.source_port, kDiscoveryPort);
  }
}

TEST(StackDatagrams, FindsTheWayToHostsThatAreNoPeers) {
  const std::pair<Ipv4Address, Ipv4Address> cases[] = {{kPeerAddress, kPeerAddress},
                                                       {kFar, kGateway}};
  for (const auto& [to, next_hop] : cases) {
    Stack stack(ours());
    ASSERT_TRUE(send(stack, to, "hello"));
    EXPECT_EQ(asked_for(stack), next_hop);
    EXPECT_FALSE(stack.has_packet()) << "its MAC is not known";
    const Packet answer =
        arp_packet({.to = kOurMac, .operation = 2, .sender = next_hop, .target_mac = kOurMac});
    EXPECT_EQ(take(stack, answer).kind, Inbound::Kind::kHandled);
    ASSERT_LE(stack.next_deadline(), kStart + milliseconds(10));
    stack.on_time(stack.next_deadline());
    const Packet packet = poll(stack);
    ASSERT_EQ(packet.size(), 60u);
    EXPECT_EQ(std::memcmp(packet.data(), kPeerMac.bytes.data(), 6), 0);
    EXPECT_EQ(get16(packet, 30) << 16 | get16(packet, 32), to.value);
    EXPECT_NE(get16(packet, 40), 0u) << "a checksum";
    EXPECT_EQ(std::memcmp(&packet[42], "hello", 5), 0);
  }
}

TEST(StackDatagrams, GivesUpOnHostsThatDoNotAnswerOrCannotBeReached) {
  Stack stack(ours());
  for (const char* nowhere : {"0.0.0.0", "10.0.0.1", "10.0.0.255", "224.0.0.1", "::", "ff02::1"}) {
    EXPECT_TRUE(send(stack, *parse_ip(nowhere), "hello")) << nowhere;
  }
  EXPECT_EQ(drops(stack, DropReason::kDatagramNoWay), 6u);
  for (std::size_t i = 0; i < Stack::kDatagramsMax; ++i) {
    EXPECT_TRUE(send(stack, kPeerAddress, "hello"));
  }
  EXPECT_FALSE(send(stack, kPeerAddress, "hello")) << "too many wait";
  int requests = 0;
  for (Nanos now = kStart; now < kStart + seconds(3); now = now + milliseconds(1)) {
    stack.on_time(now);
    while (!poll(stack).empty()) ++requests;
  }
  EXPECT_EQ(requests, 3);
  EXPECT_EQ(drops(stack, DropReason::kDatagramNoWay), 6u + Stack::kDatagramsMax);
  EXPECT_TRUE(send(stack, kPeerAddress, "hello")) << "there is room again";
}

// ---- groups ----

StackConfig ipv4_only() {
  StackConfig config = ours();
  config.ipv6 = {};
  return config;
}

// The stack's own message about 239.255.42.99, padded.
Packet igmp_packet(Ipv4Address to, const MacAddress& mac, const Packet& message) {
  Packet packet = ethernet_packet(mac, kOurMac, 0x0800);
  put16(packet, 0x4600);
  put16(packet, static_cast<unsigned>(24 + message.size()));
  put32(packet, 0x00004000);
  put32(packet, 0x01020000);
  put32(packet, kOurAddress.value);
  put32(packet, to.value);
  put32(packet, 0x94040000);
  packet.insert(packet.end(), message.begin(), message.end());
  fix_ipv4_checksum(packet);
  packet.resize(60);
  return packet;
}

Packet igmp_query(const Packet& message) {
  return ipv4_packet({.to = {{1, 0, 0x5e, 0, 0, 1}},
                      .source = Ipv4Address{},
                      .destination = Ipv4Address{0xe0000001},
                      .protocol = 2,
                      .option_words = 1},
                     message);
}

TEST(StackDatagrams, JoinsAndLeavesItsGroupByIgmp) {
  const Ipv4Address readers{0xe0000016};
  const MacAddress readers_mac{{1, 0, 0x5e, 0, 0, 0x16}};
  const Packet joins = igmp_packet(readers, readers_mac,
                                   {0x22, 0, 0xc1, 0x9b, 0, 0, 0, 1, 2, 0, 0, 0, 239, 255, 42, 99});
  const Packet leaves = igmp_packet(
      readers, readers_mac, {0x22, 0, 0xc0, 0x9b, 0, 0, 0, 1, 3, 0, 0, 0, 239, 255, 42, 99});
  Stack stack(ipv4_only());
  stack.listen(true, kStart);
  EXPECT_EQ(poll(stack), joins);
  EXPECT_FALSE(stack.has_packet());
  EXPECT_EQ(stack.next_deadline(), kStart + seconds(1));
  stack.on_time(kStart + seconds(1));
  EXPECT_EQ(poll(stack), joins) << "again, since the first may be lost";

  const Packet query = igmp_query({0x11, 0x64, 0xec, 0x1e, 0, 0, 0, 0, 0x02, 0x7d, 0, 0});
  EXPECT_EQ(take(stack, query).kind, Inbound::Kind::kHandled);
  EXPECT_FALSE(stack.has_packet()) << "not at once: all hosts were asked";
  ASSERT_LE(stack.next_deadline(), kStart + seconds(10));
  stack.on_time(stack.next_deadline());
  EXPECT_EQ(poll(stack), joins);

  stack.listen(false, kStart);
  EXPECT_EQ(poll(stack), leaves);
  EXPECT_FALSE(stack.has_packet());
  EXPECT_EQ(take(stack, query).kind, Inbound::Kind::kDropped);
}

TEST(StackDatagrams, SpeaksVersion2ToRoutersThatDo) {
  Stack stack = listening(ipv4_only());
  const Packet query = igmp_query({0x11, 0x64, 0xee, 0x9b, 0, 0, 0, 0});
  EXPECT_EQ(take(stack, query).kind, Inbound::Kind::kHandled);
  stack.on_time(stack.next_deadline());
  EXPECT_EQ(poll(stack), igmp_packet(kDiscoveryGroup.ipv4(), kGroupMac,
                                     {0x16, 0, 0xcf, 0x9c, 239, 255, 42, 99}));
  stack.listen(false, kStart);
  EXPECT_EQ(poll(stack), igmp_packet(Ipv4Address{0xe0000002}, {{1, 0, 0x5e, 0, 0, 2}},
                                     {0x17, 0, 0xce, 0x9c, 239, 255, 42, 99}));

  stack.listen(true, kStart);
  EXPECT_EQ(take(stack, igmp_query({0x11, 0x64, 0, 0, 0, 0, 0, 0})).reason,
            DropReason::kGroupMessage)
      << "a checksum";
}

// A query behind the option that makes routers look. 24 bytes: of version 1.
Packet mld_query(unsigned hop_limit, const IpAddress& source, std::size_t bytes = 28) {
  Packet message(bytes);
  message[0] = 130;
  set16(message, 4, 1'000);
  Packet packet =
      icmpv6_packet({.to = kAllNodesMac, .source = source, .destination = kAllNodesGroup}, message);
  const Packet option = {58, 0, 5, 2, 0, 0, 1, 0};
  packet.insert(packet.begin() + kIpv6BodyAt, option.begin(), option.end());
  set16(packet, 18, static_cast<unsigned>(8 + bytes));
  set16(packet, 20, hop_limit);  // behind the next header, 0
  return packet;
}

// RFC 3810, section 8.2.1: reports of version 1 have one group each, and go there.
TEST(StackDatagrams, SpeaksVersion1OfMldToRoutersThatDo) {
  StackConfig config = ours();
  config.address = {};
  Stack stack = listening(config);
  const auto type_to = [&stack](const IpAddress& group, const IpAddress& to) {
    const Packet packet = poll(stack);
    if (packet.size() != 14 + 40 + 8 + 24) return 0;
    const bool is_there = std::equal(to.bytes.begin(), to.bytes.end(), &packet[38]);
    const bool is_it = std::equal(group.bytes.begin(), group.bytes.end(), &packet[70]);
    return is_there && is_it ? int{packet[62]} : 0;
  };
  const IpAddress router = *parse_ip("fe80::fe");
  EXPECT_EQ(take(stack, mld_query(1, router, 24)).kind, Inbound::Kind::kHandled);
  stack.on_time(stack.next_deadline());
  for (const IpAddress& group :
       {solicited_node_group(config.ipv6.address),
        solicited_node_group(link_local_address(config.mac)), kDiscoveryGroupIpv6}) {
    EXPECT_EQ(type_to(group, group), 131) << to_string(group);
  }
  EXPECT_FALSE(stack.has_packet());
  stack.listen(false, kStart);
  EXPECT_EQ(type_to(kDiscoveryGroupIpv6, *parse_ip("ff02::2")), 132);

  stack.listen(true, kStart + seconds(260));
  Packet packet(stack.packet_bytes_max());
  packet.resize(
      stack.poll_packet(kStart + seconds(260), std::as_writable_bytes(std::span(packet))));
  EXPECT_EQ(packet.at(62), 143) << "nobody has asked by version 1 for long";
}

// A card is told of them once, so those of discovery are there before anybody listens.
TEST(StackDatagrams, NamesTheMacsOfAllGroupsOfItsFamilies) {
  using Macs = std::vector<MacAddress>;
  constexpr MacAddress kHosts{{0x01, 0x00, 0x5e, 0, 0, 1}}, kNodes{{0x33, 0x33, 0, 0, 0, 1}};
  constexpr MacAddress kOfMac{{0x33, 0x33, 0xff, 0xa, 0xb, 0xc}};
  constexpr MacAddress kOfAddress{{0x33, 0x33, 0xff, 0xd, 0xe, 0xf}};
  StackConfig config = config_of({{2, 0, 0, 0xa, 0xb, 0xc}}, kOurAddress, *parse_ip("fd00::d:e0f"));
  EXPECT_EQ(Stack(config).groups(),
            (Macs{kHosts, kGroupMac, kNodes, kGroupMacIpv6, kOfMac, kOfAddress}));
  config.address = {};
  config.ipv6.address = *parse_ip("fd00::a:b0c");  // in one group with the link-local address
  EXPECT_EQ(Stack(config).groups(), (Macs{kNodes, kGroupMacIpv6, kOfMac}));
  config.address = kOurAddress;
  config.ipv6 = {};
  EXPECT_EQ(Stack(config).groups(), (Macs{kHosts, kGroupMac}));
}

TEST(StackDatagrams, JoinsAndLeavesItsGroupByMld) {
  StackConfig config = ours();
  config.address = {};
  Stack stack(config);
  // The type of the last of so many records, of the discovery group; 0: there is none.
  const auto last_record = [](const Packet& report, std::size_t records) {
    if (report.size() != 70 + 20 * records || report[62] != 143) return 0;
    const std::size_t at = report.size() - 20;
    const auto& group = kDiscoveryGroupIpv6.bytes;
    return std::equal(group.begin(), group.end(), &report[at + 4]) ? int{report[at]} : 0;
  };
  stack.listen(true, kStart);
  EXPECT_EQ(last_record(poll(stack), 3), 2);
  EXPECT_FALSE(stack.has_packet());
  stack.on_time(kStart + seconds(1));
  EXPECT_EQ(last_record(poll(stack), 3), 2);

  const IpAddress router = *parse_ip("fe80::fe");
  EXPECT_EQ(take(stack, mld_query(1, router)).kind, Inbound::Kind::kHandled);
  ASSERT_LE(stack.next_deadline(), kStart + seconds(1));
  stack.on_time(stack.next_deadline());
  EXPECT_EQ(last_record(poll(stack), 3), 2);
  for (const Packet& query : {mld_query(64, router), mld_query(1, kPeerIpv6)}) {
    EXPECT_EQ(take(stack, query).reason, DropReason::kGroupMessage);
  }

  stack.listen(false, kStart);
  EXPECT_EQ(last_record(poll(stack), 1), 3);
  EXPECT_FALSE(stack.has_packet());
}

}  // namespace
}  // namespace ringroad::test

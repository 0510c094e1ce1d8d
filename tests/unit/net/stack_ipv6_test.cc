// The stack over IPv6: what it believes of a packet, what it answers, and what leaves it. Every
// packet is written by hand (ipv6_packets.h) and lies at the end of its own allocation.
#include <gtest/gtest.h>

#include <cstring>

#include "dataplane/net/stack.h"
#include "tests/unit/net/bad_packets.h"
#include "tests/unit/net/ipv6_packets.h"

namespace ringroad::test {
namespace {

const IpAddress kRouterIpv6 = *parse_ip("fe80::fe");
const IpAddress kFarIpv6 = *parse_ip("2001:db8::5");
const MacAddress kMovedMac{{0x02, 0, 0, 0, 0, 0x77}};

StackConfig ipv6_config(std::uint32_t mtu = 1500) {
  return {.mac = kOurMac,
          .udp_port = 8801,
          .mtu = mtu,
          .ipv6 = {.address = kOurIpv6, .prefix_length = 64, .gateway = kRouterIpv6}};
}

Packet with(Packet packet, std::size_t at, unsigned value) {
  packet.at(at) = static_cast<std::uint8_t>(value);
  return packet;
}
// With a byte of the ICMPv6 message changed, and its checksum right.
Packet with_message(Packet packet, std::size_t at, unsigned value) {
  packet = with(std::move(packet), kIpv6BodyAt + at, value);
  fix_ipv6_checksum(packet, 2);
  return packet;
}

TEST(StackIpv6, AcceptsWhatTheStandardsAllow) {
  Packet padded = udp6_packet("hi");
  padded.resize(80, 0xaa);
  Packet summed = udp6_packet("hi");
  fix_ipv6_checksum(summed, 6);
  const std::pair<const char*, Packet> cases[] = {
      {"no checksum", udp6_packet("hi")},
      {"a checksum", summed},
      {"Ethernet padding", padded},
      {"a priority tag", tagged(udp6_packet("hi"), 0xe000)},
      {"a traffic class and a flow label", with(udp6_packet("hi"), 15, 0xff)},
      {"our link-local address", udp6_packet("hi", {.destination = kOurLinkLocal})},
      {"a source off-link", udp6_packet("hi", {.source = kFarIpv6})},
  };
  for (const auto& [name, packet] : cases) {
    Stack stack(ipv6_config());
    const Taken taken = take(stack, packet);
    ASSERT_EQ(taken.kind, Inbound::Kind::kFrame) << name << drop_reason_name(taken.reason);
    EXPECT_EQ(taken.text, "hi") << name;
    EXPECT_EQ(taken.source_port, 40'000) << name;
  }
}

// Our own packet as a router has seen it, from its IPv6 header on.
Packet quoted_ipv6(const Ipv6Fields& fields = {.source = kOurIpv6, .destination = kPeerIpv6}) {
  Packet packet = udp6_packet("frame", fields);
  packet.erase(packet.begin(), packet.begin() + 14);
  return packet;
}

std::vector<BadPacket> bad_ipv6_packets() {
  const Packet udp = udp6_packet("hello");
  const Packet asks = solicitation_packet();
  const Packet tells = advertisement_packet();
  const auto sent_by = [](const char* source) {
    return udp6_packet("hello", {.source = *parse_ip(source)});
  };
  const auto udp_next = [](unsigned next_header) {
    return udp6_packet("hello", {.next_header = next_header});
  };
  const auto probe = [](const Ipv6Fields& fields, std::optional<MacAddress> mac) {
    return icmpv6_packet(fields, neighbour_body(135, 0, kOurIpv6, mac));
  };
  const IpAddress none{};
  const std::size_t option = 24;  // in a message
  Packet wrong_sum = udp6_packet("hello");
  set16(wrong_sum, kIpv6BodyAt + 6, 0x1234);
  using R = DropReason;
  return {
      {"IPv4", udp_packet("hello"), R::kEtherType},
      {"ARP", arp_packet(), R::kEtherType},
      {"in an Ethernet broadcast", udp6_packet("hello", {.to = kMacBroadcast}),
       R::kEthernetNotOurs},

      {"version 4", with(udp, 14, 0x40), R::kIpv6Malformed},
      {"a length beyond the packet", with(udp, 19, 14), R::kIpv6Malformed},
      {"to another address", udp6_packet("hello", {.destination = kPeerIpv6}), R::kIpv6NotOurs},
      {"a frame to all nodes",
       udp6_packet("hello", {.to = kAllNodesMac, .destination = kAllNodesGroup}), R::kIpv6NotOurs},
      {"from ::", sent_by("::"), R::kIpv6Source},
      {"from loopback", sent_by("::1"), R::kIpv6Source},
      {"from multicast", sent_by("ff02::1"), R::kIpv6Source},
      {"from an IPv4-mapped address", sent_by("::ffff:10.0.0.2"), R::kIpv6Source},
      {"from our own address", sent_by("fd00::1"), R::kIpv6Source},
      {"hop-by-hop options", udp_next(0), R::kIpv6Extension},
      {"a fragment", udp_next(44), R::kIpv6Extension},
      {"TCP", udp_next(6), R::kIpv6Protocol},
      {"a UDP checksum", wrong_sum, R::kUdpChecksum},
      {"another UDP port", with(udp, kIpv6BodyAt + 3, 0), R::kUdpPort},

      {"an ICMPv6 checksum", with(echo6_packet(8), 62, 0xff), R::kIcmpChecksum},
      {"a parameter problem", icmpv6_packet({}, echo_body(48, 4)), R::kIcmpType},
      {"a router's advertisement", icmpv6_packet({}, echo_body(8, 134)), R::kIcmpType},
      {"an echo longer than the MTU", echo6_packet(1'453), R::kIcmpMalformed},

      {"a solicitation that a router passed on", with(asks, 21, 254), R::kNdpMalformed},
      {"an advertisement that a router passed on", with(tells, 21, 254), R::kNdpMalformed},
      {"a code", with_message(asks, 1, 1), R::kNdpMalformed},
      {"a group as target", with_message(asks, 8, 0xff), R::kNdpMalformed},
      {"an option without a length", with_message(asks, option + 1, 0), R::kNdpMalformed},
      {"an option beyond the packet", with_message(asks, option + 1, 2), R::kNdpMalformed},
      {"a group's MAC", with_message(asks, option + 2, 1), R::kNdpMalformed},
      {"a probe that names a MAC",
       probe({.to = kOurGroupMac, .source = none, .destination = kOurGroup, .hop_limit = 255},
             kPeerMac),
       R::kNdpMalformed},
      {"a probe to us alone", probe({.source = none, .hop_limit = 255}, {}), R::kNdpMalformed},
      {"a reply to all",
       icmpv6_packet({.to = kAllNodesMac, .destination = kAllNodesGroup, .hop_limit = 255},
                     neighbour_body(136, 0x60, kPeerIpv6, kPeerMac)),
       R::kNdpMalformed},
      {"a solicitation for another address", solicitation_packet(*parse_ip("fd00:0:0:1::1")),
       R::kNdpNotOurs},
      {"our own solicitation come back",
       probe({.to = kOurGroupMac,
              .from = kOurMac,
              .source = none,
              .destination = kOurGroup,
              .hop_limit = 255},
             {}),
       R::kNdpNotOurs},
      {"a reply that nobody asked for", tells, R::kNdpUnsolicited},
      {"somebody with our address", advertisement_packet(kOurIpv6), R::kNdpConflict},
      {"somebody with our link-local address", advertisement_packet(kOurLinkLocal),
       R::kNdpConflict},
      {"a question from our own address",
       probe({.source = kOurLinkLocal, .hop_limit = 255}, kPeerMac), R::kNdpConflict},
  };
}

TEST(StackIpv6, RefusesAndCountsEachKindOfBadPacketByItsReason) {
  expect_refused(bad_ipv6_packets(), ipv6_config(), DropReason::kNdpConflict);
}

TEST(StackIpv6, RefusesEveryTruncationOfEveryKindOfPacket) {
  for (const Packet& whole : {udp6_packet("hello"), solicitation_packet(), advertisement_packet(),
                              echo6_packet(56), too_big_packet(1'400, quoted_ipv6())}) {
    Stack stack(ipv6_config());
    for (std::size_t size = 0; size < whole.size(); ++size) {
      Packet cut(whole.begin(), whole.begin() + static_cast<std::ptrdiff_t>(size));
      EXPECT_EQ(take(stack, cut).kind, Inbound::Kind::kDropped) << size << " of " << whole.size();
      // Also when the header says that the packet is no longer than that.
      if (size < kIpv6BodyAt) continue;
      set16(cut, 18, static_cast<unsigned>(size - kIpv6BodyAt));
      (void)take(stack, cut);
    }
    EXPECT_EQ(stack.statistics().frames, 0u);
    EXPECT_FALSE(stack.has_packet());
  }
}

TEST(StackIpv6, TakesIpv6OnlyWithAnAddressOfIt) {
  Stack stack({.mac = kOurMac, .address = kOurAddress, .udp_port = 8801});
  EXPECT_EQ(take(stack, udp6_packet("hello")).reason, DropReason::kEtherType);
  EXPECT_EQ(take(stack, solicitation_packet()).reason, DropReason::kEthernetNotOurs);
}

TEST(StackIpv6, SpeaksBothFamiliesWithAnAddressOfEach) {
  StackConfig both = ipv6_config();
  both.address = kOurAddress;
  Stack stack(both);
  EXPECT_EQ(take(stack, udp_packet("hello")).source, kPeerAddress);
  EXPECT_EQ(take(stack, udp6_packet("hello")).source, kPeerIpv6);
  auto four = stack.destination(kPeerAddress, 8801, 50'000);
  auto six = stack.destination(kPeerIpv6, 8801, 50'000);
  EXPECT_EQ(four.headroom_bytes(), 42u);
  EXPECT_EQ(six.headroom_bytes(), 62u);
  EXPECT_EQ(stack.headroom_bytes(), 42u);
  EXPECT_EQ(stack.payload_bytes_max(four), 1'472u);
  EXPECT_EQ(stack.payload_bytes_max(six), 1'452u);
}

// ---- neighbour discovery ----

// Our advertisement of the address `own` to a neighbour.
Packet advertisement_of(const IpAddress& own, unsigned flags, const MacAddress& to,
                        const IpAddress& destination) {
  return icmpv6_packet(
      {.to = to, .from = kOurMac, .source = own, .destination = destination, .hop_limit = 255},
      neighbour_body(136, flags, own, kOurMac));
}

TEST(StackIpv6, AnswersASolicitationAndLearnsItsSender) {
  for (const IpAddress& own : {kOurIpv6, kOurLinkLocal}) {
    Stack stack(ipv6_config());
    EXPECT_EQ(take(stack, solicitation_packet(own)).kind, Inbound::Kind::kHandled);
    EXPECT_EQ(poll(stack), advertisement_of(own, 0x60, kPeerMac, kPeerIpv6));
    EXPECT_FALSE(stack.has_packet());
    auto peer = stack.destination(kPeerIpv6, 8801, 50'000);
    EXPECT_EQ(stack.route(peer, kStart), Route::kReady);
  }
}

TEST(StackIpv6, TellsAllNodesWhenSomebodyLooksForOurAddress) {
  Stack stack(ipv6_config());
  const Packet probe = icmpv6_packet(
      {.to = kOurGroupMac, .source = IpAddress{}, .destination = kOurGroup, .hop_limit = 255},
      neighbour_body(135, 0, kOurIpv6, {}));
  EXPECT_EQ(take(stack, probe).kind, Inbound::Kind::kHandled);
  EXPECT_EQ(poll(stack), advertisement_of(kOurIpv6, 0x20, kAllNodesMac, kAllNodesGroup));
  EXPECT_EQ(stack.neighbours().size(), 0u);
}

TEST(StackIpv6, KeepsNoMoreAnswersThanItsQueueHolds) {
  Stack stack(ipv6_config());
  for (std::size_t i = 0; i < Stack::kNeighbourRepliesMax + 5; ++i) {
    (void)take(stack, solicitation_packet());
  }
  EXPECT_EQ(drops(stack, DropReason::kNdpQueueFull), 5u);
}

TEST(StackIpv6, DefendsItsAddressOnceInTenSeconds) {
  Stack stack(ipv6_config());
  const Packet claim = advertisement_packet(kOurIpv6, kMovedMac);
  for (int i = 0; i < 3; ++i) (void)take(stack, claim, kStart + seconds(i));
  EXPECT_EQ(drops(stack, DropReason::kNdpConflict), 3u);
  int packets = 0;
  while (!poll(stack).empty()) ++packets;
  EXPECT_EQ(packets, 5) << "one announcement";
}

// The report of groups, then for each address a probe and an advertisement.
TEST(StackIpv6, AnnouncesItsGroupsAndItsAddresses) {
  Stack stack(ipv6_config());
  stack.announce();
  const Packet report = poll(stack);
  ASSERT_EQ(report.size(), 14u + 40 + 8 + 8 + 2 * 20);
  const MacAddress readers{{0x33, 0x33, 0, 0, 0, 0x16}};
  EXPECT_EQ(std::memcmp(report.data(), readers.bytes.data(), 6), 0);
  EXPECT_EQ(report[21], 1) << "no router passes it on";
  EXPECT_EQ(get16(report, 54), 58u << 8) << "behind the hop-by-hop options comes ICMPv6";
  EXPECT_EQ(report[62], 143);
  EXPECT_EQ(get16(report, 68), 2u);
  EXPECT_EQ(std::memcmp(&report[74], kOurGroup.bytes.data(), 16), 0);
  // The checksum covers the message alone, and not the options before it.
  Packet summed(report.begin() + 22, report.begin() + 54);
  put32(summed, 48);
  put32(summed, 58);
  summed.insert(summed.end(), report.begin() + 62, report.end());
  EXPECT_EQ(simple_checksum(summed), 0u);

  for (const IpAddress& own : {kOurIpv6, kOurLinkLocal}) {
    const Packet probe = icmpv6_packet({.to = kOurGroupMac,
                                        .from = kOurMac,
                                        .source = IpAddress{},
                                        .destination = kOurGroup,
                                        .hop_limit = 255},
                                       neighbour_body(135, 0, own, {}));
    EXPECT_EQ(poll(stack), probe);
    EXPECT_EQ(poll(stack), advertisement_of(own, 0x20, kAllNodesMac, kAllNodesGroup));
  }
  EXPECT_FALSE(stack.has_packet());
  EXPECT_EQ(stack.next_deadline(), kStart + Stack::kReportEvery);
  stack.on_time(stack.next_deadline());
  EXPECT_EQ(poll(stack), report) << "again, since switches forget";
  EXPECT_FALSE(stack.has_packet());
}

// ---- out ----

// Asks for the peer's MAC and is answered.
void resolve(Stack& stack, Stack::Destination& peer, const MacAddress& mac = kPeerMac) {
  EXPECT_EQ(stack.route(peer, kStart), Route::kResolving);
  while (!poll(stack).empty()) {
  }
  EXPECT_EQ(take(stack, advertisement_packet(peer.address(), mac)).kind, Inbound::Kind::kHandled);
  ASSERT_EQ(stack.route(peer, kStart), Route::kReady);
}

TEST(StackIpv6, AsksThePeersGroupAndBuildsItsHeaders) {
  Stack stack(ipv6_config());
  auto peer = stack.destination(kPeerIpv6, 8802, 50'001);
  EXPECT_EQ(stack.route(peer, kStart), Route::kResolving);
  const IpAddress group = *parse_ip("ff02::1:ff00:2");
  EXPECT_EQ(poll(stack), icmpv6_packet({.to = {{0x33, 0x33, 0xff, 0, 0, 2}},
                                        .from = kOurMac,
                                        .source = kOurIpv6,
                                        .destination = group,
                                        .hop_limit = 255},
                                       neighbour_body(135, 0, kPeerIpv6, kOurMac)));
  EXPECT_EQ(take(stack, advertisement_packet()).kind, Inbound::Kind::kHandled);
  ASSERT_EQ(stack.route(peer, kStart), Route::kReady);

  Packet body = udp_body("hello", 8802);
  set16(body, 0, 50'001);
  Packet expected = ipv6_packet(
      {.to = kPeerMac, .from = kOurMac, .source = kOurIpv6, .destination = kPeerIpv6}, body);
  Packet packet = encapsulated(stack, peer, "hello");
  const unsigned label = get16(packet, 16);
  EXPECT_NE(label, 0u);
  packet[15] = 0;
  set16(packet, 16, 0);
  EXPECT_EQ(packet, expected);

  auto lane = stack.destination(kPeerIpv6, 8802, 50'002);
  ASSERT_EQ(stack.route(lane, kStart), Route::kReady);
  EXPECT_NE(get16(encapsulated(stack, lane, ""), 16), label) << "each lane has its own flow";
}

TEST(StackIpv6, GoesThroughTheGatewayWhenThePeerIsOffLink) {
  Stack stack(ipv6_config());
  auto far = stack.destination(kFarIpv6, 8801, 50'001);
  EXPECT_EQ(stack.route(far, kStart), Route::kResolving);
  EXPECT_EQ(take(stack, advertisement_packet(kRouterIpv6, kMovedMac)).kind,
            Inbound::Kind::kHandled);
  ASSERT_EQ(stack.route(far, kStart), Route::kReady);
  const Packet packet = encapsulated(stack, far, "");
  EXPECT_EQ(std::memcmp(packet.data(), kMovedMac.bytes.data(), 6), 0);
  EXPECT_EQ(std::memcmp(&packet[38], kFarIpv6.bytes.data(), 16), 0);
}

TEST(StackIpv6, ReachesEverybodyThroughAGatewayOutsideThePrefix) {
  StackConfig alone = ipv6_config();
  alone.ipv6 = {.address = kOurIpv6, .prefix_length = 128, .gateway = kFarIpv6};
  Stack stack(alone);
  auto peer = stack.destination(kPeerIpv6, 8801, 50'001);
  EXPECT_EQ(stack.route(peer, kStart), Route::kResolving);
  EXPECT_EQ(take(stack, advertisement_packet(kFarIpv6, kMovedMac)).kind, Inbound::Kind::kHandled);
  ASSERT_EQ(stack.route(peer, kStart), Route::kReady);
  EXPECT_EQ(std::memcmp(encapsulated(stack, peer, "").data(), kMovedMac.bytes.data(), 6), 0);
}

TEST(StackIpv6, HasNoWayToWhatCannotBeReached) {
  StackConfig alone = ipv6_config();
  alone.ipv6.gateway.reset();
  Stack stack(alone);
  for (const char* address :
       {"::", "::1", "ff02::1", "fd00::1", "fe80::52:52ff:fe00:1", "2001:db8::5", "10.0.0.2"}) {
    auto nowhere = stack.destination(*parse_ip(address), 8801, 50'001);
    EXPECT_EQ(stack.route(nowhere, kStart), Route::kUnreachable) << address;
  }
  EXPECT_FALSE(stack.has_packet());
  auto neighbour = stack.destination(*parse_ip("fe80::2"), 8801, 50'001);
  EXPECT_EQ(stack.route(neighbour, kStart), Route::kResolving);
}

TEST(StackIpv6, FollowsAPeerWhoseMacChangesWhenItSaysSo) {
  Stack stack(ipv6_config());
  auto peer = stack.destination(kPeerIpv6, 8801, 50'001);
  resolve(stack, peer);
  const auto claim = [](unsigned flags) {
    return icmpv6_packet({.to = kAllNodesMac, .destination = kAllNodesGroup, .hop_limit = 255},
                         neighbour_body(136, flags, kPeerIpv6, kMovedMac));
  };
  const auto next_hop = [&] {
    EXPECT_EQ(stack.route(peer, kStart), Route::kReady);
    MacAddress mac;
    std::memcpy(mac.bytes.data(), encapsulated(stack, peer, "").data(), 6);
    return mac;
  };
  (void)take(stack, claim(0));
  EXPECT_EQ(next_hop(), kPeerMac) << "without the flag \"override\"";
  (void)take(stack, claim(0x20));
  EXPECT_EQ(next_hop(), kMovedMac);
}

// The kernel leaves the option out when it was asked at its MAC.
TEST(StackIpv6, TakesAnAnswerWithoutAnOptionForItsSendersMac) {
  Stack stack(ipv6_config());
  auto peer = stack.destination(kPeerIpv6, 8801, 50'001);
  EXPECT_EQ(stack.route(peer, kStart), Route::kResolving);
  const Packet answer = icmpv6_packet({.hop_limit = 255}, neighbour_body(136, 0x40, kPeerIpv6, {}));
  EXPECT_EQ(take(stack, answer).kind, Inbound::Kind::kHandled);
  EXPECT_EQ(stack.route(peer, kStart), Route::kReady);
}

// ---- ICMPv6 ----

TEST(StackIpv6, AnswersEchoRequestsUpToTheMtu) {
  Stack stack(ipv6_config(9'000));
  for (const std::size_t data_bytes : {0, 1, 56, 1'452, 8'952}) {
    EXPECT_EQ(take(stack, echo6_packet(data_bytes)).kind, Inbound::Kind::kHandled);
    Packet expected = icmpv6_packet(
        {.to = kPeerMac, .from = kOurMac, .source = kOurIpv6, .destination = kPeerIpv6},
        echo_body(data_bytes, 129));
    expected.resize(std::max<std::size_t>(expected.size(), 60));
    EXPECT_EQ(poll(stack), expected) << data_bytes;
  }
  EXPECT_EQ(stack.neighbours().size(), 0u) << "unknown hosts' echoes take no entry";
}

TEST(StackIpv6, HandsOutARoutersWordThatAPacketWasTooBig) {
  Stack stack(ipv6_config());
  const Taken taken = take(stack, too_big_packet(1'400, quoted_ipv6()));
  ASSERT_EQ(taken.kind, Inbound::Kind::kTooLong) << drop_reason_name(taken.reason);
  EXPECT_EQ(taken.mtu, 1'400);
  EXPECT_EQ(taken.source, kPeerIpv6);
  EXPECT_EQ(taken.source_port, 8801);
  EXPECT_EQ(taken.own_port, 40'000);
  EXPECT_EQ(taken.text, "frame");
  EXPECT_FALSE(stack.has_packet());
}

TEST(StackIpv6, BelievesNoRouterThatQuotesAnotherPacketOrNamesAnImpossibleMtu) {
  Packet cut = quoted_ipv6();
  cut.resize(47);
  const Packet bad[] = {
      too_big_packet(1'279, quoted_ipv6()),
      too_big_packet(1'400, quoted_ipv6({.source = kPeerIpv6, .destination = kOurIpv6})),
      too_big_packet(1'400,
                     quoted_ipv6({.source = kOurIpv6, .destination = kPeerIpv6, .next_header = 6})),
      too_big_packet(1'400, cut),
      too_big_packet(1'400, {}),
  };
  for (const Packet& packet : bad) {
    Stack stack(ipv6_config());
    EXPECT_EQ(take(stack, packet).kind, Inbound::Kind::kDropped) << packet.size();
  }
}

}  // namespace
}  // namespace ringroad::test

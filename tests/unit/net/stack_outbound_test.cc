// Routes and headers: what leaves is compared with packets written by hand, and read back by a
// second stack.
#include <gtest/gtest.h>

#include <cstring>

#include "dataplane/net/stack.h"
#include "tests/unit/net/ipv6_packets.h"

namespace ringroad::test {
namespace {

StackConfig without_gateway() {
  return {.mac = kOurMac, .address = kOurAddress, .prefix_length = 24, .udp_port = 8801};
}

Packet reply_from(Ipv4Address sender, MacAddress mac = kPeerMac) {
  return arp_packet(
      {.to = kOurMac, .operation = 2, .sender_mac = mac, .sender = sender, .target_mac = kOurMac});
}

void answer(Stack& stack, Ipv4Address sender, MacAddress mac = kPeerMac, Nanos now = kStart) {
  EXPECT_EQ(take(stack, reply_from(sender, mac), now).kind, Inbound::Kind::kHandled);
}

// The peer's port 8802, after the peer was asked for its MAC and answered.
Stack::Destination known_peer(Stack& stack) {
  auto peer = stack.destination(kPeerAddress, 8802, 50'001);
  EXPECT_EQ(stack.route(peer, kStart), Route::kResolving);
  EXPECT_EQ(asked_for(stack), kPeerAddress);
  answer(stack, kPeerAddress);
  EXPECT_EQ(stack.route(peer, kStart), Route::kReady);
  return peer;
}

TEST(StackOutbound, ResolvesAnOnLinkPeerAndBuildsItsHeaders) {
  Stack stack(without_gateway());
  const auto peer = known_peer(stack);

  Packet body;
  put16(body, 50'001);
  put16(body, 8802);
  put16(body, 13);
  put16(body, 0);
  for (const char c : std::string_view("hello")) body.push_back(static_cast<std::uint8_t>(c));
  Packet expected =
      ipv4_packet({.to = kPeerMac, .source = kOurAddress, .destination = kPeerAddress}, body);
  std::memcpy(expected.data() + 6, kOurMac.bytes.data(), 6);
  set16(expected, 18, 0);  // identification
  fix_ipv4_checksum(expected);
  EXPECT_EQ(encapsulated(stack, peer, "hello"), expected);
}

TEST(StackOutbound, TagsWhatItSendsInAVlan) {
  StackConfig in_vlan = without_gateway();
  in_vlan.vlan_id = 4'094;
  Stack tagging(in_vlan), plain(without_gateway());
  auto peer = tagging.destination(kPeerAddress, 8802, 50'001);
  EXPECT_EQ(tagging.route(peer, kStart), Route::kResolving);
  const Packet request = poll(tagging);
  ASSERT_EQ(request.size(), 60u);
  EXPECT_EQ(get16(request, 12), 0x8100u);
  EXPECT_EQ(get16(request, 14), 4'094u);
  EXPECT_EQ(get16(request, 16), 0x0806u);
  const Packet reply = tagged(reply_from(kPeerAddress), 4'094);
  EXPECT_EQ(take(tagging, reply).kind, Inbound::Kind::kHandled);
  ASSERT_EQ(tagging.route(peer, kStart), Route::kReady);

  EXPECT_EQ(encapsulated(tagging, peer, "hello"),
            tagged(encapsulated(plain, known_peer(plain), "hello"), 4'094));
}

TEST(StackOutbound, SetsTheConfiguredDscp) {
  StackConfig marking = without_gateway();
  marking.dscp = 46;
  Stack stack(marking);
  const Packet packet = encapsulated(stack, known_peer(stack), "hello");
  EXPECT_EQ(get16(packet, 14), 0x45b8u);
  EXPECT_EQ(internet_checksum(std::as_bytes(std::span(packet)).subspan(14, 20)), 0u);
}

void expect_every_length_is_taken(std::uint16_t vlan, bool fill, const IpAddress& to) {
  StackConfig ours = without_gateway();
  ours.mtu = 1'600;
  ours.vlan_id = vlan;
  ours.fill_udp_checksum = fill;
  ours.ipv6 = {.address = kOurIpv6, .prefix_length = 64, .gateway = {}};
  StackConfig theirs = ours;
  theirs.mac = kPeerMac;
  theirs.address = kPeerAddress;
  theirs.ipv6.address = kPeerIpv6;
  Stack stack(ours), peer_stack(theirs);
  auto peer = stack.destination(to, 8801, 50'001);
  EXPECT_EQ(stack.route(peer, kStart), Route::kResolving);
  (void)take(peer_stack, poll(stack));
  (void)take(stack, poll(peer_stack));
  ASSERT_EQ(stack.route(peer, kStart), Route::kReady);
  for (std::size_t size = 0; size <= stack.payload_bytes_max(peer); ++size) {
    const std::string payload(size, static_cast<char>('a' + size % 26));
    const Packet packet = encapsulated(stack, peer, payload);
    const Taken taken = take(peer_stack, packet);
    ASSERT_EQ(taken.kind, Inbound::Kind::kFrame) << size << ' ' << drop_reason_name(taken.reason);
    ASSERT_EQ(taken.text, payload);
    ASSERT_EQ(get16(packet, peer.headroom_bytes() - 2) != 0, fill);
  }
}

TEST(StackOutbound, HeadersOfEveryPayloadLengthAreTakenByAnotherStack) {
  for (const std::uint16_t vlan : {std::uint16_t{0}, std::uint16_t{7}}) {
    for (const bool fill : {false, true}) {
      expect_every_length_is_taken(vlan, fill, kPeerAddress);
      expect_every_length_is_taken(vlan, fill, kPeerIpv6);
    }
  }
}

// RFC 768: a sum of zero is sent as all ones, since zero says that there is none. Among all
// payloads of two bytes are some that sum to it.
TEST(StackOutbound, NeverSendsAFilledChecksumOfZero) {
  StackConfig filled = without_gateway();
  filled.fill_udp_checksum = true;
  Stack stack(filled);
  const auto peer = known_peer(stack);
  int all_ones = 0;
  for (unsigned word = 0; word < 0x10000; ++word) {
    const char payload[] = {static_cast<char>(word >> 8), static_cast<char>(word)};
    const Packet packet = encapsulated(stack, peer, {payload, 2});
    ASSERT_NE(get16(packet, 40), 0u) << word;
    all_ones += get16(packet, 40) == 0xffff ? 1 : 0;
  }
  EXPECT_GE(all_ones, 1);
}

TEST(StackOutbound, GoesThroughTheGatewayWhenThePeerIsOffLink) {
  StackConfig with_gateway = without_gateway();
  with_gateway.gateway = kGateway;
  Stack stack(with_gateway);
  auto far = stack.destination(kFar, 8801, 50'001);
  EXPECT_EQ(stack.route(far, kStart), Route::kResolving);
  EXPECT_EQ(asked_for(stack), kGateway);
  answer(stack, kGateway);
  EXPECT_EQ(stack.route(far, kStart), Route::kReady);
  const Packet packet = encapsulated(stack, far, "");
  EXPECT_EQ(get16(packet, 30) << 16 | get16(packet, 32), kFar.value);
}

StackConfig alone_in_its_prefix() {
  StackConfig config = our_config();
  config.prefix_length = 32;
  return config;
}

TEST(StackOutbound, ReachesEverybodyThroughAGatewayOutsideThePrefix) {
  Stack stack(alone_in_its_prefix());
  auto peer = stack.destination(kPeerAddress, 8801, 50'001);
  EXPECT_EQ(stack.route(peer, kStart), Route::kResolving);
  EXPECT_EQ(asked_for(stack), kGateway);
  answer(stack, kGateway);
  ASSERT_EQ(stack.route(peer, kStart), Route::kReady);
  const Packet packet = encapsulated(stack, peer, "");
  EXPECT_EQ(get16(packet, 30) << 16 | get16(packet, 32), kPeerAddress.value);
}

TEST(StackOutbound, BehindSuchAGatewayItAnswersARouterThatAsksFromAnyAddress) {
  for (const Ipv4Address router : {kGateway, kFar}) {
    Stack stack(alone_in_its_prefix());
    EXPECT_EQ(take(stack, arp_packet({.sender = router})).kind, Inbound::Kind::kHandled);
    const Packet reply = poll(stack);
    ASSERT_EQ(reply.size(), 60u);
    EXPECT_EQ(get16(reply, 20), 2u);
    EXPECT_EQ(get16(reply, 38) << 16 | get16(reply, 40), router.value);
    EXPECT_EQ(take(stack, reply_from(kPeerAddress)).reason, DropReason::kArpUnsolicited);
  }
}

TEST(StackOutbound, HasNoWayToWhatCannotBeReached) {
  Stack stack(without_gateway());
  for (const std::uint32_t address :
       {kFar.value, 0u, 0xffffffffu, 0x0a0000ffu, 0x0a000000u, 0xe0000001u, kOurAddress.value}) {
    auto nowhere = stack.destination(Ipv4Address{address}, 8801, 50'001);
    EXPECT_EQ(stack.route(nowhere, kStart), Route::kUnreachable) << std::hex << address;
  }
  EXPECT_FALSE(stack.has_packet()) << "nothing is asked for addresses that cannot answer";
}

TEST(StackOutbound, TakesAWholeNetworkAsOnLinkWhenThePrefixIsZeroAndNoneWhenItIs32) {
  StackConfig everything = without_gateway();
  everything.prefix_length = 0;
  Stack wide(everything);
  auto far = wide.destination(kFar, 8801, 50'001);
  EXPECT_EQ(wide.route(far, kStart), Route::kResolving);
  StackConfig alone = without_gateway();
  alone.prefix_length = 32;
  Stack narrow(alone);
  auto peer = narrow.destination(kPeerAddress, 8801, 50'001);
  EXPECT_EQ(narrow.route(peer, kStart), Route::kUnreachable);
}

TEST(StackOutbound, SaysUnreachableWhenNobodyAnswersAndTriesAgain) {
  Stack stack(without_gateway());
  auto peer = stack.destination(kPeerAddress, 8801, 50'001);
  EXPECT_EQ(stack.route(peer, kStart), Route::kResolving);
  int requests = 0;
  while (stack.next_deadline() <= kStart + milliseconds(1'400)) {
    while (!poll(stack).empty()) ++requests;
    stack.on_time(stack.next_deadline());
  }
  EXPECT_EQ(requests, 3);
  EXPECT_EQ(stack.route(peer, kStart + milliseconds(1'500)), Route::kUnreachable);
  stack.on_time(kStart + milliseconds(2'500));
  EXPECT_EQ(stack.route(peer, kStart + milliseconds(2'500)), Route::kResolving);
}

TEST(StackOutbound, FollowsAPeerWhoseMacChanges) {
  Stack stack(without_gateway());
  auto peer = known_peer(stack);
  const MacAddress moved{{0x02, 0, 0, 0, 0, 0x77}};
  const Packet claim =
      arp_packet({.sender_mac = moved, .sender = kPeerAddress, .target = kPeerAddress});
  (void)take(stack, claim, kStart + microseconds(1));
  ASSERT_EQ(stack.route(peer, kStart + microseconds(1)), Route::kReady);
  EXPECT_EQ(std::memcmp(encapsulated(stack, peer, "").data(), moved.bytes.data(), 6), 0);
}

TEST(StackOutbound, StaysReadyThroughConfirmationsWhileThePeerAnswers) {
  Stack stack(without_gateway());
  auto peer = known_peer(stack);
  int confirmations = 0;
  for (int i = 0; i < 2'000; ++i) {  // 200 seconds
    const Nanos now = kStart + milliseconds(100) * i;
    stack.on_time(now);
    ASSERT_EQ(stack.route(peer, now), Route::kReady) << i;
    if (poll(stack).empty()) continue;
    ++confirmations;
    answer(stack, kPeerAddress, kPeerMac, now);
  }
  EXPECT_EQ(confirmations, 4);  // every 45 s
}

TEST(StackOutboundDeathTest, HeadersWithoutARouteAreOurOwnMistake) {
  Stack stack(without_gateway());
  auto peer = stack.destination(kPeerAddress, 8801, 50'001);
  std::byte headers[Stack::kHeadroomBytes];
  EXPECT_DEATH(stack.encapsulate(peer, headers, 0), "invariant");
}

}  // namespace
}  // namespace ringroad::test

// A stack of both families, fed with any sequence of packets, while it also talks to a peer of
// each, and listens for datagrams. The input is a list of steps: one byte of flags, two of length
// (little-endian), then a packet of that length.
//
//   bit 0  repair the checksum of the IPv4 header, of an IGMP or of an ICMPv6 message, so that what
//          is behind it is reached
//   bit 1  take what the stack has to say
//   bit 2  let time pass, by a second times the flags' upper half
//   bit 3  ask for the way to the peers, and build headers when there is one; send datagrams to
//          the peers, the groups and the packet's own last address, and listen anew
#include <algorithm>
#include <cstdint>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/lanes/packet_lane.h"
#include "dataplane/net/stack.h"
#include "tests/fuzz/input.h"
#include "tests/unit/net/ipv6_packets.h"

namespace {

using ringroad::Inbound;
using ringroad::Nanos;
using ringroad::Stack;
namespace test = ringroad::test;

void feed(Stack& stack, const test::Packet& packet, Nanos now) {
  const test::Exact exact(packet);
  const std::span<const std::byte> bytes = exact;
  const Inbound inbound = stack.on_packet(bytes, now);
  const std::size_t lane = ringroad::lane_of(bytes, 8801);
  if (inbound.kind == Inbound::Kind::kFrame && inbound.payload.size() > 2 &&
      packet[0] % 2 == 0) {  // to our own MAC
    RR_CHECK(lane == std::to_integer<std::size_t>(inbound.payload[2]));
  }
  RR_CHECK(inbound.kind != Inbound::Kind::kTooLong || lane == ringroad::kAllLanes);
  if (inbound.kind == Inbound::Kind::kDatagram) {
    RR_CHECK(lane == 0);
    RR_CHECK(!inbound.payload.empty() && inbound.payload.size() <= ringroad::kDatagramBytesMax);
  } else if (inbound.kind != Inbound::Kind::kFrame && inbound.kind != Inbound::Kind::kTooLong) {
    return;
  }
  RR_CHECK(packet.size() >= Stack::kHeadroomBytes);
  RR_CHECK(inbound.payload.size() <= packet.size() - Stack::kHeadroomBytes);
  if (inbound.payload.empty()) return;
  RR_CHECK(inbound.payload.data() > bytes.data());
  RR_CHECK(&inbound.payload.back() <= &bytes.back());
}

void take_packets(Stack& stack, Nanos now) {
  std::vector<std::byte> out(stack.packet_bytes_max());
  // At most: an announcement in seven packets, two of groups that it left, the queues, and a
  // request for each entry.
  std::size_t left = 9 + Stack::kNeighbourRepliesMax + Stack::kEchoRepliesMax +
                     Stack::kDatagramsMax + ringroad::NeighbourCache::kEntries;
  while (stack.has_packet()) {
    const std::size_t bytes = stack.poll_packet(now, out);
    RR_CHECK(bytes >= 60 && bytes <= out.size());
    RR_CHECK(left-- > 0);
  }
  RR_CHECK(stack.poll_packet(now, out) == 0);
}

void repair(test::Packet& packet) {
  if (packet.size() < 34) return;
  const bool is_ipv6 = test::get16(packet, 12) == 0x86dd;
  if (!is_ipv6) {
    const std::size_t igmp_at = test::kIpv4At + (packet[test::kIpv4At] & 0xfu) * 4;
    if (packet[23] == 2 && packet.size() >= igmp_at + 8) {
      test::set16(packet, igmp_at + 2, 0);
      test::set16(packet, igmp_at + 2, test::simple_checksum(std::span(packet).subspan(igmp_at)));
    }
    return test::fix_ipv4_checksum(packet);
  }
  const bool is_icmp = packet.size() >= test::kIpv6BodyAt + 4 && packet[20] == 58;
  if (is_icmp) test::fix_ipv6_checksum(packet, 2);
}

// Builds headers if there is a way to the peer.
void send_to(Stack& stack, Stack::Destination& peer, Nanos now) {
  if (stack.route(peer, now) != ringroad::Route::kReady) return;
  std::vector<std::byte> headers(peer.headroom_bytes());
  stack.encapsulate(peer, headers.data(), 0);
}

void send_datagrams(Stack& stack, const test::Packet& packet, Nanos now) {
  ringroad::IpAddress last;
  if (packet.size() >= last.bytes.size()) std::copy_n(packet.end() - 16, 16, last.bytes.begin());
  for (const ringroad::IpAddress& to :
       {ringroad::IpAddress{test::kPeerAddress}, test::kPeerIpv6, ringroad::kDiscoveryGroup,
        ringroad::kDiscoveryGroupIpv6, last}) {
    (void)stack.send_datagram(to, 8899, std::as_bytes(std::span("beacon")), now);
  }
  stack.listen(false, now);
  stack.listen(true, now);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Stack stack({.mac = test::kOurMac,
               .address = test::kOurAddress,
               .prefix_length = 24,
               .udp_port = 8801,
               .mtu = 1500,
               .fill_udp_checksum = true,
               .ipv6 = {.address = test::kOurIpv6, .prefix_length = 64, .gateway = {}}});
  auto peer = stack.destination(test::kPeerAddress, 8801, 50'000);
  auto ipv6_peer = stack.destination(test::kPeerIpv6, 8801, 50'000);
  Nanos now = ringroad::seconds(1);
  stack.listen(true, now);
  ringroad::fuzz::Input input(data, size);
  while (input.size() >= 3) {
    const auto flags = input.take<std::uint8_t>();
    const auto piece = input.take_piece();
    test::Packet packet(piece.begin(), piece.end());
    if ((flags & 1) != 0) repair(packet);
    if ((flags & 4) != 0) now = now + ringroad::seconds(flags >> 4);
    stack.on_time(now);
    feed(stack, packet, now);
    if ((flags & 8) != 0) {
      send_to(stack, peer, now);
      send_to(stack, ipv6_peer, now);
      send_datagrams(stack, packet, now);
    }
    if ((flags & 2) != 0) take_packets(stack, now);
  }
  take_packets(stack, now);
  return 0;
}

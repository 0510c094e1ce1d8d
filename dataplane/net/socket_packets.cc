#include "dataplane/net/socket_packets.h"

#include <algorithm>

#include "dataplane/net/headers.h"
#include "dataplane/net/packet_writer.h"

namespace ringroad {
namespace {

// These return the bytes that they wrote.

std::size_t write_ethernet_to(std::span<std::byte> out, const IpAddress& to, MacAddress mac) {
  const bool is_group = to == kDiscoveryGroup || to.is_multicast();
  return write_ethernet(out, is_group ? mac_of_group(to) : mac, mac,
                        to.is_ipv4() ? ethernet::kTypeIpv4 : ethernet::kTypeIpv6, 0);
}

std::size_t write_ip(std::span<std::byte> out, const IpAddress& from, const IpAddress& to,
                     std::uint8_t protocol, std::size_t body_bytes) {
  if (to.is_ipv4()) {
    write_ipv4(out, from.ipv4(), to.ipv4(), protocol, ipv4::kBytes + body_bytes);
    return ipv4::kBytes;
  }
  write_ipv6(out, from, to, protocol, body_bytes, kHopsMax);
  return ipv6::kBytes;
}

std::size_t write_ip_and_udp(std::span<std::byte> out, const UdpDatagram& datagram) {
  const auto udp_bytes = static_cast<std::uint16_t>(udp::kBytes + datagram.payload.size());
  const std::size_t at =
      write_ip(out, datagram.from.address, datagram.to.address, ipv4::kProtocolUdp, udp_bytes);
  store_be(&out[at + udp::kSourcePort], datagram.from.port);
  store_be(&out[at + udp::kDestinationPort], datagram.to.port);
  store_be(&out[at + udp::kLength], udp_bytes);
  store_be<std::uint16_t>(&out[at + udp::kChecksum], 0);
  return at + udp::kBytes;
}

}  // namespace

std::optional<UdpDatagram> datagram_in(std::span<const std::byte> packet) {
  const std::size_t at = find_udp(packet.data());
  if (at == 0) return std::nullopt;
  const auto ip = packet.subspan(at);
  const bool is_ipv4 = ip[ipv4::kVersionAndWords] == std::byte{0x45};
  const auto body = ip.subspan(is_ipv4 ? ipv4::kBytes : ipv6::kBytes);
  return UdpDatagram{
      .from = {is_ipv4 ? load_ipv4(&ip[ipv4::kSource]) : load_ipv6(&ip[ipv6::kSource]),
               load_be<std::uint16_t>(&body[udp::kSourcePort])},
      .to = {is_ipv4 ? load_ipv4(&ip[ipv4::kDestination]) : load_ipv6(&ip[ipv6::kDestination]),
             load_be<std::uint16_t>(&body[udp::kDestinationPort])},
      .payload = body.first(load_be<std::uint16_t>(&body[udp::kLength])).subspan(udp::kBytes)};
}

std::size_t write_datagram_headers(std::span<std::byte> out, const UdpDatagram& datagram,
                                   MacAddress mac) {
  const std::size_t at = write_ethernet_to(out, datagram.to.address, mac);
  return at + write_ip_and_udp(out.subspan(at), datagram);
}

// The stack does not care which router reports it, so the destination stands in as the sender.
std::size_t write_too_long_report(std::span<std::byte> out, const UdpDatagram& sent,
                                  std::uint16_t mtu, MacAddress mac) {
  const IpAddress &from = sent.to.address, &to = sent.from.address;
  const bool is_ipv4 = to.is_ipv4();
  const std::size_t bytes =
      icmp::kBytes + (is_ipv4 ? ipv4::kBytes : ipv6::kBytes) + udp::kBytes + sent.payload.size();
  std::size_t at = write_ethernet_to(out, to, mac);
  at += write_ip(out.subspan(at), from, to, is_ipv4 ? ipv4::kProtocolIcmp : ipv6::kProtocolIcmp,
                 bytes);
  const auto message = out.subspan(at, bytes);
  std::ranges::fill(message.first(icmp::kBytes), std::byte{});
  message[icmp::kType] = std::byte{is_ipv4 ? icmp::kUnreachable : icmpv6::kPacketTooBig};
  if (is_ipv4) message[icmp::kCode] = std::byte{icmp::kFragmentationNeeded};
  store_be(&message[icmp::kNextHopMtu], mtu);  // also the low half of ICMPv6's field
  write_ip_and_udp(message.subspan(icmp::kBytes), sent);
  std::ranges::copy(sent.payload, message.last(sent.payload.size()).begin());
  store_be(&message[icmp::kChecksum],
           is_ipv4 ? internet_checksum(message)
                   : transport_checksum(from, to, ipv6::kProtocolIcmp, message));
  return at + bytes;
}

}  // namespace ringroad

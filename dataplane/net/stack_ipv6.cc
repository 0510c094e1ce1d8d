// The stack's part that is for IPv6 alone: the header (RFC 8200), ICMPv6 (RFC 4443), neighbour
// discovery (RFC 4861). Frames leave by stack_outbound.cc, as over IPv4.
#include <algorithm>

#include "dataplane/net/checksum.h"
#include "dataplane/net/headers.h"
#include "dataplane/net/packet_writer.h"
#include "dataplane/net/stack.h"

namespace ringroad {
namespace {

// Finds the MAC address that an option of `type` holds. False when an option is broken: then the
// whole packet is (RFC 4861, section 4.6).
bool read_options(std::span<const std::byte> options, std::uint8_t type,
                  std::optional<MacAddress>& mac) {
  while (!options.empty()) {
    if (options.size() < ndp::kOptionBytes) return false;
    const std::size_t bytes =
        ndp::kOptionBytes * std::to_integer<std::size_t>(options[ndp::kOptionLength]);
    if (bytes == 0 || bytes > options.size()) return false;
    if (options[ndp::kOptionType] == std::byte{type}) {
      mac = load_mac(&options[ndp::kOptionMac]);
      if (!mac->is_unicast()) return false;
    }
    options = options.subspan(bytes);
  }
  return true;
}

}  // namespace

struct Stack::NeighbourMessage {
  std::uint8_t type, flags;
  MacAddress mac;  // where it goes
  IpAddress from, to, target;
};

bool Stack::is_our_ipv6(const IpAddress& address) const {
  return address == config_.ipv6.address || address == link_local_;
}

Inbound Stack::on_ipv6(std::span<const std::byte> packet, MacAddress from, Nanos now) {
  if (packet.size() < ipv6::kBytes) return drop(DropReason::kIpv6Malformed);
  const std::size_t payload_bytes = load_be<std::uint16_t>(&packet[ipv6::kPayloadLength]);
  // Ethernet pads short packets, so the payload may be shorter than what came; never longer.
  if (std::to_integer<unsigned>(packet[ipv6::kVersionAndFlow]) >> 4 != 6 ||
      payload_bytes > packet.size() - ipv6::kBytes) {
    const bool is_tcp =
        packet[ipv6::kNextHeader] == std::byte{ipv4::kProtocolTcp};  // see on_ipv4()
    return drop(is_tcp ? DropReason::kIpv6Protocol : DropReason::kIpv6Malformed);
  }
  const Ipv6Packet parts{.source = load_ipv6(&packet[ipv6::kSource]),
                         .destination = load_ipv6(&packet[ipv6::kDestination]),
                         .from = from,
                         .hop_limit = std::to_integer<std::uint8_t>(packet[ipv6::kHopLimit]),
                         .body = packet.subspan(ipv6::kBytes, payload_bytes)};
  const bool is_for_us = is_our_ipv6(parts.destination);
  if (!is_for_us && parts.destination != kAllNodes &&
      !(listens_ && parts.destination == kDiscoveryGroupIpv6) &&
      parts.destination != solicited_node_group(config_.ipv6.address) &&
      parts.destination != solicited_node_group(link_local_)) {
    return drop(DropReason::kIpv6NotOurs);
  }
  const auto next = std::to_integer<std::uint8_t>(packet[ipv6::kNextHeader]);
  if (ipv6::is_extension(next)) {
    return next == ipv6::kHopByHop && !is_for_us ? on_mld(parts, now)
                                                 : drop(DropReason::kIpv6Extension);
  }
  if (next == ipv6::kProtocolIcmp) return on_icmpv6(parts, now);
  if (next != ipv4::kProtocolUdp) return drop(DropReason::kIpv6Protocol);
  // An IPv4-mapped source would pass for a peer that has that IPv4 address.
  if (!is_ipv6_host(parts.source) || is_our_ipv6(parts.source)) {
    return drop(DropReason::kIpv6Source);
  }
  if (!is_for_us) {
    return parts.destination == kDiscoveryGroupIpv6
               ? on_datagram(parts.body, parts.source, parts.destination, now)
               : drop(DropReason::kIpv6NotOurs);
  }
  return on_udp(parts.body, parts.source, parts.destination, now);
}

Inbound Stack::on_icmpv6(const Ipv6Packet& packet, Nanos now) {
  const std::span<const std::byte> message = packet.body;
  if (message.size() < icmp::kBytes) return drop(DropReason::kIcmpMalformed);
  if (transport_checksum(packet.source, packet.destination, ipv6::kProtocolIcmp, message) != 0) {
    return drop(DropReason::kIcmpChecksum);
  }
  const auto type = std::to_integer<std::uint8_t>(message[icmp::kType]);
  if (type == icmpv6::kSolicitation || type == icmpv6::kAdvertisement) {
    return on_neighbour(packet, now);
  }
  const bool is_echo = type == icmpv6::kEchoRequest && message[icmp::kCode] == std::byte{};
  if (!is_echo && type != icmpv6::kPacketTooBig) return drop(DropReason::kIcmpType);
  if (packet.destination.is_multicast()) return drop(DropReason::kIpv6NotOurs);
  if (!is_ipv6_host(packet.source) || is_our_ipv6(packet.source)) {
    return drop(DropReason::kIpv6Source);
  }
  if (!is_echo) return on_too_big(message);
  return on_echo(message, packet.source, packet.destination, packet.from);
}

// RFC 8201, section 4. As on_too_long(); no network may have an MTU below the least of IPv6.
Inbound Stack::on_too_big(std::span<const std::byte> message) {
  const auto packet = message.subspan(icmp::kBytes);
  const auto mtu = load_be<std::uint32_t>(&message[icmpv6::kMtu]);
  if (packet.size() < kIpv6AndUdpBytes) return drop(DropReason::kIcmpMalformed);
  if (std::to_integer<unsigned>(packet[ipv6::kVersionAndFlow]) >> 4 != 6 || mtu < ipv6::kMtuMin ||
      packet[ipv6::kNextHeader] != std::byte{ipv4::kProtocolUdp} ||
      load_ipv6(&packet[ipv6::kSource]) != config_.ipv6.address) {
    return drop(DropReason::kIcmpType);
  }
  return too_long(packet.subspan(ipv6::kBytes), load_ipv6(&packet[ipv6::kDestination]),
                  static_cast<std::uint16_t>(std::min(mtu, config_.mtu)));
}

// ---- neighbour discovery ----

// RFC 4861, sections 7.1.1 and 7.1.2, say what makes a packet invalid.
Inbound Stack::on_neighbour(const Ipv6Packet& packet, Nanos now) {
  const std::span<const std::byte> message = packet.body;
  if (packet.hop_limit != ndp::kHopLimit || message[icmp::kCode] != std::byte{} ||
      message.size() < ndp::kBytes || !packet.from.is_unicast()) {
    return drop(DropReason::kNdpMalformed);
  }
  const bool is_solicitation = message[icmp::kType] == std::byte{icmpv6::kSolicitation};
  const IpAddress target = load_ipv6(&message[ndp::kTarget]);
  std::optional<MacAddress> mac;
  if (!is_ipv6_host(target) ||
      !read_options(message.subspan(ndp::kBytes),
                    is_solicitation ? ndp::kSourceMac : ndp::kTargetMac, mac)) {
    return drop(DropReason::kNdpMalformed);
  }
  if (packet.from == config_.mac) return drop(DropReason::kNdpNotOurs);  // our own, come back
  if (is_solicitation) return on_solicitation(packet, target, mac, now);
  // An answer to a question that named the MAC may leave it out.
  return on_advertisement(packet, target, mac.value_or(packet.from), now);
}

Inbound Stack::on_solicitation(const Ipv6Packet& packet, const IpAddress& target,
                               std::optional<MacAddress> mac, Nanos now) {
  // A node without an address yet asks whether somebody has the one that it wants.
  const bool is_probe = packet.source.is_none();
  if (is_probe ? mac || !packet.destination.is_multicast() : !is_ipv6_host(packet.source)) {
    return drop(DropReason::kNdpMalformed);
  }
  ++statistics_.solicitations_received;
  if (is_our_ipv6(packet.source)) return on_conflict(DropReason::kNdpConflict, now);
  if (!is_our_ipv6(target)) return drop(DropReason::kNdpNotOurs);
  if (mac) neighbours_.learn(NeighbourCache::Claim::kRequest, packet.source, *mac, now);
  const NeighbourReply to_all{.mac = mac_of_group(kAllNodes), .to = kAllNodes, .address = target};
  const NeighbourReply to_one{
      .mac = mac.value_or(packet.from), .to = packet.source, .address = target};
  return queue_reply(is_probe ? to_all : to_one, DropReason::kNdpQueueFull);
}

Inbound Stack::on_advertisement(const Ipv6Packet& packet, const IpAddress& target, MacAddress mac,
                                Nanos now) {
  const std::byte flags = packet.body[ndp::kFlags];
  const bool is_reply = (flags & std::byte{ndp::kSolicited}) != std::byte{};
  if (!is_ipv6_host(packet.source) || (is_reply && packet.destination.is_multicast())) {
    return drop(DropReason::kNdpMalformed);
  }
  ++statistics_.advertisements_received;
  if (is_our_ipv6(target)) return on_conflict(DropReason::kNdpConflict, now);
  if (is_reply) {
    const bool believed = neighbours_.learn(NeighbourCache::Claim::kReply, target, mac, now);
    return believed ? handled() : drop(DropReason::kNdpUnsolicited);
  }
  if ((flags & std::byte{ndp::kOverride}) != std::byte{}) {
    neighbours_.learn(NeighbourCache::Claim::kGratuitous, target, mac, now);
  }
  return handled();
}

std::size_t Stack::write_solicitation(std::span<std::byte> out, const IpAddress& from,
                                      const IpAddress& target, MacAddress to) {
  ++statistics_.solicitations_sent;
  const bool asks_all = to == kMacBroadcast;
  const IpAddress group = solicited_node_group(target);
  return write_neighbour(out, {.type = icmpv6::kSolicitation,
                               .flags = 0,
                               .mac = asks_all ? mac_of_group(group) : to,
                               .from = from,
                               .to = asks_all ? group : target,
                               .target = target});
}

std::size_t Stack::write_advertisement(std::span<std::byte> out, const NeighbourReply& reply) {
  ++statistics_.advertisements_sent;
  const int solicited = reply.to.is_multicast() ? 0 : ndp::kSolicited;
  return write_neighbour(out, {.type = icmpv6::kAdvertisement,
                               .flags = static_cast<std::uint8_t>(ndp::kOverride | solicited),
                               .mac = reply.mac,
                               .from = reply.address,
                               .to = reply.to,
                               .target = reply.address});
}

// With the option that names our MAC, unless it comes from no address.
std::size_t Stack::write_neighbour(std::span<std::byte> out, const NeighbourMessage& what) const {
  const std::size_t bytes = ndp::kBytes + (what.from.is_none() ? 0 : ndp::kOptionBytes);
  const std::size_t ipv6_at =
      write_ethernet(out, what.mac, config_.mac, ethernet::kTypeIpv6, config_.vlan_id);
  write_ipv6(out.subspan(ipv6_at), what.from, what.to, ipv6::kProtocolIcmp, bytes, ndp::kHopLimit);
  const auto message = out.subspan(ipv6_at + ipv6::kBytes, bytes);
  std::ranges::fill(message, std::byte{});
  message[icmp::kType] = std::byte{what.type};
  message[ndp::kFlags] = std::byte{what.flags};
  store_ipv6(&message[ndp::kTarget], what.target);
  if (!what.from.is_none()) {
    const auto option = message.subspan(ndp::kBytes);
    const bool asks = what.type == icmpv6::kSolicitation;
    option[ndp::kOptionType] = std::byte{asks ? ndp::kSourceMac : ndp::kTargetMac};
    option[ndp::kOptionLength] = std::byte{1};
    store_mac(&option[ndp::kOptionMac], config_.mac);
  }
  store_be(&message[icmp::kChecksum],
           transport_checksum(what.from, what.to, ipv6::kProtocolIcmp, message));
  return ipv6_at + ipv6::kBytes + bytes;
}

}  // namespace ringroad

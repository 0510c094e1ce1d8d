// Inbound half of the stack: what may be believed of a packet, and what is answered. stack_ipv6.cc
// has what only IPv6 needs; the outbound half is stack_outbound.cc.
#include "dataplane/net/stack.h"

#include <algorithm>
#include <cstring>

#include "dataplane/base/check.h"
#include "dataplane/net/checksum.h"
#include "dataplane/net/headers.h"
#include "dataplane/net/packet_writer.h"

namespace ringroad {
namespace {

using Bytes = std::span<const std::byte>;

// Cuts off what stands behind the datagram. False: it is malformed.
bool cut_udp(Bytes& datagram) {
  if (datagram.size() < udp::kBytes) return false;
  const std::size_t length = load_be<std::uint16_t>(&datagram[udp::kLength]);
  if (length < udp::kBytes || length > datagram.size()) return false;
  datagram = datagram.first(length);
  return true;
}

bool has_checksum(Bytes datagram) { return load_be<std::uint16_t>(&datagram[udp::kChecksum]) != 0; }

bool is_checksum_right(Bytes datagram, const IpAddress& source, const IpAddress& destination) {
  return transport_checksum(source, destination, ipv4::kProtocolUdp, datagram) == 0;
}

bool is_to_group(Bytes ipv4_packet) {
  return ipv4_packet.size() >= ipv4::kBytes &&
         load_ipv4(&ipv4_packet[ipv4::kDestination]).value >> 28 == 0b1110;
}

}  // namespace

Stack::Stack(const StackConfig& config)
    : config_(config),
      link_local_(has_ipv6() ? link_local_address(config.mac) : IpAddress{}),
      usual_headroom_bytes_(headroom_bytes(
          config.vlan_id, has_ipv6() && !has_ipv4() ? config.ipv6.address : config.address)),
      echo_bytes_(kEchoRepliesMax * packet_bytes_max()),
      datagrams_(kDatagramsMax) {
  RR_CHECK(config.mtu > kIpv4AndUdpBytes && config.mtu <= 65'535);
  RR_CHECK(!has_ipv6() || (config.mtu >= ipv6::kMtuMin && !config.ipv6.address.is_ipv4()));
  RR_CHECK(config.prefix_length <= 32);
  RR_CHECK((config.vlan_id & ~vlan::kIdMask) == 0);
}

std::size_t Stack::packet_bytes_max() const {
  return std::max<std::size_t>(ethernet_bytes() + config_.mtu, ethernet::kPacketBytesMin);
}

Inbound Stack::drop(DropReason reason) {
  ++statistics_.drops[static_cast<std::size_t>(reason)];
  return {.kind = Inbound::Kind::kDropped, .reason = reason};
}

Inbound Stack::handled() const { return {.kind = Inbound::Kind::kHandled}; }

[[gnu::hot]] Inbound Stack::on_packet(Bytes packet, Nanos now) {
  ++statistics_.packets;
  if (const IpAddress* source = known_.find(packet)) [[likely]] {
    ++statistics_.frames;
    const Bytes datagram = packet.subspan(kHeadroomBytes - udp::kBytes);
    return {.kind = Inbound::Kind::kFrame,
            .payload = packet.subspan(
                kHeadroomBytes, load_be<std::uint16_t>(&datagram[udp::kLength]) - udp::kBytes),
            .source = *source,
            .source_port = load_be<std::uint16_t>(&datagram[udp::kSourcePort])};
  }
  const Inbound inbound = read(packet, now);
  if (inbound.kind == Inbound::Kind::kFrame) known_.note(packet, inbound.source);
  return inbound;
}

Inbound Stack::read(Bytes packet, Nanos now) {
  if (packet.size() < ethernet::kBytes) return drop(DropReason::kEthernetTruncated);
  const MacAddress to = load_mac(&packet[ethernet::kDestination]);
  const MacAddress from = load_mac(&packet[ethernet::kSource]);
  const bool is_for_all = to == kMacBroadcast;
  const bool is_for_group = to.is_multicast() && is_our_group(to);
  if (to != config_.mac && !is_for_all && !is_for_group) return drop(DropReason::kEthernetNotOurs);

  std::uint16_t type = load_be<std::uint16_t>(&packet[ethernet::kType]);
  Bytes rest = packet.subspan(ethernet::kBytes);
  unsigned vlan_id = 0;
  if (type == ethernet::kTypeVlan) {
    if (rest.size() < vlan::kBytes) return drop(DropReason::kEthernetTruncated);
    vlan_id = load_be<std::uint16_t>(&packet[vlan::kControl]) & vlan::kIdMask;
    type = load_be<std::uint16_t>(&packet[vlan::kType]);
    rest = rest.subspan(vlan::kBytes);
  }
  if (vlan_id != config_.vlan_id) return drop(DropReason::kVlan);
  if (type == ethernet::kTypeIpv4 && has_ipv4()) [[likely]] {
    // RFC 1122 section 3.3.6: no unicast datagram comes in a link-layer broadcast.
    if (to != config_.mac && !(is_for_group && is_to_group(rest))) {
      return drop(DropReason::kEthernetNotOurs);
    }
    return on_ipv4(rest, from, now);
  }
  if (type == ethernet::kTypeIpv6 && has_ipv6()) {
    return is_for_all ? drop(DropReason::kEthernetNotOurs) : on_ipv6(rest, from, now);
  }
  if (type != ethernet::kTypeArp || !has_ipv4()) return drop(DropReason::kEtherType);
  return is_for_group ? drop(DropReason::kEthernetNotOurs) : on_arp(rest, now);
}

Inbound Stack::on_arp(Bytes packet, Nanos now) {
  if (packet.size() < arp::kBytes) return drop(DropReason::kArpMalformed);
  const auto operation = load_be<std::uint16_t>(&packet[arp::kOperation]);
  if (load_be<std::uint16_t>(&packet[arp::kHardwareType]) != arp::kHardwareEthernet ||
      load_be<std::uint16_t>(&packet[arp::kProtocolType]) != ethernet::kTypeIpv4 ||
      packet[arp::kHardwareLength] != std::byte{6} ||
      packet[arp::kProtocolLength] != std::byte{4} ||
      (operation != arp::kRequest && operation != arp::kReply)) {
    return drop(DropReason::kArpMalformed);
  }
  const MacAddress sender_mac = load_mac(&packet[arp::kSenderMac]);
  const Ipv4Address sender = load_ipv4(&packet[arp::kSenderAddress]);
  const Ipv4Address target = load_ipv4(&packet[arp::kTargetAddress]);
  const bool is_request = operation == arp::kRequest;
  // A request from 0.0.0.0 is a probe (RFC 5227 section 2.1.1): answered, and not learned from.
  const bool is_probe = is_request && sender.value == 0;
  if (!sender_mac.is_unicast()) return drop(DropReason::kArpMalformed);
  // A gateway outside the prefix shows that the link has further hosts. They may ask for us.
  const bool is_link_wider = config_.gateway && !is_on_link(*config_.gateway);
  if (!is_probe && !(may_be_host(sender) && (is_on_link(sender) || is_link_wider))) {
    return drop(DropReason::kArpMalformed);
  }
  ++(is_request ? statistics_.arp_requests_received : statistics_.arp_replies_received);
  if (sender_mac == config_.mac) return drop(DropReason::kArpNotOurs);  // our own, come back
  if (sender == config_.address) return on_conflict(DropReason::kArpConflict, now);

  if (sender == target) {
    neighbours_.learn(NeighbourCache::Claim::kGratuitous, sender, sender_mac, now);
    return handled();
  }
  if (target != config_.address) return drop(DropReason::kArpNotOurs);
  if (!is_request) {
    const bool believed = neighbours_.learn(NeighbourCache::Claim::kReply, sender, sender_mac, now);
    return believed ? handled() : drop(DropReason::kArpUnsolicited);
  }
  if (!is_probe) neighbours_.learn(NeighbourCache::Claim::kRequest, sender, sender_mac, now);
  return queue_reply({.mac = sender_mac, .to = sender, .address = config_.address},
                     DropReason::kArpQueueFull);
}

Inbound Stack::queue_reply(const NeighbourReply& reply, DropReason if_full) {
  if (reply_count_ == kNeighbourRepliesMax) return drop(if_full);
  replies_[(reply_first_ + reply_count_++) % kNeighbourRepliesMax] = reply;
  return handled();
}

// RFC 5227 section 2.4(c): defend the address by one announcement, at most every ten seconds.
Inbound Stack::on_conflict(DropReason reason, Nanos now) {
  if (!defended_ever_ || now - defended_ >= kDefendEvery) {
    defended_ever_ = true;
    defended_ = now;
    announce();
  }
  return drop(reason);
}

Inbound Stack::on_ipv4(Bytes packet, MacAddress from, Nanos now) {
  if (packet.size() < ipv4::kBytes) return drop(DropReason::kIpv4Malformed);
  const auto version_and_words = std::to_integer<std::uint8_t>(packet[ipv4::kVersionAndWords]);
  const std::size_t header_bytes = std::size_t{version_and_words & 0xfu} * 4;
  const std::size_t total_bytes = load_be<std::uint16_t>(&packet[ipv4::kTotalLength]);
  // Ethernet pads short packets, so the total length may be less than what came; never more.
  if (version_and_words >> 4 != 4 || header_bytes < ipv4::kBytes || header_bytes > total_bytes ||
      total_bytes > packet.size()) {
    // A shared interface also shows the kernel's merged TCP segments, cut to the buffer's size.
    const bool is_tcp = packet[ipv4::kProtocol] == std::byte{ipv4::kProtocolTcp};
    return drop(is_tcp ? DropReason::kIpv4Protocol : DropReason::kIpv4Malformed);
  }
  if (internet_checksum(packet.first(header_bytes)) != 0) return drop(DropReason::kIpv4Checksum);
  const Bytes body = packet.subspan(header_bytes, total_bytes - header_bytes);
  if (load_ipv4(&packet[ipv4::kDestination]) != config_.address) {
    return on_ipv4_group(packet, body, now);
  }
  const Ipv4Address source = load_ipv4(&packet[ipv4::kSource]);
  if (!may_be_host(source) || source == config_.address) return drop(DropReason::kIpv4Source);
  const auto flags_and_offset = load_be<std::uint16_t>(&packet[ipv4::kFlagsAndOffset]);
  if ((flags_and_offset & ipv4::kFragmentMask) != 0) return drop(DropReason::kIpv4Fragment);

  switch (std::to_integer<std::uint8_t>(packet[ipv4::kProtocol])) {
    case ipv4::kProtocolUdp:
      return on_udp(body, source, config_.address, now);
    case ipv4::kProtocolIcmp:
      return on_icmp(body, source, from);
    default:
      return drop(DropReason::kIpv4Protocol);
  }
}

Inbound Stack::on_ipv4_group(Bytes packet, Bytes body, Nanos now) {
  const Ipv4Address source = load_ipv4(&packet[ipv4::kSource]);
  const Ipv4Address group = load_ipv4(&packet[ipv4::kDestination]);
  const std::byte protocol = packet[ipv4::kProtocol];
  const bool is_query = protocol == std::byte{ipv4::kProtocolIgmp};
  if (!listens_ || (group != kDiscoveryGroup && !(is_query && group == kAllHosts))) {
    return drop(DropReason::kIpv4NotOurs);
  }
  const auto flags_and_offset = load_be<std::uint16_t>(&packet[ipv4::kFlagsAndOffset]);
  if ((flags_and_offset & ipv4::kFragmentMask) != 0) return drop(DropReason::kIpv4Fragment);
  // Switches ask from 0.0.0.0 (RFC 4541, section 2.1.1).
  if (is_query) return on_group_query(read_igmp_query(body), igmp2_until_, now);
  if (protocol != std::byte{ipv4::kProtocolUdp}) return drop(DropReason::kIpv4Protocol);
  if (!may_be_host(source) || source == config_.address) return drop(DropReason::kIpv4Source);
  return on_datagram(body, source, group, now);
}

Inbound Stack::on_udp(Bytes datagram, const IpAddress& source, const IpAddress& destination,
                      Nanos now) {
  if (!cut_udp(datagram)) return drop(DropReason::kUdpMalformed);
  if (load_be<std::uint16_t>(&datagram[udp::kDestinationPort]) != config_.udp_port) {
    return on_datagram(datagram, source, destination, now);
  }
  if (has_checksum(datagram) && !is_checksum_right(datagram, source, destination)) {
    return drop(DropReason::kUdpChecksum);
  }
  ++statistics_.frames;
  return {.kind = Inbound::Kind::kFrame,
          .payload = datagram.subspan(udp::kBytes),
          .source = source,
          .source_port = load_be<std::uint16_t>(&datagram[udp::kSourcePort])};
}

// Control's. Too many are dropped before anything is summed. No frame inside checks itself, so
// IPv6 takes none without a checksum (RFC 8200, section 8.1).
Inbound Stack::on_datagram(Bytes datagram, const IpAddress& source, const IpAddress& destination,
                           Nanos now) {
  if (!cut_udp(datagram)) return drop(DropReason::kUdpMalformed);
  if (!listens_ || load_be<std::uint16_t>(&datagram[udp::kDestinationPort]) != kDiscoveryPort) {
    return drop(DropReason::kUdpPort);
  }
  const Bytes payload = datagram.subspan(udp::kBytes);
  if (payload.empty() || payload.size() > kDatagramBytesMax) {
    return drop(DropReason::kDatagramLength);
  }
  if (!datagrams_taken_.take(source, now)) return drop(DropReason::kDatagramRate);
  if (has_checksum(datagram) ? !is_checksum_right(datagram, source, destination)
                             : !source.is_ipv4() && !config_.is_behind_kernel) {
    return drop(DropReason::kUdpChecksum);
  }
  return {.kind = Inbound::Kind::kDatagram,
          .payload = payload,
          .source = source,
          .source_port = load_be<std::uint16_t>(&datagram[udp::kSourcePort])};
}

Inbound Stack::on_icmp(Bytes message, Ipv4Address source, MacAddress from) {
  if (message.size() < icmp::kBytes) return drop(DropReason::kIcmpMalformed);
  if (internet_checksum(message) != 0) return drop(DropReason::kIcmpChecksum);
  if (message[icmp::kType] == std::byte{icmp::kUnreachable} &&
      message[icmp::kCode] == std::byte{icmp::kFragmentationNeeded}) {
    return on_too_long(message);
  }
  if (message[icmp::kType] != std::byte{icmp::kEchoRequest} ||
      message[icmp::kCode] != std::byte{}) {
    return drop(DropReason::kIcmpType);
  }
  return on_echo(message, source, config_.address, from);
}

// Answers an echo request of either family. The reply goes to the MAC that the request came from,
// so unknown hosts take no place among the neighbours.
Inbound Stack::on_echo(Bytes message, const IpAddress& source, const IpAddress& destination,
                       MacAddress from) {
  const bool is_ipv4 = source.is_ipv4();
  const std::size_t ip_bytes = (is_ipv4 ? ipv4::kBytes : ipv6::kBytes) + message.size();
  if (!from.is_unicast() || ip_bytes > config_.mtu) return drop(DropReason::kIcmpMalformed);
  if (echo_count_ == kEchoRepliesMax) return drop(DropReason::kEchoQueueFull);
  ++statistics_.echo_requests;

  const std::size_t index = (echo_first_ + echo_count_++) % kEchoRepliesMax;
  const auto out = echo_slot(index);
  const std::size_t ip_at = write_ethernet(
      out, from, config_.mac, is_ipv4 ? ethernet::kTypeIpv4 : ethernet::kTypeIpv6, config_.vlan_id);
  const std::size_t packet_bytes = ip_at + ip_bytes;
  const auto reply = out.subspan(packet_bytes - message.size(), message.size());
  std::memcpy(reply.data(), message.data(), message.size());
  if (is_ipv4) {
    write_ipv4(out.subspan(ip_at), destination.ipv4(), source.ipv4(), ipv4::kProtocolIcmp,
               ip_bytes);
    reply[icmp::kType] = std::byte{icmp::kEchoReply};
  } else {
    write_ipv6(out.subspan(ip_at), destination, source, ipv6::kProtocolIcmp, message.size(),
               kHopsMax);
    reply[icmp::kType] = std::byte{icmpv6::kEchoReply};
  }
  store_be<std::uint16_t>(&reply[icmp::kChecksum], 0);
  store_be(&reply[icmp::kChecksum],
           is_ipv4 ? internet_checksum(reply)
                   : transport_checksum(destination, source, ipv6::kProtocolIcmp, reply));
  echo_sizes_[index] = std::max(packet_bytes, ethernet::kPacketBytesMin);
  std::ranges::fill(out.subspan(packet_bytes, echo_sizes_[index] - packet_bytes), std::byte{});
  return handled();
}

// RFC 1191, section 4. Behind the message stands the start of the packet. Anybody can write it, so
// the link that sent it judges by what it holds. A router that names no MTU does not help.
Inbound Stack::on_too_long(Bytes message) {
  const Bytes packet = message.subspan(icmp::kBytes);
  const auto mtu = load_be<std::uint16_t>(&message[icmp::kNextHopMtu]);
  if (packet.size() < kIpv4AndUdpBytes) return drop(DropReason::kIcmpMalformed);
  // Ours have no options.
  if (packet[ipv4::kVersionAndWords] != std::byte{0x45} || mtu < ipv4::kMtuMin ||
      packet[ipv4::kProtocol] != std::byte{ipv4::kProtocolUdp} ||
      load_ipv4(&packet[ipv4::kSource]) != config_.address) {
    return drop(DropReason::kIcmpType);
  }
  return too_long(packet.subspan(ipv4::kBytes), load_ipv4(&packet[ipv4::kDestination]), mtu);
}

// `datagram` of ours was on its way to `destination`.
Inbound Stack::too_long(Bytes datagram, const IpAddress& destination, std::uint16_t mtu) {
  return {.kind = Inbound::Kind::kTooLong,
          .payload = datagram.subspan(udp::kBytes),
          .source = destination,
          .source_port = load_be<std::uint16_t>(&datagram[udp::kDestinationPort]),
          .own_port = load_be<std::uint16_t>(&datagram[udp::kSourcePort]),
          .mtu = mtu};
}

bool Stack::is_on_link(Ipv4Address address) const {
  const std::uint32_t mask = prefix_mask(config_.prefix_length);
  return (address.value & mask) == (config_.address.value & mask);
}

// RFC 1122 section 3.2.1.3: addresses that name no single host are no source and no next hop.
bool Stack::may_be_host(Ipv4Address address) const {
  const std::uint32_t first = address.value >> 24;
  if (config_.is_behind_kernel) return first != 0 && first < 224;
  if (first == 0 || first == 127 || first >= 224) return false;
  const std::uint32_t host_bits = ~prefix_mask(config_.prefix_length);
  // Networks of 31 and 32 bits have neither a network nor a broadcast address (RFC 3021).
  if (config_.prefix_length > 30 || !is_on_link(address)) return true;
  return (address.value & host_bits) != 0 && (address.value & host_bits) != host_bits;
}

std::span<std::byte> Stack::echo_slot(std::size_t index) {
  return std::span(echo_bytes_).subspan(index * packet_bytes_max(), packet_bytes_max());
}

}  // namespace ringroad

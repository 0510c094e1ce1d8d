// The lane that a received packet is for. A frame names it. All lanes need what tells of neighbours
// and paths, and lane 0 gets the rest. Nobody has checked the packet yet: that lane does. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "dataplane/core/frame.h"
#include "dataplane/net/headers.h"
#include "dataplane/net/stack.h"

namespace ringroad {

inline constexpr std::size_t kAllLanes = ~std::size_t{0};

// A reply or an announcement.
inline bool tells_a_neighbour(std::span<const std::byte> arp_packet) {
  return arp_packet.size() >= arp::kBytes &&
         (load_be<std::uint16_t>(&arp_packet[arp::kOperation]) == arp::kReply ||
          load_ipv4(&arp_packet[arp::kSenderAddress]) ==
              load_ipv4(&arp_packet[arp::kTargetAddress]));
}

// Of an Ethernet frame; those of links come to `udp_port` (0: any). A number up to 255, or
// kAllLanes.
inline std::size_t lane_of(std::span<const std::byte> packet, std::uint16_t udp_port) {
  if (packet.size() < Stack::kHeadroomBytes) return 0;
  const bool has_tag = load_be<std::uint16_t>(&packet[ethernet::kType]) == ethernet::kTypeVlan;
  const auto type = load_be<std::uint16_t>(&packet[has_tag ? vlan::kType : ethernet::kType]);
  const auto ip = packet.subspan(ethernet::kBytes + (has_tag ? vlan::kBytes : 0));
  if (type == ethernet::kTypeArp) return tells_a_neighbour(ip) ? kAllLanes : 0;
  const bool is_ipv4 = type == ethernet::kTypeIpv4;
  if (!is_ipv4 && type != ethernet::kTypeIpv6) return 0;
  const std::size_t header_bytes =
      is_ipv4 ? (std::to_integer<std::size_t>(ip[ipv4::kVersionAndWords]) & 0xf) * 4 : ipv6::kBytes;
  constexpr std::size_t kLaneAt = udp::kBytes + offsetof(FrameHeader, lane);
  if (ip.size() <= header_bytes + kLaneAt) return 0;
  const auto body = ip.subspan(header_bytes);
  const auto protocol =
      std::to_integer<std::uint8_t>(ip[is_ipv4 ? ipv4::kProtocol : ipv6::kNextHeader]);
  if (protocol == ipv4::kProtocolUdp) {
    const bool is_frame =
        (udp_port == 0 || load_be<std::uint16_t>(&body[udp::kDestinationPort]) == udp_port) &&
        !load_mac(&packet[ethernet::kDestination]).is_multicast();
    return is_frame ? std::to_integer<std::size_t>(body[kLaneAt]) : 0;
  }
  const auto kind = std::to_integer<std::uint8_t>(body[icmp::kType]);
  const bool is_news = is_ipv4
                           ? protocol == ipv4::kProtocolIcmp && kind == icmp::kUnreachable
                           : protocol == ipv6::kProtocolIcmp &&
                                 (kind == icmpv6::kPacketTooBig || kind == icmpv6::kAdvertisement);
  return is_news ? kAllLanes : 0;
}

}  // namespace ringroad

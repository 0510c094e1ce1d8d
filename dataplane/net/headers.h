// The layouts of the headers below a Ringroad frame, as byte offsets for load_be and store_be.
// Packets are unaligned and big-endian, so no struct fits them. The reader of a header checks its
// length.
//
// Sources: IEEE 802.3 and 802.1Q (Ethernet, VLAN), RFC 826 (ARP), RFC 791 (IPv4), RFC 8200 (IPv6),
// RFC 768 (UDP), RFC 792 and RFC 1191 (ICMP), RFC 4443 (ICMPv6), RFC 4861 (neighbour discovery),
// RFC 3376 (IGMP), RFC 3810 (MLD).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "dataplane/base/byte_order.h"
#include "dataplane/net/address.h"

namespace ringroad {

namespace ethernet {
inline constexpr std::size_t kDestination = 0;
inline constexpr std::size_t kSource = 6;
inline constexpr std::size_t kType = 12;
inline constexpr std::size_t kBytes = 14;
inline constexpr std::size_t kPacketBytesMin = 60;  // without FCS; shorter ones are padded

inline constexpr std::uint16_t kTypeIpv4 = 0x0800;
inline constexpr std::uint16_t kTypeArp = 0x0806;
inline constexpr std::uint16_t kTypeVlan = 0x8100;
inline constexpr std::uint16_t kTypeIpv6 = 0x86dd;
}  // namespace ethernet

// After the type 0x8100: the tag's control field, then the type of what follows.
namespace vlan {
inline constexpr std::size_t kControl = 14;
inline constexpr std::size_t kType = 16;
inline constexpr std::size_t kBytes = 4;
inline constexpr std::uint16_t kIdMask = 0x0fff;  // id 0: a priority, not a VLAN
}  // namespace vlan

// Offsets from the start of the ARP packet, for Ethernet and IPv4.
namespace arp {
inline constexpr std::size_t kHardwareType = 0;
inline constexpr std::size_t kProtocolType = 2;
inline constexpr std::size_t kHardwareLength = 4;
inline constexpr std::size_t kProtocolLength = 5;
inline constexpr std::size_t kOperation = 6;
inline constexpr std::size_t kSenderMac = 8;
inline constexpr std::size_t kSenderAddress = 14;
inline constexpr std::size_t kTargetMac = 18;
inline constexpr std::size_t kTargetAddress = 24;
inline constexpr std::size_t kBytes = 28;

inline constexpr std::uint16_t kHardwareEthernet = 1;
inline constexpr std::uint16_t kRequest = 1;
inline constexpr std::uint16_t kReply = 2;
}  // namespace arp

namespace ipv4 {
inline constexpr std::size_t kVersionAndWords = 0;
inline constexpr std::size_t kTotalLength = 2;
inline constexpr std::size_t kFlagsAndOffset = 6;
inline constexpr std::size_t kTimeToLive = 8;
inline constexpr std::size_t kProtocol = 9;
inline constexpr std::size_t kChecksum = 10;
inline constexpr std::size_t kSource = 12;
inline constexpr std::size_t kDestination = 16;
inline constexpr std::size_t kBytes = 20;  // without options
inline constexpr std::uint16_t kMtuMin = 68;

inline constexpr std::uint16_t kDontFragment = 0x4000;
inline constexpr std::uint16_t kFragmentMask = 0x3fff;  // more fragments, and the offset
inline constexpr std::uint8_t kProtocolIcmp = 1;
inline constexpr std::uint8_t kProtocolIgmp = 2;
inline constexpr std::uint8_t kProtocolTcp = 6;
inline constexpr std::uint8_t kProtocolUdp = 17;
}  // namespace ipv4

namespace ipv6 {
inline constexpr std::size_t kVersionAndFlow = 0;  // 4 bits of version, 8 of class, 20 of label
inline constexpr std::size_t kPayloadLength = 4;
inline constexpr std::size_t kNextHeader = 6;
inline constexpr std::size_t kHopLimit = 7;
inline constexpr std::size_t kSource = 8;
inline constexpr std::size_t kDestination = 24;
inline constexpr std::size_t kBytes = 40;
inline constexpr std::uint16_t kMtuMin = 1'280;

inline constexpr std::uint8_t kHopByHop = 0;  // an extension
inline constexpr std::uint8_t kProtocolIcmp = 58;
// Next headers that are no protocol but an extension of this header.
[[nodiscard]] constexpr bool is_extension(std::uint8_t next_header) {
  constexpr std::uint8_t kExtensions[] = {0, 43, 44, 50, 51, 60, 135, 139, 140};
  return std::ranges::count(kExtensions, next_header) > 0;
}
}  // namespace ipv6

namespace udp {
inline constexpr std::size_t kSourcePort = 0;
inline constexpr std::size_t kDestinationPort = 2;
inline constexpr std::size_t kLength = 4;
inline constexpr std::size_t kChecksum = 6;
inline constexpr std::size_t kBytes = 8;
}  // namespace udp

namespace icmp {
inline constexpr std::size_t kType = 0;
inline constexpr std::size_t kCode = 1;
inline constexpr std::size_t kChecksum = 2;
inline constexpr std::size_t kNextHopMtu = 6;  // of kUnreachable with kFragmentationNeeded
inline constexpr std::size_t kBytes = 8;

inline constexpr std::uint8_t kEchoReply = 0;
inline constexpr std::uint8_t kUnreachable = 3;
inline constexpr std::uint8_t kEchoRequest = 8;
inline constexpr std::uint8_t kFragmentationNeeded = 4;  // a code
}  // namespace icmp

// Its messages begin as those of icmp do.
namespace icmpv6 {
inline constexpr std::size_t kMtu = 4;  // of kPacketTooBig, 4 bytes

inline constexpr std::uint8_t kPacketTooBig = 2;
inline constexpr std::uint8_t kEchoRequest = 128;
inline constexpr std::uint8_t kEchoReply = 129;
inline constexpr std::uint8_t kSolicitation = 135;
inline constexpr std::uint8_t kAdvertisement = 136;
}  // namespace icmpv6

// A solicitation or an advertisement, from the start of the ICMPv6 message. Options follow.
namespace ndp {
inline constexpr std::size_t kFlags = 4;  // of an advertisement
inline constexpr std::size_t kTarget = 8;
inline constexpr std::size_t kBytes = 24;
inline constexpr std::uint8_t kHopLimit = 255;  // of a neighbour alone: no router passed it on

inline constexpr std::uint8_t kSolicited = 0x40;
inline constexpr std::uint8_t kOverride = 0x20;

// An option's type, its length in units of 8 bytes, and here a MAC address.
inline constexpr std::size_t kOptionType = 0;
inline constexpr std::size_t kOptionLength = 1;
inline constexpr std::size_t kOptionMac = 2;
inline constexpr std::size_t kOptionBytes = 8;
inline constexpr std::uint8_t kSourceMac = 1;  // types
inline constexpr std::uint8_t kTargetMac = 2;
}  // namespace ndp

namespace igmp {
inline constexpr std::size_t kType = 0;
inline constexpr std::size_t kResponseTime = 1;  // of a query: tenths of a second
inline constexpr std::size_t kChecksum = 2;
inline constexpr std::size_t kGroup = 4;
inline constexpr std::size_t kBytes = 8;         // up to version 2
inline constexpr std::size_t kQuery3Bytes = 12;  // at least, of version 3

inline constexpr std::uint8_t kQuery = 0x11;
inline constexpr std::uint8_t kReport2 = 0x16;
inline constexpr std::uint8_t kLeave2 = 0x17;
inline constexpr std::uint8_t kReport3 = 0x22;  // holds records:

inline constexpr std::size_t kRecordCount = 6;  // 2 bytes
inline constexpr std::size_t kRecordType = 0;
inline constexpr std::size_t kRecordGroup = 4;
// A record's types, also of MLD.
inline constexpr std::uint8_t kListensToAll = 2;   // every sender to the group
inline constexpr std::uint8_t kListensToNone = 3;  // from now on
}  // namespace igmp

// Queries of groups, and reports of those that a node listens to, from the start of the ICMPv6
// message.
namespace mld {
inline constexpr std::size_t kResponseTime = 4;  // of a query: 2 bytes, milliseconds
inline constexpr std::size_t kBytes1 = 24;       // of each message of version 1
inline constexpr std::size_t kGroup1 = 8;        // there
inline constexpr std::size_t kQuery2Bytes = 28;  // at least, of version 2
inline constexpr std::size_t kRecordCount = 6;   // 2 bytes
inline constexpr std::size_t kBytes = 8;         // then the records:
inline constexpr std::size_t kRecordType = 0;
inline constexpr std::size_t kRecordGroup = 4;
inline constexpr std::size_t kRecordBytes = 20;

inline constexpr std::uint8_t kQuery = 130;
inline constexpr std::uint8_t kReport1 = 131;
inline constexpr std::uint8_t kDone1 = 132;
inline constexpr std::uint8_t kReport = 143;
}  // namespace mld

// Where the IP header of a UDP packet begins; 0: it is none. The packet has 42 bytes at least.
[[nodiscard]] inline std::size_t find_udp(const std::byte* packet) {
  std::size_t at = ethernet::kBytes;
  auto type = load_be<std::uint16_t>(packet + ethernet::kType);
  if (type == ethernet::kTypeVlan) {
    type = load_be<std::uint16_t>(packet + vlan::kType);
    at += vlan::kBytes;
  }
  const bool is_ipv4 = type == ethernet::kTypeIpv4;
  if (!is_ipv4 && type != ethernet::kTypeIpv6) return 0;
  const std::byte protocol = packet[at + (is_ipv4 ? ipv4::kProtocol : ipv6::kNextHeader)];
  return protocol == std::byte{ipv4::kProtocolUdp} ? at : 0;
}

[[nodiscard]] inline MacAddress load_mac(const std::byte* p) {
  MacAddress mac;
  std::memcpy(mac.bytes.data(), p, mac.bytes.size());
  return mac;
}

inline void store_mac(std::byte* p, MacAddress mac) {
  std::memcpy(p, mac.bytes.data(), mac.bytes.size());
}

[[nodiscard]] inline Ipv4Address load_ipv4(const std::byte* p) {
  return Ipv4Address{load_be<std::uint32_t>(p)};
}

inline void store_ipv4(std::byte* p, Ipv4Address address) {
  store_be<std::uint32_t>(p, address.value);
}

[[nodiscard]] inline IpAddress load_ipv6(const std::byte* p) {
  IpAddress address;
  std::memcpy(address.bytes.data(), p, address.bytes.size());
  return address;
}

inline void store_ipv6(std::byte* p, const IpAddress& address) {
  std::memcpy(p, address.bytes.data(), address.bytes.size());
}

inline constexpr IpAddress kIpv6Loopback{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};
// Whether it may be the IPv6 address of one host on a network.
[[nodiscard]] constexpr bool is_ipv6_host(const IpAddress& address) {
  return !address.is_multicast() && !address.is_none() && !address.is_ipv4() &&
         address != kIpv6Loopback;
}

// RFC 4291, section 2.7.1: all nodes of a link, those that read reports of groups (RFC 3810), and
// those whose addresses end in the same 24 bits.
inline constexpr IpAddress kAllNodes{{0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};
inline constexpr IpAddress kAllRouters6{{0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2}};
inline constexpr IpAddress kReportReaders{{0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 22}};
[[nodiscard]] constexpr IpAddress solicited_node_group(const IpAddress& address) {
  IpAddress group{{0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, 0, 0, 0}};
  for (std::size_t i = 13; i < 16; ++i) group.bytes[i] = address.bytes[i];
  return group;
}

// Groups of IPv4: all hosts and all routers of a link, and those that read reports of IGMP
// version 3.
inline constexpr Ipv4Address kAllHosts{0xe0000001};
inline constexpr Ipv4Address kAllRouters{0xe0000002};
inline constexpr Ipv4Address kIgmpReaders{0xe0000016};

// RFC 1112, section 6.4, and RFC 2464, section 7: where a group's packets go on Ethernet.
[[nodiscard]] constexpr MacAddress mac_of_group(const IpAddress& group) {
  const auto& b = group.bytes;
  if (!group.is_ipv4()) return {{0x33, 0x33, b[12], b[13], b[14], b[15]}};
  return {{0x01, 0x00, 0x5e, static_cast<std::uint8_t>(b[13] & 0x7f), b[14], b[15]}};
}

// RFC 4291, appendix A: the address that a station has on its link by its MAC alone.
[[nodiscard]] constexpr IpAddress link_local_address(const MacAddress& mac) {
  const auto& m = mac.bytes;
  const auto first = static_cast<std::uint8_t>(m[0] ^ 2);
  return IpAddress{{0xfe, 0x80, 0, 0, 0, 0, 0, 0, first, m[1], m[2], 0xff, 0xfe, m[3], m[4], m[5]}};
}

// The bits of an address that name its network. A prefix has 0 to 32 bits.
[[nodiscard]] constexpr std::uint32_t prefix_mask(std::uint8_t prefix_length) {
  return prefix_length == 0 ? 0 : ~std::uint32_t{0} << (32 - std::min<int>(prefix_length, 32));
}

}  // namespace ringroad

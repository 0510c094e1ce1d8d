// Addresses of Ethernet, IPv4 and IPv6, their texts and their order. Pure.
#pragma once

#include <array>
#include <bit>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace ringroad {

struct MacAddress {
  std::array<std::uint8_t, 6> bytes{};
  constexpr auto operator<=>(const MacAddress&) const = default;
  // In words, since the compiler would call memcmp(). Each packet's are compared.
  constexpr bool operator==(const MacAddress& other) const {
    using Words = std::array<std::uint16_t, 3>;
    const auto a = std::bit_cast<Words>(bytes), b = std::bit_cast<Words>(other.bytes);
    return ((a[0] ^ b[0]) | (a[1] ^ b[1]) | (a[2] ^ b[2])) == 0;
  }
  constexpr bool is_multicast() const { return (bytes[0] & 1) != 0; }
  // Whether it names one station.
  constexpr bool is_unicast() const { return !is_multicast() && *this != MacAddress{}; }
};
inline constexpr MacAddress kMacBroadcast{{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}};

// Host order: 10.0.0.1 is 0x0a000001.
struct Ipv4Address {
  std::uint32_t value = 0;
  constexpr auto operator<=>(const Ipv4Address&) const = default;
};

// An address of either family, as bytes in network order. An IPv4 address has its IPv4-mapped form,
// ::ffff:10.0.0.1 (RFC 4291, section 2.5.5.2), which no packet may carry. The default is "::", no
// address.
struct IpAddress {
  std::array<std::uint8_t, 16> bytes{};

  constexpr IpAddress() = default;
  constexpr explicit IpAddress(const std::array<std::uint8_t, 16>& all) : bytes(all) {}
  // Implicit: each IPv4 address is an IP address.
  constexpr IpAddress(Ipv4Address four) {
    bytes[10] = bytes[11] = 0xff;
    for (std::size_t i = 0; i < 4; ++i) {
      bytes[12 + i] = static_cast<std::uint8_t>(four.value >> (24 - 8 * i));
    }
  }
  constexpr auto operator<=>(const IpAddress&) const = default;
  constexpr bool operator==(const IpAddress& other) const {  // as MacAddress's
    using Words = std::array<std::uint64_t, 2>;
    const auto a = std::bit_cast<Words>(bytes), b = std::bit_cast<Words>(other.bytes);
    return ((a[0] ^ b[0]) | (a[1] ^ b[1])) == 0;
  }

  constexpr bool is_none() const { return *this == IpAddress{}; }
  constexpr bool is_ipv4() const {
    for (std::size_t i = 0; i < 10; ++i) {
      if (bytes[i] != 0) return false;
    }
    return bytes[10] == 0xff && bytes[11] == 0xff;
  }
  // 0.0.0.0 unless is_ipv4().
  constexpr Ipv4Address ipv4() const {
    if (!is_ipv4()) return {};
    return {static_cast<std::uint32_t>(bytes[12]) << 24 |
            static_cast<std::uint32_t>(bytes[13]) << 16 |
            static_cast<std::uint32_t>(bytes[14]) << 8 | bytes[15]};
  }
  // Both of IPv6 only: fe80::/10 and ff00::/8.
  constexpr bool is_link_local() const { return bytes[0] == 0xfe && (bytes[1] & 0xc0) == 0x80; }
  constexpr bool is_multicast() const { return bytes[0] == 0xff; }
};

// The groups of kDiscoveryPort: 239.255.42.99 and ff12::efff:2a63. That of IPv6 is a temporary one
// of one link (RFC 4291, section 2.7), with an id that nobody assigns (RFC 3307, section 4.3).
inline constexpr IpAddress kDiscoveryGroup{Ipv4Address{0xefff2a63}};
inline constexpr IpAddress kDiscoveryGroupIpv6{
    {0xff, 0x12, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xef, 0xff, 0x2a, 0x63}};

// The network that an address belongs to: its first `prefix_length` bits. An IPv4 address has 32.
IpAddress network_of(IpAddress address, std::uint8_t prefix_length);

// A host's place in the network of one family on its port.
struct IpNetwork {
  IpAddress address;  // the host's own; "::" if it has none
  std::uint8_t prefix_length = 0;
  std::optional<IpAddress> gateway;

  bool has_address() const { return !address.is_none(); }
  // False of all addresses of the other family.
  bool contains(const IpAddress& other) const {
    return network_of(other, prefix_length) == network_of(address, prefix_length);
  }
};

std::optional<MacAddress> parse_mac(std::string_view text);    // "02:00:00:00:00:01"
std::optional<Ipv4Address> parse_ipv4(std::string_view text);  // dotted quad, no leading zeros
// A dotted quad, or any form of RFC 4291, section 2.2, without a zone.
std::optional<IpAddress> parse_ip(std::string_view text);
std::string to_string(MacAddress mac);
std::string to_string(Ipv4Address address);
std::string to_string(const IpAddress& address);                      // IPv6 by RFC 5952
std::string to_string(const IpAddress& address, std::uint16_t port);  // "[fd00::1]:8801"

struct IpEndpoint {
  IpAddress address;
  std::uint16_t port = 0;
};
std::optional<IpEndpoint> parse_ip_endpoint(std::string_view text);  // as to_string() prints it

}  // namespace ringroad

// The headers of frames that were found right. Most frames of a peer have the same ones: length and
// checksum alone differ. So one comparison tells what the stack would find out field by field.
//
// Remembered are untagged IPv4 headers without options and without a UDP checksum. Pure. Memory is
// fixed; who collides with another source costs a look.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "dataplane/base/byte_order.h"
#include "dataplane/net/address.h"
#include "dataplane/net/checksum.h"
#include "dataplane/net/headers.h"

namespace ringroad {

class KnownHeaders {
 public:
  static constexpr std::size_t kBytes = ethernet::kBytes + ipv4::kBytes + udp::kBytes;

  // The source of a packet with known headers, and null for any other. The packet holds its whole
  // datagram then, whose length is right in both headers.
  const IpAddress* find(std::span<const std::byte> packet) const {
    if (packet.size() < kBytes) return nullptr;
    const Entry& entry = entries_[place_of(packet)];
    const Words words = constant_part(packet);
    std::uint64_t differences = 0;
    for (std::size_t i = 0; i < words.size(); ++i) differences |= words[i] ^ entry.words[i];
    if (differences != 0) return nullptr;
    const std::size_t ip_bytes = load_be<std::uint16_t>(&packet[kIpLength]);
    const std::size_t udp_bytes = load_be<std::uint16_t>(&packet[kUdpLength]);
    if (udp_bytes < udp::kBytes || ip_bytes != ipv4::kBytes + udp_bytes ||
        ethernet::kBytes + ip_bytes > packet.size()) {
      return nullptr;
    }
    std::uint16_t checksum;
    std::memcpy(&checksum, &packet[kIpChecksum], sizeof checksum);
    return checksum == checksum_stored(entry.rest, static_cast<std::uint16_t>(ip_bytes))
               ? &entry.source
               : nullptr;
  }

  // The packet is a frame of that source.
  void note(std::span<const std::byte> packet, const IpAddress& source) {
    if (packet.size() < kBytes ||
        load_be<std::uint16_t>(&packet[ethernet::kType]) != ethernet::kTypeIpv4 ||
        packet[ethernet::kBytes] != std::byte{0x45} ||  // version 4, 5 words
        load_be<std::uint16_t>(&packet[kBytes - 2]) != 0) {
      return;
    }
    std::array<std::byte, ipv4::kBytes> header;
    std::memcpy(header.data(), &packet[ethernet::kBytes], header.size());
    store_be(&header[ipv4::kTotalLength], std::uint16_t{0});
    store_be(&header[ipv4::kChecksum], std::uint16_t{0});
    entries_[place_of(packet)] = {.words = constant_part(packet),
                                  .rest = checksum_fold(checksum_add(0, header)),
                                  .source = source};
  }

 private:
  static constexpr std::size_t kIpLength = ethernet::kBytes + ipv4::kTotalLength;
  static constexpr std::size_t kIpChecksum = ethernet::kBytes + ipv4::kChecksum;
  static constexpr std::size_t kUdpLength = ethernet::kBytes + ipv4::kBytes + udp::kLength;
  static constexpr std::size_t kEntries = 64;

  using Words = std::array<std::uint64_t, 6>;
  struct Entry {
    Words words{0, 0, 0, 0, 0, ~std::uint64_t{0}};  // no packet has such a last word
    std::uint64_t rest = 0;
    IpAddress source;
  };

  // Lanes of a peer differ by their source port, and peers by the end of their address.
  static std::size_t place_of(std::span<const std::byte> packet) {
    constexpr std::size_t kAddressEnd = ethernet::kBytes + ipv4::kSource + 3;
    constexpr std::size_t kPortEnd = ethernet::kBytes + ipv4::kBytes + udp::kSourcePort + 1;
    return (std::to_integer<std::size_t>(packet[kAddressEnd]) +
            std::to_integer<std::size_t>(packet[kPortEnd]) * 5) %
           kEntries;
  }

  // Both headers without lengths and IPv4's checksum.
  static Words constant_part(std::span<const std::byte> packet) {
    static_assert(kIpLength == 16 && kIpChecksum == 24 && kUdpLength == 38 && kBytes == 42);
    constexpr std::uint64_t kAllButFirst = std::endian::native == std::endian::little
                                               ? ~std::uint64_t{0xffff}
                                               : ~std::uint64_t{0} >> 16;
    Words words{};
    std::memcpy(words.data(), packet.data(), kBytes);
    words[2] &= kAllButFirst;
    words[3] &= kAllButFirst;
    words[4] &= std::byteswap(kAllButFirst);
    return words;
  }

  std::array<Entry, kEntries> entries_{};
};

}  // namespace ringroad

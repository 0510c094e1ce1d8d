// The UDP source port of a lane's frames. It makes them arrive at the queue of the lcore that runs
// the lane at the peer.
//
// Cards spread packets over their queues by Toeplitz's hash of addresses and ports. In the key that
// our ports give them (drivers/device_plan.cc) all words of 16 bits are alike. So the hash depends
// only on all those words xored, and the port sets it: lane n gets a hash that ends in n. Cards use
// its last bits, 11 at most, as the index of a table that names their queues in turn. Where another
// key is used, the ports still spread the lanes. Each lane has kSourcePorts such ports. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "dataplane/base/limits.h"
#include "dataplane/net/address.h"

namespace ringroad {

// That key, to be repeated for as long as a card wants.
inline constexpr std::array<std::uint8_t, 2> kSpreadingKey = {0x6d, 0x5a};

constexpr std::uint16_t lane_port(std::uint8_t lane, std::uint8_t choice, const IpAddress& from,
                                  const IpAddress& to, std::uint16_t to_port) {
  // The least words whose hashes end in 1, 2, 4 and 8, and those that end in 0 and begin with the
  // bits 01 and 10.
  constexpr std::array<std::uint16_t, 4> kLaneBits = {0x04c3, 0x07b7, 0x02ce, 0x05a4};
  constexpr std::array<std::uint16_t, 2> kFirstBits = {0x419f, 0x8115};
  // Words whose hashes end in 0, and that begin with the bits 00.
  constexpr std::array<std::uint16_t, kSourcePorts> kChoices = {0, 0x0bad, 0x175a, 0x2519};
  unsigned others = to_port;
  for (std::size_t i = 0; i < from.bytes.size(); i += 2) {
    others ^= static_cast<unsigned>((from.bytes[i] ^ to.bytes[i]) << 8);
    others ^= static_cast<unsigned>(from.bytes[i + 1] ^ to.bytes[i + 1]);
  }
  unsigned all = kChoices[choice];
  for (std::size_t i = 0; i < kLaneBits.size(); ++i) {
    if ((lane >> i & 1) != 0) all ^= kLaneBits[i];
  }
  // Ports of the dynamic range begin at 0xc000 (RFC 6335, section 6).
  for (std::size_t i = 0; i < kFirstBits.size(); ++i) {
    if (((all ^ others) >> (14 + i) & 1) == 0) all ^= kFirstBits[i];
  }
  return static_cast<std::uint16_t>(all ^ others);
}

}  // namespace ringroad

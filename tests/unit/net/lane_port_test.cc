// The ports of lanes against the hash of cards, reckoned as their manuals say.
#include "dataplane/net/lane_port.h"

#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <set>
#include <vector>

#include "dataplane/base/prng.h"

namespace ringroad {
namespace {

// Toeplitz's: for each bit that is set, the 32 bits of the key from there on.
std::uint32_t hash_of(const std::vector<std::uint8_t>& bytes) {
  const auto key_bit = [](std::size_t at) {
    return kSpreadingKey[at / 8 % kSpreadingKey.size()] >> (7 - at % 8) & 1u;
  };
  std::uint32_t hash = 0;
  for (std::size_t i = 0; i < bytes.size() * 8; ++i) {
    if ((bytes[i / 8] >> (7 - i % 8) & 1) == 0) continue;
    std::uint32_t window = 0;
    for (std::size_t bit = 0; bit < 32; ++bit) window = window << 1 | key_bit(i + bit);
    hash ^= window;
  }
  return hash;
}

std::uint32_t hash_of(const IpAddress& from, const IpAddress& to, std::uint16_t port,
                      std::uint16_t to_port) {
  const std::size_t first = from.is_ipv4() ? 12 : 0;
  std::vector<std::uint8_t> bytes(from.bytes.begin() + first, from.bytes.end());
  bytes.insert(bytes.end(), to.bytes.begin() + first, to.bytes.end());
  for (const std::uint16_t word : {port, to_port}) {
    bytes.push_back(static_cast<std::uint8_t>(word >> 8));
    bytes.push_back(static_cast<std::uint8_t>(word));
  }
  return hash_of(bytes);
}

TEST(LanePort, LeadsEachLaneToTheQueueOfItsNumber) {
  Prng prng(17);
  const auto random_address = [&prng](bool is_ipv4) -> IpAddress {
    if (is_ipv4) return Ipv4Address{static_cast<std::uint32_t>(prng.next())};
    IpAddress address;
    for (std::uint8_t& byte : address.bytes) byte = static_cast<std::uint8_t>(prng.next());
    return address;
  };
  ASSERT_EQ(hash_of({0x80, 0x00}), 0x6d5a6d5au);
  for (int round = 0; round < 100; ++round) {
    const bool is_ipv4 = round % 2 == 0;
    const IpAddress from = random_address(is_ipv4), to = random_address(is_ipv4);
    const auto to_port = static_cast<std::uint16_t>(prng.next());
    for (std::uint8_t lane = 0; lane < 16; ++lane) {
      std::set<std::uint16_t> ports;
      for (std::uint8_t choice = 0; choice < kSourcePorts; ++choice) {
        const std::uint16_t port = lane_port(lane, choice, from, to, to_port);
        EXPECT_GE(port, 0xc000);
        EXPECT_EQ(hash_of(from, to, port, to_port) & 0x7ff, lane) << to_string(from);
        EXPECT_TRUE(ports.insert(port).second);
      }
    }
  }
}

}  // namespace
}  // namespace ringroad

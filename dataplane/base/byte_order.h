// Unaligned loads and stores in a named byte order. The Ringroad frame is little-endian; the
// headers of Ethernet, ARP, IP and UDP are big-endian.
#pragma once

#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace ringroad {

template <std::unsigned_integral T>
[[nodiscard]] inline T load_le(const std::byte* p) {
  T v;
  std::memcpy(&v, p, sizeof v);
  return std::endian::native == std::endian::little ? v : std::byteswap(v);
}

template <std::unsigned_integral T>
[[nodiscard]] inline T load_be(const std::byte* p) {
  T v;
  std::memcpy(&v, p, sizeof v);
  return std::endian::native == std::endian::big ? v : std::byteswap(v);
}

template <std::unsigned_integral T>
inline void store_le(std::byte* p, T v) {
  if constexpr (std::endian::native != std::endian::little) v = std::byteswap(v);
  std::memcpy(p, &v, sizeof v);
}

template <std::unsigned_integral T>
inline void store_be(std::byte* p, T v) {
  if constexpr (std::endian::native != std::endian::big) v = std::byteswap(v);
  std::memcpy(p, &v, sizeof v);
}

}  // namespace ringroad

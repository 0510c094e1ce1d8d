// The constants of CRC32C by carry-less multiplication (V. Gopal et al., "Fast CRC Computation for
// Generic Polynomials Using PCLMULQDQ Instruction", Intel, 2009).
//
// A 128-bit lane holds a polynomial, bit 0 the highest power. To carry it over the next `distance`
// bytes its halves are multiplied by powers of x, reduced by the polynomial, and their sum is added
// to the lane found there. The product of two reflected numbers is one bit lower than its factors,
// and a constant has 32 bits instead of 64. Together these are 33 powers of x too many, and the
// exponents are lower by them.
//
// Evaluated by the compiler only, so that no function of it exists in any object.
#pragma once

#include <cstddef>
#include <cstdint>

namespace ringroad::folding {

// Up to here a copy with the CRC32C instruction alone is ahead of folding.
inline constexpr std::size_t kUnfoldedBytesMax = 192;

consteval std::uint64_t power_of_x(int exponent) {
  constexpr std::uint32_t kPolynomial = 0x82f6'3b78;
  std::uint32_t value = 0x8000'0000;
  for (; exponent > 0; --exponent) value = (value >> 1) ^ ((value & 1) != 0 ? kPolynomial : 0u);
  for (; exponent < 0; ++exponent) {
    const std::uint32_t carry = value >> 31;
    value = (value ^ (carry != 0 ? kPolynomial : 0u)) << 1 | carry;
  }
  return value;
}
// For the half of a lane that comes first in memory, and for the other one.
consteval std::uint64_t first_half(int distance) { return power_of_x(distance * 8 + 31); }
consteval std::uint64_t second_half(int distance) { return power_of_x(distance * 8 - 33); }

// Blocks have 64 bytes, but what they are cut from may begin and end within one. Missing bytes
// count as zeros. Zeros behind the end have moved the remainder on, which a factor takes back:
// entry `bytes` of this table, in a product of 32 by 32 bits that the CRC32C instruction reduces.
// (The instruction multiplies by x^32, and the product stands one bit lower: 33 powers too many.)
//
// The state from before the first byte belongs to that byte and the three behind it. It is put into
// the lane in front of the first block instead, whose first `gap` bytes are missing: that is
// entry gap + 8, since a lane has 64 bits more than the instruction's operand.
struct BackTable {
  std::uint32_t by_bytes[64 + 8];
};
consteval BackTable make_back_table() {
  BackTable table{};
  for (int bytes = 0; bytes < 64 + 8; ++bytes) {
    table.by_bytes[bytes] = static_cast<std::uint32_t>(power_of_x(-8 * bytes - 33));
  }
  return table;
}

}  // namespace ringroad::folding

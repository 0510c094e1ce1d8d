// A set of priorities, one bit each. The most urgent one has the lowest bit.
#pragma once

#include <bit>
#include <cstdint>

#include "dataplane/base/limits.h"

namespace ringroad {

struct PrioritySet {
  std::uint8_t bits = 0;

  static constexpr PrioritySet all() { return {0xff}; }
  static constexpr PrioritySet only(std::uint8_t priority) { return of(1u << priority); }
  // The priorities that are less urgent than this one.
  static constexpr PrioritySet behind(std::uint8_t priority) { return of(0xfeu << priority); }

  constexpr bool any() const { return bits != 0; }
  constexpr bool has(std::uint8_t priority) const { return (bits >> priority & 1) != 0; }
  // The most urgent one. Needs any().
  constexpr std::uint8_t first() const { return static_cast<std::uint8_t>(std::countr_zero(bits)); }

  constexpr void add(std::uint8_t priority) { bits |= only(priority).bits; }
  constexpr void remove(std::uint8_t priority) { *this = *this - only(priority); }
  constexpr void remove_first() { *this = of(bits & (bits - 1u)); }
  constexpr void put(std::uint8_t priority, bool is_in) {
    *this = (*this - only(priority)) | of(unsigned{is_in} << priority);
  }

  constexpr PrioritySet operator|(PrioritySet other) const { return of(bits | other.bits); }
  constexpr PrioritySet operator&(PrioritySet other) const { return of(bits & other.bits); }
  constexpr PrioritySet operator-(PrioritySet other) const {
    return of(bits & (other.bits ^ 0xffu));
  }
  constexpr bool operator==(const PrioritySet&) const = default;

 private:
  static constexpr PrioritySet of(unsigned word) { return {static_cast<std::uint8_t>(word)}; }
};
static_assert(kPriorities == 8);

}  // namespace ringroad

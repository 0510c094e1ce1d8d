// The unused places of a table. The place that was given back last is taken first, so few places
// are ever written. The list's own table is first written when a place comes back.
#pragma once

#include <cstdint>

#include "dataplane/base/check.h"
#include "dataplane/core/table.h"

namespace ringroad {

class FreePlaces {
 public:
  // Places 0 to `places` - 1, all free.
  FreePlaces(std::uint32_t places, TableMemory* memory) : returned_(places, memory) {}

  std::uint32_t taken() const { return fresh_ - returned_count_; }
  std::uint32_t count() const { return static_cast<std::uint32_t>(returned_.size()) - taken(); }
  bool empty() const { return count() == 0; }

  // Only while one is free.
  std::uint32_t take() { return returned_count_ > 0 ? returned_[--returned_count_] : fresh_++; }
  void give_back(std::uint32_t place) {
    RR_CHECK(taken() > 0);
    returned_[returned_count_++] = place;
  }
  void reset() { fresh_ = returned_count_ = 0; }

 private:
  Table<std::uint32_t> returned_;
  std::uint32_t returned_count_ = 0;
  std::uint32_t fresh_ = 0;  // this place and those behind it were never taken
};

}  // namespace ringroad

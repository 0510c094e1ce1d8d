// Bytes as hexadecimal digits.
#pragma once

#include <iterator>
#include <string>

#include "absl/strings/escaping.h"

namespace ringroad {

// Two digits in lower case for each byte of an array, a span or a string_view.
template <typename Range>
std::string hex_of(const Range& bytes) {
  static_assert(sizeof *std::data(bytes) == 1);
  return absl::BytesToHexString(
      {reinterpret_cast<const char*>(std::data(bytes)), std::size(bytes)});
}

}  // namespace ringroad

// Bytes as hexadecimal digits.
#pragma once

#include <iterator>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"

namespace ringroad {

// Two digits in lower case for each byte of an array, a span or a string_view.
template <typename Range>
std::string hex_of(const Range& bytes) {
  static_assert(sizeof *std::data(bytes) == 1);
  return absl::BytesToHexString(
      {reinterpret_cast<const char*>(std::data(bytes)), std::size(bytes)});
}

// The other way. Invariant: they are pairs of hexadecimal digits.
inline std::string bytes_of_hex(std::string_view digits) {
#if ABSL_LTS_RELEASE_VERSION < 20240722
  return absl::HexStringToBytes({digits.data(), digits.size()});
#else
  std::string bytes;
  return absl::HexStringToBytes({digits.data(), digits.size()}, &bytes) ? bytes : std::string();
#endif
}

}  // namespace ringroad

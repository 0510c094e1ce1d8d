// The same memory as text and as bytes.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace ringroad {

inline std::span<const std::byte> bytes_in(std::string_view text) {
  return std::as_bytes(std::span(text));
}

inline std::string_view text_in(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

}  // namespace ringroad

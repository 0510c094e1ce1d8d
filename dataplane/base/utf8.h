// UTF-8, as RFC 3629 defines it. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace ringroad {

struct Utf8Character {
  std::uint32_t point = 0;
  std::size_t bytes = 0;  // both are 0 if the text does not begin with a valid character

  // With U+0080 to U+009F, which some terminals obey.
  constexpr bool is_control() const { return point < 0x20 || (point >= 0x7f && point < 0xa0); }
};

// `text` is not empty.
constexpr Utf8Character first_character(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text[0]);
  if (lead < 0x80) return {lead, 1};
  const std::size_t bytes = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
  if (lead < 0xc2 || lead > 0xf4 || text.size() < bytes) return {};
  std::uint32_t point = lead & (0x7fU >> bytes);
  for (const char next : text.substr(1, bytes - 1)) {
    if ((static_cast<unsigned char>(next) & 0xc0) != 0x80) return {};
    point = point << 6 | (static_cast<unsigned char>(next) & 0x3fU);
  }
  constexpr std::array<std::uint32_t, 5> kLeast = {0, 0, 0x80, 0x800, 0x10000};
  const bool is_surrogate = point >= 0xd800 && point <= 0xdfff;
  if (point < kLeast[bytes] || point > 0x10ffff || is_surrogate) return {};
  return {point, bytes};
}

// Valid UTF-8 without a zero byte, which no text has.
constexpr bool is_utf8_text(std::string_view text) {
  while (!text.empty()) {
    const Utf8Character character = first_character(text);
    if (character.point == 0) return false;
    text.remove_prefix(character.bytes);
  }
  return true;
}

}  // namespace ringroad

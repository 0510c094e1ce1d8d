#include "tools/ringroad-gateway/core/subjects.h"

#include <charconv>

namespace ringroad::gateway {

bool is_word(std::string_view text) {
  return !text.empty() && text.size() <= kLineBytesMax &&
         text.find_first_of(" \t\r\n") == std::string_view::npos;
}

bool is_pattern(std::string_view text) {
  if (!is_word(text) || text.ends_with('.')) return false;
  while (!text.empty()) {
    const std::string_view part = take_part(text);
    if (part.empty() || (part == ">" && !text.empty())) return false;
  }
  return true;
}

bool is_literal(std::string_view text) {
  if (!is_pattern(text)) return false;
  while (!text.empty()) {
    const std::string_view part = take_part(text);
    if (part == "*" || part == ">") return false;
  }
  return true;
}

bool overlap(std::string_view one, std::string_view other) {
  while (!one.empty() && !other.empty()) {
    const std::string_view a = take_part(one), b = take_part(other);
    if (a == ">" || b == ">") return true;
    if (a != b && a != "*" && b != "*") return false;
  }
  return one.empty() && other.empty();
}

std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view taken = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), taken.size() + 1));
  return taken;
}

bool parse_count(std::string_view text, std::uint64_t& count) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace ringroad::gateway

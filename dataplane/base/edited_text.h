// Text as editors save it. Every reader of a file that people edit uses this, most of them through
// read_text_file(). tools/local_cluster/text_file.py has the same rules. Pure.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace ringroad {

inline constexpr const char* kUtf16Fault = "UTF-16 text; fix: save it as UTF-8";

// By its byte order mark, or by ASCII characters of two bytes at its start.
constexpr bool is_utf16(std::string_view text) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) return true;
  if (text.size() < 2) return false;
  const std::size_t zero_at = text[0] == '\0' ? 0 : 1;
  for (std::size_t i = 0; i < std::min<std::size_t>(text.size(), 4); ++i) {
    if ((text[i] == '\0') != (i % 2 == zero_at)) return false;
  }
  return true;
}

constexpr std::string_view without_byte_order_mark(std::string_view text) {
  return text.substr(text.starts_with("\xef\xbb\xbf") ? 3 : 0);
}

// A CR alone ends a line only in a text without any LF.
constexpr char line_end_of(std::string_view text) {
  return text.find('\n') == std::string_view::npos ? '\r' : '\n';
}

// Each line ends with LF, and loses its trailing blanks. It also loses a byte order mark, which
// concatenated files have in the middle. Line numbers stay. It allocates once, so a caller can wipe
// a secret.
inline std::string normalized_text(std::string_view text) {
  std::string result;
  result.reserve(text.size());
  for (const char end = line_end_of(text); !text.empty();) {
    const std::size_t size = std::min(text.find(end), text.size());
    const std::string_view line = without_byte_order_mark(text.substr(0, size));
    result.append(line.substr(0, line.find_last_not_of(" \t\r") + 1));
    if (size == text.size()) break;
    result += '\n';
    text.remove_prefix(size + 1);
  }
  return result;
}

}  // namespace ringroad

// Text as editors save it. Every reader of a file that people edit uses this, most of them through
// read_text_file(). Pure.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "dataplane/base/utf8.h"

namespace ringroad {

// For a file that is_utf8_text() refuses.
inline constexpr const char* kNotUtf8 = "not UTF-8; fix: save it as UTF-8";

constexpr std::string_view without_byte_order_mark(std::string_view text) {
  return text.substr(text.starts_with("\xef\xbb\xbf") ? 3 : 0);
}

// Each line ends with LF, and loses its trailing blanks. It also loses a byte order mark, which
// concatenated files have in the middle. Line numbers stay. It allocates once, so a caller can wipe
// a secret.
inline std::string normalized_text(std::string_view text) {
  std::string result;
  result.reserve(text.size());
  while (!text.empty()) {
    const std::size_t size = std::min(text.find('\n'), text.size());
    const std::string_view line = without_byte_order_mark(text.substr(0, size));
    result.append(line.substr(0, line.find_last_not_of(" \t\r") + 1));
    if (size == text.size()) break;
    result += '\n';
    text.remove_prefix(size + 1);
  }
  return result;
}

}  // namespace ringroad

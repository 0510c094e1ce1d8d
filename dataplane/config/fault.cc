// Texts of faults, pointers and values.
#include "dataplane/config/fault.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "dataplane/base/utf8.h"

namespace ringroad {

void ConfigFaults::add_line(std::string line) {
  if (++count_ <= kTold) lines_.push_back(std::move(line));
}

void ConfigFaults::add(std::string_view pointer, std::string_view text) {
  add_line(file_name_ + ": " + std::string(pointer.empty() ? "/" : pointer) + ": " +
           std::string(text));
}

void ConfigFaults::add_syntax(std::size_t line, std::size_t column, std::string_view text) {
  add_line(absl::StrCat(file_name_, ":", line, ":", column, ": ", std::string(text)));
}

void ConfigFaults::add_file(std::string_view text) {
  add_line(file_name_ + ": " + std::string(text));
}

absl::Status ConfigFaults::status() const {
  std::string text = absl::StrJoin(lines_, "\n");
  if (count_ > kTold) {
    absl::StrAppend(&text, "\n", file_name_, ": and ", count_ - kTold, " more faults");
  }
  return absl::InvalidArgumentError(text);
}

std::string pointer_to(std::string_view pointer, std::string_view key) {
  return absl::StrCat(std::string(pointer), "/",
                      absl::StrReplaceAll(std::string(key), {{"~", "~0"}, {"/", "~1"}}));
}

std::string pointer_to(std::string_view pointer, std::size_t index) {
  return absl::StrCat(std::string(pointer), "/", index);
}

std::string pointer_of(std::span<const JsonStep> steps) {
  std::string pointer;
  for (const JsonStep& step : steps) {
    pointer =
        step.index ? pointer_to(pointer, *step.index) : pointer_to(pointer, shortened(step.key));
  }
  return pointer;
}

// Letters stay as they were typed. What is invisible, or looks like ASCII punctuation, is escaped.
std::string quoted(const nlohmann::json& value) {
  using Handler = nlohmann::json::error_handler_t;
  const std::string dumped = shortened(value.dump(-1, ' ', false, Handler::replace));
  std::string shown;
  for (std::string_view rest = dumped; !rest.empty();) {
    const auto [point, bytes] = first_character(rest);
    const std::string character(rest.substr(0, std::max<std::size_t>(bytes, 1)));
    rest.remove_prefix(character.size());
    const bool is_letter = (point >= 0xc0 && point < 0x600) || (point >= 0x620 && point < 0x1100) ||
                           (point >= 0x1e00 && point < 0x2000) ||
                           (point >= 0x3041 && point < 0x3100) ||
                           (point >= 0x3400 && point < 0xd7a4);
    if (point < 0x7f || is_letter) {
      shown += character;
    } else {
      const std::string escaped = nlohmann::json(character).dump(-1, ' ', true, Handler::replace);
      shown += escaped.substr(1, escaped.size() - 2);
    }
  }
  return shown;
}

std::string shortened(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return std::string(text);
  while (bytes_max > 0 && (text[bytes_max] & 0xc0) == 0x80) --bytes_max;  // not within a character
  return std::string(text.substr(0, bytes_max)) + "...";
}

}  // namespace ringroad

#include "tools/ringroad/formats/fields.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

std::optional<std::uint64_t> count_in(const json& value) {
  if (value.is_number_unsigned()) return value.get<std::uint64_t>();
  if (!value.is_number_integer() || value.get<std::int64_t>() < 0) return std::nullopt;
  return value.get<std::uint64_t>();
}

}  // namespace

const json& child_of(const json& object, const char* key) {
  static const json kNothing;
  if (!object.is_object()) return kNothing;
  const auto found = object.find(key);
  return found == object.end() ? kNothing : *found;
}

const json& list_of(const json& object, const char* key) {
  static const json kEmpty = json::array();
  const json& child = child_of(object, key);
  return child.is_array() ? child : kEmpty;
}

std::set<std::uint64_t> ids_of(const json& object, const char* key) {
  std::set<std::uint64_t> ids;
  for (const json& id : list_of(object, key)) {
    if (id.is_number_integer()) ids.insert(id.get<std::uint64_t>());
  }
  return ids;
}

std::string text_of(const json& object, const char* key) {
  const json& child = child_of(object, key);
  return child.is_string() ? printable(child.get_ref<const std::string&>()) : std::string{};
}

std::string lines_of(const json& object, const char* key) {
  const json& child = child_of(object, key);
  return child.is_string() ? printable_lines(child.get_ref<const std::string&>()) : std::string{};
}

std::optional<double> number_of(const json& object, const char* key) {
  const json& child = child_of(object, key);
  return child.is_number() ? std::optional{child.get<double>()} : std::nullopt;
}

std::uint64_t count_of(const json& object, const char* key) {
  return count_in(child_of(object, key)).value_or(0);
}

bool flag_of(const json& object, const char* key) {
  const json& child = child_of(object, key);
  return child.is_boolean() && child.get<bool>();
}

std::string counts_text(const json& object, const char* key) {
  const json& counts = child_of(object, key);
  if (!counts.is_object()) return "-";
  std::vector<std::pair<std::string, std::uint64_t>> sorted;
  for (const auto& [name, count] : counts.items()) {
    if (const auto number = count_in(count).value_or(0); number != 0) {
      sorted.emplace_back(printable(name), number);
    }
  }
  std::sort(sorted.begin(), sorted.end(), [](const auto& a, const auto& b) {
    return a.second != b.second ? a.second > b.second : a.first < b.first;
  });
  std::string text;
  for (const auto& [name, count] : sorted) {
    text += (text.empty() ? "" : ", ") + name + " " + with_commas(count);
  }
  return text.empty() ? "-" : text;
}

std::string printable_lines(std::string_view text) {
  std::string lines;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of("\n\t"), text.size());
    lines += printable(text.substr(0, end));
    if (end < text.size()) lines += text[end];
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return lines;
}

// The library escapes what is below U+0020. Terminals also obey U+007F to U+009F.
std::string json_text(const json& value, int indent) {
  const std::string text = value.dump(indent, ' ', false, json::error_handler_t::replace);
  std::string safe;
  safe.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    const auto next = static_cast<unsigned char>(i + 1 < text.size() ? text[i + 1] : 0);
    if (byte == 0x7f) {
      safe += "\\u007f";
    } else if (byte == 0xc2 && next < 0xa0) {
      absl::StrAppendFormat(&safe, "\\u%04x", next);
      ++i;
    } else {
      safe += text[i];
    }
  }
  return safe;
}

}  // namespace ringroad::cli

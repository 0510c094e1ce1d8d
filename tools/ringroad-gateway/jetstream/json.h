// JSON from clients. Nothing here throws.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "nlohmann/json.hpp"

namespace ringroad::gateway {

using Json = nlohmann::json;

// A blank text is an empty object. Null: it is no object, or too large.
inline Json parse_object(std::string_view text, std::size_t bytes_max = 16 * 1024) {
  constexpr std::ptrdiff_t kBracketsMax = 256;  // to copy and to print a value recurses
  if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) return Json::object();
  if (text.size() > bytes_max ||
      std::ranges::count_if(text, [](char c) { return c == '[' || c == '{'; }) > kBracketsMax) {
    return nullptr;
  }
  Json json = Json::parse(text, nullptr, false);
  return json.is_object() ? json : Json();
}

inline std::string text_of(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

// Reads the members of an object. One that is missing or null has its default.
class Fields {
 public:
  explicit Fields(const Json& object) : object_(object), are_right_(object.is_object()) {}

  // It is an object, and each member that was read has the right type.
  bool are_right() const { return are_right_; }

  bool flag(const char* name, bool usual = false) {
    const Json* const found = find(name, &Json::is_boolean);
    return found == nullptr ? usual : found->get<bool>();
  }
  // Times and counts are cut to a quarter of the range, so that sums of them cannot overflow.
  std::int64_t number(const char* name) {
    const Json* const found = find(name, &Json::is_number_integer);
    return found == nullptr ? 0 : std::clamp(found->get<std::int64_t>(), -kNumberMax, kNumberMax);
  }
  std::uint64_t count(const char* name) {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(number(name), 0));
  }
  std::string text(const char* name, const std::string& usual = {}) {
    const Json* const found = find(name, &Json::is_string);
    return found == nullptr || *found == "" ? usual : found->get<std::string>();
  }
  std::vector<std::string> texts(const char* name) {
    return list<std::string>(name, &Json::is_string);
  }
  std::vector<std::int64_t> numbers(const char* name) {
    std::vector<std::int64_t> all = list<std::int64_t>(name, &Json::is_number_integer);
    for (std::int64_t& one : all) one = std::clamp<std::int64_t>(one, 0, kNumberMax);
    return all;
  }
  Json object(const char* name) {
    const Json* const found = find(name, &Json::is_object);
    return found == nullptr ? Json::object() : *found;
  }
  // It has a value other than false, 0 and an empty one.
  bool is_set(const char* name) const {
    const auto found = object_.find(name);
    return found != object_.end() && !found->empty() && *found != false && *found != 0 &&
           *found != "";
  }

 private:
  using Test = bool (Json::*)() const noexcept;
  static constexpr std::int64_t kNumberMax = INT64_MAX / 4;

  const Json* find(const char* name, Test has_type) {
    const auto found = object_.find(name);
    if (found == object_.end() || found->is_null()) return nullptr;
    if (((*found).*has_type)()) return &*found;
    are_right_ = false;
    return nullptr;
  }
  template <typename T>
  std::vector<T> list(const char* name, Test has_type) {
    std::vector<T> all;
    const Json* const found = find(name, &Json::is_array);
    for (std::size_t i = 0; found != nullptr && i < found->size(); ++i) {
      are_right_ = are_right_ && ((*found)[i].*has_type)();
      if (are_right_) all.push_back((*found)[i].get<T>());
    }
    return all;
  }

  const Json& object_;
  bool are_right_;
};

}  // namespace ringroad::gateway

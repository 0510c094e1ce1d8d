// Uses the key lists of config.h: reads a configuration from JSON, writes it to JSON, and copies
// single keys into another configuration.
#pragma once

#include <string>
#include <type_traits>

#include "dataplane/config/names.h"
#include "nlohmann/json.hpp"

namespace ringroad {

// A struct of config.h that lists its keys.
template <typename Config>
concept HasKeys = requires(void (*key)()) { Config::for_each_key(key); };

template <typename Value>
concept IsOptional = requires(Value value) { value.has_value(); };

inline nlohmann::json::json_pointer pointer_to_key(const char* key) {
  return nlohmann::json::json_pointer(std::string("/") + key);
}

// nlohmann's conversions, found by name. Leaves out optional members without a value.
template <typename Json, HasKeys Config>
void to_json(Json& json, const Config& config) {
  json = Json::object();
  Config::for_each_key([&](const char* key, auto member) {
    const auto& value = config.*member;
    if constexpr (IsOptional<std::remove_cvref_t<decltype(value)>>) {
      if (value) json[pointer_to_key(key)] = *value;
    } else {
      json[pointer_to_key(key)] = value;
    }
  });
}

// Members whose keys are not in `json` keep their values. `json` has passed the schema.
template <typename Json, HasKeys Config>
void from_json(const Json& json, Config& config) {
  Config::for_each_key([&](const char* key, auto member) {
    const auto pointer = pointer_to_key(key);
    if (!json.contains(pointer)) return;
    auto& value = config.*member;
    if constexpr (IsOptional<std::remove_cvref_t<decltype(value)>>) {
      json.at(pointer).get_to(value.emplace());
    } else {
      json.at(pointer).get_to(value);
    }
  });
}

template <typename Json>
void to_json(Json& json, const Rights& rights) {
  json = rights.rules;
}
template <typename Json>
void from_json(const Json& json, Rights& rights) {
  json.get_to(rights.rules);
}

// Copies the value of each key that is_chosen(JSON pointer) picks. An array is one value.
template <HasKeys Config>
void copy_keys(const Config& from, Config& to, const auto& is_chosen,
               const std::string& above = "") {
  Config::for_each_key([&](const char* key, auto member) {
    const std::string pointer = above + "/" + key;
    if constexpr (HasKeys<std::remove_cvref_t<decltype(to.*member)>>) {
      copy_keys(from.*member, to.*member, is_chosen, pointer);
    } else if (is_chosen(pointer)) {
      to.*member = from.*member;
    }
  });
}

}  // namespace ringroad

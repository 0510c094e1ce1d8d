// Changes one key of a configuration's text, for `ringroad config set` and `unset`.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace ringroad {

// `key` is a JSON pointer, and without a `value` it is removed. A larger message size also raises
// the limits that have to fit it. The result may still be no valid configuration. `file_name`
// begins the error for a text that is no JSON.
absl::StatusOr<nlohmann::json> edit_config(std::string_view text, std::string_view file_name,
                                           const std::string& key,
                                           const std::optional<nlohmann::json>& value);

// The error is for people.
absl::StatusOr<nlohmann::json::json_pointer> parse_config_key(const std::string& key);

}  // namespace ringroad

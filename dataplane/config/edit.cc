#include "dataplane/config/edit.h"

#include "absl/strings/str_cat.h"
#include "dataplane/config/check.h"
#include "dataplane/config/strict_json.h"

namespace ringroad {
namespace {

using Json = nlohmann::json;

// `before` is the document without the change. If that is wrong too, the caller's check says so.
void fit_limits(const Json& before, Json& document) {
  const Json::json_pointer size_key("/limits/message_bytes_max");
  auto config = parse_config(before.dump(), "");
  if (!config.ok() || !document.contains(size_key) || !document[size_key].is_number_unsigned())
    return;
  LimitsConfig& limits = config->limits;
  const auto size = document[size_key].get<std::uint64_t>();
  if (size <= limits.message_bytes_max || size > UINT32_MAX) return;
  limits.message_bytes_max = static_cast<std::uint32_t>(size);
  const auto raise = [&](const char* name, std::uint64_t has, std::uint64_t needs) {
    if (needs > has) document["limits"][name] = needs;
  };
  raise("window_bytes", limits.window_bytes, size);
  raise("held_frames", limits.held_frames, held_frames_for_messages(*config));
  std::uint64_t arena = limits.application_arena_bytes;
  while (arena * limits.application_quota_percent / 100 < size) arena *= 2;
  raise("application_arena_bytes", limits.application_arena_bytes, arena);
}

}  // namespace

absl::StatusOr<Json::json_pointer> parse_config_key(const std::string& key) {
  try {
    if (!key.empty()) return Json::json_pointer(key);
  } catch (const Json::exception&) {  // NOLINT(bugprone-empty-catch): the error follows
  }
  return absl::InvalidArgumentError(
      absl::StrCat("\"", key, "\" is no key; fix: write its path, such as /limits/dead_after_ms"));
}

absl::StatusOr<Json> edit_config(std::string_view text, std::string_view file_name,
                                 const std::string& key, const std::optional<Json>& value) {
  const auto pointer = parse_config_key(key);
  if (!pointer.ok()) return pointer.status();
  ConfigFaults faults(file_name);
  const Json before = parse_strict_json(text, faults);
  if (!faults.empty()) return faults.status();

  Json document = before;
  try {
    if (value) {
      // nlohmann would fill a list up to any index.
      for (Json::json_pointer at = *pointer; !at.empty(); at.pop_back()) {
        if (at.back().size() > 2 && at.back().find_first_not_of("0123456789") == std::string::npos)
          return absl::InvalidArgumentError(absl::StrCat(key, ": no list is that long"));
      }
      document[*pointer] = *value;
    } else if (document.contains(*pointer)) {
      document = document.patch(Json::array({{{"op", "remove"}, {"path", key}}}));
    }
  } catch (const Json::exception&) {
    return absl::InvalidArgumentError(absl::StrCat(
        key, ": the configuration has no such place; ringroad config show lists its keys"));
  }
  if (value && key == "/limits/message_bytes_max") fit_limits(before, document);
  return document;
}

}  // namespace ringroad

#include "control/cluster/record_file.h"

#include <unistd.h>

#include "dataplane/config/parse_json.h"
#include "dataplane/config/strict_json.h"
#include "dataplane/system/file.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr int kRecordFileFormat = 1;

Json fact_json(const Fact& fact) { return {{"version", fact.version}, {"value", fact.value}}; }

Fact fact_in(const Json& json) { return {json.at("version"), json.at("value")}; }

}  // namespace

RecordCopy read_record_file(std::span<const std::string> paths) {
  for (const std::string& path : paths) {
    const auto text = read_whole_file(path, 4 * kConfigBytesMax);
    if (!text.ok()) continue;
    try {
      RecordCopy copy;
      const Json document = parse_json(*text);
      for (const auto& [name, setting] : document.at("settings").items()) {
        copy.facts[name] = fact_in(setting);
        if (!setting.contains("applied")) continue;
        copy.applied[name] = {fact_in(setting["applied"]), setting["applied"].at("in_file")};
      }
      return copy;
    } catch (const Json::exception&) {
      continue;
    }
  }
  return {};
}

absl::Status write_record_file(std::span<const std::string> paths, const RecordCopy& copy) {
  Json settings = Json::object();
  for (const auto& [name, fact] : copy.facts) {
    if (!name.starts_with(kSettingFacts)) continue;
    settings[name] = fact_json(fact);
    const auto applied = copy.applied.find(name);
    if (applied == copy.applied.end()) continue;
    settings[name]["applied"] = fact_json(applied->second.fact);
    settings[name]["applied"]["in_file"] = applied->second.value;
  }
  const Json document = {{"format", kRecordFileFormat}, {"settings", settings}};
  const std::string text = document.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
  absl::Status first;
  for (const std::string& path : paths) {
    const absl::Status status = replace_files({{path, text, 0640}});
    // Another place would be read second, behind a file that a full disk has left outdated.
    if (status.ok() || ::access(path.c_str(), F_OK) == 0) return status;
    first.Update(status);
  }
  return first;
}

}  // namespace ringroad::control

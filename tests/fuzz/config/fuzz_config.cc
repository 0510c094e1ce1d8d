// parse_config on any bytes: it neither crashes nor accepts what it would not print and read back
// the same, and a refusal always says something about the file.
#include <cstdint>
#include <string_view>

#include "dataplane/base/check.h"
#include "dataplane/config/config.h"
#include "dataplane/config/schema.h"
#include "dataplane/config/strict_json.h"
#include "tests/fuzz/input.h"

namespace {

using Json = nlohmann::json;
using Settings = std::vector<std::pair<Json::json_pointer, Json>>;

// Each value that the schema suggests for a key below `at`.
void collect(const Json& root, const Json& schema, const Json::json_pointer& at, Settings& all) {
  if (schema.value("type", Json()) == "boolean") all.insert(all.end(), {{at, true}, {at, false}});
  for (const auto& [key, value] : schema.items()) {
    if (key == "$ref") {
      collect(root, root.at(Json::json_pointer(value.get<std::string>().substr(1))), at, all);
    } else if (key == "properties") {
      for (const auto& [name, child] : value.items()) collect(root, child, at / name, all);
    } else if (key == "items") {
      for (const std::size_t index : {0U, 1U}) collect(root, value, at / index, all);
    } else if (key == "enum" || key == "examples" || key == "minimum" || key == "maximum") {
      for (const Json& one : value) all.emplace_back(at, one);
    }
  }
}

// Random bytes rarely make two valid settings that contradict each other. So after a zero byte,
// each two bytes choose a setting to add.
std::string with_settings(std::string_view text, ringroad::fuzz::Input choices) {
  static const Settings kSettings = [] {
    const Json schema = Json::parse(ringroad::kConfigSchemaText);
    Settings all;
    collect(schema, schema, Json::json_pointer(), all);
    return all;
  }();
  const std::string_view head = text.substr(0, text.find('\0'));
  if (head == text || !ringroad::parse_config(head, "head").ok()) return std::string(text);
  choices.take_bytes(head.size() + 1);
  Json document = Json::parse(head);
  while (!choices.empty()) {
    const auto& [at, value] = kSettings[choices.take<std::uint16_t>() % kSettings.size()];
    document[at] = value;
  }
  return document.dump();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text = with_settings({reinterpret_cast<const char*>(data), size}, {data, size});
  if (text.ends_with("\t\t\t")) {  // the fuzzer's inputs stay far below the size limit
    const std::string padded = std::string(text).append(ringroad::kConfigBytesMax, ' ');
    RR_CHECK(!ringroad::parse_config(padded, "padded").ok());
  }
  const auto config = ringroad::parse_config(text, "fuzz");
  if (!config.ok()) {
    RR_CHECK(config.status().message().substr(0, 5) == "fuzz:");
    return 0;
  }
  const std::string printed = ringroad::print_config(*config);
  const auto again = ringroad::parse_config(printed, "printed");
  RR_CHECK(again.ok());
  RR_CHECK(ringroad::print_config(*again) == printed);
  return 0;
}

#include "tools/mcp/tool.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include "dataplane/system/text.h"
#include "tools/mcp/quoter.h"

namespace ringroad::mcp {
namespace {

constexpr double kNumberMax = 9'007'199'254'740'991;  // whole numbers of JavaScript end here

std::span<const Parameter> parameters_of(const Tool& tool) {
  return {tool.parameters.begin(), std::ranges::find(tool.parameters, nullptr, &Parameter::name)};
}

// What the value should be; empty if it is.
std::string demand_of(Parameter::Type type, const Json& value) {
  const double number = value.is_number() ? value.get<double>() : -1;
  switch (type) {
    case Parameter::kName:
      return value.is_string() && value != "" ? "" : "a string that is not empty";
    case Parameter::kText:
      return value.is_string() ? "" : "a string";
    case Parameter::kNumber:
      return number >= 0 && number <= kNumberMax && number == std::floor(number)
                 ? ""
                 : "a whole number, 0 or more";
    case Parameter::kSeconds:
      return number >= 0 ? "" : cat("a number from 1 to ", kWaitSecondsMax);
    case Parameter::kFlag:
      break;
  }
  return value.is_boolean() ? "" : "true or false";
}

Json schema_of(const Parameter& parameter) {
  constexpr const char* kTypes[] = {"string", "string", "integer", "number", "boolean"};
  Json schema;
  schema["type"] = kTypes[parameter.type];
  schema["description"] = parameter.help;
  if (parameter.type == Parameter::kNumber) schema["minimum"] = 0;
  if (parameter.type == Parameter::kSeconds) {
    schema["minimum"] = 1;
    schema["maximum"] = kWaitSecondsMax;
    schema["default"] = kWaitSecondsDefault;
  }
  return schema;
}

[[noreturn]] void refuse_arguments(const Tool& tool, const std::string& why) {
  std::vector<std::string> names;
  for (const Parameter& parameter : parameters_of(tool)) {
    names.push_back(cat(parameter.name, parameter.is_required ? "" : " (optional)"));
  }
  throw Refusal{cat(why, ".\nNext: ", tool.name, " with ", join_and(names), ".")};
}

}  // namespace

std::string Arguments::text(const char* name) const {
  const Json& value = child_of(values_, name);
  return value.is_null() ? "" : value.get<std::string>();
}

std::optional<std::uint64_t> Arguments::number(const char* name) const {
  const Json& value = child_of(values_, name);
  if (value.is_null()) return std::nullopt;
  return static_cast<std::uint64_t>(value.get<double>());
}

bool Arguments::flag(const char* name) const { return child_of(values_, name) == true; }

// What waits already needs some time to be fetched, so there is no wait of 0.
Duration Arguments::wait() const {
  const Json& value = child_of(values_, "wait_seconds");
  const double seconds = value.is_null() ? kWaitSecondsDefault : value.get<double>();
  return Duration(std::lround(std::clamp<double>(seconds, 1, kWaitSecondsMax) * 1'000));
}

Json listing_of(const Tool& tool) {
  Json listing;
  listing["name"] = tool.name;
  listing["description"] = tool.description;
  listing["annotations"]["readOnlyHint"] = tool.effect == Tool::kReads;
  listing["annotations"]["destructiveHint"] = tool.effect == Tool::kReplaces;
  Json& schema = listing["inputSchema"];
  schema["type"] = "object";
  schema["additionalProperties"] = false;
  for (const Parameter& parameter : parameters_of(tool)) {
    schema["properties"][parameter.name] = schema_of(parameter);
    if (parameter.is_required) schema["required"].push_back(parameter.name);
  }
  return listing;
}

Arguments check_arguments(const Tool& tool, const Json& given) {
  if (!given.is_null() && !given.is_object()) refuse_arguments(tool, "Arguments are an object");
  const auto parameters = parameters_of(tool);
  for (auto at = given.begin(); at != given.end(); ++at) {
    if (std::ranges::none_of(parameters, [&](const auto& one) { return at.key() == one.name; })) {
      refuse_arguments(tool, cat("There is no argument ", in_quotes(at.key())));
    }
  }
  for (const Parameter& parameter : parameters) {
    const Json& value = child_of(given, parameter.name);
    if (value.is_null() && !parameter.is_required) continue;
    const std::string demand = demand_of(parameter.type, value);
    if (!demand.empty()) {
      refuse_arguments(tool, cat("The argument ", parameter.name, " must be ", demand));
    }
  }
  return Arguments(given);
}

}  // namespace ringroad::mcp

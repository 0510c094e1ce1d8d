// A tool, described once: its schema and the check of its arguments are both made from this.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "tools/mcp/protocol.h"
#include "tools/mcp/wait.h"

namespace ringroad::mcp {

class Desk;

// Most clients give up on a request after a minute.
inline constexpr int kWaitSecondsMax = 50, kWaitSecondsDefault = 20;

inline constexpr char kReadMore[] = "read_more";

struct Parameter {
  enum Type {
    kName,  // a text that is not empty
    kText,
    kNumber,  // whole, and not negative
    kSeconds,
    kFlag,
  };
  const char* name = nullptr;  // null: an unused place
  Type type = kText;
  bool is_required = false;
  const char* help = "";
};

// Checked against the tool's parameters. A missing one is empty or false.
class Arguments {
 public:
  explicit Arguments(Json values) : values_(std::move(values)) {}

  bool has(const char* name) const { return !child_of(values_, name).is_null(); }
  std::string text(const char* name) const;
  std::optional<std::uint64_t> number(const char* name) const;
  bool flag(const char* name) const;
  Duration wait() const;  // "wait_seconds"

 private:
  Json values_;
};

struct Tool {
  enum Effect {
    kReads,  // only these are offered with --read-only
    kAdds,
    kReplaces,
  };
  const char* name;
  Effect effect;
  const char* description;
  std::array<Parameter, 7> parameters;
  // Returns the result's text. Throws a Refusal or an Error.
  std::string (*run)(Desk&, const Arguments&, Wait&);
};

std::span<const Tool> all_tools();
Json listing_of(const Tool& tool);
// Throws a Refusal that tells a model how to call the tool. Null stands for a missing value.
Arguments check_arguments(const Tool& tool, const Json& given);

}  // namespace ringroad::mcp

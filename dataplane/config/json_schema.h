// Checks a JSON value against a JSON Schema (draft 7), and words each fault for people.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "nlohmann/json.hpp"

namespace ringroad {

class JsonSchema {
 public:
  // `pointer` is a JSON pointer (RFC 6901) into the value; empty: the value itself.
  struct Fault {
    std::string pointer, text;
  };
  struct Faults {
    std::vector<Fault> told;  // the first ones
    std::size_t count = 0;    // of all
  };

  // Throws std::invalid_argument for a keyword that check() would ignore. Four rules beyond the
  // standard: lengths count bytes, a pattern matches the whole string, and it needs a maxLength.
  // Where x-format is "ip", a string is an IPv4 or IPv6 address.
  explicit JsonSchema(nlohmann::json document);

  // Counts all faults and words the first `told_max`: a text costs much more than the check. The
  // texts use the schema's titles, ranges, examples and x-help.
  Faults check(const nlohmann::json& value, std::size_t told_max) const;
  // Checks by one of the document's "definitions". It must have that name.
  Faults check_as(const std::string& definition, const nlohmann::json& value,
                  std::size_t told_max) const;

  // The value of `keyword` for the value at `pointer`. It is that of the value's own schema, or
  // else of the nearest object or array around it. Null when none of them has the keyword.
  nlohmann::json annotation(const std::string& pointer, const std::string& keyword) const;

 private:
  nlohmann::json document_;
};

}  // namespace ringroad

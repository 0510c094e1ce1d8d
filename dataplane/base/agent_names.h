// Names of agents, services, queues and topics have dots between their parts. A pattern may have
// `*` for one part, and `>` for all further ones, at least one.
#pragma once

#include <algorithm>
#include <string_view>

namespace ringroad {

// Takes the first part off the name.
constexpr std::string_view take_part(std::string_view& name) {
  const std::string_view part = name.substr(0, name.find('.'));
  name.remove_prefix(std::min(name.size(), part.size() + 1));
  return part;
}

// `name` may be a pattern, too. Then all names that match it must match `pattern`.
constexpr bool matches(std::string_view pattern, std::string_view name) {
  while (!pattern.empty() && !name.empty()) {
    const std::string_view wanted = take_part(pattern);
    if (wanted == ">") return true;
    const std::string_view part = take_part(name);
    if (part != wanted && (wanted != "*" || part == ">")) return false;
  }
  return pattern.empty() && name.empty();
}

}  // namespace ringroad

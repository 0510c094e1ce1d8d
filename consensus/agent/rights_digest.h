// The body of a request for a program's rights (host::RegistryVerb::kRights) is the digest of the
// reply that the program has. The node replies only when it has another one.
#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace ringroad::agent {

inline std::string rights_digest(std::string_view reply) {
  return std::to_string(std::hash<std::string_view>{}(reply));
}

}  // namespace ringroad::agent

// `cert create` for people, who ask nodes from other machines (ringroad --node HOST:PORT),
// and for gateways and their clients.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/ringroad/tree.h"

namespace ringroad::cli {

struct Person {
  std::string kind;  // "operator", "viewer", "client" or "gateway"
  std::string name;
  std::vector<std::string> hosts{};  // of a gateway
  // Of its files, without .pem and .key.
  std::string file_name() const { return hosts.empty() ? name : kind; }
  // The folder, below `directory`, of ca.pem, NAME.pem and NAME.key.
  std::string place_in(const std::string& directory) const;
  std::string uri_in(const std::string& cluster) const;
};

// Whom --operator, --viewer, --client or --gateway names. None: none of them was given.
absl::StatusOr<std::optional<Person>> person_of(const Given& given);

}  // namespace ringroad::cli

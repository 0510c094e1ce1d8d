// The control interface by its description (ringroad.rpc.json, built into the program): its
// methods, and the checks of their parameters and results.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/config/json_schema.h"
#include "nlohmann/json.hpp"

namespace ringroad {
extern const std::string_view kRpcSchemaText;
}

namespace ringroad::control {

// The rights of a caller, in ascending order.
enum class RpcRole : std::uint8_t {
  kAnybody,   // also who has proved nothing
  kViewer,    // looks
  kOperator,  // and changes the node and its cluster
  kOwner,     // and decides which code runs, and who may ask: root, and the user that we run as
};
// A word that is none counts as the first.
NLOHMANN_JSON_SERIALIZE_ENUM(RpcRole, {{RpcRole::kOwner, "owner"},
                                       {RpcRole::kOperator, "operator"},
                                       {RpcRole::kViewer, "viewer"},
                                       {RpcRole::kAnybody, "anybody"}})

// How /rights applies to a method that a user of this machine calls.
enum class RpcRights : std::uint8_t {
  kNone,          // the method gives no access to stored or sent data
  kRequests,      // each request to consensus is checked, as a program's is
  kUnrestricted,  // a restricted user is denied
};
// An unknown word counts as the first.
NLOHMANN_JSON_SERIALIZE_ENUM(RpcRights, {{RpcRights::kUnrestricted, "unrestricted"},
                                         {RpcRights::kRequests, "requests"},
                                         {RpcRights::kNone, "none"}})

class RpcInterface {
 public:
  RpcInterface();

  const nlohmann::json& description() const { return description_; }
  bool has_method(const std::string& method) const { return methods_.contains(method); }
  std::vector<std::string> methods() const;
  // The least role that may call a known method.
  RpcRole role_of(const std::string& method) const;
  RpcRights rights_of(const std::string& method) const { return methods_.at(method).rights; }
  // The command to use on the node's own machine, if the method is answered only there. Else empty.
  const std::string& local_command(const std::string& method) const;

  // The first fault, "/bytes: ...", or an empty text. The method must be known.
  std::string check_params(const std::string& method, const nlohmann::json& params) const;
  std::string check_result(const std::string& method, const nlohmann::json& result) const;
  std::string check_notification(const std::string& name, const nlohmann::json& params) const;

 private:
  struct Method {
    RpcRole role;
    RpcRights rights;
    std::string local_command;
  };
  // The first fault of a value, by a definition of `schema_`.
  std::string check(const std::string& definition, const nlohmann::json& value) const;

  nlohmann::json description_;
  std::map<std::string, Method> methods_;
  std::set<std::string> notifications_;
  JsonSchema schema_;  // has the description's definitions, and one for each shape of a method
};

}  // namespace ringroad::control

// The interface itself, and the state of node, cluster, port and programs. answers.cc builds the
// results.
#include "control/methods/method.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {

namespace {

using Json = nlohmann::json;

}  // namespace

std::vector<Method> status_methods() {
  return {
      {.name = "rpc.discover",
       .read = [](MethodParts& parts, const Json&) { return parts.interface.description(); }},
      {.name = "node.status",
       .read =
           [](MethodParts& parts, const Json&) {
             return node_status(parts.state, parts.process(), parts.restart_commands,
                                monotonic_now());
           }},
      {.name = "cluster.status",
       .read =
           [](MethodParts& parts, const Json&) {
             return cluster_status(parts.state, parts.restart_commands, monotonic_now());
           }},
      {.name = "port.list",
       .read =
           [](MethodParts& parts, const Json&) {
             return port_list(parts.state, parts.restart_commands, monotonic_now());
           }},
      {.name = "app.list",
       .read =
           [](MethodParts& parts, const Json&) {
             return app_list(parts.state, parts.restart_commands, monotonic_now());
           }},
  };
}

}  // namespace ringroad::control

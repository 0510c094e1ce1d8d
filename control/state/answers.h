// Makes the results of the reading methods from the control process's state, as JSON with the keys
// that the interface's description lists.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "control/state/node_model.h"
#include "control/state/restart_commands.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {

// 0 of a negative time.
inline double seconds_of(Nanos time) {
  return static_cast<double>(std::max<std::int64_t>(0, time.count)) / 1e9;
}

// The ids of nodes, from a mask of node_bit().
inline nlohmann::json ids_of(std::uint64_t nodes) {
  nlohmann::json ids = nlohmann::json::array();
  for (std::uint16_t id = 1; id <= kNodesMax; ++id) {
    if ((nodes & node_bit(NodeId{id})) != 0) ids.push_back(id);
  }
  return ids;
}

// Facts about the process, not the node.
struct ProcessFacts {
  std::string version;
  std::string config_file;
  std::uint64_t config_version = 1;
  std::string metrics_listen;  // where HTTP is served in fact
  std::string remote_listen;   // where other machines ask
  std::uint32_t process_id = 0;
  Nanos started;
  std::uint32_t dataplane_process = 0;  // while attached
  std::string kernels;                  // the dataplane's; empty: not told
};

nlohmann::json node_status(const NodeModel& state, const ProcessFacts& process,
                           const RestartCommands& restart_commands, Nanos now);
nlohmann::json cluster_status(const NodeModel& state, const RestartCommands& restart_commands,
                              Nanos now);
nlohmann::json port_list(const NodeModel& state, const RestartCommands& restart_commands,
                         Nanos now);
// The link to one peer, or all links.
nlohmann::json link_list(const NodeModel& state, std::optional<NodeId> peer,
                         const RestartCommands& restart_commands, Nanos now);
nlohmann::json app_list(const NodeModel& state, const RestartCommands& restart_commands, Nanos now);

}  // namespace ringroad::control

// The differences between two configurations, and the steps that bring a running dataplane from one
// to the other. Pure. Each key's x-restart in the schema says whether it changes at run time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "dataplane/config/config.h"
#include "dataplane/node/node_report.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {

struct ConfigChange {
  std::string pointer;      // JSON pointer into a configuration
  nlohmann::json from, to;  // null: not there
  std::string restart;      // the programs to restart; empty: it changes now
};

// Peers first, then the rest by pointer.
std::vector<ConfigChange> changes_between(const NodeConfig& before, const NodeConfig& after);
// The changes, where the processes still run with `running`: a value that goes back to that one
// needs no restart.
std::vector<ConfigChange> changes_between(const NodeConfig& before, const NodeConfig& after,
                                          const NodeConfig& running);

// One command to the dataplane, and what undoes it.
struct ConfigStep {
  enum class Kind : std::uint8_t { kAddPeer, kRemovePeer, kSetDeadAfter, kSetIdle, kSetRights };
  Kind kind = Kind::kAddPeer;
  PeerConfig peer;          // of the first two
  std::uint64_t value = 0;  // milliseconds, or an IdlePolicy
  std::uint64_t value_before = 0;
  Rights rights = {}, rights_before = {};

  ConfigStep undone() const;
  std::string describe() const;  // "adding node 4"
};

// The commands for the dataplane, in order: removals come first, since they free room and
// addresses.
std::vector<ConfigStep> steps_between(const NodeConfig& before, const NodeConfig& after);

// The steps from what a dataplane reports to `wanted`. Empty when nothing is left to change.
std::vector<ConfigStep> differences(const NodeReport& report, const NodeConfig& wanted);

// `running` with the values of `applied` for all keys that change at run time.
NodeConfig with_runtime_changes(const NodeConfig& running, const NodeConfig& applied);
// `running` once a dataplane has started with `started`. Control keeps what it reads only when it
// starts.
NodeConfig with_new_dataplane(const NodeConfig& running, const NodeConfig& started);

nlohmann::json document_of(const NodeConfig& config);

}  // namespace ringroad::control

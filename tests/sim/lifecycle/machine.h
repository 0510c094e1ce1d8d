// A simulated machine: a real replica, and a real reconciler with a model of what control does with
// its steps. Certificates, gossip and the verdict are models too.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "control/core/lifecycle/reconciler.h"
#include "tests/sim/histories/restoring_cluster.h"

namespace ringroad::lifecycle_sim {

using namespace control;  // NOLINT(google-build-using-namespace)
using history_sim::RestoringCluster;

// The reconciler's clock runs this much faster than consensus, so that its minutes are cheap.
inline constexpr std::int64_t kClockSpeed = 8;
inline constexpr Nanos kCertificateLasts = seconds(600);  // by that clock
inline constexpr const char* kSetting = "setting/size";

struct Machine {
  NodeId id;
  std::string identity;  // the name of the fact that revokes it

  // On its disk.
  RecordCopy copy;
  std::string setting;
  Nanos certificate_ends;
  bool can_issue = false;

  // In the memory of its processes.
  std::optional<Reconciler> control;
  std::map<std::string, std::string> tokens;
  std::vector<std::uint64_t> writes, changes;  // requests that consensus has not answered
  std::uint64_t run = 0;
  std::string running_setting;

  // What it last told the others.
  struct Gossip {
    Nanos at;
    bool is_in_sync = false;
    std::string setting;
  } gossip;
  std::optional<Nanos> down_since;  // or cut off
};

using Machines = std::map<NodeId, Machine>;

// Nothing while the node's dataplane is down.
std::optional<Record> record_at(RestoringCluster& cluster, NodeId node);
bool is_in_sync(RestoringCluster& cluster, NodeId node);
// `linked` is the mask of the nodes that it has links to, itself included.
Observations observe(RestoringCluster& cluster, const Machines& machines, NodeId node,
                     std::uint64_t linked, Nanos clock);
// Returns the number of the request.
std::uint64_t submit(RestoringCluster& cluster, NodeId node, const RecordWrite& write);

}  // namespace ringroad::lifecycle_sim

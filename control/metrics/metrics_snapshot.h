// The state behind one scrape: all that the control process knows of its node, copied at one
// instant so that the figures fit each other. About 100 KB: it lives on the heap.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "control/base/control_counts.h"
#include "control/core/balancer.h"
#include "control/core/discovery_counts.h"
#include "control/core/gossip_totals.h"
#include "control/core/lifecycle/verdict.h"
#include "control/streams/stream_figures.h"
#include "dataplane/base/ids.h"
#include "dataplane/host/control_protocol.h"
#include "dataplane/node/node_report.h"
#include "drivers/card_reading.h"

namespace ringroad::control {

struct MetricsSnapshot {
  NodeId node;
  std::string cluster, name, zone;
  std::string version;
  bool plain = true;                    // frames are not encrypted
  std::int64_t certificate_expiry = 0;  // seconds since 1970; 0: there is none
  bool attached = false;  // to a dataplane; without it, `report` and `applications` are stale
  HealthVerdict verdict;
  bool has_report = false;
  NodeReport report;
  host::ApplicationsReport applications;
  std::vector<CardReading> cards;
  // Partitions, as control knows them.
  std::uint64_t nodes_lost = 0;  // beyond this node's side
  std::uint64_t links_cut = 0;   // within it
  bool lacks_quorum = false;
  double control_uptime_seconds = 0;
  // Since this control process started; none of them falls while it runs.
  std::uint64_t partitions_begun = 0;
  std::uint64_t partitions_ended = 0;
  ChannelCounts channel;
  HandshakeCounts handshakes;
  RpcCounts rpc;  // with the refusals of both listeners
  DiscoveryCounts discovery;
  GossipTotals gossip;
  BalanceCounts balance;
  StreamFigures streams;
};

// Asked on the server's event loop.
class SnapshotSource {
 public:
  virtual void snapshot(MetricsSnapshot& out) = 0;
  // The live page's JSON for this user of the machine. No user: it is not known who reads. Empty:
  // not known yet; ask again in a second.
  virtual std::string page_json(std::optional<uid_t> /*reader*/) { return {}; }

 protected:
  ~SnapshotSource() = default;
};

}  // namespace ringroad::control

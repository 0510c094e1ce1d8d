// The metrics of a node as a whole: a row each in node_metrics.cc. Ports, loops and links are
// sums. drops.h lists what was dropped.
#pragma once

#include <span>

#include "dataplane/core/metric.h"
#include "dataplane/node/node_report.h"

namespace ringroad {

// Messages, and the packets of the ports.
std::span<const Metric<NodeReport>> traffic_metrics();
// For the io loops: waits, times, packet buffers, and the commands of control processes.
std::span<const Metric<NodeReport>> loop_metrics();

}  // namespace ringroad

// The metrics of a node's consensus: a row each in consensus_metrics.cc.
#pragma once

#include <span>

#include "dataplane/core/consensus_counts.h"
#include "dataplane/core/metric.h"

namespace ringroad {

std::span<const Metric<ConsensusCounts>> consensus_metrics();
// What the Byzantine mode adds.
std::span<const Metric<ConsensusCounts::Byzantine>> byzantine_metrics();

}  // namespace ringroad

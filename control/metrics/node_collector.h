// Turns a node's counters into the metric families of /metrics. A test compares them with the
// tables in README.md.
//
// Without a current report of the dataplane its families are missing: stale figures are worse than
// none. The control process's own are always there. A removed link has no series. Every reason of a
// drop or a wait starts at 0, so that rates are right from the first one.
#pragma once

#include <string>
#include <vector>

#include "control/metrics/family_list.h"
#include "control/metrics/metrics_snapshot.h"
#include "prometheus/metric_family.h"

namespace ringroad::control {

std::vector<prometheus::MetricFamily> collect(const MetricsSnapshot& snapshot);

// The answer to /metrics, in text format 0.0.4.
std::string exposition(const MetricsSnapshot& snapshot);

// The parts of collect().
void add_control_families(const MetricsSnapshot& snapshot, FamilyList& families);
void add_table_families(const ConsensusCounts& consensus, FamilyList& families);
void add_agreement_families(const ConsensusCounts::Agreement& agreement, FamilyList& families);
void add_node_families(const NodeReport& report, FamilyList& families);
void add_card_families(const std::vector<CardReading>& cards, FamilyList& families);
void add_link_families(const NodeReport& report, FamilyList& families);
void add_application_families(const host::ApplicationsReport& report, FamilyList& families);
void add_service_families(const std::vector<ListedService>& services, FamilyList& families);
void add_stream_families(const StreamFigures& figures, FamilyList& families);

}  // namespace ringroad::control

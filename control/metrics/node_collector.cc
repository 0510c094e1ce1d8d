#include "control/metrics/node_collector.h"

#include <sstream>

#include "dataplane/core/consensus_metrics.h"
#include "prometheus/text_serializer.h"

namespace ringroad::control {

std::vector<prometheus::MetricFamily> collect(const MetricsSnapshot& snapshot) {
  FamilyList families(snapshot.node);
  add_control_families(snapshot, families);
  if (snapshot.attached && snapshot.has_report) {
    add_node_families(snapshot.report, families);
    if (!snapshot.cards.empty()) add_card_families(snapshot.cards, families);
    add_link_families(snapshot.report, families);
    add_application_families(snapshot.applications, families);
    const ConsensusCounts& consensus = snapshot.report.consensus;
    if (consensus.is_here) {
      families.add_metrics(consensus_metrics(), consensus);
      add_agreement_families(consensus.agreement, families);
      add_table_families(consensus, families);
    }
    if (consensus.is_here && consensus.byzantine.is_on) {
      families.add_metrics(byzantine_metrics(), consensus.byzantine);
    }
    if (snapshot.streams.count() > 0) add_stream_families(snapshot.streams, families);
  }
  return families.take();
}

std::string exposition(const MetricsSnapshot& snapshot) {
  std::ostringstream out;
  prometheus::TextSerializer().Serialize(out, collect(snapshot));
  return std::move(out).str();
}

}  // namespace ringroad::control

// The metrics of a dataplane as a whole: the rows of node_metrics.cc, and what was dropped.
//
// All reasons are listed, also with a count of 0. A "dropped" packet is lost; a "waited" one was
// only delayed. Reasons of links are sums here, also over links that were removed; link_families.cc
// has them link by link.
#include <functional>
#include <variant>

#include "control/metrics/node_collector.h"
#include "dataplane/core/link_metrics.h"
#include "dataplane/node/drops.h"
#include "dataplane/node/node_metrics.h"

namespace ringroad::control {
namespace {

void add_drops(const NodeReport& report, FamilyList& families) {
  families.counter("dist_drops_total",
                   "Packets, frames and messages dropped, by layer and reason. Drops in the link "
                   "layer are duplicates or peer errors, and lose no message.");
  const std::vector<Drop> drops = drops_of(report);
  for (const Drop& drop : drops) {
    families.add(drop.count,
                 {{"layer", layer_name(drop.layer)}, {"reason", label_value(drop.reason)}});
  }
  const LinkStatistics links = report.sum_of_links();
  for (const auto& series : link_drops().series()) {
    const Labels labels{{"layer", "link"}, {"reason", series.label_value}};
    std::visit([&](auto value) { families.add(std::invoke(value, links), labels); }, series.value);
  }
}

}  // namespace

void add_node_families(const NodeReport& report, FamilyList& families) {
  families.add_metrics(traffic_metrics(), report);
  add_drops(report, families);
  families.add_metrics(loop_metrics(), report);
}

void add_card_families(const std::vector<CardReading>& cards, FamilyList& families) {
  families.gauge("dist_card_info", "Always 1, for each card of a `nic` port.");
  for (const CardReading& card : cards) {
    families.add(true, {{"port", std::to_string(card.port)},
                        {"device", card.device},
                        {"driver", card.driver},
                        {"firmware", card.firmware}});
  }
  families.counter("dist_card_statistic_total",
                   "The card's own counters, by its driver's names. A counter has no series while "
                   "it is 0.");
  for (const CardReading& card : cards) {
    for (const CardCounter& counter : card.counters) {
      families.add(counter.value, {{"port", std::to_string(card.port)},
                                   {"device", card.device},
                                   {"counter", counter.name}});
    }
  }
}

}  // namespace ringroad::control

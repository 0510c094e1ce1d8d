// The metrics of programs. The label is a program's id, a small number that is used again, and not
// its name, which the program chooses. The next program with an id starts at 0, as counters may.
#include <algorithm>
#include <span>
#include <string>

#include "control/metrics/node_collector.h"

namespace ringroad::control {
namespace {

using Report = host::ApplicationsReport;
using Events = host::HostStatistics;
using Counts = host::ChannelCounts;
using enum MetricType;

constexpr Metric<Events> kSocket[] = {
    {kCounter,
     "dist_host_events_total",
     "Events at the socket that programs attach through. `refused`: version, name or number of "
     "programs; `malformed`: an invalid request; `late`: too slow to attach; `broken`: invalid "
     "rings; `channel_opened`: between two programs of this node.",
     "event",
     {{"connected", &Events::connections},
      {"attached", &Events::attached},
      {"detached", &Events::detached},
      {"refused", &Events::refused},
      {"malformed", &Events::malformed},
      {"late", &Events::late},
      {"broken", &Events::broken},
      {"channel_opened", &Events::channels}}},
};

template <Outcome kOutcome>
std::uint64_t sum_of_outcomes(const Counts& counts) {
  return counts.outcomes[static_cast<std::size_t>(kOutcome)];
}

constexpr Metric<Counts> kProgram[] = {
    {kCounter,
     "dist_application_messages_total",
     "Messages sent by the program and delivered to it.",
     "type",
     {{"sent", &Counts::messages_taken}, {"received", &Counts::messages_received}}},
    {kCounter,
     "dist_application_bytes_total",
     "Bytes of messages sent by the program and delivered to it.",
     "type",
     {{"sent", &Counts::bytes_taken}, {"received", &Counts::bytes_received}}},
    {kCounter, "dist_application_refused_messages_total",
     "Messages of the program that were refused and returned.", &Counts::messages_refused},
    {kCounter, "dist_application_waited_messages_total",
     "Messages from the program that waited for space in the node's queue.",
     &Counts::messages_waited},
    {kCounter, "dist_application_receive_busy_total",
     "Deliveries postponed because the program reads too slowly.", &Counts::receive_busy},
    {kCounter, "dist_application_violations_total",
     "Invalid descriptors and indices in the program's rings. No library writes them.",
     &Counts::violations},
    {kCounter, "dist_application_wakeups_total", "Times the program was woken up.", &Counts::bells},
    {kCounter,
     "dist_application_outcomes_total",
     "Messages sent by the program, by outcome.",
     "outcome",
     {{"delivered", sum_of_outcomes<Outcome::kDelivered>},
      {"not_sent", sum_of_outcomes<Outcome::kNotSent>},
      {"no_receiver", sum_of_outcomes<Outcome::kNoReceiver>},
      {"unknown", sum_of_outcomes<Outcome::kUnknown>}}},
};

}  // namespace

void add_application_families(const Report& report, FamilyList& families) {
  families.add_metrics(kSocket, report.all);
  const auto rows = std::span(report.rows).first(std::min(report.count, kEndpointsMax));
  families.gauge("dist_applications", "Programs attached to the node.");
  families.add(std::uint64_t{rows.size()});
  families.gauge("dist_application_bindings", "Message types that the program is bound to.");
  std::vector<Labelled<Counts>> programs;
  for (const Report::Row& row : rows) {
    programs.push_back({&row.counts, {{"application_id", std::to_string(row.application_id)}}});
    families.add(std::uint64_t{row.binding_count}, programs.back().labels);
  }
  families.add_metrics(kProgram, programs);
}

}  // namespace ringroad::control

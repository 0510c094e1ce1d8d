#include "dataplane/core/link_metrics.h"

#include <algorithm>
#include <functional>

namespace ringroad {
namespace {

using enum MetricType;

template <Outcome kOutcome>
std::uint64_t outcomes(const LinkStatistics& counts) {
  return counts.outcome(kOutcome);
}

constexpr Metric<LinkStatistics> kDrops{kCounter,
                                        "dist_link_drops_total",
                                        "Duplicate and invalid messages from the peer that were "
                                        "dropped. Also counted in dist_drops_total.",
                                        "reason",
                                        {{"duplicate_message", &LinkStatistics::duplicate_messages},
                                         {"fragment_refused", &LinkStatistics::fragments_refused},
                                         {"beyond_window", &LinkStatistics::beyond_window}}};

constexpr Metric<LinkStatistics> kLinkMetrics[] = {
    {kCounter, "dist_link_sessions_total", "Times the link came up.", &LinkStatistics::sessions},
    {kCounter, "dist_link_messages_accepted_total", "Messages that programs sent to the peer.",
     &LinkStatistics::messages_accepted},
    {kCounter, "dist_link_frames_lost_total",
     "Frames considered lost because later ones arrived. Their messages were retransmitted.",
     &LinkStatistics::frames_lost},
    {kCounter, "dist_link_messages_retransmitted_total", "Messages or fragments sent again.",
     &LinkStatistics::messages_retransmitted},
    {kCounter, "dist_link_messages_retransmitted_needlessly_total",
     "Messages or fragments sent again although the first copy arrived: the peer was slow.",
     &LinkStatistics::messages_resent_needlessly},
    {kCounter, "dist_link_probes_total", "Probes sent because no acknowledgement came in time.",
     &LinkStatistics::probes_sent},
    {kCounter, "dist_link_source_port_changes_total",
     "Times a lane moved to another UDP source port, because the network dropped its frames.",
     &LinkStatistics::source_port_changes},
    {kCounter, "dist_link_held_frames_full_total",
     "Out-of-order frames dropped because the reorder buffer was full. The peer retransmits them.",
     &LinkStatistics::held_frames_full},
    {kCounter,
     "dist_link_messages_total",
     "Messages sent to the peer, each once, and messages received from it and delivered.",
     "type",
     {{"sent", &LinkStatistics::messages_sent}, {"received", &LinkStatistics::messages_received}}},
    {kCounter,
     "dist_link_payload_bytes_total",
     "Payload bytes of messages sent to and received from the peer.",
     "type",
     {{"sent", &LinkStatistics::payload_bytes_sent},
      {"received", &LinkStatistics::payload_bytes_received}}},
    {kCounter,
     "dist_link_frames_total",
     "Frames of all kinds sent to and received from the peer.",
     "type",
     {{"sent", &LinkStatistics::frames_sent}, {"received", &LinkStatistics::frames_received}}},
    {kCounter,
     "dist_link_frame_bytes_total",
     "Bytes of frames sent to and received from the peer, including headers and trailers.",
     "type",
     {{"sent", &LinkStatistics::frame_bytes_sent},
      {"received", &LinkStatistics::frame_bytes_received}}},
    kDrops,
    {kCounter,
     "dist_link_outcomes_total",
     "Messages to the peer, by outcome.",
     "outcome",
     {{"delivered", outcomes<Outcome::kDelivered>},
      {"not_sent", outcomes<Outcome::kNotSent>},
      {"no_receiver", outcomes<Outcome::kNoReceiver>},
      {"unknown", outcomes<Outcome::kUnknown>}}},
};

}  // namespace

std::span<const Metric<LinkStatistics>> link_metrics() { return kLinkMetrics; }
const Metric<LinkStatistics>& link_drops() { return kDrops; }

void LinkStatistics::add_lane(const LinkStatistics& other) {
  for (const Metric<LinkStatistics>& metric : kLinkMetrics) {
    for (const auto& series : metric.series()) {
      const auto* const found = std::get_if<std::uint64_t LinkStatistics::*>(&series.value);
      if (found == nullptr || *found == &LinkStatistics::sessions) continue;
      this->** found += other.**found;
    }
  }
  std::ranges::transform(outcomes, other.outcomes, outcomes, std::plus{});
  round_trip.add(other.round_trip);
}

}  // namespace ringroad

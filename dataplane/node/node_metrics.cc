#include "dataplane/node/node_metrics.h"

#include <algorithm>
#include <functional>

namespace ringroad {
namespace {

using Report = NodeReport;
using enum MetricType;

// A counter of a part of the report.
template <auto kPart, auto kMember>
std::uint64_t of(const Report& report) {
  return std::invoke(kMember, std::invoke(kPart, report));
}
template <auto kMember>
std::uint64_t ports(const Report& report) {
  return of<&Report::sum_of_ports, kMember>(report);
}
template <auto kMember>
std::uint64_t stack(const Report& report) {
  return of<&Report::stack, kMember>(report);
}
template <auto kMember>
std::uint64_t loops(const Report& report) {
  return of<&Report::sum_of_loops, kMember>(report);
}
template <auto kMember>
Nanos time_of_loops(const Report& report) {
  return Nanos{static_cast<std::int64_t>(loops<kMember>(report))};
}

// At the time of the report.
Nanos age(const Report& report, Nanos since) { return std::max(report.time - since, Nanos{}); }

double busy_ratio(const Report& report) {
  const LoopReport loop = report.sum_of_loops();
  if (loop.run_ns == 0) return 0;
  return std::min(1.0, static_cast<double>(loop.busy_ns) / static_cast<double>(loop.run_ns));
}

constexpr Metric<Report> kTraffic[] = {
    {kCounter,
     "dist_messages_total",
     "Messages sent to other nodes, each once, and messages received from them and delivered.",
     "type",
     {{"sent", of<&Report::sum_of_links, &LinkStatistics::messages_sent>},
      {"received", of<&Report::sum_of_links, &LinkStatistics::messages_received>}}},
    {kCounter, "dist_messages_local_total", "Messages between programs of this node.",
     of<&Report::node, &NodeStatistics::messages_local>},
    {kCounter, "dist_messages_delivered_total",
     "Messages delivered to programs of this node, from any node.",
     of<&Report::node, &NodeStatistics::messages_delivered>},
    {kGauge, "dist_port_up", "1 while all ports have a link.",
     [](const Report& report) -> std::uint64_t { return report.are_ports_up(); }},
    {kGauge, "dist_port_state_seconds", "Time since the port's link last came up or went down.",
     [](const Report& report) { return age(report, report.ports_since()); }},
    {kCounter,
     "dist_port_packets_total",
     "Ethernet packets that passed the port.",
     "type",
     {{"sent", ports<&PortStatistics::packets_sent>},
      {"received", ports<&PortStatistics::packets_received>}}},
    {kCounter,
     "dist_port_bytes_total",
     "Bytes of Ethernet packets on the port, excluding checksum and preamble.",
     "type",
     {{"sent", ports<&PortStatistics::bytes_sent>},
      {"received", ports<&PortStatistics::bytes_received>}}},
    {kCounter, "dist_port_link_changes_total", "Times the port's link came up or went down.",
     ports<&PortStatistics::link_changes>},
    {kCounter, "dist_port_packets_joined_total",
     "Packets that the network card delivered in several buffers, which were then merged.",
     ports<&PortStatistics::packets_joined>},
    {kCounter,
     "dist_arp_packets_total",
     "Well-formed ARP packets, by operation.",
     "type",
     {{"sent", stack<&StackStatistics::arp_requests_sent>, "request"},
      {"sent", stack<&StackStatistics::arp_replies_sent>, "reply"},
      {"sent", stack<&StackStatistics::announcements_sent>, "announcement"},
      {"received", stack<&StackStatistics::arp_requests_received>, "request"},
      {"received", stack<&StackStatistics::arp_replies_received>, "reply"}},
     "operation"},
    {kCounter,
     "dist_ndp_packets_total",
     "Well-formed IPv6 neighbour discovery packets, by operation.",
     "type",
     {{"sent", stack<&StackStatistics::solicitations_sent>, "solicitation"},
      {"sent", stack<&StackStatistics::advertisements_sent>, "advertisement"},
      {"received", stack<&StackStatistics::solicitations_received>, "solicitation"},
      {"received", stack<&StackStatistics::advertisements_received>, "advertisement"}},
     "operation"},
    {kCounter, "dist_echo_requests_total", "ICMP echo requests received.",
     stack<&StackStatistics::echo_requests>},
    {kCounter, "dist_echo_replies_total", "ICMP echo replies sent.",
     stack<&StackStatistics::echo_replies_sent>},
};

constexpr Metric<Report> kLoops[] = {
    {kCounter,
     "dist_waits_total",
     "Times sending or receiving was postponed without loss, by reason.",
     "reason",
     {{"port_send_ring_full", ports<&PortStatistics::send_ring_full>},
      {"port_receive_no_buffer", ports<&PortStatistics::received_no_buffer>},
      {"send_no_buffer", of<&Report::node, &NodeStatistics::no_buffer>},
      {"next_hop_unresolved", of<&Report::node, &NodeStatistics::next_hop_unresolved>},
      {"receiver_busy", of<&Report::node, &NodeStatistics::deliveries_busy>},
      {"held_frames_full", of<&Report::sum_of_links, &LinkStatistics::held_frames_full>}}},
    {kGauge, "dist_dataplane_uptime_seconds", "Time since the dataplane's node started.",
     [](const Report& report) { return age(report, report.started); }},
    {kCounter, "dist_lcore_run_seconds_total", "Time the io lcore has run its loop.",
     time_of_loops<&LoopReport::run_ns>},
    {kCounter, "dist_lcore_busy_seconds_total",
     "Time the io lcore spent in loop iterations that did work.",
     time_of_loops<&LoopReport::busy_ns>},
    {kCounter, "dist_lcore_sleep_seconds_total",
     "Time the io lcore spent asleep, which excludes idle polling.",
     time_of_loops<&LoopReport::sleep_ns>},
    {kGauge, "dist_lcore_busy_ratio",
     "Fraction of time the io lcore has been busy since it started, 0 to 1. For a recent value, "
     "divide the rates of busy and run seconds.",
     busy_ratio},
    {kCounter, "dist_lcore_passes_total", "Iterations of the io lcore's loop.",
     loops<&LoopReport::passes>},
    {kCounter, "dist_lcore_busy_passes_total", "Iterations of the io lcore's loop that did work.",
     loops<&LoopReport::busy_passes>},
    {kCounter,
     "dist_lcore_crossings_total",
     "Messages and packets that one io lcore passed to another.",
     "kind",
     {{"message", loops<&LoopReport::messages_crossed>},
      {"packet", loops<&LoopReport::packets_crossed>}}},
    {kCounter, "dist_lcore_sleeps_total", "Times the io lcore went to sleep.",
     loops<&LoopReport::sleeps>},
    {kGauge, "dist_packet_buffers", "Packet buffers of the pool.",
     [](const Report& report) -> std::uint64_t { return report.buffers; }},
    {kGauge, "dist_packet_buffers_free", "Free packet buffers in the pool.",
     [](const Report& report) -> std::uint64_t { return report.buffers_free; }},
    {kCounter, "dist_control_commands_total",
     "Commands that the dataplane received from control processes.",
     of<&Report::control, &ControlStatistics::commands>},
    {kCounter, "dist_control_answers_total", "Control commands that the dataplane answered.",
     of<&Report::control, &ControlStatistics::answers>},
    {kCounter, "dist_control_unanswered_total",
     "Commands whose control process exited before the response.",
     of<&Report::control, &ControlStatistics::unanswered>},
    {kCounter, "dist_control_messages_refused_total",
     "Messages from other nodes' control processes that were refused because the local control "
     "process's queue was full.",
     of<&Report::control, &ControlStatistics::messages_refused>},
};

}  // namespace

std::span<const Metric<NodeReport>> traffic_metrics() { return kTraffic; }
std::span<const Metric<NodeReport>> loop_metrics() { return kLoops; }

}  // namespace ringroad

// The control process's own metrics. They are there without a dataplane too.
#include <utility>

#include "control/core/summary.h"
#include "control/metrics/node_collector.h"

namespace ringroad::control {
namespace {

using enum MetricType;

constexpr Metric<MetricsSnapshot> kControlMetrics[] = {
    {kGauge, "dist_dataplane_attached",
     "1 while the control process is attached to a dataplane. Otherwise the dataplane's metrics "
     "are absent.",
     &MetricsSnapshot::attached},
    {kGauge, "dist_ready", "1 while the node is ready. /readyz says why not.",
     +[](const MetricsSnapshot& snapshot) { return snapshot.verdict.unready.empty() ? 1.0 : 0.0; }},
    {kGauge, "dist_partition_lost_nodes",
     "Nodes that are unreachable, even through other nodes. They are down or partitioned from this "
     "node.",
     &MetricsSnapshot::nodes_lost},
    {kGauge, "dist_partition_cut_links",
     "Pairs of nodes in this node's partition that cannot reach each other directly, in one or "
     "both directions.",
     &MetricsSnapshot::links_cut},
    {kGauge, "dist_partition_lacks_quorum",
     "1 while this node's partition is known to lack a majority of the consensus voters.",
     &MetricsSnapshot::lacks_quorum},
    {kCounter, "dist_partition_begun_total", "Network partitions that this node detected.",
     &MetricsSnapshot::partitions_begun},
    {kCounter, "dist_partition_ended_total",
     "Times this node could reach all nodes again after a partition.",
     &MetricsSnapshot::partitions_ended},
};

constexpr Metric<ChannelCounts> kChannelMetrics[] = {
    {kCounter, "dist_control_attachments_total",
     "Times the control process attached to a dataplane.", &ChannelCounts::attachments},
    {kCounter, "dist_control_events_total", "Events received from the dataplane.",
     &ChannelCounts::events},
    {kCounter, "dist_control_malformed_events_total",
     "Invalid events from the dataplane. They were ignored.", &ChannelCounts::malformed_events},
};

constexpr Metric<HandshakeCounts> kHandshakeMetrics[] = {
    {kCounter, "dist_handshakes_total",
     "TLS handshakes with other nodes that established a link secret.", &HandshakeCounts::agreed},
    {kCounter, "dist_handshakes_failed_total",
     "TLS handshakes with other nodes that failed. The log says why.", &HandshakeCounts::failed},
};

template <auto kCount>
std::uint64_t of(const RpcCounts& counts) {
  return counts.*kCount;
}

constexpr Metric<RpcCounts> kRpcMetrics[] = {
    {kCounter, "dist_rpc_connections_total", "Connections accepted at the JSON-RPC socket.",
     of<&RpcCounts::connections>},
    {kCounter, "dist_rpc_connections_refused_total",
     "Connections to the JSON-RPC socket that were closed because the user lacks permission.",
     of<&RpcCounts::refused>},
    {kCounter, "dist_rpc_connections_displaced_total",
     "Connections to the JSON-RPC socket that were closed to admit a new client.",
     of<&RpcCounts::displaced>},
    {kCounter, "dist_rpc_requests_total", "JSON-RPC requests answered, errors included.",
     of<&RpcCounts::requests>},
    {kCounter, "dist_rpc_errors_total", "JSON-RPC requests answered with an error.",
     of<&RpcCounts::errors>},
};

template <MemberState kState>
std::uint64_t members_that(const GossipTotals& totals) {
  return totals.members[static_cast<std::size_t>(kState)];
}

template <GossipEventKind kKind>
std::uint64_t events_of(const GossipTotals& totals) {
  return totals.events[static_cast<std::size_t>(kKind)];
}

constexpr Metric<DiscoveryCounts> kDiscoveryMetrics[] = {
    {kGauge, "dist_discovery_peers",
     "Nodes discovered through beacons, including configured nodes.", &DiscoveryCounts::peers},
    {kCounter,
     "dist_discovery_beacons_total",
     "Discovery beacons sent, and beacons received and accepted.",
     "type",
     {{"sent", &DiscoveryCounts::sent}, {"received", &DiscoveryCounts::received}}},
    {kCounter,
     "dist_discovery_beacons_ignored_total",
     "Beacons that were ignored, by reason.",
     "reason",
     {{"malformed", &DiscoveryCounts::malformed},
      {"other_cluster", &DiscoveryCounts::other_cluster},
      {"other_clock", &DiscoveryCounts::other_clock},
      {"old", &DiscoveryCounts::old},
      {"without_signature", &DiscoveryCounts::without_signature},
      {"wrong_signature", &DiscoveryCounts::wrong_signature},
      {"too_many", &DiscoveryCounts::too_many},
      {"unreachable", &DiscoveryCounts::unreachable},
      {"elsewhere", &DiscoveryCounts::elsewhere}}},
};

constexpr Metric<GossipTotals> kGossipMetrics[] = {
    {kGauge,
     "dist_gossip_members",
     "Members by gossip state, including this node.",
     "state",
     {{"alive", members_that<MemberState::kAlive>},
      {"suspect", members_that<MemberState::kSuspect>},
      {"failed", members_that<MemberState::kFailed>},
      {"left", members_that<MemberState::kLeft>}}},
    {kCounter,
     "dist_gossip_events_total",
     "Gossip membership events. duplicate: two live machines have the same node id.",
     "event",
     {{"joined", events_of<GossipEventKind::kJoined>},
      {"failed", events_of<GossipEventKind::kFailed>},
      {"left", events_of<GossipEventKind::kLeft>},
      {"returned", events_of<GossipEventKind::kReturned>},
      {"replaced", events_of<GossipEventKind::kReplaced>},
      {"changed", events_of<GossipEventKind::kChanged>},
      {"duplicate", events_of<GossipEventKind::kDuplicate>}}},
    {kGauge, "dist_gossip_health",
     "0 while this node is healthy, up to 8 while it is slow or receives no gossip.",
     &GossipTotals::health},
    {kCounter,
     "dist_gossip_messages_total",
     "Gossip messages. malformed: received but ignored.",
     "type",
     {{"sent", &GossipTotals::sent},
      {"received", &GossipTotals::received},
      {"malformed", &GossipTotals::malformed}}},
    {kCounter, "dist_gossip_sent_bytes_total", "Bytes of gossip messages sent.",
     &GossipTotals::bytes_sent},
};

void add_problems(const MetricsSnapshot& snapshot, FamilyList& families) {
  families.gauge("dist_problem",
                 "1 while the node has this problem, which `ringroad cluster status` explains.");
  for (const ProblemRule& rule : problem_rules()) {
    families.add(snapshot.verdict.has(rule.kind), {{"problem", rule.name}});
  }
}

void add_balance_families(const BalanceCounts& balance, FamilyList& families) {
  families.counter("dist_lb_decisions_total",
                   "Load balancing decisions made by this node's programs.");
  for (std::size_t i = 0; i < kBalanceAlgorithms; ++i) {
    families.add(balance.decisions[i], {{"algorithm", kBalanceAlgorithmNames[i]}});
  }
  families.gauge("dist_lb_node_health",
                 "Always 1. The labels are a node and its state in this node's balancing: up, "
                 "returning, out or unreachable.");
  for (std::size_t i = 0; i < kNodesMax; ++i) {
    if ((balance.members & balance_bit(i)) == 0) continue;
    families.add(
        true, {{"peer", std::to_string(i + 1)}, {"status", node_health_name(balance.health[i])}});
  }
  families.gauge("dist_lb_service_instances",
                 "A service's instances by their state in this node's balancing. Up to 50 services "
                 "have series, first those with reported requests. The rest are summed up as "
                 "\"other services\".");
  for (const ServiceCounts& service : balance.services) {
    for (std::size_t i = 0; i < kNodeHealths; ++i) {
      families.add(
          service.instances[i],
          {{"service", service.name}, {"status", node_health_name(static_cast<NodeHealth>(i))}});
    }
  }
  families.counter("dist_lb_service_requests_total",
                   "Results that this node's programs reported, for the same services.");
  for (const ServiceCounts& service : balance.services) {
    families.add(service.successes, {{"service", service.name}, {"result", "success"}});
    families.add(service.failures, {{"service", service.name}, {"result", "failure"}});
  }
}

}  // namespace

void add_control_families(const MetricsSnapshot& snapshot, FamilyList& families) {
  families.gauge("dist_build_info", "Always 1. The label is the running version.");
  families.add(true, {{"version", snapshot.version}});
  families.gauge("dist_node_info", "Always 1. The labels are the node's configured names.");
  families.add(true,
               {{"cluster", snapshot.cluster}, {"name", snapshot.name}, {"zone", snapshot.zone}});
  families.gauge("dist_frames_encrypted", "1 when frames between nodes are encrypted.");
  families.add(!snapshot.plain);
  families.gauge("dist_certificate_expiry_timestamp_seconds",
                 "Expiry time of the node's certificate, in seconds since 1970. Absent without a "
                 "certificate.");
  if (snapshot.certificate_expiry != 0) {
    families.add(static_cast<double>(snapshot.certificate_expiry));
  }
  families.gauge("dist_control_uptime_seconds", "Time since the control process started.");
  families.add(snapshot.control_uptime_seconds);
  families.add_metrics(kControlMetrics, snapshot);
  add_problems(snapshot, families);
  families.add_metrics(kChannelMetrics, snapshot.channel);
  families.add_metrics(kHandshakeMetrics, snapshot.handshakes);
  families.add_metrics(kRpcMetrics, snapshot.rpc);
  families.add_metrics(kDiscoveryMetrics, snapshot.discovery);
  families.add_metrics(kGossipMetrics, snapshot.gossip);
  add_balance_families(snapshot.balance, families);
}

void add_table_families(const ConsensusCounts& consensus, FamilyList& families) {
  const TableUses& tables = consensus.tables;
  families.gauge("dist_table_used",
                 "Use of a table of the replicated state: bytes if its name ends in _bytes, "
                 "otherwise items.");
  for (std::size_t i = 0; i < tables.size(); ++i) {
    families.add(tables[i].used, {{"table", kStateTableNames[i]}});
  }
  families.gauge(
      "dist_table_limit",
      "The value of dist_table_used at which the table is full. Absent without a limit.");
  for (std::size_t i = 0; i < tables.size(); ++i) {
    if (tables[i].limit != 0) families.add(tables[i].limit, {{"table", kStateTableNames[i]}});
  }
  families.gauge("dist_table_holder_used",
                 "The largest holder's part of dist_table_used. Absent without a holder.");
  for (std::size_t i = 0; i < tables.size(); ++i) {
    if (tables[i].holder[0] == '\0') continue;
    families.add(tables[i].holder_used,
                 {{"table", kStateTableNames[i]}, {"holder", tables[i].holder.data()}});
  }
  families.gauge("dist_table_smallest_member_id",
                 "Id of the member whose memory budget sets the tables' limits; 0 if none does.");
  families.add(std::uint64_t{consensus.smallest_member.value});
}

void add_agreement_families(const ConsensusCounts::Agreement& agreement, FamilyList& families) {
  families.gauge("dist_raft_history_info",
                 "Always 1. The label is the id of the node's history. Absent until it has one.");
  if (agreement.history != 0) families.add(true, {{"id", describe_history(agreement.history)}});
  families.gauge("dist_raft_commit_wait_seconds",
                 "How long this member's test write has been waiting for its commit.");
  families.add(agreement.commit_waits_for);
  families.counter("dist_raft_digests_compared_total",
                   "Comparisons of this member's state with that of another member.");
  families.add(agreement.digests_compared);
}

}  // namespace ringroad::control

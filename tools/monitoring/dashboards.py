"""The Grafana dashboards: a row a panel. `dashboard` makes Grafana's JSON of them.

A panel has a title, a unit of Grafana's, and curves: the legend, and the expression. In expressions
`[~]` stands for the time that Grafana chooses for the width of the graph.
"""
import re
import typing

Json = dict[str, typing.Any]
Panel = tuple[str, str, dict[str, str]]

ROUND_TRIP = "sum by (le, node) (rate(dist_link_round_trip_seconds_bucket[~]))"
LOG_WRITE = "sum by (le, node) (rate(dist_raft_log_write_seconds_bucket[~]))"
# Each member tells the same streams.
STREAM, OF_STREAM = "{{kind}} {{stream}}", "max by (kind, stream)"

DASHBOARDS: dict[str, list[Panel]] = {
    "Cluster Overview": [
        ("Nodes ready", "none", {"ready": "sum(dist_ready)", "all": "count(dist_ready)"}),
        ("Links up", "none", {"up": "sum(dist_link_up)", "all": "count(dist_link_up)"}),
        ("Leader", "none", {"node {{node}}": "dist_raft_leader_id"}),
        ("Messages sent", "mps", {
            "node {{node}}": 'sum by (node) (rate(dist_messages_total{type="sent"}[~]))'}),
        ("Messages received", "mps", {
            "node {{node}}": 'sum by (node) (rate(dist_messages_total{type="received"}[~]))'}),
        ("Round trip, p99", "s", {"node {{node}}": f"histogram_quantile(0.99, {ROUND_TRIP})"}),
        ("Programs", "none", {"node {{node}}": "dist_applications"}),
        ("Problems", "none", {"node {{node}}": "sum by (node) (dist_problem)"}),
        ("Certificates end in", "s", {
            "node {{node}}": "dist_certificate_expiry_timestamp_seconds - time()"}),
        ("Up for", "s", {"node {{node}} control": "dist_control_uptime_seconds",
                         "node {{node}} dataplane": "dist_dataplane_uptime_seconds"}),
        ("Balancing", "none", {"node {{node}}: {{peer}} {{status}}": "dist_lb_node_health"}),
    ],
    "Consensus Monitoring": [
        ("Role", "none", {"node {{node}} leads": "dist_raft_is_leader",
                          "node {{node}} votes": "dist_raft_is_voter"}),
        ("Term", "none", {"node {{node}}": "dist_raft_term"}),
        ("Elections won", "none", {
            "node {{node}}": "increase(dist_raft_leader_elections_total[~])"}),
        ("Leader changes", "none", {
            "node {{node}}": "increase(dist_raft_leader_changes_total[~])"}),
        ("Entries applied", "ops", {"node {{node}}": "rate(dist_raft_entries_applied_total[~])"}),
        ("Entries behind", "none", {
            "node {{node}} lacks": "dist_raft_entries_behind",
            "node {{node}} not committed": "dist_raft_commit_lag_entries",
            "node {{node}} not applied": "dist_raft_commit_index - dist_raft_applied_index"}),
        ("Requests by outcome", "ops", {
            "{{outcome}}": "sum by (outcome) (rate(dist_raft_requests_total[~]))"}),
        ("Test write waits for its commit", "s", {
            "node {{node}}": "dist_raft_commit_wait_seconds"}),
        ("Requests waiting", "none", {"node {{node}}": "dist_raft_requests_waiting"}),
        ("Log write until durable", "s", {
            "node {{node}} p50": f"histogram_quantile(0.5, {LOG_WRITE})",
            "node {{node}} p99": f"histogram_quantile(0.99, {LOG_WRITE})"}),
        ("Entries a batch", "none", {
            "node {{node}}": "rate(dist_raft_log_entries_total[~]) / "
                             "rate(dist_raft_log_batches_total[~])"}),
        ("Stopped, or out of space", "none", {"node {{node}} stopped": "dist_raft_stopped",
                                             "node {{node}} needs space": "dist_raft_wants_room"}),
        ("Tables: use of the limit", "percentunit", {
            "{{table}}": "max by (table) (dist_table_used / dist_table_limit)"}),
        ("Tables: largest holders", "percentunit", {
            "{{table}}: {{holder}}": "max by (table, holder) (dist_table_holder_used / "
                                     "ignoring(holder) group_left dist_table_limit)"}),
    ],
    "Streams": [
        ("Waiting", "none", {STREAM: f"{OF_STREAM} (dist_stream_waiting_entries)"}),
        ("Jobs not taken for", "s", {STREAM: f"{OF_STREAM} (dist_stream_untaken_seconds)"}),
        ("Entries appended", "ops", {
            STREAM: f"{OF_STREAM} (rate(dist_stream_appended_total[~]))"}),
        ("Jobs done", "ops", {STREAM: f"{OF_STREAM} (rate(dist_stream_jobs_done_total[~]))"}),
        ("Oldest entry", "s", {STREAM: f"{OF_STREAM} (dist_stream_oldest_age_seconds)"}),
        ("Slowest follower: events behind", "none", {
            "{{follower}} of {{stream}}":
                "max by (stream, follower) (dist_stream_slowest_follower_info * ignoring(follower) "
                "group_left dist_stream_waiting_entries)"}),
        ("Streams", "none", {"{{kind}}": "max by (kind) (dist_streams)"}),
        ("Members by state", "none", {"{{state}}": "sum by (state) (dist_streams_state)"}),
        ("Entries at risk", "none", {"missing": "max(dist_streams_missing_entries)",
                                     "lost": "max(dist_streams_lost_entries)"}),
        ("Kept", "bytes", {"{{kind}}": "max by (kind) (dist_streams_bytes)"}),
    ],
    "Performance Metrics": [
        ("Payload sent", "Bps", {
            "node {{node}}":
                'sum by (node) (rate(dist_link_payload_bytes_total{type="sent"}[~]))'}),
        ("Payload received", "Bps", {
            "node {{node}}":
                'sum by (node) (rate(dist_link_payload_bytes_total{type="received"}[~]))'}),
        ("Messages a frame", "none", {
            "node {{node}}": 'sum by (node) (rate(dist_link_messages_total{type="sent"}[~])) / '
                             'sum by (node) (rate(dist_link_frames_total{type="sent"}[~]))'}),
        ("Round trip by percentile", "s", {
            f"node {{{{node}}}} p{name}": f"histogram_quantile({share}, {ROUND_TRIP})"
            for name, share in (("50", 0.5), ("99", 0.99), ("99.9", 0.999))}),
        ("io lcores, busy", "percentunit", {
            "node {{node}}": "rate(dist_lcore_busy_seconds_total[~]) / "
                             "rate(dist_lcore_run_seconds_total[~])"}),
        ("io lcores, asleep", "percentunit", {
            "node {{node}}": "rate(dist_lcore_sleep_seconds_total[~]) / "
                             "rate(dist_lcore_run_seconds_total[~])"}),
        ("Packet buffers free", "percentunit", {
            "node {{node}}": "dist_packet_buffers_free / dist_packet_buffers"}),
        ("Put off, by reason", "ops", {
            "{{reason}}": "sum by (reason) (rate(dist_waits_total[~]))"}),
        ("Messages of programs", "mps", {
            "node {{node}} program {{application_id}} {{type}}":
                "rate(dist_application_messages_total[~])"}),
        ("Choices of a node, by algorithm", "ops", {
            "{{algorithm}}": "sum by (algorithm) (rate(dist_lb_decisions_total[~]))"}),
    ],
    "Network Health": [
        ("Links", "none", {"{{node}} to {{peer}}": "dist_link_up"}),
        ("Nodes out of reach", "none", {"node {{node}} misses": "dist_partition_lost_nodes",
                                        "node {{node}} cut links": "dist_partition_cut_links"}),
        ("Side without a majority", "none", {"node {{node}}": "dist_partition_lacks_quorum"}),
        ("Frames lost", "percentunit", {
            "{{node}} to {{peer}}":
                "rate(dist_link_frames_lost_total[~]) / ignoring(type) "
                'rate(dist_link_frames_total{type="sent"}[~])'}),
        ("Messages sent again", "ops", {
            "{{node}} to {{peer}}": "rate(dist_link_messages_retransmitted_total[~])"}),
        ("Drops by layer", "ops", {
            "node {{node}} {{layer}}": "sum by (node, layer) (rate(dist_drops_total[~]))"}),
        ("Round trip, smoothed", "s", {
            "{{node}} to {{peer}}": "dist_link_smoothed_round_trip_seconds"}),
        ("Priorities that wait for the peer", "none", {
            "{{node}} to {{peer}}": "sum by (node, peer) (dist_link_stalled_priorities)"}),
        ("Encrypted", "none", {"{{node}} to {{peer}} {{cipher}}": "dist_link_encrypted"}),
        ("Port", "pps", {"node {{node}} {{type}}": "rate(dist_port_packets_total[~])"}),
        ("Handshakes", "none", {"node {{node}} agreed": "dist_handshakes_total",
                                "node {{node}} failed": "dist_handshakes_failed_total"}),
        ("Beacons ignored", "ops", {
            "{{reason}}": "sum by (reason) (rate(dist_discovery_beacons_ignored_total[~]))"}),
    ],
}


def name_of(title: str) -> str:
    return "ringroad-" + title.lower().replace(" ", "-")


def expression(text: str) -> str:
    """As Grafana takes it: with its variables for the chosen nodes and the time."""
    with_nodes = re.sub(r"(dist_\w+)(\{?)", lambda found: found[1] + '{node=~"$node"'
                        + ("," if found[2] else "}"), text)  # fmt: skip
    return with_nodes.replace("[~]", "[$__rate_interval]")


def _panel(number: int, panel: Panel) -> Json:
    title, unit, curves = panel
    source = {"type": "prometheus", "uid": "${source}"}
    return {
        "id": number + 1, "type": "timeseries", "title": title, "datasource": source,
        "gridPos": {"x": 12 * (number % 2), "y": 8 * (number // 2), "w": 12, "h": 8},
        "fieldConfig": {"defaults": {"unit": unit, "min": 0}, "overrides": []},
        "options": {"legend": {"displayMode": "table", "placement": "right", "calcs": ["last"]},
                    "tooltip": {"mode": "multi", "sort": "desc"}},
        "targets": [{"refId": chr(ord("A") + index), "datasource": source, "legendFormat": legend,
                     "expr": expression(text)}
                    for index, (legend, text) in enumerate(curves.items())],
    }  # fmt: skip


def dashboard(title: str) -> Json:
    """For Grafana 9 and later."""
    nodes = "label_values(dist_ready, node)"
    return {
        "uid": name_of(title), "title": f"Ringroad: {title}", "tags": ["ringroad"],
        "schemaVersion": 37, "refresh": "5s", "time": {"from": "now-15m", "to": "now"},
        "links": [{"type": "dashboards", "tags": ["ringroad"], "title": "Ringroad",
                   "asDropdown": True, "keepTime": True, "includeVars": True}],
        "templating": {"list": [
            {"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
            {"name": "node", "type": "query", "multi": True, "includeAll": True, "allValue": ".*",
             "current": {"text": "All", "value": "$__all"}, "refresh": 2, "sort": 3,
             "datasource": {"type": "prometheus", "uid": "${source}"},
             "definition": nodes, "query": {"query": nodes, "refId": "nodes"}}]},
        "panels": [_panel(number, panel) for number, panel in enumerate(DASHBOARDS[title])],
    }  # fmt: skip

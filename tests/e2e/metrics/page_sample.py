"""What a node tells its live page, for a cluster of any size: node 3 is cut off, and node 4 has a
name that is HTML. So has a follower."""

HOSTILE = "<img src=x onerror=alert(1)>"


def _links(nodes):
    def link(peer):
        up = peer != 3
        return {"peer_id": peer, "name": _name(peer), "state": "up" if up else "down",
                "since_seconds": 724.2 if up else 38.5, "cipher": "aes-256-gcm" if up else None,
                "messages_sent_per_second": 151_200.4 * up, "loss_share": 0.002 if up else None,
                "messages_received_per_second": 98_400.0 * up,
                "payload_bytes_sent_per_second": 1.5e8 * up,
                "payload_bytes_received_per_second": 1.0e8 * up,
                "round_trip_smallest_seconds": 7.9e-6 if up else None,
                "round_trip_p50_seconds": 1.21e-5 if up else None,
                "round_trip_p99_seconds": 9.4e-5 if up else None}  # fmt: skip
    return [link(peer) for peer in range(2, nodes + 1)]


def _name(node):
    return HOSTILE if node == 4 else f"node-{node}"


def _summary(node, nodes):
    up = node != 3
    return {"node_id": node, "name": _name(node), "zone": f"az-{(node - 1) % 3 + 1}",
            "state": "up" if up else "down",
            "role": "-" if not up else "leader" if node == 2 else "follower",
            "messages_sent_per_second": 412_000 if up else None,
            "messages_received_per_second": 401_000 if up else None,
            "round_trip_p99_seconds": 9.2e-5 if up else None,
            "links_up": nodes - 2 if up else None, "links_total": nodes - 1,
            "sees": [n for n in range(1, nodes + 1) if n not in (node, 3)] if up else None,
            "since_seconds": 724.2 if up else 38.5}  # fmt: skip


def _streams() -> dict[str, object]:
    jobs = {"in_work": 0, "done_per_second": 0, "untaken_seconds": 412, "appended_per_second": 0}
    return {"count": 1_204, "listed": [
        {"kind": "topic", "name": "news.europe", "entries": 1_822_401, "bytes": 733_000_000,
         "waiting": 5_210, "appended_per_second": 1_240.5, "oldest_age_seconds": 5_400,
         "slowest": HOSTILE},
        {"kind": "queue", "name": "jobs", "entries": 96, "bytes": 98_304, "waiting": 32,
         "in_work": 64, "appended_per_second": 8_100, "done_per_second": 8_050,
         "oldest_age_seconds": 0.3, "untaken_seconds": 0},
        {"kind": "queue", "name": "thumbnails", "entries": 340, "bytes": 21_000, "waiting": 340,
         "oldest_age_seconds": 415, **jobs},
        {"kind": "inbox", "name": "ann", "entries": 2, "bytes": 90, "waiting": 2,
         "oldest_age_seconds": 415, **jobs},
        {"kind": "dead_letters", "name": "jobs", "entries": 0, "bytes": 0, "waiting": 0,
         "appended_per_second": 0}]}  # fmt: skip


def sample(nodes=5):
    others = [node for node in range(1, nodes + 1) if node != 3]
    return {
        "cluster": {
            "cluster": "demo", "plain": False, "leader": 2,
            "nodes": [_summary(node, nodes) for node in range(1, nodes + 1)],
            "problems": [{"severity": "wrong", "node_id": 1, "text": "node 1: link to node 3 "
                          "is down for 38 s (no frames received)", "mend": "",
                          "next": ["ringroad link show 1-3", "ringroad doctor --node 3"]}]},
        "node": {"node_id": 1, "name": "node-1", "version": "0.1.0",
                 "loops": [{"busy_share": 0.42}], "dataplane": {"moves": True},
                 "consensus": {"role": "follower", "leader_id": 2, "term": 4, "drained": False}},
        "links": {"links": _links(nodes)},
        "partitions": {"partitioned": True, "certain": False, "cuts": [], "sides": [
            {"reach": "reached", "nodes": others, "quorum": "yes"},
            {"reach": "silent", "nodes": [3], "quorum": "no"}]},
        "balance": {"nodes": [
            {"node_id": node, "health": "unreachable" if node == 3 else "up", "draining": node == 5,
             "share": 0 if node in (3, 5) else 1, "load": 0.31, "requests_per_second": 1200.5,
             "latency_seconds": 0.0012, "error_share": 0} for node in range(1, nodes + 1)]},
        "raft": {"role": "follower", "leader_id": 2, "term": 4, "commit_index": 18_231,
                 "applied_index": 18_231, "durable_index": 18_233, "stopped": None,
                 "members": [{"node_id": node, "votes": True, "active": None, "match_index": None}
                             for node in range(1, min(nodes, 5) + 1)]},
        "streams": _streams(),
        "services": [{"name": "book", "commit_seconds": 0.0006, "snapshot": {"position": 9_000},
                      "replicas": [{"name": HOSTILE, "node_id": 2, "state": "running", "version": 1,
                                    "position": 12_345, "lag_batches": 3}]}],
        "events": [{"time": 1_800_000_000 + second, "level": level, "message": message,
                    "fields": fields} for second, level, message, fields in (
                        (0, "info", "link up", {"node": 3, "name": "node-3"}),
                        (9, "warning", "link down", {"node": 3, "name": "node-3"}),
                        (10, "warning", "partition, or nodes down", {"lost": "3", "seconds": 1}),
                        (12, "info", "link up", {"node": 4, "name": HOSTILE}))],
    }  # fmt: skip

"""What happens to a running cluster when one key of the configuration differs between its nodes,
and the changed values that keys_test.py derives from the schema. A new key needs a line here."""

import copy
import json
import pathlib
import re
import typing
import warnings

from harness import TREE

Json = dict[str, typing.Any]
SCHEMA: Json = json.loads(
    pathlib.Path(TREE, "dataplane/config/ringroad.schema.json").read_text("utf-8"))
FACTOR = 16  # a number is tried at so many times its value, and at that fraction


def _keys(text: str) -> list[str]:
    """Each line is a pointer, or a pointer to an object and names of its keys."""
    lines = [line.split() for line in text.strip().splitlines()]
    return [f"{words[0]}/{name}".rstrip("/") for words in lines for name in words[1:] or [""]]


# Links or consensus depend on these, and the cluster commits while they differ.
WORKS = _keys("""
    /local_node zone
    /cluster_nodes/0 zone
    /security/tls accept_plain renew_keys_s keys_last_s
    /ports/0 mtu udp_checksum
    /limits message_bytes_max queue_messages window_messages window_bytes window_bytes_max
    /limits held_frames flight_frames dead_after_ms lanes_max nodes_max
    /dataplane kernels io_lcores
    /consensus election_timeout_ms heartbeat_interval_ms failover compaction_entries
    /consensus flush_interval_us leader_zone quorum_zones membership remove_missing_after_s
    /discovery answer multicast detector
    /discovery/gossip profile
""")
# Likewise, but refused on a machine whose OpenSSL lacks the feature.
WORKS_IF_INSTALLED = _keys("/security/tls fips post_quantum")
# The node refuses these. Those of a peer are refused if the node would then reach no quorum.
REFUSED = _keys("""
    /cluster name
    /local_node node_id bind_address bind_port
    /cluster_nodes
    /cluster_nodes/0 node_id endpoints
    /cluster_nodes/0/endpoints/0 address port
    /security/tls enabled directory suite
    /consensus directory mode
""")
# These describe the node's own machine and network, which no check of a file can know. A wrong
# value takes only that node out, and `restart --rolling` then stops no other one.
OF_THE_MACHINE = _keys("""
    /local_node bind_address6 advertise_address
    /ports
    /ports/0 kind mac address prefix_length gateway prefix_length6 gateway6 vlan socket role id
    /ports/0 ring_slots buffer_bytes interface read_file write_file device driver_arguments
    /ports/0 speed_mbps autonegotiation fec pause_frames dscp members
    /cpu idle io_idle consensus_idle io_lcores io consensus control
    /memory mode buffers budget_mb
    /host socket group
    /control socket group
    /control/audit file rotate_mb
    /control/remote listen
    /metrics listen
    /eal_extra
""")
# No established link and no commit depends on these.
UNRELATED = _keys("""
    /$schema
    /local_node name region
    /cluster_nodes/0 name
    /security/tls issuer protocol_version cipher_suites
    /limits applications_max application_arena_bytes application_quota_percent
    /control/log level format
    /gateway listen advertise tokens_file anonymous connections_max payload_bytes_max
    /gateway pending_bytes_max
    /gateway/tls enabled directory
    /discovery addresses forget_after_s
    /discovery/gossip probe_interval_ms ping_timeout_ms suspicion_min_ms suspicion_max_ms
    /discovery/gossip news_interval_ms retry_interval_ms
    /discovery/dns domain resolvers
    /balance failures successes slow_start_ms near_load_percent
    /rights
    /rights/0 who serve call publish follow
""")
CLASSIFIED = WORKS + WORKS_IF_INSTALLED + REFUSED + OF_THE_MACHINE + UNRELATED

# In place of the derived values: those miss the case that matters, or a test's machine lacks them.
CHOSEN_VALUES: dict[str, list[typing.Any]] = {
    "/ports/0/mtu": [576, 1500],
    "/limits/queue_messages": [16, 32768],
    "/limits/window_messages": [16, 32768],
    "/dataplane/kernels": ["portable"],
    "/dataplane/io_lcores": [2],
    "/consensus/quorum_zones": [2, 3],
    "/consensus/heartbeat_interval_ms": [3, 5000],
    "/local_node/node_id": [9],
    "/local_node/bind_address": ["10.77.0.99"],
    "/cluster_nodes/0/endpoints/0/address": ["10.77.0.99"],
    "/cluster_nodes/0/endpoints": [[{"address": "10.77.0.99"}]],
}


def _resolve(key: Json) -> Json:
    return dict(SCHEMA["definitions"][key["$ref"].split("/")[-1]] | key) if "$ref" in key else key


def schema_keys(pointer: str = "", key: Json | None = None) -> dict[str, Json]:
    """All keys that have a value of their own. A list of objects stands for its first item too."""
    key = _resolve(SCHEMA if key is None else key)
    found = {} if key["type"] == "object" else {pointer: key}
    if key["type"] == "array":
        pointer, key = f"{pointer}/0", _resolve(key["items"])
    for name, inner in key.get("properties", {}).items():
        found |= schema_keys(f"{pointer}/{name}", inner)
    return found


def _values_of(key: Json, present: typing.Any) -> list[typing.Any]:
    key = _resolve(key)
    if "enum" in key:
        return list(key["enum"])
    if key["type"] == "boolean":
        return [not present]
    if key["type"] == "integer":
        low, high = (present // FACTOR, present * FACTOR) if present else (0, key["maximum"])
        return [max(low, key["minimum"]), min(high, key["maximum"])]
    if key["type"] == "string":
        texts = [*key.get("examples", []), "changed", "/changed", "user:changed"]
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", FutureWarning)  # a pattern has "[[", as JSON Schema may
            return [text for text in texts if re.search(key.get("pattern", ""), text)][:2]
    if key["type"] == "array":
        return [[]] * (key.get("minItems", 0) == 0) + [
            [value] for value in _values_of(key["items"], None)[:1]]
    return [{name: _values_of(key["properties"][name], None)[0] for name in key["required"]}]


def _path_of(pointer: str) -> list[int | str]:
    return [int(part) if part.isdigit() else part for part in pointer.split("/")[1:]]


def value_in(document: typing.Any, pointer: str) -> typing.Any:
    """None if the document lacks the key."""
    try:
        for part in _path_of(pointer):
            document = document[part]
    except LookupError:
        return None
    return document


def changed_values(pointer: str, effective: Json) -> list[typing.Any]:
    """`effective` is a node's configuration with its defaults."""
    present = value_in(effective, pointer)
    values = CHOSEN_VALUES.get(pointer) or _values_of(schema_keys()[pointer], present)
    return [value for value in values if value != present]


def with_values(document: Json, values: Json) -> Json:
    """A copy with these values by pointer, and with what the other keys need for them."""
    changed = copy.deepcopy(document)
    for pointer, value in values.items():
        for at, part in (_needs_of(pointer, value) | {pointer: value}).items():
            *parents, last = _path_of(at)
            place: typing.Any = changed
            for name in parents:
                place = place[name] if isinstance(name, int) else place.setdefault(name, {})
            place[last] = part
    return changed


def _needs_of(pointer: str, value: typing.Any) -> Json:
    if pointer in ("/limits/message_bytes_max", "/ports/0/mtu"):
        return {"/limits/held_frames": 2048}
    if pointer == "/limits/held_frames" and value < 512:
        return {"/limits/message_bytes_max": 4096}
    if pointer == "/consensus/election_timeout_ms":
        return {"/consensus/heartbeat_interval_ms": value // 2}
    if pointer == "/consensus/heartbeat_interval_ms":
        return {"/consensus/election_timeout_ms": max(2 * value, 1000)}
    return {}

"""Makes all files that a node of a local cluster needs before its start.

These are its configuration, node-N.json, and its consensus log when it takes part in consensus. All
nodes have their sockets in one folder.
"""
import contextlib
import json
import math
import os
import typing

from local_cluster import programs

Json = dict[str, typing.Any]
ZONES = 3
AUDIT_MB = 16  # of each file of an installed node's audit log
FABRIC_MTU, CARD_MTU = 9000, 1500  # the defaults of these ports
HEADER_BYTES_MAX = 160  # of IPv6, UDP and an encrypted frame, with a margin
HELD_MESSAGES = 9  # /limits/held_frames must hold this many of the longest message
DEFAULT_LIMITS = {"message_bytes_max": 64 << 10, "window_bytes": 1 << 20, "held_frames": 512}
# With RINGROAD_TIMERS=generous, as the tests set it: a node that gets no CPU for a moment loses
# neither its links nor its leadership.
GENEROUS_TIMERS: Json = {
    "limits": {"dead_after_ms": 5000},
    "consensus": {"election_timeout_ms": 1000},
    "discovery": {"gossip": {"profile": "wide"}},
}


def path_of(folder: str, node: int) -> str:
    return f"{folder}/node-{node}.json"


def _identity(node: int, with_zones: bool) -> Json:
    zone = {"zone": f"az-{(node - 1) % ZONES + 1}"} if with_zones else {}
    return {"node_id": node, **zone}


def fabric_end(sockets: str, node: int) -> Json:
    """The key for a node's port at the fabric."""
    return {"ports": [{"kind": "memif", "role": "slave", "socket": f"{sockets}/fabric.sock",
                       "id": node}]}


def vhost_end(socket: str, listens: bool, options: str = "", **port: object) -> Json:
    """The keys for an end of a pair of DPDK's virtual cards, which joins two nodes.

    The end that listens has to start first. `options` are further arguments of DPDK's device, each
    after a comma. `port` has further keys of the port.
    """
    device = "net_vhost0" if listens else "net_virtio_user0"
    return {"ports": [{"kind": "nic", "device": device, **port}],
            "eal_extra": ["--vdev", f"{device},{'iface' if listens else 'path'}={socket}{options}"]}


def with_timers(document: Json) -> Json:
    """Adds the generous timers if the environment asks for them. The document's own values stay."""
    if os.environ.get("RINGROAD_TIMERS") != "generous":
        return document
    timers = dict(GENEROUS_TIMERS)
    # A single node has no rival, and would only be late to elect itself.
    if not document.get("consensus") or document.get("cluster_nodes") == []:
        del timers["consensus"]
    return document | {key: values | (document.get(key) or {}) for key, values in timers.items()}


def write_config(folder: str, node: int, peers: typing.Iterable[int], *, sockets: str = "",
                 with_zones: bool = False, **changes: object) -> str:
    """Writes the configuration of a node on the fabric and returns its path.

    `sockets` is `folder` when not given. `changes` replace top-level keys; None leaves one out.
    """
    sockets = sockets or folder
    document = with_timers({
        "local_node": {**_identity(node, with_zones), "bind_address": f"10.77.0.{node}"},
        "cluster_nodes": [
            {**_identity(peer, with_zones),
             "endpoints": [{"address": f"10.77.0.{peer}", "port": 8801}]}
            for peer in peers if peer != node],
        "security": {"tls": {"enabled": False}},
        **fabric_end(sockets, node),
        "host": {"socket": f"{sockets}/node-{node}.sock"},
        **changes,
    })
    path = path_of(folder, node)
    save(path, {key: value for key, value in document.items() if value is not None})
    return path


def save(path: str, document: Json) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.write(json.dumps(document, indent=2) + "\n")


def replace(path: str, document: Json) -> None:
    """As save, but a crash or a full disk leaves the old file."""
    with contextlib.suppress(FileNotFoundError):
        os.unlink(f"{path}.new")
    with open(f"{path}.new", "x", encoding="utf-8") as file:  # which follows no link
        file.write(json.dumps(document, indent=2) + "\n")
        file.flush()
        with contextlib.suppress(FileNotFoundError, PermissionError):
            old = os.lstat(path)
            os.fchown(file.fileno(), old.st_uid, old.st_gid)
        os.fsync(file.fileno())
    os.replace(f"{path}.new", path)


def make_log(build: str, folder: str, node: int, members: typing.Iterable[int],
             cluster: str = "") -> Json:
    """Makes the node's consensus log in `folder`. Returns the configuration's key for it.
    Without `members`, the log is for joining an existing cluster."""
    options = ["--cluster", cluster] if cluster else []
    _format(programs.format_log(build, folder, node, members, *options), folder)
    return {"consensus": {"directory": folder}}


def restore_log(build: str, folder: str, node: int, members: typing.Iterable[int], cluster: str,
                backup: str, mtu: int, failure: str) -> Json:
    """Makes the node's log from a backup. Returns the limits that its largest entry requires."""
    done = programs.run(programs.format_log(build, folder, node, members, "--cluster", cluster,
                                            "--json", backup, verb="restore"), failure, "")
    step = DEFAULT_LIMITS["message_bytes_max"]
    size = math.ceil(json.loads(done.stdout)["message_bytes_needed"] / step) * step
    if size <= step:
        return {}
    needed = {"message_bytes_max": size, "window_bytes": size,
              "held_frames": HELD_MESSAGES * math.ceil(size / (mtu - HEADER_BYTES_MAX))}
    return {key: max(value, DEFAULT_LIMITS[key]) for key, value in needed.items()}


def _format(command: list[str], folder: str) -> None:
    room = os.path.dirname(os.path.dirname(folder))
    programs.run(command, f"{folder}: the log cannot be made",
                 f"free some space there (df {room}): 32 MB a node")


def make_founding(build: str, keys: str, members: typing.Iterable[int], *options: str) -> str:
    """Founds a Byzantine cluster. `keys` has the nodes' certificates, and gets the founding.

    Returns the sentence that says how many liars these members survive.
    """
    done = programs.run(programs.found(build, keys, members, *options),
                        f"{keys}: the cluster cannot be founded", "")
    with open(f"{keys}/founding", "w", encoding="utf-8") as file:
        file.write(done.stdout)
    return done.stderr.strip()


def make_byzantine_log(build: str, folder: str, node: int, keys: str) -> Json:
    """As make_log, after make_founding. A node that is no member can be added later."""
    _format(programs.format_byzantine_log(build, folder, node, keys, f"{keys}/founding"), folder)
    return {"consensus": {"directory": folder, "mode": "byzantine"}}

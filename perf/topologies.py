"""Sets up what two programs talk through: hosts, nodes and servers. All of it ends with its block.

Ringroad's frames are always encrypted. Of its peers, only TLS encrypts.
"""
import contextlib
import dataclasses
import os
import socket
import subprocess
import tempfile
import typing

import measure
import node_pair
import others
import scale
from measure import Context, Json

from local_cluster import node_files, programs
from local_cluster.deployment import Deployment
from local_cluster.programs import CLI, CONTROL, DATAPLANE
from local_cluster.temporary_cluster import TemporaryCluster
from local_cluster.waiting import Failed, until

NODES = (1, 2)
FIRST_HOST = "10.77.0.1"


@dataclasses.dataclass
class Side:
    """One of the two hosts."""
    prefix: list[str] = dataclasses.field(default_factory=list)  # runs a command there
    options: list[object] = dataclasses.field(default_factory=list)  # for its program
    pids: list[int] = dataclasses.field(default_factory=list)  # that serve its program
    launcher: list[str] = dataclasses.field(default_factory=list)  # runs only its program


@dataclasses.dataclass
class Topology:
    cluster: TemporaryCluster
    program: str  # in perf/programs
    sides: list[Side]
    tunings: typing.Sequence[tuple[object, ...]] = ((),)  # options to try for both programs
    may_pin: bool = True


Opener = typing.Callable[[Context], typing.ContextManager[Topology]]
Hosts = typing.Callable[[TemporaryCluster], list[Side]]


def one_host(_: TemporaryCluster) -> list[Side]:
    return [Side(), Side()]


def namespaces(cluster: TemporaryCluster) -> tuple[list[Side], list[int]]:
    """Two network namespaces, and a pid in each. Without root, they share one user namespace."""
    def hold(*command: str) -> int:
        try:
            return cluster.start_ready(
                "host", [*command, "sh", "-c", "echo ready; exec sleep 3600"]).process.pid
        except Failed as failed:
            raise measure.NotMeasured(f"no network namespace, try sudo: {failed}") from None

    enter = []
    if os.geteuid() != 0:
        owner = hold("unshare", "--map-root-user")
        enter = ["nsenter", "--preserve-credentials", f"--user=/proc/{owner}/ns/user"]
    pids = [hold(*enter, "unshare", "--net") for _ in NODES]
    return [Side([*enter, "nsenter", f"--net=/proc/{pid}/ns/net"]) for pid in pids], pids


def configure(side: Side, *commands: str) -> None:
    done = subprocess.run([*side.prefix, "sh", "-ec", "\n".join(commands)], capture_output=True,
                          text=True, timeout=60, check=False)
    if done.returncode != 0:
        raise measure.NotMeasured(f"no network between the hosts: {done.stderr.strip()}")


def wire_up(node: int) -> list[str]:
    return [f"ip address add 10.77.0.{node}/24 dev wire", "ip link set wire up",
            "ip link set lo up"]


def veth(cluster: TemporaryCluster, offload: bool = True) -> list[Side]:
    """Two network namespaces, joined by a veth with an MTU of 1,500."""
    sides, pids = namespaces(cluster)
    configure(sides[0], f"ip link add wire type veth peer name wire netns {pids[1]}")
    for node, side in zip(NODES, sides):
        configure(side, *wire_up(node),
                  *["ethtool -K wire tso off tx-udp-segmentation off"] * (not offload))
    return sides


def veth_without_offload(cluster: TemporaryCluster) -> list[Side]:
    """The kernel splits each large packet of TCP and UDP, and nothing joins the parts again."""
    return veth(cluster, offload=False)


def virtual_cards(cluster: TemporaryCluster) -> list[Side]:
    """The first host's virtio-user card connects to the second host's vhost, so it waits for it.
    A program that is about to start counts as ready."""
    wait = ('echo ready >&2; until grep " 00010000 " /proc/net/unix | grep -qF "$0"; '  # listening
            'do sleep 0.02; done; exec "$@"')
    return [Side(launcher=["sh", "-c", wait, cluster.path("pair.sock")]), Side()]


def _port(kind: str, cluster: TemporaryCluster, node: int) -> Json:
    if kind == "memif":
        return node_pair.memif_end(cluster.path("pair.sock"), node == 1)
    if kind == "nic":
        return node_files.vhost_end(cluster.path("pair.sock"), node == 2)
    return {"ports": [{"kind": kind} | ({} if kind == "udp" else {"interface": "wire"})]}


def ringroad(hosts: Hosts, kind: str, embedded: bool = False, **keys: Json) -> Opener:
    """Two nodes with default settings on a port of that kind, each with its control process."""
    @contextlib.contextmanager
    def opened(context: Context) -> typing.Iterator[Topology]:
        with node_pair.open_cluster(context, CLI, CONTROL, DATAPLANE) as cluster:
            sides, keys_of = hosts(cluster), node_pair.certified(cluster)
            # Of two virtual cards, the one that listens starts first.
            for node, side in sorted(zip(NODES, sides), reverse=kind == "nic"):
                config = cluster.config(node, NODES, **_port(kind, cluster, node), **keys_of(node),
                                        **keys)
                side.options = ["--address", config, "--peer", 3 - node]
                if kind.startswith("af_"):  # the address is the node's alone
                    cluster.run("ip", "address", "flush", "dev", "wire", prefix=side.prefix)
                if not embedded:
                    side.launcher = []  # an attached program is ready only when it has bound
                    side.pids.append(cluster.dataplane(config, side.prefix).process.pid)
                side.pids.append(cluster.start(
                    "control", *programs.node(cluster.build, CONTROL, config),
                    prefix=side.prefix).process.pid)
            yield (Topology(cluster, "over_embedded", sides, ((), ("--poll",))) if embedded else
                   Topology(cluster, "over_ringroad", sides))
    return opened


@contextlib.contextmanager
def deployed(context: Context) -> typing.Iterator[Topology]:
    """Three nodes and the fabric, as `deploy` leaves them. Each side is one of the nodes."""
    with scale.deployed(context, 3) as cluster:
        deployment = Deployment.at(cluster.path("deployment"))
        names = [f"node-{node}-{kind}" for node in (1, 2, 3) for kind in ("dataplane", "control")]
        sides = [Side(options=["--address", deployment.config_of(node), "--peer", 3 - node])
                 for node in NODES]
        sides[0].pids = [process.pid for process in map(deployment.process, [*names, "fabric"])
                         if process]
        yield Topology(cluster, "over_ringroad", sides, may_pin=False)


def leader_of(cluster: TemporaryCluster) -> int:
    """Waits until the first node knows a leader."""
    return int(until(lambda: cluster.run(cluster.program(CLI), "raft", "status", "--json",
                                         "--node", 1).json().get("leader_id"), 60, "a leader"))


_TUNINGS: dict[str, typing.Sequence[tuple[object, ...]]] = {
    "zeromq": ((), ("--window", 20_000), ("--poll",)),
    "nats": ((), ("--window", 8000)),
    "tcp": ((), ("--poll",)),
}


def peer(hosts: Hosts, name: str, always_polls: bool = False) -> Opener:
    """ZeroMQ, NATS, TCP or TLS. The first host listens."""
    @contextlib.contextmanager
    def opened(context: Context) -> typing.Iterator[Topology]:
        with node_pair.open_cluster(context) as cluster:
            sides = hosts(cluster)
            host = FIRST_HOST if sides[0].prefix else "127.0.0.1"
            port = others.free_port(socket.SOCK_STREAM)
            for side in sides:
                side.options = ["--address", f"{host}:{port}"]
            if name == "nats":
                sides[0].pids.append(cluster.start_ready(
                    "nats-server", ["nats-server", "--addr", host, "--port", str(port)],
                    prefix=sides[0].prefix).process.pid)
            yield Topology(cluster, f"over_{name}", sides,
                           [("--poll",)] if always_polls else _TUNINGS[name])
    return opened


@contextlib.contextmanager
def aeron(context: Context) -> typing.Iterator[Topology]:
    """Each host's program has a media driver, with its files in memory."""
    try:
        measure.find_program(context, "perf/programs/over_aeron")
    except measure.NotInBuild:
        raise measure.NotInstalled("Aeron is not installed: see perf/programs/README.md") from None
    with (tempfile.TemporaryDirectory(prefix="ringroad-perf-", dir="/dev/shm") as files,
          node_pair.open_cluster(context) as cluster):
        sides = veth(cluster)
        for node, side in zip(NODES, sides):
            side.launcher = ["env", f"AERON_DIR={files}/{node}"]
            side.options = ["--address", f"10.77.0.{node}:8801,10.77.0.{3 - node}:8801"]
        yield Topology(cluster, "over_aeron", sides, ((), ("--poll",)))

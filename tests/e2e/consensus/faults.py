"""The kinds of fault that may befall a FaultCluster. Each is an action and a choice of nodes.

An action causes its fault, yields, and heals it. An operator's procedure is done before it yields.
A second fault may begin beside one of KEEP_A_QUORUM. It befalls other nodes.
"""

import contextlib
import os
import pathlib
import random
import signal
import sys
import typing

import power_cut
from fault_cluster import PATIENCE, FaultCluster
from fault_schedule import Fault
from harness import TREE, Program, programs, wait

Nodes = list[int]
Lasting = typing.Iterator[None]
Action = typing.Callable[[FaultCluster, Nodes, Fault], Lasting]
Choice = typing.Callable[[FaultCluster, Fault], Nodes]

CARELESS = os.path.join(TREE, "tests/e2e/users/careless_program.py")
CRASHES = (-signal.SIGSEGV, -signal.SIGBUS, -signal.SIGABRT, os.EX_SOFTWARE)
DAY = 86_400


def _drawn(choices: typing.Sequence[typing.Any], draw: float) -> typing.Any:
    return choices[int(draw * len(choices))]


# ---- whom ----

def leader(cluster: FaultCluster, _: Fault) -> Nodes:
    return [cluster.leader()]


def _leader_last(cluster: FaultCluster, _: Fault) -> Nodes:
    last = cluster.leader()
    return sorted(cluster.free(), key=lambda node: node == last)


def follower(cluster: FaultCluster, fault: Fault) -> Nodes:
    return [_drawn(_leader_last(cluster, fault)[:-1], fault.draw)]


def minority(cluster: FaultCluster, fault: Fault) -> Nodes:
    """As many as Raft can do without, the leader among them."""
    return _leader_last(cluster, fault)[::-1][:(len(cluster.ids) - 1) // 2]


def anybody(cluster: FaultCluster, fault: Fault) -> Nodes:
    return [_drawn(cluster.free(), fault.draw)]


def pair(cluster: FaultCluster, fault: Fault) -> Nodes:
    one = _drawn(cluster.free(), fault.draw)
    return [one, _drawn([node for node in cluster.free() if node != one], fault.other_draw)]


def everybody(cluster: FaultCluster, _: Fault) -> Nodes:
    return cluster.free()


# ---- processes and machines ----

def _unspared(cluster: FaultCluster, nodes: Nodes) -> Nodes:
    return [node for node in nodes if node not in cluster.spared]


def _kill_all(victims: list[Program]) -> None:
    """All stand still at the same moment, so none acts on another one's end."""
    for number in signal.SIGSTOP, signal.SIGKILL:
        for one in victims:
            one.kill(number)


def kill(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
    nodes = _unspared(cluster, nodes)
    _kill_all([cluster.cluster.nodes[node] for node in nodes])
    yield
    cluster.cluster.start(*nodes)


def kill_control(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
    nodes = _unspared(cluster, nodes)
    _kill_all([cluster.cluster.controls[node] for node in nodes])
    yield
    cluster.cluster.start_controls(*nodes)


def stop(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
    with cluster.halted(nodes[0]):
        yield


def stop_control(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
    with cluster.halted(nodes[0], cluster.cluster.controls[nodes[0]]):
        yield


def cut_power(cluster: FaultCluster, nodes: Nodes, fault: Fault) -> Lasting:
    """It waits for a write that is not flushed. In memory, a flush would leave no time for that."""
    nodes = _unspared(cluster, nodes)
    folders = [cluster.scene.path(f"log-{node}") for node in nodes]
    for folder in folders:
        power_cut.watch(folder)
    with _marked(cluster, nodes, "stuck"):
        cluster.hold(0.02)
        _kill_all([kind[node] for kind in (cluster.cluster.nodes, cluster.cluster.controls)
                   for node in nodes])
    chance = random.Random(fault.other_draw)
    cluster.bytes_lost += sum(power_cut.lose_writes(folder, chance) for folder in folders)
    yield
    cluster.cluster.start(*nodes)
    cluster.cluster.start_controls(*nodes)


def jump_clock(cluster: FaultCluster, nodes: Nodes, fault: Fault) -> Lasting:
    """Also to before the certificates' beginning, and behind their end."""
    cluster.set_clock(nodes[0], _drawn((-400 * DAY, -3600, -2, 2, 3600, 400 * DAY),
                                       fault.other_draw))
    yield
    cluster.set_clock(nodes[0], 0)


def misbehave(cluster: FaultCluster, nodes: Nodes, fault: Fault) -> Lasting:
    started = [cluster.scene.start("careless", sys.executable, CARELESS, node,
                                   int(fault.draw * 1e9) + node) for node in nodes[:3]]
    yield
    for one in started:
        one.kill()
        assert one.finish() not in CRASHES, f"{one.child.args!r}: {one.code}\n{one.tail()}"


# ---- disks ----

@contextlib.contextmanager
def _marked(cluster: FaultCluster, nodes: Nodes, mark: str) -> Lasting:
    """See bad_disk.c."""
    marks = [pathlib.Path(cluster.scene.path(f"log-{node}.{mark}")) for node in nodes]
    for path in marks:
        path.touch()
    yield
    for path in marks:
        path.unlink()


def disk(mark: str) -> Action:
    def spoil(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
        with _marked(cluster, nodes, mark):
            yield
    return spoil


def fill_disk(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
    with cluster.full_disk(nodes[0], writers_per_node=2):
        yield


# ---- the network ----

def cut(direction: str) -> Action:
    """`direction` is the fabric's, with {} for each node."""
    def partition(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
        cluster.fabric_control("partition", direction.format(*nodes))
        yield
        cluster.fabric_control("heal", direction.format(*nodes))
    return partition


def spoil_link(direction: str, *words: str) -> Action:
    def spoil(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
        cluster.fabric_control("set", direction.format(*nodes), *words)
        yield
        cluster.restore_links(direction.format(*nodes))
    return spoil


def restart_fabric(cluster: FaultCluster, _nodes: Nodes, _: Fault) -> Lasting:
    cluster.cluster.fabric.kill()
    yield
    cluster.cluster.fabric = cluster.scene.fabric(len(cluster.ids))
    if cluster.round_trip_ms:
        cluster.restore_links()


# ---- what operators do, as the manual says ----

def _end_in_order(cluster: FaultCluster, node: int) -> None:
    for one in cluster.cluster.controls[node], cluster.cluster.nodes[node]:
        one.kill(signal.SIGTERM)
        assert one.finish() == 0, f"the {one.name} of node {node}: {one.code}\n{one.tail()}"


def restart(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
    """A drain may wait in vain for halted programs, or for a successor."""
    nodes = _unspared(cluster, nodes)
    for node in nodes:
        cluster.cluster.ask(node, "node", "drain", node, "--timeout", 3, code=None)
        _end_in_order(cluster, node)
    yield
    cluster.cluster.start(*nodes)
    cluster.cluster.start_controls(*nodes)


def upgrade(cluster: FaultCluster, nodes: Nodes, fault: Fault) -> Lasting:
    build, cluster.other_build = cluster.other_build, cluster.cluster.builds[nodes[0]]
    for node in nodes:
        cluster.cluster.builds[node] = build
        with contextlib.contextmanager(restart)(cluster, [node], fault):
            pass
        cluster.wait_until_back([node])
    yield


def renew_certificates(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
    def taken(node: int) -> int:
        return cluster.cluster.controls[node].text().count("certificate taken up")

    before = {node: taken(node) for node in nodes}
    done = cluster.scene.run(cluster.scene.program(programs.CLI), "cert", "renew",
                             cluster.scene.path("tls"))
    assert done.code == 0, done.tail()
    yield
    wait(lambda: any(taken(node) > count for node, count in before.items()), PATIENCE,
         "a node to take up its new certificate")


def _change_members(cluster: FaultCluster, verb: str, node: int) -> None:
    """In the Byzantine mode a second voter has to ask for the same."""
    first, second = [other for other in cluster.free() if other != node][:2]
    if cluster.status(first).get("mode") == "byzantine":
        def is_wished() -> bool:
            wish = cluster.cluster.ask(second, "cluster", verb, node, code=None)
            return wish.code == 0 or "must ask for the same" in wish.text()
        wait(is_wished, PATIENCE, f"node {second} to ask to {verb} node {node}")
    cluster.insist(first, "cluster", verb, node)


def _is_needed(cluster: FaultCluster, node: int) -> bool:
    """Asks for its removal."""
    other = next(one for one in cluster.free() if one != node)
    asked = cluster.cluster.ask(other, "cluster", "remove", node, "--timeout", 10, code=None)
    return any(words in asked.text() for words in ("left to check", "what only that node has"))


def replace_member(cluster: FaultCluster, nodes: Nodes, _: Fault) -> Lasting:
    """It comes back with an empty log. A Byzantine member must keep its folder. Beside another
    fault, the cluster may need its copies of streams, and then it stays."""
    node = nodes[0]
    is_raft = cluster.status(node).get("mode") != "byzantine"
    loses_log = is_raft and node not in cluster.spared
    if is_raft and cluster.troubled and _is_needed(cluster, node):
        yield
        return
    _change_members(cluster, "remove", node)
    if loses_log:
        _end_in_order(cluster, node)
        for path in pathlib.Path(cluster.scene.path(f"log-{node}")).iterdir():
            path.unlink()
        cluster.scene.make_log(node, cluster.ids)
        cluster.cluster.start(node)
        cluster.cluster.start_controls(node)
    _change_members(cluster, "add", node)
    cluster.wait_until_back([node])
    _change_members(cluster, "promote", node)
    yield


LOSSY = "loss=10%", "corrupt=1%", "duplicate=2%", "reorder=5%"
SLOW = "delay=30ms", "jitter=10ms", "rate=100M"

# These leave enough nodes without a fault for any other fault.
KEEP_A_QUORUM: dict[str, tuple[Action, Choice]] = {
    "kill-leader": (kill, leader),  # SIGKILL to the dataplane
    "kill-follower": (kill, follower),
    "kill-control": (kill_control, anybody),
    "stop-leader": (stop, leader),  # SIGSTOP, SIGCONT
    "stop-follower": (stop, follower),
    "stop-control": (stop_control, anybody),
    "restart-leader": (restart, leader),
    "power-cut": (cut_power, anybody),
    "clock-jump": (jump_clock, anybody),
    "disk-slow-leader": (disk("slow"), leader),
    "disk-stuck": (disk("stuck"), anybody),
    "leader-unheard": (cut("{}->*"), leader),
    "leader-deaf": (cut("*->{}"), leader),
    "lossy-one-way": (spoil_link("*->{}", *LOSSY), anybody),
    "lossy-both-ways": (spoil_link("{}<->*", *LOSSY), leader),
    "slow-one-way": (spoil_link("{}->*", *SLOW), leader),
    "slow-both-ways": (spoil_link("{}<->*", *SLOW), anybody),
}
KINDS = {
    **KEEP_A_QUORUM,
    "kill-minority": (kill, minority),
    "kill-all": (kill, everybody),
    "power-cut-all": (cut_power, everybody),
    "disk-full-leader": (fill_disk, leader),
    "disk-full-follower": (fill_disk, follower),
    "cut-one-way": (cut("{}->{}"), pair),
    "cut-both-ways": (cut("{}<->{}"), pair),
    "fabric-restart": (restart_fabric, everybody),
    "careless-programs": (misbehave, everybody),
    "new-certificates": (renew_certificates, everybody),
    "rolling-upgrade": (upgrade, _leader_last),
    "new-member": (replace_member, anybody),
}


def possible(cluster: FaultCluster, kinds: typing.Iterable[str]) -> list[str]:
    """Says what it leaves out."""
    if not cluster.has_disks:
        print("# no full disks: mounting file systems takes root", flush=True)
    return [kind for kind in kinds if cluster.has_disks or KINDS[kind][0] is not fill_disk]


@contextlib.contextmanager
def befall(cluster: FaultCluster, fault: Fault) -> typing.Iterator[Nodes]:
    """The fault lasts for the block, which gets its nodes. After an exception it is not healed."""
    action, choice = KINDS[fault.kind]
    nodes = choice(cluster, fault)
    with contextlib.contextmanager(action)(cluster, nodes, fault):
        cluster.troubled.update(nodes)
        yield nodes
        cluster.troubled.difference_update(nodes)

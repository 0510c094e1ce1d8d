"""Makes the files of a deployment's nodes, starts its processes and waits until they are ready.

The fabric and the dataplanes print when they are ready, and when a link is up. A control process is
asked by HTTP.
"""
import contextlib
import functools
import json
import math
import os
import re
import shutil
import socket
import subprocess
import time
import typing

from local_cluster import addresses, installing, machine, node_files, programs, sockets
from local_cluster.console import say, warn
from local_cluster.deployment import Deployment
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed, TimedOut, until

VOTERS_MAX = 7  # more would make consensus slower
SMALL = 8  # nodes; more of them get less memory each
BUFFERS, RING_SLOTS = 4095, 256  # of such a node
HEARD_SECONDS = 6  # control processes exchange their states once a second


# ---- files ----

def limits_of(cluster_size: int) -> node_files.Json:
    """Each link needs buffers. Beyond 8 nodes a link gets fewer, so that 64 nodes fit a small
    machine."""
    if cluster_size <= SMALL:
        return {}
    held = 1 << (BUFFERS // cluster_size).bit_length() - 1
    return {"limits": {"held_frames": max(held, 72)}}  # nine times a longest message's frames


def discovery_of(deployment: Deployment) -> dict[str, object]:
    """Encrypted nodes that list nobody look for the others by themselves, plain ones do not."""
    if not deployment.discovers:
        return {}
    limits = limits_of(deployment.cluster_size).get("limits", {})
    return {"cluster_nodes": None, "limits": {**limits, "nodes_max": deployment.cluster_size},
            **({"discovery": {"multicast": True}} if deployment.plain else {})}


def make_certificates(deployment: Deployment, *options: str) -> None:
    command = programs.make_certificates(deployment.build, f"{deployment.directory}/tls",
                                         deployment.cluster_size, deployment.cluster) + [*options]
    if deployment.dry_run:
        say(f"would run    {' '.join(command)}")
        return
    programs.run(command, f"{deployment.directory}/tls: the certificates cannot be made",
                 f"free some space there (df {deployment.directory})"
                 f"{'' if deployment.byzantine else ', or deploy --plain'}")


def make_founding(deployment: Deployment) -> None:
    place = deployment.build, f"{deployment.directory}/tls", deployment.nodes[:VOTERS_MAX]
    options = "--cluster", deployment.cluster
    if deployment.dry_run:
        say(f"would run    {' '.join(programs.found(*place, *options))}")
    else:
        say(f"agree    in the Byzantine mode: {node_files.make_founding(*place, *options)}")


def _make_log(deployment: Deployment, folder: str, node: int) -> node_files.Json:
    if deployment.byzantine:
        return node_files.make_byzantine_log(deployment.build, folder, node,
                                             f"{deployment.directory}/tls")
    if deployment.backup:
        say(f"restore  node {node} from {deployment.backup}")
        mtu = node_files.FABRIC_MTU if deployment.fabric == "memif" else node_files.CARD_MTU
        limits = node_files.restore_log(deployment.build, folder, node,
                                        deployment.nodes[:VOTERS_MAX], deployment.cluster,
                                        deployment.backup, mtu, f"node {node} is not restored")
        return {"consensus": {"directory": folder}, **({"limits": limits} if limits else {})}
    return node_files.make_log(deployment.build, folder, node, deployment.nodes[:VOTERS_MAX],
                               deployment.cluster)


def _loopback_port(node: int) -> tuple[str, int]:
    return f"127.0.0.{node}", 8800 + node


def claim_ports(deployment: Deployment) -> None:
    """One deployment of a machine serves remote access at 127.0.0.N:880N. Its processes inherit an
    abstract socket, which keeps other deployments off these ports while a node restarts."""
    if deployment.plain or deployment.dry_run:
        return
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as lock:
        lock.bind("\0ringroad-deploy-ports")
        if all(addresses.is_free(*_loopback_port(node), socket.SOCK_STREAM)
               for node in deployment.nodes):
            deployment.ports_lock = lock.detach()


def make_node(deployment: Deployment, node: int, memory_mode: str) -> None:
    """Makes the node's files."""
    log = f"{deployment.directory}/consensus/node-{node}"
    voters = deployment.nodes[:VOTERS_MAX]
    if deployment.dry_run:
        if node in voters:
            say(f"would make   {log}")
        say(f"would write  {deployment.config_of(node)}")
        return
    consensus = _make_log(deployment, log, node) if node in voters else {}
    security: dict[str, object] = {"enabled": False} if deployment.plain else {
        "directory": f"{deployment.directory}/tls/node-{node}",
        "issuer": f"{deployment.directory}/tls/ca"}  # so each renews its own, even when expired
    port = node_files.fabric_end(deployment.sockets, node)
    memory: node_files.Json = {"mode": memory_mode}
    if deployment.cluster_size > SMALL:
        port["ports"][0]["ring_slots"] = RING_SLOTS
        memory["buffers"] = BUFFERS
    if deployment.fabric != "memif":
        port = node_files.vhost_end(f"{deployment.sockets}/port-{node}.sock", listens=False)
    remote = {"remote": {"listen": addresses.with_port(*_loopback_port(node))}}
    sizes = {**limits_of(deployment.cluster_size), **discovery_of(deployment)}
    if "limits" in consensus:
        sizes["limits"] = sizes.get("limits", {}) | consensus.pop("limits")
    node_files.write_config(
        deployment.directory, node, deployment.nodes, sockets=deployment.sockets, with_zones=True,
        cluster={"name": deployment.cluster}, security={"tls": security},
        cpu={"io_lcores": machine.IO_LCORES_MAX}, memory=memory,
        **sizes, **consensus, **port,
        control={"socket": deployment.control_socket_of(node), "group": "",
                 "audit": {"file": deployment.log_of(f"node-{node}-audit")},
                 **(remote if deployment.ports_lock else {})})


# ---- processes ----

def _drop_shared_metrics_port(deployment: Deployment) -> None:
    """Release 0.5.0 gave all nodes of a local cluster one port, and let them move to the next."""
    sharing = {}
    for path in map(deployment.config_of, deployment.nodes):
        with contextlib.suppress(OSError, ValueError):
            document = json.loads(read_text(path))
            if document.pop("metrics", None) == {"listen": "127.0.0.1:9090"}:
                sharing[path] = document
    if len(sharing) > 1:
        for path, document in sharing.items():
            node_files.replace(path, document)


def launch(deployment: Deployment, name: str, dataplane: str = programs.DATAPLANE) -> None:
    node = node_of(name)
    if name == "fabric":
        place = deployment.build, deployment.cluster_size, deployment.sockets
        command = (programs.fabric(*place) if deployment.fabric == "memif"
                   else programs.vhost_fabric(*place))
    elif name.endswith("-dataplane"):
        command = ([] if deployment.is_single else machine.on_numa_node(node)) + programs.node(
            deployment.build, dataplane, deployment.config_of(node))
    else:
        command = programs.node(deployment.build, programs.OF_NODE[name.split("-")[2]],
                                deployment.config_of(node))
    nice = nice_of(deployment.cluster_size) if node else 0
    command = modestly(nice) + command
    if deployment.dry_run:
        say(f"would start  {' '.join(command)}")
        return
    if name.endswith("-control") and not deployment.is_single:
        _drop_shared_metrics_port(deployment)
    installing.prepare(deployment)
    deployment.launch(name, command)
    if nice and (process := deployment.process(name)):
        process.renice_session(nice)


def nice_of(cluster_size: int) -> int:
    """Makes many nodes weigh as much as eight. Else they starve the fabric, and links go down."""
    return max(0, int(math.log(cluster_size / SMALL, 1.25)))  # the weight of a step


def modestly(nice: int) -> list[str]:
    """What stands before the command of one of many nodes. Under SCHED_BATCH, a node that wakes
    lets the running one finish its burst."""
    return [*_as_batch(), "nice", "-n", str(nice)] if nice else []


@functools.cache
def _as_batch() -> list[str]:
    """Empty without chrt, or where a sandbox refuses the policy."""
    words = ["chrt", "--batch", "0"]
    try:
        subprocess.run([*words, "true"], capture_output=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return []
    return words


def node_of(name: str) -> int:
    """The number in a process's name; 0 for the fabric."""
    return int(name.split("-")[1]) if name != "fabric" else 0


def _can_link(deployment: Deployment, node: int) -> bool:
    """A link that has no keys yet needs the control processes of both nodes."""
    return deployment.runs(f"node-{node}-dataplane") and (
        deployment.plain or deployment.runs(f"node-{node}-control"))


def start(deployment: Deployment, name: str, program: str = programs.DATAPLANE) -> None:
    """Starts one process, and says when it is ready. `program` is that of a dataplane."""
    if name.endswith("-gateway"):
        _start_gateway(deployment, name)
        return
    launch(deployment, name, program)
    node = node_of(name)
    dataplane, control = f"node-{node}-dataplane", f"node-{node}-control"
    if name == control:
        await_control(deployment, node)
    else:
        await_ready(deployment, name)
    # An encrypted link needs both processes, whichever comes last.
    if name == dataplane and (deployment.plain or deployment.runs(control)) or (
            name == control and not deployment.plain and deployment.runs(dataplane)):
        await_links(deployment, node, sum(
            _can_link(deployment, peer) for peer in deployment.nodes if peer != node))
    if not deployment.dry_run:
        say(f"{name}   ready")


def _has_leader(deployment: Deployment) -> bool:
    with contextlib.suppress(OSError, ValueError, KeyError):
        path = deployment.control_socket_of(deployment.node)
        return bool(sockets.ask_control(path, "raft.status")["leader_id"])
    return False


def _start_gateway(deployment: Deployment, name: str) -> None:
    """A gateway is ready only with a quorum, which may need machines that start later."""
    settings = deployment.gateway()
    if not settings:
        return
    if deployment.has_foreign_gateway():
        warn(f"{name} is not started: a program listens at {settings['listen']} already",
             "if that is a gateway that was started by hand, end it, and run this again")
        return
    deployment.check_programs(programs.GATEWAY)
    tls, control = settings.get("tls", {}), f"node-{deployment.node}-control"
    if tls.get("enabled", True) and tls.get("directory") == deployment.tls_folder:
        try:
            _await(deployment, control, "the gateway's certificate",
                   lambda: os.path.exists(f"{deployment.tls_folder}/gateway.key"))
        except Failed as failed:
            failed.mend = "ringroad cluster status    says whether a node can issue certificates"
            raise
    launch(deployment, name)
    if deployment.dry_run:
        return
    with contextlib.suppress(TimedOut):
        until(lambda: _has_leader(deployment), min(deployment.patience, 5), "a leader")
    if not _has_leader(deployment):
        say(f"{name}   started; it serves once the cluster has a quorum")
        return
    systemd = deployment.systemd

    def is_ready() -> bool:
        return systemd.is_ready(name) if systemd else "ready at " in deployment.said(name)

    try:  # the agent name of the one before may still be taken
        until(is_ready, 2 * deployment.patience, "the gateway", report=lambda waited: say(
            f"         waiting for {name}, {waited} s"))
    except TimedOut:
        raise Failed(f"{name} does not get ready", log=deployment.log_of(name)) from None
    say(f"{name}   ready   {settings['listen']}")


def start_missing(deployment: Deployment, names: typing.Sequence[str] = ()) -> None:
    """Of these processes, or of all."""
    for name in names or deployment.names()[::-1]:
        if deployment.dry_run or not deployment.runs(name):
            start(deployment, name)


def _await(deployment: Deployment, name: str, what: str,
           condition: typing.Callable[[], bool]) -> None:
    """Waits for the condition. Fails with the process's log when the process ends before. A dry run
    does not wait."""
    log, patience = deployment.log_of(name), deployment.patience
    patience *= max(1, deployment.cluster_size // 16)  # all of them share the CPUs
    if deployment.dry_run:
        return

    def is_met() -> bool:
        if condition():
            return True
        if not deployment.runs(name):
            raise Failed(f"{name} ended before it was ready", log=log)
        return False

    try:
        until(is_met, patience, what, report=lambda waited: say(
            f"         waiting for {what} of {name}, {waited} of at most {patience} s"))
    except TimedOut:
        raise Failed(f"{name}: no sign of {what} within {patience} s", log=log) from None


def await_ready(deployment: Deployment, name: str) -> None:
    """Waits until the fabric or a dataplane has printed that it is ready."""
    def is_ready() -> bool:
        said = deployment.said(name)
        # On a full disk its log stays empty.
        return bool(re.search("^ready", said, re.M) or (
            deployment.is_single and not shutil.disk_usage(deployment.directory).free
            and sockets.listens_at(f"{deployment.own_sockets}/node-{deployment.node}.sock")))

    if not deployment.has_journal:  # systemd has waited for it
        _await(deployment, name, "readiness", is_ready)


def await_links(deployment: Deployment, node: int, count: int) -> None:
    """Waits until that many links of the node are up. The last line about each link counts."""
    name = f"node-{node}-dataplane"

    def are_up() -> bool:
        told = re.findall(r"^link +node (\d+) is (up|down)", deployment.said(name), re.M)
        return list(dict(told).values()).count("up") >= count

    _await(deployment, name, "its links", are_up)


def await_listening(deployment: Deployment, node: int) -> None:
    path = deployment.control_socket_of(node)
    _await(deployment, f"node-{node}-control", "its socket", lambda: sockets.listens_at(path))


def await_control(deployment: Deployment, node: int) -> None:
    """Waits until the control process reports its node as ready, with every link up.

    While a dataplane of the cluster is stopped, any answer is enough. Without HTTP in the
    configuration, a listening control socket is.
    """
    name, answer = f"node-{node}-control", ""

    def is_well() -> bool:
        nonlocal answer
        process = deployment.process(name)
        if re.search(r'"listen": *""', read_text(deployment.config_of(node))):
            return True
        address = "" if process is None else sockets.metrics_address_of(
            process.pid, deployment.control_socket_of(node))
        if not address:
            return False
        has_all_nodes = not deployment.is_single and all_run(deployment)
        answer = sockets.http_get(address, "/readyz" if has_all_nodes else "/healthz")
        return re.match(r"HTTP/1\.. 200 ", answer) is not None

    await_listening(deployment, node)
    try:
        _await(deployment, name, "being well (/readyz)", is_well)
    except Failed as failed:
        if answer:
            failed.notes.append(f"node {node} says of itself: {answer.splitlines()[-1]}")
        raise


def all_run(deployment: Deployment, *kinds: str) -> bool:
    return all(deployment.runs(f"node-{node}-{kind}")
               for node in deployment.nodes for kind in kinds or ("dataplane",))


def has_cli(deployment: Deployment) -> bool:
    return deployment.with_control and is_cli_built(deployment)


def is_cli_built(deployment: Deployment) -> bool:
    return os.access(f"{deployment.build}/{programs.CLI}", os.X_OK)


def ask(deployment: Deployment, node: int, *words: str,
        seconds: int = 10) -> tuple[int, dict[str, typing.Any]]:
    """The exit code of a command of the CLI, and its JSON; empty without an answer."""
    done = subprocess.run(
        ["timeout", str(seconds), f"{deployment.build}/{programs.CLI}", *words, "-j", "--node",
         deployment.control_socket_of(node) if deployment.with_control else str(node)],
        env=os.environ | ({} if deployment.with_control  # else the CLI looks for the dataplane
                          else {"RINGROAD_RUNTIME_DIR": deployment.sockets}),
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
        check=False)
    try:
        return done.returncode, json.loads(done.stdout)
    except ValueError:
        return done.returncode, {}


def await_heard(deployment: Deployment) -> None:
    """Waits a few seconds until `cluster status` reports no problem at any node.

    A new node does not know the state of the others yet. A problem that stays is no failure, and is
    not waited for: this returns two seconds after a node with a problem has heard of all others.
    """
    if not (has_cli(deployment) and all_run(deployment, "dataplane", "control")):
        return
    deadline = time.monotonic() + HEARD_SECONDS

    def is_well(node: int) -> bool:
        nonlocal deadline
        code, status = ask(deployment, node, "cluster", "status", seconds=2)
        if code != 0 and status and all(
                other["told_seconds"] is not None for other in status.get("nodes", [])):
            deadline = min(deadline, time.monotonic() + 2)
        return code == 0

    until(lambda: all(map(is_well, deployment.nodes)) or time.monotonic() > deadline,
          2 * HEARD_SECONDS, "all to be well", report=lambda _: say(
              "         waiting for the nodes to exchange their health, at most "
              f"{HEARD_SECONDS} s"))

"""Figures of whole clusters on this machine, as tools/deploy_distributed.sh deploys them.

Frames are encrypted, and each node has its control process. All processes share the CPUs.
"""
import contextlib
import glob
import os
import signal
import statistics
import time
import typing

import measure
import node_pair
from measure import Context, Json

from local_cluster.deployment import Deployment
from local_cluster.process import Process
from local_cluster.program import Program
from local_cluster.programs import CLI, CONTROL, DATAPLANE, FABRIC, GENERATOR, LOG_TOOL
from local_cluster.starting import modestly, nice_of
from local_cluster.temporary_cluster import TemporaryCluster

SCRIPT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tools/deploy_distributed.sh")
MEDIUM = "encrypted nodes, their programs and the fabric, all on the CPUs of this machine"
SETTLE_SECONDS = 12  # until the balancer's slow start is over
ROUND_SECONDS = 70   # until control's records have used all places that a quiet queue uses
SAMPLES = 5          # of a second each
CALLS_TYPE = 7       # that perf/api_calls sends


@contextlib.contextmanager
def deployed(context: Context, nodes: int, **environment: str) -> typing.Iterator[TemporaryCluster]:
    with node_pair.open_cluster(
            context, CLI, CONTROL, DATAPLANE, FABRIC, GENERATOR, LOG_TOOL) as cluster:
        cluster.environment.update(environment)
        try:
            succeed(cluster.run(SCRIPT, "deploy", "--cluster-size", nodes, "--build", cluster.build,
                                "--patience", 120, seconds=600))
            yield cluster
        finally:
            cluster.stop()
            cluster.run(SCRIPT, "destroy", seconds=300)


def succeed(program: Program) -> Program:
    program.finish(120)
    if program.code != 0:
        raise measure.NotMeasured(f"{program.name}: exit code {program.code}: {program.tail()}")
    return program


def generator(cluster: TemporaryCluster, nodes: int, *arguments: object) -> Program:
    """Weighs as much as one of that many nodes. Linux may share the CPUs among sessions, and each
    node has its own: all generators in one would starve."""
    nice = nice_of(nodes)
    program = cluster.generator(*arguments, prefix=["setsid", *modestly(nice)])
    pid = program.process.pid
    while program.child.poll() is None and os.getsid(pid) != pid:
        time.sleep(0.001)
    if nice:
        program.process.renice_session(nice)
    return program


def start_sinks(cluster: TemporaryCluster, nodes: range, *options: object) -> None:
    for sink in [generator(cluster, nodes[-1], "sink", "--node", node, "--quiet", *options)
                 for node in nodes]:
        sink.wait_for("receives")


def _read(path: str) -> str:
    with open(path, encoding="ascii") as file:
        return file.read()


def _at_rest(cluster: TemporaryCluster, nodes: int) -> Json:
    """The CPU of all nodes, and the resident memory of the last dataplane without its buffers."""
    deployment = Deployment.at(cluster.path("deployment"))
    found = [deployment.process(f"node-{node}-{kind}")
             for node in range(1, nodes + 1) for kind in ("control", "dataplane")]
    pids = [process.pid for process in found if process]
    time.sleep(SETTLE_SECONDS)

    def cpu_ns() -> int:  # finer than the ticks of /proc/PID/stat
        return sum(int(_read(path).split()[0])
                   for pid in pids for path in glob.glob(f"/proc/{pid}/task/*/schedstat"))

    begun, before = time.monotonic_ns(), cpu_ns()
    time.sleep(SAMPLES)
    took, used = time.monotonic_ns() - begun, cpu_ns() - before
    kilobytes = sum(map(Process.of(pids[-1]).status, ("RssAnon", "RssFile")))
    return {"idle_percent": 100 * used / took, "resident_bytes": 1024 * kilobytes}


def _under_load(cluster: TemporaryCluster, nodes: int) -> Json:
    """Each node sends to the next one. The nodes count, while all generators run."""
    ids = range(1, nodes + 1)
    start_sinks(cluster, ids)
    senders = [generator(cluster, nodes, "run", "--node", node, "--to", node % nodes + 1,
                         "--size", 64, "--duration", "10m", "--quiet", "--json") for node in ids]
    for sender in senders:
        sender.wait_for("sent/s")
    rates = []
    for _ in range(3 + SAMPLES):
        time.sleep(1)
        status = cluster.run(cluster.program(CLI), "cluster", "status", "--node", 1, "--json",
                             "--timeout", 30).json()
        rates.append(sum(row["messages_received_per_second"] or 0 for row in status["nodes"]))
    for sender in senders:
        sender.process.signal(signal.SIGINT)
    results = [succeed(sender).json() for sender in senders]
    return {"msgs_per_s": statistics.median(rates[-SAMPLES:]),
            "p99_ns": statistics.median(result["latency_ns"]["p99"] for result in results)}


def survey(context: Context, nodes: int) -> Json:
    """All figures of a cluster of that size. It is deployed once."""
    key = f"survey {nodes}"
    if key not in context.memory:
        begun = time.monotonic()
        with deployed(context, nodes) as cluster:
            context.memory[key] = {"up_seconds": time.monotonic() - begun,
                                   **_at_rest(cluster, nodes),
                                   **(_under_load(cluster, nodes) if nodes > 1 else {})}
    found: Json = context.memory[key]
    return found


def of(nodes: int, key: str, times: int = 1) -> typing.Callable[[Context], float]:
    return lambda context: times * measure.pick(survey(context, nodes), key)


def _own_bytes(context: Context, nodes: int) -> float:
    """Of a dataplane at rest, without buffers. Huge pages would make its heap grow by steps."""
    with deployed(context, nodes, MALLOC_CONF="thp:never") as cluster:
        time.sleep(ROUND_SECONDS)
        deployment = Deployment.at(cluster.path("deployment"))
        last = [deployment.process(f"node-{node}-dataplane")
                for node in range(nodes - 2, nodes + 1)]
        return 1024 * statistics.median(process.status("RssAnon") for process in last if process)


def bytes_per_peer(context: Context) -> float:
    """Both sizes have the same buffers, and their last three nodes take no part in consensus."""
    return (_own_bytes(context, 64) - _own_bytes(context, 10)) / (64 - 10)


def to_others(mode: str, others: int = 4, size: int = 1024) -> typing.Callable[[Context], float]:
    """Copies a second from one program to the other nodes, in that mode of perf/api_calls."""
    def sample(context: Context) -> float:
        with deployed(context, others + 1) as cluster:
            start_sinks(cluster, range(2, others + 2), "--type", CALLS_TYPE, "--verify", "off")
            return measure.pick(measure.run(
                context, "api_calls", mode, "--socket", cluster.path("node-1.sock"), "--size", size,
                "--seconds", max(2.0, context.seconds)), "value")
    return sample

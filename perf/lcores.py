"""The figures named lcores.*: what decides how a node scales with its io lcores.

Two encrypted nodes on a memif have one attached program for each lcore. Those of node 1 send
messages of 1 KB to those of node 2, which check each byte.

An lcore counts its busy time by the clock, so time in which it was preempted would count too.
Everything therefore runs under SCHED_BATCH, where no wake-up preempts, and an lcore's busy time is
capped at the CPU time of its thread.
"""
import contextlib
import os
import pathlib
import statistics
import time
import typing

import measure
import topologies
from measure import Context, Figure, Json

from local_cluster.programs import CLI
from local_cluster.waiting import until

REPORT_SECONDS = 0.4  # until control shows what each lcore has counted
THREADS_PER_LCORE = 4  # an lcore and a program, at both ends


class Run(typing.NamedTuple):
    per_s: float
    local: float  # the share of messages that stayed on one lcore of a node
    busy_ns: list[list[float]]  # by node and lcore, divided by all messages


@contextlib.contextmanager
def _without_preemption() -> typing.Iterator[None]:
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    try:
        yield
    finally:
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))


def _cpu_seconds(pid: int, lcore: int) -> float:
    task = next(task for task in pathlib.Path(f"/proc/{pid}/task").iterdir()
                if ((task / "comm").read_text() == f"rr-io-{lcore}\n" if lcore else
                    task.name == str(pid)))
    return int((task / "schedstat").read_text().split()[0]) / 1e9


def _ask(topology: topologies.Topology, node: int, noun: str) -> Json:
    cluster = topology.cluster
    answer: Json = cluster.run(cluster.program(CLI), noun, "show", "-j", "--node", node).json()
    return answer


def _next_count(topology: topologies.Topology) -> tuple[int, float]:
    """Waits for the receiver's next report. Returns its messages and its time."""
    def delivered() -> int:
        return int(_ask(topology, 2, "node")["messages_delivered_total"])

    old = delivered()
    until(lambda: delivered() != old, 60, "messages", is_timed=True)
    return delivered(), time.monotonic()


def _load(context: Context, topology: topologies.Topology, pairs: int, seconds: float,
          with_rate: bool) -> float:
    """Returns the messages a second while all pairs run, or 0. Asking for them takes CPU time."""
    program = measure.find_program(context, f"perf/programs/{topology.program}")

    def command(role: str, side: topologies.Side, pair: int) -> list[object]:
        return [program, role, *side.options, "--size", 1024, "--pair", pair, "--seconds", 3600]

    with contextlib.ExitStack() as sinks, contextlib.ExitStack() as sources:
        for pair in range(pairs):
            sources.enter_context(topology.cluster.start(
                "source", *command("source", topology.sides[0], pair))).wait_for("ready")
        checking = [sinks.enter_context(topology.cluster.start(
            "sink", *command("sink", topology.sides[1], pair))) for pair in range(pairs)]
        before, began = _next_count(topology) if with_rate else (0, 0.0)
        time.sleep(seconds)
        after, ended = _next_count(topology) if with_rate else (0, seconds)
        for sink in checking:
            if errors := [line for line in sink.err if line != "measures"]:
                raise measure.NotMeasured(f"a sink failed: {errors[-1]}")
    return (after - before) / (ended - began)


def run(context: Context, lcores: int, with_rate: bool = False) -> Run:
    seconds = 2 * context.seconds
    opener = topologies.ringroad(topologies.one_host, "memif", dataplane={"io_lcores": lcores})
    with _without_preemption(), opener(context) as topology:
        until(lambda: [link.get("lanes") for link in _ask(topology, 1, "link").get("links", [])]
              == [lcores], 60, "all lanes")
        per_s = _load(context, topology, lcores, seconds, with_rate)
        time.sleep(REPORT_SECONDS)
        nodes = [_ask(topology, node, "node") for node in topologies.NODES]
        port = _ask(topology, 1, "port")["ports"][0]
        messages = nodes[1]["messages_delivered_total"]
        busy_ns = [[min(loop["busy_seconds_total"], _cpu_seconds(side.pids[0], i)) * 1e9 / messages
                    for i, loop in enumerate(node["loops"])]
                   for node, side in zip(nodes, topology.sides)]

    def stayed(key: str, total: int) -> float:
        return float(1 - max(sum(loop[key] for loop in node["loops"]) for node in nodes) / total)

    packets = port["packets_sent_total"] + port["packets_received_total"]
    return Run(per_s, min(stayed("messages_crossed_total", messages),
                          stayed("packets_crossed_total", packets)), busy_ns)


def balance(context: Context) -> float:
    """Of the node where it is worse."""
    return min(statistics.mean(node) / max(node) for node in run(context, 4).busy_ns)


def cost(context: Context, lcores: int) -> float:
    sending, receiving = (sum(node) for node in run(context, lcores).busy_ns)
    notes = context.baseline_notes if lcores == 1 else context.notes
    notes["lcores.cost"] = f"with {lcores}: {sending:.0f} ns to send, {receiving:.0f} ns to receive"
    return float(sending + receiving)


def rate(lcores: int) -> typing.Callable[[Context], float]:
    def sample(context: Context) -> float:
        if len(os.sched_getaffinity(0)) < lcores * THREADS_PER_LCORE:
            raise measure.NotMeasured(f"needs {lcores * THREADS_PER_LCORE} CPUs")
        return run(context, lcores, with_rate=True).per_s
    return sample


def figure(name: str, unit: str, **rest: typing.Any) -> Figure:
    return Figure(name=f"lcores.{name}", unit=unit, limit="{baseline}",
                  medium="memif, encrypted messages of 1 KB, a program for each io lcore", **rest)


FIGURES = [
    figure("local", "%", ours=lambda context: 100 * run(context, 4).local, to_reach=0.99,
           baseline=lambda _: 100, baseline_name="each message stays on one of 4 lcores"),
    figure("balance", "%", ours=lambda context: 100 * balance(context), to_reach=0.8,
           baseline=lambda _: 100, baseline_name="4 lcores are equally busy"),
    figure("cost", "ns", ours=lambda context: cost(context, 2), higher_is_better=False,
           baseline=lambda context: cost(context, 1), to_reach=0.85,
           baseline_name="busy time for a message with 1 lcore instead of 2"),
    *(figure(f"rate.{lcores}", "messages/s", ours=rate(lcores), baseline=rate(1),
             baseline_name="1 lcore") for lcores in (1, 2, 4, 8)),
]

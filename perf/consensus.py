"""Figures of consensus: three nodes in one process, and three in a process each.

`ringroad-gen consensus` loads our nodes, and fails when an acknowledged write is lost.
"""
import typing

import measure
import node_pair

from local_cluster import programs
from local_cluster.programs import CLI, DATAPLANE, FABRIC, GENERATOR, LIAR, LOG_TOOL

NODES = (1, 2, 3)
MEMBERS = (1, 2, 3, 4)  # in the Byzantine mode
# DEPTH fills the batch of each flush. DEPTH_PROMPT allows 180,000 writes a second within 2.1 ms:
# the three logs share a disk, and rarer flushes delay one another less.
CLIENTS, DEPTH, DEPTH_PROMPT = 4, 192, 44
PROMPT = ("--flush-interval", 800, "--spin", 20)
WARMUP = "6s"  # while the logs grow into new memory


def generate(context, *options, depth=DEPTH):
    result = measure.run(
        context, GENERATOR, "consensus", "--quiet", "--json", "--clients", CLIENTS, "--depth",
        depth, "--size", 256, "--warmup", WARMUP, "--duration",
        f"{max(2.0, context.seconds):g}s", *options, timeout=90)
    if result["lost"] or result["corrupted"]:
        raise measure.NotMeasured("acknowledged writes were lost")
    return result


def describe(result, depth):
    rate, latency = result["msgs_per_s"], result["latency_ns"]
    return (f"{rate / 1e3:.0f} K/s, p50 {latency['p50'] / 1e6:.2f} ms, p99 "
            f"{latency['p99'] / 1e6:.2f} ms with {CLIENTS * depth} in flight")


def embedded(figure, read_percent=0):
    """Operations a second of three nodes in one process. The note has the latency, and for writes
    also that of a smaller load."""
    def sample(context):
        options = ("--embedded", len(NODES), "--read-share", read_percent)
        result = generate(context, *options)
        told = [describe(result, DEPTH), f"{100 * result['cpu_share']:.0f} % of a CPU"]
        if figure == "consensus.embedded.256B":
            prompt = context.memory.setdefault("prompt", [])
            prompt.append(generate(context, *options, *PROMPT, depth=DEPTH_PROMPT))
            prompt.sort(key=lambda run: run["latency_ns"]["p99"])
            told.append(f"{describe(prompt[len(prompt) // 2], DEPTH_PROMPT)} and a flush every "
                        f"{PROMPT[1]} us")
        context.notes[figure] = "; ".join(told)
        return measure.pick(result, "msgs_per_s")
    return sample


def flushes(figure, batch_bytes, entries):
    """Flushes a second of a batch of that size, times its entries.

    The note has the share of time in flushes above 2 ms. Above 1 %, no p99 below 2 ms is possible.
    """
    def sample(context):
        # Some hosts throttle the disks of their guests, but only after a while.
        result = measure.run(context, "write_flush", "--bytes", batch_bytes, "--seconds",
                             max(3.0, context.seconds))
        context.baseline_notes[figure] = (
            f"the disk alone: {100 * result['held_up_share']:.1f} % of the time in flushes above "
            "2 ms")
        return measure.pick(result, "value") / batch_bytes * entries
    return sample


def cluster(context):
    """Writes a second of three dataplanes on the fabric, through one of them."""
    with node_pair.open_cluster(context, LOG_TOOL, FABRIC, DATAPLANE) as nodes:
        configs = [nodes.config(node, NODES, **nodes.make_log(node, NODES)) for node in NODES]
        node_pair.start_apart(nodes, configs)
        result = generate(context, "--node", configs[0])
    context.notes["consensus.cluster.256B"] = describe(result, DEPTH)
    return measure.pick(result, "msgs_per_s")


def byzantine(figure: str, lies: bool = False) -> typing.Callable[[measure.Context], float]:
    """Writes a second of four dataplanes in the Byzantine mode, through one of them. If it `lies`,
    the last one tells all lies that ringroad-liar knows."""
    def sample(context: measure.Context) -> float:
        needed = (LOG_TOOL, CLI, FABRIC, DATAPLANE, LIAR)
        with node_pair.open_cluster(context, *needed) as nodes:
            logs = nodes.make_byzantine_logs(MEMBERS, MEMBERS)
            configs = [nodes.config(node, MEMBERS, **logs[node]) for node in MEMBERS]
            nodes.fabric(len(configs))
            nodes.dataplanes(configs[:-1])
            nodes.start_ready("last", programs.node(nodes.build, LIAR if lies else DATAPLANE,
                                                    configs[-1]))
            result = generate(context, "--node", configs[0])
        context.notes[figure] = describe(result, DEPTH)
        return measure.pick(result, "msgs_per_s")
    return sample

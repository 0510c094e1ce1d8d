"""Figures between two nodes, measured by the generator.

For `p2p` and `round_trip` each generator process has a node of its own and polls on its own CPU;
memif joins the nodes, or a pair of DPDK's virtual cards. A sealed pair also has two control
processes, which give the link its secret. For `fabric_round_trip` two nodes, the fabric and two
applications share two CPUs and sleep when idle.
"""
import contextlib
import typing

import measure
from measure import Context, Json

from local_cluster import node_files, programs
from local_cluster.program import Program
from local_cluster.programs import CLI, CONTROL, DATAPLANE, FABRIC, GENERATOR
from local_cluster.temporary_cluster import TemporaryCluster

CLUSTER = "tools/ringroad-cluster/ringroad-cluster"
# Jumbo buffers each way: so the frames in flight fit the L2 cache.
RING_SLOTS, VHOST_SLOTS = 32, 64
BUSY_OFFERED = 10_000  # messages a second, of 16 KB

# The keys for an end of what joins two nodes, by its socket and by whether it listens there.
End = typing.Callable[[str, bool], Json]


def memif_end(socket: str, listens: bool) -> Json:
    return {"ports": [{"kind": "memif", "role": "master" if listens else "slave",
                       "ring_slots": RING_SLOTS, "socket": socket}]}


def vhost_end(socket: str, listens: bool) -> Json:
    """Of DPDK's virtual cards. The end that connects has the slots of both directions."""
    return node_files.vhost_end(socket, listens, "" if listens else f",queue_size={VHOST_SLOTS}",
                                mtu=9000)


def open_cluster(context: Context, *programs: str) -> TemporaryCluster:
    """Fails when the build lacks one of these programs."""
    for name in programs:
        measure.find_program(context, name)
    return TemporaryCluster(context.build_dir)


def certified(cluster: TemporaryCluster, nodes: int = 2,
              name: str = "perf") -> typing.Callable[[int], Json]:
    """Makes certificates. Returns the keys that a node's configuration needs."""
    programs.run(programs.make_certificates(cluster.build, cluster.path("tls"), nodes, name),
                 "no certificates", f"free some space in {cluster.directory}")
    return lambda node: {"cluster": {"name": name},
                         "security": {"tls": {"directory": cluster.path(f"tls/node-{node}")}}}


@contextlib.contextmanager
def inline_sink(context: Context, sealed: bool = False, end: End = memif_end,
                both: typing.Sequence[str] = ()) -> typing.Iterator[tuple[Program, list[str]]]:
    """A sink on node 2. Yields it, and the options for a generator on node 1. `both` are options
    for both generators."""
    with open_cluster(context, GENERATOR, *[CLI, CONTROL] * sealed) as cluster:
        keys_of = certified(cluster) if sealed else lambda _: {}
        configs = [
            cluster.config(node, (1, 2), cpu={"idle": "poll", "io": [context.cpus[node - 1]]},
                           **end(cluster.path("pair.sock"), node == 2), **keys_of(node))
            for node in (1, 2)]
        sink = cluster.generator("sink", "--inline", "--config", configs[1], "--quiet", *both)
        sink.wait_for("receives")
        for config in configs * sealed:
            cluster.start("control", *programs.node(cluster.build, CONTROL, config))
        yield sink, ["--inline", "--config", configs[0], "--to", "2", "--json", "--warmup", "300ms",
                     *both]


def inline_pair(context: Context, mode: str, options: list[object], sealed: bool = False,
                end: End = memif_end, both: typing.Sequence[str] = ()) -> Json:
    """Runs `mode` on node 1 against a sink on node 2. Returns the generator's JSON."""
    with inline_sink(context, sealed, end, both) as (_, to_sink):
        return measure.run(context, GENERATOR, mode, *to_sink, "--quiet", "--duration",
                           f"{context.seconds}s", *options)


def p2p(context: Context, size: int, rate: int | str = "max", sealed: bool = False,
        end: End = memif_end) -> Json:
    return inline_pair(context, "run", ["--size", size, "--rate", rate], sealed, end)


def messages(size: int, sealed: bool = False,
             end: End = memif_end) -> typing.Callable[[Context], float]:
    return lambda context: measure.pick(p2p(context, size, sealed=sealed, end=end), "msgs_per_s")


def payload_bytes(size: int, end: End = memif_end) -> typing.Callable[[Context], float]:
    return lambda context: messages(size, end=end)(context) * size


def round_trip(context: Context, sealed: bool = False) -> float:
    result = inline_pair(context, "pingpong", ["--size", 64], sealed)
    return measure.pick(result["latency_ns"], "p50")


def sealed_round_trip(context: Context) -> float:
    return round_trip(context, sealed=True)


def handshakes(name: str) -> typing.Callable[[Context], float]:
    """Handshakes a second by that program."""
    def sample(context: Context) -> float:
        with open_cluster(context, CLI) as cluster:
            certified(cluster)
            return measure.pick(measure.run(
                context, name, "--directory", cluster.path("tls"), "--seconds", context.seconds,
                cpu=context.cpus[0]), "value")
    return sample


def start_apart(cluster: TemporaryCluster, configs: list[str]) -> None:
    """Starts a process for each node and one for the fabric."""
    cluster.fabric(len(configs))
    for config in configs:
        cluster.dataplane(config)


def fabric_round_trip(context: Context) -> float:
    """The p50 between two applications on one CPU. The nodes may use any CPU."""
    with open_cluster(context, GENERATOR, FABRIC, DATAPLANE) as cluster:
        configs = [cluster.config(node, (1, 2)) for node in (1, 2)]
        start_apart(cluster, configs)
        cluster.generator("sink", "--node", configs[1], "--quiet",
                          prefix=measure.pinned(context.cpus[1])).wait_for("receives")
        result = measure.run(
            context, GENERATOR, "pingpong", "--node", configs[0], "--to", 2, "--quiet", "--json",
            "--duration", f"{context.seconds}s", cpu=context.cpus[1])
    return measure.pick(result["latency_ns"], "p50")


def run_beside_slow(context: Context, size: int) -> measure.Json:
    """The nodes of both pairs have one CPU, all programs the other."""
    with open_cluster(context, CLUSTER) as ours, open_cluster(context, CLUSTER) as baseline:
        pids = []
        for cluster in (ours, baseline):
            configs = [cluster.config(node, (1, 2)) for node in (1, 2)]
            nodes = cluster.start("cluster", cluster.program(CLUSTER), *configs,
                                  prefix=measure.pinned(context.cpus[0]))
            nodes.wait_for("ready")
            pids.append(nodes.process.pid)
        return measure.run(
            context, "slow_receivers", "--pids", *pids, "--from", ours.path("node-1.sock"),
            baseline.path("node-1.sock"), "--to", ours.path("node-2.sock"),
            baseline.path("node-2.sock"), "--size", size, "--seconds", context.seconds,
            cpu=context.cpus[1])


def beside_slow(size: int, key: str) -> typing.Callable[[Context], float]:
    """A figure of slow_receivers. One run has a sample of each of its keys."""
    def sample(context: Context) -> float:
        runs = context.memory.setdefault(f"slow {size}", [])
        unused = [run for run in runs if key in run]
        if not unused:
            runs.append(run_beside_slow(context, size))
            unused = runs[-1:]
        value = measure.pick(unused[0], key)
        del unused[0][key]
        return value
    return sample


def beside_others(context: Context) -> float:
    """Of 10,000 messages of 16 KB a second, as many as arrive while two other programs want each
    CPU. Three nodes have a process each. The note has the latency."""
    with open_cluster(context, GENERATOR, FABRIC, DATAPLANE) as cluster:
        configs = [cluster.config(node, (1, 2, 3)) for node in (1, 2, 3)]
        start_apart(cluster, configs)
        for config in configs[1:]:
            cluster.generator("sink", "--node", config, "--quiet").wait_for("receives")
        for _ in 2 * context.cpus:
            cluster.start("other", "sh", "-c", "while :; do :; done")
        result = measure.run(
            context, GENERATOR, "run", "--node", configs[0], "--to", "2,3", "--size", 16384,
            "--rate", BUSY_OFFERED, "--quiet", "--json", "--duration",
            f"{max(3.0, context.seconds):g}s")
    latency = result["latency_ns"]
    context.notes["busy.fabric.16384B"] = (
        f"p50 {latency['p50'] / 1e6:.1f} ms, p99 {latency['p99'] / 1e6:.1f} ms")
    return measure.pick(result, "msgs_per_s")

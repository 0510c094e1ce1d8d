"""The tables of `perf/run --table`. Each row is one run, beside what the medium allows."""
import typing

import figures
import instructions
import measure
import node_pair
import scale
import shapes
from measure import Context, Json

from local_cluster.programs import GENERATOR

Rows = typing.Iterator[Json]
WIDTH = 13


def _nanoseconds(value: float) -> str:
    factor, unit = (1e6, "ms") if value >= 1e6 else (1e3, "us") if value >= 1e3 else (1, "ns")
    return f"{value / factor:.1f} {unit}"


# By key: the heading, and how a value is shown.
COLUMNS: dict[str, tuple[str, typing.Callable[[typing.Any], str]]] = {
    "size_bytes": ("bytes", "{:,}".format), "operation": ("operation", str),
    "nodes": ("nodes", str), "algorithm": ("algorithm", str),
    "msgs_per_s": ("a second", measure.quantity), "p99_ns": ("p99", _nanoseconds),
    "cpu_share": ("sender's CPU", "{:.0%}".format), "choice_ns": ("a choice", _nanoseconds),
    "busiest": ("busiest node", "{:.2f} x".format), "up_seconds": ("up in", "{:.0f} s".format),
    "node_ns": ("a node", _nanoseconds), "instance_ns": ("an instance", _nanoseconds),
    "idle_percent": ("idle, a node", "{:.2f} %".format),
    "resident_bytes": ("a dataplane", lambda value: f"{value / 2**20:.0f} MB"),
    "limit_per_s": ("limit", measure.quantity), "limit_ns": ("limit", _nanoseconds),
    "shape": ("traffic", str), "side": ("side", str), "port": ("port", str),
    "cpu_ns": ("CPU", _nanoseconds), "of_predicted": ("of predicted", "{:.1f} x".format),
    **{f"{part}_instructions": (heading, "{:,}".format) for part, heading in (
        ("ringroad", "Ringroad"), ("cipher", "cipher"), ("program", "program"))},
}


def _bare_port(context: Context, size: int) -> float:
    """Messages a second."""
    return measure.program("memif_bare", "--size", size, *figures.PAIR_CPUS)(context) / size


def _of_run(result: Json) -> Json:
    return {"msgs_per_s": result["msgs_per_s"], "p99_ns": result["latency_ns"]["p99"]}


def by_size(context: Context) -> Rows:
    """Plain frames between two nodes over memif, a CPU each, at full load.
    limit: a bare program over the same port, which copies and then checks"""
    for size in (1024, 4096, 16384, 65536):
        result = node_pair.p2p(context, size)
        yield {"size_bytes": size, **_of_run(result), "cpu_share": result["cpu_share"],
               "limit_per_s": _bare_port(context, size)}


def by_operation(context: Context) -> Rows:
    """Five encrypted nodes share this machine. One program sends 1,024 B, or writes 256 B.
    limit: a bare port, crossed twice by each copy; the disk, shared by five logs; the timeout"""
    port = _bare_port(context, 1024) / 2
    disk = measure.program("write_flush", "--bytes", 1 << 20)(context) / 256 / 5
    with scale.deployed(context, 5) as cluster:
        scale.start_sinks(cluster, range(2, 6))
        for name, words, copies, limit in (
                ("point to point", ("run", "--to", 2), 1, port),
                ("to all four", ("run", "--to", "all"), 4, port / 4),
                ("consensus write, 256 in flight", ("consensus",), 1, disk),
                ("consensus write, 4,096 in flight", ("consensus", "--clients", 8, "--depth", 512),
                 1, disk)):
            row = _of_run(measure.run(
                context, GENERATOR, *words, "--node", cluster.path("node-1.sock"), "--quiet",
                "--json", "--warmup", "1s", "--duration", f"{max(3.0, context.seconds):g}s"))
            yield {"operation": name, **row, "msgs_per_s": row["msgs_per_s"] / copies,
                   "limit_per_s": limit}
    yield {"operation": "leader election", "msgs_per_s": None,
           "p99_ns": figures.leader("failover", "--nodes", 5, "--times", 100)(context),
           "limit_ns": figures.ELECTION_TIMEOUT_MAX_NS}


def by_nodes(context: Context) -> Rows:
    """Encrypted nodes share this machine. Each sends 64 B to the next one, at full load.
    a dataplane: resident, without buffers; it takes part in consensus up to 7 nodes
    limit: the bytes of a bare port, crossed twice"""
    limit = _bare_port(context, 1024) * 1024 / 64 / 2
    for nodes in (3, 5, 10, 20, 64):
        found = scale.survey(context, nodes)
        yield {"nodes": nodes, **found, "idle_percent": found["idle_percent"] / nodes,
               "limit_per_s": limit}


def by_algorithm(context: Context) -> Rows:
    """One thread chooses among five nodes of equal speed.
    busiest node: its requests, in shares of a fifth
    limit: a hash of 16 bytes and a load from the second-level cache"""
    limit = measure.program("crc_and_load", "--cpu", context.cpus[0])(context)
    for number, (name, _) in enumerate(figures.ALGORITHMS):
        result = measure.run(context, "balance_choice", "--algorithm", number, "--nodes", 5,
                             "--cpu", context.cpus[0], "--seconds", context.seconds)
        yield {"algorithm": name, "choice_ns": result["value"], "busiest": result["busiest"],
               "limit_ns": limit}


def by_service(context: Context) -> Rows:
    """One thread chooses among five of equal speed, while the registry is full of services.
    a node: as in the table balancing
    an instance: of a service, which is found by its name for each choice"""
    for number, (name, _) in enumerate(figures.ALGORITHMS):
        words = ("balance_choice", "--algorithm", number, "--nodes", 5, "--services", 10_000,
                 "--cpu", context.cpus[0], "--seconds", context.seconds)
        yield {"algorithm": name, "node_ns": measure.run(context, *words)["value"],
               "instance_ns": measure.run(context, *words, "--instances")["value"]}


TABLES = {"size": by_size, "operation": by_operation, "nodes": by_nodes, "balancing": by_algorithm,
          "services": by_service, "instructions": instructions.table, "shapes": shapes.table}


def print_table(name: str, context: Context) -> None:
    """Prints each row as soon as it is measured."""
    def print_cells(first: str, *others: str) -> None:
        print(f"{first:<16}" + "".join(f"{cell:>{WIDTH}}" for cell in others), flush=True)

    print(*(line.strip() for line in str(TABLES[name].__doc__).splitlines()), sep="\n", flush=True)
    for number, row in enumerate(TABLES[name](context)):
        if number == 0:
            print_cells(*(COLUMNS[key][0] for key in row))
        print_cells(*("-" if row[key] is None else COLUMNS[key][1](row[key]) for key in row))

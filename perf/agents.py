"""Figures of agents on three nodes. jetstream.py has the same loads on nats-server."""
import contextlib
import glob
import os
import statistics
import time
import typing

import measure
import node_pair
import scale
from measure import Context, NotMeasured

from local_cluster.deployment import Deployment
from local_cluster.programs import DATAPLANE, FABRIC, LOG_TOOL

NODES = (1, 2, 3)
WINDOW, COUNT = 768, 76_800
IDLE_WORKERS = 500
Sample = typing.Callable[[Context], float]


@contextlib.contextmanager
def three_nodes(context: Context, size: int,
                count: int) -> typing.Iterator[tuple[typing.Callable[[str], float], str]]:
    """Gives what runs a load on the first node, and that node's folder."""
    with node_pair.open_cluster(context, LOG_TOOL, FABRIC, DATAPLANE) as nodes:
        configs = [nodes.config(node, NODES, **nodes.make_log(node, NODES)) for node in NODES]
        node_pair.start_apart(nodes, configs)

        def load(what: str) -> float:
            return measure.pick(measure.run(
                context, "agent_load", what, "--node", configs[0], "--size", size, "--window",
                WINDOW, "--count", count, "--seconds", max(3.0, context.seconds)), "value")
        yield load, nodes.path("log-1")


def ours(what: str, size: int) -> Sample:
    def sample(context: Context) -> float:
        with three_nodes(context, size, COUNT) as (load, _):
            return load(what)
    return sample


def replay(size: int, is_cached: bool) -> Sample:
    """Also reads the same files, for files_of_replay()."""
    def sample(context: Context) -> float:
        with three_nodes(context, size, 3 * COUNT) as (load, folder):
            load("fill")
            os.sync()
            paths = sorted(glob.glob(f"{folder}/stream-*"))
            prepare = read_files if is_cached else drop_from_cache
            replays, reads = [], []
            for _ in range(3):
                prepare(paths)
                replays.append(load("replay"))
                prepare(paths)
                reads.append(3 * COUNT / read_files(paths))
        context.memory["stream files"] = statistics.median(reads)
        return statistics.median(replays)
    return sample


def call(context: Context) -> float:
    """As node_pair.fabric_round_trip(), by calls."""
    with node_pair.open_cluster(context, LOG_TOOL, FABRIC, DATAPLANE) as nodes:
        configs = [nodes.config(node, (1, 2), **nodes.make_log(node, (1, 2))) for node in (1, 2)]
        node_pair.start_apart(nodes, configs)
        return measure.pick(measure.run(
            context, "agent_load", "call", "--node", configs[0], "--other", configs[1], "--size",
            64, "--seconds", context.seconds, cpu=context.cpus[1]), "value")


def job_with_idle_workers(context: Context) -> float:
    """Also measures job_with_one_worker(), in the same cluster and so with the same leader."""
    with node_pair.open_cluster(context, LOG_TOOL, FABRIC, DATAPLANE) as nodes:
        configs = [nodes.config(node, NODES, limits={"applications_max": 256},
                                **nodes.make_log(node, NODES)) for node in NODES]
        node_pair.start_apart(nodes, configs)

        def latency(workers: int, at: list[str], seconds: float) -> float:
            return measure.pick(measure.run(
                context, "agent_load", "job", "--node", configs[0], "--other", *at, "--count",
                workers, "--size", 64, "--seconds", seconds, timeout=300), "value")
        context.memory["one worker"] = statistics.median(
            latency(1, [config], context.seconds) for config in configs)
        return latency(IDLE_WORKERS, configs, max(3.0, context.seconds))


def job_with_one_worker(context: Context) -> float:
    if "one worker" not in context.memory:
        raise NotMeasured("the cluster has run no job")
    return float(context.memory["one worker"])


def live(at_once: int) -> Sample:
    """Copies of 64 B a second that three followers take, with so many events in a call. Each is a
    process, like the receivers of the baseline."""
    def sample(context: Context) -> float:
        with scale.deployed(context, 4) as cluster:
            first, *rest = map(Deployment.at(cluster.path("deployment")).config_of, range(1, 5))
            seconds, load = max(2.0, context.seconds), measure.find_program(context, "agent_load")
            followers = [cluster.start("follower", load, "hear", "--node", config, "--size", 64,
                                       "--seconds", seconds) for config in rest]
            for follower in followers:
                follower.wait_for("ready")
            measure.run(context, "agent_load", "live", "--node", first, "--size", 64, "--window",
                        at_once, "--seconds", seconds + 0.5)
            return sum(measure.pick(scale.succeed(one).json(), "value") for one in followers)
    return sample


def drop_from_cache(paths: list[str]) -> None:
    for path in paths:
        with open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def read_files(paths: list[str]) -> float:
    """Returns the seconds that it took."""
    buffer, begun = bytearray(64 * 1024), time.monotonic()
    for path in paths:
        with open(path, "rb", buffering=0) as file:
            while file.readinto(buffer):
                pass
    return time.monotonic() - begun


def files_of_replay(context: Context) -> float:
    if "stream files" not in context.memory:
        raise NotMeasured("the replay has left no files")
    return float(context.memory["stream files"])

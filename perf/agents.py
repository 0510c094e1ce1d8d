"""Figures of agents on three nodes, and the same loads on three servers of NATS with JetStream.

Both keep three copies in files, with as many entries under way. Our nodes flush each entry before
they acknowledge it; nats-server 2.9 does not. Its client here sends a window's requests in one
write, and only counts the replies.
"""
import contextlib
import glob
import json
import os
import re
import socket
import statistics
import tempfile
import time
import typing

import measure
import node_pair
import others
import scale
from measure import Context, NotMeasured

from local_cluster.deployment import Deployment
from local_cluster.programs import DATAPLANE, FABRIC, LOG_TOOL

NODES = (1, 2, 3)
WINDOW, COUNT = 768, 76_800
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


class Nats:
    """One connection. Replies come to the subject `r`."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=20)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(b'CONNECT {"verbose":false}\r\nSUB r 1\r\n')

    @staticmethod
    def request(subject: bytes, data: bytes) -> bytes:
        return b"PUB %s r %d\r\n%s\r\n" % (subject, len(data), data)

    def exchange(self, requests: bytes, mark: bytes, count: int) -> bytes:
        """Sends, and returns what comes until the mark has come so often."""
        self.socket.sendall(requests)
        came, seen = bytearray(), 0
        while seen < count or not came.endswith(b"\r\n"):
            start = max(0, len(came) - len(mark) + 1)
            if not (more := self.socket.recv(1 << 20)):
                raise NotMeasured("nats-server has closed the connection")
            came += more
            seen += came.count(mark, start)
            if b"PING\r\n" in more:
                self.socket.sendall(b"PONG\r\n")
        return bytes(came)

    def create(self, subject: bytes, config: measure.Json) -> bool:
        """False while JetStream has no leader."""
        self.socket.settimeout(3)
        try:
            return b'"error"' not in self.exchange(
                self.request(b"$JS.API." + subject, json.dumps(config).encode()), b'{"type"', 1)
        except TimeoutError:
            return False
        finally:
            self.socket.settimeout(20)


@contextlib.contextmanager
def nats_stream(retention: str) -> typing.Iterator[Nats]:
    ports = {node: [others.free_port(socket.SOCK_STREAM) for _ in range(2)] for node in NODES}
    routes = ",".join(f"nats://127.0.0.1:{route}" for _, route in ports.values())
    with tempfile.TemporaryDirectory(prefix="ringroad-perf-") as folder, \
            contextlib.ExitStack() as stack:
        for node, (client, route) in ports.items():
            server = stack.enter_context(others.start(
                ["nats-server", "--name", f"n{node}", "--addr", "127.0.0.1", "--port", str(client),
                 "--jetstream", "--store_dir", f"{folder}/{node}", "--cluster_name", "perf",
                 "--cluster", f"nats://127.0.0.1:{route}", "--routes", routes], folder))
            server.wait_for("Server is ready")
        nats = Nats(ports[1][0])
        stack.callback(nats.socket.close)
        server.wait_until(lambda: nats.create(b"STREAM.CREATE.load", {
            "name": "load", "subjects": ["load"], "storage": "file", "num_replicas": len(NODES),
            "retention": retention}), "a stream")
        if retention == "workqueue":
            server.wait_until(lambda: nats.create(b"CONSUMER.DURABLE.CREATE.load.w", {
                "stream_name": "load", "config": {"durable_name": "w", "ack_policy": "explicit"}}),
                "a consumer")
        yield nats


def publish_window(nats: Nats, requests: bytes) -> None:
    if b'"error"' in nats.exchange(requests, b'"seq"', WINDOW):
        raise NotMeasured("nats-server has refused an entry")


def window_of(size: int) -> bytes:
    return b"".join(Nats.request(b"load", os.urandom(size // 2).hex().encode())
                    for _ in range(WINDOW))


def nats_publish(context: Context) -> float:
    requests, count = window_of(256), 0
    with nats_stream("limits") as nats:
        begun = time.monotonic()
        while (took := time.monotonic() - begun) < max(3.0, context.seconds):
            publish_window(nats, requests)
            count += WINDOW
    return count / took


def nats_jobs(_: Context) -> float:
    """All are submitted, then all are taken and acknowledged."""
    requests = window_of(1024)
    pull = Nats.request(b"$JS.API.CONSUMER.MSG.NEXT.load.w", b"%d" % WINDOW)
    with nats_stream("workqueue") as nats:
        begun = time.monotonic()
        for _batch in range(COUNT // WINDOW):
            publish_window(nats, requests)
        for _batch in range(COUNT // WINDOW):
            jobs = re.findall(rb"\$JS\.ACK\.\S+", nats.exchange(pull, b"$JS.ACK.", WINDOW))
            nats.exchange(b"".join(Nats.request(job, b"") for job in jobs), b"MSG r ", WINDOW)
        return COUNT / (time.monotonic() - begun)

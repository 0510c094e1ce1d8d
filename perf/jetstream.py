"""JetStream on three gateways with their nodes, and on three of nats-server.

The client is programs/jetstream_load.c on both sides, at the first server. Both keep three copies
in files. Our nodes flush each entry before they confirm it; nats-server does not.
"""
import contextlib
import json
import socket
import tempfile
import typing

import measure
import node_pair
import others
from agents import COUNT, NODES, WINDOW, Sample
from measure import Context, NotMeasured

from local_cluster import programs
from local_cluster.program import Program

Running = typing.Iterator[tuple[Program, int]]
Server = typing.Callable[[Context], typing.ContextManager[tuple[Program, int]]]
STREAMS: dict[str, measure.Json] = {
    "jobs": {"retention": "workqueue"},
    "put": {"name": "KV_load", "subjects": ["$KV.load.>"], "max_msgs_per_subject": 1,
            "discard": "new", "allow_rollup_hdrs": True, "allow_direct": True}}


class Nats:
    """One connection. Replies come to the subject `r`."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=20)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(b'CONNECT {"verbose":false}\r\nSUB r 1\r\n')

    @staticmethod
    def request(subject: bytes, data: bytes, reply: bytes = b"r") -> bytes:
        return b"PUB %s %s %d\r\n%s\r\n" % (subject, reply, len(data), data)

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
                self.request(b"$JS.API." + subject, json.dumps(config).encode()), b'"type"', 1)
        except TimeoutError:
            return False
        finally:
            self.socket.settimeout(20)


def listening_at(port: int) -> measure.Json:
    return {"listen": f"127.0.0.1:{port}", "tls": {"enabled": False}, "anonymous": True}


@contextlib.contextmanager
def gateways(context: Context) -> Running:
    ports = [others.free_port(socket.SOCK_STREAM) for _ in NODES]
    with node_pair.open_cluster(context, programs.LOG_TOOL, programs.FABRIC, programs.DATAPLANE,
                                programs.GATEWAY) as nodes:
        configs = [nodes.config(node, NODES, **nodes.make_log(node, NODES),
                                gateway=listening_at(port)) for node, port in zip(NODES, ports)]
        node_pair.start_apart(nodes, configs)
        started = [nodes.start_ready("gateway", programs.node(nodes.build, programs.GATEWAY, one))
                   for one in configs]
        yield started[0], ports[0]


@contextlib.contextmanager
def nats_servers(_: Context) -> Running:
    ports = {node: [others.free_port(socket.SOCK_STREAM) for _ in range(2)] for node in NODES}
    routes = ",".join(f"nats://127.0.0.1:{route}" for _, route in ports.values())
    with tempfile.TemporaryDirectory(prefix="ringroad-perf-") as folder, \
            contextlib.ExitStack() as stack:
        for node, (client, route) in ports.items():
            server = stack.enter_context(others.start(
                [programs.nats_server() or "nats-server", "--name", f"n{node}", "--addr",
                 "127.0.0.1", "--port", str(client), "--jetstream", "--store_dir",
                 f"{folder}/{node}", "--cluster_name", "perf", "--cluster",
                 f"nats://127.0.0.1:{route}", "--routes", routes], folder))
            server.wait_for("Server is ready")
        yield server, ports[1][0]


def run_client(context: Context, port: int, *words: object) -> float:
    return measure.pick(measure.run(
        context, "perf/programs/jetstream_load", f"nats://127.0.0.1:{port}", *words,
        max(3.0, context.seconds), timeout=180), "value")


def load(servers: Server, what: str, size: int, window: int = WINDOW) -> Sample:
    def sample(context: Context) -> float:
        config: measure.Json = {"name": "load", "num_replicas": len(NODES), **STREAMS.get(what, {})}
        consumes = what in ("consume", "jobs")
        with servers(context) as (server, port), contextlib.closing((nats := Nats(port)).socket):
            server.wait_until(
                lambda: nats.create(f"STREAM.CREATE.{config['name']}".encode(), config), "a stream")
            server.wait_until(lambda: not consumes or nats.create(b"CONSUMER.CREATE.load.w", {
                "stream_name": "load", "config": {"durable_name": "w", "ack_policy": "explicit"}}),
                "a consumer")
            return run_client(context, port, what, size, window, COUNT if consumes else 10**9)
    return sample

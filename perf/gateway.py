"""Figures of ringroad-gateway, and the same loads on one nats-server. Both are without TLS.

The client is the same for both. It sends bytes that were made before and only counts what comes
back, so it leaves the CPUs to the server.
"""
import contextlib
import re
import resource
import socket
import statistics
import tempfile
import time

import node_pair
import others
from agents import Sample
from jetstream import Nats, Running, Server, listening_at
from measure import Context, NotMeasured

from local_cluster import programs
from local_cluster.program import Program

BATCH_BYTES, BATCHES_UNDER_WAY = 256 * 1024, 4
IDLE_CONNECTIONS = 10_000


@contextlib.contextmanager
def ours(context: Context) -> Running:
    port = others.free_port(socket.SOCK_STREAM)
    with node_pair.open_cluster(context, programs.LOG_TOOL, programs.FABRIC, programs.DATAPLANE,
                                programs.GATEWAY) as nodes:
        config = nodes.config(1, [1], **nodes.make_log(1, [1]), gateway=listening_at(port))
        nodes.fabric(2)
        nodes.dataplane(config)
        command = programs.node(nodes.build, programs.GATEWAY, config)
        yield nodes.start_ready("gateway", command), port


@contextlib.contextmanager
def nats_server(_: Context) -> Running:
    port = others.free_port(socket.SOCK_STREAM)
    with tempfile.TemporaryDirectory(prefix="ringroad-perf-") as folder, others.start(
            ["nats-server", "--addr", "127.0.0.1", "--port", str(port)], folder) as server:
        server.wait_for("Server is ready")
        yield server, port


def client(stack: contextlib.ExitStack, port: int, operations: bytes = b"") -> socket.socket:
    nats = Nats(port)
    stack.callback(nats.socket.close)
    nats.exchange(operations + b"PING\r\n", b"PONG", 1)
    return nats.socket


def receive(connection: socket.socket, buffer: memoryview) -> None:
    """Fills the buffer."""
    while buffer:
        if not (count := connection.recv_into(buffer)):
            raise NotMeasured("the server has closed the connection")
        buffer = buffer[count:]


def timed(context: Context) -> float:
    """nats-server's first PING comes two seconds after a client, and would upset the count."""
    return min(context.seconds, 1.5)


def publish(server: Server, size: int) -> Sample:
    """Messages a second from one publisher to one subscriber."""
    def sample(context: Context) -> float:
        count = BATCH_BYTES // size
        batch = b"PUB load %d\r\n%s\r\n" % (size, bytes(size)) * count
        expected = b"MSG load 2 %d\r\n%s\r\n" % (size, bytes(size)) * count
        came = bytearray(len(expected))
        with server(context) as (_, port), contextlib.ExitStack() as stack:
            subscriber, publisher = client(stack, port, b"SUB load 2\r\n"), client(stack, port)
            batches, begun = 0, time.monotonic()
            publisher.sendall(batch * (BATCHES_UNDER_WAY - 1))
            while (took := time.monotonic() - begun) < timed(context):
                publisher.sendall(batch)
                receive(subscriber, memoryview(came))
                batches += 1
        if came != expected:
            raise NotMeasured("the subscriber did not get what was published")
        return batches * count / took
    return sample


def request(server: Server, size: int) -> Sample:
    """The median time from a request to its reply, in ns."""
    def sample(context: Context) -> float:
        data, times = bytes(size), []
        question, answer = Nats.request(b"ask", data), b"PUB r %d\r\n%s\r\n" % (size, data)
        asked = memoryview(bytearray(len(b"MSG ask 2 r %d\r\n%s\r\n" % (size, data))))
        expected = b"MSG r 1 %d\r\n%s\r\n" % (size, data)
        came = memoryview(bytearray(len(expected)))
        with server(context) as (_, port), contextlib.ExitStack() as stack:
            responder, asker = client(stack, port, b"UNSUB 1\r\nSUB ask 2\r\n"), client(stack, port)
            end = time.monotonic_ns() + timed(context) * 1e9
            while (begun := time.monotonic_ns()) < end:
                asker.sendall(question)
                receive(responder, asked)
                responder.sendall(answer)
                receive(asker, came)
                times.append(time.monotonic_ns() - begun)
        if came != expected:
            raise NotMeasured("the reply is not the one that was sent")
        return float(statistics.median(times))
    return sample


def resident_bytes(program: Program) -> int:
    found = re.search(r"VmRSS:\s+(\d+) kB", others.read(f"/proc/{program.child.pid}/status"))
    if found is None:
        raise NotMeasured(f"{program.name} has ended")
    return int(found[1]) * 1024


def idle(server: Server) -> Sample:
    """Resident bytes that each further connection adds. Each has subscribed to its own inbox."""
    def sample(context: Context) -> float:
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        if most < IDLE_CONNECTIONS + 200:
            raise NotMeasured(f"a process may have only {most} open files")
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        with server(context) as (program, port), contextlib.ExitStack() as stack:
            before = resident_bytes(program)
            for number in range(IDLE_CONNECTIONS):
                client(stack, port, b"UNSUB 1\r\nSUB _INBOX.%022d.* 2\r\n" % number)
            added = resident_bytes(program) - before
        return added / IDLE_CONNECTIONS
    return sample

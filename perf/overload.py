"""Costly JetStream operations on three nodes: how long they take, and how they delay a bystander.

README.md describes the method.
"""
import contextlib
import json
import math
import os
import signal
import socket
import time
import typing

import jetstream
import measure
import node_pair
import others
from agents import NODES, WINDOW, Sample
from busy_registry import Registry
from jetstream import Nats
from measure import Context, Figure, Json, NotMeasured

from local_cluster import programs
from local_cluster.waiting import Failed, until

SIZES = {"100K": 100_000, "1M": 1_000_000}
CONSUMERS, CONVERSATIONS, MESSAGE_BYTES = 200, 1000, 64
PUTS_PER_SECOND = 1000
DISTURBANCES = ("consumers", "backup", "purge", "expiry", "bucket")
MEDIUM = "three nodes with default timers and a gateway, on two CPUs and one disk"


def api(port: int, subject: str, **request: object) -> Json:
    with contextlib.closing((nats := Nats(port)).socket):
        nats.socket.sendall(api_request(subject, request))
        return api_response(nats)


def api_request(subject: str, request: Json, reply: bytes = b"r") -> bytes:
    return Nats.request(f"$JS.API.{subject}".encode(), json.dumps(request).encode(), reply)


def api_response(nats: Nats) -> Json:
    try:
        lines = nats.exchange(b"", b'"type"', 1).splitlines()
    except TimeoutError:
        raise NotMeasured("a JetStream request had no response within 20 s") from None
    response: Json = json.loads(next(line for line in lines if line.startswith(b"{")))
    if "error" in response:
        raise NotMeasured(response["error"]["description"])
    return response


def fill(port: int, config: Json, count: int, subject_of: typing.Callable[[int], str]) -> None:
    with contextlib.closing((nats := Nats(port)).socket):
        until(lambda: nats.create(f"STREAM.CREATE.{config['name']}".encode(), config), 60,
              "a stream")
        for first in range(0, count, 2000):
            batch = [Nats.request(subject_of(number).encode(), os.urandom(MESSAGE_BYTES))
                     for number in range(first, min(first + 2000, count))]
            try:
                came = nats.exchange(b"".join(batch), b'"seq"', len(batch))
            except TimeoutError:
                raise NotMeasured("a message was not confirmed within 20 s") from None
            if b'"error"' in came:
                raise NotMeasured(came[came.index(b'"error"'):].splitlines()[0].decode())


def fill_conversations(port: int, name: str, count: int) -> Json:
    """Returns the stream's configuration."""
    config = {"name": name, "subjects": [f"{name}.>"], "num_replicas": len(NODES)}
    fill(port, config, count,
         lambda n: f"{name}.conv{n // 2 % CONVERSATIONS}.{('user', 'agent')[n % 2]}")
    return config


def create_consumers(port: int, count: int) -> float:
    """Each has its own connection. Returns the ns from the first request to the last response."""
    with contextlib.ExitStack() as stack:
        clients = [Nats(port) for _ in range(CONSUMERS)]
        for n, nats in enumerate(clients):
            stack.enter_context(nats.socket)
            nats.exchange(b"UNSUB 1\r\nSUB _INBOX.%d 2\r\nPING\r\n" % n, b"PONG", 1)
        begun = time.monotonic_ns()
        for n, nats in enumerate(clients):
            nats.socket.sendall(api_request(f"CONSUMER.DURABLE.CREATE.w.c{n}", {
                "stream_name": "w", "config": {"durable_name": f"c{n}", "ack_policy": "explicit",
                                               "filter_subject": f"w.conv{n}.*"}},
                b"_INBOX.%d" % n))
        created = [api_response(nats) for nats in clients]
        took = time.monotonic_ns() - begun
    for n, one in enumerate(created):
        if (one["name"], one["num_pending"]) != (f"c{n}", count // CONVERSATIONS):
            raise NotMeasured(f"client {n} got {one['name']} with {one['num_pending']} messages")
    return took


@contextlib.contextmanager
def no_election(registry: Registry) -> typing.Iterator[None]:
    def term() -> int:
        return max(int(registry.status(node)["term"]) for node in NODES)
    before = term()
    try:
        yield
    finally:
        if (after := term()) != before:
            raise NotMeasured(f"an election took place: from term {before} to {after}")


@contextlib.contextmanager
def cluster(context: Context) -> typing.Iterator[tuple[Registry, int]]:
    """Also gives the port of the gateway, which is at the leader."""
    port = others.free_port(socket.SOCK_STREAM)
    with node_pair.open_cluster(context, programs.LOG_TOOL, programs.FABRIC, programs.DATAPLANE,
                                programs.CONTROL, programs.CLI, programs.GATEWAY) as nodes:
        registry = Registry(nodes, NODES, gateway=jetstream.listening_at(port))
        nodes.start_ready("gateway",
                          programs.node(nodes.build, programs.GATEWAY, registry.configs[0]))
        yield registry, port


def our_consumers(count: int) -> Sample:
    def sample(context: Context) -> float:
        with cluster(context) as (registry, port), no_election(registry):
            fill_conversations(port, "w", count)
            return create_consumers(port, count)
    return sample


def their_consumers(count: int) -> Sample:
    def sample(context: Context) -> float:
        with jetstream.nats_servers(context) as (_, port):
            fill_conversations(port, "w", count)
            return create_consumers(port, count)
    return sample


class Observation(typing.NamedTuple):
    p99_ns: float
    note: str


def observe(context: Context, registry: Registry,
            disturb: typing.Callable[[], object]) -> Observation:
    """Of the bystander's puts that start during the disturbance."""
    program = measure.find_program(context, "perf/programs/paced_puts")
    with no_election(registry), registry.nodes.start(
            "bystander", program, "put", "--address", registry.configs[0], "--size", 256, "--rate",
            PUTS_PER_SECOND) as bystander:
        bystander.wait_for("ready")
        begun = time.monotonic_ns()
        disturb()
        ended = time.monotonic_ns()
        bystander.kill(signal.SIGTERM)
        if bystander.finish() != 0:
            raise NotMeasured(" ".join(bystander.err[-1:]))
    times = sorted(int(took) for at, took in map(str.split, bystander.out)
                   if begun <= int(at) <= ended)
    seconds = (ended - begun) / 1e9
    return Observation(times[math.ceil(0.99 * len(times)) - 1],
                       f"{seconds:.1f} s, {len(times):,} puts, slowest {times[-1] / 1e6:.1f} ms")


def await_removal(is_done: typing.Callable[[], bool]) -> None:
    until(is_done, 300, "the removal")


def observe_all(context: Context, count: int) -> dict[str, Observation | Failed]:
    """One cluster goes through all disturbances, since filling it takes most of the time."""
    results: dict[str, Observation | Failed] = {}

    def run(name: str, disturb: typing.Callable[[], object]) -> None:
        try:
            results[name] = observe(context, registry, disturb)
        except Failed as reason:
            results[name] = reason

    def expire() -> None:
        api(port, "STREAM.UPDATE.old", **aging, max_age=10**8)
        await_removal(lambda: api(port, "STREAM.INFO.old")["state"]["messages"] == 0)

    def delete_bucket() -> None:
        api(port, "STREAM.DELETE.KV_load")
        await_removal(lambda: registry.status()["keys"] < 2000)  # the bystander's stay

    try:
        with cluster(context) as (registry, port):
            with no_election(registry):
                fill_conversations(port, "w", count)
            run("consumers", lambda: create_consumers(port, count))
            run("backup", lambda: registry.ask("cluster", "backup", registry.nodes.path("backup")))
            api(port, "STREAM.CREATE.load", name="load")
            run("steady",
                lambda: jetstream.run_client(context, port, "publish", 256, WINDOW, 10**9))
            run("purge", lambda: api(port, "STREAM.PURGE.w"))
            with no_election(registry):
                aging = fill_conversations(port, "old", count)
            run("expiry", expire)
            with no_election(registry):
                fill(port, jetstream.STREAMS["put"], count, "$KV.load.{}".format)
            run("bucket", delete_bucket)
    except Failed as reason:
        for name in "steady", *DISTURBANCES:
            results.setdefault(name, reason)
    return results


def bystander(figure: str, count: int, name: str) -> Sample:
    """A disturbance's result is used once. So another round of it starts another cluster."""
    def sample(context: Context) -> float:
        results = context.memory.setdefault(f"overload {count}", {})
        if name not in results:
            results.update(observe_all(context, count))
        is_baseline = name == "steady"
        result: Observation | Failed = results[name] if is_baseline else results.pop(name)
        if isinstance(result, Failed):
            raise result
        if is_baseline:
            context.baseline_notes[figure] = f"baseline: {result.note}"
        else:
            context.notes[figure] = f"no election; {result.note}"
        return result.p99_ns
    return sample


def figures_of(size: str, count: int) -> typing.Iterator[Figure]:
    yield Figure(
        name=f"gateway.consumers.filtered.{size}", unit="ns", higher_is_better=False,
        rounds_max=3 if count < 1_000_000 else 1, ours=our_consumers(count),
        baseline=their_consumers(count), baseline_name="three of nats-server", medium=MEDIUM,
        limit="two CPUs for all of them", to_reach=1,
        note=f"{CONSUMERS} durable consumers at once, with three copies")
    for disturbance in DISTURBANCES:
        name = f"overload.bystander.{size}.{disturbance}"
        yield Figure(
            name=name, unit="ns", higher_is_better=False, rounds_max=1,
            ours=bystander(name, count, disturbance), baseline=bystander(name, count, "steady"),
            baseline_name="its p99 next to steady publishing", medium=MEDIUM,
            limit="a round trip and a flush", to_reach=0.5)


FIGURES = [figure for size, count in SIZES.items() for figure in figures_of(size, count)]

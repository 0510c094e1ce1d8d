"""The figures named program.*: what users' programs get, next to a peer with the same work."""
import dataclasses
import typing

import commands
import measure
import node_pair
import puts
from measure import Context, Figure
from topologies import Opener, deployed, one_host, peer, ringroad, veth, veth_without_offload
from user_programs import Load, sampler

HEADLINE_RATE, HEADLINE_P99_NS = 4.2e6, 250_000.0
TRIP = Load(("pong", "ping"), "p50_ns")
Sampler = typing.Callable[[Context], float]


class System(typing.NamedTuple):
    name: str
    opener: Opener


UDP = System("udp ports on a veth, MTU 1500", ringroad(veth, "udp"))
UDP_SPLIT = System("udp ports on a veth without segmentation offload",
                   ringroad(veth_without_offload, "udp"))
DEPLOYED = System("three nodes and the fabric, as deployed", deployed)
EMBEDDED = System("embedded nodes on a memif", ringroad(one_host, "memif", embedded=True))
EMBEDDED_UDP = System("embedded nodes, udp ports on a veth", ringroad(veth, "udp", embedded=True))
ZEROMQ = System("ZeroMQ", peer(veth, "zeromq"))
ZEROMQ_SPLIT = System("ZeroMQ", peer(veth_without_offload, "zeromq"))
ZEROMQ_LOOPBACK = System("ZeroMQ on loopback", peer(one_host, "zeromq"))
NATS = System("NATS", peer(veth, "nats"))
TCP = System("bare TCP", peer(veth, "tcp"))
POLLING_TCP = System("polling TCP", peer(veth, "tcp", always_polls=True))


def stream(size: int) -> Load:
    return Load(("source", "sink"), "per_s", size)


def figure(name: str, load: Load, ours: System, baseline_name: str, baseline: Sampler,
           goal: float) -> Figure:
    is_rate = load.key == "per_s"
    return Figure(
        name=name, unit="messages/s" if is_rate else "ns", higher_is_better=is_rate,
        ours=sampler(name, True, ours.opener, load), baseline=baseline, baseline_name=baseline_name,
        medium=f"{ours.name}, encrypted", limit="two CPUs for all", to_reach=goal, rounds_max=3)


def compared(name: str, load: Load, ours: System, theirs: System, goal: float = 0) -> Figure:
    name = f"program.{name}"
    return figure(name, load, ours, f"{theirs.name}, not encrypted",
                  sampler(name, False, theirs.opener, load), goal)


def embedded(size: int) -> Figure:
    name = f"program.embedded.{size}B"

    def generator(context: Context) -> float:
        rate = measure.pick(node_pair.inline_pair(
            context, "run", ["--size", size, "--rate", "max"], sealed=True,
            both=("--verify", "full")), "msgs_per_s")
        context.baseline_notes[name] = f"theirs: two CPUs poll, {2e9 / rate:,.0f} ns of CPU each"
        return rate

    return figure(name, stream(size), EMBEDDED, "ringroad-gen --inline, encrypted", generator, 0)


def headline(name: str, size: int, ours: System) -> Figure:
    load = Load(("source", "sink"), "p99_ns", size, HEADLINE_RATE)
    return figure(f"program.headline.{name}", load, ours,
                  "the goal at 4.2 M/s: p99 250 us; compare p95 with 150 us, too",
                  lambda _: HEADLINE_P99_NS, 1)


def replicated(name: str, load: commands.Load, goal: float = 0) -> Figure:
    name, is_rate = f"program.{name}", load.key == "per_s"
    return Figure(
        name=name, unit="commands/s" if is_rate else "ns", higher_is_better=is_rate,
        ours=commands.sampler(name, True, load), baseline=commands.sampler(name, False, load),
        baseline_name="Aeron Cluster, not encrypted", needs_peer=False, to_reach=goal,
        medium=f"three members, udp ports on loopback, {'' if load.is_encrypted else 'not '}"
               f"encrypted; {load.window:,} in flight",
        limit="two CPUs and one disk for all", note="two CPUs handicap Aeron's many threads")


def paced_service(name: str, rate: int) -> Figure:
    name = f"program.service.paced.{name}"
    load = commands.Load(32, 16_384, "p50_ns", SERVICE, rate=rate)
    return Figure(
        name=name, unit="ns", higher_is_better=False, ours=commands.sampler(name, True, load),
        baseline=commands.sampler(name, False, load), needs_peer=False,
        baseline_name="Aeron Cluster, not encrypted",
        medium=f"three members, udp ports on loopback, not encrypted; {rate:,} commands a second",
        limit="two CPUs and one disk for all", note="p50 from when a command is due to its reply")


SERVICE = "commands_service"
FIGURES = [
    compared("udp.64B", stream(64), UDP, ZEROMQ),
    compared("udp.1024B", stream(1024), UDP, ZEROMQ),
    compared("udp.trip", TRIP, UDP, ZEROMQ),
    compared("udp.trip.busy", dataclasses.replace(TRIP, is_busy=True), UDP, ZEROMQ),
    compared("udp.split.trip.busy", dataclasses.replace(TRIP, is_busy=True), UDP_SPLIT,
             ZEROMQ_SPLIT),
    compared("udp.trip.paced", dataclasses.replace(TRIP, rate=1000), UDP, ZEROMQ),
    *(compared(f"{group}.{name}", load, ours, theirs)
      for group, ours, theirs in (("udp.split", UDP_SPLIT, ZEROMQ_SPLIT), ("nats", UDP, NATS),
                                  ("tcp", UDP, TCP))
      for name, load in (("64B", stream(64)), ("1024B", stream(1024)), ("trip", TRIP))),
    *(compared(f"{kind}.busy", dataclasses.replace(TRIP, is_busy=True),
               System(f"{kind} ports on a veth", ringroad(veth, kind)), ZEROMQ)
      for kind in ("af_packet", "af_xdp")),
    compared("deploy.64B", stream(64), DEPLOYED, ZEROMQ_LOOPBACK),
    compared("deploy.1024B", stream(1024), DEPLOYED, ZEROMQ_LOOPBACK),
    compared("deploy.trip", TRIP, DEPLOYED, ZEROMQ_LOOPBACK),
    embedded(64), embedded(1024),
    compared("embedded.trip", TRIP, EMBEDDED_UDP, POLLING_TCP, 0.9),
    headline("64B", 64, UDP), headline("1024B", 1024, EMBEDDED),
    Figure(
        name="program.put.256B", unit="writes/s", ours=puts.sampler("program.put.256B", True),
        baseline=puts.sampler("program.put.256B", False), baseline_name="etcd, not encrypted",
        medium=f"{DEPLOYED.name}, encrypted; {puts.IN_FLIGHT} puts in flight",
        limit="two CPUs and one disk for all", rounds_max=3),
    replicated("ordered.32B", commands.Load(32, 16_384), 3),
    replicated("ordered.256B", commands.Load(256, 16_384), 2),
    replicated("ordered.32B.window", commands.Load(32, 1024), 2),
    replicated("ordered.32B.encrypted", commands.Load(32, 16_384, is_encrypted=True)),
    replicated("ordered.trip", commands.Load(32, 1, "p50_ns"), 1.1),
    replicated("topic.32B", commands.Load(32, 16_384, program="commands_topic"), 2),
    replicated("service.32B", commands.Load(32, 16_384, program=SERVICE), 2),
    replicated("service.256B", commands.Load(256, 16_384, program=SERVICE), 1.5),
    replicated("service.trip", commands.Load(32, 1, "p50_ns", SERVICE), 1),
    paced_service("1K", 1000), paced_service("100K", 100_000),
]

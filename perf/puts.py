"""Durable puts by one program at the leader of three members: Ringroad's, and etcd's."""
import contextlib
import json
import os
import socket
import subprocess
import tempfile
import typing

import measure
import others
import topologies
import user_programs
from measure import Context

from local_cluster.deployment import Deployment
from local_cluster.programs import CLI
from local_cluster.waiting import until

IN_FLIGHT, VALUE_BYTES = 768, 256
WARMUP_SECONDS = 2
# The program, the leader's address, and the processes of all members.
Store = tuple[str, str, list[int]]


@contextlib.contextmanager
def ringroad(context: Context) -> typing.Iterator[Store]:
    with topologies.deployed(context) as topology:
        cluster = topology.cluster
        leader = until(lambda: cluster.run(cluster.program(CLI), "raft", "status", "--json",
                                           "--node", 1).json().get("leader_id"), 60, "a leader")
        yield ("put_ringroad", Deployment.at(cluster.path("deployment")).config_of(leader),
               topology.sides[0].pids)


def _etcd_leader(addresses: typing.Iterable[str]) -> str:
    asked = subprocess.run(
        ["etcdctl", "--endpoints", ",".join(addresses), "endpoint", "status", "-w", "json"],
        env=dict(os.environ, ETCDCTL_API="3"), timeout=60, capture_output=True, check=False)
    return next((row["Endpoint"] for row in json.loads(asked.stdout or "null") or []
                 if row["Status"].get("leader") == row["Status"]["header"]["member_id"]), "")


@contextlib.contextmanager
def etcd(_: Context) -> typing.Iterator[Store]:
    clients, peers = ([f"127.0.0.1:{others.free_port(socket.SOCK_STREAM)}" for _ in range(3)]
                      for _ in range(2))
    members = ",".join(f"n{index}=http://{peer}" for index, peer in enumerate(peers))
    with tempfile.TemporaryDirectory(prefix="ringroad-perf-") as folder, \
            contextlib.ExitStack() as stack:
        pids = [stack.enter_context(others.start(
            ["etcd", "--name", f"n{index}", "--data-dir", f"{folder}/{index}",
             "--listen-client-urls", f"http://{client}",
             "--advertise-client-urls", f"http://{client}", "--listen-peer-urls", f"http://{peer}",
             "--initial-advertise-peer-urls", f"http://{peer}", "--initial-cluster", members,
             "--logger", "zap", "--log-level", "error"], folder)).process.pid
            for index, (client, peer) in enumerate(zip(clients, peers))]
        yield "put_etcd", until(lambda: _etcd_leader(clients), 60, "etcd's leader"), pids


def sampler(figure: str, is_ours: bool) -> typing.Callable[[Context], float]:
    def sample(context: Context) -> float:
        store = ringroad if is_ours else etcd
        with measure.confined(context.cpus), store(context) as (program, address, pids):
            result = measure.run(
                context, f"perf/programs/{program}", "put", "--address", address, "--size",
                VALUE_BYTES, "--window", IN_FLIGHT, "--warmup", WARMUP_SECONDS, "--seconds",
                max(2.0, context.seconds), *user_programs.pid_options(pids))
        user_programs.note(context, figure, is_ours, result)
        return measure.pick(result, "per_s")
    return sample

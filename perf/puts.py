"""Durable puts by one program at the leader of three members: Ringroad's, and etcd's."""
import collections
import contextlib
import json
import os
import pathlib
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
from local_cluster.waiting import until

IN_FLIGHT, VALUE_BYTES = 768, 256
WARMUP_SECONDS = 2
# The program, the leader's address, the processes of all members, and that of the leader.
Store = tuple[str, str, list[int], int]


@contextlib.contextmanager
def ringroad(context: Context) -> typing.Iterator[Store]:
    with topologies.deployed(context) as topology:
        cluster = topology.cluster
        leader = topologies.leader_of(cluster)
        deployment = Deployment.at(cluster.path("deployment"))
        dataplane = deployment.process(f"node-{leader}-dataplane")
        if dataplane is None:
            raise measure.NotMeasured("the leader's dataplane has ended")
        yield "put_ringroad", deployment.config_of(leader), topology.sides[0].pids, dataplane.pid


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
        leader = until(lambda: _etcd_leader(clients), 60, "etcd's leader")
        yield "put_etcd", leader, pids, pids[clients.index(leader)]


def thread_times(pid: int) -> collections.Counter[tuple[str, str]]:
    """The CPU time of each thread in ns, by its id and name."""
    return collections.Counter({
        (task.name, others.read(f"{task}/comm").strip()):
        int(others.read(f"{task}/schedstat").partition(" ")[0] or 0)
        for task in pathlib.Path(f"/proc/{pid}/task").iterdir()})


def projection(times: collections.Counter[tuple[str, str]], puts: float) -> str:
    """With a machine for each member, the leader's busiest thread would limit the rate."""
    ((_, name), total), = times.most_common(1)
    return (f"; the leader's busiest thread, {name}, takes {total / puts:,.0f} ns each, which "
            f"projects {measure.quantity(1e9 * puts / total)}/s on separate machines")


def sampler(figure: str, is_ours: bool) -> typing.Callable[[Context], float]:
    def sample(context: Context) -> float:
        store = ringroad if is_ours else etcd
        with measure.confined(context.cpus), store(context) as (program, address, pids, leader):
            before = thread_times(leader)
            result = measure.run(
                context, f"perf/programs/{program}", "put", "--address", address, "--size",
                VALUE_BYTES, "--window", IN_FLIGHT, "--warmup", WARMUP_SECONDS, "--seconds",
                max(2.0, context.seconds), *user_programs.pid_options(pids))
            times = thread_times(leader) - before
        # Go moves its work between threads, so etcd has no such thread.
        more = projection(times, result["with_warmup"]) if is_ours else ""
        user_programs.note(context, figure, is_ours, result, more)
        return measure.pick(result, "per_s")
    return sample

"""Commands that one client replicates on three members: with Ringroad, and with Aeron Cluster.

programs/README.md has the method. Each sample has a new cluster, and removes its files.
"""
import contextlib
import dataclasses
import functools
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
import typing

import measure
import node_pair
import others
import topologies
import user_programs
from measure import Context, Json

from local_cluster.program import Program
from local_cluster.programs import CLI, CONTROL, DATAPLANE, LOG_TOOL
from local_cluster.temporary_cluster import TemporaryCluster
from local_cluster.waiting import Failed

MEMBERS = (1, 2, 3)
MTU = 9000
LOG_CLUSTER = "ringroad"  # the name that a new log has by default
WARMUP_SECONDS, JAVA_WARMUP_SECONDS, SECONDS_MIN = 1, 8, 2.0
COUNTERS_BYTES = 128 * len(MEMBERS)
AERON_PORTS = 5  # of each member: ingress, consensus, log, catch-up and archive
JAVA = ("java", "-XX:+UseParallelGC", "-XX:-UsePerfData", "-Dagrona.disable.bounds.checks=true",
        "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED",
        "--add-opens=java.base/java.util.zip=ALL-UNNAMED")


@dataclasses.dataclass(frozen=True)
class Load:
    size: int
    window: int  # commands that are not acknowledged yet
    key: str = "per_s"  # of the result
    program: str = "commands_ordered"  # Ringroad's
    is_encrypted: bool = False  # on Ringroad's side
    rate: int = 0  # commands a second; 0: as many as the window allows


def _free_ports(count: int) -> list[int]:
    ports: set[int] = set()
    while len(ports) < count:
        ports.add(others.free_port(socket.SOCK_DGRAM))
    return list(ports)


@contextlib.contextmanager
def _memory_folder() -> typing.Iterator[tuple[str, str]]:
    """A folder that causes no disk writes, and the file of the readers' counters in it."""
    with tempfile.TemporaryDirectory(prefix="ringroad-perf-", dir="/dev/shm") as folder:
        pathlib.Path(folder, "counters").write_bytes(bytes(COUNTERS_BYTES))
        yield folder, f"{folder}/counters"


def _run_client(cluster: TemporaryCluster, command: list[object], seconds: float) -> Json:
    """If the client fails, the error also has the last words of each process that has ended."""
    running = _running(cluster)
    try:
        # Linux may share the CPUs among sessions. So the client stays in that of the members.
        return measure.run_json(command, timeout=seconds + 90, own_session=False)
    except Failed as failed:
        ended = [f"{program.name} ended: {''.join(program.err[-1:])}"
                 for program in running if not program.alive()]
        raise measure.NotMeasured("; ".join([str(failed), *ended])) from None


def _running(cluster: TemporaryCluster) -> list[Program]:
    return [program for program in cluster.processes if program.alive()]


def _pids(cluster: TemporaryCluster) -> list[int]:
    return [program.process.pid for program in _running(cluster)]


def _start_members(cluster: TemporaryCluster, is_encrypted: bool) -> dict[int, str]:
    """Returns the configuration of each."""
    ports = dict(zip(MEMBERS, _free_ports(len(MEMBERS))))
    keys_of = (node_pair.certified(cluster, len(MEMBERS), LOG_CLUSTER) if is_encrypted
               else lambda _: {})
    configs = {node: cluster.config(
        node, MEMBERS, ports=[{"kind": "udp", "mtu": MTU}],
        local_node={"node_id": node, "bind_address": f"127.0.0.{node}", "bind_port": ports[node]},
        cluster_nodes=[
            {"node_id": peer, "endpoints": [{"address": f"127.0.0.{peer}", "port": ports[peer]}]}
            for peer in MEMBERS if peer != node],
        **cluster.make_log(node, MEMBERS), **keys_of(node)) for node in MEMBERS}
    cluster.dataplanes(configs.values())
    cluster.controls(configs.values())
    return configs


def ringroad(context: Context, load: Load, seconds: float) -> Json:
    program = measure.find_program(context, f"perf/programs/{load.program}")
    with (_memory_folder() as (_, counters),
          node_pair.open_cluster(context, CLI, CONTROL, DATAPLANE, LOG_TOOL) as cluster):
        configs = _start_members(cluster, load.is_encrypted)
        topologies.leader_of(cluster)
        common = ["--size", str(load.size), "--counters", counters]
        for node, config in configs.items():
            cluster.start_ready(f"reader {node}", [program, "read", "--address", config, "--peer",
                                                   str(node), *common])
        return _run_client(cluster, [
            program, "submit", "--address", configs[topologies.leader_of(cluster)], *common,
            "--window", load.window, "--warmup", WARMUP_SECONDS, "--seconds", seconds,
            *(("--rate", load.rate) if load.rate else ()),
            *user_programs.pid_options(_pids(cluster))], seconds)


@functools.cache
def _compile_java(jars: str) -> tempfile.TemporaryDirectory[str]:
    """The folder of the classes. It lasts until this process ends."""
    classes = tempfile.TemporaryDirectory(prefix="ringroad-perf-")
    sources = sorted(pathlib.Path(__file__).with_name("programs").glob("*.java"))
    done = subprocess.run(["javac", "-proc:none", "-cp", jars, "-d", classes.name, *sources],
                          capture_output=True, text=True, timeout=300, check=False)
    if done.returncode != 0:
        reason = done.stderr.partition("\n")[0]
        raise measure.NotMeasured(f"javac failed, so check AERON_CLASSPATH: {reason}")
    return classes


def _java() -> list[str]:
    """The command that runs a class of perf/programs."""
    jars = os.environ.get("AERON_CLASSPATH")
    if not jars or not shutil.which("javac"):
        raise measure.NotInstalled("Aeron Cluster was not found: install a JDK, and set "
                                   "AERON_CLASSPATH to the path of Aeron's aeron-all jar")
    return [*JAVA, "-cp", f"{_compile_java(jars).name}:{jars}"]


def aeron(context: Context, load: Load, seconds: float) -> Json:
    java = _java()
    ids = range(len(MEMBERS))
    ports = _free_ports(AERON_PORTS * len(ids))
    endpoints = "|".join(
        ",".join([str(index), *(f"127.0.0.1:{port}" for port in ports[index::len(ids)])])
        for index in ids)
    with _memory_folder() as (memory, counters), node_pair.open_cluster(context) as cluster:
        members = [cluster.start(f"member {index}", *java, "EchoMember", index, endpoints,
                                 f"{memory}/{index}", cluster.path(f"member-{index}"), counters,
                                 load.size) for index in ids]
        leader, = members[0].wait_until(
            lambda: [index for index in ids if "leader" in members[index].out][:1], "a leader", 120)
        return _run_client(cluster, [
            *java, "EchoClient", f"{memory}/{leader}", counters, load.size, load.window,
            JAVA_WARMUP_SECONDS, seconds, load.rate, *_pids(cluster)], seconds)


def sampler(figure: str, is_ours: bool, load: Load) -> typing.Callable[[Context], float]:
    def sample(context: Context) -> float:
        system = ringroad if is_ours else aeron
        with measure.confined(context.cpus):
            result = system(context, load, max(SECONDS_MIN, context.seconds))
        user_programs.note(context, figure, is_ours, result)
        return measure.pick(result, load.key)
    return sample

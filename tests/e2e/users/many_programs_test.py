#!/usr/bin/env python3
"""More programs than a node has places for, and clients that say nothing. Operators are served, and
who is refused learns why. The memory of programs is returned when they leave."""
from __future__ import annotations

import contextlib
import operator
import os
import re
import resource
import signal
import socket
import stat
import sys
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", folder) for folder in ("", "session")]
import harness
from harness import wait
from local_cluster.program import Program
from session import Session, http

PLACES = 64  # of /limits/applications_max
BYTES_EACH_MAX = 4608 << 10  # of a program that sends next to nothing
BYTES_LEFT_MAX = 16 << 20  # after all programs have left; they take several times as much
OFFER = """from ringroad import services
services.start(1)
with services.registered("printing", "office"):
    print("offered")
"""


def start_crowd(scene: harness.Scene, node: int, count: int) -> Program:
    crowd = scene.start("crowd", sys.executable, os.path.join(HERE, "crowd.py"), node, count)
    crowd.wait_for("attached")
    return crowd


class Users:
    """Programs of node 1."""

    def __init__(self, session: Session) -> None:
        self.session = session
        self.socket = session.json("node", "show", "--node", "1")["host_socket"]
        client = os.path.join(harness.TREE, "tools", "python")
        session.scene.environment.update(
            PYTHONPATH=client, PYTHONDONTWRITEBYTECODE="1",
            LD_LIBRARY_PATH=os.path.join(session.build, "dataplane/client"))

    def crowd(self, count: int) -> Program:
        return start_crowd(self.session.scene, 1, count)

    def memory(self) -> int:
        """Of the node's dataplane, in bytes."""
        with open(f"/proc/{self.session.pid('node-1-dataplane')}/status", encoding="ascii") as file:
            return int(re.findall(r"VmRSS:\s+(\d+) kB", file.read())[0]) << 10

    @contextlib.contextmanager
    def silent(self, count: int, address: typing.Any) -> typing.Iterator[None]:
        """Clients that connect and say nothing."""
        with contextlib.ExitStack() as clients:
            for _ in range(count):
                is_local = isinstance(address, str)
                client = clients.enter_context(
                    socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) if is_local
                    else socket.socket())
                client.settimeout(60)
                client.connect(address)
            yield


# It comes first, since the other tests share a deployment.
def test_members_and_other_nodes_return_the_memory_of_programs(scene: harness.Scene) -> None:
    scene.offer_python_client()
    scene.fabric(2)
    nodes = scene.dataplanes([scene.config(1, [], **scene.make_log(1, [1])), scene.config(2, [])])

    def memory() -> list[int]:
        return [node.process.status("RssAnon") << 10 for node in nodes]

    limits = [before + BYTES_LEFT_MAX for before in memory()]
    crowds = [start_crowd(scene, node, PLACES) for node in (1, 2)]
    assert all(map(operator.gt, memory(), limits)), (memory(), limits)
    for crowd in crowds:
        crowd.kill(signal.SIGKILL)
    wait(lambda: all(map(operator.le, memory(), limits)), 30, "the memory to be returned")
    # Otherwise the kernel would fill the holes again within minutes.
    assert [node.process.status("THP_enabled") for node in nodes] == [0, 0]


def test_operators_are_served_on_a_full_node(scene: harness.Scene) -> None:
    with Session(scene) as session:
        users = Users(session)
        before = users.memory()
        crowd = users.crowd(PLACES + 6)
        assert crowd.out[1] == f"attached {PLACES}", crowd.tail()
        wanted = rf"/limits/applications_max is {PLACES}, .*: python3\S* \({PLACES} times\)"
        assert re.search(wanted, crowd.out[0]), crowd.out
        each = (users.memory() - before) / PLACES
        print(f"# {each / 2**20:.1f} MB a program", flush=True)
        assert each < BYTES_EACH_MAX, each

        for words in (("raft", "status"), ("registry", "put", "k", "v"), ("registry", "get", "k"),
                      ("app", "show"), ("node", "drain", "1"), ("node", "undrain", "1")):
            session.cli(*words, *(("--node", "1") if words[0] != "node" else ()))
        # Also a control process that has just started, and those who ask without it.
        session.kill("node-1-control")
        session.cli("raft", "status", "--node", "1")
        session.succeed("start", "1", "control")
        wait(lambda: session.cli("service", "list", "--node", "1", code=None).code == 0, 30,
             "control to have the services")
        offer = scene.run(sys.executable, "-c", OFFER)
        assert offer.out == ["offered"], offer.tail()
        assert stat.S_IMODE(os.stat(scene.path("node-1-services")).st_mode) == 0o600

        crowd.kill(signal.SIGKILL)


def test_silent_clients_keep_nobody_out(scene: harness.Scene) -> None:
    with Session(scene) as session:
        users = Users(session)
        metrics = session.json("node", "show", "--node", "1")["metrics_listen"]
        host, port = metrics.rsplit(":", 1)
        with users.silent(40, users.socket), users.silent(100, (host, int(port))):
            session.cli("registry", "put", "k", "v", "--node", "1")
            assert http(metrics, "/healthz") == (200, "ok\n")
            assert "dist_node_info" in http(metrics, "/metrics")[1]


@contextlib.contextmanager
def without_free_files(pid: int) -> typing.Iterator[None]:
    numbers = {int(number) for number in os.listdir(f"/proc/{pid}/fd")}
    first_free = min(set(range(len(numbers) + 1)) - numbers)
    usual = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (first_free, usual[1]))
    try:
        yield
    finally:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, usual)


def test_a_node_without_free_files_says_so(scene: harness.Scene) -> None:
    with Session(scene) as session:
        users = Users(session)
        with without_free_files(session.pid("node-1-dataplane")):
            # Programs that have just left may still free some.
            said = ""
            while "refusal" in said or not said:
                said = users.crowd(1).out[0]
            assert "open files" in said, said
        assert users.crowd(1).out[1] == "attached 1"


def test_a_fabric_without_free_files_hangs_up_and_so_does_not_spin(scene: harness.Scene) -> None:
    with Session(scene) as session, without_free_files(session.pid("fabric")):
        for name, kind in (("fabric", socket.SOCK_SEQPACKET),
                           ("fabric-control", socket.SOCK_STREAM)):
            with socket.socket(socket.AF_UNIX, kind) as client:
                client.settimeout(60)
                client.connect(scene.path(f"{name}.sock"))
                assert client.recv(1) == b"", name


def test_control_without_free_files_says_so_ever_more_rarely(scene: harness.Scene) -> None:
    with Session(scene) as session, contextlib.ExitStack() as clients:
        def told() -> list[int]:
            said = session.said("node-1-control")
            return [int(n) for n in re.findall(r"accept on the control.*times\W+(\d+)", said)]

        with without_free_files(session.pid("node-1-control")):
            for _ in range(8):  # as above
                client = clients.enter_context(socket.socket(socket.AF_UNIX))
                client.connect(scene.path("node-1-control.sock"))
            wait(lambda: len(told()) >= 4, 60, "control to tell of it")
        assert told()[:4] == [1, 2, 4, 8], told()
        session.cli("node", "show", "--node", "1")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

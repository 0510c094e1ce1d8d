#!/usr/bin/env python3
"""An operator's first hour with a cluster of five nodes, from the Debian packages alone.

It runs as root, in a root folder and a network namespace of its own, and takes some minutes. So it
is only in the suite `containers`:

  tests/e2e/package/first_hour.py --build build

It prints a line for each step. Every command must end with the expected exit code, and every answer
in JSON must fit the description of the interface.
"""
import json
import os
import sys
import time
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "../cli")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
import fake_control as interface  # noqa: E402  pylint: disable=wrong-import-position
from harness import wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.program import Program  # noqa: E402  pylint: disable=wrong-import-position
from package_test import make_packages  # noqa: E402  pylint: disable=wrong-import-position

NODES = (1, 2, 3, 4, 5)
MINORITY, MAJORITY = (1, 2), (3, 4, 5)
RUNTIME, SECOND = "/tmp/r", "/tmp/second"
DEPLOYMENT = f"{RUNTIME}/deployment"
APT = ("apt-get", "-qq", "-y", "--no-install-recommends", "-o", "Dpkg::Use-Pty=0")
PACKAGES = ("ringroad", "libringroad0", "libringroad-dev", "python3-ringroad")
UNREACHABLE, UNHEALTHY = 4, 5  # exit codes of the CLI


class Machine:
    """A root folder with the packages beside it. Commands run there until the scene ends."""

    def __init__(self, scene: harness.Scene) -> None:
        self.scene = scene
        self.scene.environment["RINGROAD_RUNTIME_DIR"] = RUNTIME
        # Its first process takes no note of orphans that end, so that the kernel removes them.
        holder = scene.start_ready("root", [
            "unshare", "--mount", "--pid", "--net", "--fork", "--kill-child",
            os.path.join(HERE, "in_root"), scene.directory, harness.TREE, "sh", "-euc",
            "ip link set lo up; echo ready; exec env --ignore-signal=CHLD sleep infinity"])
        pid = holder.child.pid
        with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as file:
            first, = file.read().split()
        self.prefix = ("nsenter", "--target", first, "--mount", "--pid", "--net", "--root", "--wd",
                       "--")

    def run(self, *command: object, code: int = 0, seconds: float = 300) -> Program:
        program = self.scene.run(*command, prefix=self.prefix, seconds=seconds)
        assert program.code == code, f"{command}: {program.code}, not {code}\n{program.tail()}"
        return program

    def ask(self, words: str, *more: object, node: object = 1, code: int = 0,
            method: str = "") -> typing.Any:
        """The answer of the CLI in JSON. `method` is given where the words do not name it."""
        answer = self.run("ringroad", *words.split(), *more, "-j", "--node", node, code=code).json()
        described = interface.METHODS.get(method or words.replace(" ", "."))
        if described:
            interface.check(described["result"], answer)
        assert answer["schema_version"] >= 1, answer
        return answer

    def is_well(self, node: int) -> bool:
        """Whether the node reports all nodes as up, and no problem."""
        asked = self.scene.run("ringroad", "cluster", "status", "-j", "--node", node,
                               prefix=self.prefix)
        return asked.code == 0 and {one["state"] for one in asked.json()["nodes"]} == {"up"}

    def await_health(self) -> None:
        for node in NODES:
            wait(lambda one=node: self.is_well(one), 60, f"node {node} to be well")

    def fetch(self, path: str) -> str:
        """What node 1 serves there."""
        address = self.ask("node show", method="node.status")["metrics_listen"]
        lines = self.run("curl", "-sS", "--fail", "--retry", "5", "--max-time", "10",
                         f"http://{address}{path}").out
        return "\n".join(lines)


# ---- the steps ----


def install(machine: Machine) -> None:
    machine.run("sh", "-euc", f"{' '.join(APT)} install ./*.deb")
    machine.run("ringroad", "version")


def deploy(machine: Machine) -> None:
    told = machine.run("ringroad-deploy", "deploy", "--cluster-size", len(NODES), "--patience", 60)
    assert "frames are encrypted" in told.text(), told.tail()
    machine.await_health()
    status = machine.ask("cluster status")
    assert [one["node_id"] for one in status["nodes"]] == list(NODES), status


def send(machine: Machine) -> None:
    listener = machine.scene.start("listen", "ringroad", "listen", 7, "-c", 1, "-j", "--node", 2,
                                   prefix=machine.prefix)
    listener.wait_for("listens on node 2")
    assert machine.ask("send", 2, 7, "hello")["outcome"] == "delivered"
    assert listener.finish() == 0 and listener.json()["text"] == "hello", listener.tail()
    sink = machine.scene.start("sink", "ringroad-gen", "sink", "--node",
                               f"{DEPLOYMENT}/node-3.json", prefix=machine.prefix)
    sink.wait_for("receives")
    sent = machine.run("ringroad-gen", "run", "--node", f"{DEPLOYMENT}/node-1.json", "--to", 3,
                       "--rate", "2k", "--duration", "2s", "--verify", "full", "--json").json()
    assert sent["received"] == sent["sent"] > 0 and not sent["lost"], sent


def write(machine: Machine) -> None:
    machine.ask("registry put", "greeting", "hello")
    assert machine.ask("registry get", "greeting", node=3)["value"] == "hello"


def kill_the_leader(machine: Machine) -> None:
    leader = machine.ask("cluster status")["leader"]
    other = leader % len(NODES) + 1
    machine.run("sh", "-euc", f"read -r id start <{DEPLOYMENT}/processes/node-{leader}-dataplane; "
                              "kill -KILL $id")
    machine.ask("registry put", "written-without", leader, node=other)
    assert machine.ask("raft status", node=other)["leader_id"] != leader
    dead = machine.run("ringroad-deploy", "status", code=UNHEALTHY)
    assert f"start {leader} dataplane" in dead.text(), dead.tail()
    machine.run("ringroad-deploy", "start", leader, "dataplane")
    machine.await_health()
    assert machine.ask("registry get", "written-without", node=leader)["value"] == str(leader)


def cut_and_heal(machine: Machine) -> None:
    def fabric(*words: str) -> None:
        machine.run("ringroad-fabric", "ctl", "--socket", f"{RUNTIME}/fabric-control.sock", *words)

    def side(node: int) -> tuple[list[int], str]:
        """Whom the node reaches, and whether they are a majority."""
        asked = machine.scene.run("ringroad", "cluster", "partitions", "-j", "--node", node,
                                  prefix=machine.prefix)
        first = asked.json()["sides"][0]
        return first["nodes"], first["quorum"]

    for one in MINORITY:
        for other in MAJORITY:
            fabric("partition", f"{one}<->{other}")
    wait(lambda: side(1) == (list(MINORITY), "no"), 30, "node 1 to see the cut")
    wait(lambda: side(3) == (list(MAJORITY), "yes"), 30, "node 3 to see the cut")
    assert machine.ask("cluster partitions", node=3, code=UNHEALTHY)["partitioned"]
    machine.run("ringroad", "registry", "put", "greeting", "lost", "--node", 1, code=UNREACHABLE)
    machine.ask("registry put", "greeting", "kept", node=3)
    fabric("heal")
    machine.await_health()
    wait(lambda: side(3) == (list(NODES), "yes"), 30, "node 3 to see no cut")
    machine.ask("cluster partitions", node=3)
    assert machine.ask("registry get", "greeting")["value"] == "kept"


def renew_certificates(machine: Machine) -> None:
    def numbers() -> set[str]:
        return {machine.ask("cert show", f"{DEPLOYMENT}/tls/node-{node}")["certificates"][0][
            "number"] for node in NODES}

    def sessions() -> dict[int, int]:
        links = machine.ask("link show", method="link.list")["links"]
        return {link["peer_id"]: link["sessions"] for link in links}

    old, before = numbers(), sessions()
    machine.run("ringroad", "cert", "renew", f"{DEPLOYMENT}/tls")
    assert len(numbers() - old) == len(NODES), numbers()
    for node in NODES:
        wait(lambda one=node: "certificate taken up" in machine.run(
            "ringroad-deploy", "logs", one, "control").text(), 30, f"node {node} to take its own")
    machine.await_health()
    assert sessions() == before, "a link has begun a new session"


def restart(machine: Machine) -> None:
    machine.run("ringroad-deploy", "restart", "--rolling", "--patience", 60, seconds=600)
    machine.await_health()
    assert machine.ask("registry get", "greeting", node=5)["value"] == "kept"


def back_up_and_restore(machine: Machine) -> None:
    saved = machine.ask("registry backup", "/tmp/registry.json")
    machine.run("ringroad-deploy", "deploy", "--cluster-size", 1, "--directory", SECOND)
    new = f"{SECOND}/node-1-control.sock"
    machine.ask("raft status", node=new)
    restored = machine.ask("registry restore", "/tmp/registry.json", node=new)
    assert restored["keys"] == saved["keys"] - saved["keys_with_lease"] > 1, (saved, restored)
    assert machine.ask("registry get", "greeting", node=new)["value"] == "kept"
    machine.run("ringroad-deploy", "destroy", "--directory", SECOND)


def read_metrics_and_page(machine: Machine) -> None:
    metrics = machine.fetch("/metrics")
    for line in ('dist_ready{node="1"} 1', 'dist_raft_has_leader{node="1"} 1'):
        assert line in metrics, f"no {line}\n{metrics[:2000]}"
    assert machine.fetch("/readyz")
    assert "<title>Ringroad</title>" in machine.fetch("/page")
    page = json.loads(machine.fetch("/page.json"))
    interface.check(interface.METHODS["cluster.status"]["result"], page["cluster"])
    assert [one["state"] for one in page["cluster"]["nodes"]] == ["up"] * len(NODES), page


def remove_all(machine: Machine) -> None:
    machine.run("ringroad-deploy", "destroy")
    machine.run("pgrep", "ringroad", code=1)
    machine.run(*APT, "purge", *PACKAGES)
    machine.run("sh", "-euc", "! command -v ringroad; test ! -e /etc/ringroad; "
                              f"test ! -e /var/lib/ringroad; test ! -e {DEPLOYMENT}")


def test_the_first_hour(scene: harness.Scene) -> None:
    make_packages(scene)
    machine = Machine(scene)
    for step in (install, deploy, send, write, kill_the_leader, cut_and_heal, renew_certificates,
                 restart, back_up_and_restore, read_metrics_and_page, remove_all):
        begun = time.monotonic()
        step(machine)
        print(f"# {time.monotonic() - begun:5.1f} s  {step.__name__.replace('_', ' ')}", flush=True)


if __name__ == "__main__":
    harness.main(sys.modules[__name__], on_disk=True)

"""The stored files of a release, and a cluster that runs on them.

Its two nodes are connected by a fabric. Node 1 has the stored consensus log and a control process.
"""
import dataclasses
import json
import os
import sys
import tarfile
import typing

from first_program import DELIVERED, FirstProgram

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "e2e"))
import harness
from harness import programs
from local_cluster.program import Program

LIBRARY = "dataplane/client/libringroad.so"
GREETING = 7  # a message type


@dataclasses.dataclass(frozen=True)
class Release:
    """Its files are in the folder that is named after its commit."""

    commit: str

    def path_of(self, name: str) -> str:
        return os.path.join(HERE, self.commit, name)

    def read_json(self, name: str) -> typing.Any:
        with open(self.path_of(name), encoding="utf-8") as file:
            return json.load(file)


RELEASES = (Release("4811b6c"), Release("e60434e6"))
FIRST = RELEASES[0]


class Cluster:
    """`builds` names the build directory of each node, which is the scene's if not given."""

    def __init__(self, scene: harness.Scene, release: Release,
                 builds: typing.Mapping[int, str] | None = None, io_lcores: int = 1) -> None:
        self.scene, self.release = scene, release
        self.builds = {1: scene.build, 2: scene.build, **(builds or {})}
        with tarfile.open(release.path_of("log.tar.xz")) as archive:
            archive.extractall(scene.path("log"))
        self.nodes: dict[int, Program] = {}
        scene.fabric(2)
        for node in self.builds:
            self._write_config(node, io_lcores)
            self.start(node)
        scene.start_ready("control", self._command(1, programs.CONTROL))
        self.await_leader()

    def config(self, node: int) -> str:
        return self.scene.path(f"node-{node}.json")

    def _write_config(self, node: int, io_lcores: int) -> None:
        with open(self.release.path_of(f"node-{node}.json"), encoding="utf-8") as file:
            text = file.read().replace("FOLDER", self.scene.directory)
        if io_lcores > 1:
            text = json.dumps({**json.loads(text), "dataplane": {"io_lcores": io_lcores}})
        with open(self.config(node), "w", encoding="utf-8") as file:
            file.write(text)

    def _command(self, node: int, program: str) -> list[str]:
        return programs.node(self.builds[node], program, self.config(node))

    def start(self, node: int) -> None:
        self.nodes[node] = self.scene.start_ready(
            f"node-{node}", self._command(node, programs.DATAPLANE))

    def await_leader(self) -> None:
        harness.wait(lambda: self.ask("raft", "status").code == 0, 20, "node 1 to lead")

    def socket(self, node: int) -> str:
        return self.scene.path(f"node-{node}.sock")

    def ask(self, *words: str) -> Program:
        """Runs the CLI for node 1."""
        return self.scene.run(f"{self.builds[1]}/{programs.CLI}", *words, "--node", "1")

    def library(self, node: int) -> str:
        return f"{self.builds[node]}/{LIBRARY}"


def exchange_messages(cluster: Cluster) -> None:
    """Programs at both nodes send one another messages of one frame and of several."""
    first, second = (FirstProgram(cluster.library(node), cluster.socket(node)) for node in (1, 2))
    for program in (first, second):
        program.bind(GREETING)
    harness.wait(lambda: first.reaches(2) and second.reaches(1), 20, "the link to be up")
    for sender, receiver, node in ((first, second, 1), (second, first, 2)):
        for payload in (b"", b"hello", bytes(range(256)) * 200):
            assert sender.send(3 - node, GREETING, payload) == DELIVERED
            assert receiver.receive() == (node, payload)
    first.close()
    second.close()

"""The stored files of a release, and a cluster that runs on them.

Its two nodes are connected by a fabric. Node 1 has the stored consensus log and a control process.
"""
import copy
import dataclasses
import json
import os
import sys
import tarfile
import typing

from first_program import DELIVERED, FirstProgram

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [os.path.join(HERE, "..", folder)
             for folder in ("e2e", "e2e/deploy", "e2e/gateway", "e2e/mcp")]
import harness
from harness import programs
from local_cluster.program import Program

LIBRARY = "dataplane/client/libringroad.so"
EMBEDDED_LIBRARY = "dataplane/embedded/libringroad-embedded.so"
GREETING = 7  # a message type
NOT_PRINTED = {"$schema", "protocol_version", "cipher_suites"}  # they change nothing
BATCHES = ("early", "late")  # of recorded data: in the snapshot, and in the log behind it


@dataclasses.dataclass(frozen=True)
class Release:
    """Its files are in the folder that is named after its commit."""

    commit: str

    @property
    def has_agents(self) -> bool:
        """And so streams, the gateway, MCP and the Byzantine mode."""
        return self not in RELEASES[:2]

    @property
    def has_level_4(self) -> bool:
        """And so cluster backups, embedded nodes, and init and join."""
        return self not in RELEASES[:3]

    def path_of(self, name: str) -> str:
        return os.path.join(HERE, self.commit, name)

    def read_json(self, name: str) -> typing.Any:
        with open(self.path_of(name), encoding="utf-8") as file:
            return json.load(file)

    def unpack(self, name: str, folder: str) -> None:
        with tarfile.open(self.path_of(f"{name}.tar.xz")) as archive:
            archive.extractall(folder)


RELEASES = (Release("4811b6c"), Release("e60434e6"), Release("b5550bf2"), Release("70cdecfa"))
FIRST = RELEASES[0]


def differences(stored: typing.Any, printed: typing.Any, path: str = "") -> typing.Iterator[str]:
    """The values of a stored document that are not in the other one."""
    if isinstance(stored, dict) and isinstance(printed, dict):
        for key in stored.keys() - NOT_PRINTED:
            yield from differences(stored[key], printed.get(key), f"{path}/{key}")
    elif isinstance(stored, list) and isinstance(printed, list) and len(stored) == len(printed):
        for number, pair in enumerate(zip(stored, printed)):
            yield from differences(*pair, f"{path}/{number}")
    elif stored != printed:
        yield f"{path}: {stored!r} became {printed!r}"


def with_build(scene: harness.Scene, build: str) -> harness.Scene:
    """A view of the scene that starts the programs of another build. Close only the original."""
    view = copy.copy(scene)
    view.build = build
    return view


def source_of(build: str) -> str:
    with open(f"{build}/meson-info/meson-info.json", encoding="utf-8") as file:
        return str(json.load(file)["directories"]["source"])


def python_client(scene: harness.Scene) -> list[str]:
    """The prefix for a command that uses the Python client and the library of the scene's build."""
    return ["env", f"PYTHONPATH={source_of(scene.build)}/tools/python", "PYTHONDONTWRITEBYTECODE=1",
            f"LD_LIBRARY_PATH={os.path.dirname(scene.program(LIBRARY))}"]


def ask(scene: harness.Scene, node: int, *words: object) -> Program:
    """Runs a command of the CLI with --json. It must succeed."""
    done = scene.run(scene.program(programs.CLI), *words, "--json", "--node", node, "--timeout", 60,
                     seconds=90)
    assert done.code == 0, f"{words}\n{done.tail()}"
    return done


class Cluster:
    """`builds` names the build directory of each node, which is the scene's if not given."""

    def __init__(self, scene: harness.Scene, release: Release,
                 builds: typing.Mapping[int, str] | None = None, io_lcores: int = 1) -> None:
        self.scene, self.release = scene, release
        self.builds = {1: scene.build, 2: scene.build, **(builds or {})}
        release.unpack("log", scene.path("log"))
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

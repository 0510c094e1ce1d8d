"""The stored files of a release, and a cluster that runs on its stored configurations and log."""
import copy
import dataclasses
import json
import os
import pathlib
import struct
import sys
import tarfile
import time
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [os.path.join(HERE, "..", folder)
             for folder in ("e2e", "e2e/deploy", "e2e/gateway", "e2e/mcp")]
import harness
from harness import programs
from local_cluster.program import Program

LIBRARY = "dataplane/client/libringroad.so"
EMBEDDED_LIBRARY = "dataplane/embedded/libringroad-embedded.so"
NOT_PRINTED = {"$schema", "protocol_version", "cipher_suites"}  # they change nothing
BATCHES = ("early", "late")  # of recorded data: in the snapshot, and in the log after it


@dataclasses.dataclass(frozen=True)
class Release:
    """Its files are in the directory that is named after its commit."""

    commit: str
    level: int  # the cluster level of its data
    has_issuers: bool = False  # each of its joined machines can issue certificates

    def path_of(self, name: str) -> str:
        return os.path.join(HERE, self.commit, name)

    def read_json(self, name: str) -> typing.Any:
        with open(self.path_of(name), encoding="utf-8") as file:
            return json.load(file)

    def has_archive(self, name: str) -> bool:
        return os.path.exists(self.path_of(f"{name}.tar.xz"))

    def unpack(self, name: str, folder: str) -> None:
        with tarfile.open(self.path_of(f"{name}.tar.xz")) as archive:
            archive.extractall(folder)


RELEASES = (Release("4811b6c", 1), Release("e60434e6", 1), Release("b5550bf2", 2),
            Release("70cdecfa", 4), Release("1691918d", 7, has_issuers=True))
LATEST = RELEASES[-1]  # only this one has lists of names, and programs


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


def save_time(folder: str) -> None:
    pathlib.Path(folder, "time").write_text(f"{time.time():.0f}\n")


def clock_environment(scene: harness.Scene, folder: str) -> dict[str, str]:
    """Variables that set a program's wall clock to one minute after the directory's saved time."""
    seconds = int(pathlib.Path(folder, "time").read_text()) + 60 - int(time.time())
    pathlib.Path(scene.path("clock")).write_bytes(struct.pack("q", seconds))
    return {"TEST_CLOCK": scene.path("clock"),
            "LD_PRELOAD": os.path.abspath(scene.program("tests/e2e/field/libwall_clock.so"))}


def with_build(scene: harness.Scene, build: str) -> harness.Scene:
    """A view of the scene that starts the programs of another build. Close only the original."""
    view = copy.copy(scene)
    view.build = build
    return view


def source_of(build: str) -> str:
    with open(f"{build}/meson-info/meson-info.json", encoding="utf-8") as file:
        return str(json.load(file)["directories"]["source"])


def python(scene: harness.Scene, package: harness.Scene | None = None) -> list[str]:
    """The command of an interpreter with the library and the Python client of the scene's build.
    `package` is a view of the scene whose Python client it uses instead."""
    return ["env", f"PYTHONPATH={source_of((package or scene).build)}/tools/python",
            f"LD_LIBRARY_PATH={os.path.dirname(scene.program(LIBRARY))}", sys.executable, "-B"]


def start_client(scene: harness.Scene, script: str, *words: object) -> Program:
    """Starts a script of this directory."""
    return scene.start(script, *python(scene), os.path.join(HERE, script), *words)


def run_client(scene: harness.Scene, script: str, *words: object) -> Program:
    """The script must succeed."""
    client = start_client(scene, script, *words)
    assert client.finish(180) == 0, f"{script} {words}\n{client.tail()}"
    return client


def ordered_log(scene: harness.Scene, node: int, *appended: str) -> list[list[typing.Any]]:
    """Appends these entries. Returns the position and text of the log's first entries."""
    return list(run_client(scene, "log_client.py", node, *appended).json())


def ask(scene: harness.Scene, node: int, *words: object) -> Program:
    """Runs a command of the CLI with --json. It must succeed."""
    done = scene.run(scene.program(programs.CLI), *words, "--json", "--node", node, "--timeout", 60,
                     seconds=90)
    assert done.code == 0, f"{words}\n{done.tail()}"
    return done


class Cluster:
    """Two nodes on a fabric. Node 1 has the stored consensus log and a control process."""

    def __init__(self, scene: harness.Scene, release: Release) -> None:
        self.scene = scene
        release.unpack("log", scene.path("log"))
        for node in 1, 2:
            stored = pathlib.Path(release.path_of(f"node-{node}.json")).read_text()
            pathlib.Path(self.config(node)).write_text(stored.replace("FOLDER", scene.directory))
        scene.fabric(2)
        self.member, _ = scene.dataplanes(map(self.config, (1, 2)))
        scene.control(self.config(1))
        self.await_leader()

    def config(self, node: int) -> str:
        return self.scene.path(f"node-{node}.json")

    def await_leader(self) -> None:
        harness.wait(lambda: self.ask("raft", "status").code == 0, 20, "node 1 to lead")

    def ask(self, *words: str) -> Program:
        """Runs the CLI for node 1."""
        return self.scene.run(self.scene.program(programs.CLI), *words, "--node", "1")

"""A cluster that outlives the program which deployed it, and its folder.

The folder has the marker `deployment`, which is written first and removed last. A folder without a
marker is never removed. It also has node-N.json, consensus/node-N, logs/, tmp/ and processes/. The
last has one file for each process that should run, with its id and start time.

The sockets are in the runtime directory, where the CLI finds them, or in the folder when the user
chose it. Each process holds a shared lock of the folders: systemd-tmpfiles leaves them alone then,
however old their files are. Nothing restarts a process that dies, unless it is a unit of systemd.

init and join make a deployment without a fabric, with one node of a cluster of several machines.
"""
from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import os
import re
import stat
import subprocess
import typing

from local_cluster import node_files, places, programs, traces, units
from local_cluster.place import DEPLOY, RESERVE
from local_cluster.process import HALTED, TRACED, Process
from local_cluster.waiting import Failed, TimedOut, until

# The first lines of the marker. Reserved hugepages add further lines.
KEPT = ("cluster", "cluster_size", "build", "sockets", "with_control", "plain", "fabric",
        "byzantine", "made_directory", "made_sockets", "command", "has_units", "stage")
FOLDERS = ("consensus", "processes", "logs", "tmp", "tls")
JOIN_KEY = "join.key"  # all that a failed join leaves: its token works again with this key only
NEW, ENROLLING, COMPLETE = "new", "enrolling", "complete"  # the stages of init and join
CARD_PAGES = 256  # hugepages for a node on a card


def is_own(path: str) -> bool:
    with contextlib.suppress(OSError):
        return os.stat(path).st_uid == os.geteuid()
    return False


@dataclasses.dataclass
class Deployment:
    """The values of the marker, and access to the other files of the folder."""
    directory: str
    sockets: str
    build: str = ""
    cluster: str = "ringroad"
    cluster_size: int = 0
    with_control: bool = True
    plain: bool = False  # frames are not encrypted
    fabric: str = "memif"  # or vhost: the nodes' ports are virtual cards; or none
    byzantine: bool = False  # the mode of consensus
    made_directory: bool = True
    made_sockets: bool = False
    command: str = DEPLOY  # control/state/restart_commands.cc reads it
    pages_before: str = ""
    pages_after: str = ""
    made_mount: bool = False
    # Of init and join.
    node: int = 0  # 0: not known yet
    stage: str = COMPLETE
    has_units: bool = False
    authority: str = ""  # the hash in the token that it has joined by
    card: str = ""  # the PCI address of the node's card
    bound_card: bool = False  # by this program
    card_address: str = ""  # "ADDRESS/PREFIX dev INTERFACE", if the kernel had one there
    # The marker does not have the fields below.
    discovers: bool = False  # the configurations name no peer
    backup: str = ""  # the file from which the logs are made
    patience: int = 20  # seconds for a process to get ready, or to end
    dry_run: bool = False
    ports_lock: int | None = None  # a descriptor; see starting.claim_ports()
    locked: typing.IO[str] | None = None
    log_sizes: dict[str, int] = dataclasses.field(default_factory=dict)  # at the launch, by process

    @classmethod
    def at(cls, directory: str | None) -> "Deployment":
        """A deployment in this folder, or in a default one. It need not exist."""
        if directory:
            return cls(directory, directory)
        users = (os.getuid(), places.caller())
        for sockets in places.known_directories():
            if places.owner_of(f"{sockets}/deployment/deployment") in users:
                return cls(f"{sockets}/deployment", sockets)
        if "RINGROAD_RUNTIME_DIR" not in os.environ and places.owner_of(
                f"{places.SYSTEM_NODE}/deployment") == os.getuid():
            return cls(places.SYSTEM_NODE, places.SYSTEM)
        running = traces.running_deployments()  # one may have lost its folder
        lost = (sockets for sockets in places.possible_directories()
                if f"{sockets}/deployment" in running)
        sockets = next(lost, places.runtime_directory())
        return cls(f"{sockets}/deployment", sockets)

    @property
    def is_single(self) -> bool:
        """Whether init or join has made it."""
        return self.fabric == "none"

    @property
    def security(self) -> str:
        return "plain: frames are NOT encrypted" if self.plain else "frames are encrypted"

    @property
    def option(self) -> str:
        """What a command needs to find this deployment."""
        is_found = Deployment.at(None).directory == self.directory
        return "" if is_found else f" --directory {self.directory}"

    @property
    def has_keys(self) -> bool:
        """Members of the Byzantine mode sign with their keys, also where frames are plain."""
        return self.byzantine or not self.plain

    def check_programs(self, *more: str) -> None:
        programs.check(self.build, self.with_control, not self.has_keys, self.fabric, *more)

    # ---- the marker ----

    @property
    def marker(self) -> str:
        return f"{self.directory}/deployment"

    def read(self) -> None:
        with open(self.marker, encoding="utf-8", errors="replace") as file:
            found = dict(line.rstrip("\n").split("=", 1) for line in file if "=" in line)
        flags = {"true": True, "false": False}
        try:
            self.cluster, self.build, self.sockets = (
                found[key] for key in ("cluster", "build", "sockets"))
            self.cluster_size = int(found["cluster_size"])
            self.with_control, self.made_directory, self.made_sockets = (
                flags[found[key]] for key in ("with_control", "made_directory", "made_sockets"))
            self.plain = flags[found.get("plain", "true")]  # as deployments of release 0.1.0 are
            self.fabric = found.get("fabric", "memif")
            self.byzantine = flags[found.get("byzantine", "false")]
            for key in ("pages_before", "pages_after", "authority", "card", "card_address"):
                setattr(self, key, found.get(key, ""))
            for key in ("made_mount", "has_units", "bound_card"):
                setattr(self, key, flags[found.get(key, "false")])
            self.node, self.stage = int(found.get("node", 0)), found.get("stage", COMPLETE)
            if not (1 <= self.cluster_size <= 64 and self.sockets[0] == self.build[0] == "/"):
                raise ValueError
        except (KeyError, ValueError, IndexError):
            raise Failed(f"{self.marker}: is damaged", "end what runs by hand (ps -C "
                         "ringroad-dataplane), then rm it") from None

    def open(self) -> None:
        """Reads the marker. It names programs to start, so that of another user is refused."""
        if not os.path.isfile(self.marker):
            raise traces.absence_of(self.directory)
        if not (is_own(self.directory) and is_own(self.marker)):
            raise Failed(f"{self.directory}: belongs to somebody else",
                         f"run {DEPLOY} as {traces.name_of_owner(self.directory)}")
        self.read()

    def open_locked(self) -> None:
        """Reads the marker after any other change of the deployment has ended."""
        self.open()
        self.lock()
        self.open()

    def lock(self) -> None:
        """Waits for the lock that a program must hold to change the deployment."""
        self.locked = open(self.marker, encoding="utf-8")  # pylint: disable=consider-using-with

        def is_free() -> bool:
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(self.locked, fcntl.LOCK_EX | fcntl.LOCK_NB)  # type: ignore[arg-type]
                return True
            return False

        try:
            until(is_free, self.patience, "the lock")
        except TimedOut:
            raise Failed(f"another deploy_distributed.sh is at work in {self.directory}",
                         "try again when it is done") from None

    def write(self, path: str) -> None:
        with open(path, "w", encoding="utf-8") as file:
            file.writelines(f"{key}={self._text(key)}\n" for key in KEPT)

    def _text(self, key: str) -> str:
        value = getattr(self, key)
        return str(value).lower() if isinstance(value, bool) else str(value)

    def remember(self, key: str, value: str | int) -> None:
        """Adds a line to the marker."""
        setattr(self, key, value)
        with open(self.marker, "a", encoding="utf-8") as file:
            file.write(f"{key}={self._text(key)}\n")
            file.flush()
            os.fsync(file.fileno())

    # ---- the processes ----

    @property
    def nodes(self) -> range:
        if self.is_single:
            return range(max(self.node, 1), self.node + 1)
        return range(1, self.cluster_size + 1)

    def names(self) -> list[str]:
        """The names of all processes, in the order in which they are ended."""
        return [f"node-{node}-{kind}" for node in reversed(self.nodes)
                for kind in ("control", "dataplane")] + ["fabric"] * (not self.is_single)

    def config_of(self, node: int) -> str:
        return node_files.path_of(self.directory, node)

    def control_socket_of(self, node: int) -> str:
        return f"{self.sockets}/node-{node}-control.sock"

    def log_of(self, name: str) -> str:
        return f"{self.directory}/logs/{name}.log"

    def record_of(self, name: str) -> str:
        return f"{self.directory}/processes/{name}"

    def process(self, name: str) -> Process | None:
        """The recorded process of that name, dead or alive; None when it was stopped."""
        if self.has_units and (pid := units.pid_of(name, self.directory)):
            return Process.of(pid)
        with contextlib.suppress(OSError):
            with open(self.record_of(name), encoding="ascii", errors="replace") as file:
                if found := re.fullmatch(r"(\d+) (\d+)\s*", file.read()):
                    return Process(int(found[1]), int(found[2]))
        return None

    def state(self, name: str) -> str:
        """running, halted, dead (though it should run) or stopped (by command or never started)."""
        process = self.process(name)
        if not process:
            return "stopped"
        state = process.state()
        return "halted" if state in (HALTED, TRACED) else "running" if state else "dead"

    def runs(self, name: str) -> bool:
        return self.state(name) in ("running", "halted")

    def lies(self, node: int) -> bool:
        """Whether the node's dataplane is the one that lies."""
        process = self.process(f"node-{node}-dataplane")
        with contextlib.suppress(OSError):
            if process and process.state():
                with open(f"/proc/{process.pid}/cmdline", "rb") as file:
                    return file.read().split(b"\0")[0].endswith(programs.LIAR.encode())
        return False

    def launch(self, name: str, command: list[str]) -> None:
        """Starts a process in a session of its own. Its output is appended to its log."""
        with open(self.log_of(name), "ab") as log, self._folders() as held:
            self.log_sizes[name] = log.tell()
            if self.has_units:
                needs_pages = bool(self.card) and name.endswith("-dataplane")
                units.start(name, self.directory, self.sockets, command,
                            [RESERVE, "--pages", str(CARD_PAGES)] * needs_pages)
                pid = units.pid_of(name, self.directory)
            else:
                pid = subprocess.Popen(  # pylint: disable=consider-using-with
                    command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                    start_new_session=True, env=dict(os.environ, TMPDIR=f"{self.directory}/tmp"),
                    pass_fds=held + ([self.ports_lock] if self.ports_lock else [])).pid
        process, record = Process.of(pid), self.record_of(name)
        with open(f"{record}.new", "w", encoding="ascii") as file:
            file.write(f"{process.pid} {process.start}\n")
        os.replace(f"{record}.new", record)

    @contextlib.contextmanager
    def _folders(self) -> typing.Iterator[list[int]]:
        """The folders, locked for as long as any process has them open. A cleaner ignores the lock
        of the folder that its rule names, but skips files with the sticky bit."""
        for path in (self.marker, *map(self.config_of, self.nodes)):
            with contextlib.suppress(OSError):
                if not (mode := os.stat(path).st_mode) & stat.S_ISVTX:
                    os.chmod(path, mode | stat.S_ISVTX)
        os.makedirs(self.sockets, exist_ok=True)
        paths = {self.directory, self.sockets, *(f"{self.directory}/{name}" for name in FOLDERS)}
        opened = [os.open(path, os.O_RDONLY | os.O_DIRECTORY)
                  for path in filter(os.path.isdir, paths)]
        try:
            for folder in opened:
                with contextlib.suppress(BlockingIOError):  # a cleaner is there for a moment
                    fcntl.flock(folder, fcntl.LOCK_SH | fcntl.LOCK_NB)
            yield opened
        finally:
            for folder in opened:
                os.close(folder)

    def said(self, name: str) -> str:
        """The output of a process since this program launched it."""
        with open(self.log_of(name), "rb") as log:
            log.seek(self.log_sizes.get(name, 0))
            return log.read().decode(errors="replace")

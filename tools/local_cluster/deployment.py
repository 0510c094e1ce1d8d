"""A cluster that outlives the program which deployed it, and its folder.

The folder has the marker `deployment`, which is written first and removed last. A folder without a
marker is never removed. It also has node-N.json, consensus/node-N, logs/, tmp/ and processes/. The
last has one file for each process that should run, with its id and start time.

The sockets are in the runtime directory, where the CLI finds them, or in the folder when the user
chose it. Each process holds a shared lock of the folders: systemd-tmpfiles leaves them alone then,
however old their files are.

init and join make a deployment without a fabric, with one node of a cluster of several machines.
Only there does a `manager` restart a process that dies. Under systemd, root's node has its files
where the packages put them, and the folder keeps little more than the marker.
"""
from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import json
import os
import re
import stat
import subprocess
import sys
import typing

from local_cluster import addresses, node_files, places, programs, traces, units
from local_cluster.place import DEPLOY, PROGRAM
from local_cluster.process import HALTED, TRACED, Process, end_all
from local_cluster.text_file import read_text
from local_cluster.units import Units
from local_cluster.waiting import Failed, TimedOut, until

# The first lines of the marker. Reserved hugepages add further lines.
KEPT = ("cluster", "cluster_size", "build", "sockets", "with_control", "plain", "fabric",
        "byzantine", "made_directory", "made_sockets", "command", "manager", "stage")
FOLDERS = ("consensus", "processes", "logs", "tmp", "tls")
JOIN_KEY = "join.key"  # all that a failed join leaves: its token works again with this key only
NEW, ENROLLING, COMPLETE = "new", "enrolling", "complete"  # the stages of init and join
SUPERVISOR_SCRIPT = f"{os.path.dirname(os.path.abspath(__file__))}/supervisor.py"
RUNTIME_FILES = (".sock", "-control.sock", "-balance.sock", "-balance", "-services")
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
    command: str = PROGRAM  # control/state/restart_commands.cc reads it
    pages_before: str = ""
    pages_after: str = ""
    made_mount: bool = False
    # Of init and join.
    node: int = 0  # 0: not known yet
    stage: str = COMPLETE
    manager: str = ""  # see units.py; empty: nothing restarts its processes
    data: str = ""  # the directory of root's consensus log, if it is not the packaged one
    is_migrating: bool = False  # the copies that migrate makes may exist
    authority: str = ""  # the hash in the token that it has joined by
    waits_for: str = ""  # in JSON, the step that other voters have to take; see consent.py
    card: str = ""  # the PCI address of the node's card, or the name of its bond
    bound_card: bool = False  # by this program
    card_address: str = ""  # "ADDRESS/PREFIX dev INTERFACE", if the kernel had one there
    card_routes: str = ""  # of that interface, as routes.as_text() writes them
    # The marker does not have the fields below.
    discovers: bool = False  # the configurations name no peer
    backup: str = ""  # the file from which the logs are made
    patience: int = 20  # seconds for a process to get ready, or to end
    dry_run: bool = False
    is_installed: bool = False  # the units and the owner of root's files are up to date
    is_gateway_chosen: bool = False  # its address comes from root, and not from the node's user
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
            if sockets == places.SYSTEM and places.owner_of(sockets) not in users:
                continue  # the node's user could put a deployment of its own there
            path = f"{sockets}/deployment"
            if places.owner_of(path) in users and places.owner_of(f"{path}/deployment") in users:
                return cls(os.readlink(path) if os.path.islink(path) else path, sockets)
        lasting = places.node_directory(places.runtime_directory())
        if lasting and any(os.path.isfile(f"{lasting}/{one}") for one in ("deployment", JOIN_KEY)):
            return cls(lasting, places.runtime_directory())
        if "RINGROAD_RUNTIME_DIR" not in os.environ and places.owner_of(
                f"{places.SYSTEM_NODE}/deployment") == os.getuid():
            return cls(os.path.realpath(places.SYSTEM_NODE) if os.path.islink(places.SYSTEM_NODE)
                       else places.SYSTEM_NODE, places.SYSTEM)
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
            # A stored marker may lack the keys below.
            self.plain = flags[found.get("plain", "true")]
            self.fabric = found.get("fabric", "memif")
            self.byzantine = flags[found.get("byzantine", "false")]
            for key in ("pages_before", "pages_after", "authority", "card", "card_address", "data",
                        "card_routes", "waits_for"):
                setattr(self, key, found.get(key, ""))
            for key in ("made_mount", "bound_card", "is_migrating"):
                setattr(self, key, flags[found.get(key, "false")])
            earlier = units.OLD_UNITS if flags[found.get("has_units", "false")] else (
                units.SUPERVISOR if self.is_single else "")
            self.manager = found.get("manager", earlier)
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

    def unlock(self) -> None:
        if self.locked:
            self.locked.close()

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
        gateway = f"node-{self.node}-gateway"
        has_gateway = self.is_single and (self.gateway() or os.path.exists(self.record_of(gateway)))
        return [gateway] * bool(has_gateway) + [
            f"node-{node}-{kind}" for node in reversed(self.nodes)
            for kind in ("control", "dataplane")] + ["fabric"] * (not self.is_single)

    def gateway(self) -> node_files.Json:
        """The settings of the gateway of a machine's node. Empty while it is to have none."""
        with contextlib.suppress(Failed, ValueError, AttributeError, KeyError, TypeError):
            if self.node and self.stage == COMPLETE and self.manager != units.OLD_UNITS:
                settings = dict(json.loads(read_text(self.config_of(self.node)))["gateway"])
                return settings if settings["listen"] else {}
        return {}

    def has_foreign_gateway(self) -> bool:
        """Whether something that this program has not started listens at the gateway's address."""
        host, _, port = str(self.gateway().get("listen", "")).rpartition(":")
        return port.isdigit() and self.state(f"node-{self.node}-gateway") == "stopped" and (
            addresses.is_taken(host.strip("[]"), int(port)))

    @property
    def is_system(self) -> bool:
        return self.manager == units.SYSTEM

    @property
    def systemd(self) -> Units | None:
        has_units = self.manager not in ("", units.SUPERVISOR)
        return Units(self.manager, self.directory) if has_units else None

    @property
    def has_journal(self) -> bool:
        return self.manager in (units.SYSTEM, units.USER)

    @property
    def own_sockets(self) -> str:
        """Where its processes listen. `sockets` may have only links to there."""
        return places.SYSTEM if self.is_system else self.sockets

    @property
    def tls_folder(self) -> str:
        """Root's node gets its own when its id is known."""
        return (f"{places.SYSTEM_CONFIG}/tls/node-{self.node}" if self.is_system and self.node
                else f"{self.directory}/tls/node")

    @property
    def authority_folder(self) -> str:
        return f"{os.path.dirname(self.tls_folder)}/ca"

    @property
    def log_folder(self) -> str:
        """Of the consensus of a machine's node."""
        packaged = self.is_system and f"{places.SYSTEM_DATA}/node-{self.node}"
        return self.data or packaged or f"{self.directory}/consensus/node-{self.node}"

    @property
    def audit_file(self) -> str:
        folder = places.SYSTEM_DATA if self.is_system else f"{self.directory}/logs"
        return f"{folder}/node-{self.node}-audit.log"

    def links(self) -> dict[str, str]:
        """They lead programs from the runtime directory to the files of a machine's node."""
        links = {}
        if self.sockets not in (self.directory, places.SYSTEM, os.path.dirname(self.directory)):
            links[f"{self.sockets}/deployment"] = self.directory
        if self.is_system and self.directory != places.SYSTEM_NODE:
            links[places.SYSTEM_NODE] = self.directory
        if self.own_sockets != self.sockets:
            for name in (f"node-{self.node}{end}" for end in RUNTIME_FILES):
                links[f"{self.sockets}/{name}"] = f"{self.own_sockets}/{name}"
        return links

    def config_of(self, node: int) -> str:
        return node_files.path_of(places.SYSTEM_CONFIG if self.is_system else self.directory, node)

    def control_socket_of(self, node: int) -> str:
        return f"{self.own_sockets}/node-{node}-control.sock"

    def log_of(self, name: str) -> str:
        """A file, or the command that prints the journal."""
        if self.systemd and self.has_journal:
            return self.systemd.journal_of(name)
        return f"{self.directory}/logs/{name}.log"

    def record_of(self, name: str) -> str:
        return f"{self.directory}/processes/{name}"

    def process(self, name: str) -> Process | None:
        """The process of that name, dead or alive; None when it was stopped."""
        if self.systemd and (pid := self.systemd.pid_of(name)):
            return Process.of(pid)
        recorded = None
        with contextlib.suppress(OSError):
            with open(self.record_of(name), encoding="ascii", errors="replace") as file:
                found = re.fullmatch(r"(\d+) (\d+)\s*", file.read())
            # A full disk leaves the record of a machine's node empty.
            recorded = Process(*map(int, found.groups())) if found else (
                Process(0, 0) if self.is_single else None)
        if self.manager != units.SUPERVISOR or (recorded and recorded.state()):
            return recorded
        return next(iter(traces.find(self.directory, name.split("-")[2])), recorded)

    def stop_restarts(self, name: str) -> None:
        """systemd also ends the process."""
        if self.systemd:
            self.systemd.stop(name)
        elif self.manager:
            end_all(traces.find(self.directory, name.split("-")[2], is_of_supervisor=True))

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
        record = self.record_of(name)
        if not self.has_journal:
            with contextlib.suppress(OSError):
                self.log_sizes[name] = os.path.getsize(self.log_of(name))
        try:
            if self.systemd:
                if self.manager == units.USER:
                    self.systemd.write_for_user(name, command, self.sockets, self.links())
                self._write_record(record, Process(0, 0))  # it goes on trying after a failure
                self.systemd.start(name, waits=not name.endswith("-gateway"))
                pid = self.systemd.pid_of(name)
            else:
                pid = self._spawn(name, command)
        except OSError as error:
            raise Failed(f"{name} cannot be started: {error}",
                         f"free some space there (df {self.directory})") from None
        self._write_record(record, Process.of(pid))

    def _spawn(self, name: str, command: list[str]) -> int:
        if self.manager:
            self.stop_restarts(name)
            command = [sys.executable, "-ISB", SUPERVISOR_SCRIPT, self.log_of(name), *command]
        with open(self.log_of(name), "ab") as log, self._folders() as held:
            child = subprocess.Popen(  # pylint: disable=consider-using-with
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE if self.manager else log,
                stderr=log, start_new_session=True,
                env=dict(os.environ, TMPDIR=f"{self.directory}/tmp"),
                pass_fds=held + ([self.ports_lock] if self.ports_lock else []))
        if not child.stdout:
            return child.pid
        with child.stdout:
            child.stdout.read()
        return next((one.pid for one in traces.find(self.directory, name.split("-")[2])), 0)

    def _write_record(self, record: str, process: Process) -> None:
        """A machine's node is found without it. Any other process would be lost, so it is ended."""
        try:
            with open(f"{record}.new", "w", encoding="ascii") as file:
                file.write(f"{process.pid} {process.start}\n")
            os.replace(f"{record}.new", record)
        except OSError as error:
            if not self.is_single:
                end_all([process])
                raise Failed(f"{record}: {error.strerror}",
                             f"free some space there (df {self.directory})") from None
            with contextlib.suppress(OSError):
                os.replace(f"{record}.new", record)

    @contextlib.contextmanager
    def _folders(self) -> typing.Iterator[list[int]]:
        """The folders, locked for as long as any process has them open. A cleaner ignores the lock
        of the folder that its rule names, but skips files with the sticky bit."""
        for path in (self.marker, *map(self.config_of, self.nodes)):
            with contextlib.suppress(OSError):
                if not (mode := os.stat(path).st_mode) & stat.S_ISVTX:
                    os.chmod(path, mode | stat.S_ISVTX)
        os.makedirs(self.sockets, mode=0o700, exist_ok=True)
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
        if self.has_journal:
            return ""
        with open(self.log_of(name), "rb") as log:
            log.seek(self.log_sizes.get(name, 0))
            return log.read().decode(errors="replace")

"""Nodes on other machines, as a file lists them, and what is done there by ssh.

In a plain list, a line has where ssh finds a host, and may have the node's folder there. The nodes
are numbered in this order, and their configurations are written into FILE.d.

Otherwise a line has a node's number, its host, the node's configuration and, if it is not
/opt/ringroad, the folder that the node gets there:

    1  root@10.0.0.1             node-1.json
    2  ssh://root@10.0.0.2:2222  node-2.json  /srv/ringroad

The configuration's path counts from the file's folder. Words behind a # are ignored. Several nodes
may have one host, each with a folder of its own.
"""
import collections
import contextlib
import dataclasses
import functools
import hashlib
import io
import json
import os
import re
import shlex
import subprocess
import tarfile
import tempfile
import typing

from local_cluster.place import ON_HOST as SCRIPT
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed

DIRECTORY = "/opt/ringroad"
CONNECT_SECONDS = 10
IDLE_SECONDS = 20  # after which a shared connection closes itself, also if this program was killed
MISSING = Failed("ssh is missing", "sudo apt install openssh-client")


@dataclasses.dataclass(frozen=True)
class File:
    """To be put on a host."""
    content: bytes
    mode: int = 0o644

    @functools.cached_property
    def sha256(self) -> str:
        return hashlib.sha256(self.content).hexdigest()


@dataclasses.dataclass(frozen=True)
class Host:
    node: int
    destination: str
    config: str
    directory: str = DIRECTORY
    ssh_config: str = ""
    is_plain: bool = False  # its configuration is ours to write
    is_system: bool = False  # its node has the packaged user, files and units
    control_path: str = ""  # the socket of a shared connection; see connected()

    @property
    def name(self) -> str:
        return f"node {self.node} ({self.destination})"

    def _ssh_command(self, *more: str) -> list[str]:
        options = ["-oBatchMode=yes", f"-oConnectTimeout={CONNECT_SECONDS}"]
        if self.ssh_config:
            options += ["-F", self.ssh_config]
        if self.control_path:
            options += ["-oControlMaster=auto", f"-oControlPath={self.control_path}",
                        f"-oControlPersist={IDLE_SECONDS}",
                        f"-oServerAliveInterval={CONNECT_SECONDS}"]
        return ["ssh", *options, *more, "--", self.destination]

    def disconnect(self) -> None:
        if os.path.exists(self.control_path):
            subprocess.run(self._ssh_command("-O", "exit"), stdin=subprocess.DEVNULL,
                           capture_output=True, check=False)

    def _try_ssh(self, command: list[str], given: bytes,
                 seconds: float) -> subprocess.CompletedProcess[bytes]:
        try:
            return subprocess.run([*self._ssh_command(), shlex.join(command)],
                                  input=given, capture_output=True, timeout=seconds, check=False)
        except subprocess.TimeoutExpired:
            raise Failed(f"{self.name}: no answer within {seconds:g} s") from None
        except FileNotFoundError:
            raise MISSING from None

    def _ssh(self, command: list[str], given: bytes, seconds: float) -> str:
        """Runs the command there and returns what it prints. Fails with its last error."""
        done = self._try_ssh(command, given, seconds)
        if done.returncode == 0:
            return done.stdout.decode(errors="replace")
        said = done.stderr.decode(errors="replace").strip().splitlines()
        raise Failed(f"{self.name}: {said[-1] if said else f'exit code {done.returncode}'}")

    def ssh_settings(self) -> dict[str, str]:
        """From ssh's configuration; the host is not contacted."""
        command = ["ssh", "-G", *(["-F", self.ssh_config] if self.ssh_config else []), "--",
                   self.destination]
        try:
            done = subprocess.run(command, capture_output=True, text=True, check=False)
        except FileNotFoundError:
            raise MISSING from None
        return dict(line.split(" ", 1) for line in done.stdout.splitlines() if " " in line)

    def place(self) -> tuple[str, ...]:
        """Host, port and folder."""
        found = self.ssh_settings()
        return (found.get("hostname", self.destination), found.get("port", ""),
                os.path.normpath(self.directory))

    def run(self, command: str, *arguments: str, seconds: float = 60) -> str:
        """Runs a command of on_host.sh."""
        with open(SCRIPT, "rb") as script:
            return self._ssh(["sh", "-s", "--", command, self.directory, str(self.node),
                              *arguments], script.read(), seconds)

    def look(self, command: str, *arguments: str) -> dict[str, list[str]]:
        """The lines that such a command prints, by their first words."""
        facts = collections.defaultdict(list)
        for line in self.run(command, *arguments, seconds=600).splitlines():
            key, _, value = line.partition(" ")
            facts[key].append(value)
        return facts

    def ask(self, *words: str) -> tuple[int, dict[str, typing.Any]]:
        """Runs the CLI there. Returns its exit code, and its JSON; empty without an answer."""
        cli = f"{self.directory}/programs/tools/ringroad/ringroad"
        try:
            done = self._try_ssh([cli, *words, "-j"], b"", 30)
            return done.returncode, json.loads(done.stdout)
        except Failed:
            return 1, {}
        except ValueError:
            return done.returncode, {}

    def command(self, *words: str) -> None:
        """Runs the CLI there, for as long as a member may take to fetch its streams."""
        done = self._try_ssh([f"{self.directory}/programs/tools/ringroad/ringroad", *words], b"",
                             3600)
        if done.returncode != 0:
            raise Failed(f"{self.name}: {' '.join(done.stderr.decode(errors='replace').split())}")

    def put(self, files: dict[str, File]) -> None:
        """Copies all files, by their paths in the host's folder, before it replaces any. Fails when
        the folder is another node's."""
        self.run("claim", *["system"] * self.is_system)
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w") as archive:
            for path, file in files.items():
                entry = tarfile.TarInfo(path)
                entry.size, entry.mode = len(file.content), file.mode
                archive.addfile(entry, io.BytesIO(file.content))
        draft = shlex.quote(f"{self.directory}/new")
        self._ssh(["sh", "-c", f"rm -rf {draft} && mkdir -p {draft} && tar -xf - -C {draft}"],
                  packed.getvalue(), 600)
        self.run("place")


@contextlib.contextmanager
def connected(hosts: list[Host]) -> typing.Iterator[list[Host]]:
    """The same hosts, each with one connection for all its commands. A deployment sends dozens of
    them, and a login costs several round trips and a key exchange. A user's own shared connection
    is left alone: its login may have needed a password."""
    with tempfile.TemporaryDirectory(prefix="ringroad-ssh-") as folder:
        # A socket's path has at most 107 bytes, and ssh expands some characters in it.
        if re.fullmatch(r"[A-Za-z0-9/._+-]{1,80}", folder):
            hosts = [host if "controlpath" in host.ssh_settings()
                     else dataclasses.replace(host, control_path=f"{folder}/{host.node}")
                     for host in hosts]
        try:
            yield hosts
        finally:
            for host in hosts:
                host.disconnect()


def read_hosts(path: str, ssh_config: str = "") -> list[Host]:
    """Fails with the number of the first line that is wrong."""
    hosts: list[Host] = []
    for number, line in enumerate(read_text(path).splitlines(), 1):
        words = line.partition("#")[0].split()
        if words and not words[0].isdigit():
            node = len(hosts) + 1
            words[:1] = [str(node), words[0], f"{os.path.basename(path)}.d/node-{node}.json"]
            hosts.append(dataclasses.replace(
                _read_host(f"{path}:{number}", words, path, ssh_config), is_plain=True))
        elif words:
            hosts.append(_read_host(f"{path}:{number}", words, path, ssh_config))
    nodes = [host.node for host in hosts]
    if not hosts or len(set(nodes)) < len(nodes):
        raise Failed(f"{path}: expected a line for each node, with a number of its own", code=2)
    if len({host.is_plain for host in hosts}) > 1:
        raise Failed(f"{path}: some lines have a node's number, and others have none", code=2)
    nodes_at: dict[tuple[str, ...], int] = {}
    for host in hosts:
        place = host.place()
        other = nodes_at.setdefault(place, host.node)
        if other != host.node:
            raise Failed(f"{path}: nodes {other} and {host.node} get one directory, {place[-1]} on "
                         f"{host.destination}", "name another at the end of a line: "
                         f"{place[-1]}-{host.node}", code=2)
    return hosts


def _read_host(where: str, words: list[str], path: str, ssh_config: str) -> Host:
    def wrong(text: str) -> Failed:
        return Failed(f"{where}: {text}",
                      "a line is: HOST [DIRECTORY]    or: NODE HOST CONFIGURATION [DIRECTORY]",
                      code=2)

    if not 3 <= len(words) <= 4:
        raise wrong(f"too {'few' if len(words) < 3 else 'many'} words")
    if not re.fullmatch(r"[1-9][0-9]?", words[0]) or int(words[0]) > 64:
        raise wrong(f'"{words[0]}" is not a node\'s number from 1 to 64')
    if not re.fullmatch(r"[A-Za-z0-9\[][][A-Za-z0-9_.:/@%-]*", words[1]):
        raise wrong(f'"{words[1]}" is no destination of ssh')
    directory = words[3] if len(words) == 4 else DIRECTORY
    # The sockets below it have at most 107 bytes.
    if not re.fullmatch(r"/[A-Za-z0-9/._+-]{1,75}", directory):
        raise wrong(f'"{directory}" is no absolute path of up to 76 letters, digits and /._+-')
    config = os.path.join(os.path.dirname(path), words[2])
    return Host(int(words[0]), words[1], config, directory, ssh_config)

"""The hosts file of deploy --hosts, and commands on a host by ssh.

A line is `HOST [DIRECTORY]`, or `ID HOST CONFIGURATION [DIRECTORY]`. Lines without ids are numbered
in their order, and have their configurations in FILE.d.
"""
import dataclasses
import os
import re
import shlex
import shutil
import subprocess
import sys
import typing

from local_cluster.console import say
from local_cluster.node_files import Json
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed, check_signals

DIRECTORY = "/opt/ringroad"
CONNECT_SECONDS = 10


@dataclasses.dataclass
class Host:
    number: int  # of its line. It is the node's id, unless a replacement has got another
    destination: str
    config: str
    directory: str
    ssh: list[str]
    is_plain: bool  # its line has no id
    address: str = ""  # the one that ssh has reached
    facts: Json = dataclasses.field(default_factory=dict)  # from host_node.py

    @property
    def name(self) -> str:
        return f"node {self.facts.get('node') or self.number} ({self.destination})"

    def run(self, *command: object, given: bytes = b"") -> str:
        """Returns the command's output, and shows its standard error as it comes.

        The command has no terminal, so it gets no signal if the connection ends.
        """
        with _memory_file(given) as source, _memory_file(b"") as output, subprocess.Popen(
                [*self.ssh, "--", self.destination, shlex.join(map(str, command))],
                stdin=source, stdout=output, stderr=subprocess.PIPE) as child:
            for line in child.stderr or ():
                say(f"{self.name}: {line.decode(errors='replace').rstrip()}", sys.stderr)
            child.wait()
            check_signals()
            if child.returncode != 0:
                raise Failed(f"{self.name}: " + ("ssh has failed" if child.returncode == 255 else
                                                 f"failed with exit code {child.returncode}"))
            output.seek(0)
            return output.read().decode(errors="replace")

    def place(self) -> tuple[str, ...]:
        """Its name, port and directory by ssh's configuration. The host is not contacted."""
        done = subprocess.run([*self.ssh, "-G", "--", self.destination], capture_output=True,
                              text=True, check=False)
        found = dict(re.findall(r"^(hostname|port) (.*)", done.stdout, re.M))
        return found.get("hostname", self.destination), found.get("port", ""), self.directory


def _memory_file(content: bytes) -> typing.BinaryIO:
    """Tokens and keys pass through it, so it is on no disk."""
    file = open(os.memfd_create("ssh"), "w+b")  # pylint: disable=consider-using-with
    file.write(content)
    file.seek(0)
    return file


def read_hosts(path: str, ssh_config: str) -> list[Host]:
    ssh = ["ssh", "-T", "-oBatchMode=yes", f"-oConnectTimeout={CONNECT_SECONDS}",
           f"-oServerAliveInterval={CONNECT_SECONDS}", *["-F", ssh_config] * bool(ssh_config)]
    hosts: list[Host] = []
    for line_number, line in enumerate(read_text(path).splitlines(), 1):
        if words := line.partition("#")[0].split():
            hosts.append(_read_host(words, path, line_number, len(hosts) + 1, ssh))
    if not hosts or len({host.number for host in hosts}) < len(hosts):
        raise Failed(f"{path}: expected a line for each node, with a number of its own", code=2)
    if len({host.is_plain for host in hosts}) > 1:
        raise Failed(f"{path}: some lines have a node's number, and others have none", code=2)
    if not shutil.which("ssh"):
        raise Failed("ssh is missing", "sudo apt install openssh-client")
    numbers: dict[tuple[str, ...], int] = {}
    for host in hosts:
        if (other := numbers.setdefault(host.place(), host.number)) != host.number:
            raise Failed(f"{path}: nodes {other} and {host.number} get one directory, "
                         f"{host.directory} on {host.destination}", "name another at the end of a "
                         f"line: {host.directory}-{host.number}", code=2)
    return hosts


def _read_host(words: list[str], path: str, line_number: int, number: int, ssh: list[str]) -> Host:
    def wrong(text: str) -> Failed:
        return Failed(f"{path}:{line_number}: {text}",
                      "a line is: HOST [DIRECTORY]    or: NODE HOST CONFIGURATION [DIRECTORY]",
                      code=2)

    if is_plain := not words[0].isdigit():
        words[:1] = [str(number), words[0], f"{os.path.basename(path)}.d/node-{number}.json"]
    if not 3 <= len(words) <= 4:
        raise wrong(f"too {'few' if len(words) < 3 else 'many'} words")
    node, destination, config, directory = (*words, DIRECTORY)[:4]
    if not re.fullmatch(r"[1-9][0-9]?", node) or int(node) > 64:
        raise wrong(f'"{node}" is not a node\'s number from 1 to 64')
    if not re.fullmatch(r"[A-Za-z0-9\[][][A-Za-z0-9_.:/@%-]*", destination):
        raise wrong(f'"{destination}" is no destination of ssh')
    if not re.fullmatch(r"/[A-Za-z0-9/._+-]{1,70}", directory):  # a socket's path has 107 bytes
        raise wrong(f'"{directory}" is no absolute path of up to 71 letters, digits and /._+-')
    return Host(int(node), destination, os.path.join(os.path.dirname(path), config),
                os.path.normpath(directory), ssh, is_plain)

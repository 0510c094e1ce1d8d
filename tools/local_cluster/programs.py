"""The built programs of a cluster, and their command lines."""
from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import sys
import typing

from local_cluster.place import IS_INSTALLED
from local_cluster.waiting import Failed, holds_signals

FABRIC, VHOST_FABRIC, DATAPLANE, CONTROL, LOG_TOOL, CLI, GENERATOR = (
    os.path.basename(path) if IS_INSTALLED else path for path in (
        "tools/ringroad-fabric/ringroad-fabric",
        "tools/ringroad-vhost-fabric/ringroad-vhost-fabric", "dataplane/ringroad-dataplane",
        "control/ringroad-control", "tools/ringroad-log/ringroad-log", "tools/ringroad/ringroad",
        "tools/ringroad-gen/ringroad-gen"))
GATEWAY = "ringroad-gateway" if IS_INSTALLED else "tools/ringroad-gateway/ringroad-gateway"
OF_NODE = {"dataplane": DATAPLANE, "control": CONTROL, "gateway": GATEWAY}
LIAR = "tools/ringroad-liar/ringroad-liar"  # a dataplane that lies; never installed
CARDS_MAX = 32  # ports of VHOST_FABRIC


class CliFailed(Failed):
    """With the CLI's own words. `data` is that of the error, if the command prints it as JSON."""
    USAGE, NOT_FOUND, UNREACHABLE, UNHEALTHY, TIMED_OUT, DENIED = 2, 3, 4, 5, 6, 7

    def __init__(self, done: subprocess.CompletedProcess[str]) -> None:
        said = " ".join(done.stderr.split()).removeprefix("ringroad: ")
        text, _, mend = said.partition("fix: ")
        super().__init__(text.rstrip("; ") or f"exit code {done.returncode}", mend)
        self.cli_code = done.returncode
        self.data: dict[str, typing.Any] = {}
        with contextlib.suppress(ValueError, KeyError, TypeError):
            self.data = dict(json.loads(done.stdout)["error"])
        self.reason = self.data.get("reason", "")


def nats_server() -> str | None:
    """Its path. The one of Debian 13 that `tools/setup --tests` has unpacked comes first."""
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return shutil.which("nats-server",
                        path=f"{cache}/ringroad/nats-server:{os.environ['PATH']}:/usr/sbin")


def search_path() -> str:
    """PATH, with this interpreter as python3. A version manager's stand-in takes half a second to
    find it."""
    path = os.environ["PATH"]
    return path if shutil.which("python3") == sys.executable else (
        f"{os.path.dirname(sys.executable)}:{path}")


def check(build: str, with_control: bool, plain: bool, fabric_kind: str, *more: str) -> None:
    """Fails when a program is not built. The mend is the command that builds it."""
    switch = {"memif": [FABRIC], "vhost": [VHOST_FABRIC]}.get(fabric_kind, [])
    wanted = [*switch, DATAPLANE, LOG_TOOL] + [CONTROL] * with_control + [CLI] * (not plain)
    missing = [name for name in (*wanted, *more) if not os.access(f"{build}/{name}", os.X_OK)]
    if not missing:
        return
    names = " ".join(missing)
    setup = "" if os.path.isfile(f"{build}/build.ninja") else f"meson setup {build} && "
    alone = "    or --without-control, for nodes without CLI and metrics"
    raise Failed(f"{build}: not built there: {names}",
                 f"{setup}ninja -C {build} {names}{alone if missing == [CONTROL] else ''}")


def run(command: list[str], failure: str, mend: str) -> subprocess.CompletedProcess[str]:
    """Runs a program to its end. What it printed is the reason when it fails."""
    done = subprocess.run(command, text=True, stdin=subprocess.DEVNULL, capture_output=True,
                          check=False, start_new_session=holds_signals())
    if done.returncode != 0:
        raise Failed(f"{(done.stdout + done.stderr).strip()}\n{failure}", mend)
    return done


def cli(build: str, *words: str, given: str = "") -> dict[str, typing.Any]:
    """The JSON of a command of the CLI, with `given` as its input."""
    done = subprocess.run([f"{build}/{CLI}", *words, "-j"], input=given, text=True,
                          capture_output=True, check=False, start_new_session=holds_signals())
    if done.returncode not in (0, CliFailed.UNHEALTHY):
        raise CliFailed(done)
    return dict(json.loads(done.stdout))


def fabric(build: str, ports: int, sockets: str, *options: str) -> list[str]:
    return [f"{build}/{FABRIC}", "run", "--ports", str(ports), "--socket", f"{sockets}/fabric.sock",
            "--control", f"{sockets}/fabric-control.sock", *options]


def vhost_fabric(build: str, ports: int, sockets: str) -> list[str]:
    """Port N listens at port-N.sock."""
    return [f"{build}/{VHOST_FABRIC}", "--ports", str(ports), "--socket-dir", sockets,
            "--control", f"{sockets}/fabric-control.sock"]


def node(build: str, program: str, config: str) -> list[str]:
    """`program` is DATAPLANE, LIAR, CONTROL or GATEWAY."""
    return [f"{build}/{program}", "--config", config]


def make_certificates(build: str, folder: str, nodes: int, cluster: str) -> list[str]:
    """Makes an authority, and a folder node-N for each node."""
    return [f"{build}/{CLI}", "cert", "create", "--cluster", cluster, "--nodes", f"1-{nodes}",
            folder]


def format_log(build: str, folder: str, node_id: int, members: typing.Iterable[int],
               *options: str, verb: str = "format") -> list[str]:
    """Makes the log of a node. First members need the same `members`; a node that joins, none."""
    listed = ",".join(map(str, members))
    return [f"{build}/{LOG_TOOL}", verb, "--node", str(node_id),
            *(["--members", listed] if listed else ["--join"]), *options, folder]


def found(build: str, keys: str, members: typing.Iterable[int], *options: str) -> list[str]:
    """Prints the founding of a Byzantine cluster. `keys` is the folder of make_certificates."""
    return [f"{build}/{LOG_TOOL}", "found", *options,
            *(f"{member}={keys}/node-{member}/node.pem" for member in members)]


def format_byzantine_log(build: str, folder: str, node_id: int, keys: str,
                         founding: str) -> list[str]:
    return [f"{build}/{LOG_TOOL}", "format", "--mode", "byzantine", "--node", str(node_id),
            "--founding", founding, "--key", f"{keys}/node-{node_id}/node.key", folder]

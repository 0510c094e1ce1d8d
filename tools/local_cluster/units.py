"""The systemd units of an installed node. All are made from the templates of the packages.

Root's node uses the packaged units as they are if its programs are the packaged ones. Otherwise it
gets copies that name its programs. A user's units have no sandbox, which would need privileges.

The user of root's node can write its configuration. So nothing in that file may give the user a
further file, or a line of its own in a unit.
"""
from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import pwd
import re
import shlex
import stat
import subprocess
import typing

from local_cluster import places
from local_cluster.console import warn
from local_cluster.node_files import Json
from local_cluster.place import DEPLOY, ON_HOST
from local_cluster.waiting import Failed, holds_signals

# What restarts a node's processes. OLD_UNITS run as root, until migration.py replaces them.
SYSTEM, USER, SUPERVISOR, OLD_UNITS = "system", "user", "supervisor", "old-units"
KINDS = ("dataplane", "control", "gateway")
TEMPLATES = pathlib.Path(ON_HOST).parents[1] / "packaging/systemd"
SYSTEM_UNITS = "etc/systemd/system"
PACKAGED_UNITS = ("/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system")
# As ProtectHome=yes, but the node's user can reach what is bound below these directories.
HIDDEN_HOMES = ["ProtectHome=no", "TemporaryFileSystem=/root:ro,mode=0755 /home:ro,mode=0755",
                "InaccessiblePaths=-/run/user"]
# The same as in tools/manual/hardware.md. DPDK needs physical addresses and I/O ports there.
WITHOUT_IOMMU = """[Service]
CapabilityBoundingSet=CAP_SYS_ADMIN CAP_SYS_RAWIO CAP_IPC_LOCK CAP_DAC_OVERRIDE
AmbientCapabilities=CAP_SYS_ADMIN CAP_SYS_RAWIO CAP_IPC_LOCK CAP_DAC_OVERRIDE
DeviceAllow=char-uio rw
ProtectKernelTunables=no
SystemCallFilter=@raw-io
"""
LOW_PORTS = ["CapabilityBoundingSet=CAP_NET_BIND_SERVICE",
             "AmbientCapabilities=CAP_NET_BIND_SERVICE"]
USER_KEYS = ("Description", "StartLimitIntervalSec", "Type", "Restart", "RestartSec",
             "RestartPreventExitStatus", "TimeoutStartSec", "TimeoutStopSec", "WatchdogSec",
             "RestartKillSignal", "ExecStop")


def runs_systemd() -> bool:
    return os.path.isdir("/run/systemd/system")


def is_root_under_systemd() -> bool:
    return os.geteuid() == 0 and runs_systemd()


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    """su and cron do not say where the user's systemd is."""
    environment = {"XDG_RUNTIME_DIR": f"/run/user/{os.getuid()}", **os.environ}
    try:
        return subprocess.run(command, capture_output=True, text=True, check=False,
                              stdin=subprocess.DEVNULL, env=environment,
                              start_new_session=holds_signals())
    except FileNotFoundError:
        return subprocess.CompletedProcess(command, 127, "", f"{command[0]} is missing")


def try_user_units() -> bool:
    """Turns lingering on, if the system lets the user."""
    return bool(places.home()) and _run("sh", ON_HOST, "linger", "", "").returncode == 0


# ---- the files ----

def _template(kind: str) -> str:
    return (TEMPLATES / f"ringroad-{kind}@.service.in").read_text()


def _one_line(text: str) -> str:
    if not text.isprintable():
        raise Failed(f"{text!r}: a node's paths may have only printable characters")
    return text


def _quoted(word: str) -> str:
    escaped = _one_line(word).replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
    return f'"{escaped}"'


def bind_read_only(path: str) -> str:
    return f"BindReadOnlyPaths={_quoted(path)}"


def _is_packaged(kind: str, program: str) -> bool:
    for folder in PACKAGED_UNITS:
        with contextlib.suppress(OSError):
            text = pathlib.Path(folder, f"ringroad-{kind}@.service").read_text()
            return f"\nExecStart={program} " in text
    return False


def _audit_file(config: Json) -> str:
    return str(config.get("control", {}).get("audit", {}).get("file", ""))


def _absolute(*paths: str) -> list[str]:
    """Those that are, each once and without dots."""
    return list(dict.fromkeys(os.path.normpath("/" + _one_line(path).lstrip("/"))
                              for path in paths if os.path.isabs(path)))


def own_paths(config: Json) -> list[str]:
    """What the configuration names for the node alone. It has to belong to the node's user."""
    tls, gateway = config.get("security", {}).get("tls", {}), config.get("gateway", {})
    return _absolute(
        config.get("consensus", {}).get("directory", ""), tls.get("directory", ""),
        tls.get("issuer", ""), gateway.get("tls", {}).get("directory", ""),
        gateway.get("tokens_file", ""), _audit_file(config))


def outside(config: Json) -> list[str]:
    """The paths that the packaged sandbox would hide, or make read-only."""
    sockets = [os.path.dirname(config.get(key, {}).get("socket", ""))
               for key in ("host", "control")]
    paths = [os.path.dirname(path) if path in _absolute(_audit_file(config)) else path
             for path in own_paths(config)]
    return [path for path in _absolute(*paths, *sockets) if not places.is_of_system_user(path)]


def low_port_lines(node: int, config: Json, is_chosen: bool) -> list[str]:
    """The gateway may bind a port below 1024 only if root has chosen one, now or earlier."""
    listen = config.get("gateway", {}).get("listen", "")
    port = listen.rpartition(":")[2]
    if not (port.isdecimal() and 0 < int(port) < 1024):
        return []
    drop_in = pathlib.Path(f"/{SYSTEM_UNITS}/ringroad-gateway@{node}.service.d/deploy.conf")
    if is_chosen or (drop_in.exists() and LOW_PORTS[0] in drop_in.read_text().splitlines()):
        return LOW_PORTS
    warn(f"the gateway may not bind port {port}, which only the configuration names",
         f"sudo {DEPLOY} restart --gateway-listen {shlex.quote(_one_line(listen))}")
    return []


def granted(path: str) -> str:
    """The part of that path which root has given to the node's user. Empty if there is none."""
    with contextlib.suppress(KeyError, OSError):
        user = pwd.getpwnam(places.SYSTEM_USER).pw_uid
        for part in (*reversed(pathlib.Path(path).parents), pathlib.Path(path)):
            facts = part.lstat()
            if facts.st_uid == user:
                return str(part)
            if facts.st_mode & stat.S_IWOTH:  # anybody can make files there. Links have it too
                break
    return ""


def check_directory(path: str) -> None:
    """Root takes units and programs from the directory of its node."""
    if places.is_of_system_user(os.path.normpath(path)):
        raise Failed(f"{path}: the user {places.SYSTEM_USER} can write there, and root has to "
                     "trust the files in a node's directory", "choose another directory", code=2)


def warn_of_foreign(said: str) -> None:
    """`said` is the output of `on_host.sh install`."""
    for path in re.findall(r"^foreign (.*)", said, re.M):
        warn(f"{path}: is outside the node's directories, so its owner is not changed",
             f"put a copy below {places.SYSTEM_CONFIG} or {places.SYSTEM_DATA}, and name that in "
             f"the configuration. Or, if only this node needs it: sudo chown -R "
             f"{places.SYSTEM_USER}: {shlex.quote(path)}")


def system_files(node: int, config: Json, programs: dict[str, str], tree: str, *, data: str,
                 writable: typing.Sequence[str], more: dict[str, list[str]]) -> dict[str, str]:
    """The texts that `on_host.sh install` takes, by their paths below DIRECTORY/system.

    `programs` has the path of each kind, and `tree` is the directory with them and their libraries.
    `data` is the consensus directory that root has chosen, and `writable` is opened in the sandbox.
    `more` has further lines for the service of each kind.
    """
    files = {f"shared/{target}": (TEMPLATES / name).read_text() for name, target in (
        ("ringroad.target", f"{SYSTEM_UNITS}/ringroad.target"),
        ("ringroad.sysusers.conf", "etc/sysusers.d/ringroad.conf"),
        ("ringroad.tmpfiles.conf", "etc/tmpfiles.d/ringroad.conf"),
        ("ringroad.udev.rules", "etc/udev/rules.d/70-ringroad.rules"))}
    files["paths"] = "".join(f"{path}\n" for path in own_paths(config))
    files["data"] = "".join(f"{path}\n" for path in _absolute(data)
                            if not places.is_of_system_user(path))
    for kind, program in programs.items():
        unit = f"{SYSTEM_UNITS}/ringroad-{kind}@{node}.service"
        lines = [f"BindPaths={_quoted('-' + path)}" for path in _absolute(*writable)
                 if not places.is_of_system_user(path)]
        if not _is_packaged(kind, program):
            files[f"own/{unit}"] = _template(kind).replace(f"@bindir@/ringroad-{kind}",
                                                           _quoted(program))
            lines.append(bind_read_only(tree))
        lines += more.get(kind, [])
        lines += HIDDEN_HOMES * any(line.startswith("Bind") for line in lines)
        if lines:
            files[f"own/{unit}.d/deploy.conf"] = "\n".join(["[Service]", *lines, ""])
        if kind == "dataplane" and any(one.get("kind") == "nic" for one in config.get("ports", [])):
            files[f"no-iommu/{unit}.d/deploy-no-iommu.conf"] = WITHOUT_IOMMU
    return files


def _user_unit(kind: str, command: list[str], directory: str, sockets: str,
               links: dict[str, str], machine: str) -> str:
    """A reboot may remove the directory `sockets`, and the links in it."""
    kept = [line for line in _template(kind).splitlines()
            if line.startswith(("[Unit]", "[Service]")) or line.split("=")[0] in USER_KEYS]
    # Machines may share a home. The lock keeps cleaners of /var/tmp away from the sockets.
    kept.insert(1, f"ConditionHost={machine}" if machine else "")
    locked = ["flock", "--shared", "--no-fork", sockets, *command]
    return "\n".join([
        f"# Of the node in {directory}", *kept,
        f"Environment={_quoted(f'RINGROAD_RUNTIME_DIR={sockets}')}",
        f"ExecStartPre=mkdir -p -m 700 {_quoted(sockets)}",
        *(f"ExecStartPre=-ln -sfT {_quoted(to)} {_quoted(path)}" for path, to in links.items()),
        f"ExecStart={' '.join(map(_quoted, locked))}", "[Install]", "WantedBy=default.target", ""])


@dataclasses.dataclass(frozen=True)
class Units:
    """Those of the node in `directory`. Methods take a process's name, like node-1-control."""
    manager: str
    directory: str

    def unit_of(self, name: str) -> str:
        _, node, kind = name.split("-")
        return f"ringroad-{name}" if self.manager == OLD_UNITS else f"ringroad-{kind}@{node}"

    def _file_of(self, name: str) -> pathlib.Path:
        folder = (f"{places.home()}/.config/systemd/user" if self.manager == USER
                  else f"/{SYSTEM_UNITS}")
        return pathlib.Path(folder, f"{self.unit_of(name)}.service")

    def _systemctl(self, *words: str) -> subprocess.CompletedProcess[str]:
        return _run("systemctl", *["--user"] * (self.manager == USER), *words)

    def is_of_another(self, name: str) -> bool:
        if self.manager == SYSTEM:
            return False
        with contextlib.suppress(FileNotFoundError):
            return not re.search(rf"(in |append:){re.escape(self.directory)}(\n|/logs/)",
                                 self._file_of(name).read_text())
        return False

    def has_own(self, name: str) -> bool:
        return self._file_of(name).exists() and not self.is_of_another(name)

    def journal_of(self, name: str) -> str:
        """The command that prints its log."""
        return f"journalctl {'--user ' * (self.manager == USER)}-u {self.unit_of(name)}"

    def write_for_user(self, name: str, command: list[str], sockets: str,
                       links: dict[str, str]) -> None:
        path = self._file_of(name)
        text = _user_unit(name.split("-")[2], command, self.directory, sockets, links,
                          places.machine_id())
        if not path.exists() or path.read_text() != text:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            self._systemctl("daemon-reload")

    def start(self, name: str, waits: bool) -> None:
        """Also enables the unit. If it `waits`, it returns when the process is ready."""
        if self.manager == OLD_UNITS and not self._file_of(name).exists():
            raise Failed(f"{name}: has no unit, since the node is not migrated",
                         f"sudo ringroad-deploy migrate --directory {self.directory}")
        done = self._systemctl("enable", "--now", *["--no-block"] * (not waits), self.unit_of(name))
        if done.returncode != 0:
            raise Failed(f"{name} does not start: {done.stderr.strip().splitlines()[-1]}",
                         log=(f"{self.directory}/logs/{name}.log" if self.manager == OLD_UNITS
                              else self.journal_of(name)))

    def _show(self, name: str, key: str) -> str:
        return self._systemctl("show", f"--property={key}", "--value",
                               self.unit_of(name)).stdout.strip()

    def pid_of(self, name: str) -> int:
        """0 if it does not run."""
        return 0 if self.is_of_another(name) else int(self._show(name, "MainPID") or 0)

    def is_ready(self, name: str) -> bool:
        return self._show(name, "ActiveState") == "active"

    def stop(self, name: str) -> None:
        if not self.is_of_another(name):
            self._systemctl("stop", self.unit_of(name))

    def remove(self, names: list[str]) -> None:
        own = [name for name in names if not self.is_of_another(name)]
        for name in own:
            self._systemctl("disable", "--now", self.unit_of(name))
            path = self._file_of(name)
            path.unlink(missing_ok=True)
            for drop_in in pathlib.Path(f"{path}.d").glob("deploy*.conf"):
                drop_in.unlink()
            with contextlib.suppress(OSError):  # further drop-ins are the operator's
                os.rmdir(f"{path}.d")
        self._systemctl("daemon-reload")
        self._systemctl("reset-failed", *map(self.unit_of, own))

"""The systemd units of a node that root has made by init or join. on_host.sh writes them."""
import contextlib
import os
import shlex
import subprocess

from local_cluster import programs
from local_cluster.place import ON_HOST
from local_cluster.waiting import Failed


def are_available() -> bool:
    return os.geteuid() == 0 and os.path.isdir("/run/systemd/system")


def _unit_of(name: str) -> str:
    return f"ringroad-{name}.service"


def _path_of(name: str) -> str:
    return f"/etc/systemd/system/{_unit_of(name)}"


def _systemctl(*words: str) -> str:
    return subprocess.run(["systemctl", *words], capture_output=True, text=True,
                          check=False).stdout.strip()


def _is_of(name: str, directory: str) -> bool:
    with contextlib.suppress(FileNotFoundError), open(_path_of(name), encoding="utf-8") as file:
        return f"append:{directory}/logs/" in file.read()
    return False


def start(name: str, directory: str, sockets: str, command: list[str], before: list[str]) -> None:
    """Also enables the unit. `before` runs ahead of each start, and may fail."""
    if os.path.exists(_path_of(name)) and not _is_of(name, directory):
        raise Failed(f"{_path_of(name)}: belongs to another node on this machine")
    _, node, kind = name.split("-")
    programs.run(["sh", ON_HOST, "unit", directory, node, kind, shlex.join(command), sockets,
                  shlex.join(before)], f"{_path_of(name)}: cannot be written", "")
    _systemctl("enable", "--now", _unit_of(name))  # the caller shows the log of a failure


def pid_of(name: str, directory: str) -> int:
    """0 if it does not run."""
    if not _is_of(name, directory):
        return 0
    return int(_systemctl("show", "--property=MainPID", "--value", _unit_of(name)) or 0)


def stop(name: str, directory: str) -> None:
    if _is_of(name, directory):
        _systemctl("stop", _unit_of(name))


def remove(name: str, directory: str) -> None:
    if _is_of(name, directory):
        _systemctl("disable", "--now", _unit_of(name))
        os.unlink(_path_of(name))
        _systemctl("daemon-reload")
        _systemctl("reset-failed", _unit_of(name))

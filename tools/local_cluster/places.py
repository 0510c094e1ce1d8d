"""Where the deployments and sockets of a user are, also those that earlier releases made.

The programs follow the same rule, in dataplane/host/socket_path.{h,cc}. It takes nothing from the
session, so cron, su and sudo lead to the same folders.
"""
from __future__ import annotations

import contextlib
import glob
import hashlib
import os
import pathlib
import pwd
import typing

SYSTEM = "/run/ringroad"  # nodes that systemd starts have it
SYSTEM_NODE = "/var/lib/ringroad-deploy"  # has the marker of root's init or join under systemd
SYSTEM_CONFIG, SYSTEM_DATA = "/etc/ringroad", "/var/lib/ringroad"  # as in the packages
SYSTEM_USER = "ringroad"


def is_of_system_user(path: str) -> bool:
    """Whether that normalized path is in a directory that the user of root's node can write."""
    return f"{path}/".startswith((f"{SYSTEM_CONFIG}/", f"{SYSTEM_DATA}/", f"{SYSTEM}/"))


def user_directory(user: int) -> str:
    """Outlives logout and the machine's restart. No other machine shares it, as a home may be."""
    lasts = os.access("/var/tmp", os.W_OK | os.X_OK)
    return f"{'/var/tmp' if lasts else '/tmp'}/ringroad-{user}"


def _from_environment(name: str) -> str:
    """An absolute path; others are taken as not set."""
    value = os.environ.get(name, "")
    return value if value.startswith("/") else ""


def runtime_directory() -> str:
    """Where a new deployment has its sockets, and its own folder."""
    return _from_environment("RINGROAD_RUNTIME_DIR") or user_directory(os.getuid())


def home() -> str:
    """Empty if the user has none that it may write to."""
    path = _from_environment("HOME")
    with contextlib.suppress(KeyError):
        path = pwd.getpwuid(os.getuid()).pw_dir
    return path if path and os.access(path, os.W_OK | os.X_OK) else ""


def machine_id() -> str:
    with contextlib.suppress(OSError, ValueError):
        return f"{int(pathlib.Path('/etc/machine-id').read_text(), 16):032x}"
    return ""


def node_directory(sockets: str) -> str:
    """Where a user's node keeps its data and keys. Empty without a home.

    Machines may share a home, and each runtime directory may have a node.
    """
    digest = hashlib.sha256(os.fsencode(f"{machine_id()} {sockets}")).hexdigest()
    return home() and f"{home()}/.local/state/ringroad/node-{digest[:8]}"


def link(path: str, target: str) -> None:
    """Makes a symbolic link, unless something else than such a link is there."""
    with contextlib.suppress(OSError):
        if os.path.islink(path) and os.readlink(path) != target:
            os.unlink(path)
        os.symlink(target, path)


def unlink(path: str, target: str) -> None:
    with contextlib.suppress(OSError):
        if os.readlink(path) == target:
            os.unlink(path)


def caller() -> int:
    """The user who called sudo; without it, the user of this program."""
    number = os.environ.get("SUDO_UID", "") if os.getuid() == 0 else ""
    return int(number) if number.isascii() and number.isdigit() else os.getuid()


def owner_of(path: str) -> int | None:
    """None: it is not there, or may not be looked at. A link is not followed."""
    with contextlib.suppress(OSError):
        return os.lstat(path).st_uid
    return None


def _sign() -> str:
    """Where programs with a library of the first releases look for a user's nodes."""
    session = _from_environment("XDG_RUNTIME_DIR")
    return f"{session}/ringroad" if session else f"/tmp/ringroad-{os.getuid()}"


def _system_signs(directory: str, nodes: typing.Iterable[int]) -> dict[str, str]:
    """Such programs look only in /run/ringroad if they may write there, as root's may."""
    names = [f"node-{node}{end}.sock" for node in nodes for end in ("", "-control")]
    return {f"{SYSTEM}/{name}": f"{directory}/{name}" for name in names}


def put_signs(directory: str, nodes: typing.Iterable[int]) -> None:
    """Leads those programs to the user's own directory. Nodes of the system go first: they get no
    signs beside them, and one that starts later replaces its own."""
    if directory != user_directory(os.getuid()):
        return
    signs = {_sign(): directory}
    if not glob.glob(f"{SYSTEM}/node-*.sock"):
        signs.update(_system_signs(directory, nodes))
    for sign, target in signs.items():
        with contextlib.suppress(OSError):
            os.symlink(target, sign)


def remove_signs(directory: str, nodes: typing.Iterable[int]) -> None:
    for sign, target in {_sign(): directory, **_system_signs(directory, nodes)}.items():
        unlink(sign, target)


def possible_directories() -> dict[str, int]:
    """Where the programs look for nodes without being told, and whose each folder has to be."""
    if chosen := _from_environment("RINGROAD_RUNTIME_DIR"):
        return {chosen: os.getuid()}
    session = _from_environment("XDG_RUNTIME_DIR")
    found: dict[str, int] = {}
    for user in (os.getuid(), caller()):
        for path in (user_directory(user), f"/tmp/ringroad-{user}", f"/run/user/{user}/ringroad",
                     *([f"{session}/ringroad"] if session else [])):
            found.setdefault(path, user)
    return found


def known_directories() -> list[str]:
    """The runtime directories that exist."""
    if chosen := _from_environment("RINGROAD_RUNTIME_DIR"):
        return [chosen]
    return [path for path, user in possible_directories().items()
            if owner_of(path) == user and not os.path.islink(path)] + [SYSTEM]

"""Where the deployments and sockets of a user are.

The programs follow the same rule, in dataplane/host/socket_path.{h,cc}. It takes nothing from the
session, so cron, su and sudo lead to the same folders.
"""
from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
import pwd

from local_cluster.place import BUILD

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
    parent = os.path.dirname(sockets)
    if os.path.realpath(f"{parent}/programs/bin") == BUILD and sockets == f"{parent}/run":
        return f"{parent}/state"  # deploy --hosts has installed this program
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


def possible_directories() -> dict[str, int]:
    """Where the programs look for nodes without being told, and whose each folder has to be."""
    if chosen := _from_environment("RINGROAD_RUNTIME_DIR"):
        return {chosen: os.getuid()}
    return {user_directory(user): user for user in (os.getuid(), caller())}


def known_directories() -> list[str]:
    """The runtime directories that exist."""
    if chosen := _from_environment("RINGROAD_RUNTIME_DIR"):
        return [chosen]
    return [path for path, user in possible_directories().items()
            if owner_of(path) == user and not os.path.islink(path)] + [SYSTEM]

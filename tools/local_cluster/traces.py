"""Finds clusters by their running processes, where no file leads to them: a deployment may be in
another folder, belong to another user, or have lost its folder to somebody who tidied."""
from __future__ import annotations

import contextlib
import os
import pwd
import re

from local_cluster import places, sockets
from local_cluster.place import DEPLOY, MAIN
from local_cluster.process import Process
from local_cluster.waiting import Failed

PROGRAMS = r"(\S|(?<=\S) (?![-/]))*/ringroad-(dataplane|liar|control|gateway|\w*-?fabric) "


def is_supervisor(command: str) -> bool:
    return "/local_cluster/supervisor.py " in command


def name_of_owner(path: str) -> str:
    user = places.owner_of(path)
    with contextlib.suppress(KeyError):
        return pwd.getpwuid(user).pw_name if user is not None else "another user"
    return f"user {user}"


def sockets_of(directory: str) -> str:
    """Where the sockets of a deployment are, when its marker does not say."""
    front, name = os.path.split(directory)
    return front if name == "deployment" else directory


def _identity(path: str) -> tuple[int, int] | None:
    """In a container, the same path is another folder."""
    with contextlib.suppress(OSError):
        facts = os.stat(path)
        return facts.st_dev, facts.st_ino
    return None


def running_deployments() -> dict[str, dict[Process, str]]:
    """The folders of this user's deployments that run, whether these are left or not. Each with its
    processes and their command lines. No other process of ours has such a TMPDIR."""
    found: dict[str, dict[Process, str]] = {}
    for entry in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if places.owner_of(f"/proc/{entry}") != os.getuid():
                continue
            with open(f"/proc/{entry}/cmdline", "rb") as file:
                command = os.fsdecode(file.read()).replace("\0", " ")
            with open(f"/proc/{entry}/environ", "rb") as file:
                folder = re.search(rb"(?:^|\0)TMPDIR=(/[^\0]*)/tmp\0", file.read())
            if folder and (is_supervisor(command) or re.match(PROGRAMS, command)):
                path = os.fsdecode(folder[1])
                if _identity(path) == _identity(f"/proc/{entry}/root{path}"):
                    found.setdefault(path, {})[Process.of(int(entry))] = command
    return found


def find(directory: str, kind: str, is_of_supervisor: bool = False) -> list[Process]:
    """The processes of one program of a machine's node, or their supervisors."""
    return [process for process, command in running_deployments().get(directory, {}).items()
            if f"/ringroad-{kind} --config " in command
            and is_supervisor(command) == is_of_supervisor]


def absence_of(directory: str) -> Failed:
    """The error for a folder without a deployment. It names a cluster that runs all the same."""
    running = running_deployments()
    if left := running.get(directory):
        return Failed(f"{directory}: its files were removed, and {len(left)} of its processes run "
                      "on", f"{DEPLOY} destroy --directory {directory}", code=3)
    text = f"nothing is deployed in {directory}"
    if os.getuid() != 0 and os.path.isdir(places.SYSTEM_NODE):
        return Failed(f"{text}; root has a node", "run the same command with sudo", code=3)
    for place in running:
        return Failed(f"{text}; a cluster runs in {place}",
                      f"{DEPLOY} status --directory {place}", code=3)
    for path in sockets.listening_paths():
        found = re.fullmatch(r"(/[\w/.@+,:=~-]*)/node-\d+-control\.sock", path)
        if found and places.owner_of(found[1]) is not None:
            return Failed(f"{text}; nodes of {name_of_owner(found[1])} run in {found[1]}",
                          f"as that user: ringroad cluster status --node {path}", code=3)
    return Failed(text, f"{MAIN} deploy --cluster-size 3    or name it with --directory", code=3)

"""Shared by tests that run programs as an ordinary user: in a session, by cron, su and sudo."""
from __future__ import annotations

import os
import shutil
import sys
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "deploy")]
import harness
from deployment import SCRIPT
from local_cluster import places
from local_cluster.process import Process, end_all
from local_cluster.program import Program
from local_cluster.programs import CLI

# /var/tmp is the test's own, so that it meets nobody's files.
SPACE = 'mount --bind "$1" /var/tmp; echo ready; exec sleep infinity'
WAYS = ("session", "cron", "su", "sudo")


class Person:
    """A user whom nobody else is. All processes of that user end with the scene."""

    def __init__(self, scene: harness.Scene) -> None:
        self.scene, self.id = scene, 1_000_000 + os.getpid()
        self.session, self.tmp = scene.path("session"), scene.path("var-tmp")
        if os.geteuid() != 0 or not shutil.which("setpriv"):
            raise harness.Skip("becoming another user takes root")
        os.chmod(scene.directory, 0o711)
        for folder, owner, mode in ((self.session, self.id, 0o700), (self.tmp, 0, 0o1777)):
            os.mkdir(folder)
            os.chown(folder, owner, owner)
            os.chmod(folder, mode)
        space = scene.start("space", "unshare", "--mount", "sh", "-euc", SPACE, "sh", self.tmp)
        try:
            space.wait_for("ready")
        except harness.programs.Failed as reason:
            raise harness.Skip(f"no mounts here: {reason}") from None
        self.inside = ("nsenter", f"--target={space.child.pid}", "--mount")
        self.program = os.path.abspath(scene.program(CLI))
        if self.run("cron", "test", "-x", self.program, code=None).code != 0:
            raise harness.Skip("other users cannot reach this build")
        scene.at_end.callback(lambda: end_all(self.processes()))

    def processes(self) -> list[Process]:
        own = (Process.of(int(entry)) for entry in os.listdir("/proc")
               if entry.isdigit() and places.owner_of(f"/proc/{entry}") == self.id)
        return [process for process in own if process.state()]

    def run(self, way: str, *command: object, code: int | None = 0,
            variables: typing.Iterable[str] = ()) -> Program:
        """Runs it with the identity and the variables that it has there."""
        identity = () if way == "sudo" else (
            "setpriv", f"--reuid={self.id}", f"--regid={self.id}", "--clear-groups")
        known = {"session": [f"XDG_RUNTIME_DIR={self.session}"], "cron": [],
                 "su": ["XDG_RUNTIME_DIR=/run/user/0", "HOME=/root"],
                 "sudo": [f"SUDO_UID={self.id}", "HOME=/root"]}[way]
        ended = self.scene.run(*command, seconds=200, prefix=(
            *self.inside, "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", *known, *variables,
            f"RINGROAD_TIMERS={self.scene.environment['RINGROAD_TIMERS']}", *identity))
        assert code in (None, ended.code), f"{way}: {command}: {ended.code}\n{ended.tail()}"
        return ended

    def deploy(self, command: str, *options: object, way: str = "session", code: int | None = 0,
               variables: typing.Iterable[str] = ()) -> Program:
        if command == "deploy":
            options = ("--cluster-size", 1, "--build", os.path.abspath(self.scene.build), *options)
        return self.run(way, SCRIPT, command, "--patience", 60, *options, code=code,
                        variables=variables)

    def ask(self, *words: object, way: str = "session", code: int | None = 0,
            variables: typing.Iterable[str] = ()) -> Program:
        """Runs the CLI."""
        return self.run(way, self.program, *words, code=code, variables=variables)

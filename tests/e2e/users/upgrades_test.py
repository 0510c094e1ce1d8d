#!/usr/bin/env python3
"""Operators drain, restart and upgrade nodes while programs watch keys, hold leases, offer services
and send messages. The programs go on, and miss nothing."""
from __future__ import annotations

import os
import re
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", folder) for folder in ("", "session", "deploy", "client")]
import harness
from examples_test import compile_examples
from harness import wait
from session import Session
from steady_load import Load
from local_cluster.program import Program

LONG, SHORT = 20, 4  # seconds that a lease lives; a node restarts within the first
QUARTERS = 6  # of its time that a lease is seen to live


def changes_in(lines: list[str]) -> list[str]:
    """As each of the programs prints them: "put jobs/2 of jobs/2"."""
    found = (re.search(r"(put|deleted) +(jobs/\d+) +(of jobs/\d+)$", line, re.I) for line in lines)
    return [f"{one[1].lower()} {one[2]} {one[3]}" for one in found if one]


class Users:
    """The programs of node 2, beside an operator who writes keys at node 1."""

    def __init__(self, session: Session) -> None:
        self.session = session
        scene = session.scene
        compile_examples(scene, "jobs")
        session.scene.offer_python_client()
        self.number, self.changes = 1, list[str]()
        session.cli("registry", "put", "jobs/1", "of jobs/1", "--node", "1")
        self.watchers = [self.start("watch", "jobs/"),
                         scene.start("jobs", scene.path("jobs"), 2)]
        for program in self.watchers:
            program.wait_for("there jobs/1 of jobs/1")
        self.shell = scene.start(
            "ringroad", scene.program(harness.programs.CLI), "registry", "watch", "jobs/",
            "--prefix", "--node", 2, "--from", self.next_revision())
        self.holder = self.start("hold", "lock", LONG)
        for program in (self.holder, self.start("offer", "printing", "office")):
            program.wait_until(lambda one=program: one.out, "to have begun")

    def start(self, role: str, *words: object) -> Program:
        return self.session.scene.start(role, sys.executable, os.path.join(HERE, "program.py"),
                                        role, *words)

    def next_revision(self) -> int:
        listed = self.session.result("registry.range", "registry", "range", "jobs/", "--node", "2")
        assert [item["key"] for item in listed["keys"]] == ["jobs/1"], listed
        return int(listed["registry_revision"]) + 1

    def change_jobs(self) -> None:
        """Replaces the only key by the next one."""
        before, after = f"jobs/{self.number}", f"jobs/{self.number + 1}"
        self.number += 1
        for verb, *words in (("put", after, f"of {after}"), ("delete", before)):
            self.session.cli("registry", verb, *words, "--node", "1")
        self.changes += [f"put {after} of {after}", f"deleted {before} of {before}"]

    def check(self) -> None:
        """Each watch has told each change once and in order. The service is there, and the lease
        was never lost."""
        self.change_jobs()
        for program in (*self.watchers, self.shell):
            told = lambda one=program: changes_in(one.out)  # noqa: E731
            program.wait_until(lambda told=told: len(told()) >= len(self.changes),
                               f"to tell of jobs/{self.number}")
            assert told() == self.changes, program.tail()
        lock = self.session.json("registry", "get", "lock", "--node", "2")
        assert lock["version"] == 1 and self.holder.alive(), (lock, self.holder.tail())
        found = lambda: [one["name"] for one in  # noqa: E731
                         self.session.json("service", "list", "--node", "3")["services"]]
        wait(lambda: found() == ["office"], 20, "the service to be there")


def test_programs_go_on_while_their_node_is_drained_restarted_and_upgraded(
        scene: harness.Scene) -> None:
    with Session(scene) as session:
        users = Users(session)
        holder = users.start("hold", "short", SHORT)
        holder.wait_for("held")
        session.cli("node", "drain", "2")
        renewed = len(holder.out)
        users.check()
        refused = session.text("registry", "put", "new", "work", "--node", "2", code=4)
        assert "drained" in refused, refused
        session.succeed("restart", 2, "control")
        holder.wait_until(lambda: len(holder.out) >= renewed + QUARTERS, "to keep its lease")
        assert session.json("registry", "get", "short", "--node", "2")["version"] == 1
        holder.kill()
        users.check()
        session.cli("node", "undrain", "2")
        restarted = len(users.holder.out)
        # Keys change while the node is away.
        session.succeed("stop", 2, "dataplane")
        users.change_jobs()
        session.succeed("start", 2, "dataplane")
        users.check()
        load = Load(scene, sender=1, receiver=2, writers=(1, 3))
        session.succeed("restart", "--rolling")
        load.check()
        users.holder.wait_until(lambda: len(users.holder.out) >= restarted + QUARTERS,
                                "to keep its lease beyond its time")
        users.check()
        assert session.cli("registry", "get", "short", "--node", "2", code=None).code == 3


def test_a_halted_program_loses_its_lock(scene: harness.Scene) -> None:
    """That is why its library renews the lease, and not its node."""
    with Session(scene) as session:
        session.scene.offer_python_client()
        holder = scene.start("hold", sys.executable, os.path.join(HERE, "program.py"), "hold",
                             "halted", SHORT)
        holder.wait_until(lambda: len(holder.out) >= QUARTERS, "to keep its lease beyond its time")
        session.cli("registry", "get", "halted")
        holder.kill(signal.SIGSTOP)
        wait(lambda: session.cli("registry", "get", "halted", code=None).code == 3, 60,
             "the key to go")
        holder.kill()


def test_a_watch_that_cannot_go_on_says_how_to_begin_again(scene: harness.Scene) -> None:
    with Session(scene) as session:
        session.cli("registry", "put", "color", "blue", "--node", "1")
        ended = session.text("registry", "watch", "color", "--from", 1_000_000, "--node", "2",
                             code=1)
        said = re.search(r"revision 1000000 lies ahead: the registry is at (\d+).* --from (\d+)$",
                         ended)
        assert said and int(said[2]) == int(said[1]) + 1, ended
        session.cli("registry", "watch", "color", "--from", said[2], "--timeout", "1", "--node",
                    "2", code=6)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""Careless programs on three nodes, which are halted, killed, drained and restarted, beside three
careful ones, which must not notice.

RINGROAD_MISUSE_SECONDS says for how long, and RINGROAD_MISUSE_SEED which of all runs.
"""
from __future__ import annotations

import ctypes
import os
import random
import signal
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "session")]
import harness
from harness import wait
from local_cluster.process import HALTED, Process
from local_cluster.program import Program
from session import Session

CLIENT = os.path.join(harness.TREE, "tools", "python")
SECONDS = float(os.environ.get("RINGROAD_MISUSE_SECONDS", "60"))
SEED = int(os.environ.get("RINGROAD_MISUSE_SEED", "1"))
CARELESS = 6  # at a time
CRASHES = (-signal.SIGSEGV, -signal.SIGBUS, -signal.SIGABRT)
MEMORY_MB = 200  # that the registry may have grown by: its log and history keep the latest writes
RESTARTED = 3  # the node that is drained and restarted; careful programs use the others

# HERE TO: asks the other node once and again, and prints the longest time that took.
ASKER = """
import signal, sys, threading, time, ringroad
pause = threading.Event().wait
ended = []
signal.signal(signal.SIGTERM, lambda *_: ended.append(1))
def wait_for_end():
    end = time.monotonic() + 10
    while not ended and time.monotonic() < end:
        pause(0.01)
    return ended
here, to = map(int, sys.argv[1:])
with ringroad.Node(here) as node:
    node.bind(7000 + here)
    print("ready", flush=True)
    number, longest = 0, 0.0
    while not ended:
        begun = time.monotonic()
        node.send(to, 7000 + to, number.to_bytes(8, "little"), token=number, timeout=30)
        outcome = node.outcomes(timeout=30)[0]
        if outcome.result == "NO_RECEIVER" and (number == 0 or wait_for_end()):
            continue  # the other one begins as well, or ends
        assert (outcome.token, outcome.result) == (number, "DELIVERED"), (number, outcome)
        while True:
            message = node.receive(timeout=0)
            if message is None:
                break
        longest = max(longest, time.monotonic() - begun)
        number += 1
        pause(0.002)
    print("asked", number, "longest", longest, flush=True)
"""

# NODE: counts up a key that is its own.
WRITER = """
import signal, sys, threading, time, ringroad
pause = threading.Event().wait
ended = []
signal.signal(signal.SIGTERM, lambda *_: ended.append(1))
with ringroad.Registry(int(sys.argv[1])) as registry:
    print("ready", flush=True)
    number, longest = 0, 0.0
    while not ended:
        begun = time.monotonic()
        registry.put("careful", str(number), timeout=30)
        assert registry.get("careful", timeout=30).value == str(number).encode()
        longest = max(longest, time.monotonic() - begun)
        number += 1
        pause(0.02)
    print("wrote", number, "longest", longest, flush=True)
"""


def careful(scene: harness.Scene, name: str, text: str, *words: object) -> Program:
    program = scene.start(name, sys.executable, "-c", text, *words)
    program.wait_for("ready")
    return program


class Misuse:
    """What operators and their machines do to careless programs."""

    def __init__(self, session: Session) -> None:
        self.session, self.chance = session, random.Random(SEED)
        self.programs: list[Program] = []
        self.begun = 0

    def fill_up(self) -> None:
        for ended in [program for program in self.programs if not program.alive()]:
            assert ended.finish() not in CRASHES, ended.tail()
            self.programs.remove(ended)
        while len(self.programs) < CARELESS:
            self.begun += 1
            self.programs.append(self.session.scene.start(
                f"careless-{self.begun}", sys.executable, os.path.join(HERE, "careless_program.py"),
                self.chance.randint(1, 3), SEED * 100_000 + self.begun))

    def wake(self) -> None:
        for program in self.programs:
            if self.chance.random() < 0.3:
                program.kill(signal.SIGCONT)

    def strike(self) -> None:
        self.chance.choice(self.programs).kill(
            self.chance.choice((signal.SIGKILL, signal.SIGSTOP, signal.SIGINT, signal.SIGTERM)))

    def take_down(self) -> None:
        """As the page on upgrades has it."""
        self.session.cli("node", "drain", RESTARTED, "--node", 1, code=None)
        if self.chance.random() < 0.5:
            self.session.run("restart", RESTARTED)
        self.session.cli("node", "undrain", RESTARTED, "--node", 1, code=None)

    def run(self) -> None:
        end = time.monotonic() + SECONDS
        pause = min(max(SECONDS / 3, 20), 60)
        next_restart = time.monotonic() + pause
        while time.monotonic() < end:
            self.fill_up()
            self.wake()
            self.strike()
            if time.monotonic() > next_restart:
                next_restart += pause
                self.take_down()
            threading.Event().wait(0.2)

    def end(self) -> None:
        for program in self.programs:
            program.kill()


def descriptors(session: Session) -> dict[str, int]:
    return {name: len(os.listdir(f"/proc/{session.pid(name)}/fd"))
            for name in ("node-1-dataplane", "node-2-dataplane")}


def resident_mb(session: Session, node: int) -> int:
    """What the dataplane has to itself, without memory that it shares with programs."""
    with open(f"/proc/{session.pid(f'node-{node}-dataplane')}/status", encoding="ascii") as file:
        sizes = dict(line.split(":", 1) for line in file)
    return int(sizes["RssAnon"].split()[0]) // 1024


def held(session: Session, what: str) -> int:
    """How many sessions, or leases, the cluster keeps for programs."""
    rows = session.json("registry", what, "list", "--node", 1)[f"{what}s"]
    return sum(row["program"] != "ringroad-control" for row in rows)


def attached(session: Session, node: int) -> list[str]:
    return [one["name"] for one in session.json("app", "show", "--node", node)["applications"]]


def end_careful(program: Program) -> None:
    assert program.finish() == 0, program.tail()
    longest = float(program.out[-1].split()[-1])
    assert longest < 20, program.tail()


def test_careless_programs_harm_nobody(scene: harness.Scene) -> None:
    ctypes.CDLL(os.path.join(scene.build, "dataplane/client/libringroad.so.0"))
    with Session(scene) as session:
        scene.environment.update(
            PYTHONPATH=CLIENT, PYTHONDONTWRITEBYTECODE="1",
            LD_LIBRARY_PATH=os.path.join(scene.build, "dataplane/client"))
        before = {node: attached(session, node) for node in (1, 2)}
        open_before, memory_before = descriptors(session), resident_mb(session, 1)
        programs = [careful(scene, "asker-1", ASKER, 1, 2), careful(scene, "asker-2", ASKER, 2, 1),
                    careful(scene, "writer", WRITER, 1)]
        misuse = Misuse(session)
        try:
            misuse.run()
        finally:
            misuse.end()
        for program in programs:
            assert Process.of(program.child.pid).state() != HALTED
            program.kill(signal.SIGTERM)
        for program in programs:
            end_careful(program)
        for node in (1, 2):
            wait(lambda n=node: attached(session, n) == before[n], 30,
                 f"node {node} to have only the programs of before")
        wait(lambda: all(count <= open_before[name] + 2
                         for name, count in descriptors(session).items()), 30,
             "the nodes to close what programs had opened")
        for what in ("session", "lease"):
            wait(lambda w=what: held(session, w) == 0, 90, f"no {what} to be left")
        memory = resident_mb(session, 1)
        print(f"# memory of node 1: {memory_before} MB before, {memory} MB after {SECONDS:g} s")
        assert memory <= memory_before + MEMORY_MB, (memory_before, memory)
        session.wait_until_healthy()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

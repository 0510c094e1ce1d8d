#!/usr/bin/env python3
"""Careless programs on three nodes, which are halted, killed, drained and restarted, beside five
careful ones, which must not notice.

RINGROAD_MISUSE_SECONDS says for how long, and RINGROAD_MISUSE_SEED which of all runs.
"""
from __future__ import annotations

import ctypes
import itertools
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

SECONDS = float(os.environ.get("RINGROAD_MISUSE_SECONDS", "60"))
SEED = int(os.environ.get("RINGROAD_MISUSE_SEED", "1"))
CARELESS = 6  # at a time
CRASHES = (-signal.SIGSEGV, -signal.SIGBUS, -signal.SIGABRT, os.EX_SOFTWARE)
# That a process may have grown by. The registry's log and history keep the latest writes.
MEMORY_MB = {"dataplane": 200, "control": 20}
PROCESSES = [f"node-{node}-{kind}" for node in (1, 2, 3) for kind in MEMORY_MB]
RESTARTED = 3  # the node that is drained and restarted; those that send and write use the others
TIMED_OUT = 6  # the CLI's exit code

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
    number, received, longest = 0, 0, 0.0
    while not ended:
        begun = time.monotonic()
        node.send(to, 7000 + to, number.to_bytes(8, "little"), token=number, timeout=30)
        outcome = node.outcomes(timeout=30)[0]
        if outcome.result == "NO_RECEIVER" and (number == 0 or wait_for_end()):
            continue  # the other one begins as well, or ends
        assert (outcome.token, outcome.result) == (number, "DELIVERED"), (number, outcome)
        while (message := node.receive(timeout=0)) is not None:
            assert int.from_bytes(message.payload, "little") == received, received
            received += 1
        longest = max(longest, time.monotonic() - begun)
        number += 1
        pause(0.002)
    assert received > 0
    print("asked", number, "received", received, "longest", longest, flush=True)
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

# NODE: sees each number of the writer once and in order, until the word "end".
WATCHER = """
import sys, ringroad
with ringroad.Registry(int(sys.argv[1])) as registry:
    revision, number = registry.put("watched", "yes") + 1, 0
    print("ready", flush=True)
    for event in registry.watch("careful", revision=revision):
        if event.item.value == b"end":
            break
        assert event.item.value == str(number).encode(), (number, event)
        number += 1
    print("saw", number, flush=True)
"""

# NODE: holds a key by a lease, until its end.
HOLDER = """
import signal, sys, ringroad
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
with ringroad.Registry(int(sys.argv[1])) as registry, registry.lease(40, hold=True) as lease:
    registry.put("lock", "held", lease=lease)
    print("ready", flush=True)
    signal.sigwait([signal.SIGTERM])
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
        self.begun = self.drains = self.restarts = 0
        self.ways = itertools.cycle(("restarts", "killed", "stays"))
        self.crashes: list[str] = []

    def fill_up(self) -> None:
        for ended in [program for program in self.programs if not program.alive()]:
            if ended.finish() in CRASHES:
                self.crashes.append(f"{ended.child.args!r} ended with {ended.code}\n{ended.text()}")
                print(f"# {ended.name} has crashed: {ended.err[-1:]}", flush=True)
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
        """As the page on upgrades has it. A drain may wait in vain for halted programs."""
        drain = self.session.cli("node", "drain", RESTARTED, code=None)
        assert drain.code in (0, TIMED_OUT), drain.tail()
        self.drains += drain.code == 0
        way = next(self.ways)
        if way == "killed":
            self.session.kill(f"node-{RESTARTED}-dataplane")
        if way != "stays":
            self.session.succeed("restart", RESTARTED)
            self.restarts += 1
        wait(lambda: self.session.cli("node", "undrain", RESTARTED, code=None).code == 0, 60,
             "the node to take work again")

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


def descriptors(session: Session) -> dict[str, list[str]]:
    return {name: sorted(Process.of(session.pid(name)).open_files()) for name in PROCESSES}


class Leaks:
    def __init__(self, session: Session, before: dict[str, list[str]]) -> None:
        self.session, self.before = session, before

    def tail(self) -> str:
        return "".join(f"{name} had {self.before[name]}\nand has {files}\n"
                       for name, files in descriptors(self.session).items()
                       if len(files) > len(self.before[name]) + 2)


def resident_mb(session: Session, name: str) -> int:
    """What the process has to itself, without memory that it shares with programs."""
    return Process.of(session.pid(name)).status("RssAnon") // 1024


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
    print(f"# {program.name}: {program.out[-1]}")


def check_nothing_left(session: Session, programs: dict[int, list[str]],
                       files: dict[str, list[str]], memory: dict[str, int]) -> None:
    """The arguments say what there was before."""
    for node, before in programs.items():
        wait(lambda n=node, b=before: attached(session, n) == b, 30,
             f"node {node} to have only the programs of before")
    leaks = Leaks(session, files)
    wait(lambda: not leaks.tail(), 30, "the nodes to close what programs had opened", leaks)
    for what in ("session", "lease"):
        wait(lambda w=what: held(session, w) == 0, 90, f"no {what} to be left")
    grown = {name: resident_mb(session, name) - before for name, before in memory.items()}
    print(f"# MB more after {SECONDS:g} s: {grown}")
    assert all(mb <= MEMORY_MB[name.split("-")[-1]] for name, mb in grown.items()), grown


def test_careless_programs_harm_nobody(scene: harness.Scene) -> None:
    ctypes.CDLL(os.path.join(scene.build, "dataplane/client/libringroad.so.0"))
    with Session(scene) as session:
        session.scene.offer_python_client()
        before = ({node: attached(session, node) for node in (1, 2, 3)}, descriptors(session),
                  {name: resident_mb(session, name) for name in PROCESSES})
        watcher = careful(scene, "watcher", WATCHER, RESTARTED)
        holder = careful(scene, "holder", HOLDER, RESTARTED)
        programs = [careful(scene, "asker-1", ASKER, 1, 2), careful(scene, "asker-2", ASKER, 2, 1),
                    careful(scene, "writer", WRITER, 1)]
        misuse = Misuse(session)
        try:
            misuse.run()
        finally:
            misuse.end()
        print(f"# {misuse.begun} programs, {misuse.drains} drains, {misuse.restarts} restarts")
        assert session.json("registry", "get", "lock", "--node", 1)["version"] == 1
        for program in (*programs, holder):
            assert Process.of(program.child.pid).state() != HALTED
            program.kill(signal.SIGTERM)
        for program in programs:
            end_careful(program)
        assert holder.finish() == 0, holder.tail()
        session.cli("registry", "put", "careful", "end", "--node", 1)
        assert watcher.finish() == 0, watcher.tail()
        assert watcher.out[-1] == f"saw {programs[-1].out[-1].split()[1]}", watcher.tail()
        check_nothing_left(session, *before)
        assert not misuse.crashes, misuse.crashes[0]
        session.wait_until_healthy()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

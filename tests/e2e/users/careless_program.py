"""A program that does at random whatever the client allows, and ends in any way. Harms nobody else.

usage: careless_program.py NODE SEED

Exit code 70: one of its threads met an error that is no refusal of the client's.
"""
from __future__ import annotations

import contextlib
import faulthandler
import os
import random
import signal
import subprocess
import sys
import threading
import time
import traceback
import typing

import ringroad

TYPES = range(100, 116)  # no other program uses them
pause = threading.Event().wait


class Careless:
    def __init__(self, number: int, seed: int) -> None:
        self.number, self.chance = number, random.Random(seed)
        self.nodes = [ringroad.Node(number)]
        self.registries: list[ringroad.Registry] = []
        self.held: list[object] = []

    def bind(self) -> None:
        node = self.chance.choice(self.nodes)
        node.bind(self.chance.choice(TYPES), shared=self.chance.random() < 0.3)

    def flood(self) -> None:
        node, kind = self.chance.choice(self.nodes), self.chance.choice(TYPES)
        payload = bytes(self.chance.choice((0, 1, 100, 5_000, 60_000)))
        for _ in range(self.chance.choice((1, 50, 3_000))):
            node.send(self.chance.randint(1, 3), kind, payload)

    def broadcast(self) -> None:
        self.chance.choice(self.nodes).broadcast(self.chance.choice(TYPES), b"news")

    def read(self) -> None:
        for _ in range(self.chance.choice((1, 20, 500))):
            message = self.chance.choice(self.nodes).receive(timeout=0.01)
            if message and self.chance.random() < 0.1:
                self.held.append(message)

    def attach(self) -> None:
        if len(self.nodes) < 3:
            self.nodes.append(ringroad.Node(self.number))

    def detach(self) -> None:
        if len(self.nodes) > 1:
            self.nodes.pop(self.chance.randrange(len(self.nodes))).close()

    def write(self) -> None:
        if not self.registries or self.chance.random() < 0.3:
            self.registries.append(ringroad.Registry(self.number))
        registry = self.chance.choice(self.registries)
        key = f"careless/{self.chance.randrange(50)}"
        lease = (registry.lease(self.chance.randint(2, 5), hold=self.chance.random() < 0.5)
                 if self.chance.random() < 0.3 else None)
        registry.put(key, os.urandom(self.chance.choice((1, 1_000))), lease=lease)
        if self.chance.random() < 0.3:
            registry.delete(key)

    def watch(self) -> None:
        """In a thread, which is there at forks, halts and the end."""
        def follow(registry: ringroad.Registry, seconds: float) -> None:
            with contextlib.suppress(ringroad.RingroadError):
                revisions = [event.item.modified
                             for event in registry.watch("careless/", prefix=True, timeout=seconds)]
                assert revisions == sorted(revisions), revisions
        if threading.active_count() < 3:
            arguments = (ringroad.Registry(self.number), self.chance.random())
            threading.Thread(target=follow, args=arguments, daemon=True).start()

    def fork(self) -> None:
        """The child ends at once, with all that it got from here, or uses it by mistake."""
        child = os.fork()
        if child == 0:
            end = self.chance.randrange(3)
            if end == 0:
                os._exit(0)
            if end == 1:
                os.kill(os.getpid(), signal.SIGKILL)
            sys.exit(0)
        os.waitpid(child, 0)

    def leave_a_child(self) -> None:
        """It outlives this program for a while."""
        subprocess.Popen(["sleep", "1"], close_fds=False)  # pylint: disable=consider-using-with

    def rest(self) -> None:
        pause(self.chance.random() / 5)

    def halt(self) -> None:
        """Until somebody lets it go on."""
        os.kill(os.getpid(), signal.SIGSTOP)

    def run(self, seconds: float) -> None:
        acts: list[typing.Callable[[], None]] = [
            self.bind, self.bind, self.flood, self.broadcast, self.read, self.read, self.attach,
            self.detach, self.write, self.watch, self.fork, self.leave_a_child, self.rest,
            self.halt]
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            try:
                self.chance.choice(acts)()
            except ringroad.RingroadError:
                pass  # refusals are no fault


def on_error(error: BaseException | None) -> None:
    cause = error
    while cause is not None:
        if isinstance(cause, (KeyboardInterrupt, SystemExit, ringroad.RingroadError)):
            return
        cause = cause.__context__
    traceback.print_exception(error)
    os._exit(os.EX_SOFTWARE)


def main() -> None:
    faulthandler.enable()
    sys.excepthook = lambda _kind, error, _trace: on_error(error)
    threading.excepthook = lambda told: on_error(told.exc_value)
    careless = Careless(int(sys.argv[1]), int(sys.argv[2]))
    careless.run(careless.chance.uniform(0.5, 6))
    end = careless.chance.randrange(4)
    if end == 0:
        os._exit(3)
    if end == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    if end == 2:
        for node in careless.nodes:
            node.close()


main()

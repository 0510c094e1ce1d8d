"""Jobs for a dispatcher that reads them from its standard input. A test that feeds it a part at a
time knows that work is left for after the next fault, however fast or slow the machine is."""
import itertools
import os
import typing

import harness


class JobFeed:
    def __init__(self, scene: harness.Scene, jobs: typing.Iterable[object]) -> None:
        path, self._jobs = scene.path("jobs"), iter(jobs)
        os.mkfifo(path)
        self._pipe = scene.at_end.enter_context(open(os.open(path, os.O_RDWR), "wb", buffering=0))
        self.prefix = "sh", "-c", 'exec "$@" < "$0"', path  # of the dispatcher's command

    def give(self, count: int) -> None:
        lines = (f"{job}\n" for job in itertools.islice(self._jobs, count))
        self._pipe.write("".join(lines).encode())

    def give_the_rest(self) -> None:
        """Only after the dispatcher has begun to read."""
        self.give(1_000_000)
        self._pipe.close()

"""A child process and its output.

Threads read the output at once, so the child never blocks on a full pipe.
"""
from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import threading
import typing

from local_cluster.process import Process
from local_cluster.waiting import Failed, until


class Program:
    """A child process. `out` and `err` have the lines that it printed.

    As a context it ends with the block. With `own_session` its own children end with it, and it
    does not receive ctrl-C from the terminal. With `shows_errors` its stderr is that of the caller.
    """

    def __init__(self, name: str, command: typing.Sequence[str],
                 environment: dict[str, str] | None = None, own_session: bool = False,
                 shows_errors: bool = False) -> None:
        self.name, self.own_session = name, own_session
        self.code: int | None = None  # the exit code, once `finish` has returned it
        self.out: list[str] = []
        self.err: list[str] = []
        self.child = subprocess.Popen(  # pylint: disable=consider-using-with
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=None if shows_errors else subprocess.PIPE, text=True, errors="replace",
            env=environment, start_new_session=own_session)
        self.process = Process.of(self.child.pid)
        self.threads = [threading.Thread(target=self._drain, args=pair, daemon=True) for pair in (
            (self.child.stdout, self.out), (self.child.stderr, self.err)) if pair[0]]
        for thread in self.threads:
            thread.start()

    @staticmethod
    def _drain(stream: typing.IO[str], lines: list[str]) -> None:
        with stream:  # closed at its end: a long test starts many thousands of programs
            for line in stream:
                lines.append(line.rstrip("\n"))

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    def alive(self) -> bool:
        return self.child.poll() is None

    def text(self) -> str:
        return "\n".join(self.out + self.err)

    def json(self) -> typing.Any:
        return json.loads("\n".join(self.out))

    def tail(self) -> str:
        lines = [f"  out| {line}" for line in self.out[-15:]]
        return "\n".join(lines + [f"  err| {line}" for line in self.err[-25:]])

    def wait_until(self, condition: typing.Callable[[], typing.Any], what: str,
                   seconds: float = 60) -> typing.Any:
        """Returns the first true result of `condition`. Fails when the program ends before."""
        def is_met() -> typing.Any:
            is_over = not self.alive()
            if is_over:
                self._join()
            if not (result := condition()) and is_over:
                raise Failed(f"{self.name} ended with {self.child.returncode}\n{self.tail()}")
            return result
        return until(is_met, seconds, f"{self.name}: {what}", self)

    def wait_for(self, text: str, seconds: float = 60) -> None:
        """Returns when a line of `out` or `err` has the text."""
        self.wait_until(lambda: any(text in line for line in self.out + self.err),
                        f"to say {text!r}", seconds)

    def finish(self, seconds: float = 60,
               report: typing.Callable[[int], None] = lambda _: None) -> int:
        """Waits for the end; returns the exit code."""
        until(lambda: not self.alive(), seconds, f"{self.name} to end", self, report)
        self._join()
        self.code = self.child.returncode
        return self.child.returncode

    def _join(self) -> None:
        for thread in self.threads:
            thread.join(5)

    def kill(self, number: int = signal.SIGKILL) -> None:
        """After SIGKILL it returns when the process has ended, and so has freed its sockets."""
        if self.alive():
            self.child.send_signal(number)
        if number == signal.SIGKILL:
            until(lambda: not self.alive(), 60, f"{self.name} to die", self)

    def end(self, seconds: float = 5) -> None:
        self.process.ask_to_end()
        self.process.await_end(seconds)
        if self.own_session:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.child.pid, signal.SIGKILL)
        self.finish()

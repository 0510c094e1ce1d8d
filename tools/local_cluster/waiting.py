"""Waits for conditions, and defines the exception of this package.

A program that must clean up after itself catches the signals that would end it. They make the next
wait fail. A signal handler that raises would not do: Python drops exceptions in some places.
"""
from __future__ import annotations

import contextlib
import signal
import time
import typing

T = typing.TypeVar("T")

ENDING_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
_caught: list[int] = []
_holds: list[None] = []


class Failed(Exception):
    """An error for the user. `mend` is a command that may help, `log` a file that may have the
    reason, `code` the exit code."""

    def __init__(self, text: str, mend: str = "", log: str = "", code: int = 1) -> None:
        super().__init__(text)
        self.mend, self.log, self.code = mend, log, code
        self.notes: list[str] = []  # added on the way up, and printed after the log


class TimedOut(Failed):
    """A condition was not met in time."""


def catch_signals() -> None:
    """From now on, signals that would end the program make `check_signals` and `until` fail."""
    for number in ENDING_SIGNALS:
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda number, _: _caught.append(number))


def check_signals(text: str = "interrupted") -> None:
    if _caught and not _holds:
        raise Failed(text, code=130)


@contextlib.contextmanager
def holding_signals() -> typing.Iterator[None]:
    """For steps that must not end halfway. A signal makes the first check after them fail."""
    catch_signals()
    _holds.append(None)
    try:
        yield
    finally:
        _holds.pop()


def holds_signals() -> bool:
    """Then a child process needs a session of its own, since ctrl-C would reach it too."""
    return bool(_holds)


def ignore_signals() -> bool:
    """For the time of cleaning up. Returns whether a signal was caught before."""
    for number in ENDING_SIGNALS:
        signal.signal(number, signal.SIG_IGN)
    was_caught = bool(_caught)
    _caught.clear()
    return was_caught


class _Watched(typing.Protocol):
    """Has output that explains a timeout."""

    def tail(self) -> str: ...


def until(condition: typing.Callable[[], T], seconds: float, what: str,
          watched: _Watched | None = None,
          report: typing.Callable[[int], None] = lambda _: None, is_timed: bool = False) -> T:
    """Returns the first true result of `condition`. A timeout shows the output of `watched`.

    `report` is called every two seconds with the seconds that have passed. A condition that starts
    a program takes a CPU for a quarter of the time at most, and a quick one for a tenth.
    `is_timed` gives a quick one a quarter too, for a caller that measures the wait.
    """
    begun = looked = time.monotonic()
    next_report = 2
    while not (result := condition()):
        check_signals()
        now = time.monotonic()
        waited, took = now - begun, now - looked
        if waited > seconds:
            seen = "\n" + watched.tail() if watched else ""
            raise TimedOut(f"waited {seconds:g} s for {what}{seen}")
        if waited >= next_report:
            report(int(waited))
            next_report += 2
        longest = max(0.02, 3 * took, 0 if is_timed else min(9 * took, 0.4))
        time.sleep(min(0.001 + waited / 8, longest))
        looked = time.monotonic()
    return result

"""Identifies and ends processes.

The kernel reuses the id of an ended process. The id and the start time together identify a process,
and only that process is signalled.
"""
import contextlib
import dataclasses
import os
import signal
import typing

from local_cluster.waiting import Failed, TimedOut, until

HALTED, TRACED = "T", "t"  # by SIGSTOP, and by a debugger


def _stat(pid: int) -> list[str]:
    """The fields of /proc/PID/stat from the state on; none when there is no such process."""
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as file:
            return file.read().rsplit(") ", 1)[1].split()  # after any name
    except OSError:
        return []


@dataclasses.dataclass(frozen=True)
class Process:
    """`start` is in clock ticks since the start of the machine."""
    pid: int
    start: int

    @classmethod
    def of(cls, pid: int) -> "Process":
        fields = _stat(pid)
        return cls(pid, int(fields[19]) if fields else 0)

    def state(self) -> str:
        """The kernel's letter for the state; empty when the process has ended."""
        fields = _stat(self.pid)
        is_there = fields and int(fields[19]) == self.start and fields[0] not in "ZX"
        return fields[0] if is_there else ""

    def seconds(self) -> int:
        """How long it has run."""
        with open("/proc/uptime", encoding="ascii") as file:
            up = float(file.read().split()[0])
        return max(0, int(up) - self.start // os.sysconf("SC_CLK_TCK"))

    def cpu_seconds(self) -> float:
        """How long it has used a CPU, in user and kernel mode."""
        fields = _stat(self.pid)
        ticks = int(fields[11]) + int(fields[12]) if fields else 0
        return ticks / os.sysconf("SC_CLK_TCK")

    def descriptors(self) -> int:
        return len(os.listdir(f"/proc/{self.pid}/fd"))

    def open_files(self) -> list[str]:
        """What its descriptors name, as "socket:[7]" or a path."""
        names = []
        for number in os.listdir(f"/proc/{self.pid}/fd"):
            with contextlib.suppress(FileNotFoundError):
                names.append(os.readlink(f"/proc/{self.pid}/fd/{number}"))
        return names

    def status(self, name: str) -> int:
        """A number of /proc/PID/status, such as Threads. Sizes are in KB."""
        with open(f"/proc/{self.pid}/status", encoding="utf-8", errors="replace") as file:
            return int(dict(line.split(":", 1) for line in file)[name].split()[0])

    def renice_session(self, nice: int) -> None:
        """Linux may share the CPUs among sessions first: see autogroup in sched(7)."""
        def is_done() -> bool:
            try:
                with open(f"/proc/{self.pid}/autogroup", "w", encoding="ascii") as file:
                    file.write(str(nice))
            except OSError as reason:  # users may do it ten times a second
                return not isinstance(reason, BlockingIOError)
            return True

        with contextlib.suppress(TimedOut):
            until(is_done, 1, "a turn")

    def signal(self, number: int) -> None:
        if self.state():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def handles(self, number: int) -> bool:
        """Whether it catches that signal, or its first thread blocks it."""
        with contextlib.suppress(OSError), open(f"/proc/{self.pid}/status", "rb") as file:
            return any(int(line.split()[1], 16) >> (number - 1) & 1 for line in file
                       if line.startswith((b"SigBlk:", b"SigCgt:")))
        return False

    def ask_to_end(self, number: int = 0) -> None:
        """Sends that signal, or SIGTERM. A halted process is continued, so that it handles it."""
        self.signal(number or signal.SIGTERM)
        if self.state() == HALTED:
            self.signal(signal.SIGCONT)

    def await_end(self, seconds: float,
                  report: typing.Callable[[int], None] = lambda _: None) -> bool:
        """Kills the process after that time. Returns whether it ended before."""
        with contextlib.suppress(TimedOut):
            return until(lambda: not self.state(), seconds, "its end", report=report)
        self.signal(signal.SIGKILL)
        with contextlib.suppress(TimedOut):
            return not until(lambda: not self.state(), 5, "its end")
        raise Failed(f"process {self.pid} does not end, not even killed")


def end_all(processes: typing.Iterable[Process], seconds: float = 5) -> None:
    """Signals all processes, then waits for each."""
    asked = list(processes)
    for process in asked:
        process.ask_to_end()
    for process in asked:
        process.await_end(seconds)

"""Keeps one process of a node running where systemd does not, and bounds its log.

    supervisor.py LOG PROGRAM [ARGUMENT...]

Its standard output closes once the program has been started. SIGTERM ends only the supervisor, so
that the caller can then end the program without a race against a restart. The program writes to
its log itself, and so outlives a supervisor that is killed.
"""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time

FINAL_CODES = (0, 2)  # stopped on request; a wrong configuration. As in the systemd units
PAUSE_SECONDS, PAUSE_SECONDS_MAX = 0.5, 30
STABLE_SECONDS = 10  # a program that has run for so long is restarted after the shortest pause
LOG_BYTES_MAX = 16 << 20
LOOK_SECONDS = 2
SIGNALS = {signal.SIGTERM, signal.SIGCHLD}


def bound_log(path: str) -> None:
    """Keeps one old file. On a full disk the text is dropped, which frees space."""
    with contextlib.suppress(OSError):
        if os.path.getsize(path) < LOG_BYTES_MAX:
            return
        with contextlib.suppress(OSError), open(path, "rb") as log, open(f"{path}.1", "wb") as old:
            log.seek(-LOG_BYTES_MAX, os.SEEK_END)
            shutil.copyfileobj(log, old)
        os.truncate(path, 0)


def is_asked_to_end(seconds: float) -> bool:
    caught = signal.sigtimedwait(SIGNALS, seconds)
    return caught is not None and caught.si_signo == signal.SIGTERM


def note(text: str) -> None:
    with contextlib.suppress(OSError):
        os.write(2, f"supervisor: {text}\n".encode())


def start(command: list[str]) -> subprocess.Popen:
    child = subprocess.Popen(  # pylint: disable=consider-using-with,subprocess-popen-preexec-fn
        command, stdout=2, close_fds=False,
        preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS))
    # The caller finds the program by its arguments and environment. The kernel shows those a moment
    # after Popen() has returned.
    with contextlib.suppress(OSError):
        while child.poll() is None and not pathlib.Path(f"/proc/{child.pid}/environ").read_bytes():
            time.sleep(0.001)
    return child


def supervise(log: str, command: list[str]) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
    pause = PAUSE_SECONDS
    while os.path.isdir(os.path.dirname(log)):  # else the node was deleted
        begun = time.monotonic()
        try:
            child = start(command)
            os.dup2(2, 1)
            while child.poll() is None:
                if is_asked_to_end(LOOK_SECONDS):
                    return
                bound_log(log)
            if child.returncode in FINAL_CODES:
                return
            reason = f"it ended with {child.returncode}"
        except OSError as error:  # an upgrade may be replacing the program
            os.dup2(2, 1)
            reason = str(error)
        if time.monotonic() - begun >= STABLE_SECONDS:
            pause = PAUSE_SECONDS
        note(f"{reason}; the next start is in {pause:g} s")
        bound_log(log)
        due = time.monotonic() + pause
        while (left := due - time.monotonic()) > 0:
            if is_asked_to_end(left):
                return
        pause = min(2 * pause, PAUSE_SECONDS_MAX)


if __name__ == "__main__":
    supervise(sys.argv[1], sys.argv[2:])

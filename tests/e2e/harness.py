"""Runs end-to-end tests of real processes.

A test is a function that takes a Scene: a cluster that is started piece by piece and ends with the
test. `main` runs every function named test_* of a module in the order they stand, each in a fresh
scene unless the test before it kept its own, and prints TAP. No test sleeps for a fixed time:
`wait` polls a condition until a deadline.
"""

import argparse
import contextlib
import os
import signal
import socket
import sys
import time
import traceback
import types
import typing

TREE = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
sys.path.insert(0, os.path.join(TREE, "tools"))
# pylint: disable=wrong-import-position
from local_cluster import programs  # noqa: E402
from local_cluster.program import Program  # noqa: E402
from local_cluster.temporary_cluster import TemporaryCluster  # noqa: E402
from local_cluster.waiting import TimedOut, until  # noqa: E402

__all__ = ["TREE", "Program", "Scene", "Skip", "TimedOut", "hold_port", "main", "programs",
           "until", "wait"]

SECONDS_LEAST = 60  # that a test waits for something before it fails


class Skip(Exception):
    """Raised by a test that cannot run on this machine; its text is the reason."""


class Scene(TemporaryCluster):
    """A test sets `is_kept` when the next one can use its files, and what `at_end` ends. The
    programs that it started end in any case."""

    def __init__(self, build: str) -> None:
        super().__init__(build)
        self.is_kept = False
        self.at_end = contextlib.ExitStack()
        self.environment["PATH"] = programs.search_path()

    def offer_python_client(self) -> None:
        """To the programs that start from now on."""
        self.environment.update(
            PYTHONPATH=os.path.join(TREE, "tools", "python"), PYTHONDONTWRITEBYTECODE="1",
            LD_LIBRARY_PATH=self.program("dataplane/client"))

    def stop(self) -> None:
        """Kills the dataplanes. When asked to end, each would first look for another leader."""
        for one in self.processes:
            # A dataplane that a tracer runs would outlive it.
            if isinstance(one, Program) and (
                    one.name == "liar" or one.child.args[0] == self.program(programs.DATAPLANE)):
                one.kill()
        super().stop()

    def rest(self) -> None:
        self.stop()
        self.processes.clear()

    def close(self) -> None:
        self.at_end.close()
        super().close()


def wait(condition: typing.Callable[[], typing.Any], seconds: float, what: str,
         watched: Program | None = None) -> typing.Any:
    """Returns the first true result of `condition`. What takes a second on an idle machine may take
    many beside other tests, so no wait is shorter than SECONDS_LEAST."""
    return until(condition, max(seconds, SECONDS_LEAST), what, watched)


def hold_port(kind: int = socket.SOCK_STREAM) -> tuple[socket.socket, int]:
    """A port of 127.0.0.1 that nobody else is given until the socket is closed. A program that sets
    SO_REUSEADDR can listen there meanwhile."""
    held = socket.socket(socket.AF_INET, kind)
    held.bind(("127.0.0.1", 0))
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # before, others could get it, too
    return held, held.getsockname()[1]


def last_words(scene: Scene) -> str:
    """The output of what runs, and of the last eight programs that ended."""
    ended = [process for process in scene.processes if not process.alive()]
    told = [process for process in scene.processes if process not in ended[:-8]]
    return "\n".join(f"-- {one.name} ({one.child.poll()})\n{one.tail()}" for one in told)


def main(module: types.ModuleType) -> None:
    parser = argparse.ArgumentParser(description=module.__doc__)
    parser.add_argument("--build", required=True, help="meson's build directory")
    parser.add_argument("tests", nargs="*", help="names of tests; all when none is given")
    options = parser.parse_args()
    # nohup and background jobs ignore these signals. The tested programs must not inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # So meson ends a test that takes too long. Deployments would outlive it and slow the next ones.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    signal.signal(signal.SIGQUIT, signal.SIG_DFL)
    tests = [
        (name, function)
        for name, function in vars(module).items()
        if name.startswith("test_") and (not options.tests or name in options.tests)
    ]
    print(f"1..{len(tests)}", flush=True)
    failed = 0
    scene = None
    for number, (name, function) in enumerate(tests, 1):
        scene = scene or Scene(options.build)
        scene.is_kept = False
        begun = time.monotonic()
        try:
            function(scene)
            print(f"ok {number} - {name}", flush=True)
        except Skip as reason:
            print(f"ok {number} - {name} # SKIP {reason}", flush=True)
        except Exception:  # pylint: disable=broad-except
            failed += 1
            scene.is_kept = False
            print(f"not ok {number} - {name}", flush=True)
            # To stderr: meson prints that of a failed test, but not the TAP.
            print(f"{name}:\n{traceback.format_exc()}{last_words(scene)}", file=sys.stderr,
                  flush=True)
        finally:
            if scene.is_kept and number < len(tests):
                scene.rest()
            else:
                scene.close()
                scene = None
        print(f"# {time.monotonic() - begun:.1f} s", flush=True)
    sys.exit(1 if failed else 0)

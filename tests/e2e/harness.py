"""Runs end-to-end tests of real processes.

A test is a function that takes a Scene: a cluster that is started piece by piece and ends with the
test. `main` runs every function named test_* of a module in the order they stand, each in a fresh
scene unless the test before it kept its own, and prints TAP. No test sleeps for a fixed time:
`wait` polls a condition until a deadline.

Nodes get generous timers, except in tests that are marked with `timing`. meson's default run leaves
out the cases in long_cases.txt.
"""

import argparse
import contextlib
import difflib
import glob
import os
import pathlib
import re
import signal
import socket
import sys
import tempfile
import time
import traceback
import types
import typing

TREE = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
sys.path.insert(0, os.path.join(TREE, "tools"))
# pylint: disable=wrong-import-position
from isolation import isolate  # noqa: E402
from local_cluster import programs  # noqa: E402
from local_cluster.process import HALTED, Process  # noqa: E402
from local_cluster.program import Program  # noqa: E402
from local_cluster.temporary_cluster import TemporaryCluster  # noqa: E402
from local_cluster.waiting import TimedOut, until  # noqa: E402
from readiness import Readiness  # noqa: E402

__all__ = ["TREE", "Program", "Scene", "Skip", "TimedOut", "hold_port", "main", "paused",
           "programs", "sized", "timing", "until", "wait"]

SECONDS_LEAST = 60  # that a test waits for something before it fails
IS_LONG = "--long" in sys.argv  # modules need it for their constants, before `main`


class Skip(Exception):
    """Raised by a test that cannot run on this machine; its text is the reason."""


def timing(test):
    """Marks a test that depends on how fast nodes react. They have the default timers, and it runs
    alone, in the suite `timing`."""
    test.is_timing = True
    return test


def is_timing(test) -> bool:
    return hasattr(test, "is_timing")


def sized(usual, *, long):
    """Chooses a count or a duration: the suite `long` repeats a test at a larger size."""
    return long if IS_LONG else usual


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

    def python(self) -> list[str]:
        """The command of an interpreter that can load this build's libringroad. A sanitized one
        needs the sanitizer's runtime from the start. Python's own leaks do not count."""
        runtime = os.environ.get("RINGROAD_SANITIZER_RUNTIME")
        preload = ["env", f"LD_PRELOAD={runtime} libstdc++.so.6", "LSAN_OPTIONS=detect_leaks=0"]
        return [*(preload if runtime else []), sys.executable]

    def ready(self, configs: typing.Iterable[str]) -> None:
        """Waits until these running nodes have links to each other and name one leader, and until
        their control processes report that."""
        readiness = Readiness(self, configs)
        wait(readiness.is_complete, SECONDS_LEAST, "the cluster to be ready", readiness)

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


@contextlib.contextmanager
def paused(*processes: Process) -> typing.Iterator[None]:
    """The processes stand still within the block, so a test can change their files."""
    try:
        for process in processes:
            process.signal(signal.SIGSTOP)
        wait(lambda: all(one.state() == HALTED for one in processes), 20, "processes to stop")
        yield
    finally:
        for process in processes:
            process.signal(signal.SIGCONT)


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


def collect_sanitizer_reports(folder: str) -> None:
    """Has all programs write them there: a test may not notice that one of its programs died."""
    os.chmod(folder, 0o1777)
    for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"):
        os.environ[name] = f"{os.environ.get(name, '')}:log_path={folder}/report"


def take_sanitizer_reports(folder: str) -> str:
    text = ""
    for path in glob.glob(f"{folder}/report.*"):
        text += pathlib.Path(path).read_text("utf-8", "replace")
        os.unlink(path)
    return text


def read_long_cases(path) -> dict[str, list[str]]:
    """The names of the cases, by their file."""
    blocks = re.findall(r"^(\w\S+)((?:\n  \w+)*)", pathlib.Path(path).read_text("utf-8"), re.M)
    return {file: names.split() for file, names in blocks}


def choose_tests(module: types.ModuleType) -> tuple[str, dict[str, typing.Callable]]:
    """Reads the command line. Returns the build directory, and the tests by name."""
    parser = argparse.ArgumentParser(description=module.__doc__, allow_abbrev=False)
    parser.add_argument("--build", required=True, help="meson's build directory")
    parser.add_argument("--timing", action="store_true", help="only the tests about timing")
    parser.add_argument("--long", action="store_true", help="all tests, at their full size")
    parser.add_argument("tests", nargs="*", help="names of tests; all when none is given")
    options = parser.parse_args()
    tests = {name: test for name, test in vars(module).items() if name.startswith("test_")}
    for name in set(options.tests) - set(tests):
        near = difflib.get_close_matches(name, tests, 1) or tests
        parser.error(f"no test is named {name}; did you mean {', '.join(near)}?")
    tests = {name: test for name, test in tests.items() if name in (options.tests or tests)}
    if options.long:
        return options.build, tests
    if listed := os.environ.get("RINGROAD_LONG_CASES"):
        own = "/".join(pathlib.Path(sys.argv[0]).resolve().parts[-2:])
        left_out = read_long_cases(listed).get(own, ())
        tests = {name: test for name, test in tests.items() if name not in left_out}
    # meson runs the timing tests of these files separately.
    timing_files = tuple(os.environ.get("RINGROAD_TIMING_FILES", "").split())
    if timing_files and any(map(is_timing, tests.values())):
        if not module.__file__.endswith(timing_files):
            parser.error("it has tests about timing; fix: add it to timing_files in "
                         "tests/meson.build")
    if timing_files or options.timing:
        tests = {name: test for name, test in tests.items() if is_timing(test) == options.timing}
    if not tests:
        parser.error("there is no test to run")
    return options.build, tests


def run_tests(build: str, tests: dict[str, typing.Callable], reports: str) -> int:
    """Returns how many failed."""
    print(f"1..{len(tests)}", flush=True)
    failed, scene = 0, None
    timers = ["default" if is_timing(test) else "generous" for test in tests.values()] + [None]
    for number, (name, test) in enumerate(tests.items(), 1):
        os.environ["RINGROAD_TIMERS"] = timers[number - 1]
        scene = scene or Scene(build)
        scene.is_kept = False
        begun, skip, failure = time.monotonic(), "", ""
        try:
            test(scene)
        except Skip as reason:
            skip = " # SKIP " + " ".join(str(reason).split())
        except Exception:  # pylint: disable=broad-except
            failure = f"{traceback.format_exc()}{last_words(scene)}"
        finally:
            if scene.is_kept and not failure and timers[number] == timers[number - 1]:
                scene.rest()
            else:
                scene.close()
                scene = None
        failure = take_sanitizer_reports(reports) + failure
        print(f"not ok {number} - {name}" if failure else f"ok {number} - {name}{skip}")
        print(f"# {time.monotonic() - begun:.1f} s", flush=True)
        if failure:
            failed += 1
            # To stderr: meson prints that of a failed test, but not the TAP.
            print(f"{name}:\n{failure}", file=sys.stderr, flush=True)
    return failed


def main(module: types.ModuleType, on_disk: bool = False, is_isolated: bool = True) -> None:
    """`on_disk` is for tests of storage. Tests that download packages cannot be isolated."""
    build, tests = choose_tests(module)
    if is_isolated:
        isolate((TREE, build), on_disk)
    # nohup and background jobs ignore these signals. The tested programs must not inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # So meson ends a test that takes too long. Deployments would outlive it and slow the next ones.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    signal.signal(signal.SIGQUIT, signal.SIG_DFL)
    with tempfile.TemporaryDirectory() as reports:
        collect_sanitizer_reports(reports)
        failed = run_tests(build, tests, reports)
    sys.exit(1 if failed else 0)

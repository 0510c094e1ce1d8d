#!/usr/bin/env python3
"""Runs the suites of a build directory and counts test cases.

meson counts executables; people count cases. So each suite is run by `meson test` with a log of its
own, and the cases are read from the JUnit file meson writes. A program that crashed or ran out of
time leaves no cases behind, or only those that passed: it counts as one failure of its own.

The tests with EAL in their own process run one at a time: they poll. Those of real processes mostly
wait, so there are more at a time than CPUs. Simulations read no clock: they run beside the other
suites, in the time that those leave. The last line printed is `N passed, N failed[, N skipped]`.
Used by tools/test, which builds first.
"""
import argparse
import compileall
import concurrent.futures
import dataclasses
import glob
import json
import os
import subprocess
import sys
import time
import xml.etree.ElementTree as ElementTree

import unchanged_tests
from local_cluster.programs import search_path

ORDER = ["tidy", "unit", "scenarios", "sim", "model", "fuzz", "pmd", "e2e"]
ONE_AT_A_TIME = {"pmd"}
# Some unit tests wait. Much of e2e's CPU time is polling, which shrinks beside others.
JOBS_PER_CPU = {"unit": 1.5, "e2e": 2.5}
PATIENCE = {"unit": 2, "e2e": 2}  # times their limit when they run alone
BESIDE = {"sim", "model"}
BESIDE_PATIENCE = 20  # times their usual limit
# meson has malloc fill all memory, which takes simulations a third of their time. The build with
# AddressSanitizer finds what that would.
ENVIRONMENTS = {"sim": {"MALLOC_PERTURB_": "0"}}
# Tests start Python a thousand times, and those processes store no bytecode.
MODULES = ("local_cluster", "python/ringroad")
# meson gives each test a session, which Linux may schedule as a group.
WHEN_IDLE = """sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec chrt --idle 0 "$@"' sh"""
BAD = {"FAIL", "TIMEOUT", "ERROR", "INTERRUPT", "UNEXPECTEDPASS"}
REASON_LINES = 60  # told again at the end for each test that failed
# GoogleTest's lines about cases that began or passed.
UNEVENTFUL = ("[ RUN      ]", "[       OK ]", "[----------]", "[==========]")


@dataclasses.dataclass
class Count:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def add(self, other):
        self.passed += other.passed
        self.failed += other.failed
        self.skipped += other.skipped

    def __str__(self):
        text = f"{self.passed} passed, {self.failed} failed"
        return text + (f", {self.skipped} skipped" if self.skipped else "")


def count_case(case, count):
    """Adds one JUnit <testcase>."""
    if case.get("status") == "notrun":  # a DISABLED_ test of GoogleTest
        return
    if case.find("failure") is not None or case.find("error") is not None:
        count.failed += 1
    elif case.find("skipped") is not None or case.get("result") == "skipped":
        count.skipped += 1
    else:
        count.passed += 1


def reason_of(run):
    """What a test that failed said of it, without what passed."""
    said = (run.get("stderr") or run.get("stdout") or "").splitlines()
    return [line for line in said if line.strip() and not line.startswith(UNEVENTFUL)]


def count_log(json_path, junit_path):
    """The cases of one `meson test` run, and (name, reason) of the tests that failed."""
    with open(json_path, encoding="utf-8") as lines:
        runs = [json.loads(line) for line in lines if line.strip()]
    cases = {run["name"]: Count() for run in runs}
    whole = set()  # tests that meson could only record as a whole
    if os.path.exists(junit_path):
        for suite in ElementTree.parse(junit_path).getroot().iter("testsuite"):
            # "<project>.<test>[.<suite>]", or "<project>" with one case a test.
            name = suite.get("name", "")
            tests = [t for t in cases if f".{t}." in name + "."]
            owner = max(tests, key=len, default=None)
            for case in suite.iter("testcase"):
                if owner is not None:
                    count_case(case, cases[owner])
                elif case.get("name") in cases:
                    whole.add(case.get("name"))
    total = Count()
    failed = []
    for run in runs:
        count = cases[run["name"]]
        bad = run["result"] in BAD
        if run["name"] in whole or count == Count():
            skipped = run["result"] == "SKIP"
            count = Count(not bad and not skipped, bad, skipped)
        elif bad and count.failed == 0:
            count.failed = 1
        if bad:
            failed.append((f"{run['name']} ({run['result'].lower()})", reason_of(run)))
        total.add(count)
    return total, failed


def passed_in(build_dir: str, suite: str) -> set[str]:
    """The names of the tests that passed in this run of the suite."""
    runs = []
    for path in glob.glob(f"{glob.escape(build_dir)}/meson-logs/testlog-{suite}*.json"):
        with open(path, encoding="utf-8") as lines:
            runs += [json.loads(line) for line in lines if line.strip()]
    # Later releases of meson put the suite before the name.
    return {run["name"].split(" / ")[-1] for run in runs if run["result"] == "OK"}


def suites_of(test):
    """meson says "project:suite"."""
    return [suite.split(":")[-1] for suite in test["suite"]]


def needs_of(tests: list[dict], targets: list[dict], build_dir: str) -> list[str]:
    """What ninja has to build for `tests`. Those of e2e start any program: they need all."""
    if any(suites_of(test)[0] == "e2e" for test in tests):
        return ["all"]
    files = {target["id"]: target["filename"] for target in targets}
    return sorted({os.path.relpath(path, build_dir)
                   for test in tests for target in test["depends"] for path in files[target]})


def introspect(build_dir: str, what: str) -> list[dict]:
    return json.loads(subprocess.run(["meson", "introspect", what, build_dir],
                                     stdout=subprocess.PIPE, check=True).stdout)


def cpu_ticks() -> tuple[int, int]:
    """Of all CPUs since the machine's start: all, and those without work."""
    with open("/proc/stat", encoding="ascii") as file:
        ticks = [int(word) for word in file.readline().split()[1:9]]
    return sum(ticks), ticks[3] + ticks[4]


def run_suite(build_dir, suite, selection, arguments, is_beside=False):
    """One `meson test` of `selection`, reported under the suite's name. One that runs beside others
    prints nothing until it has ended."""
    base = f"testlog-{suite}"
    logs = os.path.join(build_dir, "meson-logs")
    wrapped = "-sh" * is_beside  # meson adds the name of a wrapper
    paths = [os.path.join(logs, base + wrapped + end) for end in (".json", ".junit.xml")]
    jobs = 1 if suite in ONE_AT_A_TIME else int(arguments.jobs * JOBS_PER_CPU.get(suite, 1))
    patience = BESIDE_PATIENCE if is_beside else PATIENCE.get(suite, 1)
    command = ["meson", "test", "-C", build_dir, "--no-rebuild", "--logbase", base,
               "--print-errorlogs", "--num-processes", str(jobs),
               "--timeout-multiplier", str(arguments.timeout_multiplier * patience),
               *["--wrapper", WHEN_IDLE] * is_beside, *selection]
    started = time.monotonic()
    ticks_before, idle_before = cpu_ticks()
    done = subprocess.run(command, stdin=subprocess.DEVNULL, check=False, text=True,
                          errors="replace", stdout=subprocess.PIPE if is_beside else None,
                          env={**os.environ, "PATH": search_path(), **ENVIRONMENTS.get(suite, {})})
    code = done.returncode
    ticks, idle = cpu_ticks()
    busy = 1 - (idle - idle_before) / max(ticks - ticks_before, 1)
    if not os.path.exists(paths[0]):
        count = Count(failed=1)
        failed = [(f"meson test --suite {suite} (no log, exit code {code})", [])]
    else:
        count, failed = count_log(*paths)
        if code != 0 and not failed:
            count.failed += 1
            failed.append((f"meson test --suite {suite} (exit code {code})", []))
    print(f"{done.stdout or ''}suite {suite}: {count} in {time.monotonic() - started:.1f} s, "
          f"CPUs {busy:.0%} busy\n", flush=True)
    return count, failed


def run_all(runs: list[tuple[str, list[str]]], arguments: argparse.Namespace) -> dict:
    """Runs the selection of each suite. Returns what run_suite() does, by suite."""
    # Otherwise, if a program crashes now, the results of an earlier run would count as its own.
    for pattern in ("*.xml", "meson-logs/testlog-*"):
        for stale in glob.glob(os.path.join(glob.escape(arguments.build_dir), pattern)):
            os.remove(stale)
    for folder in MODULES:
        compileall.compile_dir(os.path.join(os.path.dirname(__file__), folder), quiet=2)
    ahead = [run for run in runs if run[0] not in BESIDE] or runs
    background = concurrent.futures.ThreadPoolExecutor(1)
    try:
        beside = {run[0]: background.submit(run_suite, arguments.build_dir, *run, arguments, True)
                  for run in runs if run not in ahead}
        results = {}
        for number, run in enumerate(ahead, 1):
            print(f"suite {run[0]} ({number} of {len(ahead)})", flush=True)
            results[run[0]] = run_suite(arguments.build_dir, *run, arguments)
        return results | {suite: future.result() for suite, future in beside.items()}
    finally:
        background.shutdown(cancel_futures=True)  # ctrl-C has reached the one that runs


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build_dir")
    parser.add_argument("suites", nargs="*", help="or tests by name; default: all suites")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--timeout-multiplier", type=int, default=1)
    parser.add_argument("--skip-unchanged", action="store_true",
                        help="leave out simulations that have passed as they are")
    parser.add_argument("--needs", action="store_true",
                        help="only print what ninja has to build for them")
    arguments = parser.parse_args()

    tests = introspect(arguments.build_dir, "--tests")
    # A test's first suite is its home; further ones are labels that can be asked for by name.
    homes = {suites_of(test)[0] for test in tests}
    known = homes.union(*(suites_of(test) for test in tests))
    names = {test["name"] for test in tests}
    wanted = arguments.suites or [s for s in ORDER if s in homes] + sorted(homes - set(ORDER))
    unknown = [word for word in wanted if word not in known and word not in names]
    if unknown:
        print(f"no suite or test is named {', '.join(unknown)}; suites: {' '.join(sorted(known))}",
              file=sys.stderr)
        return 2
    if arguments.needs:
        chosen = [test for test in tests
                  if test["name"] in wanted or not set(suites_of(test)).isdisjoint(wanted)]
        needs = needs_of(chosen, introspect(arguments.build_dir, "--targets"), arguments.build_dir)
        print("\n".join(needs))
        return 0
    runs = {suite: ["--suite", suite] for suite in wanted if suite in known}
    runs["named"] = [name for name in wanted if name not in known]
    total = Count()
    skips = arguments.skip_unchanged and "sim" in runs
    commands = {test["name"]: test["cmd"] for test in tests if skips and "sim" in suites_of(test)}
    marks = {name: unchanged_tests.mark_of(command) for name, command in commands.items()}
    if skips:
        runs["sim"] = [name for name, mark in marks.items() if not mark.exists()]
        total.skipped = len(marks) - len(runs["sim"])
        print(f"{total.skipped} of {len(marks)} simulations have passed as they are: skipped")

    failed = []
    results = run_all([run for run in runs.items() if run[1]], arguments)
    for count, bad in results.values():
        total.add(count)
        failed += bad
    for name in passed_in(arguments.build_dir, "sim") & marks.keys():
        unchanged_tests.remember(marks[name], commands[name])
    for name, reason in failed:
        print(f"failed: {name}")
        for line in reason[:REASON_LINES]:
            print(f"  {line}")
    print(total)
    return 0 if (total.passed or marks) and not total.failed else 1


if __name__ == "__main__":
    sys.exit(main())

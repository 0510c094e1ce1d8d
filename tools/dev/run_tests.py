#!/usr/bin/env python3
"""Runs the suites of a build directory and counts test cases.

meson counts executables; people count cases. So each suite is run by `meson test` with a log of its
own, and the cases are read from the JUnit file meson writes. A program that crashed or ran out of
time leaves no cases behind, or only those that passed: it counts as one failure of its own.

A skip that tests/allowed_skips.txt does not list counts as a failure. The last line printed is
`N passed, N failed[, N skipped]`. Used by tools/test, which builds first.
"""
import argparse
import compileall
import dataclasses
import difflib
import functools
import glob
import json
import os
import re
import subprocess
import sys
import time
import typing
import xml.etree.ElementTree as ElementTree

sys.path.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import allowed_skips
from local_cluster.programs import search_path

ORDER = ["tidy", "unit", "scenarios", "sim", "model", "fuzz", "pmd", "e2e", "timing"]
ON_REQUEST = ["long", "containers"]  # for .ci/run --full
OF_PROCESSES = {"e2e", "timing", "containers", "long-e2e"}
LISTS_ITS_NEEDS = "sanitized"  # the label of the e2e tests that CI builds a second time
ONE_AT_A_TIME = {"timing"}  # they depend on having a CPU
# These wait part of the time.
JOBS_PER_CPU = {"tidy": 1.5, "unit": 1.5, "pmd": 1.5, "e2e": 2.5, "long": 1.5}
TIMEOUT_MULTIPLIER = 2  # the tests' limits are for an idle machine
# meson has malloc fill all memory, which takes simulations a third of their time, and slows each
# start of a program. The build with AddressSanitizer finds what that would.
ENVIRONMENTS = dict.fromkeys(("sim", "e2e", "long"), {"MALLOC_PERTURB_": "0"})
# Tests start Python a thousand times, and those processes store no bytecode.
MODULES = ("local_cluster", "python/ringroad")
BAD = {"FAIL", "TIMEOUT", "ERROR", "INTERRUPT", "UNEXPECTEDPASS"}
SLOWEST_SHOWN = 10
REASON_LINES = 60  # told again at the end for each test that failed
# Lines of GoogleTest and TAP about cases that began or passed.
UNEVENTFUL = ("[ RUN      ]", "[       OK ]", "[----------]", "[==========]", "ok ", "# ", "1..")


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


def skip_reason(case: ElementTree.Element) -> str:
    """GoogleTest puts it behind a file and line; for TAP, meson keeps it as the case's output."""
    skipped = case.find("skipped")
    text = (skipped is not None and skipped.get("message")) or case.findtext("system-out") or ""
    return " ".join(re.sub(r"^\S+:\d+\s", "", text).split())


def count_case(case, count, skips):
    """Adds one JUnit <testcase>. `skips` gets the name and the reason of a skipped one."""
    if case.find("failure") is not None or case.find("error") is not None:
        count.failed += 1
    elif case.find("skipped") is not None or case.get("status") == "notrun":  # or DISABLED_
        count.skipped += 1
        skips.append((f"{case.get('classname')} {case.get('name')}", skip_reason(case)))
    else:
        count.passed += 1


def reason_of(run):
    """What a test that failed said of it, without what passed."""
    said = (run.get("stdout") or "").splitlines() + (run.get("stderr") or "").splitlines()
    return [line for line in said if line.strip() and not line.startswith(UNEVENTFUL)]


def count_log(json_path, junit_path, may_skip):
    """The cases of one `meson test` run, and (name, reason) of the tests that failed."""
    with open(json_path, encoding="utf-8") as lines:
        runs = [json.loads(line) for line in lines if line.strip()]
    cases = {run["name"]: Count() for run in runs}
    whole = set()  # tests that meson could only record as a whole
    skips = []
    if os.path.exists(junit_path):
        for suite in ElementTree.parse(junit_path).getroot().iter("testsuite"):
            # "<project>.<test>[.<suite>]", or "<project>" with one case a test.
            name = suite.get("name", "")
            tests = [t for t in cases if f".{t}." in name + "."]
            owner = max(tests, key=len, default=None)
            for case in suite.iter("testcase"):
                if owner is not None:
                    count_case(case, cases[owner], skips)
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
            if skipped:
                skips.append((run["name"], " ".join(reason_of(run)[-1:])))
        elif bad and count.failed == 0:
            count.failed = 1
        if bad:
            failed.append((f"{run['name']} ({run['result'].lower()})", reason_of(run)))
        total.add(count)
    for name, reason in skips:
        if not may_skip(reason):
            total.add(Count(failed=1, skipped=-1))
            failed.append((f"{name} (skipped)", [
                reason, "fix: provide what it needs, or add a line to tests/allowed_skips.txt"]))
    return total, failed


def suites_of(test):
    """meson says "project:suite"."""
    return [suite.split(":")[-1] for suite in test["suite"]]


def choose(tests: list[dict], words: list[str]) -> list[dict]:
    """The tests that have one of the words as their name or suite, or as SUITE:NAME. A test runs in
    its first suite; further ones are labels. Raises LookupError for a word that names none."""
    def names_of(test: dict) -> set[str]:
        return {test["name"], f"{suites_of(test)[0]}:{test['name']}", *suites_of(test)}

    known = set().union(*map(names_of, tests))
    for word in words:
        if word not in known:
            near = difflib.get_close_matches(word, known, 1)
            raise LookupError(f"no suite or test is named {word}; " + (
                f"did you mean {near[0]}?" if near else f"suites: {' '.join(ORDER + ON_REQUEST)}"))
    if not words:
        return [test for test in tests if suites_of(test)[0] not in ON_REQUEST]
    return [test for test in tests if names_of(test).intersection(words)]


def needs_of(tests: list[dict], targets: list[dict], build_dir: str) -> list[str]:
    """What ninja has to build for `tests`. Those of real processes may start any program of the
    product, and any of their own helpers, unless they have the label LISTS_ITS_NEEDS."""
    files = {target["id"]: [os.path.relpath(path, build_dir) for path in target["filename"]]
             for target in targets}
    needs = {path for test in tests for target in test["depends"] for path in files[target]}
    if any(OF_PROCESSES.intersection(suites_of(test)) and LISTS_ITS_NEEDS not in suites_of(test)
           for test in tests):
        needs.update(path for target in targets if target["build_by_default"]
                     for path in files[target["id"]] if not re.match("perf/|tests/(?!e2e/)", path))
    return sorted(needs)


def introspect(build_dir: str, what: str) -> list[dict]:
    return json.loads(subprocess.run(["meson", "introspect", what, build_dir],
                                     stdout=subprocess.PIPE, check=True).stdout)


def cpu_ticks() -> tuple[int, int]:
    """Of all CPUs since the machine's start: all, and those without work."""
    with open("/proc/stat", encoding="ascii") as file:
        ticks = [int(word) for word in file.readline().split()[1:9]]
    return sum(ticks), ticks[3] + ticks[4]


def run_suite(suite: str, names: list[str], arguments: argparse.Namespace,
              may_skip: typing.Callable[[str], bool]) -> tuple[Count, list[tuple[str, list[str]]]]:
    """One `meson test` of these tests of the suite."""
    base = f"testlog-{suite}"
    logs = os.path.join(arguments.build_dir, "meson-logs")
    paths = [os.path.join(logs, base + end) for end in (".json", ".junit.xml")]
    jobs = 1 if suite in ONE_AT_A_TIME else int(arguments.jobs * JOBS_PER_CPU.get(suite, 1))
    command = ["meson", "test", "-C", arguments.build_dir, "--no-rebuild", "--logbase", base,
               "--print-errorlogs", "--num-processes", str(jobs),
               "--timeout-multiplier", str(arguments.timeout_multiplier * TIMEOUT_MULTIPLIER),
               "--suite", suite, *["--no-suite", "timing"] * (suite == "e2e"), *names]
    started = time.monotonic()
    ticks_before, idle_before = cpu_ticks()
    code = subprocess.call(command, stdin=subprocess.DEVNULL,
                           env={**os.environ, "PATH": search_path(), **ENVIRONMENTS.get(suite, {})})
    ticks, idle = cpu_ticks()
    busy = 1 - (idle - idle_before) / max(ticks - ticks_before, 1)
    if not os.path.exists(paths[0]):
        count = Count(failed=1)
        failed: list = [(f"meson test --suite {suite} (no log, exit code {code})", [])]
    else:
        count, failed = count_log(paths[0], paths[1], may_skip)
        if code != 0 and not failed:
            count.failed += 1
            failed.append((f"meson test --suite {suite} (exit code {code})", []))
    print(f"suite {suite}: {count} in {time.monotonic() - started:.1f} s, "
          f"CPUs {busy:.0%} busy\n", flush=True)
    return count, failed


def slowest(build_dir: str) -> list[str]:
    """The tests of this run that took longest. meson prints the time of each as it ends."""
    runs = []
    for path in glob.glob(os.path.join(glob.escape(build_dir), "meson-logs/testlog-*.json")):
        with open(path, encoding="utf-8") as lines:
            runs += [json.loads(line) for line in lines if line.strip()]
    runs.sort(key=lambda run: -run["duration"])
    return [f"{run['duration']:5.0f} s  {run['name']}" for run in runs[:SLOWEST_SHOWN]]


def run_all(tests: list[dict], arguments: argparse.Namespace) -> Count:
    """Runs them suite by suite, and then repeats why those failed that did."""
    # Otherwise, if a program crashes now, the results of an earlier run would count as its own.
    for pattern in ("*.xml", "meson-logs/testlog-*"):
        for stale in glob.glob(os.path.join(glob.escape(arguments.build_dir), pattern)):
            os.remove(stale)
    for folder in MODULES:
        compileall.compile_dir(os.path.join(os.path.dirname(__file__), "..", folder), quiet=2)
    options = introspect(arguments.build_dir, "--buildoptions")
    is_sanitized = any(one["name"] == "sanitize" and one["value"] != "none" for one in options)
    may_skip = functools.partial(allowed_skips.is_allowed, rules=allowed_skips.read_rules(),
                                 holds=allowed_skips.conditions(is_sanitized))
    suites = sorted({suites_of(test)[0] for test in tests}, key=(ORDER + ON_REQUEST).index)
    total, failed = Count(), []
    for number, suite in enumerate(suites, 1):
        print(f"suite {suite} ({number} of {len(suites)})", flush=True)
        names = [test["name"] for test in tests if suites_of(test)[0] == suite]
        count, bad = run_suite(suite, names, arguments, may_skip)
        total.add(count)
        failed += bad
    if len(tests) > SLOWEST_SHOWN:
        print("slowest tests:", *slowest(arguments.build_dir), sep="\n")
    for name, reason in failed:
        print(f"failed: {name}", *reason[:REASON_LINES], sep="\n  ")
    return total


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build_dir")
    parser.add_argument("suites", nargs="*", help="or tests by name; default: all suites")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument("--timeout-multiplier", type=int, default=1)
    parser.add_argument("--needs", action="store_true",
                        help="only print what ninja has to build for them")
    arguments = parser.parse_args()

    try:
        tests = choose(introspect(arguments.build_dir, "--tests"), arguments.suites)
    except LookupError as error:
        print(error, file=sys.stderr)
        return 2
    if arguments.needs:
        targets = introspect(arguments.build_dir, "--targets")
        print("\n".join(needs_of(tests, targets, arguments.build_dir)))
        return 0
    total = run_all(tests, arguments)
    print(total)
    return 0 if total.passed and not total.failed else 1


if __name__ == "__main__":
    sys.exit(main())

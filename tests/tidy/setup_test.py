#!/usr/bin/env python3
"""Which packages tools/setup would install for whom, on a stand-in for dpkg."""
import os
import subprocess
import sys
import tempfile

import tap
from perf_stand_ins import script

SETUP = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "tools", "setup")


def plan(*options: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        script(folder, "dpkg-query", "exit 0\n")
        script(folder, "apt-get", "exit 0\n")
        run = subprocess.run([SETUP, "--dry-run", *options], stdout=subprocess.PIPE, text=True,
                             env=dict(os.environ, PATH=f"{folder}:{os.environ['PATH']}"),
                             check=True)
    return run.stdout


def missing(*options: str) -> set[str]:
    return set(plan(*options).splitlines()[0].split(": ")[-1].split())


def test_packages_of_each_use():
    """Cards and tests each add packages of their own to those of the build."""
    build, cards, tests = missing(), missing("--cards"), missing("--tests")
    assert "meson" in build and not {"driverctl", "libgtest-dev"} & build, build
    assert cards - build == {"driverctl"}, cards
    assert build < tests and "libgtest-dev" in tests and "driverctl" not in tests, tests
    assert missing("--tests", "--cards") == cards | tests
    assert build < missing("--perf") < tests and "chromium" not in missing("--perf")


def test_apt_is_asked_for_exactly_the_missing_packages() -> None:
    command = plan().splitlines()[1]
    assert set(command.split("--no-install-recommends")[1].split()) == missing(), command
    assert "libdpdk-dev" in missing()


def test_npm_installs_once_and_may_fail() -> None:
    with tempfile.TemporaryDirectory() as folder:
        script(folder, "dpkg-query", 'shift 3; printf "ii %s\\n" "$@"\n')  # nothing is missing
        script(folder, "apt-get", "exit 1\n")
        environment = dict(os.environ, PATH=f"{folder}:{os.environ['PATH']}", XDG_CACHE_HOME=folder)
        for npm, is_tried, is_installed in (("exit 1", True, False), ("exit 0", True, True),
                                            ("exit 1", False, True)):
            script(folder, "npm", npm + "\n")
            run = subprocess.run([SETUP, "--tests"], capture_output=True, text=True,
                                 env=environment, check=True)
            assert ("installing the packages of npm" in run.stdout) == is_tried, run
            assert os.path.exists(f"{folder}/ringroad/npm/package.json") == is_installed, run


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))

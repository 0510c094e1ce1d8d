#!/usr/bin/env python3
"""Which packages tools/setup would install for whom, on a stand-in for dpkg, and which systems it
and the quickstart refuse."""
import os
import shutil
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
    assert missing("--tarball") - build == {"patchelf"} < tests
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


def on_system(program: str, *options: str, without: str = "", **stand_ins: str) -> tuple[int, str]:
    """Runs a script of tools/ with stand-ins on PATH, and asserts that it installs nothing."""
    with tempfile.TemporaryDirectory() as folder:
        bodies = {"getconf": "echo glibc 2.35", "unshare": "exit 1",
                  "sudo": '[ "$1" = -n ] || exec "$@"',
                  "python3": f'exec {sys.executable} "$@"', "apt-get": f"touch {folder}/installed",
                  **stand_ins}
        for name, body in bodies.items():
            if name != without:
                script(folder, name, body + "\n")
        for name in "bash chmod dirname dpkg grep mktemp realpath rm touch uname".split():
            if name not in bodies:
                os.symlink(shutil.which(name), f"{folder}/{name}")
        run = subprocess.run([os.path.join(os.path.dirname(SETUP), program), *options], text=True,
                             stdin=subprocess.DEVNULL, capture_output=True, check=False,
                             env={"PATH": folder, "RINGROAD_RUNTIME_DIR": folder})
        assert not os.path.exists(f"{folder}/installed"), run
    assert "nothing was installed" in run.stderr and "Traceback" not in run.stderr, run
    return run.returncode, run.stderr


def test_setup_refuses_other_systems() -> None:
    """Setup refuses an older system, one without apt, and another CPU, before it calls apt."""
    for system, text in (({}, "older than Debian 12's"), ({"without": "apt-get"}, "neither Debian"),
                         ({"uname": "echo aarch64"}, "needs an x86-64 CPU")):
        code, said = on_system("setup", **system)
        assert code == 3 and text in said, (system, code, said)


def test_setup_refuses_an_older_or_missing_compiler() -> None:
    for compiler in ({"c++": "echo 'COLLECT_GCC=c++'; echo 'gcc version 15.2.0'"}, {}):
        code, said = on_system("setup", getconf="echo glibc 2.36", **compiler)
        assert code == 4 and "needs GCC 16" in said and "fix: " in said, (compiler, code, said)


def test_quickstart_says_why_it_cannot_fall_back() -> None:
    """Where the tarball cannot be built or run, the quickstart gives a fix and installs nothing."""
    for system, text in (({"getconf": "echo glibc 2.31"}, "needs glibc 2.34"),
                         ({"getconf": "exit 1", "without": "apt-get"}, "has no glibc"),
                         ({"uname": "echo aarch64"}, "does not run on aarch64"),
                         ({"python3": "exit 1"}, "needs Python 3.9"),
                         ({"without": "apt-get"}, "needs mmdebstrap"),
                         ({}, "needs mount and PID namespaces")):
        code, said = on_system("quickstart", **system)
        assert code == 1 and text in said and "fix: " in said, (system, code, said)


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))

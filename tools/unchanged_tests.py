"""Remembers the simulations that have passed on this machine, for `tools/test --skip-unchanged`.

A simulation reads no file, and its seeds are among its arguments. So its program, libraries,
arguments and the CPU's features decide its result. Their hash names a mark in FOLDER.
"""
import hashlib
import os
import pathlib
import re
import subprocess

FOLDER = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"),
                      "ringroad", "sim")
SETTINGS = ("RINGROAD_", "GTEST_", "ASAN_", "UBSAN_", "TSAN_")  # of the environment


def mark_of(command: list[str]) -> pathlib.Path:
    program, *arguments = command
    linked = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
    features = re.findall(r"^flags.*", pathlib.Path("/proc/cpuinfo").read_text("utf-8"), re.M)[:1]
    settings = sorted(item for item in os.environ.items() if item[0].startswith(SETTINGS))
    whole = hashlib.sha256(repr((arguments, features, settings)).encode())
    for path in (program, *re.findall(r"=> (/.*) \(0x", linked)):
        whole.update(hashlib.sha256(pathlib.Path(path).read_bytes()).digest())
    return FOLDER / whole.hexdigest()


def remember(mark: pathlib.Path, command: list[str]) -> None:
    """`mark` is from before the run. Nothing is kept if the program was built again since."""
    if mark == mark_of(command):
        mark.parent.mkdir(parents=True, exist_ok=True)
        mark.touch()

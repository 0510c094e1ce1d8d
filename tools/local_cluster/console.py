"""Prints for deploy_distributed.sh: steps to stdout, problems and their mends to stderr."""
from __future__ import annotations

import errno
import os
import subprocess
import sys
import typing

from local_cluster.place import MAIN
from local_cluster.waiting import Failed

NAME = os.path.basename(MAIN)


def say(text: str = "", stream: typing.TextIO | None = None) -> None:
    """To stdout if there is no other stream. A reader that ends early, like head, ends no work.
    Neither does a terminal that has hung up."""
    stream = stream or sys.stdout
    try:
        print(text + "\n", end="", file=stream, flush=True)  # one write, also from threads
    except OSError as error:
        if error.errno not in (errno.EPIPE, errno.EIO):
            raise
        os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())


def warn(text: str, mend: str = "") -> None:
    say(f"{NAME}: {text}", sys.stderr)
    if mend:
        say(f"  fix: {mend}", sys.stderr)


def last_lines(path: str, count: int = 20) -> str:
    """`path` may also be a command that prints a unit's journal."""
    if path.startswith("journalctl "):
        return subprocess.run([*path.split(), "-n", str(count), "-o", "cat", "--no-pager"],
                              capture_output=True, text=True, errors="replace", check=False).stdout
    with open(path, encoding="utf-8", errors="replace") as file:
        return "".join(file.readlines()[-count:])


def report(failed: Failed) -> None:
    for line in str(failed).splitlines():
        warn(line)
    if failed.log:
        warn(f"--- the end of {failed.log}:")
        say(last_lines(failed.log).removesuffix("\n"), sys.stderr)
    for note in failed.notes:
        warn(note)
    if failed.mend:
        say(f"  fix: {failed.mend}", sys.stderr)


def count_nodes(count: int) -> str:
    return "1 node" if count == 1 else f"{count} nodes"

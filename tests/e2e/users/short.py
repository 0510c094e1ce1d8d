"""A short program: writes keys, and ends in one way or another.

usage: short.py NODE COUNT [processes | killed | leases | threads]

Each write is that of a process of its own, forked from this one, which costs little. "killed": they
do not come to their ends. "leases": each also leaves a lease of a day behind. "threads": each has
only a registry of its own, which is quicker.
"""
from __future__ import annotations

import concurrent.futures
import os
import signal
import sys

import ringroad

DAY = 86_400
AT_ONCE = 4


def write(node: int, number: int, how: str) -> None:
    registry = ringroad.Registry(node)
    registry.put(f"short/{number}", how)
    if how == "leases":
        registry.lease(DAY)
    if how == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    registry.close()


def has_ended_well() -> bool:
    """Waits for one of them."""
    return os.waitstatus_to_exitcode(os.wait()[1]) in (0, -signal.SIGKILL)


def main() -> None:
    node, count, how = int(sys.argv[1]), int(sys.argv[2]), "".join(sys.argv[3:])
    if how == "threads":
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as threads:
            done = list(threads.map(lambda number: write(node, number, how), range(count)))
        print(f"{len(done)} of {count}", flush=True)
        return
    ended = 0
    for number in range(count):
        if number >= AT_ONCE:
            ended += has_ended_well()
        child = os.fork()
        if child == 0:
            try:
                write(node, number, how)
                os._exit(0)  # pylint: disable=protected-access
            except ringroad.RingroadError as error:
                print(error, flush=True)
                os._exit(1)  # pylint: disable=protected-access
    ended += sum(has_ended_well() for _ in range(min(count, AT_ONCE)))
    print(f"{ended} of {count}", flush=True)


if __name__ == "__main__":
    main()

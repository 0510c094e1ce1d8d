"""The CPUs and hugepages of this machine, as a deployment uses them.

When the machine has less than requested, the reason is printed, and the deployment goes on. Tests
set RINGROAD_RESERVE_ROOT to a folder with another /sys and /proc, as for hugepages/reserve.
"""
from __future__ import annotations

import glob
import os
import re
import subprocess

from local_cluster.console import say, warn

Pages = dict[int, int]  # hugepages of 2 MB, by NUMA node
IO_LCORES_MAX = 1  # of a node that shares the machine with others


def _read(path: str) -> str:
    try:
        with open(path, encoding="utf-8") as file:
            return file.read().strip()
    except OSError:
        return ""


def report_cpus(cluster_size: int, threads: int | None) -> None:
    cpus = len(os.sched_getaffinity(0))
    if threads and threads > IO_LCORES_MAX:
        say(f"threads  {threads} a node asked for, {IO_LCORES_MAX} given: nodes that share a "
            f"machine have one io lcore each (and this one lends {cpus} CPUs)")
    if cluster_size + 1 > cpus:
        say(f"CPUs     {cpus} are shared by the io lcores of {cluster_size} nodes and the fabric; "
            "each sleeps when idle")


def on_numa_node(node: int) -> list[str]:
    """The prefix that runs a dataplane on one NUMA node. A cluster's nodes are spread over them."""
    lists = sorted(glob.glob("/sys/devices/system/node/node*/cpulist"))
    cpus = [text for text in map(_read, lists) if text]
    if len(cpus) < 2:
        return []
    prefix = ["taskset", "-c", cpus[(node - 1) % len(cpus)]]
    may = subprocess.run([*prefix, "true"], stderr=subprocess.DEVNULL, check=False).returncode == 0
    return prefix if may else []


# ---- hugepages ----

def _root() -> str:
    return os.environ.get("RINGROAD_RESERVE_ROOT", "")


def _whole_machine() -> str:
    return f"{_root()}/sys/kernel/mm/hugepages/hugepages-2048kB"


def _page_folders() -> dict[int, str]:
    """The kernel's folders with the page counts, by NUMA node."""
    found = {int(re.findall(r"/node(\d+)/", path)[0]): path for path in glob.glob(
        f"{_root()}/sys/devices/system/node/node[0-9]*/hugepages/hugepages-2048kB")}
    whole = _whole_machine()
    return dict(sorted(found.items())) or ({0: whole} if os.path.isdir(whole) else {})


def _read_count(path: str) -> int:
    return int(_read(path) or 0)


def count_pages() -> Pages:
    return {node: _read_count(f"{path}/nr_hugepages") for node, path in _page_folders().items()}


def count_free_pages() -> Pages:
    """Free pages that no program has reserved. The kernel counts reserved ones only in all."""
    left = (_read_count(f"{_whole_machine()}/free_hugepages")
            - _read_count(f"{_whole_machine()}/resv_hugepages"))
    pages = {}
    for node, path in _page_folders().items():
        pages[node] = max(0, min(_read_count(f"{path}/free_hugepages"), left))
        left -= pages[node]
    return pages


def has_hugetlbfs() -> bool:
    return " hugetlbfs " in _read(f"{_root()}/proc/mounts")


def reserve_pages(program: str, pages: int, dry_run: bool) -> str:
    """Reserves that many on each NUMA node if possible. Returns the nodes' memory mode."""
    before = count_pages()
    done = subprocess.run([program, "--pages", str(pages)] + ["--dry-run"] * dry_run, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    told = done.stdout.strip()
    if done.returncode == 0:
        say(f"pages    {pages} hugepages of 2 MB, free on each NUMA node")
        say("         " + told.replace("\n", "\n         "))
        if count_pages() != before:
            say("         destroy gives back what this added")
        return "auto"
    free = sum(count_free_pages().values())
    reason = told.split("\n", 1)[0].split(": ", 1)[-1]
    say(f"pages    {pages} asked for, {free} given: {reason}")
    if "fix: " in told:
        say(f"         fix: {told.rsplit('fix: ', 1)[1]}")
    if free > 0:
        say("         nodes take what is there and do without (no-huge) when it is not enough")
        return "auto"
    say("         nodes run without hugepages (no-huge), which is slower")
    return "none"


def give_pages_back(before: Pages, after: Pages, dry_run: bool) -> None:
    """Gives back the pages that were added between the two counts. Pages in use stay."""
    free = count_free_pages()
    for node, now in count_pages().items():
        added = min(after.get(node, 0) - before.get(node, 0), now)
        if added <= 0:
            continue
        left = now - min(added, free[node])
        if dry_run:
            say(f"would lower hugepages of NUMA node {node}: {now} to {left}")
            continue
        path = f"{_page_folders()[node]}/nr_hugepages"
        try:
            with open(path, "w", encoding="ascii") as file:
                file.write(f"{left}\n")
            say(f"pages    NUMA node {node}: {now} -> {left} hugepages")
        except OSError:
            warn(f"NUMA node {node} keeps {added} hugepages that deploy added",
                 f"echo {left} | sudo tee {path}")


def unmount_pages(dry_run: bool) -> None:
    if dry_run:
        say("would unmount /dev/hugepages")
    elif subprocess.run(["umount", "/dev/hugepages"], stderr=subprocess.DEVNULL,
                        check=False).returncode != 0:
        warn("/dev/hugepages stays mounted, it is in use")
    else:
        say("pages    unmounted /dev/hugepages, which deploy had mounted")


def write_count(pages: Pages) -> str:
    """The format of the marker, like "0:512,1:512,"."""
    return "".join(f"{node}:{count}," for node, count in pages.items())


def read_count(text: str) -> Pages:
    return {int(node): int(count) for node, count in re.findall(r"(\d+):(\d+),", text)}

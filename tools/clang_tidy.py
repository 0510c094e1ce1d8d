#!/usr/bin/env python3
"""Runs clang-tidy-19 over the sources of a build directory, several at a time.

Sources that are compiled together are checked together, and named by the first of them. Headers
are seen through the sources that include them. What passed is checked again only when a source, a
header of ours, the options or the tool have changed. Sources that are as the first release had them
are left out, unless they are named. The latest changes come first. With --seconds, what there was
no time for is left for the next run on this machine.
"""
import argparse
import collections
import concurrent.futures
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
import typing

ROOT = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
CLANG_TIDY = "clang-tidy-19"
FIRST_RELEASE = "4811b6c"
PASSED = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"),
                      "ringroad", "clang-tidy")


def in_tree(path, build_dir):
    """The repository's name of a path of the build directory; None for what it does not hold."""
    whole = os.path.realpath(os.path.join(build_dir, path))
    relative = os.path.relpath(whole, os.path.realpath(ROOT))
    return None if relative.startswith(("..", "build")) else relative


def headers_of(build_dir):
    """What each object was compiled from, by ninja's record."""
    listing = subprocess.run(["ninja", "-C", build_dir, "-t", "deps"], check=True,
                             stdout=subprocess.PIPE, text=True).stdout
    headers = collections.defaultdict(list)
    current = ""
    for line in listing.splitlines():
        if line.startswith("    "):
            headers[current].append(line.strip())
        elif ": #deps" in line:
            current = line.split(": #deps")[0]
    return headers


def digest(path):
    if not os.path.exists(path):  # a header that is gone since the last build
        return ""
    with open(path, "rb") as file:
        return hashlib.sha256(file.read()).hexdigest()


class Unit(typing.NamedTuple):
    """What is compiled at once."""
    path: str  # as the build directory names it
    sources: list[str]  # as the repository does
    mark: str  # a hash of all that decides the result
    files: frozenset[str] = frozenset()  # its sources and headers in the repository


def sources_of(path, build_dir):
    """The repository's sources behind a compiled file: itself, or those that meson put together."""
    own = in_tree(path, build_dir)
    if own is not None:
        return [own]
    try:
        with open(os.path.join(build_dir, path), encoding="utf-8") as file:
            together = re.findall(r"^#include<(.+)>$", file.read(), re.M)
    except FileNotFoundError:  # generated when it is needed
        return []
    return [name for name in (in_tree(each, build_dir) for each in together) if name is not None]


def units_of(build_dir):
    with open(os.path.join(build_dir, "compile_commands.json"), encoding="utf-8") as file:
        entries = json.load(file)
    headers = headers_of(build_dir)
    version = subprocess.run([CLANG_TIDY, "--version"], check=True, stdout=subprocess.PIPE).stdout
    common = version + digest(os.path.join(ROOT, ".clang-tidy")).encode()
    seen = {}  # what a path adds to the hash
    owns = {}  # its name in the repository
    found = {}
    for entry in entries:
        sources = sources_of(entry["file"], build_dir)
        if not sources:
            continue
        # The same in each checkout.
        result = hashlib.sha256(common + entry["command"].replace(ROOT, "").encode())
        # Ninja knows no headers of what it has not compiled yet.
        read = headers[entry["output"]] or [os.path.join(ROOT, name) for name in sources]
        for path in [entry["file"], *read]:
            if path not in seen:
                own = owns[path] = in_tree(path, build_dir)
                seen[path] = (path.replace(ROOT, "") if own is None
                              else digest(os.path.join(ROOT, own))).encode()
            result.update(seen[path])
        files = frozenset(owns[path] for path in read if owns[path])
        found.setdefault(sources[0], Unit(entry["file"], sources, result.hexdigest(), files))
    return [found[name] for name in sorted(found)]


def chosen(units: list[Unit], paths: list[str], changed: set[str] | None) -> list[Unit]:
    """The units with a source below one of the paths and a changed one. Nothing given: all."""
    folders = tuple(os.path.normpath(path) + "/" for path in paths) or ("",)
    return [unit for unit in units
            if any(f"{source}/".startswith(folders) for source in unit.sources)
            and (changed is None or changed.intersection(unit.sources))]


def history() -> list[str]:
    """The files of what is not committed, and then those of each commit, the latest first."""
    return [name for words in (["diff", "HEAD"], ["log", "--format=", "--no-renames"])
            for name in subprocess.run(["git", *words, "--name-only"], cwd=ROOT, check=False,
                                       stdout=subprocess.PIPE, text=True).stdout.split()]


def latest_first(units: list[Unit], files: list[str]) -> list[Unit]:
    """For each of the files in turn, the smallest unit that reads it; then the other units."""
    left = {unit.path: unit for unit in sorted(units, key=lambda unit: len(unit.files))}
    ordered: list[Unit] = []
    seen: set[str] = set()
    for name in dict.fromkeys(files):
        unit = next((unit for unit in left.values() if name in unit.files), None)
        if unit is not None and name not in seen:
            ordered.append(left.pop(unit.path))
            seen |= unit.files
    return ordered + list(left.values())


def changed_since(commit: str) -> set[str] | None:
    """None, which stands for all, where the clone does not reach back to the commit."""
    listing = subprocess.run(["git", "diff", "--name-only", commit, "--"], cwd=ROOT, check=False,
                             stdout=subprocess.PIPE, text=True)
    if listing.returncode:
        print(f"all sources are checked: git can't tell which ones changed since {commit}",
              file=sys.stderr)
        return None
    return set(listing.stdout.split())


def check(unit, build_dir, latest, changed=None):
    """Exit code, output and seconds; None when it is too late to begin. Only findings in `changed`
    count, where that is given."""
    started = time.monotonic()
    if started > latest:
        return None
    # GCC's build directories carry options that clang does not know. Where sources are compiled
    # together, one file includes them all.
    done = subprocess.run(
        [CLANG_TIDY, "-p", build_dir, "--quiet", "--extra-arg=-Wno-unknown-warning-option",
         "--checks=-bugprone-suspicious-include",
         "--line-filter=" + json.dumps([{"name": name} for name in sorted(changed or ())
                                        if name.endswith((".cc", ".c", ".h"))]),
         os.path.join(build_dir, unit.path)],
        cwd=ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        text=True, check=False)
    return done.returncode, done.stdout, time.monotonic() - started


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build_dir")
    parser.add_argument("paths", nargs="*",
                        help="folders or files; default: what changed since the first release")
    parser.add_argument("--changed", action="store_true",
                        help="keep to what differs from the commit before")
    parser.add_argument("--since", metavar="COMMIT", help="keep to what differs from that commit")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--seconds", type=float, default=float("inf"),
                        help="begin nothing after that time")
    arguments = parser.parse_args()
    latest = time.monotonic() + arguments.seconds
    if not shutil.which(CLANG_TIDY):
        print(f"{CLANG_TIDY} is not installed: tools/setup --tests", file=sys.stderr)
        return 2

    build_dir = os.path.abspath(arguments.build_dir)
    since = arguments.since or ("HEAD~1" if arguments.changed else
                                "" if arguments.paths else FIRST_RELEASE)
    changed = changed_since(since) if since else None
    todo = latest_first(chosen(units_of(build_dir), arguments.paths, changed), history())
    wanted = len(todo)
    todo = [unit for unit in todo if not os.path.exists(os.path.join(PASSED, unit.mark))]
    os.makedirs(PASSED, exist_ok=True)
    failed = left = 0
    with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        runs = {pool.submit(check, unit, build_dir, latest, changed): unit for unit in todo}
        for done, future in enumerate(concurrent.futures.as_completed(runs), 1):
            result = future.result()
            if result is None:
                left += 1
                continue
            code, output, seconds = result
            unit = runs[future]
            others = f" and {len(unit.sources) - 1} more" if len(unit.sources) > 1 else ""
            print(f"[{done}/{len(todo)}] {unit.sources[0]}{others} {seconds:.1f} s"
                  f"{'' if code == 0 else '  FAILED'}", flush=True)
            if code != 0:
                failed += 1
                print(output, flush=True)
            elif since in ("", FIRST_RELEASE):  # a later commit hides findings in other files
                with open(os.path.join(PASSED, unit.mark), "wb"):
                    pass
    print(f"{wanted - len(todo)} had passed before and are unchanged")
    if left:
        print(f"{left} left for the next run: no time")
    print(f"{wanted - failed - left} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

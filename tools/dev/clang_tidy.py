#!/usr/bin/env python3
"""Runs clang-tidy-22 over the sources of a build directory, several at a time.

Sources that are compiled together are checked together, and named by the first of them. Headers
are seen through the sources that include them. What passed is checked again only when a source, a
header of ours, the options or the tool have changed.

By default it checks the files that differ from the commit in .ci/clang-tidy-base. All files passed
at that commit, or are older than this check. --advance moves it, which keeps the run short.
"""
import argparse
import collections
import concurrent.futures
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
import typing

ROOT = str(pathlib.Path(__file__).resolve().parents[2])
CLANG_TIDY = "clang-tidy-22"
BASE_FILE = pathlib.Path(ROOT, ".ci", "clang-tidy-base")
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
    # relative_unity.py names sources from the root; others are named from the build directory.
    names = (in_tree(each, build_dir) or in_tree(each, ROOT) for each in together)
    return [name for name in names if name is not None and os.path.exists(os.path.join(ROOT, name))]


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
        found.setdefault(tuple(sources), Unit(entry["file"], sources, result.hexdigest(), files))
    return [found[name] for name in sorted(found)]


def chosen(units: list[Unit], paths: list[str], changed: set[str] | None) -> list[Unit]:
    """The units with a source below one of the paths and a changed one. Nothing given: all. A
    changed header that none of them reads adds the smallest unit that does."""
    folders = tuple(os.path.normpath(path) + "/" for path in paths) or ("",)
    units = [unit for unit in units
             if any(f"{source}/".startswith(folders) for source in unit.sources)]
    if changed is None:
        return units
    found: list[Unit] = []
    for name in sorted(changed, key=lambda name: (not name.endswith((".cc", ".c")), name)):
        readers = [unit for unit in units if name in unit.files or name in unit.sources]
        if readers and not any(unit in found for unit in readers):
            found.append(min(readers, key=lambda unit: len(unit.files)))
    return found


def reported_files(unit: Unit, changed: set[str] | None) -> list[str]:
    """Whose findings count. Empty stands for all."""
    return sorted(unit.files.union(unit.sources) & changed) if changed else []


def mark_of(unit: Unit, changed: set[str] | None) -> pathlib.Path:
    """This file exists when the same check has passed before."""
    key = repr((unit.mark, reported_files(unit, changed)))
    return pathlib.Path(PASSED, hashlib.sha256(key.encode()).hexdigest())


def changed_since(commit: str) -> set[str] | None:
    """None, which stands for all, where the clone does not reach back to the commit. Moving a file,
    or a header that it includes, does not change it."""
    listing = subprocess.run(
        ["git", "diff", "--numstat", "-z", "-M", '-I^#include "', commit, "--"],
        cwd=ROOT, check=False, stdout=subprocess.PIPE, text=True)
    if listing.returncode:
        print(f"all sources are checked: git can't tell which ones changed since {commit}",
              file=sys.stderr)
        return None
    untracked = subprocess.check_output(["git", "ls-files", "--others", "--exclude-standard"],
                                        cwd=ROOT, text=True)
    # Lines added and removed, a renamed file's old name, and the name.
    rows = re.findall(r"([-\d]+\t[-\d]+)\t(?:\0[^\0]+\0)?([^\0]+)\0", listing.stdout)
    return {name for lines, name in rows if lines != "0\t0"}.union(untracked.split())


def write_commands(build_dir: str) -> None:
    """A copy of the compile commands with gcc's headers, and without options that clang refuses."""
    libgcc = subprocess.check_output(["c++", "-print-libgcc-file-name"], text=True).strip()
    commands = pathlib.Path(build_dir, "compile_commands.json").read_text("utf-8")
    commands = commands.replace(" -c ", f" --gcc-install-dir={os.path.dirname(libgcc)} -c ")
    copy = pathlib.Path(build_dir, "tidy-commands", "compile_commands.json")
    copy.parent.mkdir(exist_ok=True)
    copy.write_text(re.sub(r" (--param=|-mmemset-strategy=|-Wa,)\S+", "", commands), "utf-8")


def check(unit, build_dir, changed):
    """Exit code, output and seconds."""
    started = time.monotonic()
    # GCC's build directories carry options that clang does not know. Where sources are compiled
    # together, one file includes them all.
    done = subprocess.run(
        [CLANG_TIDY, "-p", f"{build_dir}/tidy-commands", "--quiet",
         "--extra-arg=-Wno-unknown-warning-option",
         "--checks=-bugprone-suspicious-include",
         "--line-filter=" + json.dumps([{"name": name} for name in reported_files(unit, changed)]),
         os.path.join(build_dir, unit.path)],
        cwd=ROOT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        text=True, check=False)
    return done.returncode, done.stdout, time.monotonic() - started


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build_dir")
    parser.add_argument("paths", nargs="*",
                        help="directories or files; default: what changed since the base commit")
    parser.add_argument("--changed", action="store_true",
                        help="keep to what differs from the commit before")
    parser.add_argument("--since", metavar="COMMIT", help="keep to what differs from that commit")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--seconds", type=float, help="has no effect")
    parser.add_argument("--advance", action="store_true",
                        help="if all passes, make HEAD the base commit")
    arguments = parser.parse_args()
    if arguments.advance and (arguments.paths or arguments.changed or arguments.since):
        parser.error("--advance needs all files checked that changed since the base commit")
    if arguments.advance and changed_since("HEAD"):
        parser.error("--advance records HEAD; fix: commit your changes first")
    if not shutil.which(CLANG_TIDY):
        print(f"{CLANG_TIDY} is not installed: tools/setup --tests", file=sys.stderr)
        return 2

    build_dir = os.path.abspath(arguments.build_dir)
    since = arguments.since or ("HEAD~1" if arguments.changed else
                                "" if arguments.paths else BASE_FILE.read_text("ascii").strip())
    changed = changed_since(since) if since else None
    todo = chosen(units_of(build_dir), arguments.paths, changed)
    wanted = len(todo)
    todo = [unit for unit in todo if not mark_of(unit, changed).exists()]
    os.makedirs(PASSED, exist_ok=True)
    write_commands(build_dir)
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        runs = {pool.submit(check, unit, build_dir, changed): unit for unit in todo}
        for done, future in enumerate(concurrent.futures.as_completed(runs), 1):
            code, output, seconds = future.result()
            unit = runs[future]
            others = f" and {len(unit.sources) - 1} more" if len(unit.sources) > 1 else ""
            print(f"[{done}/{len(todo)}] {unit.sources[0]}{others} {seconds:.1f} s"
                  f"{'' if code == 0 else '  FAILED'}", flush=True)
            if code != 0:
                failed += 1
                print(output, flush=True)
            else:
                mark_of(unit, changed).touch()
    print(f"{wanted - len(todo)} had passed before and are unchanged")
    if arguments.advance and not failed:
        BASE_FILE.write_bytes(subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=ROOT))
    print(f"{wanted - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

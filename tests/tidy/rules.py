"""The rules of the tree that no compiler checks, one function each.

A rule takes a Tree and yields problems as "path:line: what is wrong". What a rule cannot know
(whether a comment is true, whether a name is good) is left to readers. Rules look at text, not at a
syntax tree: comments and string literals are blanked first where code is meant.
"""
import os
import re
import subprocess
from collections.abc import Iterator

import layers

TOP_LEVEL = {
    "meson.build", "meson_options.txt", "dataplane", "consensus", "control", "drivers", "tools",
    "hugepages", "tests", "perf", "README.md", "LICENSE", "CHANGELOG.md", "CONTRIBUTING.md",
}
PROJECT_TOPS = {"dataplane", "consensus", "control", "drivers", "tools", "hugepages", "tests",
                "perf"}
LINE_LENGTH_MAX = 100
TRIVIAL_LINES = 25  # up to which a file explains itself
SOURCE = (".h", ".hpp", ".cc", ".c")
TEXT = SOURCE + (".py", ".sh", ".md", ".build", ".txt", ".json", ".lua", ".yml", ".options")

# The files that an lcore runs through on every pass. They allocate nothing, except on lines that
# say "// at start", or "// has room" where a vector's room was reserved then.
LOOP_FILES = [
    "dataplane/kernels/avx*.cc", "dataplane/kernels/portable.cc", "dataplane/kernels/crc32c*",
    "dataplane/core/frame_codec.*", "dataplane/core/bit_ring.h",
    "dataplane/base/copy_bytes.h", "dataplane/net/headers.h", "dataplane/net/checksum.h",
    "dataplane/net/packet_writer.h", "dataplane/node/node_loop.cc",
    "dataplane/lanes/lane_relay.cc", "dataplane/lanes/split_port.cc",
    "dataplane/lanes/spread_program.cc", "dataplane/lanes/lane.cc",
    "dataplane/lanes/lane_monitor.cc", "dataplane/host/receive_ring.cc",
    "dataplane/loop/loop.cc", "dataplane/core/link_frames.cc", "dataplane/core/link_sender*",
    "dataplane/core/link_receiver*", "dataplane/host/application_batches.cc",
    "dataplane/core/link_acks.*", "dataplane/core/link_path.*", "dataplane/core/ring_shares.h",
    "dataplane/core/sent_packets.h", "dataplane/core/send_stream.h",
    "dataplane/core/message_queue.h", "dataplane/core/congestion.*", "dataplane/core/pacer.h",
    "dataplane/core/queue_delay.h", "dataplane/core/reordering.h", "dataplane/core/round_trip.h",
    "dataplane/core/receive_stream.h", "dataplane/core/reassembly.h",
    "dataplane/core/free_places.h",
    "dataplane/core/held_frames.h", "dataplane/core/received_packets.*",
    "dataplane/net/stack*.cc", "dataplane/net/neighbour_cache.cc",
    "dataplane/host/application.cc", "dataplane/host/application_bursts.cc",
    "drivers/memif/rings.*", "drivers/udp/queue.cc", "drivers/udp/receiver.cc",
    "drivers/udp/sender.cc", "dataplane/host/application_peers.cc",
]


class Tree:
    """The files of a repository: those git knows or would add, or all when there is no git."""

    def __init__(self, root):
        self.root = os.path.abspath(root)
        self.paths = sorted(p for p in self._list() if os.path.isfile(os.path.join(self.root, p)))
        self._texts = {}

    def _list(self):
        if os.path.exists(os.path.join(self.root, ".git")):
            listing = subprocess.run(
                ["git", "-c", "safe.directory=*", "ls-files", "-z", "--cached", "--others",
                 "--exclude-standard"], cwd=self.root, stdout=subprocess.PIPE, check=True).stdout
            return [p for p in listing.decode().split("\0") if p]
        found = []
        for folder, folders, files in os.walk(self.root):
            folders[:] = [d for d in folders if not d.startswith("build") and d != "__pycache__"]
            found += [os.path.relpath(os.path.join(folder, f), self.root) for f in files]
        return found

    def text(self, path):
        if path not in self._texts:
            with open(os.path.join(self.root, path), "rb") as file:
                self._texts[path] = file.read().decode("utf-8", errors="replace")
        return self._texts[path]

    def lines(self, path):
        return self.text(path).splitlines()

    def is_script(self, path):
        return self.text(path).startswith("#!")

    def sources(self):
        return [p for p in self.paths if p.endswith(SOURCE)]

    def written(self):
        """All that people wrote: sources, scripts, pages, build files."""
        return [p for p in self.paths
                if p.endswith(TEXT) or p == "LICENSE" or self.is_script(p)]

    def code_lines(self, path):
        """Lines with comments and literals blanked, numbered from 1."""
        return enumerate(strip_code(self.text(path)).split("\n"), 1)


def strip_code(text):
    """Blanks C++ comments, strings and character literals; keeps the lines."""
    pattern = re.compile(
        r'//[^\n]*|/\*.*?\*/|R"(?P<mark>[^(\s]*)\(.*?\)(?P=mark)"|"(?:\\.|[^"\\\n])*"'
        r"|(?<![0-9a-fA-F])'(?:\\.|[^'\\\n])*'", re.S)
    return pattern.sub(lambda match: re.sub(r"[^\n]", " ", match.group()), text)


def find_code(tree, paths, pattern, message):
    expression = re.compile(pattern)
    for path in paths:
        for number, line in tree.code_lines(path):
            match = expression.search(line)
            if match:
                yield f"{path}:{number}: {match.group().strip()}: {message}"


def matches_glob(path, pattern):
    return re.fullmatch(re.escape(pattern).replace(r"\*", "[^/]*"), path) is not None


def include_directions(tree):
    """Includes keep to the layers."""
    include = re.compile(r'^\s*#\s*include\s*[<"]([^>"]+)[>"]')
    for path in tree.sources():
        for number, line in enumerate(tree.lines(path), 1):
            match = include.match(line)
            if not match:
                continue
            problem = layers.include_problem(path, match.group(1), PROJECT_TOPS)
            if problem:
                yield f"{path}:{number}: {problem}"


# Programs find these side by side wherever they are installed.
INSTALLED = ("dataplane/client/dist_net.h", "dataplane/client/dist_registry.h",
             "dataplane/client/load_balancer.h", "dataplane/client/service_discovery.h",
             "dataplane/client/dist_agent.h", "dataplane/client/ringroad.hpp",
             "dataplane/client/dist_embedded.h", "dataplane/client/ringroad_writes.hpp",
             "dataplane/client/ringroad_jobs.hpp", "dataplane/client/dist_service.h",
             *(f"dataplane/client/ringroad_{name}.hpp"
               for name in ("embedded", "keys", "messages", "posts", "result", "service")))


def includes_from_root(tree):
    """Project headers are included by their path from the root; in tests, neighbours by name."""
    include = re.compile(r'^\s*#\s*include\s*"([^"]+)"')
    known = set(tree.paths)
    for path in tree.sources():
        if path.startswith("tests/") or path in INSTALLED:
            continue
        folder = os.path.dirname(path)
        for number, line in enumerate(tree.lines(path), 1):
            match = include.match(line)
            if match and match.group(1) not in known and (
                    match.group(1).startswith(".") or f"{folder}/{match.group(1)}" in known):
                yield f'{path}:{number}: "{match.group(1)}" is not a path from the root'


def file_openings(tree):
    """Files open with what they are for."""
    known = set(tree.paths)
    for path in tree.written():
        if not (path.endswith(SOURCE + (".py", ".sh")) or tree.is_script(path)):
            continue
        opening = opening_comment(tree.lines(path))
        length = len(tree.lines(path))
        header = re.sub(r"\.cc?$", ".h", path)
        if header != path and header in known and opening_comment(tree.lines(header)):
            continue  # the header speaks for both
        # A test's cases are sentences of their own.
        if not opening and length > TRIVIAL_LINES and not path.endswith("_test.cc"):
            yield f"{path}:1: opens without a comment on what it is for"


def opening_comment(lines):
    """The lines of text in a file's first comment, or docstring."""
    rest = list(lines)
    if rest and rest[0].startswith("#!"):
        rest = rest[1:]
    if not rest:
        return []
    for opener, closer in (('"""', '"""'), ("/*", "*/")):
        if rest[0].startswith(opener):
            body = []
            for index, line in enumerate(rest):
                body.append(line)
                if closer in (line[len(opener):] if index == 0 else line):
                    break
            return [line for line in body if line.strip(' */"')]
    marker = "#" if rest[0].startswith("#") and not rest[0].startswith("#include") else "//"
    opening = []
    for line in rest:
        if not line.startswith(marker) or line.startswith("#pragma"):
            break
        if line.strip("/# -"):
            opening.append(line)
    return opening


def line_length(tree):
    """No line of code is longer than 100 columns; what raw strings hold is not code."""
    raw = re.compile(r'(?<=R")([^(\s"]*)\(.*?\)\1(?=")', re.S)
    for path in tree.written():
        if path.endswith((".md", ".json", ".txt")) or path == "LICENSE":
            continue
        text = tree.text(path)
        if path.endswith(SOURCE):
            text = raw.sub(lambda match: "\n" * match.group().count("\n"), text)
        for number, line in enumerate(text.split("\n"), 1):
            if len(line) > LINE_LENGTH_MAX:
                yield f"{path}:{number}: {len(line)} columns (at most {LINE_LENGTH_MAX})"


def whitespace(tree):
    """No trailing blanks, no tabs in code, a newline at the end of each file."""
    for path in tree.written():
        text = tree.text(path)
        if text and not text.endswith("\n"):
            yield f"{path}: no newline at the end"
        for number, line in enumerate(text.split("\n"), 1):
            if line != line.rstrip():
                yield f"{path}:{number}: trailing whitespace"
            elif "\t" in line and path.endswith(SOURCE + (".py", ".build")):
                yield f"{path}:{number}: a tab"


def chance(tree):
    """Chance comes from the seeded generator (dataplane/base/prng.h) only."""
    yield from find_code(
        tree, tree.sources(),
        r"(?<![\w.>:])(?:std::|::)?(?:s?rand|srandom|[dlm]rand48)\s*\("
        r"|(?<![\w.>:])random\s*\(\s*\)|std::random_device",
        "use ringroad::Prng with a seed that is handed in")


def clocks_in_cores(tree):
    """Cores are given the time; they read no clock."""
    cores = [p for p in tree.sources()
             if layers.folder_of(p, layers.PURE + ["dataplane/kernels"])]
    yield from find_code(
        tree, cores,
        r"\b(?:clock_gettime|gettimeofday|timespec_get|steady_clock|system_clock"
        r"|high_resolution_clock|\w*_rdtsc\w*|rte_get_\w*cycles|absl::Now)\b"
        r"|(?<![\w.>])(?:std::)?(?:time|clock)\s*\(\s*(?:NULL|nullptr|0|&\w+)?\s*\)",
        "time is an argument here")


def hash_containers_in_cores(tree):
    """Cores use no container whose order changes from run to run."""
    cores = [p for p in tree.sources() if layers.folder_of(p, layers.PURE)]
    yield from find_code(tree, cores, r"absl::(?:flat|node)_hash_\w+|std::unordered_\w+",
                         "its order differs from run to run")


def allocation_in_loops(tree):
    """Files an lcore runs through allocate only at start, on lines that say so."""
    files = [p for p in tree.sources() if any(matches_glob(p, g) for g in LOOP_FILES)]
    for problem in find_code(
            tree, files,
            r"(?<!operator )\bnew\b(?!\s*\()|\b(?:malloc|calloc|realloc|strdup)\s*\("
            r"|\bmake_(?:unique|shared)\b|\.(?:push_back|emplace_back|resize|reserve)\s*\("
            r"|\bstd::(?:to_string|function)\b|\bStrCat\b",
            "no allocation in a loop's file (or say // at start)"):
        path, number = problem.split(":", 2)[:2]
        if not re.search("// (?:at start|has room)", tree.lines(path)[int(number) - 1]):
            yield problem


def sleeps_in_tests(tree):
    """Tests wait for conditions: a pause stands only in a loop that has a deadline."""
    sleep = re.compile(r"\bsleep_for\b|\bsleep_until\b|\b(?:u|nano|clock_nano)sleep\s*\("
                       r"|(?<![\w.])sleep\s*\(|\btime\.sleep\s*\(|^\s*sleep\s+[\d.$]")
    for path in tree.paths:
        if not path.startswith("tests/") or path.startswith("tests/tidy/"):
            continue
        if not (path.endswith(SOURCE + (".py", ".sh")) or tree.is_script(path)):
            continue
        lines = tree.lines(path)
        for number, line in enumerate(lines, 1):
            code = strip_code(line) if path.endswith(SOURCE) else line
            if sleep.search(code) and "deadline" not in " ".join(lines[max(0, number - 10):number]):
                yield f"{path}:{number}: {line.strip()}: wait for the condition instead"


def unfinished(tree):
    """No marks of unfinished work."""
    marks = re.compile(r"\b(?:TO" r"DO|FIX" r"ME|XX" r"X|HA" r"CK)\b|for n" r"ow\b(?=.*implement)"
                       r"|not implem" r"ented|place" r"holder")
    for path in tree.written():
        for number, line in enumerate(tree.lines(path), 1):
            match = marks.search(line)
            if match:
                yield f"{path}:{number}: {match.group()}"


def paths_of_one_machine(tree):
    """No path that exists on one machine only."""
    private = re.compile(r"(?:^|[\s\"'`=(:,])(/(?:wo" r"rk|ro" r"ot|ho" r"me)/[\w.-]+)")
    for path in tree.written():
        for number, line in enumerate(tree.lines(path), 1):
            match = private.search(line)
            if match:
                yield f"{path}:{number}: {match.group(1)}"


def top_level(tree):
    """The top level holds what was agreed and nothing else."""
    for entry in sorted({path.split("/", 1)[0] for path in tree.paths}):
        if not entry.startswith(".") and entry not in TOP_LEVEL:
            yield f"{entry}: has no place at the top level"


def loose_files(tree: Tree) -> Iterator[str]:
    """Sources of the two processes lie in folders, but for their main()."""
    for path in tree.sources():
        folder, name = os.path.split(path)
        if folder in ("control", "dataplane") and name != "main.cc":
            yield f"{path}: belongs into a folder of {folder}/"


def links_in_pages(tree):
    """Links in pages lead somewhere, to a heading too."""
    pages = {path for path in tree.paths if path.endswith(".md")}
    for path in sorted(pages):
        in_listing = False
        for number, line in enumerate(tree.lines(path), 1):
            in_listing ^= line.startswith("```")
            if in_listing:
                continue
            for target, heading in re.findall(r"\]\(([^)#\s]*)#?([^)\s]*)\)", line):
                if re.match(r"\w+:", target):
                    continue
                name = os.path.normpath(os.path.join(os.path.dirname(path), target))
                name = name if target else path
                if not os.path.exists(os.path.join(tree.root, name)):
                    yield f"{path}:{number}: {target} does not exist"
                elif heading and name in pages and heading not in headings(tree.text(name)):
                    yield f"{path}:{number}: {name} has no heading for #{heading}"


def headings(text):
    """The names by which links find a page's headings."""
    titles = re.findall(r"^#+ (.+)$", re.sub(r"^```.*?^```$", "", text, flags=re.M | re.S), re.M)
    return {re.sub(r"[^\w -]", "", title).lower().replace(" ", "-") for title in titles}


def parsers_of(tree: Tree) -> set[tuple[str, str]]:
    """(header, function) of all that take bytes or text, and whose names say that they read it."""
    declaration = re.compile(
        r"[\w>] +((?:parse|decode|read|check)(?:_\w+)?)\([^(){};]*"
        r"(?:span<const std::byte>|string_view|\bBytes |const std::byte\*)")
    return {(path, name) for path in tree.paths
            if path.endswith(".h") and not path.startswith(("tests/", "perf/"))
            for name in declaration.findall(strip_code(tree.text(path)))}


def parsers_are_fuzzed(tree: Tree) -> Iterator[str]:
    """The list of parsers has each of them, and names only functions and targets that exist."""
    listing, unlisted = "tests/fuzz/parsers.txt", parsers_of(tree)
    for number, line in enumerate(tree.lines(listing) if listing in tree.paths else (), 1):
        if not line or line.startswith("#"):
            continue
        header, target, *names = line.split()
        if target != "-" and f"'{target}': [" not in tree.text("tests/fuzz/meson.build"):
            yield f"{listing}:{number}: there is no target {target}"
        for name in names:
            unlisted.discard((header, name))
            if header not in tree.paths or not re.search(rf"\b{name}\(", tree.text(header)):
                yield f"{listing}:{number}: {header} has no {name}"
    for header, name in sorted(unlisted):
        yield f"{header}: {name} parses input: fuzz it, and add it to {listing}"


def scripts_run(tree):
    """Scripts with an interpreter line are executable."""
    for path in tree.paths:
        if tree.is_script(path) and not os.access(os.path.join(tree.root, path), os.X_OK):
            yield f"{path}: starts with #! and is not executable"


RULES = [include_directions, includes_from_root, file_openings, line_length, whitespace, chance,
         clocks_in_cores, hash_containers_in_cores, allocation_in_loops, sleeps_in_tests,
         unfinished, paths_of_one_machine, top_level, loose_files, links_in_pages, scripts_run,
         parsers_are_fuzzed]

"""Reports which share of each parser's lines the fuzz targets have executed.

A parser's lines are those of its listed functions, and of each function in the same files that they
mention, directly or not. The share of the whole files is reported too: it includes encoders and
other code that input does not reach.
"""
import collections
import dataclasses
import pathlib
import re
import subprocess

from dev import fuzz_parsers

Line = tuple[pathlib.Path, int]


@dataclasses.dataclass
class Coverage:
    is_reached: dict[Line, bool] = dataclasses.field(default_factory=dict)
    functions: set[tuple[str, Line]] = dataclasses.field(default_factory=set)  # at the body's start


def profile_of(executable: str) -> str:
    return executable + ".profraw"


def output_of(*command: str, text: str = "") -> str:
    return subprocess.run(command, input=text, capture_output=True, text=True, check=True).stdout


def short_name(demangled: str) -> str:
    """`a::B<c::D>::read<int>[abi:cxx11]` becomes `read`."""
    while (shorter := re.sub(r"<[^<>]*>|\[abi:\w+]", "", demangled)) != demangled:
        demangled = shorter
    return demangled.rpartition("::")[2]


def add_report(lcov: str, files: list[pathlib.Path], coverage: Coverage) -> None:
    for part in lcov.split("SF:")[1:]:
        name = part.partition("\n")[0]
        for path in (f for f in files if name.endswith(f"/{f.relative_to(fuzz_parsers.TREE)}")):
            for number, count in re.findall(r"^DA:(\d+),(\d+)", part, re.M):
                line = (path, int(number))
                coverage.is_reached[line] = count != "0" or coverage.is_reached.get(line, False)
            starts = re.findall(r"^FN:(\d+),(?:.*[:;])?(.*)", part, re.M)
            names = output_of("llvm-cxxfilt-22", "--no-params",
                              text="".join(f"{symbol}\n" for _, symbol in starts))
            coverage.functions.update((short_name(function), (path, int(number))) for
                                      (number, _), function in zip(starts, names.splitlines()))


def body_at(start: Line) -> dict[Line, str]:
    """The lines up to the closing brace, without comments and literals."""
    path, first = start
    body, depth = {}, 0
    for number, text in enumerate(path.read_text("utf-8").splitlines()[first - 1:], first):
        code = body[path, number] = fuzz_parsers.COMMENT_OR_LITERAL.sub("", text)
        depth += code.count("{") - code.count("}")
        if depth <= 0 and "}" in code:
            break
    return body


def lines_of(functions: set[str], coverage: Coverage) -> set[Line]:
    starts = collections.defaultdict(list)
    for name, start in coverage.functions:
        starts[name].append(start)
    lines: set[Line] = set()
    names = list(functions)
    while names:
        for start in starts.pop(names.pop(), []):
            body = body_at(start)
            lines.update(body)
            names += re.findall(r"\w+", " ".join(body.values()))
    return lines & coverage.is_reached.keys()


def lcov_of(executable: str) -> str:
    merged = executable + ".profdata"
    output_of("llvm-profdata-22", "merge", "-o", merged, profile_of(executable))
    return output_of("llvm-cov-22", "export", "-format=lcov", "-skip-branches",
                     "-ignore-filename-regex=^/usr/", f"-instr-profile={merged}", executable)


def print_report(executables: dict[str, str], missed_path: pathlib.Path) -> None:
    """`executables` has the targets that ran, by name. Lists the missed lines in a file."""
    reports = {name: lcov_of(path) for name, path in executables.items()}
    missed: list[Line] = []
    print("parser  lines  whole files")
    for parser in fuzz_parsers.parsers():
        if not parser.targets <= reports.keys():
            continue
        coverage = Coverage()
        for target in parser.targets:
            add_report(reports[target], parser.files(), coverage)
        lines = lines_of(parser.functions, coverage)
        reached = {line for line, is_reached in coverage.is_reached.items() if is_reached}
        missed += sorted(lines - reached)
        print(f"{100 * len(lines & reached) // max(len(lines), 1):4} % {len(lines):6} "
              f"{100 * len(reached) // max(len(coverage.is_reached), 1):4} %  {parser.stem}")
    missed_path.write_text("".join(
        f"{path.relative_to(fuzz_parsers.TREE)}:{number}:"
        f"{path.read_text('utf-8').splitlines()[number - 1]}\n" for path, number in missed))
    print(f"the missed lines are in {missed_path}")

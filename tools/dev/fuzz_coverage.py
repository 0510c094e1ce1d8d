"""Reports which share of each parser's lines the fuzz targets have executed.

A parser is a header of tests/fuzz/parsers.txt together with the source file of the same name.
"""
import collections
import pathlib
import re
import subprocess

TREE = pathlib.Path(__file__).resolve().parents[2]


def profile_of(executable: str) -> str:
    return executable + ".profraw"


def executed_lines(executable: str) -> dict[str, dict[int, bool]]:
    """For each source file, its executable lines and whether the latest search reached them."""
    merged = executable + ".profdata"
    subprocess.run(["llvm-profdata-19", "merge", "-o", merged, profile_of(executable)], check=True)
    report = subprocess.run(["llvm-cov-19", "export", "-format=lcov", "-skip-functions",
                             "-skip-branches", f"-instr-profile={merged}", executable],
                            capture_output=True, text=True, check=True).stdout
    return {part.partition("\n")[0]: {int(line): count != "0" for line, count
                                      in re.findall(r"^DA:(\d+),(\d+)", part, re.M)}
            for part in report.split("SF:")[1:]}


def print_report(executables: dict[str, str]) -> None:
    """`executables` has the targets that ran, by name."""
    lines = {name: executed_lines(path) for name, path in executables.items()}
    parsers: dict[str, dict[tuple[str, int], bool]] = collections.defaultdict(dict)
    listing = (TREE / "tests/fuzz/parsers.txt").read_text("utf-8")
    for stem, target in re.findall(r"^(\w\S+)\.h +(\w+)", listing, re.M):
        for path, reached in lines.get("fuzz_" + target, {}).items():
            if not path.endswith((f"/{stem}.h", f"/{stem}.cc")):
                continue
            for number, is_reached in reached.items():
                key = (pathlib.Path(path).suffix, number)
                parsers[stem][key] = is_reached or parsers[stem].get(key, False)
    for stem, reached_lines in parsers.items():
        share = 100 * sum(reached_lines.values()) // len(reached_lines)
        print(f"{share:3} % of {len(reached_lines):4} lines  {stem}")

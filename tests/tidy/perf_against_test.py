#!/usr/bin/env python3
"""perf/run --against, on made-up builds: who runs when, what is called worse, and what is said of a
build that can't be compared.
"""
import json
import os
import subprocess
import sys
import tempfile
import typing
from unittest import mock

import tap
from perf_stand_ins import PERF, built, figure

import against
import figures
import measure
import node_pair
from measure import Context


def contexts() -> tuple[Context, Context]:
    this, other = Context("this", [0, 1]), Context("other", [0, 1])
    this.other_build, other.other_build = other, this
    return this, other


def compared(this_values: list[float], other_values: list[float],
             **changes: typing.Any) -> measure.Json:
    """The row of a figure that has these values in the two builds, round by round."""
    values = {"this": iter(this_values), "other": iter(other_values)}
    made_up = figure(lambda context: next(values[context.build_dir]), lambda _: 1 / 0, **changes)
    return against.compare(made_up, *contexts(), len(this_values))


def test_who_goes_first() -> None:
    """The builds take turns at going first, and the baseline does not run."""
    order: list[str] = []

    def sample(context: Context) -> float:
        order.append(context.build_dir[0])
        return 1.0
    against.compare(figure(sample, lambda _: 1 / 0), *contexts(), 4)
    assert "".join(order) == "toottoot", order


def test_orientation() -> None:
    """Above 1 means that this build is better, of rates and of times."""
    assert compared([12.0] * 6, [10.0] * 6)["ratio"] == 1.2
    assert compared([10.0] * 6, [12.0] * 6, higher_is_better=False)["ratio"] == 1.2


def test_drop() -> None:
    """A steady drop of 5 % is worse, one of 2 % is not, and what noise covers is unsure."""
    noise = [100.0, 101, 99, 100, 101, 99, 100, 100, 101, 99]
    for factor, verdict in ((0.95, "worse"), (1.05, "better"), (0.98, "same"), (1.0, "same")):
        row = compared([value * factor for value in noise], [100.0] * 10)
        assert row["verdict"] == verdict, row
        assert against.holds(row) == (verdict != "worse")
    wild = [60.0, 150, 70, 130, 94, 94, 60, 150, 70, 94]
    assert compared(wild, [100.0] * 10)["verdict"] == "unsure"
    assert compared([99.0, 120] * 5, [100.0] * 10)["verdict"] == "not worse"


def test_drift_is_no_drop() -> None:
    """A machine that gets slower meanwhile slows both: neighbours are compared."""
    slower = [100.0 * 0.8 ** number for number in range(10)]
    row = compared(slower, [value * 1.01 for value in slower])
    assert row["verdict"] == "same" and row["spread"][1] - row["spread"][0] < 1e-6, row


def test_one_interruption() -> None:
    """A single round that was interrupted hides no drop among ten, and makes none."""
    drop, steady = [90.0] * 9 + [300.0], [100.0] * 9 + [20.0]
    assert compared(drop, [100.0] * 10)["verdict"] == "worse"
    assert compared(steady, [100.0] * 10)["verdict"] == "same"


def test_chance() -> None:
    """The spread leaves out what two equal builds exceed in less than one case of 50."""
    assert [against.left_out(rounds) for rounds in (1, 5, 6, 8, 9, 10, 12)] == [
        -1, -1, 0, 0, 1, 1, 2]
    assert compared([50.0] * 5, [100.0] * 5)["verdict"] == "too few rounds"


def test_slow_figures() -> None:
    """A figure that is taken once beside a baseline is taken as often as a verdict needs."""
    slow = figure(lambda _: 1.0, lambda _: 1 / 0, rounds_max=1)
    assert against.compare(slow, *contexts())["samples"] == against.ROUNDS_MIN
    assert against.compare(slow, *contexts(), 20)["samples"] == 20, "or as often as asked for"


def test_headline_offers_both_the_same() -> None:
    """Both builds get 70 % of what the slower one carries."""
    capacities, offered = {"this": 4_000_000, "other": 2_000_000}, []

    def p2p(context: Context, _size: int, rate: float | str = "max") -> measure.Json:
        if rate != "max":
            offered.append(rate)
        return {"msgs_per_s": capacities[context.build_dir], "latency_ns": {"p95": 1, "p99": 2}}
    headline, = measure.select(figures.FIGURES, ["headline"])
    with mock.patch.object(node_pair, "p2p", p2p):
        against.compare(headline, *contexts(), 2)
    assert offered == [1_400_000] * 4, offered


def run(*arguments: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([sys.executable, os.path.join(PERF, "run"), "--only", "frame.build.64B",
                           "--rounds", "6", *arguments], capture_output=True, text=True,
                          check=False, timeout=60)


def printing(cycles: int) -> "tempfile.TemporaryDirectory[str]":
    return built(f'echo "{{\\"value\\": {cycles}}}"\n', "frame_build")


def test_command() -> None:
    """The command prints both values and fails when this build is slower, as a table and as JSON.
    """
    with printing(110) as slow, printing(100) as fast:
        table = run("--build-dir", slow, "--against", fast)
        assert table.returncode == 1 and "WORSE" in table.stdout, table
        data = run("--build-dir", fast, "--against", slow, "--json")
    row, = json.loads(data.stdout)
    assert data.returncode == 0, data
    assert (row["value"], row["other_value"], row["ratio"], row["spread"], row["verdict"]) == (
        100, 110, 1.1, [1.1, 1.1], "better"), row


def test_older_build() -> None:
    """A program that the other build does not know is no error; one it has not made yet is."""
    with printing(100) as this, built("true\n", "another") as older, printing(1) as unmade:
        result = run("--build-dir", this, "--against", older)
        assert result.returncode == 0 and "not in the other build" in result.stdout, result
        os.remove(os.path.join(unmade, "perf", "frame_build"))
        result = run("--build-dir", this, "--against", unmade)
        assert result.returncode == 1, result
        assert f"(ninja -C {unmade} perf/frame_build)" in result.stdout, result


def test_build_without_tests() -> None:
    """A build without -Dtests=true is no older release: the row fails and says how to build it."""
    with printing(100) as this, printing(1) as other:
        os.remove(os.path.join(other, "perf", "frame_build"))
        with open(os.path.join(other, "build.ninja"), "w", encoding="utf-8") as file:
            file.write("build tools/x: LINK x.cc\n")
        result = run("--build-dir", this, "--against", other)
        assert result.returncode == 1, result
        assert (f"(meson setup --reconfigure {other} -Dtests=true && ninja -C {other} "
                "perf-programs)") in result.stdout, result


def test_built_differently() -> None:
    """Two builds by different linkers or of different types are compared with a warning."""
    with printing(100) as this, printing(100) as other:
        for folder, buildtype, linker in ((this, "release", "ld.bfd"), (other, "debug", "ld.gold")):
            info, logs = f"{folder}/meson-info", f"{folder}/meson-logs"
            os.makedirs(info)
            os.makedirs(logs)
            with open(f"{info}/intro-buildoptions.json", "w", encoding="utf-8") as file:
                json.dump([{"name": "buildtype", "value": buildtype}], file)
            with open(f"{logs}/meson-log.txt", "w", encoding="utf-8") as file:
                file.write(f"C++ compiler for the host machine: ccache c++ (gcc 12)\n"
                           f"C++ linker for the host machine: {linker}\n")
        assert against.differences(this, other) == [
            "linker ld.bfd here, ld.gold there", "buildtype release here, debug there"]
        assert "built differently: linker" in run("--build-dir", this, "--against", other).stderr


def test_no_build() -> None:
    """A folder that is absent or no build is refused, with the command that makes one."""
    with printing(100) as this, tempfile.TemporaryDirectory() as empty:
        for path, words in ((f"{empty}/x", "no directory"), (empty, "is no build")):
            result = run("--build-dir", this, "--against", path)
            assert result.returncode == 2 and not result.stdout, result
            assert words in result.stderr and f"&& ninja -C {path}" in result.stderr, result


if __name__ == "__main__":
    sys.exit(tap.run_functions(dict(globals())))

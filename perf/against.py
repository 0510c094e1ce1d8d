"""Compares the figures of two builds in one run.

Each round runs both builds, one right after the other; the next round swaps them. The ratio within
a round counts, since a slow phase of the machine then affects both. Above 1, this build is better.
"""
import itertools
import json
import math
import os
import re
import statistics
import typing

import measure
from measure import Context, Figure, Json

from local_cluster.waiting import Failed

DROP = 0.03        # the largest loss that is accepted
CHANCE = 1 / 50    # how often all of the spread may lie below 1 for two equal builds
ROUNDS_MIN = 6     # fewer cannot tell a drop from chance: see `left_out`
ROUNDS = 10        # with one ratio left out at each end
OPTIONS = ("compiler", "linker", "buildtype", "optimization", "b_ndebug", "b_lto", "lto",
           "sanitize", "cpp_args")
HEADING = (f"{'figure':<26} {'this build':>10} {'unit':<15}{'the other':>10} {'ratio':>8}"
           f"  {'spread':<15}{'runs':>4}")


def left_out(rounds: int) -> int:
    """How many ratios at each end lie outside the spread; -1 when there are too few for a verdict.

    This is a sign test. Two equal builds win a round with the same chance, so all other ratios lie
    below 1 less often than CHANCE, and above it as rarely.
    """
    chances = itertools.accumulate(
        math.comb(rounds, lost) * 0.5 ** rounds for lost in range(rounds))
    return sum(chance <= CHANCE for chance in chances) - 1


def judge(ratios: typing.Sequence[float]) -> tuple[float, tuple[float, float], str]:
    """The ratio, its spread and the verdict."""
    ordered, outside = sorted(ratios), left_out(len(ratios))
    ratio = statistics.median(ordered)
    if outside < 0:
        return ratio, (ordered[0], ordered[-1]), "too few rounds"
    low, high = ordered[outside], ordered[-1 - outside]
    if ratio < 1 - DROP and high < 1:
        return ratio, (low, high), "worse"
    if ratio > 1 + DROP and low > 1:
        return ratio, (low, high), "better"
    if low < 1 - DROP:
        return ratio, (low, high), "unsure"
    return ratio, (low, high), "same" if high <= 1 + DROP else "not worse"


def compare(figure: Figure, this: Context, other: Context, rounds: int | None = None) -> Json:
    """The row of one figure: the keys that `perf/run --against DIR --json` prints. Without
    `rounds`, a figure that takes long has fewer."""
    row: Json = {"name": figure.name, "value": None, "unit": figure.unit, "other_value": None,
                 "ratio": None, "spread": None, "samples": 0, "verdict": "not measured",
                 "medium": figure.medium}
    samples: dict[str, list[float]] = {"value": [], "other_value": []}
    order = [("value", this), ("other_value", other)]
    problem = ""
    rounds = rounds or (ROUNDS_MIN if figure.rounds_max else ROUNDS)
    try:
        for _ in range(rounds):
            for key, context in order:
                samples[key].append(figure.ours(context))
            order.reverse()
    except measure.NotInBuild as reason:
        problem = str(reason)
        if reason.build_dir == other.build_dir:
            row["verdict"] = "not in the other build"
    except Failed as reason:
        problem = f"{'this build' if context is this else 'the other'}: {reason}"
    for key, values in samples.items():
        row[key] = statistics.median(values) if values else None
    if not problem:
        ratios = [ours / theirs if figure.higher_is_better else theirs / ours
                  for ours, theirs in zip(samples["value"], samples["other_value"])]
        row["samples"] = len(ratios)
        row["ratio"], row["spread"], row["verdict"] = judge(ratios)
    row["note"] = problem or "; ".join(
        f"{build}: {context.notes[figure.name]}"
        for build, context in (("this build", this), ("the other", other))
        if figure.name in context.notes)
    return row


def holds(row: Json) -> bool:
    """False when the figure dropped, or was not measured though both builds have it."""
    return row["verdict"] not in ("worse", "not measured")


def print_row(row: Json) -> None:
    verdict = row["verdict"].upper() if row["verdict"] == "worse" else row["verdict"]
    ratio, spread = "-", "-"
    if row["ratio"] is not None:
        ratio, spread = f"{row['ratio']:.3f}", "{:.3f} to {:.3f}".format(*row["spread"])
    print(f"{row['name']:<26} {measure.quantity(row['value']):>10} {row['unit']:<15}"
          f"{measure.quantity(row['other_value']):>10} {ratio:>8}  {spread:<15}"
          f"{row['samples']:>4}  {verdict}", flush=True)
    if row["note"]:
        print(f"    {row['note']}")


def check_build(path: str) -> str:
    """The absolute path of a build directory; ValueError says how to get one."""
    mend = f"in its checkout: meson setup {path} --buildtype release && ninja -C {path}"
    if not os.path.isdir(path):
        raise ValueError(f"there is no directory {path}; {mend}")
    if not os.path.isfile(os.path.join(path, "build.ninja")):
        raise ValueError(f"{path} is no build: it has no build.ninja; {mend}")
    return os.path.abspath(path)


def options(build_dir: str) -> dict[str, object]:
    """The build options that affect speed."""
    try:
        with open(f"{build_dir}/meson-info/intro-buildoptions.json", encoding="utf-8") as file:
            found = {o["name"]: o["value"] for o in json.load(file) if o["name"] in OPTIONS}
        with open(f"{build_dir}/meson-logs/meson-log.txt", encoding="utf-8") as file:
            tools = re.findall(r"^C\+\+ (compiler|linker) for the host machine: (?:ccache )?(.*)$",
                               file.read(), re.M)
    except OSError:
        return {}
    return {**found, **dict(tools)}


def differences(this: str, other: str) -> list[str]:
    """The options that differ between the builds, and so make them hard to compare."""
    ours, theirs = options(this), options(other)
    return [f"{name} {ours[name]} here, {theirs[name]} there"
            for name in OPTIONS if name in ours and name in theirs and ours[name] != theirs[name]]

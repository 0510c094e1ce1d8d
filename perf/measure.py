"""Measures a figure and its baseline in turn. The ratio of their medians is the result.

Both suffer alike from other load, since they alternate. A higher ratio is better. When a program is
missing or fails, its row has the reason, and the other rows are measured.
"""
import contextlib
import dataclasses
import json
import os
import signal
import statistics
import subprocess
import sys
import typing

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tools"))
from local_cluster.waiting import Failed

Json = dict[str, typing.Any]


class NotMeasured(Failed):
    """A figure has no value: a program is not built, failed, or printed something unreadable."""


class NotInstalled(NotMeasured):
    """An optional peer is missing. Its rows say so, and the run still succeeds."""


class NotInBuild(NotMeasured):
    """The sources of this build do not have the program: they are of another release."""

    def __init__(self, name: str, build_dir: str) -> None:
        super().__init__(f"no program {name} in {shown(build_dir)}")
        self.build_dir = build_dir


@dataclasses.dataclass(frozen=True)
class Figure:
    """One row. `ours` and `baseline` take a Context and return one sample as a number."""
    name: str
    unit: str
    ours: typing.Callable[["Context"], float]
    baseline: typing.Callable[["Context"], float]
    baseline_name: str
    medium: str
    limit: str           # what the medium allows; "{baseline}" stands for the baseline's value
    higher_is_better: bool = True
    to_reach: float = 0  # the ratio aimed at; 0: reported only
    value_to_reach: float = 0  # aimed at instead; the measured baseline makes a ratio of it
    ratio_max: float = 0  # a higher ratio misses the goal too; 0: none does
    note: str = ""
    rounds_max: int = 0  # for samples that take long; 0: as many as asked for
    needs_peer: bool = True  # False: ours is measured even if the peer is not installed
    measure_limit: typing.Callable[["Context"], str] | None = None  # appended to `limit`


@dataclasses.dataclass
class Context:
    build_dir: str
    cpus: list[int]
    seconds: float = 1.0
    notes: dict[str, str] = dataclasses.field(default_factory=dict)  # by figure
    baseline_notes: dict[str, str] = dataclasses.field(default_factory=dict)
    memory: Json = dataclasses.field(default_factory=dict)  # results that several figures share
    other_build: "Context | None" = None  # the other build of a comparison, under the same load
    build: typing.Callable[[str], None] | None = None  # brings a program up to date, by its path


def shown(path: str) -> str:
    """The path relative to the current folder, if it lies below it."""
    relative = os.path.relpath(path)
    return os.path.abspath(path) if relative.startswith("..") else relative


def find_program(context: Context, name: str) -> str:
    """The path of a built program. A name without a folder is a program of perf/."""
    paths = [name] if "/" in name else [f"perf/{name}", f"perf/baselines/{name}"]
    for path in paths:
        if context.build:
            context.build(path)
        full = os.path.join(context.build_dir, path)
        if os.access(full, os.X_OK) and os.path.isfile(full):
            return full
    try:
        with open(os.path.join(context.build_dir, "build.ninja"), encoding="utf-8") as file:
            rules = file.read()
    except OSError:
        raise NotMeasured(f"not built: {name} ({shown(context.build_dir)} is no build)") from None
    build = shown(context.build_dir)
    if "/" not in name and "\nbuild perf/" not in rules:
        raise NotMeasured(f"not built: {name} (meson setup --reconfigure {build} -Dtests=true && "
                          f"ninja -C {build} perf-programs)")
    target = next((path for path in paths if f"\nbuild {path}:" in rules), None)
    if target is None:
        raise NotInBuild(name, context.build_dir)
    raise NotMeasured(f"not built: {name} (ninja -C {build} {target})")


def pinned(cpu: int | None) -> list[str]:
    """The prefix of a command that runs on one CPU."""
    return [] if cpu is None else ["taskset", "--cpu-list", str(cpu)]


@contextlib.contextmanager
def confined(cpus: list[int]) -> typing.Iterator[None]:
    """Processes that start within the block have only these CPUs."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cpus)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


def run_json(command: typing.Iterable[object], timeout: float, cpu: int | None = None,
             own_session: bool = True) -> Json:
    """Runs a program that prints one JSON object, in a process group of its own.

    This process sleeps meanwhile: polling for the end would take the CPU from what is measured.
    """
    words = [str(word) for word in command]
    with subprocess.Popen(pinned(cpu) + words, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          start_new_session=own_session,
                          process_group=None if own_session else 0) as process:
        try:
            output, errors = process.communicate(timeout=timeout)
        except BaseException as reason:
            os.killpg(process.pid, signal.SIGKILL)
            process.communicate()
            if isinstance(reason, subprocess.TimeoutExpired):
                raise NotMeasured(f"{name_of(words)} did not end within {timeout} s") from None
            raise
    if process.returncode != 0:
        lines = errors.strip().splitlines() or ["no message"]
        raise NotMeasured(f"{name_of(words)}: exit code {process.returncode}: {lines[-1]}")
    try:
        result: Json = json.loads(output.strip().splitlines()[-1])
        return result
    except (IndexError, ValueError):
        raise NotMeasured(f"{name_of(words)} printed no JSON: {output[-200:]!r}") from None


def name_of(words: list[str]) -> str:
    return os.path.basename(words[0])


def pick(result: Json, key: str) -> float:
    """A positive number of the result."""
    if isinstance(result.get(key), (int, float)) and result[key] > 0:
        return float(result[key])
    raise NotMeasured(f"no {key} in {json.dumps(result)}")


def run(context: Context, name: str, *options: object, timeout: float = 60,
        cpu: int | None = None) -> Json:
    """What the built program prints. Options may be functions of the context."""
    words = [option(context) if callable(option) else option for option in options]
    return run_json([find_program(context, name), *words], timeout, cpu)


def program(name: str, *options: object, key: str = "value",
            scale: float = 1.0) -> typing.Callable[[Context], float]:
    """Returns a function that runs a program of perf/ for one sample."""
    return lambda context: scale * pick(
        run(context, name, *options, "--seconds", context.seconds), key)


def measure(figure: Figure, context: Context, rounds: int) -> Json:
    """The row of one figure: the keys that `perf/run --json` prints."""
    row: Json = {"name": figure.name, "value": None, "unit": figure.unit,
           "baseline": figure.baseline_name, "baseline_value": None, "ratio": None, "samples": 0,
           "medium": figure.medium, "limit": figure.limit, "to_reach": figure.to_reach or None,
           "note": figure.note}
    ours: list[float] = []
    baselines: list[float] = []
    problems_of_ours: list[str] = []
    problems_of_baseline: list[str] = []
    sides = [(figure.ours, ours, problems_of_ours),
             (figure.baseline, baselines, problems_of_baseline)]
    for _ in range(min(rounds, figure.rounds_max or rounds)):
        for side, samples, problems in sides:
            if problems:  # after a failure only the other side is measured
                continue
            try:
                samples.append(side(context))
            except Failed as reason:
                problems.append(str(reason))
                if isinstance(reason, NotInstalled):
                    if figure.needs_peer:
                        return row | {"note": str(reason), "skipped": True}
                    row["skipped"] = True
    if problems_of_ours:  # a missing peer does not excuse them
        row.pop("skipped", None)
    notes = [*problems_of_ours, *problems_of_baseline, context.notes.get(figure.name),
             context.baseline_notes.get(figure.name), figure.note]
    if figure.value_to_reach:
        notes.append(f"to reach: {figure.value_to_reach:g} {figure.unit}")
    row["note"] = "; ".join(text for text in dict.fromkeys(notes) if text)
    if ours:
        row["value"] = statistics.median(ours)
        row["samples"] = len(ours)
    if baselines:
        row["baseline_value"] = statistics.median(baselines)
    row["limit"] = figure.limit.replace("{baseline}", (
        f"{quantity(row['baseline_value'])} {figure.unit}" if baselines else "not measured"))
    if figure.measure_limit and ours:
        try:
            row["limit"] += f": {figure.measure_limit(context)}"
        except Failed as reason:
            row["limit"] += f": not measured ({reason})"
    if figure.ratio_max:
        row["ratio_max"] = figure.ratio_max
    if baselines and figure.value_to_reach:
        row["to_reach"] = round(ratio(figure, figure.value_to_reach, row["baseline_value"]), 3)
    if ours and baselines:
        row["ratio"] = ratio(figure, row["value"], row["baseline_value"])
    return row


def ratio(figure: Figure, value: float, baseline: float) -> float:
    return value / baseline if figure.higher_is_better else baseline / value


def quantity(value: float | None) -> str:
    """1,234,567 as "1.23 M"."""
    if value is None:
        return "-"
    for factor, letter in ((1e9, " G"), (1e6, " M"), (1e3, " K")):
        if abs(value) >= factor:
            return f"{value / factor:.2f}{letter}"
    return f"{value:.1f}"


def select(figures: typing.Sequence[Figure], names: typing.Sequence[str]) -> list[Figure]:
    """The figures of these names. A part of a name means all figures that begin with it."""
    if not names:
        return list(figures)
    chosen: list[Figure] = []
    for name in names:
        found = [f for f in figures if f.name == name] or [
            f for f in figures if f.name.startswith(name.rstrip(".") + ".")]
        if not found:
            raise KeyError(name)
        chosen += [f for f in found if f not in chosen]
    return chosen

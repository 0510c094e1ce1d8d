"""Measures what users' programs get. README.md has the method, which is frozen.

A sample sets up a topology, and runs two of the programs of perf/programs on it. Before its first
sample, each side of a figure tries all its placements and tunings briefly, and keeps the best.
"""
import contextlib
import dataclasses
import itertools
import os
import statistics
import typing

import measure
from measure import Context, Json
from topologies import Opener, Topology

from local_cluster.waiting import Failed

TRIAL_SECONDS = 0.2
CPU_PER_HOST = "a CPU for each host"
# For each side: the CPU of its program, and of the processes that serve it. None: both CPUs.
PLACEMENTS: dict[str, tuple[tuple[int | None, int | None], ...]] = {
    "unpinned": ((None, None), (None, None)),
    CPU_PER_HOST: ((0, 0), (1, 1)),
    "programs share a CPU": ((0, 1), (0, 1)),
    "all on one CPU": ((0, 0), (0, 0)),
}
Setting = tuple[str, tuple[object, ...]]  # a placement and a tuning


@dataclasses.dataclass(frozen=True)
class Load:
    roles: tuple[str, str]
    key: str  # of the result
    size: int = 64
    rate: float = 0
    is_busy: bool = False  # each CPU also has a program that only computes
    placements: tuple[str, ...] = tuple(PLACEMENTS)  # to choose from
    options: tuple[object, ...] = ()  # for both programs


def _cpus(context: Context, index: int | None) -> list[int]:
    return context.cpus if index is None else [context.cpus[index]]


def pin(pid: int, cpus: list[int]) -> None:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            os.sched_setaffinity(int(thread), cpus)


def pid_options(pids: typing.Iterable[int]) -> list[str]:
    return [f"--pid={pid}" for pid in pids]


def run_pair(context: Context, topology: Topology, load: Load, setting: Setting,
             seconds: float) -> Json:
    program = measure.find_program(context, f"perf/programs/{topology.program}")
    commands = []
    for side, role, (own, serving) in zip(topology.sides, load.roles, PLACEMENTS[setting[0]]):
        for pid in side.pids * topology.may_pin:
            pin(pid, _cpus(context, serving))
        commands.append([
            "env", f"RINGROAD_RUNTIME_DIR={topology.cluster.directory}", *side.prefix,
            *side.launcher, "taskset", "--cpu-list", ",".join(map(str, _cpus(context, own))),
            program, role, *side.options, *setting[1], *load.options,
            "--size", load.size, "--rate", load.rate])
    # Linux may share the CPUs among sessions. So all of these stay in ours.
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(topology.cluster.start(topology.program, *commands[0]))
        first.wait_for("ready")
        for cpu in context.cpus * load.is_busy:
            stack.enter_context(topology.cluster.start("busy", "sh", "-c", "while :; do :; done",
                                                       prefix=measure.pinned(cpu)))
        pids = [first.process.pid, *(pid for side in topology.sides for pid in side.pids)]
        try:
            result = measure.run_json([*commands[1], "--seconds", seconds, *pid_options(pids)],
                                      timeout=seconds + 60, own_session=False)
        except Failed as failed:
            raise measure.NotMeasured(f"{failed}; the other end: {first.err[-1]}") from None
    if load.placements == (CPU_PER_HOST,):
        result["first_host_ns"] = sum(result["process_ns"][1:2 + len(topology.sides[0].pids)])
        result["second_host_ns"] = result["cpu_ns"] - result["first_host_ns"]
    return result


def _best_setting(context: Context, topology: Topology, load: Load) -> Setting:
    def score(setting: Setting) -> float:
        value = measure.pick(run_pair(context, topology, load, setting, TRIAL_SECONDS), load.key)
        return value if load.key == "per_s" else -value

    placements = list(load.placements) if topology.may_pin else ["unpinned"]
    settings = list(itertools.product(placements, topology.tunings))
    return max(settings, key=score) if len(settings) > 1 else settings[0]


def summary(results: list[Json]) -> str:
    """The medians of what the samples measured besides the figure."""
    def median(key: str) -> float:
        return float(statistics.median(result[key] for result in results))

    words = [f"{measure.quantity(median('per_s'))}/s", f"{median('cpu_ns'):,.0f} ns of CPU each"]
    if "first_host_ns" in results[0]:
        words += [f"{median('first_host_ns'):,.0f} + {median('second_host_ns'):,.0f} ns by host",
                  f"{median('kernel_share'):.0%} in the kernel"]
    words += [f"{name} {median(f'{name}_ns') / 1e3:,.1f} us" for name in ("p50", "p95", "p99")
              if median("p50_ns")]
    return ", ".join(words)


def note(context: Context, figure: str, is_ours: bool, result: Json, more: str = "") -> None:
    results = context.memory.setdefault(f"{figure} {is_ours} results", [])
    results.append(result)
    notes = context.notes if is_ours else context.baseline_notes
    notes[figure] = f"{'ours' if is_ours else 'theirs'}: {summary(results)}{more}"


def sampler(figure: str, is_ours: bool, opener: Opener,
            load: Load) -> typing.Callable[[Context], float]:
    def sample(context: Context) -> float:
        key = f"{figure} {is_ours} setting"
        with measure.confined(context.cpus), opener(context) as topology:
            if key not in context.memory:
                context.memory[key] = _best_setting(context, topology, load)
            placement, tuning = context.memory[key]
            result = run_pair(context, topology, load, (placement, tuning), context.seconds)
        note(context, figure, is_ours, result, f" ({' '.join(map(str, [placement, *tuning]))})")
        return measure.pick(result, load.key)
    return sample

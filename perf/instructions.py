"""`perf/run --table instructions`: what a frame costs, counted by callgrind.

Unlike times, counts resolve small gains on a busy machine. Only one of the two programs runs under
callgrind at a time. It is then far slower than its peer, so it never polls in vain.
"""
import collections
import contextlib
import os
import re
import shutil
import subprocess
import time
import typing

import measure
import nic_figures
from measure import Context, Json
from topologies import Topology, ringroad, veth
from user_programs import Load

from local_cluster.waiting import until

LOADS = {"64 B": nic_figures.LOADS["64B"], "1 KB": nic_figures.LOADS["1024B"],
         "mixed": nic_figures.MIXED}
# The cipher's function that each frame calls once, by role.
CIPHER_CALLS = {"source": r".*AesGcmKey::seal\(", "sink": r".*AesGcmKey::open\("}
PARTS = {"cipher": "libIPSec_MB", "program": "over_embedded"}


def read_profile(lines: typing.Iterable[str]) -> tuple[dict[str, int], dict[str, int]]:
    """Of an uncompressed callgrind file: the instructions of each object, and the calls of each
    function."""
    instructions: dict[str, int] = collections.Counter()
    calls: dict[str, int] = collections.Counter()
    names = {"ob": "", "cfn": ""}
    is_call = False
    for line in lines:
        key, _, value = line.rstrip().partition("=")
        if key in names:
            names[key] = value
        elif key == "calls":
            calls[names["cfn"]] += int(value.split()[0])
        elif line[0].isdigit() and not is_call:  # The line after a call has the callee's total.
            instructions[names["ob"]] += int(line.split()[1])
        is_call = key == "calls"
    return instructions, calls


def per_frame(path: str, role: str) -> Json:
    with open(path, encoding="utf-8", errors="replace") as lines:
        instructions, calls = read_profile(lines)
    frames = sum(count for name, count in calls.items() if re.match(CIPHER_CALLS[role], name))
    if frames < 500:
        raise measure.NotMeasured(f"only {frames} frames were encrypted by ipsec-mb")
    parts = {part: sum(count for name, count in instructions.items() if re.search(pattern, name))
             for part, pattern in PARTS.items()}
    parts = {"ringroad": sum(instructions.values()) - sum(parts.values()), **parts}
    return {f"{part}_instructions": round(count / frames) for part, count in parts.items()}


def _control(pid: int, *words: str) -> None:
    subprocess.run(["callgrind_control", *words, str(pid)], check=True, capture_output=True,
                   timeout=60)


def _profile(context: Context, topology: Topology, load: Load, counted: str) -> str:
    """Returns the file with the profile of the role `counted`."""
    program = measure.find_program(context, f"perf/programs/{topology.program}")
    path = topology.cluster.path("callgrind.out")
    callgrind = ["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no",
                 "--compress-strings=no", "--compress-pos=no", "--fair-sched=yes",
                 f"--callgrind-out-file={path}"]
    with contextlib.ExitStack() as stack:
        running = {}
        for side, role, cpu in zip(topology.sides, load.roles, context.cpus):
            running[role] = stack.enter_context(topology.cluster.start(
                role, "env", f"RINGROAD_RUNTIME_DIR={topology.cluster.directory}", *side.prefix,
                *side.launcher, *measure.pinned(cpu), *callgrind * (role == counted), program, role,
                *side.options, *load.options, "--size", load.size, "--poll", "--seconds", 3600))
            running[role].wait_for("ready" if role == "source" else "measures")
        pid = running[counted].process.pid
        _control(pid, "--instr=on")
        time.sleep(context.seconds)  # callgrind translates the code again
        _control(pid, "--zero")
        time.sleep(max(2.0, context.seconds))
        _control(pid, "--dump")
        until(lambda: os.path.exists(f"{path}.1"), 60, "callgrind to write its profile")
    return f"{path}.1"


def count(context: Context, load: Load, role: str) -> Json:
    if not shutil.which("valgrind"):
        raise measure.NotMeasured("valgrind is not installed: run tools/setup --tests")
    # valgrind refuses the address space that DPDK reserves for hugepages.
    with ringroad(veth, "udp", embedded=True, memory={"mode": "none"})(context) as topology:
        return per_frame(_profile(context, topology, load, role), role)


def table(context: Context) -> typing.Iterator[Json]:
    """Instructions for each frame of embedded programs on udp ports, without the kernel's.
    Ringroad: the library and the node, with their copies"""
    for name, load in LOADS.items():
        for role, side in (("source", "sender"), ("sink", "receiver")):
            yield {"shape": name, "side": side, **count(context, load, role)}

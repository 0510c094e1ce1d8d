"""The cycles of a message by stage, from samples of both ends of a node pair.

linux-perf samples the current function of each generator some thousand times a second. An inlined
function counts as the one around it.

A polling loop also runs without work. A second run with hardly any messages shows the functions of
an empty pass. `Loop::pass` costs the same each time, so its share tells the number of passes.
The cost of that many empty passes gets a row of its own. The end with the smaller one is the
bottleneck.
"""
import collections
import json
import re
import subprocess
import tempfile

import measure
import node_pair
import others
from measure import Context, Json, NotMeasured

from local_cluster.programs import GENERATOR

SIZES = (64, 1024)
PASS = re.compile(r"\bLoop::(run|pass)\b")
LOOKING, OTHER = "looking for work: empty passes", "other"
AWAY = "not running: others had the CPU"
SAMPLES_PER_S = 4999

# The first pattern that matches a function's name decides.
STAGES = [(stage, re.compile(pattern)) for stage, pattern in (
    ("generator: make messages",
     r"gen::TrafficSource::(send|poll|may_draw|draw|write|fill)|gen::Schedule"),
    ("generator: check and record", r"gen::"),
    ("encrypt, decrypt", r"gcm|AeadSeal|AesGcm"),
    ("copy", r"copy_|(?<!_)(?<!LinkReceiver::)gather|\bpack\b|memmove|memcpy"),
    ("checksum", r"crc32"),
    ("outcomes, acknowledgements, windows",
     r"outcome|_ack|acked|window|LinkAcks|LinkPath|ReceivedPackets|SentPackets|RoundTrip"),
    ("queue a message", r"::offer|::send_burst|::send\b"),
    ("plan a frame", r"Link::poll_frame|LinkSender::(put_data|put_new|put_lost)"),
    ("write records", r"put_messages|put_pieces|put_fragment|FrameDraft"),
    ("headers", r"Stack::|LinkSession::finish|checksum"),
    ("parse", r"::check_|on_frame|record|process_run|LinkSession::open|on_data|gather_"),
    ("deliver", r"on_messages?\b|deliver|consume|drain|HeldFrames|::settle"),
    ("the program's rings", r"host::|client::|dist_net"),
    ("port ring", r"memif|Memif|rte_|mempool"),
    ("loop", r"Node::|Loop|Link(Sender|Receiver|Session)?::"),
)]
ROWS = [stage for stage, _ in STAGES] + [OTHER, LOOKING, AWAY]

Samples = collections.Counter[str]  # by function


def stage_of(function: str) -> str:
    return next((stage for stage, pattern in STAGES if pattern.search(function)), OTHER)


def parse_samples(text: str) -> dict[int, Samples]:
    """The samples in the output of `perf script -F pid,ip,sym`, by process."""
    found: dict[int, Samples] = collections.defaultdict(collections.Counter)
    for pid, function in re.findall(r"^\s*(\d+)\s+[0-9a-f]+\s+(.+?)\s*$", text, re.M):
        found[int(pid)][function] += 1
    return found


def shares(samples: Samples) -> dict[str, float]:
    return {function: count / samples.total() for function, count in samples.items()}


def pass_share(functions: dict[str, float]) -> float:
    return sum(share for name, share in functions.items() if PASS.search(name))


def split(loaded: Samples, idle: Samples, expected: float) -> tuple[
        dict[str, float], dict[str, float]]:
    """The share of each stage in the time of `expected` samples, and of each function without a
    stage."""
    if not loaded or not idle:
        raise NotMeasured("perf took no samples")
    busy, empty = shares(loaded), shares(idle)
    if not pass_share(empty):
        raise NotMeasured("no sample fell into Loop::pass: build without -Dlto=true")
    looking = min(1.0, pass_share(busy) / pass_share(empty))
    stages = dict.fromkeys(ROWS, 0.0)
    unnamed: dict[str, float] = {}
    for function in busy.keys() | empty.keys():
        share = busy.get(function, 0.0) - looking * empty.get(function, 0.0)
        stage = stage_of(function)
        stages[stage] += share
        if stage == OTHER:
            unnamed[function] = share
    stages[LOOKING] = looking
    running = min(1.0, loaded.total() / expected)
    stages = {stage: running * share for stage, share in stages.items()}
    stages[AWAY] = 1 - running
    return stages, {function: running * share for function, share in unnamed.items()}


def record(context: Context, size: int, rate: str, seconds: float,
           sealed: bool) -> tuple[float, list[Samples]]:
    """Messages a second, and the samples of sender and receiver."""
    generator = measure.find_program(context, GENERATOR)
    with node_pair.inline_sink(context, sealed) as (sink, to_sink), \
            tempfile.TemporaryDirectory(prefix="ringroad-perf-") as folder:
        data, ends = f"{folder}/perf.data", [sink.child.pid]
        command = [generator, "run", *to_sink, "--size", str(size), "--rate", rate,
                   "--duration", f"{seconds + 2:g}s", "--verify", "stamp"]
        with others.start(command, folder) as source:
            ends.insert(0, source.child.pid)
            # Its first line comes a second after the links are up.
            source.wait_until(lambda: re.search(r"^ +1 ", source.text(), re.M), "its first line")
            run_perf(["record", "-qBN", "-e", "cpu-clock", "-F", str(SAMPLES_PER_S), "-o", data,
                      "-p", ",".join(map(str, ends)), "--", "sleep", f"{seconds:g}"], seconds + 20)
            if not source.alive():
                raise NotMeasured("the generator ended before perf did")
            if source.finish(20) != 0:
                raise NotMeasured(f"ringroad gen run: exit code {source.code}\n{source.tail()}")
        samples = parse_samples(run_perf(
            ["script", "-i", data, "--no-inline", "-F", "pid,ip,sym"], 60))
    return measure.pick(json.loads(source.out[-1]), "msgs_per_s"), [samples[pid] for pid in ends]


def run_perf(arguments: list[str], timeout: float) -> str:
    try:
        done = subprocess.run(["perf", *arguments], capture_output=True, text=True, timeout=timeout,
                              errors="replace", check=False)
    except FileNotFoundError:
        raise NotMeasured("perf is not installed (tools/setup --tests)") from None
    except subprocess.TimeoutExpired:
        raise NotMeasured(f"perf {arguments[0]} did not end within {timeout:g} s") from None
    if done.returncode != 0:
        raise NotMeasured(f"perf {arguments[0]}: {done.stderr.strip()[-300:]}")
    return done.stdout


def cycles_per_second(context: Context) -> float:
    """The rate of the time stamp counter, which counts all cycles in perf/."""
    result = measure.run(context, "frame_baseline", "--seconds", 0.05)
    return measure.pick(result, "value") / measure.pick(result, "ns") * 1e9


def measure_size(context: Context, size: int, sealed: bool = False) -> list[Json]:
    """For messages of one size: the cycles a message at each end, in all and by stage."""
    seconds = max(1.0, context.seconds)
    rate, loaded = record(context, size, "max", seconds, sealed)
    _, idle = record(context, size, "1000", seconds, sealed)
    cycles = cycles_per_second(context) / rate
    ends = []
    for end, busy, empty in zip(("sender", "receiver"), loaded, idle):
        stages, unnamed = split(busy, empty, SAMPLES_PER_S * seconds)
        largest = sorted(unnamed.items(), key=lambda item: -item[1])[:3]
        ends.append({"size_bytes": size, "end": end, "msgs_per_s": rate, "cycles": cycles,
                     "stages": {stage: cycles * share for stage, share in stages.items()},
                     "other": {name: cycles * share for name, share in largest}})
    return ends


def print_table(ends: list[Json]) -> None:
    """Prints the tables of the README."""
    print("| cycles a message | " + " | ".join(f"{e['size_bytes']} B, {e['end']}" for e in ends)
          + " |")
    print("|---" + "|--:" * len(ends) + "|")
    for stage in ROWS:
        print(f"| {stage} | " + " | ".join(f"{max(0.0, e['stages'][stage]):.1f}" for e in ends)
              + " |")
    print("| **all** | " + " | ".join(f"**{e['cycles']:.1f}**" for e in ends) + " |")
    print()
    for end in ends:
        named = ", ".join(f"{name} {cycles:.1f}" for name, cycles in end["other"].items())
        print(f"{end['size_bytes']} B, {end['end']}: {measure.quantity(end['msgs_per_s'])} "
              f"messages/s; other: {named}")

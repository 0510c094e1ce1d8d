"""What tests/soak and tests/availability share: five encrypted nodes, their checked load, and what
is kept of a run that fails."""

import argparse
import contextlib
import dataclasses
import os
import shutil
import signal
import sys
import time
import traceback
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", name) for name in (".", "consensus", "python")]
import faults
import harness
from fault_cluster import PRELOADED, FaultCluster
from faults_test import judge
from local_cluster.waiting import Failed, catch_signals, ignore_signals

Json = dict[str, typing.Any]
NODES = 5
MESSAGE_LOAD = "tests/e2e/endurance/message-load"
NEEDED = (MESSAGE_LOAD, "tests/e2e/consensus/registry-history", *PRELOADED)
ENDED_KEPT = 300  # programs whose output a failure keeps


def growth_of(samples: list[dict[str, int]]) -> list[str]:
    """What has not levelled off: its peak in the last quarter is above all earlier values.

    Each round has its own load, so one earlier quarter alone may lack the heaviest."""
    last = len(samples) * 3 // 4
    peaks = {what: [max(one[what] for one in part) for part in (samples[:last], samples[last:])]
             for what in samples[0]}
    return [f"{what} still grows: from {before} to {after}"
            for what, (before, after) in peaks.items() if after > before * 1.03 + 8]


def add_options(parser: argparse.ArgumentParser, kinds: typing.Iterable[str]) -> None:
    def read_kinds(text: str) -> list[str]:
        for kind in text.split(","):
            if kind not in kinds:
                raise argparse.ArgumentTypeError(f'"{kind}" is not one of: {" ".join(kinds)}')
        return text.split(",")

    parser.add_argument("--seed", type=int, default=1, help="decides faults and load (default: 1)")
    parser.add_argument("--kinds", type=read_kinds, default=list(kinds), metavar="KIND,...",
                        help=f"only these of: {' '.join(kinds)}")
    parser.add_argument("--build", default=os.path.join(harness.TREE, "build"), metavar="DIR",
                        type=os.path.abspath, help="as tools/test has built it (default: build)")
    parser.add_argument("--json", action="store_true", help="print the result as one object")


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


@dataclasses.dataclass
class Checked:
    """What the two programs of a Load print. Times are those of time.monotonic_ns()."""
    history: Json
    messages: Json


class Load:
    """Programs on all nodes that write, read and send, and record what they are told."""

    def __init__(self, cluster: FaultCluster, seed: int, writing: typing.Sequence[object],
                 message_rate: int, bytes_max: int) -> None:
        """`writing` has options of registry-history. No two loads of a cluster have one seed."""
        self.cluster, self.path = cluster, cluster.scene.path("history")
        self.writer = cluster.history("load", "--output", self.path, "--seed", seed, *writing,
                                      *cluster.sockets())
        self.sender = cluster.scene.start("messages", cluster.scene.program(MESSAGE_LOAD), seed,
                                          message_rate, bytes_max, *cluster.sockets())
        self.writer.wait_for("ready")
        self.sender.wait_for("ready")
        cluster.load = self.writer

    def check(self) -> Checked:
        """Ends the programs. The history is linearizable, and all messages kept their promises."""
        self.cluster.load = None
        for one in self.writer, self.sender:
            one.kill(signal.SIGTERM)
        for one in self.writer, self.sender:
            assert one.finish(120) == 0, f"{one.name} ended with {one.code}\n{one.tail()[-3000:]}"
        judged = judge(self.cluster.scene, self.path)
        assert judged.code == 0, "\n".join(["the history is not linearizable", *judged.err[:40]])
        scene = self.cluster.scene
        for ended in [one for one in scene.processes if not one.alive()][:-ENDED_KEPT]:
            scene.processes.remove(ended)
        return Checked(judged.json(), self.sender.json())


def _keep(cluster: FaultCluster, folder: str) -> None:
    """The output of each program, what the nodes say of themselves, and all their files."""
    for node in cluster.ids:
        for words in ("cluster", "status"), ("raft", "status"), ("link", "show"):
            cluster.cluster.ask(node, *words, "-o", "wide", "--timeout", 2, code=None)
    for one in cluster.scene.processes:
        one.kill(signal.SIGSTOP)
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(cluster.scene.directory, folder,
                    ignore=shutil.ignore_patterns("*.sock", "ballast"))
    with open(f"{folder}/programs.txt", "w", encoding="utf-8") as file:
        for one in cluster.scene.processes:
            file.write(f"== {one.child.args!r}: {one.child.poll()}\n{one.text()}\n")


@contextlib.contextmanager
def five_nodes(build: str, name: str, **options: object) -> typing.Iterator[FaultCluster]:
    """`options` are those of FaultCluster. A failure in the block ends the program with 1, and
    leaves its files in the folder failures/`name` of the build."""
    catch_signals()
    try:
        harness.programs.check(build, True, False, "memif", *NEEDED)
    except Failed as reason:
        sys.exit(f"{reason}; fix: tools/test builds them")
    with harness.Scene(build) as scene:
        scene.offer_python_client()
        cluster = FaultCluster(scene, NODES, is_sealed=True, **options)
        scene.at_end.callback(cluster.close)
        try:
            cluster.wait_until_back(cluster.ids)
            yield cluster
        except Exception as reason:
            if ignore_signals():
                raise SystemExit(130) from None
            traceback.print_exception(reason)
            _keep(cluster, folder := os.path.join(build, "failures", name))
            sys.exit(f"FAILED. {folder} has the files. Again: {' '.join(sys.argv)}")


@contextlib.contextmanager
def told(cluster: FaultCluster, fault: faults.Fault, begun: float) -> typing.Iterator[list[int]]:
    """As faults.befall(). The file faults.txt tells when, and whom."""
    def tell(text: str) -> None:
        with open(cluster.scene.path("faults.txt"), "a", encoding="utf-8") as file:
            file.write(f"{time.strftime('%T')} {time.monotonic() - begun:9.2f} s  {text}\n")

    tell(f"{fault.kind} begins")
    with faults.befall(cluster, fault) as nodes:
        tell(f"{fault.kind} has befallen nodes {nodes}")
        yield nodes
    tell(f"{fault.kind} is healed")

#!/usr/bin/env python3
"""Faults on real nodes under load: killed, stopped, cut off one way, without their network, with
full disks, in a seeded schedule. Afterwards the whole history of what clients were told has to be
linearizable, reads of every key at the end included, and all nodes have to be alike; for each fault
it is told how long no write of a probe was acknowledged (gaps over 100 ms count).

faults_test.py --build DIR                                        3 nodes and 5, briefly
faults_test.py --build DIR --nodes 5 --seconds 600 --seed 7       a long one, or one again"""

import argparse
import os
import shutil
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
# pylint: disable-next=wrong-import-position
from fault_cluster import PATIENCE, FaultCluster  # noqa: E402
from fault_schedule import schedule  # noqa: E402  pylint: disable=wrong-import-position
from faults import befall, possible  # noqa: E402  pylint: disable=wrong-import-position

OPTIONS = argparse.Namespace(nodes=None, seconds=None, seed=1)
KINDS = ("kill-leader", "kill-follower", "kill-minority", "kill-all", "stop-leader",
         "stop-follower", "leader-unheard", "leader-deaf", "cut-one-way", "fabric-restart",
         "disk-full-leader", "disk-full-follower")
FAULT_SECONDS = 1.5  # on average, in a short run
PROBES_PER_SECOND, PROBES_PER_SECOND_BRIEFLY = 1000, 200  # the second beside other tests
# A short run has these on three nodes only: they mean the same to five.
SAME_FOR_ANY_SIZE = ("kill-leader", "kill-follower", "stop-leader", "stop-follower",
                     "fabric-restart", "disk-full-leader", "disk-full-follower")


def say(*words):
    print("#", *words, flush=True)


def judge(scene, path):
    return scene.run(scene.program("tests/e2e/consensus/registry-history"), "check", path,
                     seconds=300)  # fmt: skip


def plant_a_lost_write(path, planted):
    """The last read of a key finds what an acknowledged write had overwritten."""
    with open(path, encoding="utf-8") as file:
        lines = [line.split() for line in file]
    by_key = {}
    for line in lines:
        if line[4] == "put" and line[8] == "ok":
            by_key.setdefault(line[3], []).append(line)
    # One client writes each of these keys, so its second write has overwritten the first.
    last = next(line for line in lines if line[4] == "get" and line[3].startswith("probe/")
                and len(by_key.get(line[3], ())) > 1)  # fmt: skip
    last[7] = by_key[last[3]][0][5]
    with open(planted, "w", encoding="utf-8") as file:
        file.writelines(" ".join(line) + "\n" for line in lines)


def tell(befallen, gaps):
    """A line for each fault, with the gaps most of which lie between its beginning and the next."""
    begun = [began for began, *_ in befallen] + [float("inf")]
    for (began, fault, whom), following in zip(befallen, begun[1:]):
        own = [(until - since) / 1e9 for since, until in gaps
               if began <= (since + until) / 2 < following]  # fmt: skip
        text = f"{sum(own):.2f} s, the longest {max(own):.2f} s" if own else "0 s"
        say(f"{(began - begun[0]) / 1e9:6.1f} s  {fault.kind:18}  {whom:22}"
            f"  for {fault.hold:.1f} s: unavailable {text}")  # fmt: skip


def endure(scene, count):
    if OPTIONS.nodes not in (None, count):
        raise harness.Skip(f"asked for {OPTIONS.nodes} nodes")
    cluster = FaultCluster(scene, count)
    try:
        endure_faults(scene, cluster)
    finally:
        cluster.close()


def endure_faults(scene, cluster):
    kinds = possible(cluster, KINDS)
    if OPTIONS.seconds is None and len(cluster.ids) > 3:
        kinds = [kind for kind in kinds if kind not in SAME_FOR_ANY_SIZE]
    faults = schedule(OPTIONS.seed, OPTIONS.seconds or FAULT_SECONDS * len(kinds), kinds)
    say(f"seed {OPTIONS.seed}, {len(cluster.ids)} nodes, {len(faults)} faults")
    path = scene.path("history")
    cluster.cluster.leader()
    rate = PROBES_PER_SECOND_BRIEFLY if OPTIONS.seconds is None else PROBES_PER_SECOND
    load = cluster.history("load", "--output", path, "--seed", OPTIONS.seed, "--rate", rate,
                           *cluster.sockets())  # fmt: skip
    load.wait_for("ready")
    cluster.load = load
    befallen = []
    for fault in faults:
        cluster.hold(fault.after)
        began = time.monotonic_ns()
        with befall(cluster, fault) as nodes:
            befallen.append((began, fault, f"nodes {nodes}"))
            cluster.hold(fault.hold)
        cluster.cluster.leader()
    cluster.hold(1.0)
    cluster.load = None
    load.kill(signal.SIGTERM)
    assert load.finish(120) == 0, load.tail()
    say(load.err[-1])
    judged = judge(scene, path)
    told = judged.json()
    say(f"{told['operations']} operations on {told['keys']} keys: {told['ok']} answered, "
        f"{told['refused']} refused, {told['unknown']} unknown")  # fmt: skip
    tell(befallen, told["gaps"])
    if judged.code != 0:
        kept = os.path.join(scene.build, f"faults-history-{OPTIONS.seed}-{len(cluster.ids)}")
        shutil.move(path, kept)
        raise AssertionError(f"the history, kept as {kept}, is not linearizable\n{judged.tail()}")
    cluster.wait_until_alike()
    planted = scene.path("planted")
    plant_a_lost_write(path, planted)
    assert judge(scene, planted).code == 1, "a lost write was not noticed"
    longest = max([(until - since) / 1e9 for since, until in told["gaps"]], default=0.0)
    assert longest < PATIENCE, f"no write was acknowledged for {longest:.1f} s"


@harness.timing
def test_three_nodes_lose_no_acknowledged_write(scene):
    endure(scene, 3)


@harness.timing
def test_five_nodes_lose_no_acknowledged_write(scene):
    endure(scene, 5)


def test_a_history_that_no_register_could_have_is_refused(scene):
    rows = ["1 10 20 a put 7 0 0 ok", "2 30 40 a cas 8 7 1 ok", "1 50 60 a get 0 0 8 ok",
            "3 15 35 a put 9 0 0 unknown", "3 50 70 b get 0 0 0 ok"]  # fmt: skip
    for changed, code in (
        (None, 0),
        ("1 50 60 a get 0 0 9 ok", 0),  # the unknown one's: it may come late
        ("1 50 60 a get 0 0 7 ok", 1),
        ("1 50 60 a get 0 0 0 ok", 1),
        ("1 50 60 a get 0 0 8", 1),  # no line of a history
    ):
        path = scene.path("rows")
        with open(path, "w", encoding="utf-8") as file:
            file.writelines(f"{changed if i == 2 and changed else row}\n"
                            for i, row in enumerate(rows))  # fmt: skip
        judged = judge(scene, path)
        assert judged.code == code, f"{changed}\n{judged.tail()}"


def read_options():
    parser = argparse.ArgumentParser(add_help=False)
    parser.add_argument("--nodes", type=int, choices=(3, 5))
    parser.add_argument("--seconds", type=float)
    parser.add_argument("--seed", type=int, default=OPTIONS.seed)
    _, sys.argv[1:] = parser.parse_known_args(namespace=OPTIONS)


if __name__ == "__main__":
    read_options()
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""The agents of team.cc on three real nodes. A worker is killed, and another one comes late."""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "consensus")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import STEADY, Cluster  # noqa: E402  pylint: disable=wrong-import-position

TEAM = "tests/e2e/agents/team"
JOBS = 10_000


def start_worker(scene: harness.Scene, name: str, node: int) -> harness.Program:
    return scene.start_ready(name, [scene.program(TEAM), "worker", name, str(node)], "serving")


def test_the_example_has_at_most_200_lines(_scene: harness.Scene) -> None:
    with open(os.path.join(HERE, "team.cc"), encoding="utf-8") as file:
        assert len(file.readlines()) <= 200


def test_all_jobs_end_though_a_worker_is_killed(scene: harness.Scene) -> None:
    cluster = Cluster(scene, **STEADY)
    cluster.leader()
    team = scene.program(TEAM)
    bob = start_worker(scene, "bob", 2)
    alice = scene.start("alice", team, "alice", 1, JOBS)
    alice.wait_for("leads")
    early = scene.start("early reader", team, "reader", 2)
    start_worker(scene, "carol", 3)
    early.wait_for("1000 done")
    bob.kill()
    dave = start_worker(scene, "dave", 2)
    assert alice.finish(150) == 0, alice.tail()

    assert alice.out[:3] == ["leads", "bob says: fine, thanks, alice", "dave is away"], alice.out
    assert alice.out[-1] == f"{JOBS} jobs have ended", alice.tail()
    assert "hard was given out again" in alice.out, alice.out
    failed = [line for line in alice.out if " failed: " in line]
    assert failed == ["poison failed: no digest"], alice.out
    dave.wait_for("alice wrote: call me when you are back")
    assert cluster.ask(3, "registry", "get", "dispatched").out == [str(JOBS)]

    news = [f"{step} {step * JOBS // 10} done" for step in range(1, 11)] + ["11 the end"]
    assert early.finish() == 0 and early.out == news, early.tail()
    late = scene.run(team, "reader", 3)
    assert (late.code, late.out) == (0, news), late.tail()


def test_without_a_node_the_error_is_thrown(scene: harness.Scene) -> None:
    alone = scene.run(scene.program(TEAM), "reader", 1, seconds=90)
    assert alone.code == 1 and "node-1.sock" in alone.err[0], alone.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""The agents of team.cc on three nodes. Workers and nodes are killed, and all nodes restart."""

import os
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "consensus")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import Cluster  # noqa: E402  pylint: disable=wrong-import-position
from job_feed import JobFeed  # noqa: E402  pylint: disable=wrong-import-position

TEAM = "tests/e2e/agents/team"
JOBS = 10_000


def start_worker(scene: harness.Scene, name: str, node: int) -> harness.Program:
    return scene.start_ready(name, [scene.program(TEAM), "worker", name, str(node)], "serving")


def test_the_example_has_at_most_200_lines(_scene: harness.Scene) -> None:
    with open(os.path.join(HERE, "team.cc"), encoding="utf-8") as file:
        assert len(file.readlines()) <= 200


def test_each_event_goes_to_one_member_of_a_group(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    cluster.leader()
    cluster.ask(1, "topic", "declare", "news", "--size", "64M")
    members = [scene.start(name, scene.program(TEAM), "archiver", name, node)
               for name, node in (("bob", 2), ("carol", 3))]
    events = list("abcdefghij")
    for event in events:
        cluster.ask(1, "topic", "publish", "news", event)
    harness.wait(lambda: set(members[0].out + members[1].out) == set(events), 60, "all events")
    assert sorted(members[0].out + members[1].out) == events
    assert all(one.child.poll() is None for one in members), [one.tail() for one in members]


def restart(cluster: Cluster, node: int) -> None:
    """Returns when the node has caught up."""
    for program in cluster.controls[node], cluster.nodes[node]:
        program.end(60)
    cluster.start(node)
    cluster.start_controls(node)
    cluster.ask(node, "agent", "list")


def test_all_jobs_outlive_a_worker_a_node_and_a_rolling_restart(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    cluster.leader()
    team = scene.program(TEAM)
    bob = start_worker(scene, "bob", 2)
    feed = JobFeed(scene, ["hard", "poison", *range(2, JOBS)])
    alice = scene.start("alice", team, "alice", 1, prefix=feed.prefix)
    alice.wait_for("leads")
    early, slow = (scene.start(name, team, "reader", name, 2) for name in ("early", "slow"))
    scene.at_end.callback(slow.kill)
    start_worker(scene, "carol", 3)
    marks = iter(range(500, JOBS, 1500))

    def begin_more_jobs() -> None:
        """Returns after 500 of 1,500. What the test does next meets the others."""
        feed.give(1500)
        mark = f" {next(marks)} done"
        harness.wait(lambda: mark in early.text(), 120, mark, alice)

    begin_more_jobs()
    slow.wait_for("500 done")
    slow.kill(signal.SIGSTOP)
    bob.kill()
    dave = start_worker(scene, "dave", 2)
    begin_more_jobs()
    cluster.kill(3)
    begin_more_jobs()
    restart(cluster, 3)
    for node in cluster.ids:
        begin_more_jobs()
        restart(cluster, node)
    feed.give_the_rest()
    assert alice.finish(150) == 0, alice.tail()

    assert alice.out[:3] == ["leads", "bob says: fine, thanks, alice", "dave is away"], alice.out
    assert alice.out[-1] == f"{JOBS} jobs have ended", alice.tail()
    assert "hard was given out again" in alice.out, alice.out
    failed = [line for line in alice.out if " failed: " in line]
    assert failed == ["poison failed: no digest"], alice.out
    dave.wait_for("alice wrote: call me when you are back")
    assert cluster.ask(3, "registry", "get", "dispatched").out == [str(JOBS)]

    news = [f"{step} {step * 500} done" for step in range(1, 21)] + ["21 the end"]
    slow.kill(signal.SIGCONT)
    for reader in early, slow, scene.start("late", team, "reader", "late", 3):
        assert reader.finish() == 0 and reader.out == news, reader.tail()


def test_without_a_node_the_error_is_thrown(scene: harness.Scene) -> None:
    alone = scene.run(scene.program(TEAM), "reader", "alone", 1, seconds=90)
    assert alone.code == 1 and "node-1.sock" in alone.err[0], alone.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

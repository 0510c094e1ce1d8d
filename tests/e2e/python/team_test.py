#!/usr/bin/env python3
"""The application team.py on three nodes, while programs and nodes fail and restart."""
from __future__ import annotations

import os
import pathlib
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [os.path.join(HERE, ".."), os.path.join(HERE, "..", "agents")]
import harness
from agent_scene import LONG, NODES, Cluster, take
from job_feed import JobFeed
from python_scene import CLIENT, ends_with, example


def test_the_example_has_at_most_120_lines(_: harness.Scene) -> None:
    assert len(pathlib.Path(CLIENT, "examples/team.py").read_text("utf-8").splitlines()) <= 120


def test_ten_thousand_jobs_outlive_a_worker_a_node_and_a_rolling_restart(
        scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    me = cluster.agent("test", 1)
    for worker in [cluster.team(node, name, "work") for node, name in ((2, "ann"), (3, "ben"))]:
        worker.wait_for("working")
    # It takes a job and never answers.
    doomed = cluster.script("doomed", 1, """
        @me.serve("digests")
        def keep(job):
            print("has a job")
            threading.Event().wait()
        print("ready")
        me.wait()""", lease=1)
    slow = cluster.team(2, "slow", "follow", 0.1)
    cut_off = cluster.team(3, "cut.off", "follow")
    harness.wait(lambda: {"slow", "cut.off"} <= set(me.agents()), LONG, "the followers")
    feed = JobFeed(scene, range(10_000))
    dispatcher = example(scene, "team", 1, "boss", "dispatch", prefix=feed.prefix)
    progress = me.follow("team.progress", since="beginning")
    given = 0

    def begin_more_jobs() -> None:
        """Returns after 500 of 1,500. What the test does next meets the others."""
        nonlocal given
        feed.give(1500)
        while take(progress, 1)[0].position * 500 <= given:
            pass
        given += 1500

    begin_more_jobs()
    doomed.wait_for("has a job")
    doomed.kill()
    cluster.team(1, "late", "work").wait_for("working")
    begin_more_jobs()
    cluster.dataplanes[3].kill()
    begin_more_jobs()
    cluster.restart(3)
    for node in NODES:
        begin_more_jobs()
        cluster.restart(node)
    feed.give_the_rest()

    assert dispatcher.finish(300) == 0, dispatcher.tail()
    *shares, total = dispatcher.out
    assert total.startswith("10000 jobs done, ") and "done, 0 of" not in total, total
    assert [line.split()[0] for line in shares] == ["ann", "ben", "late"], shares
    told = [f"{line}: {500 * line} done" for line in range(1, 21)] + ["21: all done"]
    for follower in (slow, cut_off, cluster.team(3, "late.follower", "follow")):
        assert follower.finish() == 0 and follower.out == told, follower.tail()
    # The workers of all nodes serve again, without help of their programs.
    for name in ("ann", "ben", "late"):
        harness.wait(lambda: cluster.team(1, "asker", "ask", name).finish() == 0, LONG, name)
        harness.wait(lambda: me.agents()[name].services == ["digests"], LONG, f"{name} to serve")
    queue = me.streams("queue")["digests"]
    assert (queue.waiting, queue.in_work, queue.attempts, queue.patience) == (0, 0, 10, 5), queue


def test_agents_chat_by_names(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    nobody = cluster.team(1, "ann", "ask", "ben")
    assert nobody.finish() == 1 and "NoReceiver" in nobody.text(), nobody.tail()
    assert cluster.team(1, "ann", "tell", "ben", "you", "were", "away").finish() == 0
    listener = cluster.team(2, "ben", "listen")
    listener.wait_for("away")
    assert cluster.team(3, "zoë", "tell", "ben", "bye").finish() == 0
    ends_with(listener, "ann: you were away", "zoë: bye")

    ann, ben = cluster.agent("ann", 1), cluster.agent("ben", 3)
    ann.send("ben", "again")
    with ben.inbox() as letters:
        letter, = take(letters, 1)
        assert (letter.data, letter.attempt) == (b"again", 1), "the others were acknowledged"
        letters.give_back()  # as an exception does
    with ben.inbox() as letters:
        letter, = take(letters, 1)
        assert (letter.data, letter.sender, letter.attempt) == (b"again", "ann", 2), letter


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

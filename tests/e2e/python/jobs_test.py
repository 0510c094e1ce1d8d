#!/usr/bin/env python3
"""Long jobs, jobs in a worker's window, an orderly stop, and the order of an inbox."""
import os
import queue
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness
from agent_scene import LONG, Cluster, take


def test_a_long_job_runs_once_unless_its_queue_has_a_timeout(scene):
    cluster = Cluster(scene)
    me, runs, finish = cluster.agent("worker", 1), queue.Queue(), threading.Event()
    scene.at_end.callback(finish.set)

    def work(job):
        runs.put((job.name, job.attempt))
        finish.wait()

    me.declare("queue", "chosen", patience=30)
    assert me.streams("queue")["chosen"].patience == 30
    for name in ("default", "chosen"):
        me.serve(name, workers=2)(work)
        me.submit(name, "job")
        assert runs.get(timeout=LONG) == (name, 1)
    assert runs.get(timeout=2 * LONG) == ("chosen", 2)
    assert me.streams("queue")["default"].waiting == 0
    finish.set()
    me.close()
    assert runs.empty()


def test_jobs_use_no_attempt_while_they_wait_in_a_window(scene):
    cluster = Cluster(scene)
    me, other, runs = cluster.agent("worker", 1), cluster.agent("other", 2), []
    me.declare("queue", "slow", patience=5)
    results = other.map("slow", map(str, range(16)), deadline=LONG)

    @me.serve("slow", window=16)
    def work(job):
        runs.append(job.attempt)
        time.sleep(0.5)  # the work

    assert [done.attempts for done in results] == [1] * 16
    me.close()
    assert runs == [1] * 16


def test_a_hung_worker_returns_its_window_and_takes_jobs_again_later(scene):
    cluster = Cluster(scene)
    hung, other = cluster.agent("hung", 1), cluster.agent("other", 2)
    runs, go_on = queue.Queue(), threading.Event()
    scene.at_end.callback(go_on.set)
    other.declare("queue", "work", patience=5)
    other.submit("work", *"abcd")
    hung.serve("work", window=4)(lambda _: go_on.wait() and "late")
    harness.wait(lambda: other.streams("queue")["work"].in_work == 4, LONG, "the take")
    service = other.serve("work")
    service(lambda job: runs.put((job.data, job.attempt)))
    assert dict(runs.get(timeout=LONG) for _ in range(4)) == {b"a": 2, b"b": 1, b"c": 1, b"d": 1}
    service.close()
    go_on.set()
    assert [done.result for done in other.map("work", ["e"], deadline=LONG)] == [b"late"]


def test_handlers_use_the_agent_during_an_orderly_stop(scene):
    cluster = Cluster(scene)
    me, other, started = cluster.agent("worker", 1), cluster.agent("other", 2), threading.Event()

    @me.serve("first")
    def first(_):
        started.set()
        harness.wait(lambda: not other.agents()["worker"].services, LONG, "the stop")
        me.submit("second", "job")

    other.submit("first", "job")
    assert started.wait(LONG)
    me.close()
    assert {name: one.waiting + one.in_work for name, one in other.streams("queue").items()} == {
        "first": 0, "second": 1}

    steps = queue.Queue()

    @other.serve("second")
    def second(_):
        events = other.follow("silence")
        steps.put("started")
        steps.put(list(events))

    assert steps.get(timeout=LONG) == "started"
    other.close(grace=0.1)  # that handler would never end by itself
    assert steps.get_nowait() == []


def test_an_inbox_keeps_its_order_when_it_is_opened_for_each_letter(scene):
    me = Cluster(scene).agent("reader", 1)
    for number in range(30):
        me.send("reader", str(number))
    read = []
    for _ in range(30):
        with me.inbox() as letters:
            read.append(int(take(letters, 1)[0].data))
    assert read == list(range(30)), read


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

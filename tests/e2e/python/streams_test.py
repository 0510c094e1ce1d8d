#!/usr/bin/env python3
"""Streams in Python: their copies, large entries, conditions, long jobs, and rights."""
from __future__ import annotations

import concurrent.futures
import os
import sys
import threading

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")]
import harness
from agent_scene import LONG, Cluster, take
from python_scene import refuses, use_client
import ringroad


def test_the_largest_entry_passes_a_topic_of_one_copy(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    writer, reader = cluster.agent("writer", 1), cluster.agent("reader", 2)
    topic, largest = writer.topic("large", keep="64 MiB", copies=1), os.urandom(16 << 20)
    assert topic.publish("small", largest, timeout=LONG) == 1
    assert [one.data for one in take(reader.follow("large", since=1), 2)] == [b"small", largest]
    refuses(lambda: topic.publish(largest + b"!"), ringroad.TooLarge, "")
    writer.declare("queue", "jobs")
    assert [reader.streams(kind)[name].copies
            for kind, name in (("topic", "large"), ("queue", "jobs"))] == [1, None]
    refuses(lambda: writer.declare("queue", "jobs", copies=2), ringroad.InvalidArgument, "1, 3 or")
    refuses(lambda: writer.topic("live", copies=3), ringroad.InvalidArgument, "needs keep")


def test_of_writers_that_expect_one_position_one_succeeds(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    agents = [cluster.agent(f"writer.{node}", node) for node in (1, 2, 3)]
    refuses(lambda: agents[0].publish_if_last("count", 0, "1", LONG), ringroad.NotFound, "count")
    topic = agents[0].topic("count", keep="1 MiB")

    def count(me: ringroad.Agent) -> None:
        last = done = 0
        while done < 20:
            try:
                last = me.publish_if_last("count", last, str(last + 1), LONG)
                done += 1
            except ringroad.NotLast as refusal:
                last = refusal.last

    with concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(count, agents))
    assert [int(one.data) for one in take(topic.follow(since=1), 60)] == list(range(1, 61))
    assert refuses(lambda: topic.publish_if_last(59, "late"), ringroad.NotLast, "60").last == 60
    assert topic.publish_if_last(60, b"", timeout=None) == 61


def test_an_extended_job_is_not_given_out_again(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    boss, worker = cluster.agent("boss", 1), cluster.agent("worker", 2)
    boss.declare("queue", "jobs", patience=3)

    @worker.serve("jobs", workers=2)
    def work(job: ringroad.Request) -> None:
        for _ in range(100 if job.attempt == 1 else 0):
            job.extend()
            threading.Event().wait(0.05)

    assert take(boss.map("jobs", ["long"]), 1)[0].attempts == 1
    worker.serve()(lambda call: call.extend())
    refuses(lambda: boss.call("worker", timeout=LONG), ringroad.Failed, "InvalidArgument")


def test_an_agent_has_one_thread_however_much_it_uses(scene: harness.Scene) -> None:
    Cluster(scene)
    program = scene.run(sys.executable, "-c", f"""if True:
        import os, ringroad, threading
        with ringroad.Agent("alice", 1, timeout={LONG}) as me:
            me.topic("news", keep="1 MiB", timeout={LONG}).publish("x", timeout={LONG})
            used = [me.follow("news", timeout={LONG}), me.follow("live.>", timeout={LONG}),
                    me.inbox(), me.presence(timeout={LONG}), me.lead("boss")]
            print(len(os.listdir("/proc/self/task")) - threading.active_count())""")
    assert program.out == ["1"], program.tail()


def test_what_the_rights_do_not_allow_is_denied(scene: harness.Scene) -> None:
    # This user may read the build wherever it is.
    nobody = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups",
              "--inh-caps=+dac_override", "--ambient-caps=+dac_override")
    if scene.run("env", *nobody, "true").code != 0:
        raise harness.Skip("another user: that takes root")
    use_client(scene)
    scene.fabric(2)
    rights = [{"who": "user:65534", "serve": ["guest"], "publish": ["open.>"]}]
    scene.dataplane(scene.config(1, [1], rights=rights, **scene.make_log(1, [1])))
    os.chmod(scene.directory, 0o755)
    os.chmod(scene.path("node-1.sock"), 0o777)
    program = scene.run(*nobody, sys.executable, "-c", f"""if True:
        import ringroad
        with ringroad.Agent("guest", 1, timeout={LONG}) as me:
            print(me.topic("open.news", keep="1 MiB").publish("allowed"))
            for call in (lambda: me.topic("secret", keep="1 MiB"), lambda: me.submit("jobs", "x"),
                         lambda: me.publish_if_last("secret", 0, "x")):
                try:
                    call()
                except ringroad.Denied as denial:
                    print(denial.reason)""")
    assert program.out == ["1", *["DENIED"] * 3], program.tail()
    for topic, code in (("open.news", 0), ("secret", 7)):
        done = scene.run(*nobody, scene.program(harness.programs.CLI), "topic", "publish", topic,
                         "x", "--name", "guest", "--node", 1, "--timeout", LONG)
        assert done.code == code and ("/rights" in done.text()) == bool(code), done.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

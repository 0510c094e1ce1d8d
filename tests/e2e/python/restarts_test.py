#!/usr/bin/env python3
"""Outages and planned restarts of real nodes. tests/sim/agents has the ranges of their lengths."""
import concurrent.futures
import contextlib
import os
import queue
import signal
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness
from agent_scene import LONG, Cluster
from forwarding_test import OUTSIDE, Nodes
import ringroad

DRAIN = 4  # dist_consensus_change_t


def test_a_delay_counts_the_time_that_all_nodes_were_stopped(scene):
    cluster, delay, downtime = Cluster(scene), 3600, 4
    me = cluster.agent("boss", 1)
    submitted_at = time.monotonic()
    job = me.submit("work", "later", delay=delay)
    harness.wait(lambda: me.inspect("work", job).due_in < delay - 1, LONG, "the delay to begin")
    for node in cluster.dataplanes.values():
        node.end(LONG)
    with contextlib.suppress(ringroad.RingroadError):
        me.submit("work", "too late", timeout=downtime)
        raise AssertionError("a stopped cluster took a job")
    scene.dataplanes(cluster.configs.values())
    counted = delay - me.inspect("work", job, timeout=LONG).due_in
    assert downtime - 1 <= counted <= time.monotonic() - submitted_at, counted


def test_jobs_and_writes_outlast_the_restarts_of_a_member_and_of_another_node(scene):
    nodes, restarted = Nodes(scene), (2, OUTSIDE)
    runs, gate = queue.Queue(), threading.Event()
    scene.at_end.callback(gate.set)

    def socket(node):
        return scene.path(f"node-{node}.sock")

    def work(request):
        runs.put(request.id)
        gate.wait()

    boss = nodes.agent("boss", 1)
    for node in restarted:
        worker = ringroad.Agent(f"w{node}", socket=socket(node), timeout=LONG)
        scene.at_end.enter_context(worker).serve("work", window=1)(work)
    with (concurrent.futures.ThreadPoolExecutor() as pool,
          ringroad.Registry(socket=socket(1)) as watcher,
          ringroad.Registry(socket=socket(2)) as writer,
          ringroad.Registry(socket=socket(OUTSIDE)) as outsider):
        try:
            results = pool.submit(lambda: list(boss.map("work", ["a", "b"], deadline=LONG)))
            assert len({runs.get(timeout=LONG) for _ in restarted}) == 2
            writer._call("dist_consensus_change", DRAIN, 2, LONG * 1000)
            written = pool.submit(writer.put, "color", "blue", timeout=LONG)
            outsider.put("lock", "", lease=outsider.lease(3, timeout=LONG), timeout=LONG)
            for node in restarted:
                nodes.dataplanes[node].kill(signal.SIGUSR2)
                assert nodes.dataplanes[node].finish(LONG) == 0
            # The workers' leases have 3 s, and would end before this one.
            watcher.put("timer", "", lease=watcher.lease(4, timeout=LONG), timeout=LONG)
            harness.wait(lambda: watcher.get("timer", timeout=LONG) is None, LONG, "four seconds")
            assert {"w2", f"w{OUTSIDE}"} <= boss.agents().keys()
            assert watcher.get("lock", timeout=LONG) is None
            again = dict(zip(restarted, scene.dataplanes(nodes.configs[n] for n in restarted)))
        finally:
            gate.set()
        assert written.result() > 0
        assert [(done.error, done.attempts) for done in results.result()] == [(None, 1)] * 2
    assert runs.empty()
    for node in restarted:
        again[node].end(LONG)
    harness.wait(lambda: boss.agents().keys() == {"boss"}, 30, "plain stops to hold no names")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

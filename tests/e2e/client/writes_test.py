#!/usr/bin/env python3
"""Pipelined writes from Python, on three nodes of which some are killed."""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness

NODES = (1, 2, 3)
STEADY = """
import collections, os, sys, ringroad
with ringroad.Registry(1) as registry:
    in_flight, revisions = collections.deque(), []
    while not os.path.exists(sys.argv[1]):
        in_flight.append(registry.put_nowait("key", "value", timeout=120))
        if len(in_flight) > 1500:
            revisions.append(in_flight.popleft().result())
            if len(revisions) % 5000 == 0:
                print("written", flush=True)
    assert registry.get("other", timeout=60) is None  # a blocking call among them
    revisions += [write.result() for write in in_flight]
    assert len(set(revisions)) == len(revisions) == registry.get("key", timeout=60).version
    assert revisions == sorted(revisions)
"""
FAILING = """
import os, sys, time, ringroad
def error_of(write):
    try:
        write.result()
    except ringroad.RegistryError as error:
        return error
with ringroad.Registry(1) as registry:
    large = registry.put_nowait("k" * 2000, "value")
    position = registry.propose_nowait(b"entry", timeout=60).result()
    assert registry.read_log(position) == [(position, b"entry")]
    assert error_of(large).code == 8  # DIST_REGISTRY_TOO_LARGE
    print("written", flush=True)
    deadline = time.monotonic() + 120
    while not os.path.exists(sys.argv[1]) and time.monotonic() < deadline:
        time.sleep(0.01)
    hopeless = registry.put_nowait("key", "value", timeout=0.5)
    while not hopeless.done():
        assert time.monotonic() < deadline
        time.sleep(0.01)
    assert error_of(hopeless)
"""
OUTAGE = """
import os, sys, ringroad
with ringroad.Registry(1) as registry:
    registry.put("key", "opens the session", timeout=60)
    print("written", flush=True)
    number, first, failures = 1, 1, 0  # `first` is the entry that the write after `base` carries
    base = 0
    while not os.path.exists(sys.argv[1]) or not failures:
        try:
            started = registry.propose_nowait(b"%d" % number, timeout=0.5).number
            number += 1
        except ringroad.RegistryError:
            failures += 1
            print("failed", flush=True)
            number = first = first + max(registry.last_stored(timeout=120) - base, 0)
            base = started
    number = first + max(registry.last_stored(timeout=120) - base, 0)
    entries = []
    while page := registry.read_log(len(entries) + 1, timeout=1):
        entries += [int(data) for _, data in page]
    assert entries == list(range(1, number)), (len(entries), number)
"""


def start(scene, script):
    scene.fabric(len(NODES))
    configs = [scene.config(node, NODES, **scene.make_log(node, NODES)) for node in NODES]
    dataplanes = scene.dataplanes(configs)
    scene.ready(configs)
    scene.offer_python_client()
    writer = scene.start("writer", *scene.python(), "-c", script, scene.path("go"))
    writer.wait_for("written")
    return configs, dataplanes, writer


def finish(scene, writer):
    os.mkdir(scene.path("go"))
    assert writer.finish(200) == 0, writer.tail()


def test_each_write_takes_effect_once_though_every_node_is_killed_in_turn(scene):
    configs, dataplanes, writer = start(scene, STEADY)
    for config, dataplane in zip(configs, dataplanes):
        dataplane.kill()
        scene.dataplane(config)
        lines = len(writer.out)
        writer.wait_until(lambda: len(writer.out) > lines + 1, "more writes", 200)
    finish(scene, writer)


def test_a_writer_that_reads_no_results_is_told_of_a_timeout_and_leaves_no_hole(scene):
    configs, dataplanes, writer = start(scene, OUTAGE)
    for dataplane in dataplanes[1:]:
        dataplane.kill()
    writer.wait_for("failed")
    for config in configs[1:]:
        scene.dataplane(config)
    finish(scene, writer)


def test_a_write_that_fails_tells_its_own_error(scene):
    _, dataplanes, writer = start(scene, FAILING)
    dataplanes[0].kill()
    finish(scene, writer)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

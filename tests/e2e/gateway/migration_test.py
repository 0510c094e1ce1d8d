#!/usr/bin/env python3
"""A migration that is interrupted continues. The records here are written by hand, to make it long.
tests/compat has those of the release itself."""

import json
import pathlib
import sys

from gateway_scene import EXPLICIT, Gateways, as_agent, connect, harness, make
from harness import programs, wait

COUNT = 200_000
RECORDS = {
    "streams/S": {"config": {"name": "S"}, "created": "then", "topic": "S", "first": 3},
    "streams/KV_b": {"config": {"name": "KV_b", "subjects": ["$KV.b.>"], "max_msgs_per_subject": 1},
                     "created": "then", "topic": "$KV.b.>"},
    "consumers/S/c": {"config": EXPLICIT | {"ack_wait": 3600 * 10**9}, "created": "then",
                      "progress": {"deliveries": 9, "delivered": 9, "pending": [5, 5, 1]}}}
WRITE_RECORDS = "; ".join(f"r.put('nats/{key}', {json.dumps(value)!r})"
                          for key, value in RECORDS.items())


def test_a_migration_continues_after_its_gateway_and_node_were_killed(scene):
    gateways = Gateways(scene)
    gateway, node = gateways.programs[1].child.pid, gateways.nodes[1].child.pid
    revision, was_unfinished = as_agent(
        scene, f"t = me.topic('S', keep='1 GiB'); r = ringroad.Registry(1); "
        f"[t.publish(*'.' * 10_000, timeout=60) for _ in range({COUNT // 10_000})]; "
        "[r.put(key, str(i)) for i in range(200) for key in (f'nats/kv/b/k{i}', 'other')]; "
        "print(r.get('nats/kv/b/k7').modified); from os import kill; from signal import *; "
        f"import time; kill({gateway}, SIGSTOP); {WRITE_RECORDS}\n"
        "deadline = time.monotonic() + 50\n"
        # The two run in turns, so that the migration cannot finish between two checks.
        "while b'settings' not in r.get('nats/streams/S').value:\n"
        "  assert time.monotonic() < deadline\n"
        f"  kill({node}, SIGSTOP); kill({gateway}, SIGCONT); time.sleep(0.005)\n"
        f"  kill({gateway}, SIGSTOP); kill({node}, SIGCONT)\n"
        f"kill({gateway}, SIGKILL); print(b'progress' in r.get('nats/consumers/S/c').value)")
    assert was_unfinished == "True"
    gateways.nodes[1].kill()
    gateways.nodes[1].finish()
    scene.dataplane(gateways.configs[1])
    as_agent(scene, "me.publish('S', 'meanwhile', timeout=60)")
    gateways.start(1)
    wire = connect(scene, gateways.ports[1])
    wait(lambda: "error" not in wire.api("CONSUMER.INFO.S.c"), 120, "the migration")
    state = wire.api("STREAM.INFO.S", subjects_filter=">")["state"]
    assert (state["first_seq"], state["subjects"]) == (3, {"S": COUNT - 1}), state
    wire.request("$JS.ACK.S.c.1.5.5.0.0", "-NAK")
    assert [one.delivery for one in wire.fetch("S.c", 2)] == [(5, 2), (10, 1)]
    assert wire.api("STREAM.INFO.KV_b")["state"]["messages"] == 200
    found = wire.request("$JS.API.DIRECT.GET.KV_b.$KV.b.k7")
    assert found.data == b"7" and f"Sequence: {revision}\r" in found.headers.decode(), found
    assert len(list(pathlib.Path(scene.path("log-1")).glob("stream-*"))) < 20


def test_a_backup_restores_subjects_deletions_and_acks(scene):
    gateways = Gateways(scene)
    wire = connect(scene, gateways.ports[1])
    make(wire, "S", {"ack_wait": 3600 * 10**9}, subjects=["s.*"], max_msgs_per_subject=1)
    for number in range(100):
        wire.store(f"s.{number % 2 * number}", str(number))
    pending, second = wire.fetch("S.c", 2)
    wire.request(second.reply, "+ACK")
    before = wire.api("STREAM.INFO.S", subjects_filter=">")["state"]
    for program in gateways.programs[1], gateways.nodes[1]:
        program.end(60)
    folder, tool = pathlib.Path(scene.path("log-1")), scene.program(programs.LOG_TOOL)
    for words in (("backup", folder.rename(scene.path("old")), scene.path("backup")),
                  ("restore", "--node", 1, "--members", 1, scene.path("backup"), folder)):
        assert (done := scene.run(tool, *words)).code == 0, done.tail()
    assert len(list(folder.glob("stream-*"))) == 1
    scene.dataplane(gateways.configs[1])
    gateways.start(1)
    wire = connect(scene, gateways.ports[1])
    assert wire.api("STREAM.INFO.S", subjects_filter=">")["state"] == before
    assert wire.api("CONSUMER.INFO.S.c")["num_ack_pending"] == 1
    assert [one.data for one in wire.fetch("S.c", 2)] == [b"5", b"7"]
    # An ack of a message that the restore has erased differs only in the message's time.
    head, time_ns, remaining = pending.reply.rsplit(".", 2)
    for subject, left in (f"{head}.{int(time_ns) - 1}.{remaining}", 3), (pending.reply, 2):
        wire.request(subject, "+ACK")
        assert wire.api("CONSUMER.INFO.S.c")["num_ack_pending"] == left


def test_an_ack_ends_a_job_that_was_delivered_before_the_migration(scene):
    wire = connect(scene, Gateways(scene).ports[1])
    as_agent(scene, """
        import threading; tried = threading.Event(); me.submit('Q', 'job')
        def work(_): tried.set(); service.stop(); raise ringroad.Retry(after=0)
        (service := me.serve('Q'))(work); tried.wait(); service.close()""")
    make(wire, "Q", retention="workqueue")
    wire.request("$JS.ACK.Q.c.1.1.1.0.0", "+ACK")
    assert wire.api("STREAM.INFO.Q")["state"]["messages"] == 0


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

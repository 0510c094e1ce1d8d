#!/usr/bin/env python3
"""A migration that is interrupted continues. The records here are written by hand, to make it long.
tests/compat has those of the release itself."""

import json
import pathlib
import sys

from gateway_scene import EXPLICIT, Gateways, as_agent, connect, harness
from harness import wait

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
    revision, = as_agent(
        scene, f"t = me.topic('S', keep='1 GiB'); r = ringroad.Registry(1); "
        f"[t.publish(*'.' * 10_000, timeout=60) for _ in range({COUNT // 10_000})]; "
        "[r.put(key, str(i)) for i in range(200) for key in (f'nats/kv/b/k{i}', 'other')]; "
        f"print(r.get('nats/kv/b/k7').modified); {WRITE_RECORDS}\n"
        "while b'settings' not in r.get('nats/streams/S').value: pass\n"
        f"import os; os.kill({gateways.programs[1].child.pid}, 9)\n"
        "assert b'progress' in r.get('nats/consumers/S/c').value")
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


def test_a_migration_waits_for_the_gateways_of_an_earlier_release(scene):
    wire = connect(scene, Gateways(scene).ports[1])
    scene.offer_python_client()
    earlier = scene.start_ready("earlier", [
        "env", "RINGROAD_NODE=1", *scene.python(), "-uc",
        "import ringroad; me = ringroad.Agent('ringroad-gateway.2'); r = ringroad.Registry(1); "
        f"{WRITE_RECORDS}; print('ready'); me.wait()"])
    for answer in wire.api("STREAM.INFO.S"), wire.store("S"):
        assert "ringroad-gateway.2 runs an earlier release" in answer["error"]["description"]
    earlier.kill()
    wait(lambda: "error" not in wire.store("S"), 60, "the migration")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""A subject is stored whoever publishes, and JetStream does what it confirms."""

import base64
import json
import pathlib
import signal
import sys

from gateway_scene import Gateways, Wire, as_agent, connect, harness, make
from harness import Scene, wait
from local_cluster import sockets

READ = "print(*(e.data.decode() for _, e in zip(range({1}), me.follow({0!r}, since='beginning'))))"


def stored(wire: Wire, stream: str) -> list[tuple[str, bytes]]:
    last = wire.api(f"STREAM.INFO.{stream}")["state"]["last_seq"]
    found = [wire.api(f"STREAM.MSG.GET.{stream}", seq=n + 1)["message"] for n in range(last)]
    return [(one["subject"], base64.b64decode(one["data"])) for one in found]


def test_a_stream_stores_the_events_of_agents_on_its_subjects(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "ORDERS", subjects=["orders.>"], max_msgs=3, discard="new")
    make(wire, "WORK", subjects=["work.*"], retention="workqueue")
    listener = connect(scene, wire.info["port"])
    listener.ask("SUB orders.* 1\r\n")
    assert as_agent(scene, "\n  me.publish('orders.new', 'a', 'b' * 100_000)\n"
                    "  for _ in 1, 2: me.publish('orders.old', 'c', key='once')\n"
                    "  me.publish('work.x', 'job')\n"
                    "  try: me.publish('orders.new', 'd')\n"
                    "  except ringroad.Full: print('full')") == ["full"]
    expected = [("orders.new", b"a"), ("orders.new", b"b" * 100_000), ("orders.old", b"c")]
    assert stored(wire, "ORDERS") == expected
    assert [(one.subject, one.data) for one in (listener.next() for _ in expected)] == expected
    job = wire.pull("WORK.c")
    assert (job.subject, job.data) == ("work.x", b"job")


def test_a_durable_topic_stores_the_messages_of_nats_clients(scene: Scene) -> None:
    gateways = Gateways(scene, 2)
    as_agent(scene, "me.topic('early', keep='forever')")
    gateways.programs[2].kill(signal.SIGTERM)
    gateways.programs[2].finish()
    gateways.start(2)
    wire = connect(scene, gateways.ports[2])
    wire.publish("early", "a")
    wire.ask()
    assert as_agent(scene, READ.format("early", 1) + "; me.topic('late', keep='forever')") == ["a"]
    wire.publish("late", "b")
    assert wire.store("late", "c", {"Nats-Msg-Id": "1"}) == {"stream": "late", "seq": 2}
    assert wire.store("late", "c", {"Nats-Msg-Id": "1"})["duplicate"]
    assert "error" in wire.store("late", "d", {"Nats-Expected-Last-Sequence": "2"})
    assert as_agent(scene, READ.format("late", 2) + "; me.remove('topic', 'late')") == ["b c"]
    wait(lambda: wire.request("late").status == "503", 10, "the topic to be live again")


def test_a_gateway_that_was_halted_stores_by_the_declarations_meanwhile(scene: Scene) -> None:
    gateways = Gateways(scene, 2)
    one, two = (connect(scene, port) for port in gateways.ports.values())
    make(two, "FIRST")
    gateways.programs[2].kill(signal.SIGSTOP)
    make(one, "S", subjects=["s.*"])
    for text in "abc":
        two.publish("s.x", text)
    gateways.programs[2].kill(signal.SIGCONT)
    wait(lambda: len(stored(one, "S")) == 3, 20, "the messages to be stored")
    assert [data for _, data in stored(one, "S")] == [b"a", b"b", b"c"]


def test_a_message_without_a_reply_subject_is_counted_if_it_fails(scene: Scene) -> None:
    gateways = Gateways(scene)
    wire = connect(scene, gateways.ports[1])
    make(wire, "S", max_msgs=1, discard="new")
    as_agent(scene, "me.topic('t', keep='1 KiB', when_full='refuse')")
    for subject in "SSStt":
        wire.publish(subject, "x" * 600)
    wire.ask()
    scene.controls([gateways.configs[1]])
    shown = sockets.ask_control(scene.path("node-1-control.sock"), "node.status", 10)
    wait(lambda: 'dist_gateway_publishes_failed_total{node="1"} 3\n' in sockets.http_get(
        shown["metrics_listen"], "/metrics"), 20, "the count")


def test_a_message_is_erased_from_the_files_unless_the_client_declines(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene, 3).ports[1])
    make(wire, "S")
    for number in range(1, 7):
        wire.store("S", f"secret-{number}")

    def copies(number: int) -> int:
        return sum(f"secret-{number}".encode() in file.read_bytes()
                   for file in pathlib.Path(scene.path("")).glob("log-*/stream-*[!t]"))
    wait(lambda: copies(6) == 3, 20, "three copies")
    assert wire.api("STREAM.MSG.DELETE.S", seq=2, no_erase=True)["success"]
    assert copies(2) == 3
    assert wire.api("STREAM.MSG.DELETE.S", seq=4)["success"]
    wait(lambda: copies(4) == 0, 20, "the erasure")
    assert [copies(number) for number in (1, 3, 5, 6)] == [3] * 4


def test_a_placement_that_no_member_meets_is_refused(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene, 3).ports[1])
    refused = wire.api("STREAM.CREATE.S", name="S", placement={"tags": ["eu"]})
    assert refused["error"]["err_code"] == 10005, refused


def test_acknowledgements_are_sampled(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "S", {"sample_freq": "100%"})
    wire.store("S")
    message = wire.pull("S.c")
    wire.ask("SUB $JS.EVENT.METRIC.CONSUMER.ACK.S.c 1\r\n")
    wire.publish(message.reply, "+ACK")
    sample = json.loads(wire.next().data)
    assert (sample["type"], sample["stream_seq"], sample["deliveries"]) == (
        "io.nats.jetstream.metric.v1.consumer_ack", 1, 1), sample


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

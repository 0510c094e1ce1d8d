#!/usr/bin/env python3
"""JetStream over topics and queues that agents use too, and at the gateway's own limits."""

import json
import pathlib
import signal
import sys
import typing

from gateway_scene import (ADVISORIES, EXPLICIT, Gateways, Json, Wire, as_agent, connect,
                           connect_to_nats_2_10, harness, make, start_nats_server)
from harness import Scene, wait

CONTRADICTIONS: list[Json] = [
    {"backoff": [10**9, 10**9], "max_deliver": 1}, {"deliver_subject": "d", "max_waiting": 4},
    {"deliver_subject": "d", "ack_policy": "none", "max_ack_pending": 4}, {"max_waiting": -1},
    {"max_batch": -1}, {"max_expires": 5}, {"deliver_policy": "last_per_subject"},
    {"filter_subject": "a", "max_waiting": 7}]


def work_off(wire: Wire, stream: str) -> bytes:
    message = wire.pull(stream + ".c")
    wire.request(message.reply, "+ACK")
    return message.data


def test_limits_filters_and_refusals_are_those_of_nats_server(scene: Scene) -> None:
    def answers(wire: Wire) -> list[object]:
        wire.api("STREAM.CREATE.S", name="S", subjects=["a"])
        wire.api("CONSUMER.DURABLE.CREATE.S.c", stream_name="S", config=EXPLICIT | {
            "filter_subject": "a", "max_expires": 90 * 10**9, "max_bytes": 999, "max_batch": 2})
        wire.api("STREAM.UPDATE.S", name="S", subjects=["a", "b"])
        for subject in "ba":
            wire.request(subject, subject)
        seen: list[object] = [wire.pull("S.c", **asked).headers for asked in (
            {"expires": 91 * 10**9}, {"max_bytes": 1000}, {"batch": 3},
            {"expires": 10**9, "idle_heartbeat": 10**9})]
        seen += [wire.api("STREAM.CREATE.T", name="T", **config)["error"] for config in (
            {"num_replicas": 6}, {"num_replicas": -1}, {"max_age": 1}, {"duplicate_window": -1})]
        seen.append(wire.api("STREAM.UPDATE.S", name="S", storage="memory")["error"])
        seen += [wire.api("CONSUMER.DURABLE.CREATE.S.c", stream_name="S",
                          config=EXPLICIT | config)["error"] for config in CONTRADICTIONS]
        account = wire.api("INFO")
        return seen + [wire.pull("S.c", batch=1).data, sorted(account["limits"]),
                       sorted(account["api"])]
    real = answers(connect(scene, start_nats_server(scene)))
    wire = connect(scene, Gateways(scene).ports[1])
    for ours, theirs in zip(answers(wire), real):
        assert ours == theirs, (ours, theirs)
    # nats-server knows several filters since 2.10.
    for number, config in ((10138, {"filter_subjects": ["*", "a"]}),
                           (10136, {"filter_subjects": ["a"], "filter_subject": "b"})):
        assert wire.api("CONSUMER.CREATE.S", config=config)["error"]["err_code"] == number


def test_a_lost_message_hides_no_other(scene: Scene) -> None:
    gateways = Gateways(scene)
    wire = connect(scene, gateways.ports[1])
    make(wire, "S", subjects=["a"])
    for word in "first", "gone", "third", "gone":
        wire.request("a", word)
    # So that the log has them no longer.
    as_agent(scene, "t = me.topic('f', keep='1 MiB'); "
             "[t.publish(*[bytes(50_000)] * 20, timeout=60) for _ in range(100)]")
    gateways.programs[1].kill()
    gateways.programs[1].finish()
    file = min(pathlib.Path(scene.path("log-1")).glob("stream-*"))
    file.write_bytes(file.read_bytes().replace(b"gone", b"lost"))
    gateways.start(1)
    wire = connect(scene, gateways.ports[1])
    wire.request("a", "fifth")
    assert [work_off(wire, "S") for _ in range(3)] == [b"first", b"third", b"fifth"]
    assert wire.api("STREAM.INFO.S")["state"]["messages"] == 3


def test_a_stream_changes_only_those_limits_of_its_topic_that_it_names(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene, 3).ports[1])
    as_agent(scene, "me.declare('queue', 'old', attempts=7, copies=3)")
    for name, config in (("old", {"retention": "workqueue"}), ("new", {"retention": "workqueue"}),
                         ("all", {}), ("one", {"num_replicas": 1}), ("two", {"num_replicas": 2}),
                         ("more", {"num_replicas": 1})):
        shown = wire.api(f"STREAM.CREATE.{name}", name=name, **config)["config"]
        change = {"num_replicas": 3} if name == "more" else {"description": "changed"}
        assert "error" not in wire.api(f"STREAM.UPDATE.{name}", **shown | change)
    assert as_agent(scene, "print(*((n, s.copies) for n, s in me.streams('topic').items())); "
                    "print(*((n, s.copies, s.attempts) for n, s in me.streams('queue').items()))"
                    ) == ["('all', None) ('more', 3) ('one', 1) ('two', 3)",
                          "('new', None, 100) ('old', 3, 7)"]


def test_more_replicas_than_members_are_refused(scene: Scene) -> None:
    real = connect(scene, start_nats_server(scene))
    wire = connect(scene, Gateways(scene).ports[1])
    ours, theirs = (one.api("STREAM.CREATE.S", name="S", num_replicas=3) for one in (wire, real))
    assert ours["error"] == theirs["error"], (ours, theirs)


def test_a_stream_belongs_to_its_creator(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene).ports[1])
    show = "print(*((s.last - s.first + 1, s.age_max, s.when_full, s.copies, s.followers)" \
           " for s in me.streams('topic').values()))"
    as_agent(scene, "me.topic('pay', keep='30 d', when_full='wait').publish(*'abc')")
    before = as_agent(scene, show)
    for limit in {"max_msgs": 1}, {"max_age": 10**9}, {"retention": "interest"}:
        refused = wire.api("STREAM.CREATE.P", name="P", subjects=["pay"], **limit)
        assert "agents have created" in refused["error"]["description"], refused
    make(wire, "P", subjects=["pay"], num_replicas=1)
    assert work_off(wire, "P") == b"a"
    assert "error" in wire.api("STREAM.PURGE.P")
    assert wire.api("STREAM.DELETE.P")["success"]
    assert as_agent(scene, show) == before
    make(wire, "P", subjects=["pay"])
    assert work_off(wire, "P") == b"a"

    make(wire, "own", max_age=10**12)
    assert as_agent(scene, "\n  try: me.topic('own', keep='1 MiB')\n"
                    "  except ringroad.RingroadError as error: print('NATS client' in str(error))"
                    ) == ["True"]


def test_a_stream_begins_anew_with_its_topic(scene: Scene) -> None:
    gateways = Gateways(scene)
    wire = connect(scene, gateways.ports[1])

    def renew(events: str) -> None:
        as_agent(scene, "me.remove('topic', 'S'); "
                 f"me.topic('S', keep='1 MiB').publish(*{events!r})")

    def check(events: str) -> None:
        assert b"".join(work_off(wire, "S") for _ in events) == events.encode()
        state = wire.api("STREAM.INFO.S")["state"]
        assert (state["first_seq"], state["messages"]) == (1, len(events)), state

    as_agent(scene, "me.topic('S', keep='1 MiB')")
    make(wire, "S")
    as_agent(scene, "me.publish('S', *'abc')")
    check("abc")
    for events in ("de", "fghi"):  # fewer than before, and more
        renew(events)
        check(events)
    gateways.programs[1].kill(signal.SIGTERM)
    gateways.programs[1].finish()
    renew("jklmn")
    gateways.start(1)
    wire = connect(scene, gateways.ports[1])
    check("jklmn")
    as_agent(scene, "me.remove('topic', 'S')")
    assert json.loads(wire.request("S", "lost").data)["error"]["err_code"] == 10077
    make(wire, "S")
    assert json.loads(wire.request("S", "o").data)["seq"] == 1
    check("o")


def test_requests_go_on_while_a_long_topic_is_read(scene: Scene) -> None:
    count = 30_000
    wire = connect(scene, Gateways(scene).ports[1])
    as_agent(scene, f"me.topic('LONG', keep='64 MiB').publish(*['.'] * {count})")
    assert wire.api("STREAM.CREATE.LONG", name="LONG")["state"]["messages"] == count
    headers = "NATS/1.0\r\nNats-Msg-Id: 1\r\n\r\n"
    wire.say(f"SUB reply.* 1\r\nHPUB LONG reply.first {len(headers)} {len(headers)}\r\n{headers}"
             "\r\nPUB LONG reply.second 0\r\n\r\nPUB $JS.API.STREAM.NAMES reply.names 0\r\n\r\n")
    assert wire.next().subject == "reply.names"
    for subject, sequence in (("reply.first", count + 1), ("reply.second", count + 2)):
        reply = wire.next()
        assert (reply.subject, json.loads(reply.data)["seq"]) == (subject, sequence)


def test_many_streams_and_queue_groups_leave_room_in_the_gateways_lease(scene: Scene) -> None:
    port = Gateways(scene).ports[1]
    wire = connect(scene, port)
    make(wire, "S")
    for data in "ab":
        wire.request("S", data)
    assert work_off(wire, "S") == b"a"
    for name in (f"T{number}" for number in range(150)):
        wire.api(f"STREAM.CREATE.{name}", name=name)
        assert "error" not in (info := wire.api(f"STREAM.INFO.{name}")), (name, info)
    wire.ask("".join(f"SUB name{number} group {number}\r\n" for number in range(300)))
    count = ("print(*(len(list(ringroad.Registry(1).items('ringroad/agents/' + keys))) "
             "for keys in ('follows/T', 'serves/name')))")
    wait(lambda: as_agent(scene, count) == ["0 256"], 20, "the limit of services")
    connect(scene, port).ask("SUB name.other group 1\r\n")
    wait(lambda: as_agent(scene, count) == ["0 257"], 20, "another client's service")
    assert work_off(wire, "S") == b"b"


def test_a_work_queue_gives_its_consumer_all_jobs_at_once(scene: Scene) -> None:
    count = 300
    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "Q", retention="workqueue")
    wire.ask("SUB Q group 1\r\n")
    as_agent(scene, f"me.submit('Q', *['.'] * {count})")
    wire.publish("$JS.API.CONSUMER.MSG.NEXT.Q.c", str(count), wire.inbox(count))
    assert all(wire.next().reply.startswith("$JS.ACK.Q.c.1.") for _ in range(count))


def test_a_purged_bucket_is_empty(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene).ports[1])
    wire.api("STREAM.CREATE.KV_b", name="KV_b", subjects=["$KV.b.>"], max_msgs_per_subject=1)
    wire.request("$KV.b.color", "red")
    assert wire.api("STREAM.PURGE.KV_b")["purged"] == 1
    assert wire.api("STREAM.INFO.KV_b")["state"]["messages"] == 0


def await_kept_news(scene: Scene, wire: Wire) -> None:
    wire.ask("SUB news.* 1\r\n")

    def has_come() -> bool:
        as_agent(scene, "me.topic('news.kept', keep='1 MiB').publish('a', 'b')")
        wire.ask()
        return bool(wire.messages)
    wait(has_come, 20, "the events")


def test_a_subscriber_gets_what_an_agent_puts_into_a_kept_topic(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene).ports[1])
    await_kept_news(scene, wire)
    assert [wire.next().data for _ in range(2)] == [b"a", b"b"]


def test_a_kept_topic_takes_all_events_beside_a_halted_gateway(scene: Scene) -> None:
    gateways = Gateways(scene)
    wire = connect(scene, gateways.ports[1])
    await_kept_news(scene, wire)
    gateways.programs[1].kill(signal.SIGSTOP)
    # More than its ring and the publisher's queue hold.
    assert as_agent(scene, "print([me.publish('news.kept', *[bytes(50_000)] * 10, timeout=None) > 0"
                    " for _ in range(50)].count(True))") == ["50"]


def test_no_client_takes_a_delivery_off_the_count(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "S", subjects=["a"])
    wire.request("a", "job")
    first = wire.pull("S.c")
    wire.publish(first.reply, "-GONE somebody")
    wire.request(first.reply, "-NAK")
    assert wire.pull("S.c").reply.startswith("$JS.ACK.S.c.2.")


def dead_letter_recipe(wire: Wire, worker: Wire, watcher: Wire) -> typing.Iterator[object]:
    """What a client sees of messages that run out of attempts, or are terminated."""
    def advisory() -> object:
        live, stored = watcher.next(), work_off(wire, "DEAD")
        fields = json.loads(stored)
        assert live.data == stored and fields.pop("id") and fields.pop("timestamp"), (live, stored)
        return live.subject, fields

    def await_messages(stream: str, count: int) -> None:
        wait(lambda: wire.api(f"STREAM.INFO.{stream}")["state"]["messages"] == count, 20, stream)

    subjects = [ADVISORIES + event + ".>" for event in ("MAX_DELIVERIES", "MSG_TERMINATED")]
    make(wire, "DEAD", subjects=subjects)
    watcher.ask(f"SUB {subjects[0]} 1\r\nSUB {subjects[1]} 2\r\nSUB ready 3\r\n")
    wait(lambda: worker.ask("PUB ready 0\r\n\r\n") or watcher.ask(), 20, "the subscriptions")
    watcher.ask("UNSUB 3\r\n")
    watcher.messages.clear()
    for name in "limits", "interest", "workqueue":
        make(worker, name, {"max_deliver": 2, "ack_wait": 3600 * 10**9}, retention=name)
        for data in "acked late", "deleted", "left", "terminated":
            worker.store(name, data)
        replies = []
        for _ in range(7):
            replies.append(worker.pull(name + ".c").reply)
            worker.request(replies[-1], "-NAK" if len(replies) < 7 else "+TERM bad input ")
        yield [advisory() for _ in range(4)]
        yield [wire.api(f"STREAM.MSG.GET.{name}", seq=at)["message"]["data"] for at in (1, 2, 3)]
        worker.request(replies[1], "+ACK")
        yield wire.api(f"STREAM.MSG.DELETE.{name}", seq=2)["success"]
        await_messages(name, 3 if name == "limits" else 1)
        yield wire.api(f"CONSUMER.INFO.{name}.c")["num_ack_pending"]
        wire.api(f"CONSUMER.DELETE.{name}.c")
    await_messages("interest", 0)
    make(wire, "workqueue", retention="workqueue")
    yield work_off(wire, "workqueue")


def test_advisories_and_spent_messages_are_those_of_nats_server(scene: Scene) -> None:
    real = connect_to_nats_2_10(scene)
    gateways = Gateways(scene, 2)
    gateways.await_each_other()
    ours = dead_letter_recipe(*(connect(scene, gateways.ports[node]) for node in (1, 2, 1)))
    theirs = dead_letter_recipe(real, *(connect(scene, real.info["port"]) for _ in range(2)))
    for one, other in zip(ours, theirs, strict=True):
        assert one == other, (one, other)


def test_a_message_that_times_out_without_a_reader_is_reported_once(scene: Scene) -> None:
    gateways = Gateways(scene, 2)
    a, b, watcher = (connect(scene, gateways.ports[node]) for node in (1, 2, 1))
    make(a, "DEAD", subjects=[ADVISORIES + ">"], max_msgs=30, discard="new")
    make(b, "S", {"max_deliver": 1, "ack_wait": 10**8})
    watcher.ask(f"SUB {ADVISORIES}> 1\r\n")
    for _ in range(40):
        b.store("S")
    b.fetch("S.c", 40)
    make(b, "clock", {"ack_wait": 10**8})
    b.store("clock")
    assert [b.pull("clock.c").delivery for _ in range(2)] == [(1, 1), (1, 2)]
    for wire in a, b:
        wire.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", "7", wire.inbox(7))
    assert sorted(json.loads(watcher.next().data)["stream_seq"] for _ in range(40)) == [
        *range(1, 41)]
    wait(lambda: a.api("CONSUMER.INFO.S.c")["num_ack_pending"] == 0, 20, "the settlements")
    assert a.api("STREAM.INFO.DEAD")["state"]["messages"] == 30
    wait(lambda: any("DEAD refuses advisories" in one.text() for one in gateways.programs.values()),
         20, "the warning")


def set_queue(scene: Scene, paused: bool, rate: float) -> None:
    verb = "pause" if paused else "resume"
    as_agent(scene, f"me.declare('queue', 'Q', rate={rate}); me.{verb}('Q')")


def test_a_consumer_waits_while_its_queue_is_paused_or_over_its_rate(scene: Scene) -> None:
    port = Gateways(scene).ports[1]
    wire, worker = connect(scene, port), connect(scene, port)
    make(wire, "Q", retention="workqueue")
    for _ in range(4):
        wire.store("Q")
    first = wire.pull("Q.c")
    set_queue(scene, True, 0)
    wire.request(first.reply, "-NAK")
    worker.publish("$JS.API.CONSUMER.MSG.NEXT.Q.c", "4", worker.inbox(4))
    worker.ask()
    assert wire.fetch("Q.c", 1)[0].status == "404 No Messages" and worker.ask() == b""
    set_queue(scene, False, 0.001)
    assert worker.next().delivery == (1, 2)
    assert wire.fetch("Q.c", 1)[0].status == "404 No Messages" and worker.ask() == b""
    set_queue(scene, False, 10)
    assert [worker.next().delivery for _ in range(3)] == [(2, 1), (3, 1), (4, 1)]


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

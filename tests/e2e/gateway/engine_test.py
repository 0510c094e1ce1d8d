#!/usr/bin/env python3
"""What a stream and its consumers know is the same at each gateway, and for agents."""

import functools
import json
import pathlib
import re
import signal
import sys
import threading
import time

from gateway_scene import (ADVISORIES, EXPLICIT, Gateways, Wire, as_agent, connect,
                           connect_to_nats_2_10, harness, make, start_nats_server)
from harness import wait

HOUR = 3600 * 10**9
PATIENT = {"ack_wait": HOUR}


def two_gateways(scene):
    gateways = Gateways(scene, 2)
    gateways.await_each_other()
    return gateways, *(connect(scene, port) for port in gateways.ports.values())


def make_bucket(wire, **config):
    made = wire.api("STREAM.CREATE.KV_b", name="KV_b", subjects=["$KV.b.>"],
                    **{"max_msgs_per_subject": 1, "allow_msg_ttl": True} | config)
    assert "error" not in made, made


def get(wire, key):
    return wire.request(f"$JS.API.DIRECT.GET.KV_b.$KV.b.{key}")


def state(wire, stream):
    return wire.api(f"STREAM.INFO.{stream}")["state"]


def send_all(wire, subject, ids, data=""):
    inbox = wire.inbox(len(ids))
    for one in ids:
        wire.publish(subject.format(one), data, inbox, {"Nats-Msg-Id": one})


def answers(wire, count):
    came = [json.loads(wire.next().data) for _ in range(count)]
    assert not [one for one in came if "error" in one][:1]
    return came


def fill(wire, subject, count, data=""):
    for first in range(0, count, 100):
        send_all(wire, subject, ids := range(first, min(first + 100, count)), data)
        answers(wire, len(ids))


def has_pull(wire: Wire, stream: str) -> bool:
    return bool(wire.api(f"CONSUMER.INFO.{stream}.c")["num_waiting"])


def deliveries(messages):
    return [one.delivery for one in messages if one.reply]


def test_a_message_id_is_stored_once(scene):
    _, a, b = two_gateways(scene)
    for name, config in (("S", {"max_msgs": 5}), ("Q", {"retention": "workqueue"})):
        make(a, name, **config)
        state(b, name)
        for first in range(0, 600, 100):
            for wire in a, b:
                send_all(wire, name, range(first, first + 100))
            at_a, at_b = answers(a, 100), answers(b, 100)
            assert [one["seq"] for one in at_a] == [one["seq"] for one in at_b]
        a.api(f"STREAM.PURGE.{name}")
        assert b.store(name, "", {"Nats-Msg-Id": 1}) == {"stream": name, "seq": 2,
                                                         "duplicate": True}
        assert state(a, name)["last_seq"] == 600
    make_bucket(a)
    for value in "old", "new", "old":
        a.store("$KV.b.k", value, {"Nats-Msg-Id": "." * 300 + value})
    assert get(b, "k").data == b"new"


def test_a_shorter_duplicate_window_applies_to_stored_ids(scene):
    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "S", duplicate_window=HOUR)
    fill(wire, "S", 1)
    assert "error" not in wire.api("STREAM.UPDATE.S", name="S", duplicate_window=10**8)
    wait(lambda: wire.store("S", "", {"Nats-Msg-Id": 0})["seq"] == 2, 20, "the id to expire")


def test_work_that_takes_many_commands_is_complete(scene):
    def store_4000(first):
        inbox, numbers = wire.inbox(4000), range(first, first + 4000)
        wire.say("".join(f"PUB w.{n // 2 % 200}.{'ab'[n % 2]} {inbox} 0\r\n\r\n" for n in numbers))
        assert [one["seq"] for one in answers(wire, 4000)] == list(numbers)

    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "S", PATIENT | {"max_ack_pending": 5000}, subjects=["w.>"], retention="interest")
    store_4000(1)
    for number in range(200):
        wire.publish("$JS.API.CONSUMER.CREATE.S", json.dumps({"config": EXPLICIT | {
            "durable_name": f"f{number}", "filter_subject": f"w.{number}.*"}}), wire.inbox())
    assert {one["num_pending"] for one in answers(wire, 200)} == {20}
    store_4000(4001)
    assert wire.api("STREAM.PURGE.S", filter="w.*.a")["purged"] == 4000
    left = wire.fetch("S.c", 4000)
    assert deliveries(left) == [(n, 1) for n in range(1, 8000, 2)]
    wire.say("".join(f"PUB {one.reply} 0\r\n\r\n" for one in left))
    assert wire.api("CONSUMER.INFO.S.c")["num_ack_pending"] == 0

    as_agent(scene, "r = ringroad.Registry(1); "
             "[w.result() for w in [r.put_nowait(f'nats/kv/b/{n}', 'v') for n in range(3000)]]")
    for messages in 3001, 1:
        make_bucket(wire)
        assert "error" not in wire.store("$KV.b.new", "v")
        assert state(wire, "KV_b")["messages"] == messages
        assert wire.api("STREAM.DELETE.KV_b")["success"]


def test_of_conflicting_creations_at_once_one_succeeds(scene):
    def create_all(subject, request):
        for number in range(20):
            wire = wires[number % 2]
            wire.publish(f"$JS.API.{subject}{number}", json.dumps(request(number)), wire.inbox())
        came = [json.loads(wires[number % 2].next().data) for number in range(20)]
        return sorted(one.get("error", {}).get("err_code", 0) for one in came)

    _, *wires = two_gateways(scene)
    assert create_all("STREAM.CREATE.S", lambda n: {"name": f"S{n}", "subjects": [f"s{n % 5}"]}
                      ) == [0] * 5 + [10065] * 15
    wires[0].api("STREAM.CREATE.Q", name="Q", retention="workqueue")
    assert create_all("CONSUMER.CREATE.Q.c", lambda n: {
        "config": EXPLICIT | {"durable_name": f"c{n}"}}) == [0] + [10099] * 19


def test_a_reply_reaches_an_inbox_with_another_prefix_once(scene):
    _, a, b = two_gateways(scene)
    b.ask("SUB service 1\r\n")
    wait(lambda: a.ask("PUB service 0\r\n\r\n") or b.ask(), 20, "the subscription")
    for number in range(40):
        if number % 2 == 0:
            a.say(f"SUB _INBOX_anna.{number // 2}.* s{number}\r\n")
        a.publish("service", "", reply := f"_INBOX_anna.{number // 2}.{number}")
        while not (request := b.next()).reply:
            pass
        b.publish(request.reply, "answer")
        assert a.next()[::3] == (reply, b"answer")


def test_a_killed_gateway_takes_nothing_with_it(scene):
    gateways, a, b = two_gateways(scene)
    make(a, "Q", PATIENT | {"max_deliver": 2}, retention="workqueue")
    make(a, "S", PATIENT | {"max_ack_pending": 5000})
    fill(a, "Q", 50)
    fill(a, "S", 3000)
    jobs, messages = a.fetch("Q.c", 10), a.fetch("S.c", 3000)
    inbox = a.inbox(1999)
    for message in messages[1001:]:
        a.publish(message.reply, "+ACK", inbox)
    assert {a.next().status for _ in range(1999)} == {""}
    a.request(messages[0].reply, "-NAK 1h")
    a.request(messages[1].reply, "-NAK " + json.dumps({"delay": HOUR}))
    waiting = connect(scene, gateways.ports[2])
    waiting.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", "3", waiting.inbox(3))
    gateways.programs[1].kill()

    assert {b.request(job.reply, "+ACK").status for job in jobs} == {""}
    for attempt in 1, 2:
        jobs = b.fetch("Q.c", 100)[:-1]
        assert deliveries(jobs) == [(at, attempt) for at in range(11, 51)]
        for job in jobs:
            b.request(job.reply, "-NAK")
    assert b.fetch("Q.c", 1)[0].status == "404 No Messages"
    assert (state(b, "Q")["messages"], b.api("CONSUMER.INFO.Q.c")["num_ack_pending"]) == (40, 0)
    b.store("S")
    assert waiting.next().delivery == (3001, 1)
    b.request(messages[2].reply, "-NAK 200ms")
    assert waiting.next().delivery == (3, 2)
    assert b.api("CONSUMER.INFO.S.c")["num_ack_pending"] == 1002
    gateways.programs[2].kill(signal.SIGTERM)
    assert waiting.next().status == "409 Server Shutdown"


def pulls_and_pushes(wire):
    make(wire, "P", PATIENT | {"max_ack_pending": 3})
    fill(wire, "P", 4)
    wire.fetch("P.c", 3)
    wire.api("STREAM.PURGE.P")
    wire.store("P")
    yield wire.pull("P.c").delivery
    make(wire, "B", PATIENT)
    for _ in range(30):
        wire.store("B", "ten bytes.")
    yield [one.headers for one in wire.fetch("B.c", 100, max_bytes=1000)]

    wire.ask("SUB to.group plain\r\n")
    make(wire, "G", {"deliver_subject": "to.group", "deliver_group": "g", "ack_policy": "none"})
    fill(wire, "G", 5)
    wire.ask("UNSUB plain\r\nSUB to.group g member\r\n")
    yield [wire.next().delivery for _ in range(5)]

    make(wire, "D", PATIENT | {"deliver_subject": "first"})
    wire.store("D")
    wire.ask("SUB first first\r\n")
    wire.next()
    moved = {"stream_name": "D", "config": EXPLICIT | PATIENT | {"deliver_subject": "second"}}
    yield wire.api("CONSUMER.CREATE.D.c", **moved)["error"]["err_code"]
    wire.ask("UNSUB first\r\n")
    wait(lambda: "error" not in wire.api("CONSUMER.CREATE.D.c", **moved), 20, "the new subject")
    wire.store("D")
    wire.ask("SUB second second\r\n")
    yield [wire.next().delivery for _ in range(2)]


def settings_and_infos(wire):
    def change(verb, name, **config):
        return wire.api(f"STREAM.{verb}.{name}", name=name, **config)

    for denial in "deny_purge", "deny_delete":
        change("CREATE", denial, **{denial: True})
        yield change("UPDATE", denial)["error"]
    change("CREATE", "M", subjects=["old"])
    change("UPDATE", "M", subjects=["new"])
    for name, subject in (("old", "old"), ("jobs", "jobs.>"), ("J", "jobs")):
        change("CREATE", name, subjects=[subject])
    yield [wire.store(one, bytes(70_000)) for one in ("old", "new", "jobs", "jobs.a")]
    yield state(wire, "J")["bytes"]
    make(wire, "L", compression="s2", consumer_limits={"max_ack_pending": 7})
    stream, consumer = wire.api("STREAM.INFO.L"), wire.api("CONSUMER.INFO.L.c")
    yield stream["config"], consumer["config"]["max_ack_pending"], "ts" in stream, "ts" in consumer
    yield wire.api("CONSUMER.CREATE.L.c", stream_name="L",
                   config=EXPLICIT | {"max_ack_pending": 8})["error"]["err_code"]
    make(wire, "I", {"inactive_threshold": 10**9})
    wait(lambda: not wire.api("CONSUMER.NAMES.I")["consumers"], 20, "the idle consumer to go")
    wire.ask("SUB $JS.API.CONSUMER.> api\r\nPUB $JS.API.CONSUMER.INFO.L.c _INBOX.no 0\r\n\r\n")
    yield wire.next().subject
    wire.ask("UNSUB api\r\n")
    yield change("CREATE", "X", mirror_direct=True)["error"]["err_code"]
    yield wire.api("CONSUMER.CREATE.L", stream_name="L",
                   config={"filter_subjects": ["L", ""]})["error"]
    yield wire.api("STREAM.MSG.GET.L", last_by_subj="no.name.")["error"]
    wire.store("L")
    wire.ask("SUB $JS.ACK.L.> acks\r\n")
    wire.publish(reply := wire.pull("L.c").reply, "+ACK")
    yield wire.next() == (reply, "", b"", b"+ACK")


def test_consumers_and_settings_behave_as_on_nats_server(scene):
    real, wire = connect_to_nats_2_10(scene), connect(scene, Gateways(scene).ports[1])
    for steps in pulls_and_pushes, settings_and_infos:
        for ours, theirs in zip(steps(wire), steps(real), strict=True):
            assert ours == theirs, (ours, theirs)


def test_a_request_that_waits_for_the_cluster_holds_up_no_other(scene):
    gateways = Gateways(scene)
    wire, other = (connect(scene, gateways.ports[1]) for _ in range(2))
    make_bucket(wire)
    make(other, "S", max_msg_size=1)
    with harness.paused(gateways.nodes[1].process):
        send_all(wire, "$KV.b.{}", range(2000))
        wire.ask("PUB $JS.API.STREAM.INFO.S _INBOX.no 0\r\n\r\n")
        assert other.store("S", "too large")["error"]["err_code"] == 10054
    assert [one["seq"] for one in answers(wire, 2000)] == list(range(1, 2001))


def test_clients_that_flood_a_stream_pause_only_themselves(scene):
    gateways = Gateways(scene)
    bulk, asker, other, *more = (connect(scene, gateways.ports[1]) for _ in range(8))
    make(other, "S")
    make(other, "O")
    other.ask("SUB timeouts 1\r\n")
    large = b"PUB S timeouts 500000\r\n%s\r\n" % bytes(500_000)  # these time out after 30 s
    floods = {bulk: large * 64, **dict.fromkeys(more, large * 14),
              asker: b"PUB $JS.API.STREAM.INFO.S _INBOX.no 0\r\n\r\n" * 20_000}
    senders = [threading.Thread(target=wire.socket.sendall, args=[data], daemon=True)
               for wire, data in floods.items()]
    with harness.paused(gateways.nodes[1].process):
        for sender in senders:
            sender.start()
        for _ in range(1000):  # with each of these, the gateway could read 128 KiB of each flood
            assert other.store("O", "", {"Nats-Expected-Stream": "T"})["error"]["err_code"] == 10060
        assert senders[0].is_alive(), "the gateway has read all of the flood"
    for sender in senders:
        sender.join(60)
    wait(lambda: bulk.store("S")["seq"] > 0, 60, "the paused client to be read again")


def test_a_pull_learns_that_its_gateway_is_cut_off(scene):
    gateways, wire, _ = two_gateways(scene)
    make(wire, "S")
    wire.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", "1", wire.inbox(1))
    wait(lambda: has_pull(wire, "S"), 20, "the pull")
    gateways.nodes[1].kill()
    assert wire.next().status == "409 Leadership Change"


def test_a_waiting_pull_survives_a_reconnect_as_on_nats_server(scene: harness.Scene) -> None:
    def outcomes(port: int) -> list[object]:
        wire, before, after = (connect(scene, port) for _ in range(3))
        expiries = {"kept": HOUR, "missed": HOUR, "clock": 11 * 10**8}
        for name in expiries:
            make(wire, name, PATIENT)
        for name, expires in expiries.items():
            client = wire if name == "clock" else before
            client.say(f"SUB _INBOX.{name} {name}\r\n")
            client.publish(f"$JS.API.CONSUMER.MSG.NEXT.{name}.c",
                           json.dumps({"expires": expires}), f"_INBOX.{name}")
            wait(functools.partial(has_pull, client, name), 20, "the pull")
        before.socket.close()
        assert wire.next().status == "408 Request Timeout"  # the gateway's timers have run
        wire.store("missed")
        seen: list[object] = [wire.pull("missed.c").delivery]
        after.ask("SUB _INBOX.kept 1\r\n")
        wire.store("kept")
        return seen + [after.next().delivery]
    ours = outcomes(Gateways(scene).ports[1])
    assert ours == outcomes(start_nats_server(scene)) == [(1, 1), (1, 1)], ours


def test_waiting_consumers_wake_no_thread_until_a_subscriber_comes(scene: harness.Scene) -> None:
    def wakeups() -> list[str]:
        threads = pathlib.Path(f"/proc/{gateways.programs[1].process.pid}/task").glob("*/status")
        status, = (text for one in threads if "Name:\tjetstream" in (text := one.read_text()))
        return re.findall(r"(?m)^voluntary_ctxt_switches.*", status)

    def sleeps_through_heartbeats() -> bool:
        before = wakeups()
        assert [wire.next().status for _ in range(4)] == ["100 Idle Heartbeat"] * 4
        return wakeups() == before

    gateways = Gateways(scene)
    wire, late = (connect(scene, gateways.ports[1]) for _ in range(2))
    make(late, "S")
    make(late, "late", {"deliver_subject": "to.late"})
    late.store("late")
    late.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", "1", late.inbox())
    make(late, "P", {"deliver_subject": "out", "idle_heartbeat": 10**8})
    wire.say("SUB out 1\r\n")
    wait(sleeps_through_heartbeats, 20, "the thread to sleep")
    late.say("SUB to.late 1\r\n")
    assert late.next().delivery == (1, 1)


def test_a_push_whose_subscriber_has_just_left_uses_no_attempt(scene):
    port = Gateways(scene).ports[1]
    wire, reader = connect(scene, port), connect(scene, port)
    make(wire, "S")
    made = wire.api("CONSUMER.CREATE.S.p", config=EXPLICIT | PATIENT | {
        "durable_name": "p", "deliver_subject": "out", "max_deliver": 1})
    assert "error" not in made, made
    for number in range(300):
        reader.ask("SUB out 1\r\n")
        wire.store("S")
        for _ in range(number % 10):  # leaves at different stages of the delivery
            reader.ask()
        reader.ask("UNSUB 1\r\n")
    reader.ask("SUB out 1\r\n")
    assert sorted(reader.next().delivery for _ in range(300)) == [(n + 1, 1) for n in range(300)]


def test_settings_without_effect_are_logged_and_limits_are_shown(scene):
    gateways = Gateways(scene)
    wire = connect(scene, gateways.ports[1])
    make(wire, "S", {"mem_storage": True, "max_waiting": 10**6}, compression="s2")
    assert wire.api("CONSUMER.INFO.S.c")["config"]["max_waiting"] == 65_536
    gateways.programs[1].wait_for("setting mem_storage")
    assert re.findall(r"setting (\w+), which has no effect", gateways.programs[1].text()) == [
        "compression", "mem_storage"]
    refused = wire.api("STREAM.CREATE.KV_b", name="KV_b", subjects=["$KV.b.>"],
                       retention="workqueue")
    assert "work queue" in refused["error"]["description"], refused


def test_a_bucket_is_also_keys_of_the_registry(scene):
    def keys(code=""):
        return as_agent(scene, f"r = ringroad.Registry(1); {code}\n"
                        "print(*(one.value[:9] for one in r.items('nats/kv/')))")

    wire = connect(scene, Gateways(scene).ports[1])
    make_bucket(wire, max_msgs_per_subject=5)
    wire.store("$KV.b.a", "red")
    wire.store("$KV.b.brief", "soon", {"Nats-TTL": "1s"})
    wait(lambda: get(wire, "brief").status.startswith("404"), 20, "the message's TTL")
    assert keys("r.put('nats/kv/b/c', 'blue'); r.put('nats/kv/b/d', 'x' * 64_000)") == [
        "b'red' b'blue' b'xxxxxxxxx'"]
    assert (get(wire, "c").data, get(wire, "d").data) == (b"blue", b"x" * 64_000)
    keys("r.delete('nats/kv/b/a')")
    assert get(wire, "a").data == b""
    wire.api("STREAM.DELETE.KV_b")
    make_bucket(wire)
    watch = {"deliver_policy": "last_per_subject", "filter_subject": "$KV.b.>"}
    assert wire.api("CONSUMER.CREATE.KV_b", config=watch)["num_pending"] == 0
    assert keys() == [""]


def test_limits_and_purges_hold_for_agents_and_free_the_disk(scene):
    def stored_bytes():
        files = pathlib.Path(scene.path("log-1")).glob("stream-*")
        try:
            return sum(file.stat().st_size for file in files)
        except FileNotFoundError:
            return stored_bytes()

    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "S", subjects=["s.*"], max_msgs=10, max_msgs_per_subject=5)
    wire.store("s.stays", "old")
    fill(wire, "s.bulk", 1000, bytes(40_000))
    wait(lambda: stored_bytes() < 12 << 20, 60, "the files to shrink")
    as_agent(scene, "me.publish('S', *'abcdef')")
    wire.api("STREAM.PURGE.S", filter="s.bulk")
    wire.api("STREAM.MSG.DELETE.S", seq=1004)
    assert as_agent(scene, "print(*(one.data.decode() for _, one in "
                    "zip(range(4), me.follow('S', since='beginning'))))") == ["b d e f"]


def test_an_agents_job_has_its_result_after_an_ack_or_after_max_deliver(scene):
    _, a, b = two_gateways(scene)
    make(a, "Q", PATIENT | {"max_deliver": 2}, retention="workqueue")
    a.api("STREAM.CREATE.DEAD", name="DEAD", subjects=[ADVISORIES + ">"])
    state(b, "DEAD")
    scene.offer_python_client()
    boss = scene.start("boss", "env", "RINGROAD_NODE=1", *scene.python(), "-c", "import ringroad\n"
                       "with ringroad.Agent('boss') as me: print(sorted((bool(one.error), "
                       "one.attempts) for one in me.map('Q', ['good', 'bad', 'term'], "
                       "deadline=60)))")
    for _ in range(4):
        job = a.pull("Q.c")
        b.request(job.reply, {b"good": "+ACK", b"bad": "-NAK", b"term": "+TERM"}[job.data])
    a.fetch("Q.c", 1)
    assert boss.finish(60) == 0, boss.tail()
    assert boss.out == ["[(False, 1), (True, 1), (True, 2)]"], boss.tail()
    assert (state(a, "Q")["messages"], state(a, "DEAD")["messages"]) == (0, 2)
    assert as_agent(scene, "print(me.streams('dead letters')['Q'].last)") == ["2"]


def test_an_agent_joins_a_consumer_as_its_group(scene):
    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "S", PATIENT)
    for data in "abc":
        wire.store("S", data)
    first, second = wire.fetch("S.c", 2)
    wire.request(first.reply, "+ACK")
    wire.request(second.reply, "-NAK")
    assert as_agent(scene, "import queue; q = queue.Queue(); "
                    "me.consume('S', 'c')(lambda e: q.put((e.data, e.attempt))); "
                    "print(q.get(), q.get())") == ["(b'b', 2) (b'c', 1)"]
    wait(lambda: wire.api("CONSUMER.INFO.S.c")["ack_floor"]["stream_seq"] == 3, 20, "the acks")


def test_an_async_agent_consumes_and_stops_when_its_group_is_deleted(scene):
    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "S", PATIENT)
    wire.store("S", "ready")
    scene.offer_python_client()
    member = scene.start_ready("member", ["env", "RINGROAD_NODE=1", *scene.python(), "-uc", """
import asyncio, ringroad
async def main():
    async with ringroad.AsyncAgent('alice') as me:
        @me.consume('S', 'c', workers=3)
        async def show(event): print(event.data.decode())
        await me.wait()
asyncio.run(main())"""])
    wait(lambda: wire.api("CONSUMER.INFO.S.c")["ack_floor"]["stream_seq"] == 1, 20, "the ack")
    wire.api("CONSUMER.DELETE.S.c")
    member.wait_until(lambda: "the consumer of S stops" in member.text(), "the warning")
    member.end(60)
    assert "Traceback" not in member.text(), member.text()


def test_the_cli_lists_streams_and_buckets(scene):
    wire = connect(scene, Gateways(scene).ports[1])
    make(wire, "S")
    make(wire, "KV_b", subjects=["$KV.b.>"], max_msgs_per_subject=1)
    listed = scene.run(scene.program(harness.programs.CLI), "topic", "list", "--node", 1)
    assert {"S", "$KV.b.>"} <= set(listed.text().split()) and listed.code == 0, listed.tail()


def test_an_idle_push_consumer_costs_no_entries_and_is_bound_until_its_gateways_end(scene):
    gateways, a, b = two_gateways(scene)
    make(a, "P")
    names = [f"p{number}" for number in range(100)]
    for name in names:
        a.ask(f"SUB to.{name} {name}\r\n")
        made = a.api(f"CONSUMER.CREATE.P.{name}", stream_name="P", config={
            "name": name, "deliver_subject": f"to.{name}", "inactive_threshold": 2 * 10**9})
        assert "error" not in made, made

    def is_bound():
        return b.api("CONSUMER.INFO.P.p0").get("push_bound", False)

    def entries():
        ran = scene.run(scene.program(harness.programs.CLI), "raft", "status", "-j", "--node", 1)
        return ran.json()["applied_index"]

    wait(is_bound, 20, "the binding")
    before, began = entries(), time.monotonic()
    wait(lambda: time.monotonic() > began + 4, 20, "the inactivity to pass twice")
    assert entries() - before < len(names) / 2 * (time.monotonic() - began)
    assert is_bound()
    gateways.programs[1].kill()
    wait(lambda: "error" in b.api("CONSUMER.INFO.P.p0"), 30, "the consumer to go")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

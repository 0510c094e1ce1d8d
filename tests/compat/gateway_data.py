"""The data of NATS clients: a stream, a work queue, their durable consumers, and a bucket.

Nothing has an age limit. Message ids are not used, since their window follows the wall clock.
The recordings hold what `write` does, so add new data under new names.
"""
import base64
import json

import released  # also finds the modules below
from gateway_scene import Json, Message, Wire
from harness import wait

HEADERS = b"NATS/1.0\r\nColor: blue\r\n\r\n"
DELETED = b"NATS/1.0\r\nKV-Operation: DEL\r\n\r\n"
KINDS = ("order", "order", "order", "order", "other", "order")  # by sequence; the first is purged
HOUR_NS = 3600 * 10**9


def streams(batch: str) -> dict[str, Json]:
    return {batch: {"subjects": [f"{batch}.>"], "description": "orders", "max_msgs": 100,
                    "max_bytes": 1 << 20},
            f"{batch}-work": {"subjects": [f"{batch}-work"], "retention": "workqueue"},
            f"KV_{batch}": {"subjects": [f"$KV.{batch}.>"], "max_msgs_per_subject": 1}}


def consumers(batch: str) -> dict[str, Json]:
    """By stream."""
    durable = {"durable_name": "reader", "ack_policy": "explicit"}
    return {batch: {**durable, "filter_subject": f"{batch}.order", "ack_wait": 10**9},
            f"{batch}-work": {**durable, "ack_wait": HOUR_NS}}


def api(wire: Wire, subject: str, **request: object) -> Json:
    answer = wire.api(subject, **request)
    assert "error" not in answer, (subject, answer)
    return answer


def store(wire: Wire, subject: str, text: str, headers: bytes = b"") -> int:
    """Returns the sequence."""
    if headers:
        wire.say(f"HPUB {subject} {wire.inbox()} {len(headers)} {len(headers) + len(text)}\r\n"
                 f"{headers.decode()}{text}\r\n")
    answer = json.loads((wire.next() if headers else wire.request(subject, text)).data)
    assert "error" not in answer, (subject, answer)
    return int(answer["seq"])


def pull(wire: Wire, stream: str, count: int) -> list[Message]:
    wire.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.reader", json.dumps({"batch": count}),
                 wire.inbox(count))
    return [wire.next() for _ in range(count)]


def write(wire: Wire, batch: str) -> None:
    for name, config in streams(batch).items():
        api(wire, f"STREAM.CREATE.{name}", name=name, **config)
    for sequence, kind in enumerate(KINDS, 1):
        store(wire, f"{batch}.{kind}", f"message {sequence}", HEADERS)
    api(wire, f"STREAM.PURGE.{batch}", seq=2)
    for sequence in range(1, 5):
        store(wire, f"{batch}-work", f"job {sequence}")
    for name, config in consumers(batch).items():
        api(wire, f"CONSUMER.CREATE.{name}.reader", config=config)
        first, _, third = pull(wire, name, 3)
        for message in (first, third):
            wire.request(message.reply, "+ACK")
    store(wire, f"$KV.{batch}.color", "red")
    store(wire, f"$KV.{batch}.revision", str(store(wire, f"$KV.{batch}.color", "green")))
    store(wire, f"$KV.{batch}.gone", "soon")
    store(wire, f"$KV.{batch}.gone", "", DELETED)


def expect(found: Json, **expected: object) -> None:
    changed = list(released.differences(expected, found))
    assert not changed, changed


def drain(wire: Wire, stream: str, *expected: str) -> None:
    """The consumer delivers exactly these, in any order."""
    left = set(expected)
    while left:
        message, = pull(wire, stream, 1)
        assert message.data.decode() in left, (message, left)
        left.remove(message.data.decode())
        wire.request(message.reply, "+ACK")

    def is_idle() -> bool:
        info = api(wire, f"CONSUMER.INFO.{stream}.reader")
        return bool(info["num_pending"] == info["num_ack_pending"] == 0)

    wait(is_idle, 60, f"the consumer of {stream} to have nothing left")


def resume_stream(wire: Wire, batch: str) -> None:
    expect(api(wire, f"STREAM.INFO.{batch}")["state"], first_seq=2, last_seq=6, messages=5)
    for sequence, kind in enumerate(KINDS[1:], 2):
        stored = api(wire, f"STREAM.MSG.GET.{batch}", seq=sequence)["message"]
        expect(stored, subject=f"{batch}.{kind}", hdrs=base64.b64encode(HEADERS).decode(),
               data=base64.b64encode(b"message %d" % sequence).decode())
    expect(api(wire, f"CONSUMER.INFO.{batch}.reader"), ack_floor={"stream_seq": 2},
           delivered={"stream_seq": 4, "consumer_seq": 3}, num_ack_pending=1, num_pending=1)
    assert store(wire, f"{batch}.order", "new") == 7
    drain(wire, batch, "message 3", "message 6", "new")


def resume_bucket(wire: Wire, batch: str) -> None:
    def get(key: str) -> Message:
        return wire.request(f"$JS.API.DIRECT.GET.KV_{batch}.$KV.{batch}.{key}")

    assert (color := get("color")).data == b"green", color
    assert b"KV-Operation: DEL" in (gone := get("gone")).headers, gone
    revision = int(get("revision").data)
    if_unchanged = b"NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: %d\r\n\r\n" % revision
    assert store(wire, f"$KV.{batch}.color", "blue", if_unchanged) > revision
    assert get("color").data == b"blue"


def resume(wire: Wire, batch: str, level: int = released.LATEST.level) -> None:
    """Checks all that `write` left, and finishes the work. The writing gateway must have ended.
    From cluster level 4 on, its unacknowledged job is still in flight, and is given back here."""
    for name, config in streams(batch).items():
        expect(api(wire, f"STREAM.INFO.{name}"), config=config)
    for name, config in consumers(batch).items():
        expect(api(wire, f"CONSUMER.INFO.{name}.reader"), config=config)
    resume_stream(wire, batch)
    if level >= 4:
        expect(api(wire, f"CONSUMER.INFO.{batch}-work.reader"), num_ack_pending=1, num_pending=1)
        wire.request(f"$JS.ACK.{batch}-work.reader.1.2.2.1.0", "-NAK")
    assert store(wire, f"{batch}-work", "new") == 5
    drain(wire, f"{batch}-work", "job 2", "job 4", "new")
    resume_bucket(wire, batch)

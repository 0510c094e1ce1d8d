"""Leaves unfinished work in topics, queues and inboxes, or resumes that work.

  agent_client.py write|resume NODE BATCH

All names begin with BATCH. `write` prints "holding" and keeps a job until it is killed.
The recordings hold what `write` does, so add new data under new names.
"""
import datetime
import sys
import threading
import typing

import ringroad

TIMEOUT = 60
# The last event exceeds one message of the node, so it is stored in pieces.
EVENTS = (b"one", b"", bytes(range(256)), b"large" * 30_000)
AGE_MAX = 86400  # seconds on the cluster's clock


def read(source: ringroad.Source[ringroad.Entry], count: int) -> list[ringroad.Entry]:
    with source:
        return [source.next(TIMEOUT) or sys.exit(f"entry {number + 1} of {count} is missing")
                for number in range(count)]


def expect(found: typing.Any, expected: typing.Any) -> None:
    assert found == expected, f"expected {expected!r:.300}, found {found!r:.300}"


def await_stream(me: ringroad.Agent, kind: typing.Any, name: str, waiting: int,
                 in_work: int = 0) -> None:
    """Acknowledgements reach the cluster asynchronously. The caller's timeout bounds this wait."""
    while (one := me.streams(kind, TIMEOUT)[name]).waiting != waiting or one.in_work != in_work:
        me.wait(0.02)


def write(me: ringroad.Agent, batch: str) -> None:
    news = me.topic(f"{batch}.news", keep=f"4 MiB, {AGE_MAX} s", when_full="refuse", copies=3,
                    timeout=TIMEOUT)
    news.publish(*EVENTS, timeout=TIMEOUT)
    read(news.follow(since="beginning", name="reader", timeout=TIMEOUT), 2)
    await_stream(me, "topic", news.name, waiting=2)
    me.send(f"{batch}.successor", "letter", TIMEOUT)
    with me.lead(f"{batch}.role", TIMEOUT) as term:
        term.put(f"{batch}.term", str(term.number), TIMEOUT)

    jobs, is_held = f"{batch}.jobs", threading.Event()
    me.declare("queue", jobs, attempts=4, patience=3600, timeout=TIMEOUT)

    @me.serve(jobs, timeout=TIMEOUT)
    def work(job: ringroad.Request) -> None:
        if job.data == b"poison":
            raise ringroad.Failed("refused")
        if job.data == b"claimed":
            is_held.set()
            me.wait()

    me.submit(jobs, "finished", "poison", timeout=TIMEOUT)
    read(me.dead_letters(jobs, timeout=TIMEOUT), 1)
    me.submit(jobs, "claimed", "queued", timeout=TIMEOUT)
    assert is_held.wait(TIMEOUT)
    await_stream(me, "queue", jobs, waiting=1, in_work=1)
    print("holding", flush=True)
    me.wait()


def resume_topic(me: ringroad.Agent, batch: str) -> None:
    news = me.topic(f"{batch}.news")
    info = me.streams("topic", TIMEOUT)[news.name]
    expect((info.bytes_max, info.age_max, info.when_full, info.copies),
           (4 << 20, AGE_MAX, "refuse", 3))
    expect((info.first, info.last, info.slowest, info.waiting), (1, 4, "reader", 2))
    events = read(news.follow(since="beginning", timeout=TIMEOUT), 4)
    expect([(one.position, one.sender, one.data) for one in events],
           [(position, f"{batch}.writer", data) for position, data in enumerate(EVENTS, 1)])
    before = datetime.datetime.fromtimestamp(events[0].time - 1, datetime.timezone.utc)
    expect(read(news.follow(since=before, timeout=TIMEOUT), 1), events[:1])
    expect(news.publish_if_last(4, "new", TIMEOUT), 5)
    unread = read(news.follow(since="beginning", name="reader", timeout=TIMEOUT), 3)
    expect([one.data for one in unread], [*EVENTS[2:], b"new"])


def resume_queue(me: ringroad.Agent, batch: str) -> None:
    """The claimed job returns when its dead worker's lease expires."""
    jobs, seen = f"{batch}.jobs", []
    info = me.streams("queue", TIMEOUT)[jobs]
    expect((info.attempts, info.patience, info.waiting + info.in_work), (4, 3600, 2))
    expect(read(me.dead_letters(jobs, timeout=TIMEOUT), 1)[0].data, b"poison")
    me.serve(jobs, timeout=TIMEOUT)(lambda job: seen.append((job.data, job.attempt)))
    me.submit(jobs, "new", timeout=TIMEOUT)
    await_stream(me, "queue", jobs, waiting=0)
    expect(sorted(seen), [(b"claimed", 2), (b"new", 1), (b"queued", 1)])


def resume(me: ringroad.Agent, node: int, batch: str) -> None:
    resume_topic(me, batch)
    resume_queue(me, batch)
    letter, = read(me.inbox(), 1)
    expect((letter.data, letter.sender), (b"letter", f"{batch}.writer"))
    with ringroad.Registry(node) as registry, me.lead(f"{batch}.role", TIMEOUT) as term:
        earlier = registry.get(f"{batch}.term", timeout=TIMEOUT)
        assert earlier and int(earlier.value) < term.number, (earlier, term.number)


def main(verb: str, node: int, batch: str) -> None:
    if verb == "write":
        write(ringroad.Agent(f"{batch}.writer", node, lease=10, timeout=TIMEOUT), batch)
    else:
        with ringroad.Agent(f"{batch}.successor", node, lease=TIMEOUT, timeout=TIMEOUT) as me:
            resume(me, node, batch)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), sys.argv[3])

#!/usr/bin/env python3
"""With default settings, nothing acknowledged is dropped and no read is wrong."""
import concurrent.futures
import os
import sys
import threading

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness  # noqa: E402
from agent_scene import LONG, Cluster  # noqa: E402
import ringroad  # noqa: E402

EVENT = bytes(1000)


def error_of(action, *arguments, **options):
    try:
        action(*arguments, **options)
    except ringroad.RingroadError as error:
        return error
    raise AssertionError("it has succeeded")


def test_a_group_that_is_down_gets_all_that_was_acknowledged(scene):
    me = Cluster(scene).agent("boss", 1)
    topic, got = me.topic("orders", keep="1 MiB"), []
    member = me.consume("orders", "billing")
    member(got.append)
    member.close()
    error = error_of(topic.publish, *[EVENT] * 3000, timeout=1)
    assert isinstance(error, ringroad.Full) and "--follower billing" in str(error), error
    stored = me.streams("topic")["orders"].last
    me.consume("orders", "billing")(got.append)
    harness.wait(lambda: len(got) == stored, LONG, "all stored events")
    assert stored > 900 and not any(event.missed for event in got)

    for keep in "forever", "30 d":
        me.topic(keep.replace(" ", ""), keep=keep)
    assert {(one.bytes_max, one.when_full) for name, one in me.streams("topic").items()
            if name != "orders"} == {(1 << 60, "keep_unread")}
    me.topic("orders", keep="1 MiB", when_full="drop")
    me.topic("orders", keep="forever")
    assert (one := me.streams("topic")["orders"]).when_full == "drop" and one.bytes_max == 1 << 20
    me.topic("orders", keep="any size", when_full="keep_unread")
    assert (one := me.streams("topic")["orders"]).when_full == "keep_unread"
    assert one.bytes_max == 1 << 60


def test_jobs_stay_queued_while_their_dead_letters_are_full(scene):
    me = Cluster(scene).agent("boss", 1)
    me.declare("queue", "work", attempts=1)
    me.declare("dead letters", "work", keep="100 KiB")
    jobs = {me.submit("work", EVENT * 5) for _ in range(50)}

    @me.serve("work", workers=4)
    def fail(_):
        raise ringroad.Failed("no")

    def counts():
        dead, queue = me.streams("dead letters")["work"], me.streams("queue")["work"]
        return dead.first, dead.last, queue.waiting + queue.in_work

    harness.wait(lambda: counts()[1] >= 19, LONG, "the dead letters to fill")
    assert counts()[0] == 1 and counts()[2] >= 30, counts()
    me.declare("dead letters", "work", keep="1 MiB")
    harness.wait(lambda: counts()[2] == 0, LONG, "the other jobs to follow")
    assert counts()[0] == 1 and all(me.inspect("work", job).state == "dead" for job in jobs)


def test_a_listing_of_100_000_keys_shows_one_moment_next_to_a_writer(scene):
    cluster = Cluster(scene)
    writer, reader = (scene.at_end.enter_context(ringroad.Registry(socket=cluster.socket(node)))
                      for node in (1, 2))
    for write in [writer.put_nowait(f"k/{i:06}", "", timeout=LONG) for i in range(100_000)]:
        write.result()
    writer.put("k/+", "moves")
    stop = threading.Event()

    def move():
        old, new = "k/+", "k/z"
        while not stop.is_set():
            writer.put(new, "moves", timeout=LONG)
            writer.delete(old, timeout=LONG)
            old, new = new, old

    with concurrent.futures.ThreadPoolExecutor() as pool:
        moving = pool.submit(move)
        try:
            for _ in range(10):
                found = reader.items("k/", timeout=LONG)
                items = list(found)
                moved = [item for item in items if item.value]
                assert len(items) - len(moved) == 100_000 and moved
                assert max(item.modified for item in moved) >= found.revision - 1
                assert max(item.modified for item in items) <= found.revision
        finally:
            stop.set()
        moving.result()


def test_watches_deliver_at_a_round_trip_of_300_ms(scene):
    os.environ["RINGROAD_TIMERS"] = "default"
    cluster = Cluster(scene)
    delayed = scene.run(scene.program(harness.programs.FABRIC), "ctl", "--socket",
                        scene.path("fabric-control.sock"), "set", "*<->*", "delay=150ms")
    assert delayed.code == 0, delayed.tail()
    writer = cluster.agent("writer", 1).keys
    first = writer.put("key", "0", timeout=LONG)
    watches = []
    for node in (2, 3):  # one of them is a follower
        shared = scene.at_end.enter_context(ringroad.Registry(socket=cluster.socket(node)))
        watches += [keys.watch(key, prefix=True, revision=first, timeout=LONG) for keys, key in (
            (shared, "key"), (shared, "ke"), (cluster.agent(None, node).keys, "key"))]
    with concurrent.futures.ThreadPoolExecutor(len(watches)) as pool:
        seen = pool.map(lambda watch: [next(watch).item.value for _ in range(3)], watches)
        for value in "12":
            writer.put("key", value, timeout=LONG)
        assert list(seen) == [[b"0", b"1", b"2"]] * len(watches)


def test_refusals_name_their_limit(scene):
    me = Cluster(scene).agent("boss", 1)
    for seconds in 0.009, 86_401:
        assert "10 ms to 24 hours" in str(error_of(me.keys.lease, seconds))
    assert "1 to 1024 bytes" in str(error_of(me.keys.put, "", "value"))
    revision = me.keys.put("key", "old")
    assert "a revision is 0 to" in str(error_of(me.keys.swap, "key", "new",
                                                revision=(1 << 64) + revision))
    me.declare("queue", "small", keep="1 MiB")
    assert "limit of 1048576 bytes" in str(error_of(me.submit, "small", bytes(2 << 20)))
    me.submit("small", "job")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

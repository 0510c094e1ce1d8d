#!/usr/bin/env python3
"""Agents in Python on three nodes: the examples, and what they do when programs and nodes fail."""
from __future__ import annotations

import asyncio
import concurrent.futures
import datetime
import hashlib
import itertools
import os
import re
import signal
import sys
import textwrap
import threading
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness
from agent_scene import LONG, Cluster, take
from python_scene import ends_with, example, refuses, use_client
import ringroad


def test_the_manuals_first_program_finds_the_only_node(scene: harness.Scene) -> None:
    use_client(scene)
    scene.environment.pop("RINGROAD_NODE", None)
    scene.fabric(2)
    scene.dataplane(scene.config(1, [1], **scene.make_log(1, [1])))
    with open(os.path.join(harness.TREE, "tools/manual/agents.md"), encoding="utf-8") as page:
        text = page.read().partition("```python\n")[2].partition("```")[0]
    program = scene.run(sys.executable, "-c", text)
    assert sorted(program.out) == ["1 b'it works'", "b'HELLO'", "b'ONE' 1", "b'TWO' 1"], (
        program.tail())

    def attach() -> str:
        return scene.run(sys.executable, "-c", "import ringroad\n"
                         "for kind in (ringroad.Node, ringroad.Registry):\n"
                         "    try:\n"
                         "        kind().close()\n"
                         "        print('attached')\n"
                         "    except ringroad.RingroadError as error:\n"
                         "        print(error)\n").text()

    assert attach().count("attached") == 2, attach()
    scene.environment["RINGROAD_NODE"] = "2"
    assert attach().count("node-2.sock") == 2, attach()


def test_the_manuals_short_programs_print_what_their_comments_say(scene: harness.Scene) -> None:
    use_client(scene)
    scene.environment["RINGROAD_NODE"] = "1"
    scene.fabric(2)
    scene.dataplane(scene.config(1, [1], **scene.make_log(1, [1])))
    # The first programs of agents.md and jobs.md print in any order, and have their own tests.
    for name, first in (("keys.md", 0), ("agents.md", 1), ("jobs.md", 1)):
        with open(os.path.join(harness.TREE, "tools/manual", name), encoding="utf-8") as page:
            listings = re.findall(r"^```python\n(.*?)^```$", page.read(), re.M | re.S)[first:]
        assert listings, name
        for text in listings:
            program = scene.run(sys.executable, "-c", text)
            promised = re.findall(r"print\(.*# (.*)", text)
            assert promised and (program.code, program.out) == (0, promised), text + program.tail()


def test_the_examples_use_the_main_verbs(scene: harness.Scene) -> None:
    Cluster(scene)
    digests = [f"{word!r} {hashlib.sha256(word).hexdigest()[:8].encode()!r} 1"
               for word in (b"one", b"two", b"three")]
    for node, name in enumerate(("agents", "async_agents"), 1):
        scene.environment["RINGROAD_NODE"] = str(node)
        program = example(scene, name)
        ends_with(program, "b'fine, alice'", *digests, "1 b'it works' 0", "leading",
                  "alice is there")
        assert not program.err, program.tail()


def test_calls_bring_replies_parts_and_errors(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    caller, server = cluster.agent(None, 1), cluster.agent("server", 2)
    may_go_on = threading.Event()
    scene.at_end.callback(may_go_on.set)
    service = server.serve("words", workers=3)

    @service
    def answer(call: ringroad.Request) -> typing.Any:
        if call.data == b"refuse":
            raise ringroad.Failed("not today")
        if call.data == b"parts":
            call.reply_part("first ")
            may_go_on.wait()
        return bytes(server.data_bytes_max + 1) if call.data == b"much" else call.data

    largest = os.urandom(caller.data_bytes_max)
    for data in (b"", b"\0", largest, bytearray(b"array"), memoryview(b"a view")[::2]):
        assert caller.call("words", data) == bytes(data)
    refuses(lambda: caller.call("words", largest + b"!"), ringroad.TooLarge, "")
    refuses(lambda: caller.call("words", "refuse"), ringroad.Failed, "not today")
    refuses(lambda: caller.call("words", "much"), ringroad.Failed, "TooLarge")
    refuses(lambda: list(caller.call_parts("words", "refuse")), ringroad.Failed, "not today")
    refuses(lambda: caller.call("server", timeout=600), ringroad.NoReceiver, "server")
    refuses(lambda: caller.call("words", "parts", timeout=0.1), ringroad.TimedOut, "")
    parts = caller.call_parts("words", "parts", timeout=LONG)
    assert next(parts) == b"first " and parts.next(0) is None and not parts.is_over
    may_go_on.set()
    assert list(parts) == [b"parts"] and caller.call("words", "parts") == b"first parts"
    service.close()
    refuses(lambda: caller.call("words", timeout=600), ringroad.NoReceiver, "words")
    server.serve("server")(lambda call: call.sender)
    assert caller.call("server").decode() == caller.name


def test_jobs_that_fail_or_are_late_come_again(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    boss, worker = cluster.agent("boss", 1), cluster.agent("worker", 2)
    boss.declare("queue", "jobs", attempts=3, patience=1)
    boss.submit("jobs", "early")
    assert boss.streams("queue")["jobs"].waiting == 1
    refuses(lambda: list(boss.map("unserved", ["job"], deadline=0.3)), ringroad.TimedOut, "")
    seen: list[bytes] = []
    is_over = threading.Event()
    scene.at_end.callback(is_over.set)

    @worker.serve("jobs", workers=4)
    def work(job: ringroad.Request) -> bytes:
        seen.append(job.data)
        if job.data == b"never" or (job.data, job.attempt) == (b"second", 1):
            raise ringroad.Failed(f"attempt {job.attempt}")
        if (job.data, job.attempt) == (b"late", 1):
            is_over.wait()
        return job.data.upper()

    done = sorted(boss.map("jobs", ["first", "second", "never", "late"], deadline=LONG))
    assert [one.result for one in done] == [b"FIRST", b"SECOND", None, b"LATE"], done
    assert [one.attempts for one in done] == [1, 2, 3, 2], done
    assert "attempt 3" in str(done[2].error) and b"early" in seen, (done, seen)
    assert take(boss.dead_letters("jobs"), 1)[0].data == b"never"
    assert list(boss.map("jobs", [])) == []
    # Payloads are taken as there is room in the window.
    numbers = itertools.count()
    take(boss.map("jobs", map(str, numbers), window=8), 20)
    assert next(numbers) <= 28


def test_jobs_whose_results_were_dropped_end_too(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    boss = cluster.script("boss", 1, """
        jobs = me.map("jobs", map(str, range(12)), window=8)
        print("ready", jobs.next(0), flush=True)
        os.kill(os.getpid(), signal.SIGSTOP)
        for done in sorted(jobs):
            print(done.number, done.attempts, done.error or done.result.decode())""", lease=LONG)
    scene.at_end.callback(boss.kill)
    assert scene.run(scene.program("tests/e2e/agents/shrink-results"), 2).out == ["shrunk"]
    worker = cluster.agent("worker", 2)
    worker.serve("jobs", window=8)(lambda job: job.data)
    harness.wait(lambda: worker.streams("queue")["jobs"].first == 9, LONG, "8 jobs to be done")
    harness.wait(lambda: boss.kill(signal.SIGCONT) or not boss.alive(), LONG, "map() to end")
    ends = [line.split(" ", 2) for line in boss.out[1:]]
    assert boss.finish() == 0 and [int(end[0]) for end in ends] == list(range(12)), boss.tail()
    dropped = [end for end in ends if end[1] == "0" and "result was dropped" in end[2]]
    assert len(dropped) >= 6 and all(end in dropped or end[0] == end[2] for end in ends), ends


def test_map_ends_when_its_last_results_have_aged_out(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    worker, shrink = cluster.agent("worker", 2), scene.program("tests/e2e/agents/shrink-results")

    def halted(name: str) -> harness.Program:
        boss = cluster.script(name, 1, f"""
            jobs = me.map("{name}", map(str, range(4)))
            print("ready", jobs.next(0), flush=True)
            os.kill(os.getpid(), signal.SIGSTOP)
            print(*(done.error or "done" for done in jobs), sep="\\n")""", lease=LONG)
        scene.at_end.callback(boss.kill)
        os.waitid(os.P_PID, boss.child.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        return boss

    gone = halted("gone")
    assert scene.run(shrink, 2, "remove").out == ["shrunk"]
    aged = halted("aged")
    worker.serve("aged")(lambda job: job.data)
    harness.wait(lambda: worker.streams("queue")["aged"].first == 5, LONG, "4 jobs to be done")
    harness.wait(lambda: scene.run(shrink, 2, "age").out == ["emptied"], LONG, "results to go")
    for boss in (aged, gone):
        boss.kill(signal.SIGCONT)
    assert aged.finish() == 0 and len(aged.out) == 5 and "was dropped" in aged.out[-1], aged.tail()
    assert gone.finish() == 1 and "Full: results were dropped" in gone.text(), gone.tail()


def test_removed_topics_leave_room_in_a_pattern(scene: harness.Scene) -> None:
    me = Cluster(scene).agent("me", 1)
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda n: me.topic(f"many.{n}", keep="1 MiB", timeout=LONG), range(1024)))
    events = me.follow("many.*", timeout=LONG)
    me.remove("topic", "many.0", timeout=LONG)
    me.topic("many.new", keep="1 MiB", timeout=LONG).publish("x", timeout=LONG)
    assert take(events, 1)[0].data == b"x"
    me.topic("many.more", keep="1 MiB", timeout=LONG)
    refuses(lambda: events.next(LONG), ringroad.Full, "more than 1024")


def test_followers_begin_where_they_ask(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    writer, reader = cluster.agent("writer", 1), cluster.agent("reader", 2)
    news = writer.topic("news.kept", keep="1 MiB, 10 min")
    assert news.publish("one", "two") == 1
    between = datetime.datetime.now()
    assert news.publish("three") == 3
    everything = reader.follow("news.*")
    for since, first in (("beginning", b"one"), (2, b"two"), (between, b"three")):
        assert take(reader.follow("news.kept", since=since), 1)[0].data == first, since
    news.publish("four")
    assert take(everything, 1)[0][:5] == (b"four", "news.kept", "writer", 4, 0)
    live = writer.topic("news.live")
    event = harness.wait(lambda: live.publish("now") or everything.next(0.1), LONG, "an event")
    assert event[:4] == (b"now", "news.live", "writer", 0), event
    info, = writer.streams("topic").values()
    assert (info.first, info.last, info.bytes_max, info.age_max) == (1, 4, 1 << 20, 600), info

    def read(count: int, raises: bool = False) -> list[int]:
        with reader.follow("news.kept", since="beginning", name="archive") as events:
            positions = [event.position for event in take(events, count)]
            if raises:
                raise KeyError(positions)
        return positions

    assert read(1) == [1]
    refuses(lambda: read(2, raises=True), KeyError, "[2, 3]")
    assert read(2) == [3, 4], "the event whose handling raised comes again"
    writer.remove("topic", "news.kept", follower="archive")
    assert read(1) == [1]
    writer.remove("topic", "news.kept")
    assert not writer.streams("topic")
    refuses(lambda: writer.remove("topic", "news.kept"), ringroad.NotFound, "news.kept")


FOLLOWER = """
    events = me.follow("full.*", since="beginning", name="sleepy")
    print("ready")
    for event in events:
        print(event.name, event.position, event.missed)"""


def test_a_halted_follower_holds_up_only_topics_that_wait_for_it(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    writer, reader = cluster.agent("writer", 1), cluster.agent("reader", 2)
    topics = {policy: writer.topic(f"full.{policy}", keep="64 KiB", when_full=policy)
              for policy in ("drop", "wait", "refuse")}
    sleepy = cluster.script("sleepy", 2, FOLLOWER)
    for topic in topics.values():
        topic.publish("first")
    harness.wait(lambda: all(info.followers for info in writer.streams("topic").values()), LONG,
                 "the follower's positions")
    sleepy.kill(signal.SIGSTOP)
    scene.at_end.callback(sleepy.kill)

    awake, kilobytes = reader.follow("full.drop"), [bytes(1000)] * 20
    for _ in range(100):
        first = topics["drop"].publish(*kilobytes)
        assert [event.position for event in take(awake, 20)] == list(range(first, first + 20))
    info = writer.streams("topic")["full.drop"]
    assert info.first > 1 and info.slowest == "sleepy", info

    def fill(policy: str, timeout: float) -> None:
        for _ in range(100):
            topics[policy].publish(*kilobytes, timeout=timeout)

    error = refuses(lambda: fill("refuse", 600), ringroad.Full, "sleepy")
    assert error.written < 20 and error.reason == "FULL", error
    refuses(lambda: fill("wait", 1), ringroad.Full, "sleepy")
    waiting = threading.Thread(target=fill, args=("wait", LONG))
    waiting.start()
    sleepy.kill(signal.SIGCONT)
    waiting.join()
    for name, info in writer.streams("topic").items():
        assert info.last > 2000 or name == "full.refuse", info
        sleepy.wait_for(f"{name} {info.last} ")
        read = [line.split() for line in sleepy.out if line.startswith(name)]
        missed = sum(int(words[2]) for words in read)
        assert len(read) + missed == info.last and bool(missed) == (name == "full.drop"), name


def test_a_halted_follower_of_a_live_topic_takes_nothing_from_the_others(
        scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    writer, reader = cluster.agent("writer", 1), cluster.agent("reader", 2)
    sleepy = cluster.script("sleepy", 2, FOLLOWER, lease=600)
    # The first shares the halted one's copy of each event.
    awake, kilobytes = [reader.follow("full.*"), reader.follow("full.live")], [bytes(1000)] * 100
    topic = writer.topic("full.live")
    topic.publish("first")
    sleepy.wait_for("full.live 0 0")
    sleepy.kill(signal.SIGSTOP)
    scene.at_end.callback(sleepy.kill)
    assert [take(one, 1)[0].data for one in awake] == [b"first"] * 2
    for _ in range(100):  # far more than the halted one's rings and credit hold
        topic.publish(*kilobytes)
        for one in awake:
            assert [event.missed for event in take(one, 100)] == [0] * 100
    sleepy.kill(signal.SIGCONT)
    harness.wait(lambda: topic.publish("last") or any(
        not line.endswith(" 0") for line in sleepy.out[1:]), LONG, "word of what it has missed")


def test_a_halted_leader_cannot_overwrite_its_successor(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    me = cluster.agent("next", 2)
    changes = me.presence()
    assert take(changes, 1) == [("next", 2, True)]
    halted = cluster.script("halted", 1, """
        with me.lead("boss") as term:
            term.put("plan", "old")
            print("ready", term.number)
            os.kill(os.getpid(), signal.SIGSTOP)
            try:
                term.put("plan", "stale")
            except ringroad.Lost:
                print("lost", term.lost)""", lease=1)
    scene.at_end.callback(halted.kill)
    with me.lead("boss", timeout=LONG) as term:
        assert term.number > int(halted.out[0].split()[1]) and not term.lost
        assert take(changes, 2) == [("halted", 1, True), ("halted", 1, False)]
        term.put("plan", "new")
        halted.kill(signal.SIGCONT)
        ends_with(halted, "lost True")
        other = cluster.agent("other", 3)
        refuses(lambda: other.lead("boss", timeout=0.2), ringroad.TimedOut, "")
    assert term.lost and not other.lead("boss", timeout=LONG).lost
    with ringroad.Registry(socket=cluster.socket(3)) as registry:
        assert registry.get("plan").value == b"new"


def test_taken_names_and_bad_arguments_are_refused(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    killed = cluster.script("ann", 1, "print('ready')\nme.wait()", lease=1)
    refuses(lambda: cluster.agent("ann", 2, timeout=1), ringroad.NameTaken, "ann")
    killed.kill()
    me = cluster.agent("ann", 2)
    for name in ("", "a b", "a..b", ".a", "a.", "a\n", "a\0b", "a.*", "a.>", "x" * 256, "\udcff"):
        for call in (me.call, me.lead, me.presence, me.submit, lambda bad: me.send(bad, b""),
                     lambda bad: me.publish(bad, b""), lambda bad: me.topic(bad, keep="1 h"),
                     lambda bad: me.serve(bad)(print), lambda bad: list(me.map(bad, [b""])),
                     lambda bad: cluster.agent(bad, 1)):
            refuses(lambda: call(name), ringroad.InvalidArgument, "")
    for call, text in ((lambda: me.follow("a.>.b"), ""), (lambda: me.follow("a*"), ""),
                       (lambda: me.follow("a", since="yesterday"), "beginning"),
                       (lambda: me.follow("a", since=-1), "position"),
                       (lambda: me.topic("a", keep="much"), "1 GiB"),
                       (lambda: me.topic("a", keep="0 B"), "keep"),
                       (lambda: me.topic("a", keep="1 h", when_full="burst"), "refuse"),
                       (lambda: me.topic("a", when_full="wait"), "needs keep"),
                       (lambda: me.declare("queue", "a", when_full="drop"), ""),
                       (lambda: me.streams("topics"), "dead letters"),
                       (lambda: me.serve("a", workers=0), "workers"),
                       (lambda: me.map("a", [], window=0), "window")):
        refuses(call, ringroad.InvalidArgument, text)
    refuses(lambda: me.publish("a", 7), TypeError, "bytes")
    refuses(lambda: me.map("a", "word"), TypeError, "several")
    refuses(lambda: ringroad.Agent(socket=scene.path("none"), timeout=0), ringroad.Unavailable, "")
    longest = "ü" * 127 + "x"
    assert cluster.agent(longest, 3).name == longest and longest in me.agents()


WAITS = ("me.wait()", "next(me.follow('quiet'))", "next(me.inbox())", "me.lead('taken')",
         "me.call('mute', timeout=None)", "list(me.map('unserved', ['job']))",
         "while True: me.publish('full', bytes(20_000), timeout=None)",
         "ringroad.Agent('mute', 1, timeout=None)")


def test_ctrl_c_and_closing_end_each_wait(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    mute = cluster.agent("mute", 1)
    scene.at_end.callback(mute.close, 0)
    mute.serve(workers=2)(lambda _: mute.lead("taken.by.other"))
    other = cluster.agent("other", 2)
    terms = [other.lead(name) for name in ("taken", "taken.by.other")]
    other.topic("full", keep="64 KiB", when_full="wait").publish("first")
    unread = other.follow("full", since="beginning", name="unread")
    harness.wait(lambda: other.streams("topic")["full"].followers, LONG, "the follower's position")
    waits = "\n".join(textwrap.dedent(f"""
        try:
            threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGINT)).start()
            {wait}
        except KeyboardInterrupt:
            print("interrupted")""") for wait in WAITS)
    program = cluster.script("waiter", 3, f"print('ready')\n{waits}\nprint(len(me.agents()))")
    ends_with(program, *["interrupted"] * len(WAITS), "3")

    me, ends = cluster.agent("closing", 3), []

    def wait_in(text: str) -> None:
        try:
            exec(text, {"me": me})
            ends.append("returned")
        except (ringroad.Closed, StopIteration):
            ends.append("closed")

    threads = [threading.Thread(target=wait_in, args=(text,)) for text in WAITS[:-1]]
    for thread in threads:
        thread.start()
    harness.wait(lambda: other.streams("queue")["unserved"].waiting == 2, LONG, "the waits")
    me.serve()(lambda _: me.close())
    assert other.call("closing") == b"", "a handler closes its agent, and still replies"
    for thread in threads:
        thread.join(LONG)
    assert ends.count("closed") == len(threads) - 1 and "returned" in ends, ends
    refuses(me.agents, ringroad.Closed, "agent is closed")
    mute.close()  # while its handlers wait
    assert list(other.agents()) == ["other"] and not terms[0].lost and unread.next(LONG)


def test_a_forked_child_leaves_its_parents_agent_alone(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    program = cluster.script("parent", 1, """
        me.serve()(lambda call: "hello, " + call.sender)
        events, term = me.topic("news", keep="1 MiB").follow(), me.lead("boss")
        print("ready")
        for _ in range(3):
            if not os.fork():
                for call in (me.agents, events.next, lambda: me.publish("news", "child")):
                    try:
                        call()
                        os._exit(1)
                    except ringroad.Disconnected:
                        pass
                with ringroad.Agent("child", 2) as child:
                    print(child.call("parent").decode())
                sys.exit()  # closes what it has inherited
            assert os.wait()[1] == 0
        me.publish("news", "parent")
        print(next(events).data.decode(), term.lost, *me.agents())""")
    ends_with(program, *["hello, child"] * 3, "parent False parent")
    # A program that never closes its agent gives up the name at its end.
    ends_with(scene.start("careless", sys.executable, "-c", textwrap.dedent("""
        import ringroad
        me = ringroad.Agent("careless", 1, lease=600)
        me.serve("jobs", workers=3)(print)
        print(me.presence("jobs").next().name)""")), "careless")
    cluster.agent("careless", 2)


def test_tasks_wait_beside_each_other_and_can_be_cancelled(scene: harness.Scene) -> None:
    cluster = Cluster(scene)

    async def run() -> None:
        async with ringroad.AsyncAgent("tasks", socket=cluster.socket(1), timeout=LONG) as me:
            together = asyncio.Barrier(40)

            @me.serve("echo", workers=40)
            async def echo(call: ringroad.Request) -> bytes:
                await together.wait()
                return call.data

            words = [b"%d" % number for number in range(40)]
            assert await asyncio.gather(*(me.call("echo", word, LONG) for word in words)) == words

            news = await me.topic("news", keep="1 MiB")
            events = await news.follow()
            assert await events.next(0.01) is None
            reading = asyncio.create_task(anext(events))
            await asyncio.wait([reading], timeout=0.01)
            reading.cancel()
            await news.publish("not lost")
            assert (await events.next(LONG)).data == b"not lost"

            @me.serve()
            async def stop(_: ringroad.Request) -> None:
                await me.close()

            cluster.script("stopper", 2, "print('ready')\nme.call('tasks')")
            assert [event async for event in events] == [] and await me.wait(LONG)

    asyncio.run(run())


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

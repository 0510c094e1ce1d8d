#!/usr/bin/env python3
"""Nothing is lost between the library and the program when one of them waits, stops or fails.

The tests share one deployment, so each uses its own names.
"""
from __future__ import annotations

import asyncio
import os
import queue
import sys
import threading
import time
import typing
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "session")]
import harness
from agent_scene import LONG, take
from models_test import raises, until, with_agents
from python_scene import refuses
import ringroad
from ringroad import Agent, AsyncAgent, Request
from ringroad.library import load


@with_agents
async def test_a_read_that_gives_up_uses_no_attempt(_: harness.Scene, me: AsyncAgent,
                                                    reader: AsyncAgent) -> None:
    async def is_held() -> bool:
        return bool((await me.streams("inbox"))[reader.name].in_work)

    for is_cancelled in (False, True):
        async with reader.inbox() as inbox:
            read = asyncio.ensure_future(inbox.next(None if is_cancelled else 0))
            await asyncio.wait([read], timeout=0.01 if is_cancelled else None)
            read.cancel()
            await me.send(reader.name, "hello", LONG)
            await until(is_held)
        async with reader.inbox() as inbox:
            message = await inbox.next(LONG)
            assert message and (message.data, message.attempt) == (b"hello", 1), message


@with_agents
def test_what_comes_with_ctrl_c_is_not_lost(_: harness.Scene, me: Agent, reader: Agent) -> None:
    library = load()
    real_next = library.dist_agent_take

    def interrupted_next(*arguments: object) -> int:
        if code := real_next(*arguments):
            return int(code)
        raise KeyboardInterrupt

    def interrupt(source: ringroad.Source[ringroad.Entry]) -> None:
        with mock.patch.object(library, "dist_agent_take", interrupted_next):
            try:
                raise AssertionError(source.next(LONG))
            except KeyboardInterrupt:
                pass

    me.send(reader.name, "first")
    me.topic("interrupted", keep="1 MiB").publish("first", "second")
    for open_source, attempt in ((reader.inbox, 1), (
            lambda: reader.follow("interrupted", since="beginning", name="reader"), 0)):
        with open_source() as source:
            interrupt(source)
        with open_source() as source:
            interrupt(source)
            entry, = take(source, 1)
            assert (entry.data, entry.attempt) == (b"first", attempt), entry


@with_agents
async def test_a_handler_that_never_began_uses_no_attempt(_: harness.Scene, me: AsyncAgent,
                                                          worker: AsyncAgent) -> None:
    seen: asyncio.Queue[Request] = asyncio.Queue()
    await me.submit("unbegun", "job")
    await (await me.topic("unbegun", keep="1 MiB")).publish("event")
    for agent in (worker, me):
        services = agent.serve("unbegun"), agent.consume("unbegun", "group", since="beginning")

        async def handle(request: Request) -> None:
            seen.put_nowait(request)

        for service in services:
            service(handle)
        if agent is worker:  # the event loop is blocked from here until the agent is closed
            harness.wait(lambda: all(one.blocking._runner.running for one in services), LONG,
                         "both requests")
            worker.blocking.close(grace=0)
    requests = [await seen.get() for _ in range(2)]
    assert sorted((one.data, one.attempt) for one in requests) == [(b"event", 1), (b"job", 1)]
    await until(lambda: is_done(me, "unbegun"))
    assert seen.empty()


async def is_done(me: AsyncAgent, name: str) -> bool:
    return not await me.jobs(name)


@with_agents
def test_a_map_submits_what_its_generator_has_given(_: harness.Scene, me: Agent,
                                                    worker: Agent) -> None:
    runs: queue.Queue[bytes] = queue.Queue()
    worker.serve("lazy")(lambda job: runs.put(job.data) or job.data)

    def payloads() -> typing.Iterator[str]:
        for word in "abc":
            yield word
            assert runs.get(timeout=LONG / 4) == word.encode()
        yield "d"
        raise KeyError("the generator")

    for keys in (None, iter("abcd")):
        results, ends = me.map("lazy", payloads(), keys=keys, deadline=LONG), []
        refuses(lambda: ends.extend(results), KeyError, "the generator")
        assert sorted(done.result for done in ends) == [b"a", b"b", b"c", b"d"], ends
        assert runs.get_nowait() == b"d" and runs.empty() and list(results) == []


@with_agents
async def test_a_map_gives_results_before_its_slow_generator_ends(_: harness.Scene, me: AsyncAgent,
                                                                  worker: AsyncAgent) -> None:
    worker.blocking.serve("trickle")(lambda job: job.data)

    def payloads() -> typing.Iterator[str]:
        deadline = time.monotonic() + LONG
        while time.monotonic() < deadline:
            time.sleep(0.02)
            yield "job"

    async with me.map("trickle", payloads(), window=1_000_000, deadline=LONG) as results:
        assert await results.next(LONG / 2)


@with_agents
async def test_a_cancelled_lead_leaves_the_queue(_: harness.Scene, me: AsyncAgent,
                                                 rival: AsyncAgent) -> None:
    async def cancel_a_lead() -> None:
        task = asyncio.ensure_future(rival.lead("chair"))
        assert not (await asyncio.wait([task], timeout=0.002))[0]
        task.cancel()
        await asyncio.wait([task])

    async def until_waiters(count: int) -> None:
        def has_them() -> bool:
            return len(list(me.blocking.keys.items("ringroad/leaders/chair "))) == count
        await asyncio.to_thread(harness.wait, has_them, LONG, f"{count} waiters")

    async with me.lead("chair"):
        threads = threading.active_count()
        for _ in range(100):
            await cancel_a_lead()
        assert threading.active_count() < threads + 50
        for timeout in (0, 1):
            await raises(rival.lead("chair", timeout), ringroad.TimedOut, "another agent leads")
        await until_waiters(0)
        waiting = []
        for agent in (me, rival, me):
            waiting.append(asyncio.ensure_future(agent.lead("chair", LONG)))
            await until_waiters(len(waiting))
    for task in waiting:
        await (await task).close()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""What programs that call slow models need: tasks, revocation, keys, results and queue settings.

The tests share one deployment, so each uses its own names.
"""
from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
import os
import queue
import signal
import sys
import textwrap
import threading
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "session")]
import harness
from agent_scene import LONG
from python_scene import example, refuses, use_client
from session import Session
import ringroad
from ringroad import Agent, AsyncAgent, Request

Test = typing.Callable[[harness.Scene], None]
logging.getLogger("ringroad").setLevel(logging.CRITICAL)  # handlers fail on purpose


def with_agents(test: typing.Callable[..., typing.Any]) -> Test:
    """Passes the scene and two agents on different nodes. An `async def` gets AsyncAgents."""
    async def run_tasks(scene: harness.Scene, places: list[dict[str, typing.Any]]) -> None:
        async with AsyncAgent(**places[0]) as me, AsyncAgent(**places[1]) as worker:
            try:
                await asyncio.wait_for(test(scene, me, worker), LONG)
            finally:
                await worker.close(grace=0)

    @functools.wraps(test)
    def run(scene: harness.Scene) -> None:
        use_client(scene)
        places = [{"socket": scene.path(f"node-{node}.sock"), "timeout": LONG} for node in (1, 2)]
        with Session(scene):
            if asyncio.iscoroutinefunction(test):
                asyncio.run(run_tasks(scene, places))
            else:
                with Agent(**places[0]) as me, Agent(**places[1]) as worker:
                    test(scene, me, worker)
    return run


def script(scene: harness.Scene, text: str) -> harness.Program:
    """Returns when the program has printed "ready"."""
    return scene.start_ready("script", [
        sys.executable, "-W", "ignore:This process", "-uc",  # Python 3.12 warns of fork()
        "import asyncio, os, ringroad, sys, threading\n" + textwrap.dedent(text)])


async def until(condition: typing.Callable[[], typing.Awaitable[object]]) -> None:
    while not await condition():
        await asyncio.sleep(0.01)


async def raises(awaitable: typing.Awaitable[object], kind: type[Exception], text: str) -> None:
    task = asyncio.ensure_future(awaitable)
    await asyncio.wait([task])
    refuses(task.result, kind, text)


class Hanging:
    """A handler that hangs on the data b"hang". It reports each start and cancellation."""

    def __init__(self, worker: AsyncAgent, name: str, **options: typing.Any) -> None:
        self.started: asyncio.Queue[Request] = asyncio.Queue()
        self.cancelled: asyncio.Queue[Request] = asyncio.Queue()
        worker.serve(name, **options)(self.handle)

    async def handle(self, request: Request) -> bytes:
        if request.data == b"hang":
            self.started.put_nowait(request)
            if not request.is_job:
                request.reply_part("first")
            try:
                await asyncio.Event().wait()
            finally:
                self.cancelled.put_nowait(request)
        return request.data


# Keeps streamed calls without a timeout in flight, to a server on the next node.
CALLS_UNTIL_SIGNAL = """
    import signal
    async def main():
        stop, runs = asyncio.Event(), set()
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
        server, me = ringroad.AsyncAgent(node={node} % 3 + 1), ringroad.AsyncAgent(node={node})
        async with server, me:
            @server.serve("parts{node}", workers=8)
            async def parts(request):
                assert request.data not in runs
                runs.add(request.data)
                for part in range(10):
                    request.reply_part(str(part))
                    await asyncio.sleep(0.002)
                return request.data
            async def call(data):
                got = [part async for part in me.call_parts("parts{node}", data, timeout=None)]
                assert got == [b"%d" % part for part in range(10)] + [data], got
            async def keep_calling(task):
                while not stop.is_set():
                    await call(b"%d %d" % (task, len(runs)))
            await call(b"first")
            print("ready", flush=True)
            await asyncio.gather(*map(keep_calling, range(8)))
        print("each ran once")
    asyncio.run(main())
"""


def test_the_example_outlasts_a_killed_planner_and_a_rolling_restart(scene: harness.Scene) -> None:
    """It comes first, because it needs its own deployment with the default timers."""
    use_client(scene)
    scene.environment["RINGROAD_TIMERS"] = "default"
    with Session(scene, is_last=True) as session:
        model = example(scene, "models", 1, "model")
        workers = [example(scene, "models", node, "work") for node in (2, 3)]
        killed = example(scene, "models", 1, "plan")
        killed.wait_until(lambda: len(killed.out) >= 20, "the first answers")
        killed.kill()
        planner = example(scene, "models", 2, "plan")
        planner.wait_until(lambda: planner.out, "the second planner")
        callers = [script(scene, CALLS_UNTIL_SIGNAL.format(node=node)) for node in (1, 2, 3)]
        session.succeed("restart", "--rolling")
        for caller in callers:
            caller.end(LONG)
            assert caller.out == ["ready", "each ran once"] and not caller.err, caller.tail()
        assert planner.finish(3 * LONG) == 0, planner.tail()
        assert sorted(planner.out) == sorted(f"{step} answer to {step}" for step in range(200)), (
            planner.out)
        for program in (model, *workers):
            program.end(LONG)
            assert not program.err, program.tail()
        finished = sorted(int(line.split()[1]) for worker in workers for line in worker.out)
        assert finished == list(range(200)), finished


@with_agents
def test_waiting_tasks_take_no_threads(scene: harness.Scene, *_: Agent) -> None:
    program = script(scene, f"""
        async def main():
            async with ringroad.AsyncAgent(node=1) as me, ringroad.AsyncAgent(node=2) as worker:
                running, go_on = [], asyncio.Event()
                @worker.serve("many", workers=1000)
                async def wait(request):
                    running.append(request)
                    await go_on.wait()
                    return request.data
                async def first(source):
                    async for one in source:
                        return one
                words = [b"%d" % number for number in range(300)]
                jobs = await asyncio.gather(*(me.submit("many", word, timeout={LONG})
                                              for word in words))
                calls = asyncio.gather(*(me.call("many", word, {LONG}) for word in words))
                results = asyncio.gather(*(me.result("many", job, {LONG}) for job in jobs))
                start = await me.keys.put("many/start", "")
                changes = asyncio.gather(*(first(me.keys.watch(b"many/" + word, revision=start))
                                           for word in words))
                while len(running) < 600:
                    await asyncio.sleep(0.01)
                await asyncio.gather(*(me.keys.put(b"many/" + word, word, timeout={LONG})
                                       for word in words))
                print("ready", threading.active_count())
                go_on.set()
                assert await calls == words == [one.result for one in await results]
                assert [event.item.value for event in await changes] == words
        asyncio.run(main())""")
    assert program.finish() == 0 and not program.err, program.tail()
    assert int(program.out[0].split()[1]) <= 12, program.out


@with_agents
async def test_hung_jobs_do_not_disable_a_worker(_: harness.Scene, me: AsyncAgent,
                                                 worker: AsyncAgent) -> None:
    await me.declare("queue", "hung", patience=0.5, attempts=2)
    handler = Hanging(worker, "hung")
    ends = sorted([done async for done in me.map("hung", iter(["hang", "good"]))])
    assert [(done.result, bool(done.error)) for done in ends] == [(None, True), (b"good", False)]
    assert [(await handler.cancelled.get()).attempt for _ in range(2)] == [1, 2]


@with_agents
async def test_jobs_without_a_free_slot_do_not_start(_: harness.Scene, me: AsyncAgent,
                                                     worker: AsyncAgent) -> None:
    await me.submit("slots", *["hang"] * 6)
    handler = Hanging(worker, "slots", workers=2, window=6)
    running = {(await handler.started.get()).id for _ in range(2)}
    assert {job.id for job in await me.jobs("slots") if job.attempts} == running


@with_agents
async def test_a_caller_that_gives_up_cancels_the_handler(scene: harness.Scene, me: AsyncAgent,
                                                          worker: AsyncAgent) -> None:
    handler = Hanging(worker, "talk")
    await raises(me.call("talk", "hang", timeout=1), ringroad.TimedOut, "did not reply")
    assert await me.call("talk", "free again", LONG) == b"free again"
    handler = Hanging(worker, "chat")

    call = asyncio.ensure_future(me.call("chat", "hang", timeout=None))
    await handler.started.get()
    call.cancel()
    await handler.cancelled.get()

    async for part in me.call_parts("chat", "hang", timeout=None):
        assert part == b"first" and await handler.started.get()
        break
    await handler.cancelled.get()

    program = script(scene, """
        with ringroad.Agent(node=3) as me:
            print("ready")
            try:
                me.call("chat", "hang", timeout=None)
            except KeyboardInterrupt:
                me.wait()""")
    await handler.started.get()
    program.kill(signal.SIGINT)
    await handler.cancelled.get()
    assert program.alive(), program.tail()


@with_agents
async def test_close_cancels_tasks_after_the_grace(_: harness.Scene, me: AsyncAgent,
                                                   worker: AsyncAgent) -> None:
    handler, job = Hanging(worker, "late.task"), await me.submit("late.task", "hang")
    await handler.started.get()
    await worker.close(grace=0.1)
    await handler.cancelled.get()
    again = await Hanging(me, "late.task").started.get()
    assert (again.id, again.attempt) == (job, 2) and "worker stopped" in again.last_error, again
    await me.close(grace=0)


SUPPRESSES_CANCELLATION = """
    async def main():
        me, started = await ringroad.AsyncAgent(node=2), asyncio.Queue()
        @me.serve("{name}", workers=2)
        async def handle(request):
            try:
                started.put_nowait(request)
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                return "partial"
        print("ready", flush=True)
        await started.get(), await started.get()
        {end}
    asyncio.run(main())
"""


@with_agents
def test_a_task_that_suppresses_its_cancellation_has_not_succeeded(scene: harness.Scene, me: Agent,
                                                                   worker: Agent) -> None:
    for name, end in (("partial.closed", "await me.close(grace=0)"), ("partial.left", "pass")):
        program = script(scene, SUPPRESSES_CANCELLATION.format(name=name, end=end))
        job = me.submit(name, "job")
        refuses(functools.partial(me.call, name, "call", timeout=LONG), ringroad.Failed, "")
        assert program.finish() == 0, program.tail()
        worker.serve(name)(lambda request: "whole")
        assert me.result(name, job, LONG)[1:4] == (b"whole", None, 2), name


@with_agents
def test_a_worker_outlasts_broken_exceptions(_: harness.Scene, me: Agent, worker: Agent) -> None:
    errors = [type("Broken", (base,), {"__str__": text, "__init__": lambda self: None})()
              for base in (Exception, ringroad.Failed, ringroad.Retry)
              for text in (lambda self: 1 / 0, lambda self: None, lambda self: sys.exit())]

    @worker.serve("broken.text")
    def handle(request: Request) -> None:
        raise errors[int(request.data)]

    for index in range(len(errors)):
        refuses(functools.partial(me.call, "broken.text", str(index), timeout=LONG),
                ringroad.Failed, "Broken")


@with_agents
def test_close_gives_back_the_job_of_a_hung_thread(_: harness.Scene, me: Agent,
                                                   worker: Agent) -> None:
    requests: queue.Queue[Request] = queue.Queue()
    is_over = threading.Event()
    worker.serve("late.thread")(lambda request: requests.put(request) or is_over.wait() and "old")
    job = me.submit("late.thread", "job")
    request = requests.get(timeout=LONG)
    worker.close(grace=0.1)
    harness.wait(lambda: worker.name not in me.agents(), LONG, "the name to be free")
    assert request.revoked
    is_over.set()
    me.serve("late.thread")(lambda request: request.last_error)
    assert me.result("late.thread", job, LONG)[1:4] == (
        b"the worker stopped before its handler had finished", None, 2)


@with_agents
def test_handlers_use_keys_and_a_registry_after_ctrl_c(scene: harness.Scene, me: Agent,
                                                       _: Agent) -> None:
    program = script(scene, """
        with ringroad.Agent("stopping", 3) as me, ringroad.Registry(3) as registry:
            @me.serve("stop")
            def work(_):
                print("started")
                while me.agents()["stopping"].services:
                    pass
                registry.put("stop/a", "one")
                me.keys.put("stop/b", "two")
            print("ready")
            me.wait()""")
    job = me.submit("stop", "job")
    program.wait_for("started")
    program.kill(signal.SIGINT)
    assert me.result("stop", job, LONG)[:4] == ("done", b"", None, 1), program.tail()
    assert [item.value for item in me.keys.items("stop/")] == [b"one", b"two"]
    assert program.finish() == -signal.SIGINT, program.tail()


@with_agents
async def test_tasks_read_write_and_watch_keys(_: harness.Scene, me: AsyncAgent,
                                               other: AsyncAgent) -> None:
    first = await me.keys.put("notes/a", "1")
    assert await me.keys.swap("notes/a", "2", revision=first)
    assert not await me.keys.swap("notes/a", "3", expected="1")
    assert (await other.keys.get("notes/a")).value == b"2"
    listed = me.keys.items("notes/")
    assert [item.key async for item in listed] == [b"notes/a"]
    later = me.keys.watch("notes/", prefix=True, revision=listed.revision + 1)
    assert [await other.keys.delete("notes/a") for _ in range(2)] == [True, False]
    assert (await later.__anext__()).type == "DELETED"

    # A second watch from an earlier revision repeats nothing for the first.
    earlier = me.keys.watch("notes/a", revision=first)
    assert [(await earlier.__anext__()).type for _ in range(3)] == ["PUT", "PUT", "DELETED"]
    values = [b"%d" % number for number in range(1200)]  # more than a watch buffers
    await asyncio.gather(*(other.keys.put("notes/b", value, timeout=LONG) for value in values))
    assert sorted([(await later.__anext__()).item.value for _ in values]) == sorted(values)

    await raises(me.keys.watch("notes/a", revision=1 << 40).__anext__(), ringroad.HistoryLost, "")
    await raises(me.keys.put("large", bytes(70_000)), ringroad.RegistryError, "65,536 bytes")
    await me.close()
    assert [event async for event in earlier] == []
    await raises(me.keys.get("notes/a"), ringroad.Closed, "closed")


@with_agents
def test_mistakes_name_their_fix(scene: harness.Scene, me: Agent, worker: Agent) -> None:
    worker.serve("dict")(lambda _: {"answer": 42})
    done, = me.map("dict", ["job"], deadline=LONG)
    assert done.attempts == 1 and "returned a dict; fix: return bytes" in str(done.error), done
    for call in (lambda: me.submit("dict", {}), lambda: me.call("dict", {}),
                 lambda: me.keys.put("key", 5), lambda: list(me.map("dict", [None]))):
        refuses(call, TypeError, "json.dumps")
    with me.lead("large") as term:
        refuses(lambda: term.put("key", bytes(70_000)), ringroad.TooLarge, "65,536 bytes")
    refuses(lambda: me.keys.put("key", bytes(70_000)), ringroad.RegistryError, "65,536 bytes")
    for invalid, text in ((lambda: me.declare("topic", "a", rate=1), "only a queue"),
                          (lambda: me.declare("queue", "a", backoff=0), "backoff"),
                          (lambda: me.declare("queue", "a", rate=-1), "rate"),
                          (lambda: list(me.map("a", ["x", "y"], keys=["k"])), "one key for each")):
        refuses(invalid, ringroad.InvalidArgument, text)

    # The parent forks and exits while a task waits.
    program = script(scene, """
        async def child(parent):
            async with ringroad.AsyncAgent(node=2) as me:
                await me.send(parent, "ready")
        async def main():
            me = await ringroad.AsyncAgent(node=3)
            letters = await me.inbox()
            assert await letters.next(0.01) is None
            if not os.fork():
                for call in (me.blocking.agents, lambda: me.blocking.keys.get("key")):
                    try:
                        call()
                    except ringroad.RingroadError as error:
                        print("post_fork" in str(error))
                asyncio.run(child(me.name))
                os._exit(0)
            assert os.wait()[1] == 0
            print((await letters.next()).data.decode())
            await letters.next(0.01)
        asyncio.run(main())""")
    assert (program.finish(), program.out, program.err) == (0, ["True", "True", "ready"], []), (
        program.tail())


@with_agents
async def test_tasks_write_as_threads_do(_: harness.Scene, me: AsyncAgent,
                                         other: AsyncAgent) -> None:
    await other.topic("kept", keep="16 KiB", when_full="wait")
    written = [await me.publish("kept", "event", key=key) for key in "aba"]
    assert [(one, one.is_duplicate) for one in written] == [(1, False), (2, False), (1, True)]
    jobs = [await me.submit("twice", "job", key="key"), me.blocking.submit("twice", "", key="key")]
    assert jobs[0] == jobs[1] and [job.is_duplicate for job in jobs] == [False, True]
    assert await me.publish("kept", "x", "y") == 3 and await me.publish_if_last("kept", 4, "") == 5
    assert await me.publish("kept") == 0 and await me.submit("twice")
    await raises(me.publish("live", "event", key="key"), ringroad.NotFound, "declare it")

    # Writes that wait for room hold up no other request, even the first writes to a topic.
    async with other.follow("kept", since="beginning", name="slow"):
        await until(lambda: followers_of(other, "kept"))
        with contextlib.suppress(ringroad.Full):
            while True:
                await me.publish("kept", bytes(4000), timeout=0.3)
        writes = [asyncio.ensure_future(other.publish("kept", bytes(4000), timeout=None))
                  for _ in range(10)]
        await asyncio.sleep(0)
        assert await other.agents(LONG) and not all(write.done() for write in writes)
        await me.remove("topic", "kept")
        await asyncio.gather(*writes, return_exceptions=True)
    assert await me.publish("kept", "now live") == 0
    await me.topic("kept", keep="1 MiB")
    assert [await me.publish("kept", "kept again") for _ in range(2)] == [1, 2]
    position = await me.publish("ringroad.log", "entry")
    assert position and await me.publish("ringroad.log", "entry") == position + 1


async def followers_of(me: AsyncAgent, topic: str) -> int:
    return (await me.streams("topic"))[topic].followers


@with_agents
def test_any_agent_gets_a_jobs_final_state(_: harness.Scene, me: Agent, worker: Agent) -> None:
    me.declare("queue", "ends", attempts=1)
    postponed: list[int] = []

    @worker.serve("ends")
    def work(job: Request) -> bytes:
        if job.data == b"bad":
            raise ringroad.Reject("nonsense")
        if len(postponed) < 3:
            postponed.append(job.attempt)
            raise ringroad.Postpone("429", after=0.01)
        return job.data.upper()

    good, bad = me.submit("ends", "good"), me.submit("ends", "bad")
    late = me.submit("ends", "late", delay=3600)
    assert worker.result("ends", good, LONG) == ("done", b"GOOD", None, 1, worker.name)
    assert postponed == [1, 1, 1] and me.inspect("ends", good) is None
    assert me.result("ends", good, 0).result == b"GOOD"
    assert me.result("ends", bad, LONG)[:3] == ("dead", None, "nonsense")
    refuses(lambda: me.result("ends", late, 0), ringroad.TimedOut, "")
    assert me.cancel("ends", late) and me.result("ends", late, LONG).state == "cancelled"
    refuses(lambda: me.result("ends", 1, LONG), ringroad.NotFound, "")


@with_agents
def test_a_map_with_the_same_keys_runs_nothing_again(_: harness.Scene, me: Agent,
                                                     worker: Agent) -> None:
    runs: list[bytes] = []
    worker.serve("keyed")(lambda job: runs.append(job.data) or job.data.upper())
    for planner, words in ((me, list("abc")), (worker, list("abbcdd"))):
        ends = sorted(planner.map("keyed", words, keys=iter(words), window=4, deadline=LONG))
        assert [done.result for done in ends] == [word.upper().encode() for word in words], ends
    assert sorted(runs) == [b"a", b"b", b"c", b"d"]


@with_agents
def test_a_queue_is_paused_listed_and_repaired(_: harness.Scene, me: Agent, worker: Agent) -> None:
    me.declare("queue", "admin", attempts=1, rate=500, backoff=0.25, backoff_max=2, results=60)
    me.pause("admin")
    worker.serve("admin")(lambda job: 1 / 0)
    first = me.submit("admin", "a", "b", "c")
    me.submit("admin", "late", delay=3600)
    info = me.streams("queue")["admin"]
    assert (len(info), info.waiting, info.delayed, info.paused) == (15, 4, 1, True), info
    assert (info.rate, info.backoff, info.backoff_max, info.results) == (500, 0.25, 2, 60)
    page = me.jobs("admin", limit=3)
    assert [job.id - first for job in page] == [0, 1, 2] and len(page[0]) == 8
    assert [job.state for job in me.jobs("admin", after=page[-1].position)] == ["delayed"]

    me.resume("admin")
    harness.wait(lambda: len(me.jobs("admin", dead=True)) == 3, LONG, "three dead letters")
    me.pause("admin")
    assert [me.delete_dead_letter("admin", first) for _ in range(2)] == [True, False]
    assert [me.resubmit("admin", first + 1) for _ in range(2)] == [1, 0]
    assert [job.id for job in me.jobs("admin", dead=True)] == [first + 2]
    dead = me.streams("dead letters")["admin"]
    assert dead.last + 1 - dead.first - dead.deleted == 1, (dead, dead.deleted)
    assert me.inspect("admin", first + 1).state == "waiting"


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

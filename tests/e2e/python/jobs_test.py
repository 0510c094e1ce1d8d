#!/usr/bin/env python3
"""Jobs through Python, on real nodes. tests/sim/agents has the cases that take time."""
import asyncio
import os
import queue
import signal
import sys
import threading

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness
from agent_scene import LONG, Cluster, take
import ringroad


def test_the_program_of_the_manual_prints_what_it_says(scene):
    Cluster(scene)
    scene.environment["RINGROAD_NODE"] = "1"
    with open(os.path.join(harness.TREE, "tools/manual/jobs.md"), encoding="utf-8") as page:
        text = page.read().partition("```python\n")[2].partition("```")[0]
    program = scene.run(sys.executable, "-c", text)
    assert sorted(program.out) == ["None no address", "True", "b'sent' None", "delayed"], (
        program.tail())


def test_all_jobs_succeed_next_to_a_broken_worker(scene):
    cluster = Cluster(scene)
    failures = []

    @cluster.agent("good", 2).serve("work", workers=4)
    def good(_):
        harness.wait(lambda: len(failures) >= 5, LONG, "the broken worker")

    @cluster.agent("broken", 3).serve("work")
    def broken(request):
        failures.append(request.id)
        raise ringroad.Failed("wrong API key")

    results = cluster.agent("boss", 1).map("work", map(str, range(100)), deadline=LONG)
    assert [done.error for done in results] == [None] * 100


def test_all_jobs_succeed_next_to_a_worker_that_returns_a_dict(scene):
    cluster = Cluster(scene)
    failures = []

    @cluster.agent("good", 2).serve("work")
    def good(_):
        harness.wait(lambda: len(failures) >= 5, LONG, "the broken worker")

    cluster.agent("broken", 3).serve("work")(lambda request: failures.append(request.id) or {})
    results = cluster.agent("boss", 1).map("work", map(str, range(20)), deadline=LONG)
    assert [done.error for done in results] == [None] * 20


def test_a_handler_passes_retries_and_rejects_and_the_job_is_submitted_again(scene):
    cluster = Cluster(scene)
    me, runs = cluster.agent("boss", 1), queue.Queue()
    ends = [ringroad.Pass(), ringroad.Retry("busy", after=0.1), ringroad.Reject("nonsense")]

    @cluster.agent("worker", 2).serve("work")
    def work(request):
        runs.put((request.id, request.sender, request.attempt, request.last_error))
        if ends:
            raise ends.pop(0)

    job = me.submit("work", "data", key="once")
    letter = take(me.dead_letters("work"), 1)[0]
    assert (letter.id, letter.data, letter.last_error, len(letter)) == (job, b"data", "nonsense", 7)
    harness.wait(lambda: me.inspect("work", job)[:4] == (job, "dead", 2, "nonsense"), LONG, "death")
    assert me.submit("work", "data", key="once") == job
    assert cluster.agent("operator", 3).resubmit("work") == 1
    assert [runs.get(timeout=LONG) for _ in range(4)] == [
        (job, "boss", *run) for run in ((1, ""), (1, ""), (2, "busy"), (1, ""))]
    news = me.topic("news", keep="1 MiB")
    assert [news.publish("event", key=key) for key in "aba"] == [1, 2, 1]


def test_a_task_learns_that_its_job_is_cancelled(scene):
    cluster = Cluster(scene)

    async def run():
        async with ringroad.AsyncAgent("me", socket=cluster.socket(1), timeout=LONG) as me:
            steps = asyncio.Queue()

            @me.serve("work")
            async def work(request):
                await steps.put((request.id, request.revoked))
                try:
                    await asyncio.Event().wait()
                finally:
                    await steps.put(request.revoked and "stopped")

            late, job = await me.submit("work", "a", delay=3600), await me.submit("work", "b")
            assert await steps.get() == (job, False)
            assert (await me.inspect("work", late)).state == "delayed"
            assert [await me.cancel("work", job) for _ in range(2)] == [True, False]
            assert await steps.get() == "stopped" and await me.inspect("work", job) is None

    asyncio.run(asyncio.wait_for(run(), LONG))


def test_sigterm_lets_the_running_handler_finish(scene):
    cluster = Cluster(scene)
    worker = cluster.script("worker", 2, """
        @me.serve("work")
        def work(_):
            while signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
                me.agents()
            os.kill(os.getpid(), signal.SIGTERM)
            while me.agents()["worker"].services:
                pass
            return "finished"
        print("ready")
        me.wait()
        """)
    done = next(cluster.agent("boss", 1).map("work", ["job"], deadline=LONG))
    assert (done.result, done.attempts, worker.finish()) == (b"finished", 1, -signal.SIGTERM)


def test_sigterm_lets_the_running_task_finish(scene):
    cluster = Cluster(scene)
    worker = cluster.script("idle", 2, """
        import asyncio
        async def main():
            agent = await ringroad.AsyncAgent("worker", 2, timeout=None)
            @agent.serve("work")
            async def work(_):
                os.kill(os.getpid(), signal.SIGTERM)
                while (await agent.agents())["worker"].services:
                    pass
                return "finished"
            print("ready")
            await agent.wait()
        asyncio.run(main())
        """)
    done = next(cluster.agent("boss", 1).map("work", ["job"], deadline=LONG))
    assert (done.result, done.attempts, worker.finish()) == (b"finished", 1, -signal.SIGTERM)


def test_handlers_use_the_agent_during_an_orderly_stop(scene):
    cluster = Cluster(scene)
    me, other, started = cluster.agent("worker", 1), cluster.agent("other", 2), threading.Event()

    @me.serve("first")
    def first(_):
        started.set()
        harness.wait(lambda: not other.agents()["worker"].services, LONG, "the stop")
        me.submit("second", "job")

    other.submit("first", "job")
    assert started.wait(LONG)
    me.close()
    assert {name: one.waiting + one.in_work for name, one in other.streams("queue").items()} == {
        "first": 0, "second": 1}

    steps = queue.Queue()

    @other.serve("second")
    def second(_):
        events = other.follow("silence")
        steps.put("started")
        steps.put(list(events))

    assert steps.get(timeout=LONG) == "started"
    other.close(grace=0.1)  # that handler would never end by itself
    assert steps.get(timeout=LONG) == []


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

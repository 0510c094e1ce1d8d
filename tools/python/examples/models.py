#!/usr/bin/env python3
"""A planner, asyncio workers, and a mock model that streams, hangs, rate-limits and goes down.

usage: models.py NODE model | work | plan
"""
import asyncio
import collections
import sys
import time

import ringroad

STEPS = 200


async def model(me: ringroad.AsyncAgent) -> None:
    tries: collections.Counter[int] = collections.Counter()
    down_until = 0.0

    @me.serve("model", workers=100)
    async def complete(call: ringroad.Request) -> None:
        nonlocal down_until
        step = int(call.data)
        tries[step] += 1
        if (step, tries[step]) == (100, 1):
            down_until = time.monotonic() + 5
        if time.monotonic() < down_until:
            raise ringroad.Failed("503 the model is down")
        if step % 10 == 3 and tries[step] <= 2:
            raise ringroad.Failed("429 too many requests")
        if step % 50 == 7 and tries[step] == 1:
            await asyncio.Event().wait()  # hangs until the caller gives up
        for token in ("answer ", "to ", str(step)):
            await asyncio.sleep(0.1)
            call.reply_part(token)

    await me.wait()


async def work(me: ringroad.AsyncAgent) -> None:
    @me.serve("steps", workers=8)
    async def run_step(job: ringroad.Request) -> bytes:
        answer = b""
        try:
            async for token in me.call_parts("model", job.data, timeout=3):
                await me.publish(f"tokens.{job.id}", token)  # for anyone who follows "tokens.*"
                answer += token
        except ringroad.TimedOut:
            raise ringroad.Retry("the model hangs", after=0)  # uses an attempt
        except (ringroad.Failed, ringroad.NoReceiver) as refusal:
            raise ringroad.Postpone(str(refusal), after=1)  # uses none
        print("finished", job.data.decode(), flush=True)
        return answer

    await me.wait()


async def plan(me: ringroad.AsyncAgent) -> None:
    await me.declare("queue", "steps", rate=25)  # per second, for all workers together
    steps = [str(step) for step in range(STEPS)]
    # With the same keys, a restarted planner gets the results of the jobs that it submitted before.
    async for done in me.map("steps", steps, keys=[f"plan-1/{step}" for step in steps]):
        print(done.number, done.error or (done.result or b"").decode(), flush=True)


async def main(node: str, role: str) -> None:
    async with ringroad.AsyncAgent(node=int(node)) as me:
        await ROLES[role](me)


ROLES = {"model": model, "work": work, "plan": plan}
if len(sys.argv) != 3 or sys.argv[2] not in ROLES:
    sys.exit(__doc__)
asyncio.run(main(*sys.argv[1:]))

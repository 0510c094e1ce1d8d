#!/usr/bin/env python3
"""agents.py in an event loop.

usage: RINGROAD_NODE=1 async_agents.py
"""
import asyncio
import hashlib

import ringroad

payloads = [b"one", b"two", b"three"]


async def main() -> None:
    async with ringroad.AsyncAgent("alice") as me, ringroad.AsyncAgent("bob") as bob:
        @bob.serve()
        async def answer(call: ringroad.Request) -> str:
            return f"fine, {call.sender}"

        @me.serve("jobs", workers=4)
        async def work(job: ringroad.Request) -> str:
            return hashlib.sha256(job.data).hexdigest()[:8]

        print(await me.call("bob", b"how are you?", timeout=3))
        for done in sorted([one async for one in me.map("jobs", payloads, deadline=60)]):
            print(done.data, done.result or done.error, done.attempts)

        news = await me.topic("news", keep="1 GiB")
        await news.publish(b"it works")
        async for event in news.follow(since="beginning"):
            print(event.position, event.data, event.missed)
            break

        async with me.lead("dispatcher") as term:
            await term.put("dispatcher", me.name)
            print("lost" if term.lost else "leading")

        async for change in me.presence("jobs"):
            print(change.name, "is there" if change.is_there else "has gone")
            break


asyncio.run(main())

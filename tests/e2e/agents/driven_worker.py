"""A worker for conformance_test.py, which describes its input and output.

Usage: threads|asyncio QUEUE
"""
import asyncio
import contextlib
import logging
import sys
import time

import ringroad


def answer(verb, text):
    if verb == "finish":
        return text
    raise (ringroad.Failed if verb == "fail" else ringroad.Reject)(text)


def in_thread(job):
    print(job.data.decode(), flush=True)
    while (words := input().split())[0] == "await":
        deadline = time.monotonic() + 60
        while not job.revoked:
            assert time.monotonic() < deadline
            time.sleep(0.01)
        print("revoked", flush=True)
    return answer(*words)


async def in_task(job):
    print(job.data.decode(), flush=True)
    while True:
        line = asyncio.ensure_future(asyncio.to_thread(input))
        is_revoked = False
        while not line.done():
            try:
                await asyncio.shield(line)
            except asyncio.CancelledError:
                is_revoked = True
        if (words := line.result().split())[0] != "await":
            return answer(*words)
        if not is_revoked:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
        print("revoked", flush=True)


async def serve_in_tasks(queue):
    async with ringroad.AsyncAgent() as me:
        me.serve(queue, workers=1, window=4)(in_task)
        await me.wait()


def main(style, queue):
    logging.getLogger("ringroad").setLevel(logging.CRITICAL)
    if style == "asyncio":
        asyncio.run(serve_in_tasks(queue))
        return
    with ringroad.Agent() as me:
        me.serve(queue, workers=1, window=4)(in_thread)
        me.wait()


if __name__ == "__main__":
    main(*sys.argv[1:])

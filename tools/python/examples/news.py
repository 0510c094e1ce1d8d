#!/usr/bin/env python3
"""Broadcasts lines, and reads those of others, in one event loop.

usage: news.py HERE COUNT [LINE...]    broadcasts the lines, and reads until COUNT have come
"""
import asyncio
import sys

import ringroad

NEWS = 3000


async def read(node: ringroad.Node, count: int) -> None:
    while count > 0:
        message = await node.areceive()
        if message:
            print(f"node {message.sender}: {bytes(message.payload).decode()}", flush=True)
            count -= 1


async def tell(node: ringroad.Node, lines: list[str]) -> None:
    while lines and not all(node.peers.values()):
        await asyncio.sleep(0.1)
    sent = 0
    for number, line in enumerate(lines):
        sent += await node.abroadcast(NEWS, line.encode(), token=number)
    # Messages that have not left when the program ends are lost.
    while sent > 0:
        sent -= len(await node.aoutcomes())


async def main() -> None:
    with ringroad.Node(int(sys.argv[1])) as node:
        node.bind(NEWS, shared=True)
        print("reading", flush=True)
        await asyncio.gather(read(node, int(sys.argv[2])), tell(node, sys.argv[3:]))


asyncio.run(main())

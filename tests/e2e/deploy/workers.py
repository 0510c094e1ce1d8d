"""A worker on each of the nodes 1 to 3, which are in three zones, and a caller on node 1.
Ends when the work has been spread."""
from __future__ import annotations

import asyncio
import threading

import ringroad
from ringroad import balancing

NODES = (1, 2, 3)
REQUEST, UNREAD = 2000, 3000


def wait_until_healthy(node: int) -> None:
    while True:
        try:
            balancing.report(balancing.choose(among=[node]), 0.001)
            return
        except ringroad.NotConnected:
            threading.Event().wait(0.1)


async def serve(worker: ringroad.Node) -> None:
    async for request in worker:
        worker.reply(request, b"done")


async def ask(caller: ringroad.Node) -> int:
    with balancing.chosen() as node:
        return (await caller.arequest(node, REQUEST, b"work", 60)).sender


async def many_requests_reach_all_nodes(caller: ringroad.Node) -> None:
    workers = [ringroad.Node(node) for node in NODES]
    for worker in workers:
        worker.bind(REQUEST, requests=True)
    serving = [asyncio.create_task(serve(worker)) for worker in workers]
    # Again while node 1 is passed over for its lack of room.
    while set(await asyncio.gather(*(ask(caller) for _ in range(64)))) != set(NODES):
        await asyncio.sleep(0.1)
    for task in serving:
        task.cancel()


def a_worker_that_reads_nothing_does_not_keep_the_work(caller: ringroad.Node) -> None:
    with ringroad.Node(1) as halted:
        halted.bind(UNREAD)
        node = 1
        while node == 1:
            try:
                with balancing.chosen() as chosen:
                    caller.send(chosen, UNREAD, bytes(10_000))
                node = chosen
            except ringroad.WouldBlock:
                pass


def main() -> None:
    balancing.start(1)
    for node in NODES:
        wait_until_healthy(node)
    with ringroad.Node(1) as caller:
        a_worker_that_reads_nothing_does_not_keep_the_work(caller)
    with ringroad.Node(1) as caller:
        asyncio.run(many_requests_reach_all_nodes(caller))


if __name__ == "__main__":
    main()

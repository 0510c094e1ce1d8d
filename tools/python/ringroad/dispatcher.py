"""Runs the handlers of one service as asyncio tasks, and cancels those whose request is revoked.

One thread waits in the library for as many requests as there are free slots. So the other jobs in
the window stay reserved, and go to other workers if they have to wait.
"""
from __future__ import annotations

import asyncio
import contextlib
import ctypes
import functools
import math
import threading
import typing

from ringroad import helpers
from ringroad.arguments import Data
from ringroad.deliveries import Delivery, Request
from ringroad.errors import AgentError, Closed, Failed, Pass, Retry
from ringroad.handles import Handle, Received, check, message_at
from ringroad.library import load
from ringroad.serving import UNFINISHED, Runner
from ringroad.waiters import Coroutine, TaskWaiter

AsyncHandler = typing.Callable[[Request], Coroutine[typing.Optional[Data]]]
_REPLY_THREADS = 2


class Dispatcher(Runner):
    """`running` belongs to the lock of `_changed`, and the tasks to the event loop."""

    def __init__(self, agent: Handle, source: Handle, handler: AsyncHandler, slots: int,
                 loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(agent, source)
        self._handler, self._slots, self._loop = handler, slots, loop
        self._changed = threading.Condition()
        self._replies = helpers.Pool(_REPLY_THREADS)
        self._tasks: dict[int, asyncio.Task[Data | None]] = {}  # by request, unless cancelled
        self._watcher: asyncio.Task[None] | None = None  # of revocations, while there are tasks

    # ---- in the dispatcher's thread ----

    def work(self) -> None:
        try:
            while True:
                with self._changed:
                    self._changed.wait_for(lambda: len(self.running) < self._slots)
                    free = self._slots - len(self.running)
                self._hand_over(self._take(free))
        finally:
            with self._changed:
                self._changed.wait_for(lambda: not self.running)

    def _take(self, count: int) -> list[Delivery]:
        library = load()
        pointers, taken = (ctypes.c_void_p * count)(), ctypes.c_size_t()
        with self.source as source:
            check(library.dist_agent_take(source, -1, pointers, count, taken))
        left, deliveries = list(pointers)[:taken.value][::-1], []
        try:
            while left:
                message = Received(self.agent)
                message.pointer.value = left.pop()
                deliveries.append(Delivery(self.agent, message))
        except BaseException:  # the agent was closed meanwhile
            for pointer in left:
                library.dist_agent_release(pointer)
            for delivery in deliveries:
                delivery.fail(Pass())
            raise
        return deliveries

    def _hand_over(self, deliveries: list[Delivery]) -> None:
        with self._changed:
            self.running.update(deliveries)
        try:
            self._loop.call_soon_threadsafe(self._start, deliveries)
        except RuntimeError:  # the loop is closed
            self.source.close()
            self.abandon()

    # ---- in the event loop ----

    def _start(self, deliveries: list[Delivery]) -> None:
        if self._watcher is None:
            with contextlib.suppress(Closed):
                source = self.agent.source("service", load().dist_agent_watch_revocations)
                self._watcher = self._loop.create_task(self._cancel_revoked(source))
                self._watcher.add_done_callback(lambda _: source.close())
        for delivery in deliveries:
            task = self._tasks[delivery.number] = self._loop.create_task(self._call(delivery))
            task.add_done_callback(functools.partial(self._on_done, delivery))

    async def _call(self, delivery: Delivery) -> Data | None:
        return await self._handler(delivery.request) if delivery.start() else None

    def _on_done(self, delivery: Delivery, task: asyncio.Task[Data | None]) -> None:
        if self._watcher and self._watcher.cancelled():  # asyncio.run() ends, and cancels all tasks
            self._tasks.clear()
            self.source.close()
        is_cancelled_here = self._tasks.pop(delivery.number, None) is None
        if self._watcher and not self._tasks:
            self._watcher.cancel()
            self._watcher = None
        # A handler that suppresses its cancellation may return only a part of its result.
        if not task.cancelled() and (task.exception() is not None or not is_cancelled_here):
            error = task.exception()
        elif delivery.is_revoked:
            error = Failed("it was cancelled, or has timed out")
        elif is_cancelled_here:
            error = Retry(UNFINISHED, after=0)
        else:
            error = Failed("the handler's task was cancelled")

        def answer() -> None:
            try:
                if error is None:
                    delivery.finish(task.result())
                else:
                    delivery.fail(error)
            finally:
                self._forget([delivery])

        if delivery.request.is_job:
            answer()
        else:
            self._replies.start(answer)  # the library waits for a caller that reads slowly

    async def _cancel_revoked(self, revocations: Handle) -> None:
        waiter = TaskWaiter(0)
        with contextlib.suppress(AgentError):  # the agent is closed
            while notice := await waiter.receive(self.agent, revocations, math.inf):
                with contextlib.closing(notice), notice as pointer:
                    if task := self._tasks.pop(message_at(pointer)[0].request, None):
                        task.cancel()

    def _cancel_all(self) -> None:
        # A task that has just ended cannot be cancelled, and its result counts.
        self._tasks = {key: task for key, task in self._tasks.items() if not task.cancel()}

    # ---- in any thread ----

    def _forget(self, deliveries: list[Delivery]) -> None:
        with self._changed:
            self.running.difference_update(deliveries)
            self._changed.notify()

    def cancel(self) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._cancel_all)

    def abandon(self) -> None:
        abandoned = list(self.running.copy())
        super().abandon()
        self._forget(abandoned)

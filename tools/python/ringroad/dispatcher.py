"""Runs the handlers of one service as asyncio tasks, and cancels those whose request is revoked.

One thread waits in the library for as many requests as there are free slots. So the other jobs in
the window stay reserved; with dist_agent_notify() they would all count as started.
"""
from __future__ import annotations

import asyncio
import contextlib
import ctypes
import functools
import threading
import typing

from ringroad import helpers
from ringroad.arguments import Data
from ringroad.deliveries import Delivery, Request
from ringroad.errors import Failed, Pass, Retry
from ringroad.handles import Handle, Received, check, release_unseen
from ringroad.library import load
from ringroad.serving import UNFINISHED, Runner
from ringroad.waiters import Coroutine

AsyncHandler = typing.Callable[[Request], Coroutine[typing.Optional[Data]]]
_POLL = 0.1  # seconds between two looks for revoked requests, while handlers run
_REPLY_THREADS = 2


class Dispatcher(Runner):
    """`running` belongs to the lock of `_changed`, and the tasks to the event loop."""

    def __init__(self, agent: Handle, source: Handle, handler: AsyncHandler, slots: int,
                 loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(agent, source)
        self._handler, self._slots, self._loop = handler, slots, loop
        self._changed = threading.Condition()
        self._replies = helpers.Pool(_REPLY_THREADS)
        self._tasks: dict[Delivery, asyncio.Task[Data | None]] = {}  # that were not cancelled
        self._new: list[Delivery] = []  # started since the last poll
        self._revocations = 0
        self._poller: asyncio.Task[None] | None = None

    # ---- in the dispatcher's thread ----

    def work(self) -> None:
        with self.source:  # _poll() needs it while handlers run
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
            check(library.dist_agent_next_many(source, -1, pointers, count, taken))
        left, deliveries = list(pointers)[:taken.value][::-1], []
        try:
            while left:
                message = Received(self.agent)
                message.pointer.value = left.pop()
                deliveries.append(Delivery(self.agent, message))
        except BaseException:  # the agent was closed meanwhile
            for pointer in left:
                release_unseen(pointer)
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
            for delivery in deliveries:
                delivery.fail(Pass())
            self.abandon()

    # ---- in the event loop ----

    def _start(self, deliveries: list[Delivery]) -> None:
        for delivery in deliveries:
            task = self._tasks[delivery] = self._loop.create_task(self._call(delivery))
            task.add_done_callback(functools.partial(self._on_done, delivery))
        self._new += deliveries
        if self._poller is None or self._poller.done():
            self._poller = self._loop.create_task(self._poll())

    async def _call(self, delivery: Delivery) -> Data | None:
        return await self._handler(delivery.request) if delivery.begin() else None

    def _on_done(self, delivery: Delivery, task: asyncio.Task[Data | None]) -> None:
        is_cancelled_here = self._tasks.pop(delivery, None) is None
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

    async def _poll(self) -> None:
        try:
            while self._tasks or self._new:
                await asyncio.sleep(_POLL)
                for delivery in self._perhaps_revoked():
                    if delivery in self._tasks and delivery.is_revoked:
                        self._tasks.pop(delivery).cancel()
        except asyncio.CancelledError:  # at its end, asyncio.run() cancels the handlers too
            self._tasks.clear()
            raise

    def _perhaps_revoked(self) -> list[Delivery]:
        new, self._new = self._new, []
        seen = self._revocations
        with self._changed:
            if self.running:  # else work() may have freed the source
                self._revocations = load().dist_agent_revocations(self.source.pointer)
        return new if self._revocations == seen else list(self._tasks)

    def _cancel_all(self) -> None:
        # A task that has just ended cannot be cancelled, and its result counts.
        self._tasks = {key: task for key, task in self._tasks.items() if not task.cancel()}
        if self._poller is not None:
            self._poller.cancel()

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

"""How an agent's operations wait: by blocking a thread, or by suspending an asyncio task.

An operation that both kinds of programs use is written once, as a coroutine that takes a Waiter.
The methods of THREAD block and never suspend, so run() completes such a coroutine without an event
loop. Deadlines are values of time.monotonic().
"""
from __future__ import annotations

import asyncio
import ctypes
import math
import time
import typing

from ringroad import helpers, wakeups
from ringroad.arguments import ms_until, seconds_until
from ringroad.errors import AGENT_TIMEOUT, agent_error
from ringroad.handles import Handle, Received, check
from ringroad.library import load
from ringroad.waiting import SLICE

T = typing.TypeVar("T")
Coroutine = typing.Coroutine[typing.Any, typing.Any, T]
Undo = typing.Callable[[T], object]  # gets the result of a call that nobody waits for any more


def _ignore(_: object) -> None:
    pass


def receive(agent: Handle, source: Handle, deadline: float) -> Received | None:
    """Blocks until the source's next message, and does not start it. None at the deadline."""
    if (unread := source.unread) and not source.is_closed:
        source.unread = None
        return unread
    library = load()
    longest = SLICE if helpers.is_main_thread() else math.inf  # only that one handles Ctrl-C

    def wait(pointer: ctypes.c_void_p) -> int:
        while True:
            with source as open_source:
                code: int = library.dist_agent_take(
                    open_source, ms_until(min(deadline, time.monotonic() + longest)), pointer, 1,
                    ctypes.c_size_t())
            if code != AGENT_TIMEOUT:
                return code
            if time.monotonic() >= deadline:
                return 0

    message = Received(agent)
    try:
        with message as pointer:
            check(wait(pointer))
    except BaseException:
        if message.pointer and not source.is_closed:
            source.unread = message  # releasing an event would move its follower's position
        else:
            message.close()
        raise
    if message.pointer:
        return message
    message.close()
    return None


class Waiter:
    """Blocks the calling thread. Ctrl-C ends each wait."""

    async def receive(self, agent: Handle, source: Handle, deadline: float) -> Received | None:
        """The source's next message. None at the deadline."""
        return receive(agent, source, deadline)

    async def call(self, call: typing.Callable[[], T], deadline: float,
                   undo: Undo[T] = _ignore) -> T:
        """Makes a blocking call that takes a few round trips. It must begin by the deadline."""
        return helpers.interruptibly(call, undo)

    async def call_long(self, call: typing.Callable[[], T], undo: Undo[T] = _ignore) -> T:
        """Makes a blocking call that may wait for another program."""
        return helpers.interruptibly(call, undo)

    async def until_set(self, flag: wakeups.Flag, deadline: float) -> None:
        flag.wait(seconds_until(deadline))

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)


THREAD = Waiter()


def run(operation: Coroutine[T]) -> T:
    """Completes an operation whose waiter is THREAD."""
    try:
        operation.send(None)
    except StopIteration as end:
        return typing.cast(T, end.value)
    raise AssertionError("a blocking operation was suspended")


class TaskWaiter(Waiter):
    """Suspends the calling task. Short blocking calls share up to `threads` helpers."""

    def __init__(self, threads: int) -> None:
        self._pool = helpers.Pool(threads)

    async def receive(self, agent: Handle, source: Handle, deadline: float) -> Received | None:
        while (message := receive(agent, source, -math.inf)) is None:
            if time.monotonic() >= deadline:
                break
            await wakeups.until_ready(source, deadline)
        return message

    async def call(self, call: typing.Callable[[], T], deadline: float,
                   undo: Undo[T] = _ignore) -> T:
        return await self._result(self._pool.start(call), deadline, undo)

    async def call_long(self, call: typing.Callable[[], T], undo: Undo[T] = _ignore) -> T:
        return await self._result(helpers.start(call), math.inf, undo)

    async def _result(self, future: helpers.Future[T], deadline: float, undo: Undo[T]) -> T:
        done = wakeups.Flag()
        future.add_done_callback(lambda _: done.set())
        try:
            await done.until_set(deadline)
            if not future.cancel():  # it has begun, and has a timeout of its own
                await done.until_set(math.inf)
        except BaseException:
            helpers.abandon(future, undo)
            raise
        if future.cancelled():
            raise self._too_late()
        return future.result()

    def _too_late(self) -> Exception:
        return agent_error(load(), AGENT_TIMEOUT,
                           "earlier requests of this agent still wait for the cluster, so this one "
                           "was not sent; next: ringroad cluster status")

    async def until_set(self, flag: wakeups.Flag, deadline: float) -> None:
        await flag.until_set(deadline)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

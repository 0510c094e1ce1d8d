"""Agents for asyncio. The methods are those of agent.py and queues.py.

Calls, writes, reads and handlers wait without a thread. Short requests, such as declare() or
inspect(), share three threads per agent. Only opening, closing and lead() take a thread each.

Cancelling a call revokes it at the callee. A cancelled write may still be done. A cancelled next()
loses nothing: the next read gets its result.
"""
from __future__ import annotations

import asyncio
import functools
import inspect
import math
import typing

from ringroad import calls, results
from ringroad.agent import Agent, Term, Topic
from ringroad.arguments import TIMEOUT, Data, Since, deadline_in, write_of
from ringroad.async_keys import AsyncKeys
from ringroad.attachment import Owned
from ringroad.dispatcher import AsyncHandler, Dispatcher
from ringroad.results import KEY_WINDOW, JobResult
from ringroad.serving import Service
from ringroad.sources import Done, Entries, Entry, Source
from ringroad.twins import Twin, in_own_thread, pooled
from ringroad.waiters import Coroutine, TaskWaiter, Waiter
from ringroad.writes import StreamWrite, Written, write_if_last

T = typing.TypeVar("T")
B = typing.TypeVar("B")  # what blocks
A = typing.TypeVar("A")  # its twin for asyncio
if typing.TYPE_CHECKING:  # Python 3.9 has no ParamSpec
    P = typing.ParamSpec("P")
H = typing.TypeVar("H", bound=AsyncHandler)
_POOL_THREADS = 3


class Opening(typing.Generic[A]):
    """What is still to be opened: by `await`, `async with` or, for a source, `async for`."""

    def __init__(self, call: typing.Callable[[], Coroutine[B]],
                 twin: typing.Callable[[B, Waiter], A], waiter: Waiter) -> None:
        self._call, self._twin, self._waiter = call, twin, waiter

    async def _open(self) -> A:
        return self._twin(await self._call(), self._waiter)

    def __await__(self) -> typing.Generator[typing.Any, None, A]:
        return self._open().__await__()

    async def __aenter__(self) -> A:
        opened = await self
        self._opened: typing.Any = opened
        return opened

    async def __aexit__(self, *raised: object) -> None:
        await self._opened.__aexit__(*raised)

    async def __aiter__(self: Opening[AsyncSource[T]]) -> typing.AsyncIterator[T]:
        source = await self
        try:
            async for found in source:
                yield found
        finally:
            source.give_back()


def _opening(method: typing.Callable[typing.Concatenate[Twin[B], P], Coroutine[T]],
             twin: typing.Callable[[T, Waiter], A]
             ) -> typing.Callable[typing.Concatenate[Twin[B], P], Opening[A]]:
    @functools.wraps(method)
    def call(self: Twin[B], /, *arguments: P.args, **named: P.kwargs) -> Opening[A]:
        return Opening(lambda: method(self, *arguments, **named), twin, self._waiter)
    return call


def _reading(method: typing.Callable[typing.Concatenate[B, P], Source[T]]
             ) -> typing.Callable[typing.Concatenate[Twin[B], P], Opening[AsyncSource[T]]]:
    twin: typing.Callable[[typing.Any, Waiter], AsyncSource[T]] = AsyncSource
    return _opening(pooled(method), twin)


def _source(waiter: Waiter,
            call: typing.Callable[[], Coroutine[Source[T]]]) -> Opening[AsyncSource[T]]:
    twin: typing.Callable[[typing.Any, Waiter], AsyncSource[T]] = AsyncSource
    return Opening(call, twin, waiter)


class AsyncSource(Owned, typing.Generic[T]):
    """As Source, for one task at a time."""

    def __init__(self, blocking: Source[T], waiter: Waiter) -> None:
        self.blocking, self._waiter = blocking, waiter
        self._reading: asyncio.Future[T | None] | None = None  # outlasts a task that gives up

    async def next(self, timeout: float | None = None) -> T | None:
        source: object = self.blocking
        if isinstance(source, Entries):
            # An entry that is taken counts as delivered, so only a task that waits may take one.
            source._acknowledge()
            await asyncio.sleep(0)  # a loop over a backlog lets other tasks run
            return await self.blocking._next(self._waiter, deadline_in(timeout))
        if self._reading is None or self._reading.cancelled():
            self._reading = asyncio.ensure_future(self.blocking._next(self._waiter, math.inf))
            # asyncio logs an exception that nobody retrieves.
            self._reading.add_done_callback(lambda read: read.cancelled() or read.exception())
        reading = self._reading
        await asyncio.wait([reading], timeout=timeout)
        if not reading.done():
            return None
        self._reading = None
        return reading.result()

    def __aiter__(self) -> typing.Self:
        return self

    async def __anext__(self) -> T:
        with self.blocking.ending():
            if (found := await self.next()) is not None:
                return found
        raise StopAsyncIteration

    async def __aenter__(self) -> typing.Self:
        return self

    async def __aexit__(self, kind: object, *_: object) -> None:
        if kind is None:
            await self.close()
        else:
            self.give_back()

    async def close(self) -> None:
        self.blocking.close()

    def give_back(self) -> None:
        self.blocking.give_back()


class AsyncService(Twin[Service]):
    """A decorator for an `async def`. It holds up the event loop for one write to the cluster."""

    def __call__(self, handler: H) -> H:
        if not inspect.iscoroutinefunction(handler):
            raise TypeError("a handler of an AsyncAgent is an `async def`")
        service, loop = self.blocking, asyncio.get_running_loop()
        service._start(
            lambda source: Dispatcher(service._agent, source, handler, service._workers, loop), 1)
        return typing.cast(H, handler)

    close = in_own_thread(Service.close)


class AsyncTopic(Twin[Topic]):
    async def publish(self, *events: Data, key: str | None = None, key_window: float | None = None,
                      timeout: float | None = TIMEOUT) -> Written:
        agent = self.blocking.agent
        write = StreamWrite(agent._handle, "topic", self.blocking.name, events,
                            write_of(key, key_window), deadline_in(timeout))
        return await write.publish(self._waiter, agent._live_topics)

    async def publish_if_last(self, last: int, event: Data, timeout: float | None = TIMEOUT) -> int:
        return await write_if_last(self._waiter, self.blocking.agent._handle, self.blocking.name,
                                   last, event, timeout)

    follow = _reading(Topic.follow)


class AsyncTerm(Twin[Term]):
    @property
    def number(self) -> int:
        return self.blocking.number

    @property
    def lost(self) -> bool:
        return self.blocking.lost

    put = pooled(Term.put)

    async def close(self) -> None:
        """Resigns."""
        self.blocking.close()

    async def __aenter__(self) -> AsyncTerm:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class AsyncAgent(Twin[Agent]):
    """Takes the arguments of Agent. `async with` or `await` opens it."""

    def __init__(self, name: str | None = None, node: int = 0, **options: typing.Any) -> None:
        self._open = functools.partial(Agent, name, node, **options)
        self._waiter = TaskWaiter(_POOL_THREADS)

    async def __aenter__(self) -> AsyncAgent:
        if "blocking" not in vars(self):
            self.blocking = await self._waiter.call_long(self._open, Agent.close)
            self.keys = AsyncKeys(self.blocking.keys)
        return self

    def __await__(self) -> typing.Generator[typing.Any, None, AsyncAgent]:
        return self.__aenter__().__await__()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    if not typing.TYPE_CHECKING:
        def __getattr__(self, name: str) -> typing.NoReturn:
            if name in ("blocking", "keys"):
                raise ValueError("this agent is not open: use `async with`, or await it")
            raise AttributeError(f"an agent has no {name}")

    @property
    def name(self) -> str:
        return self.blocking.name

    @property
    def closed(self) -> bool:
        return self.blocking.closed

    @property
    def data_bytes_max(self) -> int:
        return self.blocking.data_bytes_max

    def serve(self, name: str | None = None, *, workers: int = 1, window: int | None = None,
              timeout: float | None = TIMEOUT) -> AsyncService:
        """As Agent.serve(). Up to `workers` handlers run at once, as tasks of this event loop.

        A task is cancelled when its request is revoked, or when the grace of close() is over.
        """
        return AsyncService(self.blocking.serve(name, workers=workers, window=window,
                                                timeout=timeout), self._waiter)

    def consume(self, topic: str, group: str, *, since: Since = "now", workers: int = 1,
                window: int | None = None, timeout: float | None = TIMEOUT) -> AsyncService:
        """As Agent.consume(), with handlers as for serve()."""
        return AsyncService(self.blocking.consume(topic, group, since=since, workers=workers,
                                                  window=window, timeout=timeout), self._waiter)

    async def wait(self, timeout: float | None = None) -> bool:
        """As Agent.wait()."""
        return await self.blocking._wait(self._waiter, timeout)

    async def call(self, name: str, data: Data = b"", timeout: float | None = TIMEOUT) -> bytes:
        """As Agent.call(). Cancelling the task revokes the call."""
        return await calls.call(self._waiter, self.blocking._handle, name, data, timeout)

    def call_parts(self, name: str, data: Data = b"",
                   timeout: float | None = TIMEOUT) -> Opening[AsyncSource[bytes]]:
        """As Agent.call_parts(). Leaving `async for` or `async with` early revokes the call."""
        return _source(self._waiter, lambda: calls.call_parts(
            self._waiter, self.blocking._handle, name, data, timeout))

    async def submit(self, queue: str, *jobs: Data, delay: float = 0, key: str | None = None,
                     key_window: float | None = None, timeout: float | None = TIMEOUT) -> Written:
        """As Agent.submit()."""
        return await StreamWrite(self.blocking._handle, "queue", queue, jobs,
                                 write_of(key, key_window, delay),
                                 deadline_in(timeout)).perform(self._waiter)

    def map(self, queue: str, payloads: typing.Iterable[Data], *, deadline: float | None = None,
            window: int = 64, keys: typing.Iterable[str] | None = None,
            key_window: float = KEY_WINDOW) -> Opening[AsyncSource[Done]]:
        """As Agent.map(). A helper thread reads payloads that have no length, like a generator."""
        return _source(self._waiter, lambda: results.map_jobs(
            self._waiter, self.blocking._handle, queue, payloads, deadline, window, keys,
            key_window))

    async def result(self, queue: str, job: int, timeout: float | None = TIMEOUT) -> JobResult:
        """As Agent.result()."""
        return await results.result(self._waiter, self.blocking._handle, queue, job, timeout)

    async def send(self, to: str, data: Data, timeout: float | None = TIMEOUT) -> None:
        """As Agent.send()."""
        await StreamWrite(self.blocking._handle, "inbox", to, [data], None,
                          deadline_in(timeout)).perform(self._waiter)

    def inbox(self, *, window: int = 1) -> Opening[AsyncSource[Entry]]:
        """As Agent.inbox()."""
        async def open_inbox() -> Source[Entry]:
            return self.blocking.inbox(window=window)
        return _source(self._waiter, open_inbox)

    async def publish(self, topic: str, *events: Data, key: str | None = None,
                      key_window: float | None = None, timeout: float | None = TIMEOUT) -> Written:
        """As Agent.publish()."""
        return await self._topic(topic).publish(*events, key=key, key_window=key_window,
                                                timeout=timeout)

    async def publish_if_last(self, topic: str, last: int, event: Data,
                              timeout: float | None = TIMEOUT) -> int:
        """As Agent.publish_if_last()."""
        return await self._topic(topic).publish_if_last(last, event, timeout)

    def lead(self, name: str, timeout: float | None = None) -> Opening[AsyncTerm]:
        """As Agent.lead(). A cancelled task leaves the queue."""
        return Opening(lambda: self.blocking._lead(self._waiter, name, timeout), AsyncTerm,
                       self._waiter)

    def _topic(self, name: str) -> AsyncTopic:
        return AsyncTopic(Topic(self.blocking, name), self._waiter)

    close = in_own_thread(Agent.close)
    inspect = pooled(Agent.inspect)
    jobs = pooled(Agent.jobs)
    cancel = pooled(Agent.cancel)
    resubmit = pooled(Agent.resubmit)
    delete_dead_letter = pooled(Agent.delete_dead_letter)
    pause = pooled(Agent.pause)
    resume = pooled(Agent.resume)
    dead_letters = _reading(Agent.dead_letters)
    topic = _opening(pooled(Agent.topic), AsyncTopic)
    follow = _reading(Agent.follow)
    declare = pooled(Agent.declare)
    remove = pooled(Agent.remove)
    streams = pooled(Agent.streams)
    agents = pooled(Agent.agents)
    presence = _reading(Agent.presence)

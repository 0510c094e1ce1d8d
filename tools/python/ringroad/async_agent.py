"""Agents for asyncio. Each method lets a helper thread call that of agent.py, and awaits it.

A cancelled write may still be done. A cancelled read loses nothing: the next read gets its result.
"""
from __future__ import annotations

import asyncio
import functools
import inspect
import typing

from ringroad import helpers
from ringroad.agent import TIMEOUT, Agent, Term, Topic
from ringroad.arguments import Data, Since
from ringroad.attachment import Owned
from ringroad.serving import Request, Service
from ringroad.sources import Source
from ringroad.stopping import closing_at_sigterm

T = typing.TypeVar("T")
B = typing.TypeVar("B")  # what blocks
A = typing.TypeVar("A")  # its twin for asyncio
if typing.TYPE_CHECKING:  # Python 3.9 has no ParamSpec
    P = typing.ParamSpec("P")
Coroutine = typing.Coroutine[typing.Any, typing.Any, T]
H = typing.TypeVar("H", bound=typing.Callable[[Request], Coroutine[typing.Optional[Data]]])


async def _run(call: typing.Callable[[], T]) -> T:
    """What a cancelled call has opened is closed."""
    future = helpers.start(call)
    try:
        return await asyncio.wrap_future(future)
    except asyncio.CancelledError:
        helpers.abandon(future, lambda made: isinstance(made, (Agent, Term)) and made.close())
        raise


class _Twin(typing.Generic[B]):
    """`blocking` is the object for threads that does the work."""

    def __init__(self, blocking: B) -> None:
        self.blocking = blocking


class Opening(typing.Generic[A]):
    """What is still to be opened: by `await`, `async with` or, for a source, `async for`."""

    def __init__(self, call: typing.Callable[[], B], twin: typing.Callable[[B], A]) -> None:
        self._call, self._twin = call, twin

    async def _open(self) -> A:
        return self._twin(await _run(self._call))

    def __await__(self) -> typing.Generator[typing.Any, None, A]:
        return self._open().__await__()

    async def __aenter__(self) -> A:
        opened = await self
        self._opened: typing.Any = opened
        return opened

    async def __aexit__(self, *raised: object) -> None:
        await self._opened.__aexit__(*raised)

    async def __aiter__(self: Opening[AsyncSource[T]]) -> typing.AsyncIterator[T]:
        async for found in await self:
            yield found


def _awaited(method: typing.Callable[typing.Concatenate[B, P], T]
             ) -> typing.Callable[typing.Concatenate[_Twin[B], P], Coroutine[T]]:
    @functools.wraps(method)
    async def call(self: _Twin[B], /, *arguments: P.args, **named: P.kwargs) -> T:
        return await _run(lambda: method(self.blocking, *arguments, **named))
    return call


def _opening(method: typing.Callable[typing.Concatenate[B, P], T], twin: typing.Callable[[T], A]
             ) -> typing.Callable[typing.Concatenate[_Twin[B], P], Opening[A]]:
    @functools.wraps(method)
    def call(self: _Twin[B], /, *arguments: P.args, **named: P.kwargs) -> Opening[A]:
        return Opening(lambda: method(self.blocking, *arguments, **named), twin)
    return call


def _reading(method: typing.Callable[typing.Concatenate[B, P], Source[T]]
             ) -> typing.Callable[typing.Concatenate[_Twin[B], P], Opening[AsyncSource[T]]]:
    twin: typing.Callable[[typing.Any], AsyncSource[T]] = AsyncSource
    return _opening(method, twin)


class AsyncSource(Owned, typing.Generic[T]):
    """As Source, for one task at a time."""

    def __init__(self, blocking: Source[T]) -> None:
        self.blocking = blocking
        self._reading: asyncio.Future[T | None] | None = None  # outlasts a task that gives up

    async def next(self, timeout: float | None = None) -> T | None:
        if self._reading is None:
            self._reading = asyncio.wrap_future(helpers.start(self.blocking.next))
            self._reading.add_done_callback(lambda read: read.exception())  # or asyncio logs it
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
        await (self.close() if kind is None else _run(self.give_back))

    async def close(self) -> None:
        # What a helper has read meanwhile, the program has not seen.
        await _run(self.give_back if self._reading else self.blocking.close)

    def give_back(self) -> None:
        self.blocking.give_back()


class AsyncService(_Twin[Service]):
    """A decorator for an `async def`. It holds up the event loop for one write to the cluster."""

    def __call__(self, handler: H) -> H:
        if not inspect.iscoroutinefunction(handler):
            raise TypeError("a handler of an AsyncAgent is an `async def`")
        loop = asyncio.get_running_loop()
        self.blocking(
            lambda request: asyncio.run_coroutine_threadsafe(handler(request), loop).result())
        return typing.cast(H, handler)

    close = _awaited(Service.close)


class AsyncTopic(_Twin[Topic]):
    publish = _awaited(Topic.publish)
    publish_if_last = _awaited(Topic.publish_if_last)
    follow = _reading(Topic.follow)


class AsyncTerm(_Twin[Term]):
    @property
    def number(self) -> int:
        return self.blocking.number

    @property
    def lost(self) -> bool:
        return self.blocking.lost

    put = _awaited(Term.put)
    close = _awaited(Term.close)

    async def __aenter__(self) -> AsyncTerm:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class AsyncAgent(_Twin[Agent]):
    """Takes the arguments of Agent. `async with` or `await` opens it."""

    def __init__(self, name: str | None = None, node: int = 0, **options: typing.Any) -> None:
        self._open = functools.partial(Agent, name, node, **options)

    async def __aenter__(self) -> AsyncAgent:
        if "blocking" not in vars(self):
            self.blocking = await _run(self._open)
        return self

    def __await__(self) -> typing.Generator[typing.Any, None, AsyncAgent]:
        return self.__aenter__().__await__()

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    if not typing.TYPE_CHECKING:
        def __getattr__(self, name: str) -> typing.NoReturn:
            if name == "blocking":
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
        """As Agent.serve(). Up to `workers` handlers run at once, as tasks of this event loop."""
        return AsyncService(self.blocking.serve(name, workers=workers, window=window,
                                                timeout=timeout))

    def consume(self, topic: str, group: str, *, since: Since = "now", workers: int = 1,
                window: int | None = None, timeout: float | None = TIMEOUT) -> AsyncService:
        """As Agent.consume(), with handlers as for serve()."""
        return AsyncService(self.blocking.consume(topic, group, since=since, workers=workers,
                                                  window=window, timeout=timeout))

    async def wait(self, timeout: float | None = None) -> bool:
        """As Agent.wait()."""
        with closing_at_sigterm():
            return await _run(lambda: self.blocking.wait(timeout))

    close = _awaited(Agent.close)
    call = _awaited(Agent.call)
    call_parts = _reading(Agent.call_parts)
    submit = _awaited(Agent.submit)
    inspect = _awaited(Agent.inspect)
    cancel = _awaited(Agent.cancel)
    resubmit = _awaited(Agent.resubmit)
    map = _reading(Agent.map)
    dead_letters = _reading(Agent.dead_letters)
    send = _awaited(Agent.send)
    inbox = _reading(Agent.inbox)
    topic = _opening(Agent.topic, AsyncTopic)
    publish = _awaited(Agent.publish)
    publish_if_last = _awaited(Agent.publish_if_last)
    follow = _reading(Agent.follow)
    declare = _awaited(Agent.declare)
    remove = _awaited(Agent.remove)
    streams = _awaited(Agent.streams)
    agents = _awaited(Agent.agents)
    presence = _reading(Agent.presence)
    lead = _opening(Agent.lead, AsyncTerm)

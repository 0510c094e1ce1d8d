"""What an agent reads: events, letters, and who comes and goes. See also calls.py and results.py.

Each is a Source. Its data is copied, so the program may keep it.
"""
from __future__ import annotations

import contextlib
import logging
import time
import typing

from ringroad.arguments import deadline_in, text_of
from ringroad.attachment import Owned
from ringroad.errors import Closed
from ringroad.handles import Handle, check, message_at
from ringroad.library import AgentMessage, load
from ringroad.waiters import THREAD, Waiter, run

T = typing.TypeVar("T")
_log = logging.getLogger("ringroad")
FAILURE, _CAME = 6, 7  # of dist_agent_kind_t


class _EntryTuple(typing.NamedTuple):
    data: bytes
    name: str  # of the topic, queue or inbox
    sender: str
    position: int  # from 1 on; 0 in a topic that keeps nothing
    missed: int  # events of its topic that this follower did not get, just before it
    attempt: int  # of a letter, from 1 on. Above 1 it was perhaps read before
    time: float  # seconds since 1970, on the sender's clock; of what is kept


class Entry(_EntryTuple):
    """An event of a topic, a letter of the inbox, or a dead letter."""
    history: int = 0  # that `position` belongs to; see Agent.follow(). It is not part of the tuple


class DeadLetter(Entry):
    """It unpacks as an Entry does."""
    id: int = 0  # of the job
    last_error: str = ""


class Done(typing.NamedTuple):
    """What became of a job. It has a `result` or an `error`."""
    number: int  # which of the payloads it is, from 0 on
    data: bytes  # that payload
    result: bytes | None
    error: str | None  # why its last attempt failed, or that its result was dropped
    attempts: int  # 0 if its result was dropped
    worker: str  # the agent that answered


class Change(typing.NamedTuple):
    name: str  # of the agent
    node: int
    is_there: bool


class Source(Owned, typing.Generic[T]):
    """An iterator and a context. It ends with close(), its agent, or its last reference."""

    def __init__(self, agent: Handle, source: Handle) -> None:
        self._agent, self._source = agent, source
        self.is_over = False  # all has come

    def next(self, timeout: float | None = None) -> T | None:
        """The next one. None after `timeout` seconds, or when all has come."""
        return run(self._next(THREAD, deadline_in(timeout)))

    async def _next(self, waiter: Waiter, deadline: float) -> T | None:
        raise NotImplementedError

    def __iter__(self) -> typing.Self:
        return self

    def __next__(self) -> T:
        with self.ending():
            if (found := self.next()) is not None:
                return found
        raise StopIteration

    def ending(self) -> typing.ContextManager[None]:
        """Around a loop's read. Closing is the end of a source that has no other."""
        return contextlib.suppress(Closed)

    def __enter__(self) -> typing.Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind is None:
            self.close()
        else:
            self.give_back()

    def close(self) -> None:
        self.give_back()

    def give_back(self) -> None:
        self._source.close()

    async def _take(self, waiter: Waiter, deadline: float,
                    read: typing.Callable[[AgentMessage, bytes], T]) -> T | None:
        if (message := await waiter.receive(self._agent, self._source, deadline)) is None:
            return None
        try:
            with message as pointer:
                return read(*message_at(pointer))
        finally:
            message.close()


class Presence(Source[Change]):
    async def _next(self, waiter: Waiter, deadline: float) -> Change | None:
        return await self._take(waiter, deadline, lambda message, _: Change(
            text_of(message.sender), message.node, message.kind == _CAME))


class Entries(Source[Entry]):
    """Events or letters, for one reader.

    An entry counts as read when the program asks for the next one, or calls close(). The end of a
    `with` block does that, unless an exception ends it. An entry that is not read comes again.
    """

    def __init__(self, agent: Handle, source: Handle, is_inbox: bool = False) -> None:
        super().__init__(agent, source)
        self._is_inbox = is_inbox
        self._last: Handle | None = None  # the message that the program works on
        self.skipped = 0  # lost events behind the latest one; the next counts them as `missed`

    async def _next(self, waiter: Waiter, deadline: float) -> Entry | None:
        self._acknowledge()
        while (handle := await waiter.receive(self._agent, self._source,
                                              min(deadline, deadline_in(1)))) is None:
            self._warn_of_skipped()
            if time.monotonic() >= deadline:
                return None
        self.skipped = 0
        with handle as pointer:
            entry = self._read(*message_at(pointer))
            self._last = handle
            if self._is_inbox:
                load().dist_agent_start(pointer, 0)
        return entry

    def _read(self, message: AgentMessage, data: bytes) -> Entry:
        entry = Entry(data, text_of(message.name), text_of(message.sender), message.position,
                      message.missed, message.attempt, message.time_ns / 1e9)
        if entry.position:
            entry.history = message.history
        return entry

    def _warn_of_skipped(self) -> None:
        with self._source as source:
            skipped = 0 if self._is_inbox else load().dist_agent_skipped(source)
            if skipped > self.skipped:
                _log.warning("lost events: %d; next: ringroad cluster losses",
                             skipped - self.skipped)
                self.skipped = skipped

    def _acknowledge(self) -> None:
        last, self._last = self._last, None
        if last is None or last.is_closed:
            return
        try:
            if self._is_inbox:
                with last as pointer:
                    check(load().dist_agent_finish(pointer, b"", 0))
        finally:
            last.close()

    def close(self) -> None:
        try:
            self._acknowledge()
        finally:
            self.give_back()

    def give_back(self) -> None:
        # In this order the follower's position stays before the last event.
        super().give_back()
        if last := self._last:
            last.close()


class DeadLetters(Entries):
    def _read(self, message: AgentMessage, data: bytes) -> DeadLetter:
        letter = DeadLetter(*super()._read(message, data))
        letter.id, letter.last_error = message.id, text_of(message.last_error)
        return letter


class Bounded(Source[T]):
    """A source with an end of its own. Its loop raises Closed when it is closed before."""

    def ending(self) -> typing.ContextManager[None]:
        return contextlib.nullcontext()

    def _end(self) -> None:
        self.is_over = True
        self.close()

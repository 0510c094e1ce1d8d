"""Writes to topics, queues and inboxes.

A thread calls the library's blocking function. A task begins the write, and awaits its receipt.
"""
from __future__ import annotations

import contextlib
import math
import time
import typing

from ringroad.arguments import (KINDS, Data, Kind, bytes_of, count_of, deadline_in, ms_until,
                                name_of, text_of, timeout_ms)
from ringroad.errors import AgentError, Full, NotFound, NotLast, agent_error
from ringroad.handles import Handle, check, message_at
from ringroad.library import AgentBytes, AgentPost, AgentWrite, AgentWritten, load
from ringroad.waiters import THREAD, Waiter

_IF_LAST = 2  # of a post's flags
_LIVE_TOPICS_MAX = 65_536


class Written(int):
    """The id of the first job, or the position of the first event."""
    is_duplicate = False  # the key was known: nothing was stored, and this is the earlier number


class _Receipt(typing.NamedTuple):
    id: int
    position: int
    error: AgentError | None


async def _await_receipt(waiter: Waiter, agent: Handle, source: Handle) -> _Receipt:
    """Closes the source. The library sends a receipt by the write's timeout."""
    with contextlib.closing(source):
        receipt = await waiter.receive(agent, source, math.inf)
        assert receipt
        with contextlib.closing(receipt), receipt as pointer:
            message, why = message_at(pointer)
            code = message.error
            return _Receipt(message.id, message.position,
                            agent_error(load(), code, text_of(why)) if code else None)


class StreamWrite:
    """One write of any number of entries. `results` is the source for the results of jobs."""

    def __init__(self, agent: Handle, kind: Kind, name: str, entries: typing.Sequence[Data],
                 options: AgentWrite | None, deadline: float,
                 results: Handle | None = None) -> None:
        self._agent, self._kind, self._name = agent, kind, name_of(name)
        self._options, self._deadline, self._results = options, deadline, results
        self._copies = [bytes_of(entry) for entry in entries]
        self._entries = (AgentBytes * len(entries))(
            *(AgentBytes(copy, len(copy)) for copy in self._copies))

    async def perform(self, waiter: Waiter) -> Written:
        if waiter is THREAD:
            return await waiter.call_long(self._block)
        return await self.end(waiter, self.begin())

    async def publish(self, waiter: Waiter, live_topics: set[bytes]) -> Written:
        """As perform(), for a task. The library has only a blocking function for live events.

        `live_topics` were live at their last publish, which saves trying to begin a write.
        """
        if self._name not in live_topics:
            if (kept := await self._publish_if_kept(waiter)) is not None:
                return kept
        written = await waiter.call(self._block, self._deadline)
        if len(live_topics) >= _LIVE_TOPICS_MAX:
            live_topics.clear()
        if written:
            live_topics.discard(self._name)
        else:
            live_topics.add(self._name)
        return written

    def begin(self) -> Handle:
        """Does not wait. Pass the result to end()."""
        with self._results or contextlib.nullcontext() as results:
            return self._agent.source(
                "receipt", load().dist_agent_begin_write, KINDS.index(self._kind), self._name,
                self._entries, len(self._entries), results, self._options, ms_until(self._deadline))

    async def end(self, waiter: Waiter, begun: Handle) -> Written:
        first, count, error = await _await_receipt(waiter, self._agent, begun)
        return self._outcome(first, count, error)

    async def _publish_if_kept(self, waiter: Waiter) -> Written | None:
        """If the agent does not know the topic, an empty publish looks it up.

        So the first writes to a full topic do not wait for room in the threads of the pool.
        """
        if (written := await self._publish_if_known(waiter)) is not None:
            return written
        await waiter.call(
            lambda: self._agent.call(load().dist_agent_publish_with, self._name, None, 0,
                                     None, ms_until(self._deadline), None), self._deadline)
        return await self._publish_if_known(waiter)

    async def _publish_if_known(self, waiter: Waiter) -> Written | None:
        try:
            return await self.perform(waiter)
        except NotFound as error:
            if error.written:
                raise
            return None

    def _block(self) -> Written:
        library, written = load(), AgentWritten()
        entries, timeout = (self._entries, len(self._entries)), ms_until(self._deadline)
        with self._agent as agent, self._results or contextlib.nullcontext() as results:
            if self._kind == "topic":
                code = library.dist_agent_publish_with(agent, self._name, *entries, self._options,
                                                       timeout, written)
            elif self._kind == "queue":
                code = library.dist_agent_submit_with(agent, self._name, *entries, results,
                                                      self._options, timeout, written)
            else:
                letter, = self._copies
                code = library.dist_agent_send(agent, self._name, letter, len(letter), timeout)
            error = agent_error(library, code) if code else None
        return self._outcome(written.first, written.count, error)

    def _outcome(self, first: int, count: int, error: AgentError | None) -> Written:
        if error:
            error.written = count
            raise error
        written = Written(first)
        if self._options and self._options.key and not count:
            written.is_duplicate = True
        return written


async def write_if_last(waiter: Waiter, agent: Handle, topic: str, last: int, event: Data,
                        timeout: float | None) -> int:
    """Returns the event's position."""
    library, data, deadline = load(), bytes_of(event), deadline_in(timeout)
    post = AgentPost(flags=_IF_LAST, name=name_of(topic), data=AgentBytes(data, len(data)),
                     last=count_of(last, "last", 1 << 60, least=0))
    patience_ms = timeout_ms(timeout)
    receipts = agent.source("receipts", library.dist_agent_receipts,
                            max(patience_ms, 1) if 0 <= patience_ms < 1 << 32 else (1 << 32) - 1)
    with contextlib.closing(receipts):
        while True:
            try:
                with agent as pointer, receipts as source:
                    check(library.dist_agent_post(pointer, post, 1, source, None))
                break
            except Full:  # other writes of this agent take all its room
                if time.monotonic() >= deadline:
                    raise
                await waiter.sleep(0.001)
        _, position, error = await _await_receipt(waiter, agent, receipts)
    if isinstance(error, NotLast):
        error.last = position
    if error:
        raise error
    return position

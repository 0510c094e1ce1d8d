"""Calls to other agents. Closing a call before its last reply revokes it at the callee."""
from __future__ import annotations

import contextlib
import time

from ringroad.arguments import Data, deadline_in, ms_until, name_of, sized, text_of
from ringroad.errors import AGENT_FAILED, AGENT_TIMEOUT, agent_error
from ringroad.handles import Handle
from ringroad.library import AgentMessage, load
from ringroad.sources import FAILURE, Bounded, Source
from ringroad.waiters import Waiter

_PART = 4  # of dist_agent_kind_t
_SERVED = 2  # of dist_agent_audience()


class Parts(Bounded[bytes]):
    """The parts of a reply. An empty last one is left out."""

    def __init__(self, agent: Handle, source: Handle, name: str, deadline: float) -> None:
        super().__init__(agent, source)
        self._name, self._deadline = name, deadline

    async def _next(self, waiter: Waiter, deadline: float) -> bytes | None:
        if self.is_over:
            return None
        part = await self._take(waiter, min(deadline, self._deadline), self._read)
        if part is None and time.monotonic() >= self._deadline:
            raise agent_error(load(), AGENT_TIMEOUT, self._timeout_text())
        return None if self.is_over and not part else part

    def _read(self, message: AgentMessage, data: bytes) -> bytes:
        if message.kind != _PART:
            self._end()
        if message.kind == FAILURE:
            raise agent_error(load(), AGENT_FAILED, self._failure_text(message, data))
        return data

    def _timeout_text(self) -> str:
        return f"{self._name} has not finished its reply in time"

    def _failure_text(self, message: AgentMessage, why: bytes) -> str:
        return text_of(why)


class _WholeReply(Parts):
    """Its errors read as those of dist_agent_call()."""

    async def join(self, waiter: Waiter) -> bytes:
        parts = []
        with contextlib.closing(self):
            while (part := await self._next(waiter, self._deadline)) is not None:
                parts.append(part)
        return b"".join(parts)

    def _timeout_text(self) -> str:
        return f"{self._name} did not reply in time"

    def _failure_text(self, message: AgentMessage, why: bytes) -> str:
        return f"{text_of(message.sender)}: {text_of(why)}"


async def _begin(waiter: Waiter, agent: Handle, name: str, data: Data, deadline: float) -> Handle:
    library, callee, payload = load(), name_of(name), sized(data)

    def begin() -> Handle:
        return agent.source("call", library.dist_agent_begin_call, callee, *payload,
                            ms_until(deadline))

    with agent as pointer:
        is_known = library.dist_agent_audience(pointer, callee) & _SERVED
    # The library blocks only to look up a callee that it does not know.
    return begin() if is_known else await waiter.call(begin, deadline, Handle.close)


async def call_parts(waiter: Waiter, agent: Handle, name: str, data: Data,
                     timeout: float | None) -> Source[bytes]:
    deadline = deadline_in(timeout)
    return Parts(agent, await _begin(waiter, agent, name, data, deadline), name, deadline)


async def call(waiter: Waiter, agent: Handle, name: str, data: Data,
               timeout: float | None) -> bytes:
    deadline = deadline_in(timeout)
    source = await _begin(waiter, agent, name, data, deadline)
    return await _WholeReply(agent, source, name, deadline).join(waiter)

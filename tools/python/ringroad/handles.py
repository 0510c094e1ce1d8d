"""Owns the handles of dist_agent.h: an agent, and its sources, terms and messages.

The library forbids closing a handle while a call uses it, and an agent before its handles. So each
handle counts its users, and the last one frees it. A handle is a user of its agent.
"""
from __future__ import annotations

import ctypes
import threading
import typing

from ringroad.errors import AGENT_CLOSED, agent_error
from ringroad.helpers import interruptibly
from ringroad.library import AgentMessage, load
from ringroad.waiting import Renewed

Function = typing.Callable[..., typing.Any]  # of the library


class _Counting(Renewed):
    """Guards the counts of one agent. A garbage collection may close a source under the lock."""

    def renew(self) -> None:
        self.lock = threading.RLock()


def check(code: int) -> None:
    """In the thread that made the call."""
    if code:
        raise agent_error(load(), code)


class Handle:
    """`with handle as pointer` keeps it from being freed. That raises Closed after close()."""
    on_close: typing.Callable[[], None] | None = None  # wakes a task that waits for a source
    unread: Received | None = None  # of a source: it came together with Ctrl-C, and is read next

    def __init__(self, what: str, free: Function, agent: Handle | None = None) -> None:
        self.what, self.pointer, self.is_closed = what, ctypes.c_void_p(), False
        self._free, self._agent, self._users = free, agent, 1
        self._counting: _Counting = agent._counting if agent else _Counting()
        self._handles: dict[Handle, None] = {}  # of an agent, the oldest first
        if agent:
            with self._counting.lock:
                agent.__enter__()
                agent._handles[self] = None

    def __enter__(self) -> ctypes.c_void_p:
        with self._counting.lock:
            if self.is_closed:
                what = self._agent.what if self._agent and self._agent.is_closed else self.what
                raise agent_error(load(), AGENT_CLOSED, f"this {what} is closed")
            self._users += 1
        return self.pointer

    def __exit__(self, *_: object) -> None:
        with self._counting.lock:
            self._users -= 1
            if self._users:
                return
            if self._agent:
                del self._agent._handles[self]
        try:
            if self.pointer:
                self._free(self.pointer)
        finally:
            if self._agent:
                self._agent.__exit__()

    def close(self) -> None:
        """Does not wait for the users, but wakes those of a source. An agent closes its handles."""
        with self._counting.lock:
            if self.is_closed:
                return
            self.is_closed = True
            handles, is_in_use = self._handles.copy(), self._users > 1
        for handle in handles:
            handle.close()
        if is_in_use and self._free is load().dist_agent_source_close:
            load().dist_agent_source_stop(self.pointer)
        if on_close := self.on_close:
            on_close()
        self.__exit__()
        if unread := self.unread:
            unread.close()

    def call(self, function: Function, *arguments: object) -> None:
        """Calls a function on this handle that may wait."""
        def call() -> None:
            with self as pointer:
                check(function(pointer, *arguments))
        interruptibly(call)

    def fill(self, function: Function, *arguments: object) -> Handle:
        """Gets the pointer from a function, as its last argument. An error closes the handle."""
        try:
            with self as pointer:
                check(function(*arguments, pointer))
        except BaseException:
            self.close()
            raise
        return self

    def make(self, what: str, free: Function, function: Function, *arguments: object) -> Handle:
        """A new handle of this agent, from a function that may wait."""
        return interruptibly(
            lambda: Handle(what, free, self).fill(function, self.pointer, *arguments), Handle.close)

    def source(self, what: str, function: Function, *arguments: object) -> Handle:
        """A new source of this agent. It calls the function in this thread."""
        return Handle(what, load().dist_agent_source_close, self).fill(
            function, self.pointer, *arguments)

    def make_source(self, what: str, function: Function, *arguments: object) -> Handle:
        """As source(), from a function that may wait."""
        return self.make(what, load().dist_agent_source_close, function, *arguments)


class Received(Handle):
    """A message that was taken from a source. Closing a request before its start passes it on."""

    def __init__(self, agent: Handle) -> None:
        super().__init__("message", load().dist_agent_release, agent)


def message_at(pointer: ctypes.c_void_p) -> tuple[AgentMessage, bytes]:
    """The message, valid while its handle is in use, and a copy of its data."""
    message = AgentMessage.from_address(pointer.value or 0)
    return message, ctypes.string_at(message.data, message.size) if message.size else b""

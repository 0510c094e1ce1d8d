"""A client of a replicated service. dist_service.h has the contract."""
from __future__ import annotations

import collections
import ctypes
import threading
import time
import typing

from ringroad import helpers
from ringroad.arguments import (Data, count_of, deadline_in, maybe_name_of, name_of, node_of, sized,
                                timeout_ms)
from ringroad.errors import TIMEOUT, WOULD_BLOCK, RingroadError, TimedOut, last_error
from ringroad.library import ServiceReply, load, options
from ringroad.waiting import Renewed

_TURN = 0.05  # seconds in the library, between two looks at ctrl-C
_REPLIES_AT_ONCE = 1024


class Reply(typing.NamedTuple):
    number: int  # of its command
    data: bytes
    error: str | None  # the command was applied, but the service could not reply or publish


class ServiceClient(Renewed):
    """Submits commands, each of which is applied once and in order. Threads take turns.

    name     the service remembers this name's last command, so a later client continues there
    window   the most commands that wait for their replies
    timeout  how long to wait for the node, and for a replica
    """
    _lock: threading.RLock

    def __init__(self, service: str, node: int = 0, *, name: str | None = None, window: int = 1024,
                 config: str | None = None, socket: str | None = None,
                 timeout: float | None = 10) -> None:
        super().__init__()
        self._library, self._pointer = load(), ctypes.c_void_p()
        self._polled = (ServiceReply * _REPLIES_AT_ONCE)()
        self._replies: collections.deque[Reply] = collections.deque()
        node_id = count_of(node_of(node, config, socket), "node", 64, least=0)
        where = options(node_id, config, socket)
        arguments = (where, name_of(service), maybe_name_of(name),
                     count_of(window, "window", 65_536), timeout_ms(timeout) * 1000)

        def connect() -> ctypes.c_void_p:
            pointer = ctypes.c_void_p()
            if self._library.dist_service_connect(*arguments, ctypes.byref(pointer)):
                raise last_error(self._library)
            return pointer

        self._pointer = helpers.interruptibly(connect, self._library.dist_service_disconnect)

    def renew(self) -> None:
        self._lock = threading.RLock()

    def __enter__(self) -> ServiceClient:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        if getattr(self, "_pointer", None):
            self.close()

    def close(self) -> None:
        """Waits up to a second until the commands are stored."""
        with self._lock:
            pointer, self._pointer = self._pointer, ctypes.c_void_p()
            self._library.dist_service_disconnect(pointer)

    @property
    def last_number(self) -> int:
        """Of the latest command. A named client starts with that of its earlier runs."""
        with self._lock:
            return int(self._library.dist_service_last_number(self._handle()))

    def submit(self, command: Data) -> int:
        """Returns the command's number at once. Raises WouldBlock while the window is full.

        A command may wait for others, and leave only with a later call.
        """
        number = ctypes.c_uint64()
        with self._lock:
            if self._library.dist_service_submit(self._handle(), *sized(command), number):
                raise last_error(self._library)
        return number.value

    def replies(self, timeout: float | None = 10) -> list[Reply]:
        """Those that are there, in order. It waits for the first one, and is empty after that."""
        with self._lock:
            if not self._replies:
                self._poll(deadline_in(timeout))
            replies = list(self._replies)
            self._replies.clear()
            return replies

    def call(self, command: Data, timeout: float | None = 10) -> bytes:
        """Submits a command, and returns its reply. Earlier replies stay for replies().

        The service forgets those, so a named client's next run does not get them again.
        """
        deadline = deadline_in(timeout)
        with self._lock:
            while not (number := self._submit_if_room(command)):
                self._await_more(deadline, "the command was not submitted")
            while not self._replies or self._replies[-1].number < number:
                self._await_more(deadline, f"command {number} may still be applied")
            reply = self._replies.pop()
        if reply.error:
            raise RingroadError(f"the command was applied, but its output failed: {reply.error}")
        return reply.data

    def _handle(self) -> ctypes.c_void_p:
        if not self._pointer:
            raise ValueError("this client is closed")
        return self._pointer

    def _submit_if_room(self, command: Data) -> int:
        try:
            return self.submit(command)
        except RingroadError as error:
            if error.code != WOULD_BLOCK:
                raise
            return 0

    def _await_more(self, deadline: float, otherwise: str) -> None:
        if not self._poll(deadline):
            raise TimedOut(f"no reply in time, and {otherwise}; next: ringroad service status",
                           TIMEOUT)

    def _poll(self, deadline: float) -> bool:
        """False: nothing came in time."""
        while True:
            left = max(0.0, deadline - time.monotonic())
            count = self._library.dist_service_poll_replies(
                self._handle(), self._polled, _REPLIES_AT_ONCE, int(min(left, _TURN) * 1e6))
            if count < 0:
                raise last_error(self._library)
            self._replies.extend(
                Reply(one.number, ctypes.string_at(one.data, one.size),
                      self._library.dist_net_strerror(one.error).decode() if one.error else None)
                for one in self._polled[:count])
            if count or not left:
                return bool(count)

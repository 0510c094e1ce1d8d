"""Wakes an asyncio task when a source has a message, or when another thread sets a flag.

dist_agent_notify() runs its callback in the library's thread, under the agent's mutex. A Python
callback would need the GIL there. A busy interpreter would then delay the renewal of the agent's
lease, and a garbage collection or the interpreter's exit could deadlock.

So the callback is libc's fflush(). Each waiting task borrows a stdio stream whose buffer holds the
stream's number, and all streams write to one pipe. One thread reads the pipe and wakes the tasks.
Streams are reused and never closed, so a late callback causes at most a needless wakeup.
"""
from __future__ import annotations

import asyncio
import contextlib
import ctypes
import fcntl
import functools
import os
import struct
import threading
from ctypes import c_char_p, c_int, c_size_t, c_void_p

from ringroad.arguments import seconds_until
from ringroad.errors import Closed
from ringroad.handles import Handle
from ringroad.library import Library, declare, load
from ringroad.waiting import Renewed

_NUMBER = struct.Struct("I")
_BUFFER_BYTES = 256  # glibc writes through a buffer of less than 128 bytes
_FULLY_BUFFERED = 0  # _IOFBF
_SET_PIPE_SIZE, _PIPE_BYTES = 1031, 1 << 20  # F_SETPIPE_SZ, which Python 3.9 does not name
_PURGE = "__fpurge"  # discards a stream's buffer


@functools.cache
def _libc() -> Library:
    return declare(ctypes.CDLL(None), {
        "fdopen": (c_void_p, c_int, c_char_p),
        "fwrite": (c_size_t, c_char_p, c_size_t, c_size_t, c_void_p),
        "malloc": (c_void_p, c_size_t),
        "setvbuf": (c_int, c_void_p, c_void_p, c_int, c_size_t),
        _PURGE: (None, c_void_p)})


class Wakeup:
    """One wait of a task. Any thread may call the object to end it."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._future: asyncio.Future[None] = self._loop.create_future()

    def __call__(self) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._end)

    def _end(self) -> None:
        if not self._future.done():
            self._future.set_result(None)

    async def wait(self, deadline: float) -> None:
        left = seconds_until(deadline)
        timer = None if left is None else self._loop.call_later(left, self._end)
        try:
            await self._future
        finally:
            if timer:
                timer.cancel()


class Flag(threading.Event):
    """An event that tasks can wait for, too."""

    def __init__(self) -> None:
        super().__init__()
        self._wakeups: set[Wakeup] = set()

    def set(self) -> None:
        super().set()
        for wakeup in self._wakeups.copy():
            wakeup()

    async def until_set(self, deadline: float) -> None:
        wakeup = Wakeup()
        self._wakeups.add(wakeup)
        try:
            if not self.is_set():
                await wakeup.wait(deadline)
        finally:
            self._wakeups.discard(wakeup)


class _Notifier(Renewed):
    """The pipe, its streams and its reader. They are made on first use."""

    def __init__(self) -> None:
        self._pipe: tuple[int, ...] = ()
        self._streams: list[int] = []  # FILE pointers, by their number
        super().__init__()

    def renew(self) -> None:
        # A forked child would flush the parent's streams when it exits.
        for stream in self._streams:
            getattr(_libc(), _PURGE)(stream)
        for descriptor in self._pipe:
            os.close(descriptor)
        self._lock, self._pipe, self._streams = threading.Lock(), (), []
        self._free: list[int] = []
        self._wakeups: dict[int, Wakeup] = {}  # by the number of the borrowed stream

    async def until_ready(self, source: Handle, deadline: float) -> None:
        """Returns when the source has a message, ends or is closed. It may return earlier."""
        libc, notify, wakeup = _libc(), load().dist_agent_notify, Wakeup()
        number = self._borrow()
        stream = self._streams[number]
        self._wakeups[number] = source.on_close = wakeup
        try:
            libc.fwrite(_NUMBER.pack(number), _NUMBER.size, 1, stream)
            with source as pointer:
                notify(pointer, libc.fflush, stream)
            await wakeup.wait(deadline)
        finally:
            source.on_close = None
            with contextlib.suppress(Closed), source as pointer:
                notify(pointer, None, None)
            getattr(libc, _PURGE)(stream)
            if self._wakeups.get(number) is wakeup:  # not so in a forked child
                del self._wakeups[number]
                self._free.append(number)

    def _borrow(self) -> int:
        with self._lock:
            if self._free:
                return self._free.pop()
            if not self._pipe:
                self._start()
            libc = _libc()
            stream = libc.fdopen(self._pipe[1], b"w")
            if not stream:
                raise MemoryError("cannot open a stdio stream")
            libc.setvbuf(stream, libc.malloc(_BUFFER_BYTES), _FULLY_BUFFERED, _BUFFER_BYTES)
            self._streams.append(stream)
            return len(self._streams) - 1

    def _start(self) -> None:
        pipe = os.pipe()
        with contextlib.suppress(OSError):  # the default holds 16,384 numbers
            fcntl.fcntl(pipe[1], _SET_PIPE_SIZE, _PIPE_BYTES)
        threading.Thread(target=self._read, args=pipe[:1], name="ringroad notifier",
                         daemon=True).start()
        self._pipe = pipe

    def _read(self, descriptor: int) -> None:
        while numbers := os.read(descriptor, 1024 * _NUMBER.size):
            for number, in _NUMBER.iter_unpack(numbers):
                if wakeup := self._wakeups.get(number):
                    wakeup()


until_ready = _Notifier().until_ready

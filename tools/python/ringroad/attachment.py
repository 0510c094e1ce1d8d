"""Owns a dist_net_context_t, and what it has lent to the program.

Payloads and claims lie in memory that the program shares with its dataplane. Each holds a reference
to the attachment, so the memory stays mapped until the last view of it is gone.

A garbage collection ends objects in any order, and those that it has ended may still be read by the
others. So what it finds is given back after it.
"""
import ctypes
import gc
import sys
import typing

from ringroad.errors import last_error
from ringroad.library import Claimed, Options, Received, load, view_of


class Owned:
    """Something of the library that is given back when nothing refers to it any more."""
    __slots__ = ()

    def give_back(self) -> None:
        raise NotImplementedError

    def __del__(self, is_ending: typing.Callable[[], bool] = sys.is_finalizing) -> None:
        # The end of the process gives everything back. Until then, other threads may use it.
        if is_ending():
            return
        if _collection.is_running:
            _collection.found.append(self)
        else:
            self.give_back()


class Collection:
    """The garbage collection that runs, or the last one."""

    def __init__(self) -> None:
        self.is_running = False
        self.found: list[Owned] = []
        gc.callbacks.append(self.follow)

    def follow(self, phase: str, _: object) -> None:
        self.is_running = phase == "start"
        if self.is_running or not self.found:
            return
        # Messages first, since they refer to their attachment.
        found = sorted(self.found, key=lambda one: isinstance(one, Attachment), reverse=True)
        self.found.clear()
        while found:
            one = found.pop()
            if sys.getrefcount(one) > 2:  # `one` and the argument; else a finalizer has saved it
                self.found.append(one)
            else:
                one.give_back()


_collection = Collection()


class Attachment(Owned):
    """An open dist_net_context_t."""

    def __init__(self, options: Options) -> None:
        self.pointer = ctypes.c_void_p()
        self.library = load()
        if self.library.dist_net_open(ctypes.byref(options), ctypes.byref(self.pointer)):
            raise last_error(self.library)

    def give_back(self) -> None:
        pointer, self.pointer = self.pointer, ctypes.c_void_p()
        if pointer:
            self.library.dist_net_close(pointer)


class Lent(Owned):
    """A received message, released with the last view of its payload."""
    __slots__ = ("attachment", "received")

    def __init__(self, attachment: Attachment, received: Received) -> None:
        self.attachment, self.received = attachment, received

    def give_back(self) -> None:
        # The attachment goes first where ctrl-C has kept Collection from seeing a start.
        if pointer := self.attachment.pointer:
            self.attachment.library.dist_net_release(pointer, self.received, 1)


class Claim:
    """Memory for a message that is written in place. `data` is writable.

    As a context it is given back at the end of the block, unless Node.commit() has sent it. Do not
    write to it after that.
    """

    def __init__(self, attachment: Attachment, size: int) -> None:
        self.attachment, self.claimed = attachment, Claimed()
        if attachment.library.dist_net_claim(attachment.pointer, size, self.claimed):
            raise last_error(attachment.library)
        self.data = view_of(self.claimed.data, size, attachment)

    def __enter__(self) -> "Claim":
        return self

    def __exit__(self, *_: object) -> None:
        self.abandon()

    def abandon(self) -> None:
        self.data.release()
        if self.claimed.data:
            self.attachment.library.dist_net_abandon(self.attachment.pointer, self.claimed)
            self.claimed = Claimed()

"""Makes asyncio methods of blocking ones, where the library has no non-blocking function."""
from __future__ import annotations

import functools
import inspect
import typing

from ringroad.arguments import deadline_in, seconds_until
from ringroad.waiters import Coroutine, Waiter

T = typing.TypeVar("T")
B = typing.TypeVar("B")  # what blocks
B_co = typing.TypeVar("B_co", covariant=True)
if typing.TYPE_CHECKING:  # Python 3.9 has no ParamSpec
    P = typing.ParamSpec("P")


class Twin(typing.Generic[B_co]):
    """`blocking` is the same object for threads."""

    def __init__(self, blocking: B_co, waiter: Waiter) -> None:
        self.blocking, self._waiter = blocking, waiter


def pooled(method: typing.Callable[typing.Concatenate[B, P], T]
           ) -> typing.Callable[typing.Concatenate[Twin[B], P], Coroutine[T]]:
    """For a short request with a `timeout`. That includes the wait for a thread of the pool."""
    signature = inspect.signature(method)

    @functools.wraps(method)
    async def call(self: Twin[B], /, *arguments: P.args, **named: P.kwargs) -> T:
        bound = signature.bind(self.blocking, *arguments, **named)
        bound.apply_defaults()
        deadline = deadline_in(bound.arguments["timeout"])

        def block() -> T:
            if (left := seconds_until(deadline)) is not None:
                bound.arguments["timeout"] = left
            return method(*bound.args, **bound.kwargs)

        return await self._waiter.call(block, deadline)
    return call


def in_own_thread(method: typing.Callable[typing.Concatenate[B, P], T]
                  ) -> typing.Callable[typing.Concatenate[Twin[B], P], Coroutine[T]]:
    """For a call that may wait long."""
    @functools.wraps(method)
    async def call(self: Twin[B], /, *arguments: P.args, **named: P.kwargs) -> T:
        return await self._waiter.call_long(lambda: method(self.blocking, *arguments, **named))
    return call

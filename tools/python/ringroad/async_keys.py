"""An agent's registry for asyncio: AsyncAgent.keys. The methods are those of registry.py.

The calls of a registry take turns, so one thread makes them all.
"""
from __future__ import annotations

import contextlib
import math
import typing

from ringroad.arguments import deadline_in
from ringroad.errors import REGISTRY_TIMED_OUT, RegistryTimedOut
from ringroad.keys import Keys, Watch
from ringroad.registry import LINEARIZABLE, Event, Item, Items, Lease, Text
from ringroad.twins import Twin, pooled
from ringroad.waiters import TaskWaiter, Waiter


class _KeysWaiter(TaskWaiter):
    def _too_late(self) -> Exception:
        text = str(super()._too_late())
        return RegistryTimedOut(text, REGISTRY_TIMED_OUT, reason=text)


class AsyncItems(Twin[Items]):
    """Keys in order, for `async for`."""

    def __init__(self, blocking: Items, waiter: Waiter, timeout: float) -> None:
        super().__init__(blocking, waiter)
        self._timeout = timeout

    def __aiter__(self) -> AsyncItems:
        return self

    async def __anext__(self) -> Item:
        items = self.blocking
        if items._revision is None:
            await self._waiter.call(items._fill, deadline_in(self._timeout))
        if not items._left:
            raise StopAsyncIteration
        return next(items)

    @property
    def revision(self) -> int:
        """As Items.revision. It is known once the iteration has begun."""
        if self.blocking._revision is None:
            raise ValueError("the revision is not known yet; fix: iterate over the keys first")
        return self.blocking.revision


class AsyncKeys(Twin[Keys]):
    def __init__(self, blocking: Keys) -> None:
        super().__init__(blocking, _KeysWaiter(1))

    get = pooled(Keys.get)
    delete = pooled(Keys.delete)
    swap = pooled(Keys.swap)
    _begin_put = pooled(Keys.put_nowait)

    async def put(self, key: Text, value: Text, *, lease: Lease | None = None,
                  timeout: float = 5) -> int:
        """The puts of many tasks share a round of consensus."""
        write = await self._begin_put(key, value, lease=lease, timeout=timeout)
        return await self._waiter.call(write.result, math.inf)

    def items(self, prefix: Text = b"", *, consistency: int = LINEARIZABLE,
              timeout: float = 5) -> AsyncItems:
        return AsyncItems(self.blocking.items(prefix, consistency=consistency, timeout=timeout),
                          self._waiter, timeout)

    async def watch(self, key: Text, *, prefix: bool = False, revision: int = 0,
                    timeout: float | None = None) -> typing.AsyncIterator[Event]:
        with contextlib.closing(Watch(self.blocking, key, prefix, revision)) as watch:
            while event := await watch.next(self._waiter, timeout):
                yield event

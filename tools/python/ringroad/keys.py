"""An agent's registry: Agent.keys. It attaches on first use, and is closed with the agent.

A watch occupies an attachment and a thread. So the watches of one agent share a feed, which watches
a range that covers them all, and they delay no other call.
"""
from __future__ import annotations

import collections
import contextlib
import threading
import time
import typing
import weakref

from ringroad import helpers
from ringroad.arguments import bytes_of, deadline_in
from ringroad.errors import AGENT_CLOSED, Closed, RingroadError, agent_error
from ringroad.library import RegistryWatch, load
from ringroad.registry import (PAUSE, Event, Registry, Text, after, end_of, history_lost,
                               is_passing, number_of)
from ringroad.waiters import THREAD, Waiter, run
from ringroad.wakeups import Flag

_UNREAD_MAX = 1024  # events of a watch; the feed then leaves it out until they are read
_CLOSE_PATIENCE = 0.5  # seconds, for a call of another thread
_PROTECTED = b"nats/"  # /rights may forbid a range that includes such keys


class Watch:
    """The changes of the keys from `start` to before `end`. An empty `end` is no limit."""

    def __init__(self, keys: Keys, key: Text, is_prefix: bool, revision: int) -> None:
        self.start = bytes_of(key)
        self.end = end_of(self.start) if is_prefix else after(self.start)
        self.revision = number_of(revision, "a revision")  # of the next event
        self.is_checked = False  # that `revision` does not lie ahead of the registry
        self.error: Exception | None = None  # ends the watch
        self.unread: collections.deque[Event] = collections.deque()
        self.changed = Flag()
        self._keys, self._feed = keys, keys._feed_for(self.start, self.end)
        self._seen: set[bytes] = set()  # the keys that it has got of `revision`

    def offer(self, event: Event) -> None:
        """The feed repeats events when it starts again for another watch."""
        key, revision = event.item.key, event.item.modified
        if revision < self.revision or key < self.start or self.end and key >= self.end:
            return
        self.skip_to(revision)
        if key not in self._seen:
            self._seen.add(key)
            self.unread.append(event)
            self.changed.set()

    def skip_to(self, revision: int) -> None:
        if revision > self.revision:
            self.revision, self._seen = revision, set()

    async def next(self, waiter: Waiter, timeout: float | None) -> Event | None:
        """None after the timeout, or when the agent is closed."""
        deadline = deadline_in(timeout)
        with contextlib.suppress(Closed):
            if not self.revision:
                self.revision = 1 + await waiter.call(self._keys._present_revision, deadline_in(5))
                self.is_checked = True
            while True:
                self.changed.clear()
                if self.unread:
                    return self.unread.popleft()
                if self.error:
                    raise self.error
                if time.monotonic() >= deadline:
                    break
                self._feed.add(self)
                await waiter.until_set(self.changed, deadline)
        return None

    def close(self) -> None:
        self._feed.remove(self)


class _Feed:
    """Has a thread and an attachment while it has watches."""

    def __init__(self, keys: Keys) -> None:
        self._keys, self._lock = keys, threading.RLock()
        self._watches: set[Watch] = set()
        self._is_running = False

    def add(self, watch: Watch) -> None:
        self._keys._check_usable()
        with self._lock:
            if not watch.error:
                self._watches.add(watch)
            if not self._is_running:
                helpers.start(self._run)
                self._is_running = True

    def remove(self, watch: Watch) -> None:
        with self._lock:
            self._watches.discard(watch)

    def _run(self) -> None:
        registry = self._keys._another()
        while True:
            with self._lock:
                watches = self._watches.copy()
                self._is_running = bool(watches)
            if not watches:
                return registry._close()
            self._follow(registry, watches)

    def _follow(self, registry: Keys, watches: set[Watch]) -> None:
        """Returns when a watch was added or removed."""
        start, ends = min(watch.start for watch in watches), [watch.end for watch in watches]
        end = max(ends) if all(ends) else b""
        state = RegistryWatch(next_revision=min(watch.revision for watch in watches))
        try:
            while self._watches == watches:
                self._keys._check_open()
                events = self._ask(registry, watches, start, end, state)
                if events is None:
                    time.sleep(PAUSE)
                    continue
                for watch in watches:
                    for event in events:
                        watch.offer(event)
                    watch.skip_to(state.next_revision)
                    if len(watch.unread) > _UNREAD_MAX:
                        self.remove(watch)
        except Exception as error:
            # HistoryLost concerns only the oldest watches. Other errors recur for the rest.
            oldest = min(watch.revision for watch in watches)
            for watch in watches:
                if watch.revision == oldest:
                    self._end(watch, error)

    def _ask(self, registry: Keys, watches: set[Watch], start: bytes, end: bytes,
             state: RegistryWatch) -> list[Event] | None:
        """None: there is no answer now. A watch outlasts any restart of its node."""
        try:
            self._check_revisions(registry, watches)
            return registry._changes(start, end, state)
        except RingroadError as error:
            if is_passing(error):
                return None
            raise

    def _check_revisions(self, registry: Keys, watches: set[Watch]) -> None:
        """The library checks only the oldest revision, at which the feed begins."""
        if unchecked := [watch for watch in watches if not watch.is_checked]:
            present = registry._present_revision()
            for watch in unchecked:
                watch.is_checked = True
                if watch.revision > present + 1:
                    self._end(watch, history_lost(watch.revision, present))

    def _end(self, watch: Watch, error: Exception) -> None:
        watch.error = error
        self.remove(watch)
        watch.changed.set()


class Keys(Registry):
    """A Registry that belongs to an agent. Its calls raise Closed when the agent has closed."""

    def __init__(self, node: int, *, config: str | None, socket: str | None) -> None:
        super().__init__(node, config=config, socket=socket)
        self._another = lambda: Keys(node, config=config, socket=socket)
        self._feeds: typing.MutableMapping[object, _Feed] = weakref.WeakValueDictionary()

    def _first_handle(self) -> None:
        return None

    def close(self) -> None:
        """Does nothing: the agent closes its keys."""

    def _close(self) -> None:
        self._is_closed = True
        if self.lock.acquire(timeout=_CLOSE_PATIENCE):  # else the last reference detaches
            self._handle = None
            self.lock.release()

    def _check_open(self) -> None:
        if self._is_closed:
            raise agent_error(load(), AGENT_CLOSED, "this agent is closed")

    def watch(self, key: Text, *, prefix: bool = False, revision: int = 0,
              timeout: float | None = None) -> typing.Iterator[Event]:
        """As Registry.watch(), but it delays no other call. It ends when the agent closes."""
        with contextlib.closing(Watch(self, key, prefix, revision)) as watch:
            while event := run(watch.next(THREAD, timeout)):
                yield event

    def _present_revision(self) -> int:
        self.get("ringroad/revision")  # any answer has the revision
        return self.revision

    def _feed_for(self, start: bytes, end: bytes) -> _Feed:
        """No feed covers protected keys that its watches have not asked for."""
        if start >= end_of(_PROTECTED):
            group: object = "above"
        else:
            group = "below" if end and end <= _PROTECTED else (start, end)
        return self._feeds.setdefault(group, _Feed(self))

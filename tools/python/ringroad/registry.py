"""Keys and values that the cluster agrees on, with leases, watches and an ordered log.

Each call but put_nowait() and propose_nowait() blocks until there is an answer, at most `timeout`
seconds. Tasks use AsyncAgent.keys. Threads may share a registry; their calls take turns. A child
after os.fork() opens a registry of its own.
"""
from __future__ import annotations

import collections
import contextlib
import ctypes
import functools
import os
import threading
import time
import typing

from ringroad.arguments import bytes_of, count_of, node_of
from ringroad.attachment import Attachment, Owned
from ringroad.errors import (FORK_ADVICE, REGISTRY_COMPACTED, REGISTRY_TIMED_OUT, HistoryLost,
                             RegistryError, RingroadError, is_node_away, last_error,
                             registry_error)
from ringroad.library import (NodeInfo, Options, RegistryCompare, RegistryEntry, RegistryEvent,
                              RegistryItem, RegistryResult, RegistryWatch, RegistryWrite, load,
                              options)
from ringroad.stopping import in_handler
from ringroad.waiting import SLICE, Renewed

LINEARIZABLE, LEASE, STALE = 0, 1, 2  # dist_registry_consistency_t
_NOT_FOUND, _COMPARE_FAILED, _LEASE_UNKNOWN = 1, 2, 4
_SESSION_UNKNOWN, _TOO_LARGE, _NO_ROOM = 5, 8, 9
# No leader, no quorum, log full, disconnected, busy, transferring, draining: a watch outlives them.
_PASSING = (-1, -2, -3, REGISTRY_TIMED_OUT, -7, -11, -12, -13)
_IF_REVISION, _IF_VALUE, _IF_ABSENT = 1, 2, 4
_PAGE = 64
_LISTING_PAGE, _LISTING_ATTEMPTS = 1024, 3
_WRITES_MAX = 1024
_KEY_BYTES_MAX = 1024
PAUSE = 0.05  # seconds, before a watch asks again that got no answer
_ATTACH_PATIENCE = 5  # seconds that a late attachment waits for a node that restarts
_TURN = 0.001  # seconds, after an empty answer: other threads get their turn
Text = typing.Union[str, bytes]
if typing.TYPE_CHECKING:  # Python 3.9 has no ParamSpec
    P = typing.ParamSpec("P")
T = typing.TypeVar("T")


class Item(typing.NamedTuple):
    key: bytes
    value: bytes
    created: int  # revisions of the registry
    modified: int
    version: int  # how often the key was put since it was created
    lease: int  # 0: none


class Event(typing.NamedTuple):
    type: str  # "PUT", "DELETED" or "EXPIRED": its lease ended
    item: Item  # `modified` is the event's revision; of a deletion: what it was, see Registry.watch


class Write:
    """A write that put_nowait() or propose_nowait() has started. A registry's writes have
    ascending `number`s, from 1 on."""

    def __init__(self, registry: Registry, number: int) -> None:
        self.number = number
        self._registry, self._collect = registry, registry._collect
        self._outcome: int | RegistryError | None = None

    def done(self) -> bool:
        """Whether it has ended. Does not wait for that."""
        if self._outcome is None:
            self._collect(0)
        return self._outcome is not None

    def result(self) -> int:
        """Waits for its end. Returns or raises what put() or append() would have."""
        while self._outcome is None:
            self._collect(SLICE)
        if isinstance(self._outcome, RegistryError):
            if self.number in self._registry._failed:
                self._registry._failure = None
            raise self._outcome
        return self._outcome


def _sized(text: Text | None) -> tuple[bytes | None, int]:
    """A pointer and a size."""
    data = None if text is None else bytes_of(text)
    return data, len(data or b"")


def _ms(seconds: float) -> int:
    return min(max(0, int(seconds * 1000)), 0xffffffff)


def number_of(number: int, what: str) -> int:
    """ctypes would cut a larger one without a word."""
    return count_of(number, what, (1 << 64) - 1, least=0)


def end_of(prefix: bytes) -> bytes:
    """The first key behind all with that prefix. Empty: the end of everything."""
    head = prefix.rstrip(b"\xff")
    return head[:-1] + bytes([head[-1] + 1]) if head else b""


def after(key: bytes) -> bytes:
    """The next key that there may be. No longer one begins with a key of full length."""
    return key + b"\0" if len(key) < _KEY_BYTES_MAX else end_of(key)


def _copy(address: int | None, size: int) -> bytes:
    return ctypes.string_at(address, size) if address and size else b""


def _item(item: RegistryItem) -> Item:
    return Item(_copy(item.key, item.key_size), _copy(item.value, item.value_size), item.created,
                item.modified, item.version, item.lease)


def is_passing(error: RingroadError) -> bool:
    """Whether a watch asks again after that error."""
    return error.code in _PASSING if isinstance(error, RegistryError) else is_node_away(error)


def history_lost(wanted: int, known: int) -> HistoryLost:
    """`known` is either the end of what is gone, or the registry's own revision."""
    text = (f"the events from revision {wanted} to {known} are no longer kept" if wanted <= known
            else f"revision {wanted} lies ahead: the registry is at {known}, as after a restore")
    return HistoryLost(f"{text}; read the keys again, and watch from revision {known + 1}",
                       REGISTRY_COMPACTED, reason=text)


class Lease:
    """Keys that were put with a lease go when it ends. As a context it ends with the block."""

    def __init__(self, registry: Registry, number: int) -> None:
        self.registry, self.number = registry, number

    def keep_alive(self, timeout: float = 5) -> None:
        """Starts its time anew."""
        self.registry.keep_alive(self, timeout)

    def revoke(self, timeout: float = 5) -> None:
        """Ends the lease, and deletes its keys. It may have expired."""
        self.registry.revoke(self, timeout)

    def __enter__(self) -> Lease:
        return self

    def __exit__(self, *_: object) -> None:
        if self.registry.is_own:  # and not that of the process that forked this one
            self.revoke()


class Items(typing.Iterator[Item]):
    """Keys in order, as they were at one revision. All are read when the first one is needed."""

    def __init__(self, read: typing.Callable[[], tuple[list[Item], int]]) -> None:
        self._read = read
        self._left: collections.deque[Item] = collections.deque()
        self._revision: int | None = None

    def __next__(self) -> Item:
        self._fill()
        if not self._left:
            raise StopIteration
        return self._left.popleft()

    def _fill(self) -> None:
        if self._revision is None:
            found, self._revision = self._read()
            self._left.extend(found)

    @property
    def revision(self) -> int:
        """The registry's at which the keys were read. A watch from the next one on misses nothing.
        """
        self._fill()
        return self._revision or 0


def _in_turn(method: typing.Callable[P, T]) -> typing.Callable[P, T]:
    """What a call returns lives until the next one: no other thread calls before it is copied."""
    @functools.wraps(method)
    def call(*arguments: P.args, **options: P.kwargs) -> T:
        with typing.cast(Registry, arguments[0]).lock:
            return method(*arguments, **options)
    return call


class _Handle(Owned):
    """An open dist_registry_t."""

    def __init__(self, given: Options) -> None:
        self.pointer = ctypes.c_void_p()
        self.library = load()
        if self.library.dist_registry_open(given, self.pointer):
            raise last_error(self.library)

    def give_back(self) -> None:
        if self.pointer:
            self.library.dist_registry_close(self.pointer)


class Registry(Renewed):
    """An attachment of its own to a node on this machine. The arguments are those of Node."""
    lock: threading.Lock

    def __init__(self, node: int = 0, *, config: str | None = None,
                 socket: str | None = None) -> None:
        super().__init__()
        self._library, self._process = load(), os.getpid()
        self._options = options(node_of(node, config, socket), config, socket)
        self._is_closed = False
        self._writes: dict[int, Write] = {}  # in flight, by token
        self._last_token = 0
        # The writes that failed with a timeout, and its error until the program has seen it.
        self._failed = range(0)
        self._failure: RegistryError | None = None
        self._reports, self._report_count = (RegistryWrite * _WRITES_MAX)(), ctypes.c_uint32()
        self._handle = self._first_handle()

    def _first_handle(self) -> _Handle | None:
        return _Handle(self._options)

    def renew(self) -> None:
        self.lock = threading.Lock()

    @property
    def is_own(self) -> bool:
        """Whether this process has opened it, and not the one that forked it."""
        return self._process == os.getpid()

    def __enter__(self) -> Registry:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @_in_turn
    def close(self) -> None:
        """Handlers of an agent can go on using it, since their agent may be closed later."""
        self._handle, self._is_closed = None, True

    def _check_open(self) -> None:
        if self._is_closed and not in_handler.get():
            raise ValueError("this registry is closed")

    def _check_usable(self) -> None:
        self._check_open()
        if not self.is_own:
            raise RegistryError(f"this registry {FORK_ADVICE}")

    @property
    def _pointer(self) -> ctypes.c_void_p:
        self._check_usable()
        if self._handle is None:
            self._handle = self._attach_late()
        return self._handle.pointer

    def _attach_late(self) -> _Handle:
        while self._writes:
            self._writes.popitem()[1]._outcome = RegistryError(
                "the registry was closed before this write had ended; it may have been done")
        deadline = time.monotonic() + _ATTACH_PATIENCE
        while True:
            try:
                return _Handle(self._options)
            except RingroadError as error:
                if not is_node_away(error) or time.monotonic() >= deadline:
                    raise
                time.sleep(PAUSE)

    def _error(self, code: int, explained_by: ctypes.c_void_p) -> RegistryError:
        if code != _TOO_LARGE:
            return registry_error(self._library, code, explained_by)
        text = self._too_large_text()
        return RegistryError(text, code, reason=text)

    def _too_large_text(self) -> str:
        info = NodeInfo()
        with contextlib.suppress(RingroadError):
            attachment = Attachment(self._options)
            self._library.dist_net_get_node_info(attachment.pointer, info)
        size = f" of {info.message_bytes_max:,} bytes" if info.message_bytes_max else ""
        return (f"too large: a key is at most {_KEY_BYTES_MAX:,} bytes, and a value 1 MiB. With a "
                f"header, both must fit in one message{size} (/limits/message_bytes_max); fix: "
                "raise that limit, or put large data into a durable topic or a job")

    def _call(self, name: str, *arguments: object, accepted: tuple[int, ...] = ()) -> int:
        """Calls a function of the library. Raises its error unless it is an accepted one."""
        code: int = getattr(self._library, name)(self._pointer, *arguments)
        if code and code not in accepted:
            raise self._error(code, self._pointer)
        return code

    @property
    def revision(self) -> int:
        """The registry's as of the latest answer, also when there was no such key.

        The answer may be another thread's. That of items() has a revision of its own.
        """
        with self.lock:
            return int(self._library.dist_registry_revision(self._pointer))

    # ---- keys ----

    @_in_turn
    def put(self, key: Text, value: Text, *, lease: Lease | None = None, timeout: float = 5) -> int:
        """Returns the registry's revision after the write."""
        result = RegistryResult()
        self._write("dist_registry_put", *_sized(key), *_sized(value), lease.number if lease else 0,
                    _ms(timeout), result)
        return result.revision

    @_in_turn
    def get(self, key: Text, *, consistency: int = LINEARIZABLE, timeout: float = 5) -> Item | None:
        """None when there is no such key."""
        item = RegistryItem()
        code = self._call("dist_registry_get", *_sized(key), consistency, _ms(timeout), item,
                          accepted=(_NOT_FOUND,))
        return None if code else _item(item)

    @_in_turn
    def delete(self, key: Text, *, timeout: float = 5) -> bool:
        """Returns whether there was such a key."""
        return not self._write("dist_registry_delete", *_sized(key), _ms(timeout), None,
                               accepted=(_NOT_FOUND,))

    @_in_turn
    def swap(self, key: Text, value: Text | None, *, expected: Text | None = None,
             revision: int | None = None, lease: Lease | None = None, timeout: float = 5) -> bool:
        """Puts the value, or deletes the key when it is None, if the key is as expected.

        That is: it has the value `expected`, or was last changed at `revision`; with neither, there
        is no such key. Returns whether it was so.
        """
        condition = (_IF_REVISION if revision is not None else
                     _IF_VALUE if expected is not None else _IF_ABSENT)
        return not self._write(
            "dist_registry_compare_and_swap", *_sized(key),
            RegistryCompare(condition, number_of(revision or 0, "a revision"), *_sized(expected)),
            *_sized(value), lease.number if lease else 0, _ms(timeout), None,
            accepted=(_COMPARE_FAILED, _NOT_FOUND))

    def items(self, prefix: Text = b"", *, consistency: int = LINEARIZABLE,
              timeout: float = 5) -> Items:
        """All keys with that prefix, in order and at one revision. `timeout` is for each page."""
        start = bytes_of(prefix)
        return Items(lambda: self._list(start, consistency, timeout))

    @_in_turn
    def _list(self, prefix: bytes, consistency: int, timeout: float) -> tuple[list[Item], int]:
        """The keys, and their revision. It begins again if the node restarts meanwhile."""
        page, more = (RegistryItem * _LISTING_PAGE)(), ctypes.c_bool(True)
        found: list[Item] = []
        attempts = 1
        while more:
            count = ctypes.c_uint32(_LISTING_PAGE)
            start = after(found[-1].key) if found else prefix
            if self._call("dist_registry_range", *_sized(start), *_sized(end_of(prefix)),
                          consistency, _ms(timeout), page, count, more,
                          accepted=(REGISTRY_COMPACTED,) if attempts < _LISTING_ATTEMPTS else ()):
                found, attempts = [], attempts + 1
            found += map(_item, page[:count.value])
        return found, self._library.dist_registry_revision(self._pointer)

    @_in_turn
    def lease(self, seconds: float, *, hold: bool = False, timeout: float = 5) -> Lease:
        """A lease that lives that long after each keep_alive().

        With `hold` the library renews it, until it is revoked or this registry is closed. It ends
        when this program does, or is halted for three quarters of that time. It outlives a shorter
        restart of the node.
        """
        number, name = ctypes.c_uint64(), f"dist_registry_lease_{'hold' if hold else 'grant'}"
        self._call(name, _ms(seconds), _ms(timeout), number)
        return Lease(self, number.value)

    @_in_turn
    def keep_alive(self, lease: Lease, timeout: float) -> None:
        self._call("dist_registry_lease_keep_alive", lease.number, _ms(timeout))

    @_in_turn
    def revoke(self, lease: Lease, timeout: float) -> None:
        self._call("dist_registry_lease_revoke", lease.number, _ms(timeout), None,
                   accepted=(_LEASE_UNKNOWN,))

    def watch(self, key: Text, *, prefix: bool = False, revision: int = 0,
              timeout: float | None = None) -> typing.Iterator[Event]:
        """Changes of a key, or of all with that prefix, as they happen.

        They begin with `revision`, or with the first call of next() when it is 0. So this misses
        nothing:

            found = registry.items("jobs/")
            jobs = {item.key: item.value for item in found}
            for event in registry.watch("jobs/", prefix=True, revision=found.revision + 1):

        Each change comes once and in order, also when the node restarts, is drained or loses its
        leader. HistoryLost ends the iteration: read the keys again. It also ends when no change
        came for `timeout` seconds.

        A deletion has what the key was, unless `version` is 0: the node keeps the latest 8 MB of
        such values. Other calls wait up to 0.2 s for a watch: one that has much to do has a
        registry of its own.
        """
        start = bytes_of(key)
        end = end_of(start) if prefix else None
        state = RegistryWatch(next_revision=number_of(revision, "a revision"))
        heard = time.monotonic()
        while timeout is None or time.monotonic() - heard < timeout:
            found = self._changes(start, end, state)
            if found:
                yield from found
                heard = time.monotonic()
            else:
                time.sleep(PAUSE if found is None else _TURN)

    @_in_turn
    def _changes(self, start: bytes, end: bytes | None, state: RegistryWatch) -> list[Event] | None:
        """None: the node has no answer now."""
        events = (RegistryEvent * _PAGE)()
        code = self._call("dist_registry_watch", *_sized(start), *_sized(end), _ms(SLICE), events,
                          _PAGE, state, accepted=(*_PASSING, REGISTRY_COMPACTED))
        if code == REGISTRY_COMPACTED:
            raise history_lost(state.next_revision, state.compacted)
        if code:
            return None
        return [Event(self._library.dist_registry_event_name(event.type).decode().removeprefix(
            "DIST_REGISTRY_"), _item(event.item)) for event in events[:state.count]]

    # ---- pipelined writes ----

    def put_nowait(self, key: Text, value: Text, *, lease: Lease | None = None,
                   timeout: float = 5) -> Write:
        """Starts a put. Blocks only while 1,024 writes are in flight.

        Writes take effect in the order in which they were started. When one times out, the later
        ones in flight fail too. Unless a result() has raised that error, the next write raises it
        and does not start. Writes gather in batches, which leave during later calls on this
        registry, so take the last result before you wait for anything else."""
        return self._start("dist_registry_put_async", *_sized(key), *_sized(value),
                           lease.number if lease else 0, _ms(timeout))

    def propose_nowait(self, data: bytes, *, timeout: float = 5) -> Write:
        """Starts an append(), as put_nowait() starts a put()."""
        return self._start("dist_registry_propose_async", *_sized(data), _ms(timeout))

    @_in_turn
    def last_stored(self, *, timeout: float = 5) -> int:
        """Waits until no started write can take effect any more. Returns the number of the last
        one that was stored, or 0. After a timeout, continue with the next one."""
        token = ctypes.c_uint64()
        self._call("dist_registry_last_stored", _ms(timeout), token, accepted=(_NOT_FOUND,))
        self._take_reports(0)
        self._failure = None
        return token.value

    def _start(self, name: str, *arguments: object) -> Write:
        while True:
            with self.lock:
                self._raise_failure()
                if len(self._writes) < _WRITES_MAX:
                    self._last_token += 1
                    write = Write(self, self._last_token)
                    self._call(name, *arguments, write.number)
                    self._writes[write.number] = write
                    return write
            self._collect(SLICE)

    def _raise_failure(self) -> None:
        """So that nothing is stored behind a hole of which the program does not know."""
        if failure := self._failure:
            self._failure = None
            raise failure

    def _write(self, name: str, *arguments: object, accepted: tuple[int, ...] = ()) -> int:
        """As _call(), for a blocking write."""
        if self._writes:
            self._take_reports(0)
        self._raise_failure()
        return self._call(name, *arguments, accepted=accepted)

    @_in_turn
    def _collect(self, wait: float) -> None:
        self._take_reports(wait)

    def _take_reports(self, wait: float) -> None:
        if not self._report_count:  # else an exception such as KeyboardInterrupt has left some
            self._report_count.value = _WRITES_MAX
            self._call("dist_registry_poll_writes", _ms(wait), self._reports, self._report_count)
        for report in self._reports[:self._report_count.value]:
            if write := self._writes.get(report.token):
                explains = self._pointer if report.error == _NO_ROOM else ctypes.c_void_p()
                write._outcome = (self._error(report.error, explains) if report.error
                                  else report.position or report.revision)
                is_lost = report.error < 0 or report.error == _SESSION_UNKNOWN
                if is_lost and write.number not in self._failed:
                    self._failed = range(write.number, self._last_token + 1)
                    self._failure = self._error(report.error, explains)
                del self._writes[report.token]
        self._report_count.value = 0

    # ---- the ordered log ----

    @_in_turn
    def append(self, data: bytes, *, timeout: float = 5) -> int:
        """Appends to the cluster's ordered log. Returns the position, from 1 on.

        By default, the log keeps the latest 2 GiB of all programs together."""
        position = ctypes.c_uint64()
        self._write("dist_registry_append", *_sized(data), _ms(timeout), position)
        return position.value

    @_in_turn
    def read_log(self, position: int, *, timeout: float = 5) -> list[tuple[int, bytes]]:
        """Entries from that position on, waited for. Empty when there were none in time."""
        entries, count = (RegistryEntry * _PAGE)(), ctypes.c_uint32(_PAGE)
        self._call("dist_registry_read_log", number_of(position, "a position"), _ms(timeout),
                   entries, count, None)
        return [(entry.position, _copy(entry.data, entry.size)) for entry in entries[:count.value]]

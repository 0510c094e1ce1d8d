"""Threads that wait in the library for a caller who must stay awake.

Python handles ctrl-C in its main thread, and only between two calls of the library. A write cannot
be cut into short calls, since each might be done. So a helper makes the call, and the main thread
waits for the helper. Tasks of asyncio do the same where the library has no non-blocking function.

The pools of the standard library do not fit. They have few threads, and hold up the program's end.
"""
import collections
import concurrent.futures
import contextvars
import queue
import threading
import typing

from ringroad.waiting import Renewed

T = typing.TypeVar("T")
Future = concurrent.futures.Future
_IDLE = 10  # seconds, after which a helper ends


class Helpers(Renewed):
    """As many threads as there are calls at once."""
    _calls: queue.SimpleQueue[tuple[Future[typing.Any], typing.Callable[[], object]]]
    _idle: list[None]  # one for each helper that no call counts on; append() and pop() are atomic

    def renew(self) -> None:
        self._calls, self._idle = queue.SimpleQueue(), []

    def start(self, call: typing.Callable[[], T]) -> Future[T]:
        future: Future[T] = Future()
        future.set_running_or_notify_cancel()  # from now on it cannot be cancelled
        context = contextvars.copy_context()
        if not self._take_idle():
            threading.Thread(target=self._help, name="ringroad helper", daemon=True).start()
        self._calls.put((future, lambda: context.run(call)))
        return future

    def _take_idle(self) -> bool:
        try:
            self._idle.pop()
        except IndexError:
            return False
        return True

    def _help(self) -> None:
        while True:
            try:
                self._make(*self._calls.get(timeout=_IDLE))
            except queue.Empty:
                if self._take_idle():
                    return

    def _make(self, future: Future[T], call: typing.Callable[[], T]) -> None:
        try:
            result = call()
        except BaseException as error:
            self._idle.append(None)
            future.set_exception(error)
        else:
            self._idle.append(None)
            future.set_result(result)


start = Helpers().start


class Pool(Renewed):
    """Makes calls in order, in at most `size` helpers. A call that is queued can be cancelled."""
    _queued: collections.deque[tuple[Future[typing.Any], typing.Callable[[], object]]]

    def __init__(self, size: int) -> None:
        super().__init__()
        self._size = size

    def renew(self) -> None:
        self._lock, self._queued, self._busy = threading.Lock(), collections.deque(), 0

    def start(self, call: typing.Callable[[], T]) -> Future[T]:
        future: Future[T] = Future()
        with self._lock:
            if self._busy == self._size:
                self._queued.append((future, call))
                return future
            self._busy += 1
        future.set_running_or_notify_cancel()
        start(lambda: self._work(future, call))
        return future

    def _work(self, future: Future[typing.Any], call: typing.Callable[[], object]) -> None:
        while True:
            try:
                future.set_result(call())
            except BaseException as error:
                future.set_exception(error)
            with self._lock:
                while self._queued and not self._queued[0][0].set_running_or_notify_cancel():
                    self._queued.popleft()
                if not self._queued:
                    self._busy -= 1
                    return
                future, call = self._queued.popleft()


def abandon(future: Future[T], undo: typing.Callable[[T], object]) -> None:
    """Nobody waits for the result any more. `undo` gets it, if there is one."""
    if not future.cancel():
        future.add_done_callback(lambda _: future.exception() or undo(future.result()))


def is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def interruptibly(call: typing.Callable[[], T],
                  undo: typing.Callable[[T], object] = lambda _: None) -> T:
    """Makes a call that may wait. After ctrl-C the call goes on, and `undo` gets its result."""
    if not is_main_thread():
        return call()
    future = start(call)
    try:
        return future.result()
    except BaseException:
        abandon(future, undo)
        raise

"""Threads that wait in the library for a caller who must stay awake.

Python handles ctrl-C in its main thread, and only between two calls of the library. A write cannot
be cut into short calls, since each might be done. So a helper makes the call, and the main thread
waits for the helper. Tasks of asyncio do the same.

The pools of the standard library do not fit. They have few threads, and hold up the program's end.
"""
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


def abandon(future: Future[T], undo: typing.Callable[[T], object]) -> None:
    """Nobody waits for the result any more. `undo` gets it, if there is one."""
    future.add_done_callback(lambda _: future.exception() or undo(future.result()))


def interruptibly(call: typing.Callable[[], T],
                  undo: typing.Callable[[T], object] = lambda _: None) -> T:
    """Makes a call that may wait. After ctrl-C the call goes on, and `undo` gets its result."""
    if threading.current_thread() is not threading.main_thread():
        return call()
    future = start(call)
    try:
        return future.result()
    except BaseException:
        abandon(future, undo)
        raise

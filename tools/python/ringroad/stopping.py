"""An orderly stop at SIGTERM, for programs that do not handle that signal themselves."""
import contextlib
import contextvars
import os
import signal
import threading
import time
import typing
import weakref

GRACE = 30  # seconds; as long as Kubernetes waits for a pod to stop


class _Closable(typing.Protocol):
    def close(self) -> None: ...


agents: "weakref.WeakSet[_Closable]" = weakref.WeakSet()  # of this process
is_stopping = threading.Event()
# A handler that closes its service or agent must not wait for itself. Its tasks inherit this.
in_handler = contextvars.ContextVar("in_handler", default=False)


def _close_and_terminate() -> None:
    deadline = time.monotonic() + GRACE
    threads = [threading.Thread(target=agent.close, daemon=True) for agent in list(agents)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(deadline - time.monotonic())
    os.kill(os.getpid(), signal.SIGTERM)
    os._exit(128 + signal.SIGTERM)  # process 1 of a container ignores that signal


def _on_signal(*_: object) -> None:
    _restore()
    is_stopping.set()
    threading.Thread(target=_close_and_terminate, name="ringroad stop").start()


def _restore() -> None:
    if signal.getsignal(signal.SIGTERM) is _on_signal:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


os.register_at_fork(after_in_child=_restore)


@contextlib.contextmanager
def closing_at_sigterm() -> typing.Iterator[None]:
    """The process still ends by the signal, and by a second one at once.

    Other threads close the agents, so an event loop goes on meanwhile.
    """
    if (threading.current_thread() is not threading.main_thread()
            or signal.getsignal(signal.SIGTERM) != signal.SIG_DFL):
        yield
        return
    signal.signal(signal.SIGTERM, _on_signal)
    try:
        yield
    finally:
        _restore()

"""An orderly stop at SIGTERM, for programs that do not handle that signal themselves."""
import contextlib
import os
import signal
import threading
import typing

GRACE = 30  # seconds; as long as Kubernetes waits for a pod to stop
Close = typing.Callable[[], None]


def _close_and_terminate(close: Close) -> None:
    closing = threading.Thread(target=close, daemon=True)
    closing.start()
    closing.join(GRACE)
    os.kill(os.getpid(), signal.SIGTERM)


@contextlib.contextmanager
def closing_at_sigterm(close: Close) -> typing.Iterator[None]:
    """The process still ends by the signal, and by a second one at once.

    Another thread calls `close`, so an event loop goes on meanwhile.
    """
    if (threading.current_thread() is not threading.main_thread()
            or signal.getsignal(signal.SIGTERM) != signal.SIG_DFL):
        yield
        return
    stopper = threading.Thread(target=_close_and_terminate, args=(close,), name="ringroad stop")

    def on_signal(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        stopper.start()

    signal.signal(signal.SIGTERM, on_signal)
    try:
        yield
    finally:
        if signal.getsignal(signal.SIGTERM) is on_signal:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

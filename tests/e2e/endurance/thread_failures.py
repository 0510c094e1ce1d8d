"""For programs whose threads check something."""
import os
import threading
import traceback


def end_at_failures() -> None:
    """An exception in any thread ends the program with 1."""
    def fail(told: threading.ExceptHookArgs) -> None:
        traceback.print_exception(told.exc_value)
        os._exit(1)

    threading.excepthook = fail

"""The threads that answer the calls and jobs of one service."""
from __future__ import annotations

import contextlib
import contextvars
import dataclasses
import inspect
import logging
import math
import threading
import time
import typing

from ringroad.arguments import Data, count_of, maybe_name_of, sized, text_of, timeout_ms
from ringroad.errors import Closed, Disconnected, Failed, NotFound, Pass, Reject, Retry
from ringroad.handles import Handle, check, message_at
from ringroad.library import AgentFollow, load_agents
from ringroad.sources import receive

_JOB = 2  # of dist_agent_kind_t
_WINDOW_MAX = 1024
_WHY_CHARACTERS_MAX = 500
_log = logging.getLogger("ringroad")
# A handler that closes its service or agent must not wait for itself. Its tasks inherit this.
in_handler = contextvars.ContextVar("in_handler", default=False)


@dataclasses.dataclass(frozen=True)
class Request:
    """A call, a job, or an event of a consumer group. An event's `id` is its position."""
    data: bytes
    name: str  # of the service
    sender: str
    is_job: bool
    id: int  # of a job, as submit() told it
    attempt: int  # of a job, from 1 on. Above 1 it was perhaps done before
    _message: Handle = dataclasses.field(repr=False)
    last_error: str = ""  # why the job's previous attempt failed

    @property
    def revoked(self) -> bool:
        """The job was cancelled, or is another worker's now; or the caller waits no longer.

        The handler should then stop. What it returns for a job is ignored.
        """
        with contextlib.suppress(Closed), self._message as pointer:
            return bool(load_agents().dist_agent_revoked(pointer))
        return True

    def reply_part(self, data: Data) -> None:
        """Sends a part of the reply to a call. The handler's result is the last part."""
        with self._message as pointer:
            check(load_agents().dist_agent_reply_part(pointer, *sized(data)))

    def extend(self) -> None:
        """Says that a job is still in work: its queue's patience begins anew."""
        with self._message as pointer:
            check(load_agents().dist_agent_extend(pointer))


Handler = typing.Callable[[Request], typing.Optional[Data]]
H = typing.TypeVar("H", bound=Handler)


class Service:
    """A decorator: it serves from the moment when it gets its handler, until it is closed."""

    def __init__(self, agent: Handle, name: str | None, workers: int, window: int | None,
                 timeout: float | None, group: AgentFollow | None = None) -> None:
        self._group = group
        self._agent, self._name, self._timeout = agent, maybe_name_of(name), timeout
        self._workers = count_of(workers, "workers", _WINDOW_MAX)
        self._window = count_of(workers if window is None else window, "window", _WINDOW_MAX)
        self._source: Handle | None = None
        self._threads: list[threading.Thread] = []

    def __call__(self, handler: H) -> H:
        if self._source:
            raise ValueError("this service has a handler")
        if inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler):
            raise TypeError("a handler returns its result: AsyncAgent serves with `async def`, "
                            "and Request.reply_part() sends parts")
        library = load_agents()
        join, how = (library.dist_agent_serve, []) if self._group is None else (
            library.dist_agent_consume, [self._group])
        self._source = self._agent.make(
            "service", library.dist_agent_source_close, join, self._name, *how,
            self._window, timeout_ms(self._timeout))
        for _ in range(self._workers):
            thread = threading.Thread(target=self._work, args=(self._source, handler), daemon=True,
                                      name=f"ringroad worker {text_of(self._name)}")
            thread.start()
            self._threads.append(thread)
        return handler

    @property
    def is_over(self) -> bool:
        return bool(self._source and self._source.is_closed) and not any(
            thread.is_alive() for thread in self._threads)

    def close(self) -> None:
        """Takes no more requests, and waits for the handlers that run."""
        self.stop()
        self.join()

    def stop(self) -> None:
        """Takes no more requests, and returns at once."""
        if self._source:
            with contextlib.suppress(Closed), self._source as pointer:
                load_agents().dist_agent_source_stop(pointer)
            self._source.close()

    def join(self, deadline: float = math.inf) -> None:
        """`deadline` is a value of time.monotonic()."""
        if not in_handler.get():
            for thread in self._threads:
                thread.join(min(deadline - time.monotonic(), threading.TIMEOUT_MAX))

    def _work(self, source: Handle, handler: Handler) -> None:
        in_handler.set(True)
        try:
            while message := receive(self._agent, source, math.inf):
                try:
                    _answer(message, handler)
                finally:
                    message.close()
        except (Closed, Disconnected):
            pass
        except NotFound as error:
            _log.warning("the consumer of %s stops: %s", text_of(self._name), error)
            self.stop()


def _answer(handle: Handle, handler: Handler) -> None:
    library = load_agents()
    with handle as pointer:
        message, data = message_at(pointer)
        request = Request(data, text_of(message.name), text_of(message.sender),
                          message.kind == _JOB, message.id, message.attempt, handle,
                          text_of(message.last_error))
        try:
            result = handler(request)
            check(library.dist_agent_finish(pointer, *sized(b"" if result is None else result)))
        except BaseException as error:  # also sys.exit(), which would end only this thread
            is_refusal = isinstance(error, Failed)
            if isinstance(error, Closed) and request.is_job:
                _log.warning("a job of %s has failed: %s", request.name, error)
            elif not is_refusal and not isinstance(error, Closed):
                _log.exception("the handler of %s has failed", request.name)
            why = str(error) if is_refusal else f"{type(error).__name__}: {error}"
            _give_up(pointer, error, why[:_WHY_CHARACTERS_MAX].replace("\0", " ").encode(
                errors="replace"))


def _give_up(message: object, error: BaseException, why: bytes) -> None:
    """If this fails, the release of the message gives it back."""
    library = load_agents()
    if isinstance(error, Retry):
        library.dist_agent_retry(message, math.ceil(error.after * 1000), why)
    elif isinstance(error, Reject):
        library.dist_agent_reject(message, why)
    elif isinstance(error, Pass):
        library.dist_agent_pass(message)
    else:
        library.dist_agent_fail(message, why)

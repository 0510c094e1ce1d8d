"""A request on its way through a handler, and the answer that the handler's outcome stands for."""
from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import logging
import math
import threading
import typing

from ringroad.arguments import Data, sized, text_of
from ringroad.errors import Closed, Failed, Pass, Postpone, Reject, Retry, TooLarge
from ringroad.handles import Handle, Received, check, message_at
from ringroad.library import VisitAgent, load

_JOB = 2  # of dist_agent_kind_t
_WHY_CHARACTERS_MAX = 500
_LIST_TIMEOUT_MS = 2000  # two reads on the longest path; it may block an event loop
_log = logging.getLogger("ringroad")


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
    missed: int = 0  # events of its topic that the group did not get, just before this one

    @property
    def revoked(self) -> bool:
        """The job was cancelled or has timed out, or the caller waits no longer.

        The handler should then stop; a task is cancelled. What it returns is ignored.
        """
        with contextlib.suppress(Closed), self._message as pointer:
            return bool(load().dist_agent_revoked(pointer))
        return True

    def reply_part(self, data: Data) -> None:
        """Sends a part of the reply to a call. The handler's result is the last part."""
        with self._message as pointer:
            check(load().dist_agent_reply_part(pointer, *sized(data)))

    def extend(self) -> None:
        """Says that a job is still in work: its queue's patience begins anew."""
        with self._message as pointer:
            check(load().dist_agent_extend(pointer))


class Delivery:
    """Holds a message until its first answer, also if the agent is closed meanwhile.

    The handler answers it, or the thread that closes the agent does when the grace is over. The
    library knows whether it has started or is revoked, and what an answer means then.
    """

    def __init__(self, agent: Handle, handle: Received) -> None:
        self._agent, self._handle, self._lock = agent, handle, threading.RLock()
        self._pointer: ctypes.c_void_p | None = handle.__enter__()  # None once it is answered
        message, data = message_at(self._pointer)
        self.number: int = message.request
        self.request = Request(data, text_of(message.name), text_of(message.sender),
                               message.kind == _JOB, message.id, message.attempt, handle,
                               text_of(message.last_error), message.missed)

    @property
    def is_revoked(self) -> bool:
        """Unlike Request.revoked, it stays false when the agent is closed."""
        with self._lock:
            return bool(self._pointer and load().dist_agent_revoked(self._pointer))

    def start(self) -> bool:
        """Call it just before the handler. False: the request has gone back, and must not run."""
        with self._lock:
            if self._pointer and load().dist_agent_start(self._pointer, 0) == 0:
                return True
        self.fail(Pass())
        return False

    def finish(self, result: Data | None) -> None:
        """The handler has returned."""
        try:
            self._answer(self._send_result, result)
        except Exception as error:
            self.fail(error)

    def fail(self, error: BaseException) -> None:
        """The handler has raised `error`."""
        request, is_refusal = self.request, isinstance(error, Failed)
        if self._pointer is None:
            return
        if isinstance(error, Closed) and request.is_job:
            _log.warning("a job of %s has failed: %s", request.name, error)
        elif not is_refusal and not isinstance(error, Closed):
            _log.error("the handler of %s has failed", request.name, exc_info=error)
        try:
            self._answer(self._give_up, error)
        except Exception:  # such as a subclass of Retry without `after`
            self._answer(self._give_up, Failed(_describe(error)))

    def _answer(self, send: typing.Callable[[ctypes.c_void_p, typing.Any], None],
                outcome: object) -> None:
        with self._lock:
            if self._pointer is None:
                return
            send(self._pointer, outcome)
            self._pointer = None
        self._handle.close()
        self._handle.__exit__()

    def _send_result(self, message: ctypes.c_void_p, result: Data | None) -> None:
        try:
            check(load().dist_agent_finish(message, *_result_of(result)))
        except (TypeError, UnicodeError, TooLarge) as error:
            why = f"{type(error).__name__}: {error}"
            _log.error("the handler of %s has failed: %s", self.request.name, why)
            # This handler would return the same again, but another agent's may be correct.
            retries = isinstance(error, TypeError) and self.request.is_job and self._has_peers()
            self._give_up(message, Failed(why) if retries else Reject(why))

    def _has_peers(self) -> bool:
        """Whether another agent serves this queue. True if that cannot be found out quickly."""
        library, offers = load(), set()
        visit = VisitAgent(lambda _, name, node, service: offers.add((name, service)))
        with contextlib.suppress(Closed), self._agent as agent:
            if library.dist_agent_list_agents(agent, _LIST_TIMEOUT_MS, visit, None) == 0:
                me, queue = library.dist_agent_name(agent), self.request.name.encode()
                return any(name != me and service == queue for name, service in offers)
        return True

    def _give_up(self, message: ctypes.c_void_p, error: BaseException) -> None:
        """If this fails, the release of the message gives it back."""
        library = load()
        why = _describe(error)[:_WHY_CHARACTERS_MAX].replace("\0", " ").encode(errors="replace")
        is_postponed = isinstance(error, Postpone) and self.request.is_job
        if isinstance(error, Pass):
            library.dist_agent_pass(message)
        elif isinstance(error, Retry):
            retry = library.dist_agent_postpone if is_postponed else library.dist_agent_retry
            retry(message, math.ceil(error.after * 1000), why)
        elif isinstance(error, Reject):
            library.dist_agent_reject(message, why)
        else:
            library.dist_agent_fail(message, why)


def _describe(error: BaseException) -> str:
    try:
        return str(error) if isinstance(error, Failed) else f"{type(error).__name__}: {error}"
    except BaseException:  # its __str__ is the program's code, and must not end the worker
        return type(error).__name__


def _result_of(result: Data | None) -> tuple[bytes, int]:
    try:
        return sized(b"" if result is None else result)
    except TypeError:
        raise TypeError(f"the handler returned a {type(result).__name__}; fix: return bytes, a str "
                        "or None, for example json.dumps(result)") from None

"""The results of jobs: those of a map(), and that of one job by its id."""
from __future__ import annotations

import collections
import contextlib
import itertools
import math
import threading
import time
import typing

from ringroad import helpers
from ringroad.arguments import (TIMEOUT, Data, bytes_of, count_of, deadline_in, invalid, job_id_of,
                                ms_until, name_of, text_of, write_of)
from ringroad.errors import AGENT_NOT_FOUND, AGENT_TIMEOUT, Expired, NotFound, agent_error
from ringroad.handles import Handle, check, message_at
from ringroad.library import AgentMessage, load
from ringroad.sources import FAILURE, Bounded, Done, Source
from ringroad.waiters import THREAD, Waiter, run
from ringroad.writes import StreamWrite

KEY_WINDOW = 3600  # seconds, of map(); as long as a queue keeps results by default
_FINAL_STATES = {5: "dead", 6: "done", 7: "cancelled"}  # of dist_agent_job_state_t
_EXPIRED = 8  # likewise
_DROPPED = "it has ended, but its result was dropped: up to 1 GiB of them waits for an hour"
_SHORT_TIMEOUT = 3  # seconds; a watcher may need longer to report a job that has already ended
_GATHERING = 0.05  # seconds for which payloads of an iterator wait for more, to share a write
_Job = tuple[int, bytes]  # its number among the payloads, and its payload


class JobResult(typing.NamedTuple):
    """How a job has ended. It has a `result` or an `error`."""
    state: str  # "done", "dead" or "cancelled"
    result: bytes | None
    error: str | None
    attempts: int
    worker: str  # the agent that answered


def _outcome(message: AgentMessage, data: bytes) -> tuple[bytes | None, str | None, int, str]:
    """The last four fields of Done and JobResult."""
    result, error = (None, text_of(data)) if message.kind == FAILURE else (data, None)
    return result, error, message.attempt, text_of(message.sender)


def _watch(watcher: Handle, queue: str, job: int) -> None:
    with watcher as pointer:
        check(load().dist_agent_watch_job(pointer, name_of(queue), job_id_of(job)))


async def _ask_once(waiter: Waiter, agent: Handle, queue: str, job: int) -> Handle:
    return await waiter.call(
        lambda: agent.make("result", load().dist_agent_release, load().dist_agent_result,
                           name_of(queue), job_id_of(job), 0), deadline_in(TIMEOUT), Handle.close)


async def result(waiter: Waiter, agent: Handle, queue: str, job: int,
                 timeout: float | None) -> JobResult:
    library, deadline = load(), deadline_in(timeout)
    with contextlib.closing(agent.source("watcher", load().dist_agent_job_watcher)) as watcher:
        _watch(watcher, queue, job)
        found: Handle | None = await waiter.receive(agent, watcher, deadline)
        if found is None and timeout is not None and timeout < _SHORT_TIMEOUT:
            try:
                found = await _ask_once(waiter, agent, queue, job)
            except NotFound:  # the watcher tells whether it has expired
                found = await waiter.receive(agent, watcher, deadline_in(TIMEOUT))
    if found is None:
        raise agent_error(library, AGENT_TIMEOUT, f"job {job} of {queue} has not ended in time")
    with contextlib.closing(found), found as pointer:
        message, data = message_at(pointer)
        if message.state == _EXPIRED:
            raise Expired(text_of(data), AGENT_NOT_FOUND, reason="NOT_FOUND")
        if message.state not in _FINAL_STATES:
            raise agent_error(library, AGENT_NOT_FOUND, text_of(data))
        return JobResult(_FINAL_STATES[message.state], *_outcome(message, data))


class Results(Bounded[Done]):
    """Submits jobs while there is room in the window, and tells each one's end once."""

    def __init__(self, agent: Handle, source: Handle, queue: str, payloads: typing.Iterable[Data],
                 window: int, deadline: float) -> None:
        super().__init__(agent, source)
        self._queue, self._payloads = queue, enumerate(payloads)
        self._may_block = not isinstance(payloads, typing.Sized)
        self._window, self._deadline = window, deadline
        self._open: dict[int, _Job] = {}  # by the job's id
        self._missed = 0  # so many of them have ended, and their results were dropped
        self._is_slow = False  # the iterator has not filled the window in time
        self._failure: Exception | None = None  # of the iterator; raised after the last result

    async def _next(self, waiter: Waiter, deadline: float) -> Done | None:
        deadline = min(deadline, self._deadline)
        while not self.is_over:
            if done := self._dropped():
                return done
            # Results that are here come first, so that several jobs share a round of consensus.
            if (self._is_slow or len(self._open) > self._window // 2) and (
                    done := await self._result(waiter, -math.inf)):
                return done
            await self._fill_window(waiter)
            if not self._open:
                self._end()
                if self._failure:
                    raise self._failure
            elif done := (await self._result(waiter, -math.inf if self._is_slow else deadline)
                          or self._dropped()):
                return done
            elif not self._is_slow or time.monotonic() >= deadline:
                self._check_deadline()
                break
        return None

    def _dropped(self) -> Done | None:
        """Which results were dropped is known only when all others have come."""
        if not 0 < len(self._open) <= self._missed:
            return None
        self._missed -= 1
        number, payload = self._open.pop(next(iter(self._open)))
        return Done(number, payload, None, _DROPPED, 0, "")

    def _check_deadline(self) -> None:
        if time.monotonic() >= self._deadline:
            raise agent_error(load(), AGENT_TIMEOUT,
                              f"the deadline has passed; {len(self._open):,} jobs of "
                              f"{self._queue} have no result, and stay in the queue"
                              ) from self._failure

    def _more_jobs(self) -> typing.Iterator[_Job]:
        return ((number, bytes_of(payload)) for number, payload in itertools.islice(
            self._payloads, self._window - len(self._open)))

    def _gather_jobs(self) -> list[_Job]:
        """Reads an iterator. While that blocks, a helper submits the jobs that it has given so far.

        Returns the jobs that are still to be submitted.
        """
        jobs: list[_Job] = []
        is_read, end, helper = threading.Event(), deadline_in(_GATHERING), None

        def submit_early() -> int:
            if is_read.wait(_GATHERING) or time.monotonic() >= self._deadline:
                return 0
            early = jobs.copy()
            run(self._submit(THREAD, early))
            return len(early)

        self._is_slow = False
        try:
            for job in self._more_jobs():
                jobs.append(job)
                if time.monotonic() >= end:
                    self._is_slow = True
                    break
                helper = helper or helpers.start(submit_early)
        except Exception as error:
            self._failure = error
        finally:
            is_read.set()
        # Before `end`, the helper cannot have begun to submit.
        return jobs[helper.result():] if helper and time.monotonic() >= end else jobs

    async def _fill_window(self, waiter: Waiter) -> None:
        if self._failure:
            return
        try:
            if not self._may_block:
                jobs = list(self._more_jobs())
            elif waiter is THREAD:
                jobs = self._gather_jobs()
            else:  # an iterator may wait for input, which must not stop an event loop
                jobs = await waiter.call_long(self._gather_jobs)
            if jobs and time.monotonic() < self._deadline:
                return await self._submit(waiter, jobs)
        except BaseException:
            self.close()  # to go on would leave these jobs out
            raise
        if jobs:
            self._check_deadline()

    async def _submit(self, waiter: Waiter, jobs: list[_Job]) -> None:
        write = StreamWrite(self._agent, "queue", self._queue, [data for _, data in jobs], None,
                            self._deadline, self._source)
        self._open.update(enumerate(jobs, await write.perform(waiter)))

    async def _result(self, waiter: Waiter, deadline: float) -> Done | None:
        """Does not wait if the results of all open jobs were dropped."""
        while len(self._open) > self._missed and (
                done := await self._take(waiter, deadline, self._read)):
            if done.number >= 0:
                return done
        return None

    def _read(self, message: AgentMessage, data: bytes) -> Done:
        """A result that was told before has the number -1."""
        self._missed += message.missed
        number, payload = self._open.pop(message.id, (-1, b""))
        return Done(number, payload, *_outcome(message, data))


class KeyedResults(Results):
    """Submits each job with its idempotency key, and watches the id that the key stands for."""

    def __init__(self, agent: Handle, queue: str, payloads: typing.Iterable[Data], window: int,
                 deadline: float, keys: typing.Iterable[str], key_window: float) -> None:
        super().__init__(agent, agent.source("map", load().dist_agent_job_watcher), queue,
                         payloads, window, deadline)
        self._keys, self._key_window = iter(keys), key_window
        self._taken_keys: collections.deque[str] = collections.deque()  # of jobs to be submitted
        self._repeats: dict[int, list[_Job]] = {}  # further payloads with the key of an open job
        self._ready: collections.deque[Done] = collections.deque()  # their results

    async def _next(self, waiter: Waiter, deadline: float) -> Done | None:
        return self._ready.popleft() if self._ready else await super()._next(waiter, deadline)

    def _more_jobs(self) -> typing.Iterator[_Job]:
        for job in super()._more_jobs():
            if (key := next(self._keys, None)) is None:
                raise invalid("map() needs one key for each payload")
            self._taken_keys.append(key)
            yield job

    async def _submit(self, waiter: Waiter, jobs: list[_Job]) -> None:
        writes = [StreamWrite(self._agent, "queue", self._queue, [data],
                              write_of(self._taken_keys.popleft(), self._key_window),
                              self._deadline) for _, data in jobs]
        with contextlib.ExitStack() as stack:
            begun = [stack.enter_context(contextlib.closing(write.begin())) for write in writes]
            for job, write, receipt in zip(jobs, writes, begun):
                job_id = await write.end(waiter, receipt)
                if job_id in self._open:
                    self._repeats.setdefault(job_id, []).append(job)
                else:
                    self._open[job_id] = job
                    _watch(self._source, self._queue, job_id)

    def _read(self, message: AgentMessage, data: bytes) -> Done:
        done = super()._read(message, data)
        self._ready.extend(done._replace(number=number, data=payload)
                           for number, payload in self._repeats.pop(message.id, ()))
        return done


async def map_jobs(waiter: Waiter, agent: Handle, queue: str, payloads: typing.Iterable[Data],
                   timeout: float | None, window: int, keys: typing.Iterable[str] | None,
                   key_window: float) -> Source[Done]:
    for what, several in (("payloads", payloads), ("keys", keys)):
        if isinstance(several, (str, bytes, bytearray)):
            raise TypeError(f"map() takes several {what}, like a list of them")
    name_of(queue)
    window, deadline = count_of(window, "window"), deadline_in(timeout)
    if not isinstance(payloads, typing.Sized):
        payloads = iter(payloads)  # raises TypeError before a source is open
    if keys is not None:
        return KeyedResults(agent, queue, payloads, window, deadline, keys, key_window)
    source = await waiter.call(
        lambda: agent.source("map", load().dist_agent_results, ms_until(deadline)),
        deadline, Handle.close)
    return Results(agent, source, queue, payloads, window, deadline)

"""The methods of Agent for jobs and their queues. tools/manual/jobs.md explains how jobs behave."""
from __future__ import annotations

import contextlib
import ctypes
import typing

from ringroad import results
from ringroad.arguments import (KINDS, TIMEOUT, Data, Kind, choice_of, count_of, deadline_in,
                                invalid, job_id_of, name_of, queue_settings_of, timeout_ms,
                                write_of)
from ringroad.errors import NotFound
from ringroad.handles import Function, Handle
from ringroad.infos import JobInfo, job_info
from ringroad.library import AgentQueueSettings, Library, VisitJob, load
from ringroad.results import KEY_WINDOW, JobResult
from ringroad.sources import Done, Source
from ringroad.waiters import THREAD, run
from ringroad.writes import StreamWrite, Written


class Queues:
    """A base class of Agent."""
    _handle: Handle
    _library: Library

    def submit(self, queue: str, *jobs: Data, delay: float = 0, key: str | None = None,
               key_window: float | None = None, timeout: float | None = TIMEOUT) -> Written:
        """Returns when the jobs are kept, with the first one's id. result() tells how one ends.

        delay  no worker gets them earlier
        key    for one job. For `key_window`, by default 10 minutes, a submit with the same key
               stores nothing, and returns this job's id with `is_duplicate` set
        """
        return run(StreamWrite(self._handle, "queue", queue, jobs, write_of(key, key_window, delay),
                               deadline_in(timeout)).perform(THREAD))

    def map(self, queue: str, payloads: typing.Iterable[Data], *, deadline: float | None = None,
            window: int = 64, keys: typing.Iterable[str] | None = None,
            key_window: float = KEY_WINDOW) -> Source[Done]:
        """Makes a job of each payload, and gives one Done for each, in the order of their ends.

        Jobs are submitted while the program reads, and at most `window` are open at once. After
        `deadline` seconds it raises TimedOut. The open jobs then stay in the queue.
        Results wait while a generator blocks. Its exception comes after the earlier jobs' results.

        `keys` has an idempotency key for each payload. For `key_window`, any program that maps the
        same keys gets the results of the same jobs, and no job runs again. For longer than an hour,
        also declare the queue's `results`.
        """
        return run(results.map_jobs(THREAD, self._handle, queue, payloads, deadline, window, keys,
                                    key_window))

    def result(self, queue: str, job: int, timeout: float | None = TIMEOUT) -> JobResult:
        """Waits for the end of the job with that id, which any program may have submitted.

        TimedOut: it has not ended; a timeout of 0 asks once. NotFound: there never was such a job.
        Its subclass Expired: the job has ended, but its result is no longer kept.
        """
        return run(results.result(THREAD, self._handle, queue, job, timeout))

    def inspect(self, queue: str, job: int, timeout: float | None = TIMEOUT) -> JobInfo | None:
        """The job with that id. None: it is finished or cancelled, or there never was one."""
        with contextlib.suppress(NotFound):
            return self._visit_jobs(self._library.dist_agent_inspect, name_of(queue),
                                    job_id_of(job), timeout_ms(timeout))[0]
        return None

    def jobs(self, queue: str, dead: bool = False, after: int = 0, limit: int = 100,
             timeout: float | None = TIMEOUT) -> list[JobInfo]:
        """One page of the queue's jobs, or of its dead letters, oldest first.

        For the next page, pass the last job's `position` as `after`. A short page is the last.
        """
        return self._visit_jobs(
            load().dist_agent_list_jobs, KINDS.index("dead letters" if dead else "queue"),
            name_of(queue), count_of(after, "after", 1 << 63, least=0), count_of(limit, "limit"),
            timeout_ms(timeout))

    def _visit_jobs(self, function: Function, *arguments: object) -> list[JobInfo]:
        found: list[JobInfo] = []
        visit = VisitJob(lambda _, job: found.append(job_info(job.contents)))
        self._handle.call(function, *arguments, visit, None)
        return found

    def cancel(self, queue: str, job: int, timeout: float | None = TIMEOUT) -> bool:
        """Removes the job with that id. False: it has ended already, or there never was one."""
        return self._change_job(self._library.dist_agent_cancel, queue, job, timeout)

    def resubmit(self, queue: str, job: int | None = None, *, kind: Kind = "queue",
                 timeout: float | None = TIMEOUT) -> int:
        """Moves the dead letters of a queue or inbox back into it. Returns how many.

        With `job`, only the dead letter of a queue with that id.
        """
        if job is not None:
            if kind != "queue":
                raise invalid("only a queue's dead letters can be resubmitted one by one")
            return int(self._change_job(load().dist_agent_resubmit_one, queue, job, timeout))
        count = ctypes.c_uint64()
        self._handle.call(self._library.dist_agent_resubmit, choice_of(kind, "kind", KINDS),
                          name_of(queue), timeout_ms(timeout), count)
        return count.value

    def delete_dead_letter(self, queue: str, job: int, timeout: float | None = TIMEOUT) -> bool:
        """False: no dead letter has that id."""
        return self._change_job(load().dist_agent_delete_dead_letter, queue, job, timeout)

    def _change_job(self, function: Function, queue: str, job: int, timeout: float | None) -> bool:
        with contextlib.suppress(NotFound):
            self._handle.call(function, name_of(queue), job_id_of(job), timeout_ms(timeout))
            return True
        return False

    def pause(self, queue: str, timeout: float | None = TIMEOUT) -> None:
        """The queue still takes jobs, but gives none to workers. Running jobs go on."""
        self._set_queue(queue, *queue_settings_of(paused=True), timeout)

    def resume(self, queue: str, timeout: float | None = TIMEOUT) -> None:
        """Ends a pause()."""
        self._set_queue(queue, *queue_settings_of(paused=False), timeout)

    def _set_queue(self, queue: str, settings: AgentQueueSettings, which: int,
                   timeout: float | None) -> None:
        self._handle.call(load().dist_agent_set_queue, name_of(queue), settings, which,
                          timeout_ms(timeout))

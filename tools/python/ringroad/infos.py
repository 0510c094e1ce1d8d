"""What an agent reports of agents, streams and jobs.

Programs unpack these tuples, so further members are attributes outside the tuple.
"""
from __future__ import annotations

import typing

from ringroad.arguments import WHEN_FULL, text_of
from ringroad.library import AgentJob, AgentStreamInfo


class AgentInfo(typing.NamedTuple):
    name: str
    node: int
    services: list[str]


class _StreamTuple(typing.NamedTuple):
    name: str
    first: int  # positions that are kept; none if `first` is above `last`
    last: int
    bytes: int
    waiting: int  # jobs that no agent has; of a topic: what `slowest` has not read
    in_work: int  # jobs that an agent has
    oldest_age: float
    followers: int  # named ones
    slowest: str  # of them; "" without any
    bytes_max: int
    age_max: float  # 0: none
    when_full: str | None
    attempts: int
    patience: float
    copies: int | None  # None: all members keep it


class StreamInfo(_StreamTuple):
    """The attributes below describe queues; see Agent.declare()."""
    delayed: int = 0  # of the waiting jobs, those that are not due
    paused: bool = False
    rate: float = 0
    backoff: float = 0
    backoff_max: float = 0
    results: float = 0
    deleted: int = 0  # positions from `first` to `last` that are gone; also of dead letters


class _JobTuple(typing.NamedTuple):
    id: int
    state: str  # "waiting", "delayed", "reserved" in a worker's window, "running", or "dead"
    attempts: int  # that have started
    last_error: str  # "" without any
    due_in: float  # of a delayed one
    sender: str
    time: float  # of its submit, in seconds since 1970
    size: int


class JobInfo(_JobTuple):
    """A job that is in its queue, or among the dead letters."""
    position: int = 0  # there; Agent.jobs() continues after it


def job_info(job: AgentJob) -> JobInfo:
    info = JobInfo(job.id, text_of(job.state_name), job.attempts, text_of(job.last_error),
                   job.due_in_ms / 1000, text_of(job.sender), job.time_ns / 1e9, job.size)
    info.position = job.position
    return info


def stream_info(stream: AgentStreamInfo) -> StreamInfo:
    keep = stream.keep
    info = StreamInfo(text_of(stream.name), stream.first, stream.last, stream.bytes, stream.waiting,
                      stream.in_work, stream.oldest_age_ms / 1000, stream.followers,
                      text_of(stream.slowest), keep.bytes_max, keep.age_max_ms / 1000,
                      dict(enumerate(WHEN_FULL)).get(keep.when_full), keep.attempts_max,
                      keep.patience_ms / 1000, keep.copies or None)
    queue = stream.queue
    info.delayed, info.paused, info.rate = stream.delayed, queue.is_paused, queue.rate
    info.backoff, info.backoff_max = queue.backoff_ms / 1000, queue.backoff_max_ms / 1000
    info.results, info.deleted = queue.results_ms / 1000, stream.deleted
    return info

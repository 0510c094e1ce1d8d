"""Agents: programs with a name that call each other, share jobs and follow topics.

tools/manual/agents.md explains the words. Times are in seconds; None waits for ever. Data is bytes,
another buffer, or a str, which is sent as UTF-8. It arrives as bytes.

Any thread may call any method. Ctrl-C ends each wait; a write that it interrupts may still be done.
A child after os.fork() opens an agent of its own.
"""
from __future__ import annotations

import atexit
import contextlib
import ctypes
import os
import threading
import typing

from ringroad import stopping
from ringroad.arguments import (KINDS, WHEN_FULL, Copies, Data, Kind, Since, WhenFull, choice_of,
                                count_of, deadline_in, follow_of, invalid, job_id_of, keep_of,
                                maybe_name_of, name_of, node_of, sized, text_of, timeout_ms,
                                write_of)
from ringroad.errors import Closed, NotFound
from ringroad.handles import Function, Handle, message_at
from ringroad.helpers import interruptibly
from ringroad.library import (AgentJob, AgentStreamInfo, VisitAgent, VisitJob, VisitStream,
                              later, load_agents, options)
from ringroad.serving import Service, in_handler
from ringroad.sources import (Change, DeadLetter, DeadLetters, Done, Entries, Entry, Parts,
                              Presence, Results, Source, write, write_if_last)
from ringroad.stopping import GRACE

TIMEOUT = 10  # longer than an election, a restart of the node, or the lease of a killed agent
_CLOSING = 3  # seconds that close() waits for the calls of other threads to return


class AgentInfo(typing.NamedTuple):
    name: str
    node: int
    services: list[str]


class StreamInfo(typing.NamedTuple):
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


class JobInfo(typing.NamedTuple):
    id: int
    state: str  # "waiting", "delayed", "reserved" in a worker's window, "running", or "dead"
    attempts: int  # that have started
    last_error: str  # "" without any
    due_in: float  # of a delayed one
    sender: str
    time: float  # of its submit, in seconds since 1970
    size: int


def _job_info(job: AgentJob) -> JobInfo:
    return JobInfo(job.id, text_of(job.state_name), job.attempts, text_of(job.last_error),
                   job.due_in_ms / 1000, text_of(job.sender), job.time_ns / 1e9, job.size)


def _stream_info(info: AgentStreamInfo) -> StreamInfo:
    keep = info.keep
    return StreamInfo(text_of(info.name), info.first, info.last, info.bytes, info.waiting,
                      info.in_work, info.oldest_age_ms / 1000, info.followers,
                      text_of(info.slowest), keep.bytes_max, keep.age_max_ms / 1000,
                      dict(enumerate(WHEN_FULL)).get(keep.when_full), keep.attempts_max,
                      keep.patience_ms / 1000, keep.copies or None)


class Agent:
    """A program with a name that is unique in the cluster. It lasts until close(), or the exit.

    name     None: a random one
    node     its number. 0: that of `config` or `socket`, else $RINGROAD_NODE, else the only one
    lease    the cluster takes the agent for gone when it has not heard of it for so long
    timeout  how long to wait for the cluster, and for a name that another agent has
    """

    def __init__(self, name: str | None = None, node: int = 0, *, config: str | None = None,
                 socket: str | None = None, lease: float = 3,
                 timeout: float | None = TIMEOUT) -> None:
        self._library = library = load_agents()
        node = node_of(node, config, socket)
        arguments = (maybe_name_of(name),
                     options(count_of(node, "node", 64, least=0), config, socket),
                     count_of(lease * 1000, "lease, in ms,", least=100), timeout_ms(timeout))
        self._process, self._is_freed = os.getpid(), threading.Event()
        self._services: set[Service] = set()
        self._handle = interruptibly(
            lambda: Handle("agent", self._free).fill(library.dist_agent_open, *arguments),
            Handle.close)
        self.name = text_of(library.dist_agent_name(self._handle.pointer))
        atexit.register(self._close_at_exit)
        stopping.agents.add(self)

    def __repr__(self) -> str:
        return f"<ringroad.Agent {self.name!r}{', closed' if self.closed else ''}>"

    def __enter__(self) -> Agent:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self, grace: float | None = GRACE) -> None:
        """Takes no more requests, waits for the handlers that run, and gives up the name.

        The handlers may use the agent for `grace` seconds. When they have ended, or after that
        time, calls raise Closed in all threads, and loops over events, letters and presence end.
        Called from a handler, it waits for nothing.
        """
        self._close(self._services.copy(), deadline_in(grace))

    def _close_at_exit(self) -> None:
        self._close((), 0)

    def _interrupt_after(self, services: typing.Collection[Service], deadline: float) -> None:
        try:
            for service in services:
                service.stop()
            for service in services:
                service.join(deadline)
        finally:
            with contextlib.suppress(Closed), self._handle as pointer:
                self._library.dist_agent_interrupt(pointer)

    def _close(self, awaited: typing.Collection[Service], deadline: float) -> None:
        try:
            self._interrupt_after(awaited, deadline)
            for service in awaited:
                service.join()
        finally:
            self._handle.close()
        if os.getpid() == self._process and not in_handler.get():
            self._is_freed.wait(_CLOSING)
            atexit.unregister(self._close_at_exit)

    def _free(self, pointer: ctypes.c_void_p) -> None:
        try:
            self._library.dist_agent_close(pointer)
        finally:
            self._is_freed.set()

    @property
    def closed(self) -> bool:
        return self._handle.is_closed

    def wait(self, timeout: float | None = None) -> bool:
        """Lets the handlers work until another thread closes the agent. Returns whether one has.

        In the main thread, a SIGTERM meanwhile ends the process only when the running handlers
        have finished, or after 30 seconds. A program's own handler of that signal comes instead.
        """
        with stopping.closing_at_sigterm():
            is_closed = self._is_freed.wait(timeout)
        if not in_handler.get():
            stopping.block_if_stopping()
        return is_closed

    @property
    def data_bytes_max(self) -> int:
        """Of a call, reply, job, event or letter: 16 MiB."""
        with self._handle as pointer:
            return int(self._library.dist_agent_data_bytes_max(pointer))

    def _source(self, what: str, function: Function, *arguments: object) -> Handle:
        return self._handle.make(what, self._library.dist_agent_source_close, function, *arguments)

    # ---- calls and jobs ----

    def serve(self, name: str | None = None, *, workers: int = 1, window: int | None = None,
              timeout: float | None = TIMEOUT) -> Service:
        """A decorator for the handler of a name's calls and jobs. None: calls to the agent itself.

        The handler gets a Request, in one of `workers` threads. To return replies or acknowledges.
        To raise fails a call, and gives a job back. Exceptions other than Failed are also logged.
        Retry, Reject and Pass say what becomes of the job.
        The agent holds up to `window` jobs, by default one for each worker.
        """
        return self._keep(Service(self._handle, name, workers, window, timeout))

    def consume(self, topic: str, group: str, *, since: Since = "now", workers: int = 1,
                window: int | None = None, timeout: float | None = TIMEOUT) -> Service:
        """As serve(), for the events of a kept topic. Each goes to one member of each group.

        To return acknowledges an event, and Reject gives it up. After any other exception it comes
        again. `since` says where a new group begins.
        """
        return self._keep(Service(self._handle, topic, workers, window, timeout,
                                  follow_of("topic", since, group)))

    def _keep(self, service: Service) -> Service:
        self._services.difference_update([one for one in self._services.copy() if one.is_over])
        self._services.add(service)
        return service

    def call(self, name: str, data: Data = b"", timeout: float | None = TIMEOUT) -> bytes:
        """The whole reply of the agent with that name, or else of one that serves it.

        It is sent once. After an error other than NoReceiver it may have been done.
        """
        library = self._library
        reply = self._handle.make("reply", library.dist_agent_release, library.dist_agent_call,
                                  name_of(name), *sized(data), timeout_ms(timeout))
        try:
            with reply as pointer:
                return message_at(pointer)[1]
        finally:
            reply.close()

    def call_parts(self, name: str, data: Data = b"",
                   timeout: float | None = TIMEOUT) -> Source[bytes]:
        """As call(), but gives each part of the reply when it comes. `timeout` is for all."""
        deadline = deadline_in(timeout)
        source = self._source("call", self._library.dist_agent_begin_call, name_of(name),
                              *sized(data), timeout_ms(timeout))
        return Parts(self._handle, source, name, deadline)

    def submit(self, queue: str, *jobs: Data, delay: float = 0, key: str | None = None,
               key_window: float | None = None, timeout: float | None = TIMEOUT) -> int:
        """Returns when the jobs are kept, with the first one's id. Their results are dropped.

        delay  no worker gets them earlier
        key    for one job. For `key_window`, by default 10 minutes, a submit with the same key
               stores nothing, and returns this job's id
        """
        return write(self._handle, self._library.dist_agent_submit_with, name_of(queue), jobs, None,
                     write_of(key, key_window, delay), timeout_ms(timeout))

    def inspect(self, queue: str, job: int, timeout: float | None = TIMEOUT) -> JobInfo | None:
        """The job with that id. None: it is finished or cancelled, or there never was one."""
        found: list[JobInfo] = []
        visit = VisitJob(lambda _, info: found.append(_job_info(info.contents)))
        with contextlib.suppress(NotFound):
            self._handle.call(self._library.dist_agent_inspect, name_of(queue), job_id_of(job),
                              timeout_ms(timeout), visit, None)
        return found[0] if found else None

    def cancel(self, queue: str, job: int, timeout: float | None = TIMEOUT) -> bool:
        """Removes the job with that id. False: it has ended already, or there never was one."""
        with contextlib.suppress(NotFound):
            self._handle.call(self._library.dist_agent_cancel, name_of(queue), job_id_of(job),
                              timeout_ms(timeout))
            return True
        return False

    def resubmit(self, queue: str, *, kind: Kind = "queue", timeout: float | None = TIMEOUT) -> int:
        """Moves the dead letters of a queue or inbox back into it. Returns how many."""
        count = ctypes.c_uint64()
        self._handle.call(self._library.dist_agent_resubmit, choice_of(kind, "kind", KINDS),
                          name_of(queue), timeout_ms(timeout), count)
        return count.value

    def map(self, queue: str, payloads: typing.Iterable[Data], *, deadline: float | None = None,
            window: int = 64) -> Source[Done]:
        """Makes a job of each payload, and gives one Done for each, in the order of their ends.

        Jobs are submitted while the program reads, and at most `window` are open at once. After
        `deadline` seconds it raises TimedOut. The open jobs then stay in the queue.
        """
        if isinstance(payloads, (str, bytes, bytearray)):
            raise TypeError("map() takes several payloads, like a list of them")
        jobs = (name_of(queue), iter(payloads), count_of(window, "window"), deadline_in(deadline))
        source = self._source("map", self._library.dist_agent_results, timeout_ms(deadline))
        return Results(self._handle, source, *jobs)

    def dead_letters(self, queue: str, *, since: Since = "beginning", name: str | None = None,
                     timeout: float | None = TIMEOUT) -> Source[DeadLetter]:
        """Follows the jobs of a queue or inbox whose last attempt has failed."""
        return typing.cast(Source[DeadLetter], DeadLetters(
            self._handle, self._follow("dead letters", queue, since, name, timeout)))

    # ---- inboxes ----

    def send(self, to: str, data: Data, timeout: float | None = TIMEOUT) -> None:
        """Returns when the letter is kept in the inbox of that agent, which may be away."""
        self._handle.call(self._library.dist_agent_send, name_of(to), *sized(data),
                          timeout_ms(timeout))

    def inbox(self, *, window: int = 1) -> Source[Entry]:
        """The agent's letters. sources.Entries says when one counts as read."""
        source = self._source("inbox", self._library.dist_agent_inbox, count_of(window, "window"))
        return Entries(self._handle, source, is_inbox=True)

    # ---- topics ----

    def topic(self, name: str, *, keep: str | None = None, when_full: WhenFull | None = None,
              copies: Copies | None = None, timeout: float | None = TIMEOUT) -> Topic:
        """With `keep` it declares the topic. Without, it changes nothing: a topic that nobody has
        declared keeps nothing."""
        if keep is not None:
            self.declare("topic", name, keep=keep, when_full=when_full, copies=copies,
                         timeout=timeout)
        elif when_full is not None:
            raise invalid("when_full needs keep: a topic that keeps nothing is never full")
        elif copies is not None:
            raise invalid("copies needs keep: a topic that keeps nothing is on no disk")
        return Topic(self, name)

    def publish(self, topic: str, *events: Data, key: str | None = None,
                key_window: float | None = None, timeout: float | None = TIMEOUT) -> int:
        """Returns the first one's position, when a majority has all on disk. A topic that keeps
        nothing sends them to those who follow now, and returns 0. `key` is as in submit()."""
        return write(self._handle, self._library.dist_agent_publish_with, name_of(topic), events,
                     write_of(key, key_window), timeout_ms(timeout))

    def publish_if_last(self, topic: str, last: int, event: Data,
                        timeout: float | None = TIMEOUT) -> int:
        """Publishes only if a kept topic still ends at the position `last`, which is 0 for a new
        one. Else it raises NotLast. Of several writers that expect one position, one succeeds."""
        return write_if_last(self._handle, name_of(topic), count_of(last, "last", 1 << 60, least=0),
                             event, timeout)

    def follow(self, pattern: str, *, since: Since = "now", name: str | None = None,
               history: int = 0, timeout: float | None = TIMEOUT) -> Source[Entry]:
        """The events of the topics that match. `*` stands for one part, `>` for all further ones.

        since  "now", "beginning", a position, or a datetime
        name   the cluster keeps the position of this follower, which then comes before `since`.
               sources.Entries says when it moves

        Pass a stored position with its event's `history`, to get NotFound after a restore.
        """
        return Entries(self._handle, self._follow("topic", pattern, since, name, timeout, history))

    def _follow(self, kind: Kind, pattern: str, since: Since, name: str | None,
                timeout: float | None, history: int = 0) -> Handle:
        if history:
            return self._source("follower", later("dist_agent_resume"), name_of(pattern),
                                follow_of(kind, since, name),
                                count_of(history, "history", 1 << 63), timeout_ms(timeout))
        return self._source("follower", self._library.dist_agent_follow, name_of(pattern),
                            follow_of(kind, since, name), timeout_ms(timeout))

    # ---- streams: kept topics, queues, inboxes and dead letters ----

    def declare(self, kind: Kind, name: str, *, keep: str | None = None,
                when_full: WhenFull | None = None, attempts: int | None = None,
                patience: float | None = None, copies: Copies | None = None,
                timeout: float | None = TIMEOUT) -> None:
        """Makes a stream, or changes some of its settings. What is left out stays as it is.

        keep       a size, a time, or both: "1 GiB" (the default), "10 min", "1 GiB, 10 min".
                   The time "forever" takes an age away
        when_full  "drop" the oldest (the default of topics), "wait" (of the others), or "refuse"
        attempts   of a job, before it goes to the dead letters; by default 5
        patience   a job without an answer is given out again after it. Without one, the library
                   extends a running job for an hour
        copies     1, 3 or 5 members keep it on their disks, or "all" (the default)
        """
        self._handle.call(self._library.dist_agent_declare, choice_of(kind, "kind", KINDS),
                          name_of(name), keep_of(keep, when_full, attempts, patience, copies),
                          timeout_ms(timeout))

    def remove(self, kind: Kind, name: str, *, follower: str | None = None,
               timeout: float | None = TIMEOUT) -> None:
        """Removes a stream with all that it keeps. With `follower`, only that one's position."""
        self._handle.call(self._library.dist_agent_remove, choice_of(kind, "kind", KINDS),
                          name_of(name), maybe_name_of(follower), timeout_ms(timeout))

    def streams(self, kind: Kind, timeout: float | None = TIMEOUT) -> dict[str, StreamInfo]:
        """Those of that kind, by name."""
        found: list[StreamInfo] = []
        visit = VisitStream(lambda _, info: found.append(_stream_info(info.contents)))
        self._handle.call(self._library.dist_agent_list_streams, choice_of(kind, "kind", KINDS),
                          timeout_ms(timeout), visit, None)
        return {info.name: info for info in found}

    # ---- who is there, and who leads ----

    def agents(self, timeout: float | None = TIMEOUT) -> dict[str, AgentInfo]:
        """All agents of the cluster, by name."""
        found: dict[str, AgentInfo] = {}

        def visit(_: object, name: bytes, node: int, service: bytes) -> None:
            info = found.setdefault(text_of(name), AgentInfo(text_of(name), node, []))
            if service:
                info.services.append(text_of(service))

        self._handle.call(self._library.dist_agent_list_agents, timeout_ms(timeout),
                          VisitAgent(visit), None)
        return found

    def presence(self, service: str | None = None,
                 timeout: float | None = TIMEOUT) -> Source[Change]:
        """First the agents that serve that name (None: all agents), then who comes and goes."""
        return Presence(self._handle, self._source(
            "presence", self._library.dist_agent_presence, maybe_name_of(service),
            timeout_ms(timeout)))

    def lead(self, name: str, timeout: float | None = None) -> Term:
        """Waits until this agent holds the name. It does so until it resigns or its lease ends."""
        library = self._library
        return Term(self._handle.make("term", library.dist_agent_resign, library.dist_agent_lead,
                                      name_of(name), timeout_ms(timeout)))


class Topic:
    """An agent's verbs of topics, for one name."""

    def __init__(self, agent: Agent, name: str) -> None:
        self.agent, self.name = agent, name

    def publish(self, *events: Data, key: str | None = None, key_window: float | None = None,
                timeout: float | None = TIMEOUT) -> int:
        return self.agent.publish(self.name, *events, key=key, key_window=key_window,
                                  timeout=timeout)

    def publish_if_last(self, last: int, event: Data, timeout: float | None = TIMEOUT) -> int:
        return self.agent.publish_if_last(self.name, last, event, timeout)

    def follow(self, *, since: Since = "now", name: str | None = None, history: int = 0,
               timeout: float | None = TIMEOUT) -> Source[Entry]:
        return self.agent.follow(self.name, since=since, name=name, history=history,
                                 timeout=timeout)


class Term:
    """The time in which an agent leads. `number` is higher than that of each earlier term."""

    def __init__(self, handle: Handle) -> None:
        self._handle, self._library = handle, load_agents()
        with handle as pointer:
            self.number: int = self._library.dist_agent_term_number(pointer)

    def __enter__(self) -> Term:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Resigns."""
        self._handle.close()

    @property
    def lost(self) -> bool:
        """True from the moment when another agent could lead, and then for good."""
        with contextlib.suppress(Closed), self._handle as pointer:
            return bool(self._library.dist_agent_term_lost(pointer))
        return True

    def put(self, key: Data, value: Data, timeout: float | None = TIMEOUT) -> None:
        """Puts a key of the registry, or raises Lost. The cluster decides which, so a leader that
        was halted cannot overwrite what its successor wrote."""
        self._handle.call(self._library.dist_agent_term_put, *sized(key), *sized(value),
                          timeout_ms(timeout))

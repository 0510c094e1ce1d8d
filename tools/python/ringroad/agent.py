"""Agents: programs with a name that call each other, share jobs and follow topics.

tools/manual/agents.md explains the words. queues.py has the methods for jobs.

Times are in seconds; None waits for ever. Data is bytes, another buffer, or a str, which is sent as
UTF-8. It arrives as bytes.

Any thread may call any method. Ctrl-C ends each wait; a write that it interrupts may still be done.
A child after os.fork() opens an agent of its own.
"""
from __future__ import annotations

import atexit
import contextlib
import contextvars
import ctypes
import math
import os
import typing

from ringroad import calls, helpers, stopping
from ringroad.arguments import (KINDS, TIMEOUT, Copies, Data, Kind, Since, WhenFull, choice_of,
                                count_of, deadline_in, follow_of, invalid, keep_of, maybe_name_of,
                                name_of, node_of, queue_settings_of, sized, text_of, timeout_ms,
                                write_of)
from ringroad.errors import Closed, TooLarge
from ringroad.handles import Handle
from ringroad.infos import AgentInfo, JobInfo, StreamInfo, stream_info
from ringroad.keys import Keys
from ringroad.library import VisitAgent, VisitStream, load, options
from ringroad.queues import Queues
from ringroad.serving import Service, Services
from ringroad.sources import Change, DeadLetter, DeadLetters, Entries, Entry, Presence, Source
from ringroad.stopping import GRACE, in_handler
from ringroad.waiters import THREAD, Waiter, run
from ringroad.wakeups import Flag
from ringroad.writes import StreamWrite, Written, write_if_last

__all__ = ["TIMEOUT", "Agent", "AgentInfo", "JobInfo", "StreamInfo", "Term", "Topic"]
_CLOSING = 3  # seconds that close() waits for the calls of other threads to return
_LAST_CHANCE = 0.5  # seconds after the grace, in which interrupted handlers can still answer


class Agent(Queues):
    """A program with a name that is unique in the cluster. It lasts until close(), or the exit.

    name     None: a random one
    node     its number. 0: that of `config` or `socket`, else $RINGROAD_NODE, else the only one
    lease    the cluster takes the agent for gone when it has not heard of it for so long
    timeout  how long to wait for the node, the cluster, and a name that another agent has

    `keys` is the cluster's registry. Handlers can use it until the agent has finished closing.
    """

    def __init__(self, name: str | None = None, node: int = 0, *, config: str | None = None,
                 socket: str | None = None, lease: float = 3,
                 timeout: float | None = TIMEOUT) -> None:
        self._library = library = load()
        node = node_of(node, config, socket)
        arguments = (maybe_name_of(name),
                     options(count_of(node, "node", 64, least=0), config, socket),
                     count_of(lease * 1000, "lease, in ms,", least=100), timeout_ms(timeout))
        self._process, self._is_freed = os.getpid(), Flag()
        self._services, self.keys = Services(), Keys(node, config=config, socket=socket)
        self._live_topics: set[bytes] = set()  # see StreamWrite.publish()
        self._handle = helpers.interruptibly(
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
        Tasks that still run are cancelled. Half a second later, unanswered jobs go back to their
        queue, even if their threads go on. Called from a handler, it waits for nothing.
        """
        self._close(deadline_in(grace), _LAST_CHANCE)

    def _close_at_exit(self) -> None:
        self._close(0, _CLOSING)

    def _close(self, deadline: float, last_chance: float) -> None:
        if os.getpid() != self._process:
            self._handle.close()
        elif in_handler.get():
            self._services.stop()
            self._interrupt()
            self._handle.close()
            helpers.start(lambda: contextvars.Context().run(self._close, deadline, last_chance))
        else:
            self._end_handlers(deadline, last_chance)
            self._is_freed.wait(_CLOSING)
            atexit.unregister(self._close_at_exit)

    def _end_handlers(self, deadline: float, last_chance: float) -> None:
        try:
            self._services.stop()
            self._services.join(deadline)
            self._services.cancel()
            self._interrupt()
            self._services.join(deadline_in(last_chance))
        finally:  # also after Ctrl-C
            self._interrupt()
            self._services.abandon()
            self._handle.close()
            self.keys._close()

    def _interrupt(self) -> None:
        with contextlib.suppress(Closed), self._handle as pointer:
            self._library.dist_agent_interrupt(pointer)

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
        return run(self._wait(THREAD, timeout))

    async def _wait(self, waiter: Waiter, timeout: float | None) -> bool:
        with stopping.closing_at_sigterm():
            await waiter.until_set(self._is_freed, deadline_in(timeout))
        if stopping.is_stopping.is_set() and not in_handler.get():
            # The signal would have ended the program, so its further code does not run.
            await waiter.until_set(Flag(), math.inf)
        return self._is_freed.is_set()

    @property
    def data_bytes_max(self) -> int:
        """Of a call, reply, job, event or letter: 16 MiB."""
        with self._handle as pointer:
            return int(self._library.dist_agent_data_bytes_max(pointer))

    # ---- services and calls ----

    def serve(self, name: str | None = None, *, workers: int = 1, window: int | None = None,
              timeout: float | None = TIMEOUT) -> Service:
        """A decorator for the handler of a name's calls and jobs. None: calls to the agent itself.

        The handler gets a Request, in one of `workers` threads. To return replies or acknowledges.
        To raise fails a call, and gives a job back. Exceptions other than Failed are also logged.
        Retry, Postpone, Reject and Pass say what becomes of the job.
        The agent holds up to `window` jobs, by default one for each worker.
        """
        return self._services.add(Service(self._handle, name, workers, window, timeout))

    def consume(self, topic: str, group: str, *, since: Since = "now", workers: int = 1,
                window: int | None = None, timeout: float | None = TIMEOUT) -> Service:
        """As serve(), for the events of a kept topic. Each goes to one member of each group.

        To return acknowledges an event, and Reject gives it up. After any other exception it comes
        again. `since` says where a new group begins.
        """
        return self._services.add(Service(self._handle, topic, workers, window, timeout,
                                          follow_of("topic", since, group)))

    def call(self, name: str, data: Data = b"", timeout: float | None = TIMEOUT) -> bytes:
        """The whole reply of the agent with that name, or else of one that serves it.

        It is sent once. After an error other than NoReceiver it may have been done. A timeout or
        Ctrl-C revokes it at the callee.
        """
        return run(calls.call(THREAD, self._handle, name, data, timeout))

    def call_parts(self, name: str, data: Data = b"",
                   timeout: float | None = TIMEOUT) -> Source[bytes]:
        """As call(), but gives each part of the reply when it comes. `timeout` is for all.

        Closing the result early revokes the call.
        """
        return run(calls.call_parts(THREAD, self._handle, name, data, timeout))

    def dead_letters(self, queue: str, *, since: Since = "beginning", name: str | None = None,
                     timeout: float | None = TIMEOUT) -> Source[DeadLetter]:
        """Follows the jobs of a queue or inbox whose last attempt has failed."""
        return typing.cast(Source[DeadLetter], DeadLetters(
            self._handle, self._follow("dead letters", queue, since, name, timeout)))

    # ---- inboxes ----

    def send(self, to: str, data: Data, timeout: float | None = TIMEOUT) -> None:
        """Returns when the letter is kept in the inbox of that agent, which may be away."""
        write = StreamWrite(self._handle, "inbox", to, [data], None, deadline_in(timeout))
        run(write.perform(THREAD))

    def inbox(self, *, window: int = 1) -> Source[Entry]:
        """The agent's letters. sources.Entries says when one counts as read."""
        source = self._handle.source("inbox", self._library.dist_agent_inbox,
                                     count_of(window, "window"))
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
                key_window: float | None = None, timeout: float | None = TIMEOUT) -> Written:
        """Returns the first one's position, when a majority has all on disk. A topic that keeps
        nothing sends them to those who follow now, and returns 0. `key` is as in submit()."""
        return run(StreamWrite(self._handle, "topic", topic, events, write_of(key, key_window),
                               deadline_in(timeout)).perform(THREAD))

    def publish_if_last(self, topic: str, last: int, event: Data,
                        timeout: float | None = TIMEOUT) -> int:
        """Publishes only if a kept topic still ends at the position `last`, which is 0 for a new
        one. Else it raises NotLast. Of several writers that expect one position, one succeeds."""
        return run(write_if_last(THREAD, self._handle, topic, last, event, timeout))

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
            return self._handle.make_source(
                "follower", load().dist_agent_resume, name_of(pattern),
                follow_of(kind, since, name), count_of(history, "history", 1 << 63),
                timeout_ms(timeout))
        return self._handle.make_source(
            "follower", self._library.dist_agent_follow, name_of(pattern),
            follow_of(kind, since, name), timeout_ms(timeout))

    # ---- streams: kept topics, queues, inboxes and dead letters ----

    def declare(self, kind: Kind, name: str, *, keep: str | None = None,
                when_full: WhenFull | None = None, attempts: int | None = None,
                patience: float | None = None, copies: Copies | None = None,
                rate: float | None = None, backoff: float | None = None,
                backoff_max: float | None = None, results: float | None = None,
                timeout: float | None = TIMEOUT) -> None:
        """Makes a stream, or changes some of its settings. What is left out stays as it is.

        keep       a size, a time, or both: "1 GiB", "10 min", "1 GiB, 10 min". "forever" takes an
                   age away, and "any size" a size. By default a topic has neither, and the other
                   kinds have 1 GiB
        when_full  "keep_unread" (the default of topics) drops the oldest events that no named
                   follower or group needs, and else waits. "drop" drops the oldest in any case.
                   "wait" (the default of queues and inboxes), or "refuse"
        attempts   of a job, before it goes to the dead letters; by default 5
        patience   a job without an answer is given out again after it. Without one, the library
                   extends a running job for an hour
        copies     1, 3 or 5 members keep it on their disks, or "all" (the default)

        Only for queues:

        rate         attempts that start per second, at all workers together; 0: no limit
        backoff      the pause after a job's first failure, by default 1. It doubles each time
        backoff_max  up to this, by default 64
        results      how long result() knows a job that has ended; by default an hour
        """
        settings, which = queue_settings_of(None, rate, backoff, backoff_max, results)
        if which and kind != "queue":
            raise invalid("only a queue has rate, backoff, backoff_max and results")
        limits = keep_of(keep, when_full, attempts, patience, copies)
        if which:
            self._set_queue(name, settings, which, timeout)
        self._handle.call(self._library.dist_agent_declare, choice_of(kind, "kind", KINDS),
                          name_of(name), limits, timeout_ms(timeout))

    def remove(self, kind: Kind, name: str, *, follower: str | None = None,
               timeout: float | None = TIMEOUT) -> None:
        """Removes a stream with all that it keeps. With `follower`, only that one's position;
        `name` may then be the pattern that it follows."""
        self._handle.call(self._library.dist_agent_remove, choice_of(kind, "kind", KINDS),
                          name_of(name), maybe_name_of(follower), timeout_ms(timeout))

    def streams(self, kind: Kind, timeout: float | None = TIMEOUT) -> dict[str, StreamInfo]:
        """Those of that kind, by name."""
        found: list[StreamInfo] = []
        visit = VisitStream(lambda _, info: found.append(stream_info(info.contents)))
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
        return Presence(self._handle, self._handle.make_source(
            "presence", self._library.dist_agent_presence, maybe_name_of(service),
            timeout_ms(timeout)))

    def lead(self, name: str, timeout: float | None = None) -> Term:
        """Waits until this agent holds the name. It does so until it resigns or its lease ends.
        Waiters get the name in the order in which they asked."""
        return run(self._lead(THREAD, name, timeout))

    async def _lead(self, waiter: Waiter, name: str, timeout: float | None) -> Term:
        library = self._library
        candidacy = self._handle.source("candidacy", library.dist_agent_begin_lead, name_of(name),
                                        timeout_ms(timeout))

        def wait() -> Handle:
            with candidacy as pointer:
                return Handle("term", library.dist_agent_resign, self._handle).fill(
                    library.dist_agent_await_lead, pointer)

        with contextlib.closing(candidacy):
            return Term(await waiter.call_long(wait, Handle.close), self.keys)


class Topic:
    """An agent's verbs of topics, for one name."""

    def __init__(self, agent: Agent, name: str) -> None:
        self.agent, self.name = agent, name

    def publish(self, *events: Data, key: str | None = None, key_window: float | None = None,
                timeout: float | None = TIMEOUT) -> Written:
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

    def __init__(self, handle: Handle, keys: Keys) -> None:
        self._handle, self._keys, self._library = handle, keys, load()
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
        try:
            self._handle.call(self._library.dist_agent_term_put, *sized(key), *sized(value),
                              timeout_ms(timeout))
        except TooLarge as error:
            error.args = (self._keys._too_large_text(),)
            raise

"""A program's attachment to the node of its machine: messages with the programs of all nodes.

A node belongs to any number of threads, or to the tasks of one event loop; not to both at once. A
child after os.fork() opens a node of its own, or calls reconnect().
"""
from __future__ import annotations

import itertools
import threading
import time
import typing

from ringroad.arguments import node_of
from ringroad.arrivals import REPLIES, TYPE_MAX, Arrivals, Message, Outcome, Question, reply_to
from ringroad.attachment import Attachment, Claim
from ringroad.errors import (Disconnected, NotConnected, RingroadError, TimedOut, WouldBlock,
                             is_node_away, last_error)
from ringroad.library import Buffer, NodeInfo, Outgoing, options, pointer_to
from ringroad.waiting import Tasks, Threads

HIGH, NORMAL, LOW = 1, 4, 7  # priorities
BROADCAST = 0xffff
_EXCLUSIVE, _SHARED, _CATCH_ALL = 0, 1, 2  # dist_net_bind_mode_t
_WANT_OUTCOME = 1
_OPEN = ("_attachment", "_arrivals", "_threads", "_tasks")  # the attributes that close() removes


class Accepted(int):
    """The number of nodes that a broadcast was accepted for. `nodes` names them."""
    nodes: tuple[int, ...]

    @classmethod
    def by(cls, mask: int) -> Accepted:
        nodes = tuple(node for node in range(1, 65) if mask >> (node - 1) & 1)
        accepted = cls(len(nodes))
        accepted.nodes = nodes
        return accepted


class _ChosenReplies(typing.NamedTuple):
    """The types that programs in C choose for the replies to a request of that type."""
    kind: int

    def __contains__(self, reply_type: object) -> bool:
        return isinstance(reply_type, int) and any(
            0 < reply_type - base <= 0xffff for base in (0, self.kind))


class Node:
    """Attaches to the dataplane of a node on this machine.

    node     its number. 0: that of `config` or `socket`, else $RINGROAD_NODE, else the only one
    config   the node's configuration file, instead of the default socket
    socket   the node's socket
    name     of this program, unique on the node; the process's when None
    lcore    the io lcore that sends its messages, 0 to 15; the node chooses when None
    """

    def __init__(self, node: int = 0, *, config: str | None = None, socket: str | None = None,
                 name: str | None = None, lcore: int | None = None) -> None:
        self._options = options(node_of(node, config, socket), config, socket, name)
        if lcore is not None:
            if lcore not in range(16):
                raise ValueError(f"lcore is {lcore!r}; it must be 0 to 15")
            self._options.flags = (lcore + 1) << 8  # DIST_NET_ON_LCORE()
        self._bound: dict[int | None, int] = {}  # how, by type; None: all others
        self._reconnecting = threading.Lock()
        self._numbers = itertools.count(time.monotonic_ns() // 1000)  # not those of an earlier run
        self._use(Attachment(self._options))

    def _use(self, attachment: Attachment) -> None:
        self._attachment = attachment
        self._arrivals = Arrivals(attachment, self.__dict__.get("_arrivals"))
        self._threads = Threads(attachment, self._arrivals.pump)
        self._tasks = Tasks(attachment, self._arrivals.pump)

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Detaches as soon as no payload is in use any more."""
        if not self.closed:
            self._arrivals.messages.clear()
            self._arrivals.questions.clear()
        for name in _OPEN:
            self.__dict__.pop(name, None)

    @property
    def closed(self) -> bool:
        return "_attachment" not in self.__dict__

    def reconnect(self, timeout: float = 60) -> None:
        """After Disconnected: attaches again, and binds the same types. Waits up to `timeout`
        seconds for the dataplane to be back. Does nothing when another thread has done it.
        outcomes() still tells what became of the messages that were sent before."""
        deadline = time.monotonic() + timeout
        with self._reconnecting:
            while self._is_lost():
                with self._threads.turn:
                    self._arrivals.keep_last_outcomes()
                try:
                    attachment = Attachment(self._options)
                    for kind, mode in self._bound.items():
                        self._check(attachment.library.dist_net_bind(attachment.pointer, kind or 0,
                                                                     mode))
                    self._use(attachment)
                except RingroadError as error:
                    if not is_node_away(error) or time.monotonic() >= deadline:
                        raise
                    time.sleep(0.1)

    def _is_lost(self) -> bool:
        try:
            self._threads.until(lambda: None, 0)
        except Disconnected:
            return True
        return False

    def __getattr__(self, name: str) -> typing.NoReturn:
        if name in _OPEN:
            raise ValueError("this node is closed")
        raise AttributeError(f"a node has no {name}")

    def _check(self, error: int) -> None:
        if error < 0:
            raise last_error(self._attachment.library)

    def _info(self) -> NodeInfo:
        info = NodeInfo()
        self._check(self._attachment.library.dist_net_get_node_info(self._attachment.pointer, info))
        return info

    @property
    def id(self) -> int:
        return self._info().node_id

    @property
    def message_bytes_max(self) -> int:
        return self._info().message_bytes_max

    @property
    def peers(self) -> dict[int, bool]:
        """Whether each other node is connected, by its number."""
        info = self._info()
        return dict(zip(info.peers[:info.peer_count], info.connected))

    # ---- sending ----

    def _offer(self, message: Outgoing) -> bool | None:
        """Whether the library took the message; None while waiting may help."""
        attachment = self._attachment
        if attachment.library.dist_net_send(attachment.pointer, message, 1) == 1:
            return True
        error = last_error(attachment.library)
        if isinstance(error, (WouldBlock, NotConnected)):
            return None
        raise error

    def _outgoing(self, to: int, kind: int, payload: Buffer, priority: int,
                  token: int | None) -> tuple[Outgoing, object]:
        # ctypes would cut them without a word.
        if (to | kind | priority) >> 32 or (token or 0) >> 64:
            raise ValueError(f"node {to}, type {kind}, priority {priority}, token {token}: these "
                             "are numbers from 0 on, of 32 bits, and of 64 for the token")
        if token is None and type(payload) is bytes:  # as most are; it saves a call
            return Outgoing(to, kind, priority, 0, 0, payload, len(payload)), payload
        pointer, size, keeper = pointer_to(payload)
        flags = 0
        if token is not None:
            flags = _WANT_OUTCOME
            self._arrivals.wants_outcomes = True
        return Outgoing(to, kind, priority, flags, token or 0, pointer, size), keeper

    def send(self, to: int, kind: int, payload: Buffer, *, priority: int = NORMAL,
             token: int | None = None, timeout: float = 0) -> None:
        """Sends a copy of the payload to the programs of node `to` that are bound to this type.

        With a `token`, outcomes() tells what became of it. `timeout` is how long to wait for the
        link and for room, in seconds. Raises NotConnected or WouldBlock after that.
        """
        message, keeper = self._outgoing(to, kind, payload, priority, token)
        if self._offer(message) is None:
            refusal = last_error(self._attachment.library)
            if timeout <= 0 or not self._threads.until(lambda: self._offer(message), timeout):
                raise refusal
        del keeper

    async def asend(self, to: int, kind: int, payload: Buffer, *, priority: int = NORMAL,
                    token: int | None = None, timeout: float | None = None) -> None:
        """As send(), for tasks. Without a timeout it waits as long as it takes."""
        message, keeper = self._outgoing(to, kind, payload, priority, token)
        if not await self._tasks.until(lambda: self._offer(message), timeout):
            raise last_error(self._attachment.library)
        del keeper

    def _offer_to_all(self, message: Outgoing) -> Accepted | None:
        if not self._offer(message):
            return None
        return Accepted.by(self._attachment.library.dist_net_accepted_nodes())

    def broadcast(self, kind: int, payload: Buffer, *, priority: int = NORMAL,
                  token: int | None = None, timeout: float | None = 0) -> Accepted:
        """Sends a copy to every other node. Returns the number of nodes it was accepted for, whose
        `nodes` names them. With a token, there is an outcome for each of them.

        All connected nodes accept it, except those whose reader has stopped, or none does.
        `timeout` is how long to wait for that, in seconds. The result is 0 after that."""
        message, keeper = self._outgoing(BROADCAST, kind, payload, priority, token)
        accepted = self._offer_to_all(message)
        if accepted is None and timeout != 0:
            accepted = self._threads.until(lambda: self._offer_to_all(message), timeout)
        del keeper
        return accepted or Accepted.by(0)

    async def abroadcast(self, kind: int, payload: Buffer, *, priority: int = NORMAL,
                         token: int | None = None, timeout: float | None = None) -> Accepted:
        """As broadcast(), for tasks. Without a timeout it waits as long as it takes."""
        message, keeper = self._outgoing(BROADCAST, kind, payload, priority, token)
        accepted = await self._tasks.until(lambda: self._offer_to_all(message), timeout)
        del keeper
        return accepted or Accepted.by(0)

    def claim(self, size: int) -> Claim:
        """Memory to write a message into, which saves the copy. commit() sends it."""
        return Claim(self._attachment, size)

    def commit(self, claim: Claim, to: int, kind: int, *, size: int | None = None,
               priority: int = NORMAL, token: int | None = None) -> None:
        """Sends the first `size` bytes of a claim, or all. On an error it stays claimed."""
        attachment = self._attachment
        message, _ = self._outgoing(to, kind, b"", priority, token)
        message.size = len(claim.data) if size is None else size
        self._check(attachment.library.dist_net_commit(attachment.pointer, claim.claimed, message))
        claim.data.release()

    def outcomes(self, timeout: float | None = 0) -> list[Outcome]:
        """What became of messages with a token. Waits for the first one, in seconds."""
        return self._threads.until(self._arrivals.take_outcomes, timeout) or []

    async def aoutcomes(self, timeout: float | None = None) -> list[Outcome]:
        return await self._tasks.until(self._arrivals.take_outcomes, timeout) or []

    # ---- receiving ----

    def bind(self, kind: int, *, shared: bool = False, requests: bool = False,
             reply_types: typing.Container[int] | None = None) -> None:
        """Receives messages of this type, alone or `shared` with other programs of the node.

        With `requests` they are those of request(), to be answered by reply(). Without, they are
        those of send(), and those of request() stay unanswered.

        A request begins with the type for its reply: one of request(), or one of `reply_types`,
        which are for programs in C. Unless given, these are all from 1 to 65,535, and to 65,535
        above `kind`. Any other message arrives whole, with a `number` of -1. With `reply_types=()`
        so does one that begins with a small number."""
        if not 0 <= kind <= TYPE_MAX:
            raise ValueError(f"type {kind}: those of programs are 0 to {TYPE_MAX}")
        types = self._arrivals.request_types
        before = types.get(kind)
        if reply_types is None:
            reply_types = _ChosenReplies(kind)

        def note(replies: typing.Container[int] | None) -> None:
            if replies is None:
                types.pop(kind, None)
            else:
                types[kind] = replies

        note(reply_types if requests else None)  # first, since messages may come at once
        try:
            self._bind(kind, _SHARED if shared else _EXCLUSIVE)
        except RingroadError:
            note(before)
            raise

    def bind_others(self) -> None:
        """Receives messages of all types that no program of the node is bound to."""
        self._bind(None, _CATCH_ALL)

    def _bind(self, kind: int | None, mode: int) -> None:
        self._check(self._attachment.library.dist_net_bind(self._attachment.pointer, kind or 0,
                                                           mode))
        self._bound[kind] = mode

    def unbind(self, kind: int, *, shared: bool = False) -> None:
        self._arrivals.request_types.pop(kind, None)
        self._check(self._attachment.library.dist_net_unbind(self._attachment.pointer, kind,
                                                             _SHARED if shared else _EXCLUSIVE))
        self._bound.pop(kind, None)

    def receive(self, timeout: float | None = None) -> Message | None:
        """The next message; None when none came within `timeout` seconds."""
        return self._threads.until(self._arrivals.take_message, timeout)

    async def areceive(self, timeout: float | None = None) -> Message | None:
        return await self._tasks.until(self._arrivals.take_message, timeout)

    def __iter__(self) -> typing.Iterator[Message]:
        """Messages as they come, until the node is closed. Raises Disconnected when its dataplane
        is gone, such as for an upgrade: reconnect() and go on."""
        while not self.closed:
            message = self.receive()
            if message is not None:
                yield message
                del message  # else its payload would be held while waiting for the next one

    async def __aiter__(self) -> typing.AsyncIterator[Message]:
        while not self.closed:
            message = await self.areceive()
            if message is not None:
                yield message
                del message

    # ---- requests and replies ----

    def reply(self, request: Message, payload: Buffer) -> None:
        """Answers a message of a type that is bound with `requests`."""
        self.send(request.sender, request.reply_type, reply_to(request, payload),
                  priority=request.priority)

    def request(self, to: int, kind: int, payload: Buffer, timeout: float, *,
                priority: int = NORMAL) -> Message:
        """Asks node `to`, and returns the reply. Raises TimedOut after `timeout` seconds, and
        Undelivered as soon as it is known that no program got the request."""
        deadline = time.monotonic() + timeout
        arrivals, question, is_sent = self._arrivals, self._ask(to), False
        try:
            self.send(to, kind, question.payload(payload), priority=priority, timeout=timeout,
                      token=question.token)
            is_sent = True
            return self._answer(question, self._threads.until(question.take_reply,
                                                              deadline - time.monotonic()))
        finally:
            arrivals.end(question, is_sent)

    async def arequest(self, to: int, kind: int, payload: Buffer, timeout: float, *,
                       priority: int = NORMAL) -> Message:
        """As request(), for tasks."""
        deadline = time.monotonic() + timeout
        arrivals, question, is_sent = self._arrivals, self._ask(to), False
        try:
            await self.asend(to, kind, question.payload(payload), priority=priority,
                             timeout=timeout, token=question.token)
            is_sent = True
            return self._answer(question, await self._tasks.until(question.take_reply,
                                                                  deadline - time.monotonic()))
        finally:
            arrivals.end(question, is_sent)

    def _ask(self, to: int) -> Question:
        with self._threads.turn:
            arrivals, attachment = self._arrivals, self._attachment
            if not arrivals.reply_type:
                reply_type = REPLIES + self._info().application_id
                self._check(attachment.library.dist_net_bind(attachment.pointer, reply_type,
                                                             _EXCLUSIVE))
                arrivals.reply_type = reply_type
            question = Question(to, next(self._numbers) & 0xffffffff, arrivals.reply_type)
            arrivals.questions[question.token] = question
        return question

    @staticmethod
    def _answer(question: Question, reply: Message | None) -> Message:
        if reply is None:
            what = "no reply in time"
            if question.result == "DELIVERED":
                what = ("a program got the request, and no reply came in time (is the type bound "
                        "with requests=True there?)")
            raise TimedOut(f"node {question.to}: {what}", peer=question.to)
        return reply

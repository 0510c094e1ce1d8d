"""Sorts what has come for a program: messages, replies to its requests, and outcomes."""
from __future__ import annotations

import collections
import struct
import typing

from ringroad.attachment import Attachment, Lent
from ringroad.errors import Undelivered, last_error
from ringroad.library import Buffer, OutcomeReport, Received, view_of

TYPE_MAX = 0xfffffeff
BURST = 16
OUTCOMES_MAX = 4096  # that nobody has collected; the library keeps the others
# A request begins with the type for its reply and a number. The reply begins with that number.
_REQUEST, _REPLY = struct.Struct("<II"), struct.Struct("<I")
# Replies to a program have this type plus its application id. No text begins like such a type.
REPLIES = 0x52500000
_REPLY_TYPES = range(REPLIES, REPLIES + 2048)
# The outcome of a request has this token, with the node and the number.
_REQUESTS = 1 << 63


class Message(typing.NamedTuple):
    """A received message. `payload` is read-only and no copy: the dataplane gets the memory back
    when the last view of it is gone. A program may hold 2,048 messages; to keep more, keep
    bytes(payload)."""
    payload: memoryview
    sender: int  # the node
    type: int
    priority: int
    reply_type: int = 0  # of requests, for Node.reply()
    number: int = -1  # likewise; -1: it is no request


class Outcome(typing.NamedTuple):
    """What became of a message that was sent with a token."""
    token: int
    node: int
    result: str  # "DELIVERED", "NOT_SENT", "NO_RECEIVER" or "UNKNOWN"; later releases may add some


class Question:
    """A request without a reply."""

    def __init__(self, to: int, number: int, reply_type: int) -> None:
        self.to, self.number, self.reply_type = to, number, reply_type
        self.token = _REQUESTS | to << 32 | number
        self.reply: Message | None = None
        self.result = ""  # that of the outcome
        self.is_over = False  # nobody waits for the reply any more

    def payload(self, payload: Buffer) -> bytes:
        return b"".join((_REQUEST.pack(self.reply_type, self.number), payload))

    def take_reply(self) -> Message | None:
        if self.reply is None and self.result in ("NO_RECEIVER", "NOT_SENT"):
            why = ("no program there is bound to the type" if self.result == "NO_RECEIVER" else
                   "the link went down before it was sent")
            raise Undelivered(f"{self.result}: node {self.to}: {why}", peer=self.to,
                              reason=self.result)
        return self.reply


def reply_to(request: Message, payload: Buffer) -> bytes:
    """The payload of a reply."""
    if request.number < 0:
        raise ValueError(f"this message of type {request.type} is no request: those are sent by "
                         "request(), and their type is bound with requests=True (and with "
                         "reply_types, for C programs that choose their own)")
    return b"".join((_REPLY.pack(request.number), payload))


class Arrivals:
    """What has come by one attachment. It refers to no node, so that a node ends with its last
    reference."""

    def __init__(self, attachment: Attachment, before: Arrivals | None = None) -> None:
        self.attachment = attachment
        self.messages: collections.deque[Message] = before.messages if before else (
            collections.deque())
        self.outcomes: collections.deque[Outcome] = before.outcomes if before else (
            collections.deque())
        # Each with the further types that its requests may name for their replies.
        self.request_types: dict[int, typing.Container[int]] = (
            before.request_types if before else {})
        self.wants_outcomes: bool = before.wants_outcomes if before else False
        self.reply_type = 0
        self.questions: dict[int, Question] = {}  # by their token

    def pump(self) -> bool:
        """Sorts what has come since. Returns whether there was anything."""
        # Outcomes first, since the last ones come after a disconnection.
        outcomes = (self.wants_outcomes and len(self.outcomes) < OUTCOMES_MAX
                    and self._sort_outcomes())
        library, burst = self.attachment.library, (Received * BURST)()
        count = library.dist_net_receive(self.attachment.pointer, burst, BURST)
        if count < 0 and not outcomes:
            raise last_error(library)
        for received in burst[:max(count, 0)]:
            self._sort(received, view_of(received.payload, received.size,
                                         Lent(self.attachment, received)).toreadonly())
        return outcomes or count > 0

    def _sort(self, received: Received, payload: memoryview) -> None:
        plain = Message(payload, received.sender, received.type, received.priority)
        if received.type == self.reply_type and self.reply_type:
            if len(payload) >= _REPLY.size:
                number, = _REPLY.unpack_from(payload)
                question = self.questions.get(_REQUESTS | received.sender << 32 | number)
                if question is not None and not question.is_over:
                    question.reply = plain._replace(payload=payload[_REPLY.size:])
        elif (reply_types := self.request_types.get(received.type)) is not None:
            self.messages.append(self._request(plain, reply_types))
        else:
            self.messages.append(plain)

    @staticmethod
    def _request(plain: Message, reply_types: typing.Container[int]) -> Message:
        """As a request, if it is one."""
        if len(plain.payload) < _REQUEST.size:
            return plain
        reply_type, number = _REQUEST.unpack_from(plain.payload)
        if reply_type > TYPE_MAX or not (reply_type in _REPLY_TYPES or reply_type in reply_types):
            return plain
        return plain._replace(payload=plain.payload[_REQUEST.size:], reply_type=reply_type,
                              number=number)

    def keep_last_outcomes(self) -> None:
        """Takes all outcomes that a lost attachment still holds, since they end with it."""
        while self._sort_outcomes():
            pass

    def _sort_outcomes(self) -> bool:
        library, reports = self.attachment.library, (OutcomeReport * BURST)()
        count = library.dist_net_poll_outcomes(self.attachment.pointer, reports, BURST)
        for report in reports[:max(count, 0)]:
            name = library.dist_net_outcome_name(report.outcome).decode()
            result = name.removeprefix("DIST_NET_")
            question = self.questions.get(report.token)
            if question is None:
                self.outcomes.append(Outcome(report.token, report.node, result))
                continue
            question.result = result
            if question.is_over:
                del self.questions[report.token]
        return count > 0

    def end(self, question: Question, is_sent: bool) -> None:
        """Nobody waits for the reply any more. The outcome may still come, and is no other's."""
        question.is_over, question.reply = True, None
        if question.result or not is_sent:
            self.questions.pop(question.token, None)

    def take_message(self) -> Message | None:
        return self.messages.popleft() if self.messages else None

    def take_outcomes(self) -> list[Outcome] | None:
        found = list(self.outcomes)
        self.outcomes.clear()
        return found or None

"""The exceptions. Each carries what the library knows: the peer, its queue and the reason."""
from __future__ import annotations

import ctypes

# Of dist_net_error_t.
WOULD_BLOCK, DISCONNECTED, NOT_CONNECTED, UNAVAILABLE, TIMEOUT = -1, -5, -7, -14, -16
REGISTRY_TIMED_OUT, REGISTRY_COMPACTED = -4, 3  # of dist_registry_error_t
# Of dist_agent_error_t.
AGENT_TIMEOUT, AGENT_FAILED, AGENT_INVALID, AGENT_NOT_FOUND = -1, -3, -7, -8
AGENT_CLOSED, AGENT_DISCONNECTED = -12, -13
FORK_ADVICE = ("was opened before os.fork(), as with gunicorn --preload; fix: open another in each "
               "child process, on first use or in gunicorn's post_fork hook")


class RingroadError(Exception):
    """An error of the library.

    code    a dist_net_error_t; a dist_registry_error_t of a RegistryError; a dist_agent_error_t of
            an AgentError
    peer    the node that it is about; 0: of no one node
    queue   the priority whose queue it is about; 0: of none
    reason  what is full, like "MESSAGE_CREDIT" for DIST_NET_REASON_MESSAGE_CREDIT; "NONE": nothing.
            Of a RegistryError the reason in words. Of an AgentError its code's name, like "FULL".
    used, limit   of what is full, where that is known; otherwise 0
    """

    def __init__(self, text: str, code: int = 0, peer: int = 0, queue: int = 0,
                 reason: str = "NONE", used: int = 0, limit: int = 0) -> None:
        super().__init__(text)
        self.code, self.peer, self.queue, self.reason = code, peer, queue, reason
        self.used, self.limit = used, limit


class WouldBlock(RingroadError):
    """There is no room now. `reason` says where."""


class NotConnected(RingroadError):
    """The link to `peer` is down."""


class Disconnected(RingroadError):
    """The dataplane is gone, or this process is a fork of the one that attached. Node.reconnect()
    attaches again."""


class TimedOut(RingroadError, TimeoutError):
    """No answer came in time."""


class Undelivered(TimedOut):
    """No program got the request. `reason` is "NO_RECEIVER" or "NOT_SENT". It counts as TimedOut,
    since nothing will come in time."""


class RegistryError(RingroadError):
    """The registry's answer, or why there is none."""


class RegistryTimedOut(RegistryError, TimedOut):
    """No answer came in time. A write may have been done, or may still be."""


class HistoryLost(RegistryError):
    """What was asked for is no longer kept, or lies ahead of a registry that was restored.

    Read the keys again, and watch from there.
    """


class Unsupported(RingroadError):
    """libringroad is missing or of another release, or the cluster keeps no streams."""


class AgentError(RingroadError):
    """An error of an agent. After publish() and submit(), `written` says how many are done."""
    written = 0


class AgentTimedOut(AgentError, TimedOut):
    """Nothing came in time. A write or a call may have been done."""


class NoReceiver(AgentError):
    """No agent has or serves that name. Nobody got the call."""


class Failed(AgentError):
    """The other agent reports an error, or is gone. A handler raises it to refuse a request."""


class Retry(Failed):
    """A handler raises it to have its job tried again `after` so many seconds."""

    def __init__(self, why: str = "", after: float = 1) -> None:
        if not 0 <= after <= 1e9:
            raise ValueError(f"after is a time in seconds, not {after!r}")
        super().__init__(why)
        self.after = after


class Postpone(Retry):
    """As Retry, but it uses no attempt: for a rate limit, or a service that is down."""


class Reject(Failed):
    """A handler raises it to fail its job for good."""


class Pass(Failed):
    """A handler raises it to leave a request to another agent. A job uses no attempt."""

    def __init__(self, why: str = "") -> None:
        super().__init__(why)


class NameTaken(AgentError):
    """Another agent has the name."""


class Full(AgentError):
    """A topic, queue or disk is full, or a limit of the cluster is reached. The text says which."""


class TooLarge(AgentError, ValueError):
    """The data is larger than Agent.data_bytes_max."""


class InvalidArgument(AgentError, ValueError):
    """A bad name, or a number out of range."""


class NotFound(AgentError):
    """There is no such topic or queue, or no such job."""


class Expired(NotFound):
    """The job has ended, but its result is no longer kept."""


class Lost(AgentError):
    """The agent does not lead any more."""


class Unavailable(AgentError):
    """There is no node, or it has no leader, quorum or consensus."""


class Denied(AgentError):
    """The node's /rights do not let this user do that with this name."""


class NotLast(AgentError):
    """The topic ends elsewhere than publish_if_last() expects. Nothing was published."""
    last = 0  # its last position


class Closed(AgentError, ValueError):
    """The agent was closed, or what the call is about."""


class AgentUnsupported(AgentError, Unsupported):
    """The cluster keeps no streams."""


class AgentDisconnected(AgentError, Disconnected):
    """The agent belongs to the process that forked this one."""


_CLASSES: dict[int, type[RingroadError]] = {
    WOULD_BLOCK: WouldBlock, DISCONNECTED: Disconnected, NOT_CONNECTED: NotConnected,
    TIMEOUT: TimedOut}

_REGISTRY_CLASSES: dict[int, type[RegistryError]] = {
    REGISTRY_TIMED_OUT: RegistryTimedOut, REGISTRY_COMPACTED: HistoryLost}

_AGENT_CLASSES: dict[int, type[AgentError]] = {
    AGENT_TIMEOUT: AgentTimedOut, -2: NoReceiver, AGENT_FAILED: Failed, -4: NameTaken, -5: Full,
    -6: TooLarge, AGENT_INVALID: InvalidArgument, AGENT_NOT_FOUND: NotFound, -9: Lost,
    -10: Unavailable, -11: AgentUnsupported, AGENT_CLOSED: Closed,
    AGENT_DISCONNECTED: AgentDisconnected, -15: Denied, -16: NotLast}


def is_node_away(error: RingroadError) -> bool:
    """Whether an attachment has failed because the dataplane does not run."""
    has_net_code = not isinstance(error, (AgentError, RegistryError))
    return has_net_code and error.code in (UNAVAILABLE, DISCONNECTED)


def last_error(library: ctypes.CDLL) -> RingroadError:
    """The last error of this thread."""
    details = library.dist_net_error_details()
    reason = library.dist_net_reason_name(details.reason).decode()
    return _CLASSES.get(details.error, RingroadError)(
        library.dist_net_last_error().decode(errors="replace"), details.error, details.node,
        details.priority, reason.removeprefix("DIST_NET_REASON_"), details.used, details.limit)


def registry_error(library: ctypes.CDLL, code: int, registry: ctypes.c_void_p) -> RegistryError:
    """Of the call that this registry has just made."""
    reason = library.dist_registry_reason(registry).decode(errors="replace")
    text = library.dist_registry_strerror(code).decode() + (f": {reason}" if reason else "")
    kind = _REGISTRY_CLASSES.get(code, RegistryError)
    return kind(text, code, reason=text)


def agent_error(library: ctypes.CDLL, code: int, text: str | None = None) -> AgentError:
    """With that text, or else with that of this thread's last error."""
    if code == AGENT_DISCONNECTED:
        text = f"this agent {FORK_ADVICE}"
    elif text is None:
        text = library.dist_agent_last_error().decode(errors="replace")
    reason = library.dist_agent_strerror(code).decode().removeprefix("DIST_AGENT_")
    return _AGENT_CLASSES.get(code, AgentError)(text, code, reason=reason)

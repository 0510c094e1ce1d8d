"""Turns the arguments of an agent's methods into those of dist_agent.h.

It refuses what ctypes would cut or wrap in silence. The library checks the rest.
"""
from __future__ import annotations

import datetime
import math
import os
import re
import time
import typing

from ringroad.errors import AGENT_INVALID, AgentError, agent_error
from ringroad.library import (AgentFollow, AgentKeep, AgentQueueSettings, AgentWrite, Buffer,
                              buffer_of, load)

TIMEOUT = 10  # longer than an election, a restart of the node, or the lease of a killed agent
Data = Buffer  # or a str, which is sent as UTF-8
Kind = typing.Literal["topic", "queue", "inbox", "dead letters"]
_NO_AGE, _ALL_COPIES = (1 << 64) - 1, (1 << 32) - 1
Copies = typing.Union[int, typing.Literal["all"]]
WhenFull = typing.Literal["keep_unread", "drop", "wait", "refuse"]
Since = typing.Union[typing.Literal["now", "beginning"], int, datetime.datetime]

KINDS = ("topic", "queue", "inbox", "dead letters")  # as dist_agent_stream_t
_NO_SIZE = 1 << 60
WHEN_FULL = (None, "drop", "wait", "refuse", "keep_unread")  # as dist_agent_full_t
_FROM_NOW, _FROM_BEGINNING, _FROM_POSITION, _FROM_TIME = range(4)
_BYTES = {"B": 1, "kB": 10**3, "KB": 10**3, "MB": 10**6, "GB": 10**9, "TB": 10**12,
          "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}
_MILLISECONDS = {"ms": 1, "s": 1000, "min": 60_000, "h": 3_600_000, "d": 86_400_000}
_FOR_EVER = 1e9  # seconds


def invalid(text: str) -> AgentError:
    return agent_error(load(), AGENT_INVALID, text)


def node_of(node: int, config: str | None, socket: str | None) -> int:
    """$RINGROAD_NODE if no argument names a node. With 0, the library finds the only one."""
    if node or config is not None or socket is not None:
        return node
    text = os.environ.get("RINGROAD_NODE") or "0"
    if not text.isdecimal():
        raise invalid(f"RINGROAD_NODE is the number of a node, not {text!r}")
    return int(text)


def bytes_of(data: Data) -> bytes:
    """A copy, unless it cannot change. A write may outlast its call, after ctrl-C."""
    if isinstance(data, bytes):
        return data
    if isinstance(data, str):
        return data.encode()
    return buffer_of(data, "bytes, another buffer or a str").tobytes()


def sized(data: Data) -> tuple[bytes, int]:
    whole = bytes_of(data)
    return whole, len(whole)


def name_of(name: str) -> bytes:
    if not isinstance(name, str):
        raise TypeError(f"a name is a str, not {type(name).__name__}")
    if "\0" in name:
        raise invalid(f"the name {name!r} has a control character")
    return name.encode(errors="surrogatepass")  # the library refuses those


def maybe_name_of(name: str | None) -> bytes | None:
    return None if name is None else name_of(name)


def text_of(text: bytes | None) -> str:
    return (text or b"").decode(errors="replace")


def count_of(number: float, what: str, most: int = 0xffffffff, least: int = 1) -> int:
    if not least <= number <= most:
        raise invalid(f"{what} is {least:,} to {most:,}, not {number:,}")
    return math.ceil(number)


def job_id_of(number: int) -> int:
    return count_of(number, "a job's id", (1 << 64) - 1, least=0)


def _duration_ms(seconds: float, what: str, least: int = 1) -> int:
    return count_of(seconds * 1000, f"{what}, in ms,", int(_FOR_EVER) * 1000, least)


def write_of(key: str | None, key_window: float | None, delay: float = 0) -> AgentWrite:
    window_ms = 0 if key_window is None else _duration_ms(key_window, "key_window")
    return AgentWrite(maybe_name_of(key), window_ms, _duration_ms(delay, "delay", least=0))


def queue_settings_of(paused: bool | None = None, rate: float | None = None,
                      backoff: float | None = None, backoff_max: float | None = None,
                      results: float | None = None) -> tuple[AgentQueueSettings, int]:
    """The settings, and a DIST_AGENT_SET_ bit for each one that is given."""
    settings = AgentQueueSettings(bool(paused), rate or 0)
    if backoff is not None:
        settings.backoff_ms = _duration_ms(backoff, "backoff")
    if backoff_max is not None:
        settings.backoff_max_ms = _duration_ms(backoff_max, "backoff_max")
    if results is not None:
        settings.results_ms = _duration_ms(results, "results", least=0)
    given = (paused, rate, backoff, backoff_max, results)
    return settings, sum(1 << bit for bit, value in enumerate(given) if value is not None)


def choice_of(word: object, what: str, words: tuple[object, ...]) -> int:
    if word not in words:
        raise invalid(f"{what} is one of {', '.join(map(repr, words))}, not {word!r}")
    return words.index(word)


def timeout_ms(seconds: float | None) -> int:
    """None waits for ever. A time that is over does not wait."""
    return -1 if seconds is None or seconds > _FOR_EVER else math.ceil(max(0, seconds) * 1000)


def deadline_in(seconds: float | None) -> float:
    """On the clock of time.monotonic()."""
    return math.inf if seconds is None else time.monotonic() + seconds


def ms_until(deadline: float) -> int:
    return timeout_ms(deadline - time.monotonic())


def seconds_until(deadline: float) -> float | None:
    """None: there is no deadline."""
    left = deadline - time.monotonic()
    return None if left > _FOR_EVER else max(0, left)


def keep_of(keep: str | None, when_full: WhenFull | None, attempts: int | None,
            patience: float | None, copies: Copies | None) -> AgentKeep:
    """`keep` is a size, a time, or both with a comma between them."""
    limits = AgentKeep(when_full=choice_of(when_full, "when_full", WHEN_FULL))
    for part in [] if keep is None else str(keep).split(","):
        match = re.fullmatch(r"\s*([0-9]+(?:\.[0-9]+)?)\s*(\w+)\s*", part)
        number, unit = (float(match[1]), match[2]) if match else (0, "")
        if part.strip() == "forever" and not limits.age_max_ms:
            limits.age_max_ms = _NO_AGE
        elif part.strip() == "any size" and not limits.bytes_max:
            limits.bytes_max = _NO_SIZE
        elif unit in _BYTES and not limits.bytes_max:
            limits.bytes_max = count_of(number * _BYTES[unit], "keep, in bytes,", 1 << 62)
        elif unit in _MILLISECONDS and not limits.age_max_ms:
            limits.age_max_ms = count_of(number * _MILLISECONDS[unit], "keep, in ms,", 1 << 42)
        else:
            raise invalid(f'keep is like "1 GiB", "10 min" or "1 GiB, 10 min", not {keep!r}; '
                          f"the units are {', '.join([*_BYTES, *_MILLISECONDS])}")
    if attempts is not None:
        limits.attempts_max = count_of(attempts, "attempts", 1000)
    if patience is not None:
        limits.patience_ms = count_of(patience * 1000, "patience, in ms,")
    if copies is not None:
        limits.copies = _ALL_COPIES if copies == "all" else count_of(copies, "copies", 5)
    return limits


def follow_of(kind: Kind, since: Since, name: str | None) -> AgentFollow:
    if isinstance(since, datetime.datetime):
        start, at = _FROM_TIME, min(max(0, round(since.timestamp() * 1e6) * 1000), 1 << 63)
    elif isinstance(since, int):
        start, at = _FROM_POSITION, count_of(since, "a position", 1 << 63, least=0)
    elif since in ("now", "beginning"):
        start, at = _FROM_NOW if since == "now" else _FROM_BEGINNING, 0
    else:
        raise invalid(f'since is "now", "beginning", a position or a datetime, not {since!r}')
    return AgentFollow(KINDS.index(kind), start, at, maybe_name_of(name))

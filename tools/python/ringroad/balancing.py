"""Chooses a node, or an instance of a service, for a piece of work. It goes by what the cluster
and this program know of them."""
from __future__ import annotations

import contextlib
import ctypes
import time
import typing

from ringroad.errors import NotConnected, RingroadError, TimedOut, last_error
from ringroad.library import BalancerInstance, BalancerRequest, load

# Algorithms of load_balancer.h.
ROUND_ROBIN, LEAST_LOADED, LATENCY, ADAPTIVE, CONSISTENT_HASH = range(5)


class Instance(typing.NamedTuple):
    """Where to send a request."""
    node: int
    message_type: int


def start(node: int = 0, *, config: str | None = None) -> None:
    """Call this first. `node` or `config` says whose view to take, on a machine with several. A
    process has one view: another node raises an error."""
    library = load()
    if (node or config) and library.dist_net_init(node, config.encode() if config else None, None,
                                                  None):
        raise last_error(library)
    if library.load_balancer_init():
        raise last_error(library)


def choose(algorithm: int = ADAPTIVE, *, key: bytes = b"", service: str = "",
           among: typing.Iterable[int] = (), besides: typing.Iterable[int] = ()) -> int:
    """A healthy node. `key` is for CONSISTENT_HASH, which takes the same node for the same key.

    `service` means: only nodes that have it. `among` and `besides` are nodes that may be chosen,
    and that may not. Raises an error when there is none.
    """
    library, node = load(), ctypes.c_uint32()
    request = _request(algorithm, key=key, service=service, among=among, besides=besides)
    if library.load_balancer_select(request, node, 1) != 1:
        raise last_error(library)
    return node.value


def report(node: int, seconds: float | None) -> None:
    """How long a chosen node took to answer; None: it failed. Each choice needs one report, or is
    taken back."""
    load().load_balancer_report_request_result(node, *_result(seconds))


def take_back(node: int) -> None:
    """The chosen node was not asked after all, such as without room to send. That is no failure.
    Other nodes are preferred for a moment, also those of other zones."""
    load().load_balancer_take_back(node)


@contextlib.contextmanager
def chosen(algorithm: int = ADAPTIVE, **choice: typing.Any) -> typing.Iterator[int]:
    """Chooses a node for the block, and reports its time, or its failure when the block raises.

    What says nothing of the node takes the choice back: no room to send, an interrupted program, a
    cancelled task."""
    if choice.get("service"):
        with instance(algorithm=algorithm, **choice) as one:
            yield one.node
        return
    node = choose(algorithm, **choice)
    with _reported(lambda seconds: report(node, seconds), lambda: take_back(node)):
        yield node


@contextlib.contextmanager
def instance(service: str, algorithm: int = ADAPTIVE, *, key: bytes = b"",
             among: typing.Iterable[int] = (),
             besides: typing.Iterable[int] = ()) -> typing.Iterator[Instance]:
    """As chosen(), but for an instance of the service with that type. The result counts for that
    instance alone."""
    library, one = load(), BalancerInstance()
    request = _request(algorithm, key=key, service=service, among=among, besides=besides)
    if library.load_balancer_select_instances(request, one, 1) != 1:
        raise last_error(library)
    with _reported(
            lambda seconds: library.load_balancer_report_instance_result(one, *_result(seconds)),
            lambda: library.load_balancer_take_instance_back(one)):
        yield Instance(one.node, one.message_type)


@contextlib.contextmanager
def _reported(on_result: typing.Callable[[float | None], None],
              on_nothing: typing.Callable[[], None]) -> typing.Iterator[None]:
    begun = time.monotonic()
    try:
        yield
    except BaseException as error:
        if _is_failure(error):
            on_result(None)
        else:
            on_nothing()
        raise
    on_result(time.monotonic() - begun)


def _request(algorithm: int, *, key: bytes, service: str, among: typing.Iterable[int],
             besides: typing.Iterable[int]) -> BalancerRequest:
    return BalancerRequest(algorithm, 0, 0, key or None, len(key), service.encode() or None,
                           _mask(among), _mask(besides), None)


def _result(seconds: float | None) -> tuple[bool, int]:
    return seconds is not None, int((seconds or 0) * 1e9)


def _is_failure(error: BaseException) -> bool:
    if isinstance(error, RingroadError):
        return isinstance(error, (NotConnected, TimedOut))
    return isinstance(error, Exception)


def _mask(nodes: typing.Iterable[int]) -> int:
    return sum({1 << (node - 1) for node in nodes})

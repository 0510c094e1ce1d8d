"""Which services run in the cluster, where they are, and how to reach them.

Each has a message type of its own: bind it to serve, send to it to ask.
"""
from __future__ import annotations

import contextlib
import ctypes
import typing

from ringroad.errors import TIMEOUT, last_error
from ringroad.library import Endpoint, FoundService, ServiceQuery, load
from ringroad.waiting import SLICE

_METADATA_MAX, _SERVICES_MAX = 4096, 10000


class Service(typing.NamedTuple):
    type: str
    name: str
    node: int
    zone: str
    message_type: int
    is_reachable: bool  # this node has a link to its node
    endpoints: list[tuple[str, int]]  # where else it listens
    metadata: str


def start(node: int = 0) -> None:
    """Call this first. `node` says whose view to take, on a machine with several. A process has one
    view: another node raises an error."""
    library = load()
    if library.service_discovery_init(node, None):
        raise last_error(library)


@contextlib.contextmanager
def registered(kind: str, name: str, *, endpoints: typing.Sequence[tuple[str, int]] = (),
               metadata: str = "") -> typing.Iterator[int]:
    """Registers a service for the block. Yields the message type to bind."""
    library, own = load(), (kind.encode(), name.encode())
    places = (Endpoint * len(endpoints))(
        *(Endpoint(host.encode(), port) for host, port in endpoints))
    if library.service_discovery_register_service(*own, places, len(endpoints), metadata.encode()):
        raise last_error(library)
    try:
        yield library.service_discovery_get_message_type(*own)
    finally:
        library.service_discovery_deregister_service(*own)


def find(kind: str = "", *, name: str = "", zone: str = "", metadata: str = "",
         node: int = 0) -> list[Service]:
    """The services that match, in no order. Arguments that are empty match all. `metadata` has
    words that must all be there."""
    library = load()
    query = ServiceQuery(*(text.encode() or None for text in (kind, name, zone, metadata)), node)
    room = 64
    while True:
        found = (FoundService * room)()
        count = library.service_discovery_lookup(query, found, room, None)
        if count < 0:
            raise last_error(library)
        if count < room or room >= _SERVICES_MAX:
            return [_service(one) for one in found[:count]]
        room *= 4


def _service(found: FoundService) -> Service:
    text = ctypes.create_string_buffer(_METADATA_MAX + 1)
    load().service_discovery_get_metadata(found, text, len(text))
    endpoints = [(one.address.decode(), one.port) for one in found.endpoints[:found.endpoint_count]]
    return Service(found.type.decode(), found.name.decode(), found.node, found.zone.decode(),
                   found.message_type, found.is_reachable, endpoints,
                   text.value.decode(errors="replace"))


def changes(timeout: float | None = None) -> typing.Iterator[None]:
    """Yields at once, and then whenever services came, went or changed. Look them up again then.
    Ends when there was no change for `timeout` seconds."""
    library, version, waited = load(), ctypes.c_uint64(), 0.0
    while timeout is None or waited < timeout:
        error = library.service_discovery_watch(version, int(SLICE * 1000))
        if error == TIMEOUT:
            waited += SLICE
        elif error:
            raise last_error(library)
        else:
            yield
            waited = 0.0


def is_partitioned() -> bool:
    """Several nodes are lost to this one, or its side has no majority."""
    return bool(load().service_discovery_is_partitioned())


def has_quorum() -> bool:
    """A majority of the cluster has agreed with this node of late."""
    return bool(load().service_discovery_has_quorum())

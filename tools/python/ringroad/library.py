"""libringroad by ctypes: structs and functions as dist_net.h, dist_registry.h, dist_agent.h,
dist_service.h, load_balancer.h and service_discovery.h declare them.

ctypes releases the interpreter lock during each call.
"""
from __future__ import annotations

import contextlib
import ctypes
import functools
import re
import typing
from ctypes import POINTER, c_bool, c_char, c_char_p, c_float, c_int, c_int32, c_int64, c_size_t
from ctypes import c_double, c_uint16, c_uint32, c_uint64, c_void_p

from ringroad.errors import Unsupported

NAME = "libringroad.so.0"
RELEASE = "0.6.0"  # as in meson.build; pyproject.toml reads it
Library = typing.Any  # a ctypes.CDLL whose functions have their types
Buffer = typing.Any  # bytes, a bytearray, a memoryview, an array, a numpy array


class Options(ctypes.Structure):
    _fields_ = [("config_file", c_char_p), ("socket", c_char_p), ("name", c_char_p),
                ("node_id", c_uint32), ("flags", c_uint32)]


class ErrorDetails(ctypes.Structure):
    _fields_ = [("error", c_int), ("reason", c_int), ("node", c_uint32), ("priority", c_uint32),
                ("used", c_uint64), ("limit", c_uint64)]


class NodeInfo(ctypes.Structure):
    _fields_ = [("node_id", c_uint32), ("application_id", c_uint32), ("bind_address", c_char * 16),
                ("bind_port", c_uint16), ("message_bytes_max", c_uint32), ("peer_count", c_uint32),
                ("peers", c_uint32 * 64), ("connected", c_bool * 64)]


class Outgoing(ctypes.Structure):
    _fields_ = [("node", c_uint32), ("type", c_uint32), ("priority", c_uint32),
                ("flags", c_uint32), ("token", c_uint64), ("payload", c_char_p),
                ("size", c_size_t), ("accepted", c_uint32)]


class Claimed(ctypes.Structure):
    _fields_ = [("data", c_void_p), ("size", c_size_t), ("reserved", c_uint32 * 2)]


class OutcomeReport(ctypes.Structure):
    _fields_ = [("token", c_uint64), ("node", c_uint32), ("outcome", c_int), ("error", c_int)]


class Received(ctypes.Structure):
    _fields_ = [("payload", c_void_p), ("size", c_size_t), ("sender", c_uint32),
                ("type", c_uint32), ("priority", c_uint32), ("handle", c_uint32)]


class RegistryResult(ctypes.Structure):
    _fields_ = [("revision", c_uint64), ("version", c_uint64), ("deleted", c_uint32),
                ("more", c_bool)]


class RegistryItem(ctypes.Structure):
    _fields_ = [("key", c_void_p), ("key_size", c_size_t), ("value", c_void_p),
                ("value_size", c_size_t), ("created", c_uint64), ("modified", c_uint64),
                ("version", c_uint64), ("lease", c_uint64)]


class RegistryCompare(ctypes.Structure):
    _fields_ = [("condition", c_int), ("revision", c_uint64), ("expected", c_char_p),
                ("expected_size", c_size_t)]


class RegistryEvent(ctypes.Structure):
    _fields_ = [("type", c_int), ("item", RegistryItem)]


class RegistryWatch(ctypes.Structure):
    _fields_ = [("next_revision", c_uint64), ("next_skip", c_uint32), ("count", c_uint32),
                ("compacted", c_uint64)]


class RegistryEntry(ctypes.Structure):
    _fields_ = [("position", c_uint64), ("data", c_void_p), ("size", c_size_t)]


class RegistryWrite(ctypes.Structure):
    _fields_ = [("token", c_uint64), ("error", c_int), ("revision", c_uint64),
                ("version", c_uint64), ("position", c_uint64)]


class ServiceReply(ctypes.Structure):
    _fields_ = [("number", c_uint64), ("error", c_int), ("data", c_void_p), ("size", c_size_t)]


class BalancerRequest(ctypes.Structure):
    _fields_ = [("algorithm", c_int), ("outstanding_max", c_uint32), ("flags", c_uint32),
                ("session_keys", c_char_p), ("key_len", c_size_t), ("service", c_char_p),
                ("among", c_uint64), ("except", c_uint64), ("weights", POINTER(c_float))]


class BalancerInstance(ctypes.Structure):
    _fields_ = [("node", c_uint32), ("message_type", c_uint32), ("reserved", c_uint64 * 2)]


class Endpoint(ctypes.Structure):
    _fields_ = [("address", c_char * 64), ("port", c_uint16)]


class ServiceQuery(ctypes.Structure):
    _fields_ = [("type", c_char_p), ("name", c_char_p), ("zone", c_char_p),
                ("metadata", c_char_p), ("node", c_uint32)]


class FoundService(ctypes.Structure):
    _fields_ = [("type", c_char * 56), ("name", c_char * 56), ("zone", c_char * 64),
                ("node", c_uint32), ("message_type", c_uint32), ("registered_ms", c_uint64),
                ("is_reachable", c_bool), ("endpoint_count", c_uint32),
                ("endpoints", Endpoint * 16)]


class AgentBytes(ctypes.Structure):
    _fields_ = [("data", c_char_p), ("size", c_size_t)]


class AgentMessage(ctypes.Structure):
    _fields_ = [("kind", c_int), ("data", c_void_p), ("size", c_size_t), ("name", c_char_p),
                ("sender", c_char_p), ("position", c_uint64), ("missed", c_uint64),
                ("id", c_uint64), ("time_ns", c_uint64), ("attempt", c_uint32), ("node", c_uint32),
                ("error", c_int), ("headers", AgentBytes), ("last_error", c_char_p),
                ("history", c_uint64), ("state", c_int), ("request", c_uint64)]


class AgentKeep(ctypes.Structure):
    _fields_ = [("bytes_max", c_uint64), ("age_max_ms", c_uint64), ("when_full", c_int),
                ("attempts_max", c_uint32), ("patience_ms", c_uint32), ("copies", c_uint32)]


class AgentPost(ctypes.Structure):
    _fields_ = [("kind", c_int), ("flags", c_uint32), ("name", c_char_p), ("to", c_char_p),
                ("headers", AgentBytes), ("data", AgentBytes), ("last", c_uint64),
                ("token", c_uint64)]


class AgentWritten(ctypes.Structure):
    _fields_ = [("count", c_uint64), ("first", c_uint64)]


class AgentFollow(ctypes.Structure):
    _fields_ = [("kind", c_int), ("from", c_int), ("at", c_uint64), ("follower", c_char_p)]


class AgentQueueSettings(ctypes.Structure):
    _fields_ = [("is_paused", c_bool), ("rate", c_double), ("backoff_ms", c_uint64),
                ("backoff_max_ms", c_uint64), ("results_ms", c_uint64)]


class AgentStreamInfo(ctypes.Structure):
    _fields_ = [("name", c_char_p), ("keep", AgentKeep), ("first", c_uint64), ("last", c_uint64),
                ("bytes", c_uint64), ("waiting", c_uint64), ("in_work", c_uint64),
                ("oldest_age_ms", c_uint64), ("followers", c_uint32), ("slowest", c_char_p),
                ("delayed", c_uint64), ("queue", AgentQueueSettings), ("deleted", c_uint64)]


class AgentWrite(ctypes.Structure):
    _fields_ = [("key", c_char_p), ("key_window_ms", c_uint64), ("delay_ms", c_uint64),
                ("reserved", c_uint64 * 5)]


class AgentJob(ctypes.Structure):
    _fields_ = [("id", c_uint64), ("state", c_int), ("state_name", c_char_p),
                ("attempts", c_uint32), ("due_in_ms", c_uint64), ("time_ns", c_uint64),
                ("size", c_size_t), ("sender", c_char_p), ("last_error", c_char_p),
                ("position", c_uint64)]


VisitJob = ctypes.CFUNCTYPE(None, c_void_p, POINTER(AgentJob))
VisitStream = ctypes.CFUNCTYPE(None, c_void_p, POINTER(AgentStreamInfo))
VisitAgent = ctypes.CFUNCTYPE(None, c_void_p, c_char_p, c_uint32, c_char_p)

_ITEM, _KEY = POINTER(RegistryItem), (c_char_p, c_size_t)
_RESULT = POINTER(RegistryResult)
_MADE, _WRITTEN = POINTER(c_void_p), POINTER(AgentWritten)
_ENTRIES = (POINTER(AgentBytes), c_size_t)
Functions = dict[str, tuple[typing.Any, ...]]
# The type of the result, then those of the arguments.
FUNCTIONS: Functions = {
    "dist_net_init": (c_int, c_uint32, c_char_p, c_char_p, c_char_p),
    "dist_net_open": (c_int, POINTER(Options), POINTER(c_void_p)),
    "dist_net_close": (None, c_void_p),
    "dist_net_get_node_info": (c_int, c_void_p, POINTER(NodeInfo)),
    "dist_net_send": (c_uint32, c_void_p, POINTER(Outgoing), c_uint32),
    "dist_net_claim": (c_int, c_void_p, c_size_t, POINTER(Claimed)),
    "dist_net_commit": (c_int, c_void_p, POINTER(Claimed), POINTER(Outgoing)),
    "dist_net_abandon": (None, c_void_p, POINTER(Claimed)),
    "dist_net_poll_outcomes": (c_int32, c_void_p, POINTER(OutcomeReport), c_uint32),
    "dist_net_bind": (c_int, c_void_p, c_uint32, c_int),
    "dist_net_unbind": (c_int, c_void_p, c_uint32, c_int),
    "dist_net_receive": (c_int32, c_void_p, POINTER(Received), c_uint32),
    "dist_net_release": (None, c_void_p, POINTER(Received), c_uint32),
    "dist_net_wait": (c_int, c_void_p, c_int64),
    "dist_net_event_fd": (c_int, c_void_p),
    "dist_net_arm": (c_bool, c_void_p),
    "dist_net_disarm": (None, c_void_p),
    "dist_net_outcome_name": (c_char_p, c_int),
    "dist_net_reason_name": (c_char_p, c_int),
    "dist_net_strerror": (c_char_p, c_int),
    "dist_net_last_error": (c_char_p,),
    "dist_net_error_details": (ErrorDetails,),
    "dist_net_accepted_nodes": (c_uint64,),
    "dist_service_connect": (c_int, POINTER(Options), c_char_p, c_char_p, c_uint32, c_int64,
                             POINTER(c_void_p)),
    "dist_service_disconnect": (None, c_void_p),
    "dist_service_last_number": (c_uint64, c_void_p),
    "dist_service_submit": (c_int, c_void_p, c_char_p, c_size_t, POINTER(c_uint64)),
    "dist_service_poll_replies": (c_int32, c_void_p, POINTER(ServiceReply), c_uint32, c_int64),
    "dist_registry_open": (c_int, POINTER(Options), POINTER(c_void_p)),
    "dist_registry_close": (None, c_void_p),
    "dist_registry_strerror": (c_char_p, c_int),
    "dist_registry_reason": (c_char_p, c_void_p),
    "dist_registry_event_name": (c_char_p, c_int),
    "dist_registry_put": (c_int, c_void_p, *_KEY, *_KEY, c_uint64, c_uint32, _RESULT),
    "dist_registry_get": (c_int, c_void_p, *_KEY, c_int, c_uint32, _ITEM),
    "dist_registry_delete": (c_int, c_void_p, *_KEY, c_uint32, _RESULT),
    "dist_registry_compare_and_swap": (c_int, c_void_p, *_KEY, POINTER(RegistryCompare), *_KEY,
                                       c_uint64, c_uint32, _RESULT),
    "dist_registry_range": (c_int, c_void_p, *_KEY, *_KEY, c_int, c_uint32, _ITEM,
                            POINTER(c_uint32), POINTER(c_bool)),
    "dist_registry_lease_grant": (c_int, c_void_p, c_uint64, c_uint32, POINTER(c_uint64)),
    "dist_registry_lease_keep_alive": (c_int, c_void_p, c_uint64, c_uint32),
    "dist_registry_lease_revoke": (c_int, c_void_p, c_uint64, c_uint32, _RESULT),
    "dist_registry_watch": (c_int, c_void_p, *_KEY, *_KEY, c_uint32, POINTER(RegistryEvent),
                            c_uint32, POINTER(RegistryWatch)),
    "dist_registry_append": (c_int, c_void_p, *_KEY, c_uint32, POINTER(c_uint64)),
    "dist_registry_read_log": (c_int, c_void_p, c_uint64, c_uint32, POINTER(RegistryEntry),
                               POINTER(c_uint32), POINTER(c_uint64)),
    "dist_registry_revision": (c_uint64, c_void_p),
    "dist_registry_lease_hold": (c_int, c_void_p, c_uint64, c_uint32, POINTER(c_uint64)),
    "dist_registry_poll_writes": (c_int, c_void_p, c_uint32, POINTER(RegistryWrite),
                                  POINTER(c_uint32)),
    "dist_registry_last_stored": (c_int, c_void_p, c_uint32, POINTER(c_uint64)),
    "dist_registry_propose_async": (c_int, c_void_p, *_KEY, c_uint32, c_uint64),
    "dist_registry_put_async": (c_int, c_void_p, *_KEY, *_KEY, c_uint64, c_uint32, c_uint64),
    "load_balancer_init": (c_int,),
    "load_balancer_select": (c_uint32, POINTER(BalancerRequest), POINTER(c_uint32), c_uint32),
    "load_balancer_report_request_result": (None, c_uint32, c_bool, c_uint64),
    "load_balancer_take_back": (None, c_uint32),
    "load_balancer_select_instances": (c_uint32, POINTER(BalancerRequest),
                                       POINTER(BalancerInstance), c_uint32),
    "load_balancer_report_instance_result": (None, POINTER(BalancerInstance), c_bool, c_uint64),
    "load_balancer_take_instance_back": (None, POINTER(BalancerInstance)),
    "service_discovery_init": (c_int, c_uint32, c_char_p),
    "service_discovery_register_service": (c_int, c_char_p, c_char_p, POINTER(Endpoint), c_uint32,
                                           c_char_p),
    "service_discovery_deregister_service": (c_int, c_char_p, c_char_p),
    "service_discovery_get_message_type": (c_uint32, c_char_p, c_char_p),
    "service_discovery_is_partitioned": (c_bool,),
    "service_discovery_has_quorum": (c_bool,),
    "service_discovery_lookup": (c_int32, POINTER(ServiceQuery), POINTER(FoundService), c_uint32,
                                 c_void_p),
    "service_discovery_get_metadata": (c_size_t, POINTER(FoundService), c_char_p, c_size_t),
    "service_discovery_watch": (c_int, POINTER(c_uint64), c_uint32),
    "dist_agent_open": (c_int, c_char_p, POINTER(Options), c_uint32, c_int64, _MADE),
    "dist_agent_close": (None, c_void_p),
    "dist_agent_interrupt": (None, c_void_p),
    "dist_agent_strerror": (c_char_p, c_int),
    "dist_agent_last_error": (c_char_p,),
    "dist_agent_name": (c_char_p, c_void_p),
    "dist_agent_data_bytes_max": (c_size_t, c_void_p),
    "dist_agent_take": (c_int, c_void_p, c_int64, _MADE, c_size_t, POINTER(c_size_t)),
    "dist_agent_start": (c_int, c_void_p, c_uint64),
    "dist_agent_notify": (None, c_void_p, c_void_p, c_void_p),
    "dist_agent_release": (None, c_void_p),
    "dist_agent_source_stop": (None, c_void_p),
    "dist_agent_source_close": (None, c_void_p),
    "dist_agent_serve": (c_int, c_void_p, c_char_p, c_uint32, c_int64, _MADE),
    "dist_agent_inbox": (c_int, c_void_p, c_uint32, _MADE),
    "dist_agent_finish": (c_int, c_void_p, *_KEY),
    "dist_agent_reply_part": (c_int, c_void_p, *_KEY),
    "dist_agent_fail": (c_int, c_void_p, c_char_p),
    "dist_agent_retry": (c_int, c_void_p, c_uint64, c_char_p),
    "dist_agent_reject": (c_int, c_void_p, c_char_p),
    "dist_agent_pass": (c_int, c_void_p),
    "dist_agent_revoked": (c_bool, c_void_p),
    "dist_agent_extend": (c_int, c_void_p),
    "dist_agent_begin_call": (c_int, c_void_p, c_char_p, *_KEY, c_int64, _MADE),
    "dist_agent_audience": (c_uint32, c_void_p, c_char_p),
    "dist_agent_declare": (c_int, c_void_p, c_int, c_char_p, POINTER(AgentKeep), c_int64),
    "dist_agent_remove": (c_int, c_void_p, c_int, c_char_p, c_char_p, c_int64),
    "dist_agent_consume": (c_int, c_void_p, c_char_p, POINTER(AgentFollow), c_uint32, c_int64,
                           _MADE),
    "dist_agent_follow": (c_int, c_void_p, c_char_p, POINTER(AgentFollow), c_int64, _MADE),
    "dist_agent_results": (c_int, c_void_p, c_int64, _MADE),
    "dist_agent_submit_with": (c_int, c_void_p, c_char_p, *_ENTRIES, c_void_p, POINTER(AgentWrite),
                               c_int64, _WRITTEN),
    "dist_agent_publish_with": (c_int, c_void_p, c_char_p, *_ENTRIES, POINTER(AgentWrite), c_int64,
                                _WRITTEN),
    "dist_agent_inspect": (c_int, c_void_p, c_char_p, c_uint64, c_int64, VisitJob, c_void_p),
    "dist_agent_cancel": (c_int, c_void_p, c_char_p, c_uint64, c_int64),
    "dist_agent_resubmit": (c_int, c_void_p, c_int, c_char_p, c_int64, POINTER(c_uint64)),
    "dist_agent_send": (c_int, c_void_p, c_char_p, *_KEY, c_int64),
    "dist_agent_list_streams": (c_int, c_void_p, c_int, c_int64, VisitStream, c_void_p),
    "dist_agent_receipts": (c_int, c_void_p, c_uint32, _MADE),
    "dist_agent_post": (c_int, c_void_p, POINTER(AgentPost), c_size_t, c_void_p, c_void_p),
    "dist_agent_presence": (c_int, c_void_p, c_char_p, c_int64, _MADE),
    "dist_agent_list_agents": (c_int, c_void_p, c_int64, VisitAgent, c_void_p),
    "dist_agent_begin_lead": (c_int, c_void_p, c_char_p, c_int64, _MADE),
    "dist_agent_await_lead": (c_int, c_void_p, _MADE),
    "dist_agent_term_lost": (c_bool, c_void_p),
    "dist_agent_term_number": (c_uint64, c_void_p),
    "dist_agent_term_put": (c_int, c_void_p, *_KEY, *_KEY, c_int64),
    "dist_agent_resign": (None, c_void_p),
    "dist_agent_begin_write": (c_int, c_void_p, c_int, c_char_p, *_ENTRIES, c_void_p,
                               POINTER(AgentWrite), c_int64, _MADE),
    "dist_agent_delete_dead_letter": (c_int, c_void_p, c_char_p, c_uint64, c_int64),
    "dist_agent_job_watcher": (c_int, c_void_p, _MADE),
    "dist_agent_list_jobs": (c_int, c_void_p, c_int, c_char_p, c_uint64, c_uint32, c_int64,
                             VisitJob, c_void_p),
    "dist_agent_postpone": (c_int, c_void_p, c_uint64, c_char_p),
    "dist_agent_resubmit_one": (c_int, c_void_p, c_char_p, c_uint64, c_int64),
    "dist_agent_result": (c_int, c_void_p, c_char_p, c_uint64, c_int64, _MADE),
    "dist_agent_resume": (c_int, c_void_p, c_char_p, POINTER(AgentFollow), c_uint64, c_int64,
                          _MADE),
    "dist_agent_watch_revocations": (c_int, c_void_p, _MADE),
    "dist_agent_set_queue": (c_int, c_void_p, c_char_p, POINTER(AgentQueueSettings), c_uint32,
                             c_int64),
    "dist_agent_skipped": (c_uint64, c_void_p),
    "dist_agent_watch_job": (c_int, c_void_p, c_char_p, c_uint64),
}


def declare(library: Library, functions: Functions) -> Library:
    """Gives the library's functions their types."""
    for name, (result, *arguments) in functions.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return library


def _loaded_release() -> str:
    """From the name of the library's file. Empty for a copy that has another name."""
    with contextlib.suppress(OSError), open("/proc/self/maps", "rb") as maps:
        if found := re.search(rb"/libringroad\.so\.(\d+\.\d+\.\d+)", maps.read()):
            return found[1].decode()
    return ""


@functools.cache
def load() -> Library:
    """Raises Unsupported unless the library is of this package's release."""
    try:
        library = ctypes.CDLL(NAME)
    except OSError as reason:
        raise Unsupported(f"{reason}; install libringroad0, or for a build or a tarball run: "
                          ". DIRECTORY/env") from None
    release = _loaded_release()
    if release in ("", RELEASE):
        with contextlib.suppress(AttributeError):  # it lacks a function
            return declare(library, FUNCTIONS)
    theirs = "another release" if release in ("", RELEASE) else f"release {release}"
    raise Unsupported(f"this Python package is of release {RELEASE}, and {NAME} is of {theirs}; "
                      "fix: install both from one release, or for a build or a tarball run: "
                      ". DIRECTORY/env")


def options(node: int, config: str | None, socket: str | None, name: str | None = None) -> Options:
    """For dist_net_open() and dist_registry_open()."""
    config_file, path, own_name = (
        text.encode() if text is not None else None for text in (config, socket, name))
    return Options(config_file, path, own_name, node, 0)


def buffer_of(data: Buffer, accepted: str = "bytes or another buffer") -> memoryview:
    """Raises a TypeError that says what to pass instead."""
    try:
        return memoryview(data)
    except TypeError:
        raise TypeError(f"expected {accepted}, not {type(data).__name__}; fix: serialize it, for "
                        "example with json.dumps(value).encode()") from None


def pointer_to(payload: Buffer) -> tuple[bytes | int, int, object]:
    """A pointer to the payload's bytes, their number, and what must live as long as the pointer.

    Only a payload that is read-only and no `bytes`, or has gaps, is copied.
    """
    if isinstance(payload, bytes):
        return payload, len(payload), payload
    view = buffer_of(payload)
    if view.readonly or not view.c_contiguous or not view.nbytes:
        copy = view.tobytes()
        return copy, len(copy), copy
    first = ctypes.c_ubyte.from_buffer(view)
    return ctypes.addressof(first), view.nbytes, first


# All messages use this one type, since making a type takes longer than receiving a message. It is
# never read beyond the slice that the caller gets.
_Window = c_char * (1 << 30)


def view_of(address: int | None, size: int, owner: object) -> memoryview:
    """The bytes at that address. `owner` lives as long as any view of them."""
    if not address or not size:
        return memoryview(b"")
    window = _Window.from_address(address)
    window.owner = owner  # type: ignore[attr-defined]
    return memoryview(window).cast("B")[:size]

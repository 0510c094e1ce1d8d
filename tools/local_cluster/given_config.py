"""The --config of init and join: a configuration, or a part of one, that overrides what they write.

Options on the command line override it in turn.
"""
from __future__ import annotations

import json
import os
import typing

from local_cluster.command_line import Options, parse
from local_cluster.console import warn
from local_cluster.node_files import Json
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed

# Settings that are needed before the configuration is written. Each acts as an option of a command.
AS_OPTIONS = {"/cluster/name": "init --name", "/local_node/node_id": "join --node-id",
              "/local_node/bind_address": "init --address"}
# The scripts find these by their place, and tokens need certificates.
FIXED = ("/control/socket", "/security/tls/directory", "/security/tls/issuer",
         "/security/tls/enabled")


def merged(document: Json, changes: Json) -> Json:
    return document | {key: merged(document[key], value) if isinstance(value, dict)
                       and isinstance(document.get(key), dict) else value
                       for key, value in changes.items()}


def take(document: Json, pointer: str) -> typing.Any:
    """Removes a value and returns it. None if there is none."""
    *parents, key = pointer.split("/")[1:]
    for parent in parents:
        document = document[parent] if isinstance(document.get(parent), dict) else {}
    return document.pop(key, None)


def read(options: Options) -> Options:
    """Returns the options with those that the file implies. "--config" has the rest of the file."""
    path = options.get("--config")
    try:
        document = json.loads(read_text(path)) if path else {}
    except ValueError as error:
        raise Failed(f"{path}: is not JSON: {error}", code=2) from None
    ports = document.get("ports", [{}]) if isinstance(document, dict) else None
    if not (isinstance(ports, list) and ports and isinstance(ports[0], dict)) or any(
            not isinstance(document.get(section, {}), dict) for section in (
                "cluster", "local_node", "discovery", "limits", "security", "consensus", "control",
                "gateway", "cpu", "dataplane")):
        raise Failed(f"{path}: is not a configuration, or a part of one",
                     "see configuration.md for its sections", code=2)
    if "ports" in document and "--device" in options:
        raise Failed(f"{path}: has /ports, and --device names another", "leave one out", code=2)
    implied: Options = {}
    values = {usage: take(document, pointer) for pointer, usage in AS_OPTIONS.items()}
    for usage, value in (values | {"init --mtu": ports[0].get("mtu")}).items():
        try:
            implied |= parse([*usage.split(), str(value)])[1] if value is not None else {}
        except Failed as failed:
            raise Failed(f"{path}: as {failed}", code=2) from None
    if document.get("consensus", {}).get("mode") == "byzantine":
        implied["--byzantine"] = True
    for pointer in FIXED:
        if take(document, pointer) not in (None, True):
            warn(f"{path}: {pointer} is ignored, since init and join choose it")
    return implied | options | {"--config": document}


def has_own_port(options: Options) -> bool:
    """Whether the file names a port that the kernel does not serve."""
    return bool(options.get("--config", {}).get("ports", [{}])[0].get("kind", "udp") != "udp")


def check(options: Options, cluster: Json) -> None:
    """Fails if the file is meant for another cluster, or names a log that exists."""
    consensus = options["--config"].get("consensus", {})
    for what, given, actual in (
            ("/cluster/name", options.get("--name"), cluster["name"]),
            ("/local_node/node_id", options.get("--node-id"), cluster["node_id"]),
            ("/consensus/mode", consensus.get("mode"), cluster.get("mode", "raft"))):
        if given is not None and str(given).lower() != str(actual).lower():
            raise Failed(f"--config: {what} is {given}, but has to be {actual} for this node",
                         "correct it, or leave it out", code=2)
    folder = consensus.get("directory")
    if folder is not None and not (isinstance(folder, str) and os.path.isabs(folder)):
        raise Failed("--config: /consensus/directory is not an absolute path", code=2)
    if folder and os.path.lexists(folder) and set(os.listdir(folder)) - {"lost+found"}:
        raise Failed(f"--config: /consensus/directory: {folder} is not empty",
                     "move its files away, or name a new directory", code=2)

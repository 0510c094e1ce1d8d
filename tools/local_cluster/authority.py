"""The issuing key of a machine's node: who has one, and what becomes of it when the node goes."""
from __future__ import annotations

import base64
import contextlib
import hashlib
import os
import pathlib
import re
import tempfile

from local_cluster import members, places, service_files
from local_cluster.console import say
from local_cluster.deployment import Deployment
from local_cluster.waiting import Failed


def _certificates(path: str) -> list[bytes]:
    with contextlib.suppress(OSError, ValueError):
        blocks = re.findall(r"-BEGIN CERTIFICATE-+([^-]+)", pathlib.Path(path).read_text())
        return [base64.b64decode(block) for block in blocks]
    return []


def is_trusted(deployment: Deployment, sha256: str) -> bool:
    """Whether the authority that a token names is one of this node's cluster."""
    known = _certificates(f"{deployment.tls_folder}/ca.pem")
    return sha256 in (deployment.authority, *(hashlib.sha256(one).hexdigest() for one in known))


def do_voters_issue(deployment: Deployment) -> bool:
    return any(re.search(rb"spiffe://[\w.-]+/issuer/\d", one)
               for one in _certificates(f"{deployment.tls_folder}/ca.pem"))


def has_key(deployment: Deployment) -> bool:
    return os.path.isfile(f"{deployment.authority_folder}/ca.key")


def expect_key(deployment: Deployment) -> None:
    """The control process fills the folder when the node becomes a voter."""
    service_files.make_directory(deployment.authority_folder)
    if not has_key(deployment):
        with service_files.staged(f"{deployment.authority_folder}/pending") as path:
            pathlib.Path(path).touch()


def may_be_last(deployment: Deployment) -> bool:
    """Whether other nodes may still need this node's key. Call it before the node stops."""
    if not deployment.node or not has_key(deployment):
        return False
    try:
        status = members.call(deployment, "raft.status")
        if status["voters"] + status["learners"] == [deployment.node]:
            return len(members.running_nodes(deployment)) > 1
        return not members.issuers(deployment) - {deployment.node}
    except Failed:
        # A node that has joined, or has admitted another one, knows of more than itself.
        issued = pathlib.Path(deployment.authority_folder, "issued.txt")
        with contextlib.suppress(OSError):
            named = set(re.findall(r"/node/(\d+)", issued.read_text()))
            return bool(deployment.authority) or named != {str(deployment.node)}
        return True


def keep(deployment: Deployment) -> None:
    """Moves the key out of the folders that are about to be removed."""
    own = places.node_directory(deployment.sockets) or places.user_directory(os.getuid())
    is_roots = os.geteuid() == 0 and deployment.systemd
    parent = os.path.dirname(places.SYSTEM_NODE if is_roots else own)
    os.makedirs(parent, exist_ok=True)
    kept = f"{tempfile.mkdtemp(prefix='ringroad-authority-', dir=parent)}/ca"
    service_files.move(deployment.authority_folder, kept)
    say(f"keep     {kept}: it may be the last key that signs the cluster's certificates\n"
        "         if the cluster runs on, see \"When no node can issue\" in machines.md. Otherwise "
        "delete it")

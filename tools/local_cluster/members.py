"""Links and membership of the node of init or join, as its own control process reports them.

Every such node is a member of consensus.
"""
from __future__ import annotations

import contextlib
import os
import threading
import time
import typing

from local_cluster import addresses, membership, programs, sockets, sync
from local_cluster.console import count_nodes, say, warn
from local_cluster.deployment import Deployment
from local_cluster.node_files import Json
from local_cluster.waiting import Failed, TimedOut, until

LINK_PORT, DISCOVERY_PORT = 8801, 8899
FRAME_STEP_BYTES = 16  # a link's search for the path's MTU is not more exact
PROMOTING, RESTARTING = "ringroad/promoting/", "ringroad/restarting/"
TURN_SECONDS = 120  # of the lease of a turn. A node that is down for longer loses its turn


def call(deployment: Deployment, method: str, **params: typing.Any) -> Json:
    try:
        return dict(sockets.ask_control(deployment.control_socket_of(deployment.node), method,
                                        deployment.patience, **params))
    except (OSError, ValueError, KeyError) as error:
        names = deployment.names()[-2:]
        name = next((name for name in names if not deployment.runs(name)), names[0])
        raise Failed(f"node {deployment.node} fails at {method}: {error}",
                     log=deployment.log_of(name)) from None


def command(deployment: Deployment, *words: str) -> Json:
    return programs.cli(deployment.build, *words, "--node",
                        deployment.control_socket_of(deployment.node))


def links_of(deployment: Deployment) -> dict[int, Json]:
    return {link["peer_id"]: link for link in call(deployment, "link.list")["links"]}


def running_nodes(deployment: Deployment) -> set[int]:
    return {deployment.node,
            *(node for node, link in links_of(deployment).items() if link["state"] == "up")}


def _is_narrow(link: Json) -> bool:
    wanted = min(link["frame_bytes_max"], link["peer_frame_bytes_max"])
    return bool((link["path_frame_bytes"] or 0) + FRAME_STEP_BYTES <= wanted)


def await_links(deployment: Deployment, peers: dict[int, str]) -> None:
    """Waits for a link to each of these nodes, which carries packets of the full MTU."""
    fault: Failed | None = None
    was_reset: set[int] = set()

    def are_up() -> bool:
        nonlocal fault
        links = links_of(deployment)
        # A peer that stalls while the link probes its path makes it look narrow for a minute.
        for node in peers.keys() & links.keys() - was_reset:
            link = links[node]
            search = 2 + 100 * (link["round_trip_smallest_seconds"] or 0)
            if link["state"] == "up" and link["since_seconds"] > search and _is_narrow(link):
                was_reset.add(node)
                call(deployment, "link.reset", peer_id=node)
        fault = next(filter(None, (_fault_of_link(deployment, node, address, links.get(node))
                                   for node, address in peers.items())), None)
        return fault is None

    def have_begun() -> bool:
        return are_up() or peers.keys() <= running_nodes(deployment)

    try:
        # A link that comes up late still needs time to probe its path.
        for condition, what in ((have_begun, "links"), (are_up, "the paths' MTU")):
            until(condition, deployment.patience, what, report=lambda waited: say(
                f"         waiting for {what}, {waited} of at most {deployment.patience} s"))
    except TimedOut as late:
        raise fault or late from None


def _fault_of_link(deployment: Deployment, node: int, address: str,
                   link: Json | None) -> Failed | None:
    peer = f"node {node} at {address}"
    fix = (f"allow UDP ports {LINK_PORT} and {DISCOVERY_PORT} between all nodes, in both "
           "directions; " + ("check the card's cable and network" if deployment.card
                             else "behind NAT, add --advertise with the outer address"))
    if (link is None or link["state"] != "up") and not deployment.card:
        try:
            addresses.toward(address)
        except Failed as failed:
            return Failed(f"node {node}: {failed}",
                          "add a route. If that node is on a network of cards, join with --device")
    if link is None:
        return Failed(f"{peer} does not answer on UDP port {DISCOVERY_PORT}: the port is blocked",
                      fix)
    if link["state"] != "up":
        reasons = [one["text"] for one in link["problems"] if "certificate" in one["text"]]
        return Failed(reasons[0]) if reasons else Failed(
            f"{peer} does not answer on UDP port {LINK_PORT}: the port is blocked", fix)
    headers, least_mtu = (48, 1280) if ":" in address else (28, 576)
    wanted = min(link["frame_bytes_max"], link["peer_frame_bytes_max"])
    carried = link["path_frame_bytes"] or 0
    if not _is_narrow(link):
        return None
    return Failed(f"the path to {peer} has a smaller MTU than the nodes' {wanted + headers}: "
                  "large packets are lost",
                  f"raise the network's MTU, or add --mtu {max(carried + headers, least_mtu)}")


def await_in_sync(deployment: Deployment) -> None:
    """Waits for as long as the node makes progress."""
    status: Json = {}

    def reason() -> str:
        status.update(call(deployment, "raft.status"))
        is_member = deployment.node in status["voters"] + status["learners"]
        return sync.reason_of(status, status["commit_index"] + (status["entries_behind"] or 0)) or (
            "" if is_member else "has not received the log yet")

    progress = None
    while True:
        try:
            until(lambda: not reason(), deployment.patience, "the log",
                  report=lambda _: say(f"         node {deployment.node} {reason() or 'is ready'}"))
            return
        except TimedOut:
            if not status["leader_id"] or status["stopped"] or status["wants_room"]:
                raise Failed(f"node {deployment.node} {reason()}") from None
            earlier = progress
            progress = [status[key] for key in ("applied_index", "members", "streams")]
            if progress == earlier:
                raise Failed(f"node {deployment.node} gets no entries from the leader",
                             "if it was removed from the cluster, destroy it, and join with a new "
                             "token") from None


@contextlib.contextmanager
def turn(deployment: Deployment, keys: str, seconds: int) -> typing.Iterator[bool]:
    """Lets nodes that do the same thing at once take turns. Gives false if one other node has had
    the turn for that many seconds, or if the registry takes no writes.

    The oldest key has the turn. It has a lease, so it also goes if this program is killed.
    """
    own, lease, first, since = f"{keys}{deployment.node}", "", "", time.monotonic()

    def is_over() -> bool:
        nonlocal lease, first, since
        try:
            if lease:
                command(deployment, "registry", "lease", "keep", lease)
            else:
                lease = str(command(deployment, "registry", "lease", "grant",
                                    str(TURN_SECONDS))["lease"])
            found = command(deployment, "registry", "range", keys)["keys"]
            if all(one["key"] != own or str(one["lease"]) != lease for one in found):
                command(deployment, "registry", "put", own, "waits", "--lease", lease)
                found = command(deployment, "registry", "range", keys)["keys"]
            oldest = min(found, key=lambda one: one["modified_revision"])["key"] if found else ""
            if oldest != first:
                first, since = oldest, time.monotonic()
        except programs.CliFailed as failed:  # another node's restart may cost an election
            if failed.cli_code == failed.NOT_FOUND:
                lease = ""
        limit = seconds if first else deployment.patience
        return first == own or time.monotonic() > since + limit

    def keep_turn() -> None:
        while not is_done.wait(TURN_SECONDS / 6):
            with contextlib.suppress(Failed):  # the node is restarting
                command(deployment, "registry", "lease", "keep", lease)

    is_done = threading.Event()
    try:
        until(is_over, 64 * seconds, "this node's turn", report=lambda _: say(
            f"         waiting for node {first.removeprefix(keys)}, which has its turn"
            if first else "         waiting for the registry"))
        if first == own:
            threading.Thread(target=keep_turn, daemon=True).start()
        yield first == own
    finally:
        is_done.set()
        with contextlib.suppress(Failed):  # it has expired
            if lease:
                command(deployment, "registry", "lease", "revoke", lease)


def promote_as_needed(deployment: Deployment, leaving: int = 0) -> None:
    command(deployment, "registry", "session", "list")  # a linearizable read: now the list is new
    status = call(deployment, "raft.status")
    with contextlib.suppress(TimedOut):  # a node that joins right now may have no link here yet
        until(lambda: running_nodes(deployment) >= set(status["learners"]), 5, "the learners")
    membership.promote_as_needed(status, running_nodes(deployment), lambda node: command(
        deployment, "cluster", "promote", str(node)), leaving)


def issuers(deployment: Deployment) -> set[int]:
    """The running nodes that can sign certificates."""
    found = call(deployment, "cluster.members")["members"]
    # The link to a node that has just stopped is still up for a moment.
    return running_nodes(deployment) & {one["node_id"] for one in found
                                        if one["can_issue"] and one["gossip"] != "left"}


def await_voters(deployment: Deployment) -> None:
    """Gives the leader time to promote learners, and this node time to get a voter's issuing key.
    cluster status reports it if they do not."""
    def are_settled() -> bool:
        status = call(deployment, "raft.status")
        needs_key = (deployment.node in status["voters"]
                     and os.path.isdir(deployment.authority_folder))
        return status.get("voters_settled") is not False and (
            not needs_key or deployment.node in issuers(deployment))

    with contextlib.suppress(TimedOut):
        until(are_settled, deployment.patience, "the voters",
              report=lambda _: say("         waiting for the voters and their issuing keys"))


def revoke_self(deployment: Deployment) -> None:
    """A failure is only a warning: the node is no member, and its key is about to be deleted."""
    node = deployment.node
    say(f"revoke   the certificates of node {node}")
    timeout = min(deployment.patience / 4, 60)
    try:
        answer = sockets.ask_control(deployment.control_socket_of(node), "certificate.revoke",
                                     3 * timeout + 5, node_id=node, timeout_seconds=timeout)
        linked = answer["still_linked"]
    except (OSError, ValueError, KeyError):
        warn(f"the certificates of node {node} are not revoked, so a copy of this machine's key "
             "keeps its access: no node with the cluster's authority has confirmed it",
             f"on a machine that can issue certificates: ringroad cluster remove {node} --revoke")
        return
    if roots := answer["other_roots"]:
        warn(f"the cluster also trusts another CA ({roots[0]}), so a certificate that node {node} "
             "has from it still works",
             "finish replacing the CA, so that ca.pem has only the new one on all nodes")
    if linked:
        warn(f"these nodes still accept the certificate of node {node}: "
             + ", ".join(map(str, linked)), "start their control processes")


def say_tolerance(cluster: str, status: Json, running: set[int]) -> None:
    voters, count = set(status["voters"]), len(status["voters"] + status["learners"])
    mode = status.get("byzantine") or {}
    failures = max(0, len(voters & running) - mode.get("quorum", len(voters) // 2 + 1))
    liars = mode.get("liars_max")
    if down := sorted(voters - running):
        warn(f"voters that are down: {', '.join(map(str, down))}")
    say(f"cluster  {cluster} has {count_nodes(count)}, {len(voters)} voting. It survives "
        f"{failures} failure{'s' * (failures != 1)}"
        + (f", and {liars} liar{'s' * (liars != 1)}" if mode
           else "; with 3 nodes it survives 1" if count < 3 else ""))


def say_state(deployment: Deployment) -> None:
    say_tolerance(deployment.cluster, call(deployment, "raft.status"), running_nodes(deployment))

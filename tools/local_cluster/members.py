"""Links and membership of the node of init or join, as its own control process reports them.

Every such node is a member of consensus.
"""
from __future__ import annotations

import contextlib
import os
import typing

from local_cluster import addresses, programs, sockets
from local_cluster.console import count_nodes, say, warn
from local_cluster.deployment import Deployment
from local_cluster.node_files import Json
from local_cluster.waiting import Failed, TimedOut, until

LINK_PORT, DISCOVERY_PORT = 8801, 8899
FRAME_STEP_BYTES = 16  # a link's search for the path's MTU is not more exact


def call(deployment: Deployment, method: str, **params: typing.Any) -> Json:
    try:
        return dict(sockets.ask_control(deployment.control_socket_of(deployment.node), method,
                                        deployment.patience, **params))
    except (OSError, ValueError, KeyError) as error:
        names = [f"node-{deployment.node}-{kind}" for kind in ("control", "dataplane")]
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
        reasons = [one["text"] for one in link["problems"] if one["name"] == "link_refused"]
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


def _progress(deployment: Deployment) -> object:
    """It changes while the node catches up."""
    with contextlib.suppress(Failed):
        status = call(deployment, "raft.status")
        return [status["entries_behind"] and status["applied_index"], status["streams"],
                [one.get("snapshot_received_bytes") for one in status["members"]]]
    return None


def await_in_sync(deployment: Deployment) -> None:
    """Waits for as long as the node makes progress."""
    status: Json = {}

    def is_in_sync() -> bool:
        status.update(call(deployment, "node.status"))
        return bool(status["in_sync"])

    def describe() -> str:
        return f"node {deployment.node} is not in sync: {status['unsynced_reason']}"

    progress: object = ()
    while True:
        with contextlib.suppress(TimedOut):
            until(is_in_sync, deployment.patience, "sync",
                  report=lambda _: say(f"         {describe()}"))
            return
        earlier, progress = progress, _progress(deployment)
        if progress == earlier:
            raise Failed(describe(), "ringroad cluster status    says more. A node that was "
                         "removed from its cluster has to be destroyed, and join again")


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

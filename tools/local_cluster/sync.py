"""Decides when a node may stop: when all other members of consensus are in sync.

A member is in sync if it has a quorum, has caught up, and its files and streams are whole. This
file reads that from `raft status`. /syncz also fails on a low disk, stalled commits and nodes that
disagree; obstacle() reads those from `cluster status`.
"""
import typing

from local_cluster.console import say
from local_cluster.waiting import Failed, TimedOut, until

NO_CONSENSUS = 4  # the CLI's exit code for a node that takes no part in consensus
BEHIND_SECONDS_MAX, BEHIND_ENTRIES_MAX = 1, 1000  # as in control/core/consensus_trouble.h
Json = dict[str, typing.Any]
# Runs `raft status` at a node. Returns the exit code and the JSON, which is empty without a reply.
AskStatus = typing.Callable[[int], tuple[int, Json]]
# These come from the data, so they are no reason to stop a deployment or a restart.
TABLE_PROBLEMS = ("table_nearly_full", "table_full")
# Such a member must not stop either: its memory may hold the last copy of the data.
FILES_LOST = "has lost files of its log: run ringroad cluster backup FILE before any restart"


def obstacle(status: Json) -> str:
    """Why an unhealthy `cluster status` forbids a restart. Empty if restarts are its fix.

    Settings differ from the first restart of a rolling change until the last one. If that stalls
    the commits, only further restarts help.
    """
    problems = status.get("problems", [])
    fixed = {"settings_differ", "restart_needed", "no_issuer", "clock_differs", "path_silent",
             *TABLE_PROBLEMS}
    states = {"up"}
    if {"settings_differ", "commit_stalled"} <= {problem.get("name") for problem in problems}:
        fixed, states = fixed | {"commit_stalled", "leases_still"}, states | {"degraded"}
    reasons = [problem["text"] for problem in problems if problem.get("name") not in fixed]
    reasons += [f"node {node['node_id']} is {node['state']}" for node in status.get("nodes", [])
                if node["state"] not in states]
    return str(reasons[0]) if reasons else "" if status else "a node does not answer"


def await_turn(ask: AskStatus, nodes: typing.Sequence[int], pending: list[int],
               seconds: int) -> int:
    """Waits until one of `pending` may stop, and returns it."""
    reasons: dict[int, str] = {}

    def find_next() -> int:
        nonlocal reasons
        reasons = unsynced(ask, nodes)
        if FILES_LOST in reasons.values():
            return 0
        return next((node for node in pending if reasons.keys() <= {node}), 0)

    def describe() -> str:
        return "; ".join(f"node {node} {reason}" for node, reason in reasons.items())

    try:
        return until(find_next, seconds, "members in sync", report=lambda waited: say(
            f"         waiting for the members to be in sync, {waited} s: {describe()}"))
    except TimedOut:
        raise Failed(f"node {pending[0]} is not restarted, since the cluster may need its vote or "
                     f"its copies: {describe()}",
                     "fix that and run this again; --patience waits longer, and --force accepts "
                     "an outage") from None


def unsynced(ask: AskStatus, nodes: typing.Sequence[int]) -> dict[int, str]:
    """The members that are not in sync, each with the reason."""
    # Read in a round of its own, so that writes between two requests do not count as lag.
    commits = {node: status.get("commit_index", 0) for node in nodes
               for code, status in [ask(node)] if status or code != NO_CONSENSUS}
    statuses = {node: ask(node)[1] for node in commits}
    # A node without a leader may have an outdated list of members.
    members = {member for status in statuses.values() if status.get("leader_id")
               for member in status["voters"] + status["learners"]} or set(statuses)
    commit = max(commits.values(), default=0)
    reasons = {node: reason_of(statuses.get(node, {}), commit) if node in nodes
               else "is a member, but not part of this deployment" for node in sorted(members)}
    return {node: reason for node, reason in reasons.items() if reason}


def reason_of(status: Json, commit: int) -> str:
    if not status:
        return "does not answer"
    if status["stopped"]:
        return "has stopped its consensus"
    if status["files_lost"]:
        return FILES_LOST
    if status["wants_room"]:
        return "has no space for its log"
    if status["leader_id"] is None:
        return "has no quorum"
    behind = max(0, commit - status["applied_index"])
    if behind > BEHIND_ENTRIES_MAX or (status["behind_seconds"] or 0) > BEHIND_SECONDS_MAX:
        return f"lacks {behind} entries of the log"
    return "" if status["streams_whole"] else "still verifies or fetches its streams"

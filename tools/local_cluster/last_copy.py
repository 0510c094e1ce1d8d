"""Asks before a command deletes what may be the last copy of a real cluster's data."""
import sys

from local_cluster import members
from local_cluster.command_line import same_command
from local_cluster.console import say
from local_cluster.deployment import NEW, Deployment
from local_cluster.waiting import Failed

QUORUM_SECONDS = 10  # an election may be under way


def _find_risk(deployment: Deployment) -> str:
    """Why this node may have the last copy. Empty if it has no data, or others have it too."""
    if not deployment.node or (deployment.stage == NEW and deployment.authority):
        return ""
    try:
        status = members.call(deployment, "raft.status")
        if deployment.authority and not status["commit_index"]:  # its join has got no entry yet
            return ""
        if not set(status["voters"]) - {deployment.node}:
            return "it is the only voter" if status["learners"] else "it is the only member"
        problems = members.call(deployment, "cluster.status")["problems"]
    except Failed:
        return "it does not run, so it cannot ask the other members"
    if any(problem.get("name") == "files_lost" for problem in problems):
        return "a member has lost its files"
    if "under_replicated" in (status["streams"]["states"] or ()):
        return "some streams lack copies"
    try:  # a linearizable read, which another voter has to confirm
        members.command(deployment, "registry", "session", "list", "--timeout",
                        str(min(deployment.patience, QUORUM_SECONDS)))
    except Failed:
        return "no majority of the voters answers it"
    for kind in () if status["byzantine"] else ("topic", "queue"):
        try:
            streams = members.command(deployment, kind, "list")[f"{kind}s"]
        except Failed:
            return f"it cannot list the cluster's {kind}s"
        for stream in streams:
            if stream["copies"] == 1:
                return f"the {kind} {stream['name']} has only one copy"
    return ""


def confirm(subject: str, risk: str) -> None:
    """Fails unless a person at a terminal agrees."""
    text = f"{subject} may have the last copy of its cluster's data: {risk}"
    if sys.stdin and sys.stdin.isatty() and sys.stderr.isatty():
        say(f"{text}.\nringroad cluster backup FILE saves the data while the node runs.\n"
            "Delete it for good? [y/N]", sys.stderr)
        if sys.stdin.buffer.readline().strip().lower() in (b"y", b"yes"):
            return
    raise Failed(f"{text}; nothing was deleted\nto save the data, run ringroad cluster backup FILE "
                 "while the node runs", same_command("--force"))


def check(deployment: Deployment) -> None:
    """Call it before the node's files are removed. A local deployment is only for trying things."""
    if deployment.is_single and (risk := _find_risk(deployment)):
        confirm(f"node {deployment.node}", risk)

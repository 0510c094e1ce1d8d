"""Waits for a change of the members. In the Byzantine mode, f+1 voters must ask for it.

The step that other voters have to take is printed, and `deploy status --json` has it as
"waits_for": {"change": "add", "node_id": 5, "missing": 1, "voters": [2, 3, 4]}.
"""
from __future__ import annotations

import json
import typing

from local_cluster import members
from local_cluster.console import say
from local_cluster.deployment import Deployment
from local_cluster.node_files import Json
from local_cluster.programs import CliFailed
from local_cluster.waiting import Failed, TimedOut, until

T = typing.TypeVar("T")


class Needed(Failed):
    """`missing` of these voters have yet to ask for the change."""

    def __init__(self, change: str, node: int, missing: int, voters: list[int]) -> None:
        super().__init__(
            f"{missing} more {'voter' if missing == 1 else 'voters'} must agree to {change} node "
            f"{node}", f"on {missing} of the nodes {', '.join(map(str, voters))}, within ten "
            f"minutes: ringroad cluster {change} {node}")
        self.step = {"change": change, "node_id": node, "missing": missing, "voters": voters}

    @classmethod
    def of_all(cls, change: str, node: int, status: Json) -> Needed:
        """Where no voter is known to have asked. `status` is that of raft status."""
        return cls(change, node, status["byzantine"]["liars_max"] + 1, status["voters"])


def await_change(deployment: Deployment, change: str, node: int, attempt: typing.Callable[[], T],
                 is_final: typing.Callable[[CliFailed], bool] = lambda _: False) -> T:
    """Repeats `attempt` until it returns a true result, or fails finally, or patience ends."""
    failures: list[Failed] = []

    def ask() -> T | None:
        try:
            return attempt()
        except Needed as needed:
            failures.append(needed)
        except CliFailed as failed:
            if is_final(failed):
                raise
            failures.append(Needed(change, node, failed.data["missing"], failed.data["voters"])
                            if failed.reason == "needs_others" else failed)
        last = failures[-1]
        if isinstance(last, Needed) and (
                deployment.waits_for != json.dumps(last.step) or len(failures) == 1):
            deployment.remember("waits_for", json.dumps(last.step))
            say(f"consent  {last}. Run {last.mend}")
        return None

    def report(_: int) -> None:
        if failures and not isinstance(failures[-1], Needed):
            say(f"         waiting to {change} node {node}: {failures[-1]}")

    try:
        result = until(ask, deployment.patience, f"the cluster to {change} node {node}",
                       report=report)
    except TimedOut as late:
        raise (failures[-1] if failures else late) from None
    if deployment.waits_for:
        deployment.remember("waits_for", "")
    return typing.cast(T, result)


def await_own_removal(deployment: Deployment, request: typing.Callable[[], object]) -> Json:
    """For leave in the Byzantine mode. `request` runs cluster remove. Returns raft status."""
    node = deployment.node

    def attempt() -> Json:
        refusal = None
        try:
            request()
        except CliFailed as failed:
            refusal = failed
        status = members.call(deployment, "raft.status")
        if node not in status["voters"] + status["learners"]:
            return status
        agreed = {one["node_id"] for one in status["byzantine"]["members"]
                  if one["wish"] == {"change": "remove", "node_id": node}}
        if refusal and node in status["voters"] and node not in agreed:
            raise refusal
        if (missing := status["byzantine"]["liars_max"] + 1 - len(agreed)) > 0 and refusal:
            raise Needed("remove", node, missing, sorted(set(status["voters"]) - agreed))
        return {}

    return await_change(deployment, "remove", node, attempt, lambda _: True)

"""Restarts a running cluster node by node, so that it serves its programs meanwhile.

A node hands leadership over and lets its messages end before it stops. The next one has its turn
when the cluster is well and the restarted node has what was committed.
"""
from local_cluster import ending, programs, starting
from local_cluster.console import say, warn
from local_cluster.deployment import Deployment
from local_cluster.place import DEPLOY
from local_cluster.starting import ask, has_cli
from local_cluster.waiting import Failed, TimedOut, check_signals, until

NO_CONSENSUS = 4  # the CLI's exit code for a node that takes no part in consensus


def restart_all(deployment: Deployment) -> None:
    """Fails before it touches a node while another one is not well."""
    deployment.check_programs()
    kinds = ["dataplane"] + ["control"] * deployment.with_control
    for node in _with_leader_last(deployment):
        check_signals()
        _await_health(deployment, f"node {node} stays as it is")
        _drain(deployment, node)
        names = [f"node-{node}-{kind}" for kind in kinds]
        ending.end(deployment, names[::-1])
        for name in names:
            starting.start(deployment, name)
    _await_health(deployment, "all nodes were restarted")


def _with_leader_last(deployment: Deployment) -> list[int]:
    """So leadership moves once or twice, and not with every node."""
    leader = None
    if has_cli(deployment) and not deployment.dry_run:
        leader = ask(deployment, deployment.nodes[0], "cluster", "status")[1].get("leader")
    return sorted(deployment.nodes, key=lambda node: (node == leader, node))


def _drain(deployment: Deployment, node: int) -> None:
    if deployment.dry_run:
        say(f"would drain node {node}")
    elif has_cli(deployment) and deployment.cluster_size > 1:
        code, _ = ask(deployment, node, "node", "drain", str(node))
        if code not in (0, NO_CONSENSUS):
            warn(f"node {node}: leadership was not handed over; it tries again as it stops")


def _await_health(deployment: Deployment, otherwise: str) -> None:
    if deployment.dry_run:
        return
    dead = [name for name in deployment.names() if not deployment.runs(name)]
    if dead:
        raise Failed(f"{', '.join(dead)}: not running; {otherwise}",
                     f"{DEPLOY} status")
    if not has_cli(deployment):
        return
    problems: list[str] = []

    def is_well() -> bool:
        problems[:] = _problems(deployment)
        return not problems

    try:
        until(is_well, 3 * deployment.patience, "a healthy cluster", report=lambda waited: say(
            f"         waiting for the cluster to be well, {waited} s: {problems[0]}"))
    except TimedOut:
        raise Failed(f"the cluster is not well: {problems[0]}; {otherwise}",
                     f"{deployment.build}/{programs.CLI} cluster status") from None


def _problems(deployment: Deployment) -> list[str]:
    """What keeps the next node from being stopped. Nodes without consensus have no say in it."""
    found: list[str] = []
    durable: dict[int, int] = {}
    commit = 0
    for node in deployment.nodes:
        code, status = ask(deployment, node, "cluster", "status")
        if code != 0:
            told = [problem["text"] for problem in status.get("problems", [])]
            found.append(told[0] if told else f"node {node} does not say that all is well")
        code, raft = ask(deployment, node, "raft", "status")
        if not raft:
            if code != NO_CONSENSUS:
                found.append(f"node {node} does not say how much of the log it has")
            continue
        if raft["leader_id"] is None:
            found.append(f"node {node} knows no leader")
        commit = max(commit, raft["commit_index"])
        # In the Byzantine mode, durable_index counts the node's own records.
        is_byzantine = raft.get("mode") == "byzantine"
        durable[node] = raft["applied_index" if is_byzantine else "durable_index"]
    # The nodes are asked one after the other, and may commit entries meanwhile.
    found += [f"node {node} lacks {commit - index} entries of the log"
              for node, index in durable.items() if commit - index > 1000]
    return found

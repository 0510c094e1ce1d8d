"""Restarts a running cluster node by node, so that it serves its programs meanwhile.

A node hands leadership over and lets its messages end before it stops. The next one has its turn
when the cluster is well and all other members are in sync.
"""
import subprocess
import typing

from local_cluster import ending, programs, starting, sync
from local_cluster.console import say, warn
from local_cluster.deployment import Deployment
from local_cluster.place import DEPLOY
from local_cluster.starting import ask, has_cli
from local_cluster.waiting import Failed, TimedOut, check_signals, until

REFUSED = 1  # the CLI's exit code


def restart_all(deployment: Deployment, is_forced: bool) -> None:
    """Fails before it touches a node while another one is not well."""
    deployment.check_programs()
    check_files(deployment, is_forced)
    kinds = ["dataplane"] + ["control"] * deployment.with_control
    kinds += ["gateway"] * bool(deployment.gateway())
    for node in _with_leader_last(deployment):
        check_signals()
        if not is_forced:
            await_health(deployment, f"node {node} stays as it is")
            _await_turn(deployment, node)
        _drain(deployment, node, is_forced)
        names = [f"node-{node}-{kind}" for kind in kinds]
        ending.end(deployment, names[::-1])
        for name in names:
            starting.start(deployment, name)
    await_health(deployment, "all nodes were restarted")


def check_files(deployment: Deployment, is_forced: bool = False) -> None:
    """Fails if a node would not start with its file, or would lose its cluster by it."""
    for node in deployment.nodes:
        _check_file(deployment, node)
    if not is_forced:
        check_changes(deployment, deployment.nodes)


def _check_file(deployment: Deployment, node: int) -> None:
    path = deployment.config_of(node)
    # A gateway's first certificate is made after the restart.
    has_gateway = deployment.gateway() and deployment.runs(f"node-{node}-gateway")
    for program in ([programs.DATAPLANE] + [programs.CONTROL] * deployment.with_control
                    + [programs.GATEWAY] * bool(has_gateway)):
        programs.run([*programs.node(deployment.build, program, path), "--check"],
                     f"node {node} would not start with this file; no node was restarted", "")


def check_changes(deployment: Deployment, nodes: typing.Iterable[int]) -> None:
    """Fails if one of these running nodes refuses the changes in its file."""
    if not has_cli(deployment):
        return
    for node in nodes:
        path = deployment.config_of(node)
        done = subprocess.run(
            [f"{deployment.build}/{programs.CLI}", "config", "diff", path, "--node",
             deployment.control_socket_of(node)],
            text=True, stdin=subprocess.DEVNULL, capture_output=True, check=False)
        # After an upgrade, the running node does not know the new release's keys.
        if done.returncode == REFUSED and "unknown key" in done.stderr:
            _check_file(deployment, node)
        elif done.returncode == REFUSED:  # a node that does not answer may need the restart
            raise Failed(f"{done.stderr.strip()}\nnode {node} refuses the changes in {path}; "
                         "no node was restarted",
                         "for a deliberate change on all machines, restart each with --force")


def _with_leader_last(deployment: Deployment) -> list[int]:
    """So leadership moves once or twice, and not with every node."""
    leader = None
    if has_cli(deployment) and not deployment.dry_run:
        leader = ask(deployment, deployment.nodes[0], "cluster", "status")[1].get("leader")
    return sorted(deployment.nodes, key=lambda node: (node == leader, node))


def _await_turn(deployment: Deployment, node: int) -> None:
    if deployment.dry_run or deployment.cluster_size == 1:
        return
    if not starting.is_cli_built(deployment):
        warn("without the CLI, nothing shows whether the other members are in sync")
        return
    sync.await_turn(lambda other: ask(deployment, other, "raft", "status"), deployment.nodes,
                    [node], 3 * deployment.patience)


def _drain(deployment: Deployment, node: int, is_forced: bool) -> None:
    if deployment.dry_run:
        say(f"would drain node {node}")
    elif has_cli(deployment) and deployment.cluster_size > 1:
        code, _ = ask(deployment, node, "node", "drain", str(node), *["--force"] * is_forced)
        if code == 1 and not is_forced:
            raise Failed(f"node {node} refuses the drain, and stays as it is",
                         f"ringroad node drain {node}    says why")
        if code not in (0, sync.NO_CONSENSUS):
            warn(f"node {node}: leadership was not handed over; it tries again as it stops")


def await_health(deployment: Deployment, otherwise: str) -> None:
    if deployment.dry_run:
        return
    dead = [name for name in deployment.names()
            if not name.endswith("-gateway") and not deployment.runs(name)
            and (deployment.with_control or not name.endswith("-control"))]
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
    """The first problem that each node reports."""
    found: list[str] = []
    for node in deployment.nodes:
        code, status = ask(deployment, node, "cluster", "status")
        if code != 0 and not status.get("problems"):
            found.append(f"node {node} does not say that all is well")
        elif code != 0 and (reason := sync.obstacle(status)):
            found.append(reason)
    return found

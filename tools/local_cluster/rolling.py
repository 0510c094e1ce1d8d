"""Restarts nodes: check the files, ask `ringroad node may-stop`, stop, start, and wait for sync.

The nodes decide whose turn it is, and whether they are in sync.
"""
from __future__ import annotations

import contextlib
import dataclasses
import json
import subprocess
import typing

from local_cluster import ending, members, programs, sockets, starting
from local_cluster.deployment import Deployment
from local_cluster.node_files import Json
from local_cluster.place import DEPLOY
from local_cluster.programs import CliFailed
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed, catch_signals, check_signals, holding_signals, until


def check_files(deployment: Deployment) -> None:
    """Fails if a node would not start with its file."""
    for node in deployment.nodes:
        # A gateway's first certificate is made after the restart.
        has_gateway = deployment.gateway() and deployment.runs(f"node-{node}-gateway")
        for program in ([programs.DATAPLANE] + [programs.CONTROL] * deployment.with_control
                        + [programs.GATEWAY] * bool(has_gateway)):
            programs.run(
                [*programs.node(deployment.build, program, deployment.config_of(node)), "--check"],
                f"node {node} would not start with this file; no node was restarted", "")


def known_part(document: Json, known: Json) -> Json:
    return {key: known_part(value, known[key])
            if isinstance(value, dict) and isinstance(known[key], dict) else value
            for key, value in document.items() if key in known}


def _text_for(deployment: Deployment, node: int) -> str:
    """The node's file. A running node of another release does not get the keys that it lacks."""
    text, control = read_text(deployment.config_of(node)), deployment.control_socket_of(node)
    with contextlib.suppress(OSError, ValueError, KeyError, AttributeError):
        releases = programs.cli(deployment.build, "version", "--node", control)
        if releases["node"] and releases["node"]["version"] != releases["version"]:
            known = sockets.ask_control(control, "config.get")["document"]
            return json.dumps(known_part(json.loads(text), known))
    return text


def check_changes(deployment: Deployment, nodes: typing.Iterable[int]) -> None:
    """Fails if one of these running nodes would lose its cluster by the changes in its file."""
    for node in nodes if starting.has_cli(deployment) else ():
        done = subprocess.run(
            [f"{deployment.build}/{programs.CLI}", "config", "diff", "-", "--node",
             deployment.control_socket_of(node)],
            input=_text_for(deployment, node), text=True, capture_output=True, check=False)
        if done.returncode == 1:  # a node that does not answer may need the restart
            path = deployment.config_of(node)
            raise Failed(f"{done.stderr.strip()}\nnode {node} refuses the changes in {path}; "
                         "no node was restarted",
                         "for a deliberate change on all machines, restart each with --force")


def _await_permission(deployment: Deployment, node: int, is_leaving: bool) -> None:
    seconds = 3 * deployment.patience
    if deployment.is_single:  # the other machines may be waiting too
        seconds *= max(1, len(members.running_nodes(deployment)) - 1)
    with subprocess.Popen(
            [f"{deployment.build}/{programs.CLI}", "node", "may-stop", *["--leave"] * is_leaving,
             "--timeout", str(min(seconds, 3600)), "-j", "--node",
             deployment.control_socket_of(node)],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True) as request:
        try:
            until(lambda: request.poll() is not None, 2 * seconds + 60, "an answer to may-stop")
        finally:
            request.kill()
        answer = request.communicate()[0]
    if request.returncode == CliFailed.UNHEALTHY:
        raise Failed(f"node {node} may not stop: {json.loads(answer)['reason']}",
                     "fix that and run this again; --patience waits longer"
                     + ("" if is_leaving else ", and restart --force accepts an outage"))
    if request.returncode != 0:
        raise Failed(f"node {node} does not say whether it may stop", f"{DEPLOY} status"
                     + deployment.option)


def _end_turn(deployment: Deployment, node: int) -> None:
    with holding_signals(), contextlib.suppress(Failed):
        programs.cli(deployment.build, "node", "may-stop", "--cancel", "--node",
                     deployment.control_socket_of(node))


@contextlib.contextmanager
def permitted(deployment: Deployment, node: int, is_leaving: bool = False) -> typing.Iterator[None]:
    """Runs the block when the node may stop. A failure or a signal gives the node's turn back."""
    catch_signals()
    try:
        _await_permission(deployment, node, is_leaving)
        check_signals()
        yield
    except (Failed, OSError):
        _end_turn(deployment, node)
        raise


@contextlib.contextmanager
def stopped(deployment: Deployment, names: typing.Sequence[str] = ()) -> typing.Iterator[None]:
    """Stops these processes, or all, for the time of the block. They are started again in this
    order, also after a failure. A signal takes effect only then."""
    with holding_signals():
        try:
            ending.end(deployment, names[::-1] or deployment.names(), is_restart=True)
            yield
        finally:
            starting.start_missing(deployment, names)
    check_signals("interrupted, after the processes were started again")


def _await_sync(deployment: Deployment, node: int) -> None:
    def is_whole() -> bool:
        status = starting.ask(deployment, node, "raft", "status")[1]
        return bool(status.get("leader_id") and status["streams_whole"])

    if starting.has_cli(deployment):
        members.await_in_sync(dataclasses.replace(deployment, node=node))
    elif starting.is_cli_built(deployment) and node <= starting.VOTERS_MAX:
        until(is_whole, 3 * deployment.patience, f"node {node} to catch up")


@contextlib.contextmanager
def restarting(deployment: Deployment, node: int, takes_turn: bool) -> typing.Iterator[None]:
    """Stops the node for the time of the block. In its turn, the cluster goes on serving."""
    takes_turn = takes_turn and not deployment.dry_run
    names = [name for name in reversed(deployment.names()) if not name.endswith("-gateway")
             and (deployment.with_control or not name.endswith("-control"))]
    if takes_turn and (dead := [name for name in names if not deployment.runs(name)]):
        raise Failed(f"{', '.join(dead)}: not running; node {node} stays as it is",
                     f"{DEPLOY} start all{deployment.option}")
    own = [] if deployment.is_single else [one for one in names if starting.node_of(one) == node]
    asks = takes_turn and starting.has_cli(deployment)
    with permitted(deployment, node) if asks else contextlib.nullcontext():
        with stopped(deployment, own):
            yield
        if takes_turn:
            _await_sync(deployment, node)
    if asks:  # a turn that was taken under 0.5.0 would otherwise last for a minute
        _end_turn(deployment, node)


def restart_all(deployment: Deployment, is_forced: bool) -> None:
    """The leader goes last, so that leadership moves once or twice, and not with every node."""
    deployment.check_programs()
    check_files(deployment)
    if not is_forced:
        check_changes(deployment, deployment.nodes)
    leader = None
    if starting.has_cli(deployment) and deployment.cluster_size > 1:
        leader = starting.ask(deployment, 1, "cluster", "status")[1].get("leader")
    for node in sorted(deployment.nodes, key=lambda node: node == leader):
        with restarting(deployment, node, takes_turn=not is_forced):
            pass
    if not deployment.dry_run:
        starting.await_heard(deployment)

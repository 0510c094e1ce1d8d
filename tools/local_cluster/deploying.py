"""Deploys a cluster.

A failure or a signal before the cluster is ready undoes everything: the processes are ended, and
the folder is removed.
"""
from __future__ import annotations

import contextlib
import io
import os

from local_cluster import ending, machine, places, starting, traces
from local_cluster.console import count_nodes, report, say, warn
from local_cluster.deployment import JOIN_KEY, Deployment, is_own
from local_cluster.place import DEPLOY, MAIN
from local_cluster.waiting import Failed, catch_signals, check_signals, ignore_signals


def deploy(deployment: Deployment, threads: int | None, pages: int | None, reserve: str) -> int:
    """Makes the deployment's folder and starts its cluster. Returns an exit code.

    The program `reserve` reserves `pages` hugepages. With 0 the nodes use none, with None they use
    the free ones.
    """
    deployment.check_programs()
    check_place(deployment)
    catch_signals()
    try:
        say(f"deploy   cluster {deployment.cluster}, {count_nodes(deployment.cluster_size)}, "
            f"{deployment.security}\n         in {deployment.directory}")
        machine.report_cpus(deployment.cluster_size, threads)
        take_place(deployment)
        memory_mode = prepare_pages(deployment, pages, reserve)
        if deployment.has_keys:
            starting.make_certificates(deployment)
        if deployment.byzantine:
            starting.make_founding(deployment)
        starting.claim_ports(deployment)
        for node in deployment.nodes:
            check_signals()
            starting.make_node(deployment, node, memory_mode)
        _start(deployment)
        check_signals()
        return 0
    except (Failed, OSError) as reason:
        failed = reason if isinstance(reason, Failed) else Failed(str(reason))
        if ignore_signals():  # it may have ended a program of ours, too
            failed = Failed("interrupted", code=130)
        report(failed)
        if deployment.locked:
            with contextlib.redirect_stdout(io.StringIO()):
                ending.end_all(deployment)
                ending.remove(deployment)
            warn("everything it had started was ended, and what it had made removed")
        return failed.code


def check_place(deployment: Deployment) -> None:
    directory = deployment.directory
    if os.path.isfile(deployment.marker):
        deployment.read()
        if deployment.is_single:
            raise Failed(f"this machine has a node of cluster {deployment.cluster}, in {directory}",
                         f"{DEPLOY} status    or {MAIN} leave")
        count = sum(map(deployment.runs, deployment.names()))
        raise Failed(f"cluster {deployment.cluster}, {count_nodes(deployment.cluster_size)}, is "
                     f"deployed in {directory}, and {count} of its processes run",
                     f"{DEPLOY} destroy    or another --directory")
    if directory in traces.running_deployments():
        lost = traces.absence_of(directory)
        raise Failed(str(lost), lost.mend)
    if os.path.lexists(directory):
        if os.path.islink(directory) or not os.path.isdir(directory) or not is_own(directory):
            raise Failed(f"{directory}: is there, and is no directory of yours",
                         "choose another --directory")
        if set(os.listdir(directory)) - {JOIN_KEY}:
            raise Failed(f"{directory}: is not empty", "choose an empty or a new --directory")
        deployment.made_directory = bool(os.listdir(directory))  # a failed join has


def take_place(deployment: Deployment) -> None:
    """Makes the folder. Of two deployments at once, the one that makes the marker gets it."""
    directory, runtime = deployment.directory, deployment.sockets
    if deployment.dry_run:
        say(f"would make   {directory}")
        return
    try:
        if runtime != directory and not os.path.isdir(runtime):
            os.makedirs(runtime, mode=0o755 if runtime == places.SYSTEM else 0o700)
            deployment.made_sockets = True
        # Another user may have made the default folder.
        if runtime not in (directory, places.SYSTEM) and (
                os.path.islink(runtime) or not is_own(runtime)):
            raise Failed(f"{runtime}: is not yours", "export RINGROAD_RUNTIME_DIR=$HOME/ringroad")
        os.makedirs(directory, exist_ok=True)
    except OSError:
        raise Failed(f"{directory}: cannot be made", "choose another --directory") from None
    draft = f"{directory}/deployment.{os.getpid()}"
    try:
        deployment.write(draft)
        os.link(draft, deployment.marker)
    except FileExistsError:
        raise Failed(f"{directory}: another deploy_distributed.sh is deploying there") from None
    except OSError:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(draft)
        ending.remove_folders(deployment)
        raise Failed(f"{directory}: cannot be written to", f"free space there (df {runtime}), or "
                     "choose another --directory") from None
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(draft)
    deployment.lock()
    for folder in ("processes", "logs", "tmp", "consensus"):
        os.mkdir(f"{directory}/{folder}")


def prepare_pages(deployment: Deployment, pages: int | None, reserve: str) -> str:
    """Reserves hugepages and records them in the marker. Returns the nodes' memory mode."""
    if not pages:
        return "auto" if pages is None else "none"
    if deployment.dry_run:
        return machine.reserve_pages(reserve, pages, dry_run=True)
    had_mount = machine.has_hugetlbfs()
    deployment.remember("pages_before", machine.write_count(machine.count_pages()))
    mode = machine.reserve_pages(reserve, pages, dry_run=False)
    deployment.remember("pages_after", machine.write_count(machine.count_pages()))
    if not had_mount and machine.has_hugetlbfs():
        deployment.remember("made_mount", True)
    return mode


def _launch_nodes(deployment: Deployment) -> None:
    """Control processes start one after the other, so that the metrics' ports are in the order of
    the nodes. In a large cluster they go first: linked nodes would leave the last ones no CPU."""
    def launch_control(node: int) -> None:
        starting.launch(deployment, f"node-{node}-control")
        starting.await_listening(deployment, node)

    controlled = deployment.nodes if deployment.with_control else ()
    is_large = deployment.cluster_size > starting.SMALL
    for node in controlled if is_large else ():
        launch_control(node)
        if node % starting.SMALL == 0 and not deployment.dry_run:
            say(f"         started {node} of {deployment.cluster_size} control processes")
    for node in deployment.nodes:
        starting.launch(deployment, f"node-{node}-dataplane")
    for node in () if is_large else controlled:
        starting.await_ready(deployment, f"node-{node}-dataplane")
        launch_control(node)


def _start(deployment: Deployment) -> None:
    nodes = deployment.nodes
    if len(nodes) > starting.VOTERS_MAX:
        say(f"agree    nodes 1 to {starting.VOTERS_MAX}, on what is written; the others take no "
            "part in consensus")
    starting.launch(deployment, "fabric")
    starting.await_ready(deployment, "fabric")
    if not deployment.dry_run:
        say(f"fabric   ready   a switch, a {deployment.fabric} port a node")
    _launch_nodes(deployment)
    if deployment.dry_run:
        say("nothing was changed: --dry-run")
        return
    for node in nodes:
        starting.await_ready(deployment, f"node-{node}-dataplane")
        starting.await_links(deployment, node, len(nodes) - 1)
        if deployment.with_control:
            starting.await_control(deployment, node)
        say(f"node {node}   ready   10.77.0.{node}:8801, applications at "
            f"{deployment.sockets}/node-{node}.sock")
    starting.await_heard(deployment)

"""Ends the processes of a deployment, and removes its files.

Files and hugepages that the deployment did not make, or that are in use, stay.
"""
from __future__ import annotations

import contextlib
import glob
import io
import os
import pathlib
import re
import shutil
import signal
import typing

from local_cluster import cards, installing, machine, sockets, traces, units
from local_cluster.console import say, warn
from local_cluster.deployment import FOLDERS, JOIN_KEY, Deployment
from local_cluster.process import HALTED, TRACED, Process
from local_cluster.process import end_all as end_processes


def end(deployment: Deployment, names: typing.Sequence[str], is_restart: bool = False) -> None:
    """Signals all of these processes, then waits for each. Through a restart, the cluster keeps
    the names, calls and jobs of the node's agents."""
    if deployment.manager == units.SUPERVISOR and not deployment.dry_run:
        for name in names:
            deployment.stop_restarts(name)
    # Read once: a stopped unit no longer names its process, and the record may be of an older one.
    processes = {name: process for name in names if (process := deployment.process(name))}
    states = {name: process.state() for name, process in processes.items()}
    for name, state in states.items():
        if deployment.dry_run:
            continue
        if state == HALTED:
            say(f"{name}   is halted (SIGSTOP): continued, so that it can end")
        elif state == TRACED:
            say(f"{name}   is halted by a debugger: ends when that lets it go, or is killed in "
                f"{deployment.patience} s")
        # A dataplane of release 0.5.0 would die of SIGUSR2. It takes SIGTERM for a restart.
        if is_restart and name.endswith("-dataplane") and processes[name].handles(signal.SIGUSR2):
            processes[name].ask_to_end(signal.SIGUSR2)
            continue
        if deployment.systemd:
            deployment.stop_restarts(name)
        processes[name].ask_to_end()
    for name in names:
        _see_ended(deployment, name, processes.get(name), states.get(name, ""))
        if is_restart and deployment.systemd and name in processes and not deployment.dry_run:
            deployment.stop_restarts(name)  # an earlier SIGTERM would cut the announcement short


def _see_ended(deployment: Deployment, name: str, process: Process | None, state: str) -> None:
    patience = deployment.patience
    if not process:
        say(f"{name}   is not running")
        return
    if state and deployment.dry_run:
        say(f"would end {name} (process {process.pid})")
        return
    if not state:
        say(f"{name}   is gone (process {process.pid} has exited, or its id has been reused)")
    elif process.await_end(patience, lambda waited: say(
            f"         waiting for {name} to end, {waited} of {patience} s, then it is killed")):
        say(f"{name}   ended (process {process.pid})")
    else:
        warn(f"{name}: did not end within {patience} s of SIGTERM; killed (process {process.pid})")
    if not deployment.dry_run:
        pathlib.Path(deployment.record_of(name)).unlink(missing_ok=True)


def end_all(deployment: Deployment, is_restart: bool = False) -> None:
    end(deployment, [name for name in deployment.names() if deployment.process(name)], is_restart)


def end_quietly(deployment: Deployment, is_restart: bool = False) -> None:
    """Also ends a process that an interrupted command has started, but not recorded."""
    with contextlib.redirect_stdout(io.StringIO()):
        end_all(deployment, is_restart)
    _end_traces(deployment)


def _end_traces(deployment: Deployment) -> None:
    for has_supervisors in (True, False):
        found = traces.running_deployments().get(deployment.directory, {})
        end_processes([process for process, command in found.items()
                       if traces.is_supervisor(command) == has_supervisors], deployment.patience)


def end_lost(deployment: Deployment) -> bool:
    """Ends the processes of a deployment whose marker is gone, and removes what is left of its
    files. Returns false when none runs."""
    lost = traces.running_deployments().get(deployment.directory)
    if not lost:
        return False
    for process, command in lost.items():
        say(f"{'would end' if deployment.dry_run else 'ending'}   process {process.pid}: {command}")
        for node in re.findall(r"/node-(\d+)\.json", command):
            deployment.cluster_size = max(deployment.cluster_size, min(int(node), 64))
    deployment.sockets = traces.sockets_of(deployment.directory)
    deployment.made_sockets = deployment.sockets != deployment.directory
    if not deployment.dry_run:
        _end_traces(deployment)
    return True


def give_machine_back(deployment: Deployment) -> None:
    if not deployment.dry_run:
        cards.release(deployment)
    if deployment.pages_before:
        after = machine.read_count(deployment.pages_after) or machine.count_pages()
        machine.give_pages_back(machine.read_count(deployment.pages_before), after,
                                deployment.dry_run)
    if deployment.made_mount:
        machine.unmount_pages(deployment.dry_run)


def remove(deployment: Deployment, keeps_join_key: bool = False) -> None:
    """Removes all files of the deployment, the marker last."""
    if deployment.dry_run:
        give_machine_back(deployment)
        say(f"would remove {deployment.directory}")
        return
    if deployment.is_single:
        _end_traces(deployment)
        installing.remove(deployment)
    names = ["fabric", "fabric-control"]
    for node in deployment.nodes:
        names += [f"node-{node}", f"node-{node}-control", f"node-{node}-balance", f"port-{node}"]
        for path in glob.glob(glob.escape(deployment.config_of(node)) + "*"):
            os.unlink(path)
        for left in ("services", "receivers", "peers.pem", "control.sock.peers", "trust.txt"):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(f"{deployment.own_sockets}/node-{node}-{left}")
    for name in names:
        path = f"{deployment.own_sockets}/{name}.sock"
        if not sockets.remove(path):
            warn(f"{path}: left there, some process of another deployment listens at it")
        elif name.endswith("-balance"):  # the table beside the socket
            with contextlib.suppress(FileNotFoundError):
                os.unlink(f"{deployment.own_sockets}/{name}")
    give_machine_back(deployment)
    for folder in FOLDERS:
        shutil.rmtree(f"{deployment.directory}/{folder}", ignore_errors=True)
    with contextlib.suppress(FileNotFoundError):  # a cleaner was there before
        os.unlink(deployment.marker)
    if not keeps_join_key:
        remove_folders(deployment)


def remove_folders(deployment: Deployment) -> None:
    """Removes the folders that the deployment made, if they are empty."""
    pathlib.Path(deployment.directory, JOIN_KEY).unlink(missing_ok=True)
    if deployment.made_directory and os.path.isdir(deployment.directory):
        try:
            os.rmdir(deployment.directory)
        except OSError:
            warn(f"{deployment.directory}: left there, it holds files of somebody else")
    if deployment.made_sockets:
        with contextlib.suppress(OSError):
            os.rmdir(deployment.sockets)

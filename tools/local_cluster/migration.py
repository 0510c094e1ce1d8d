"""migrate: gives a node of release 0.4.0 the place and the units of a new one.

The files are copied, as hard links where possible, and the old ones go only after the marker has
changed. So an interrupted migration leaves the old node whole, and the next one starts over.
"""
from __future__ import annotations

import contextlib
import dataclasses
import glob
import os
import shutil
import subprocess
import typing

from local_cluster import (installing, node_files, places, programs, rolling, service_files,
                           single_node, units)
from local_cluster.command_line import Options
from local_cluster.console import say
from local_cluster.deployment import COMPLETE, FOLDERS, Deployment
from local_cluster.node_files import Json
from local_cluster.waiting import Failed


def _target_of(old: Deployment) -> Deployment:
    new = dataclasses.replace(old, is_installed=False)
    if units.is_root_under_systemd():
        new.manager = units.SYSTEM
        if old.directory not in (places.SYSTEM_NODE, f"{old.sockets}/deployment"):
            new.data = old.log_folder  # the user has chosen that disk
    if old.directory == f"{old.sockets}/deployment":
        new.directory = (places.SYSTEM_NODE if new.is_system
                         else places.node_directory(old.sockets) or old.directory)
    return new


def _moves(old: Deployment, new: Deployment) -> dict[str, str]:
    """New paths by old ones, the longer first. The rest of tls/ is the operator's certificates."""
    moves = {old.tls_folder: new.tls_folder, old.log_folder: new.log_folder,
             old.audit_file: new.audit_file,
             f"{old.config_of(old.node)}.peers": f"{new.config_of(old.node)}.peers"}
    for path in glob.glob(f"{glob.escape(old.directory)}/tls/*"):
        target = f"{os.path.dirname(new.tls_folder)}/{os.path.basename(path)}"
        moves.setdefault(path, f"{target}.unused" if target == new.tls_folder else target)
    return {source: target for source, target in moves.items() if source != target}


def _moved(value: typing.Any, moves: dict[str, str]) -> typing.Any:
    if isinstance(value, dict):
        return {key: _moved(one, moves) for key, one in value.items()}
    for source, target in moves.items():
        if isinstance(value, str) and f"{value}/".startswith(f"{source}/"):
            return target + value[len(source):]
    return value


def _copy(source: str, target: str) -> None:
    os.makedirs(os.path.dirname(target), mode=0o700, exist_ok=True)
    service_files.remove(target)
    with service_files.staged(target) as draft:
        for options in ("-al", "-a"):
            done = subprocess.run(["cp", options, source, draft], capture_output=True, text=True,
                                  check=False)
            if done.returncode == 0:
                return
            service_files.remove(draft)
        raise Failed(done.stderr.strip(), f"free some space there (df {os.path.dirname(target)})")


def _new_config(old: Deployment, new: Deployment, moves: dict[str, str]) -> Json:
    config: Json = _moved(single_node.read_config(old), moves)
    config["control"].setdefault("audit", {}).setdefault("rotate_mb", node_files.AUDIT_MB)
    if new.is_system:
        for section, end in (("host", ""), ("control", "-control")):
            config[section]["socket"] = f"{places.SYSTEM}/node-{new.node}{end}.sock"
            config[section]["group"] = config[section].get("group") or places.SYSTEM_USER
    return config


def _check_targets(old: Deployment, new: Deployment, moves: dict[str, str]) -> None:
    if old.is_migrating:
        return
    if new.is_system:
        units.check_directory(new.directory)
        installing.check_free(new.node)
    for path in filter(os.path.lexists, (*moves.values(), *{new.marker} - {old.marker})):
        raise Failed(f"{path}: is there already", "move it away")


def _check_outside(new: Deployment, config: Json) -> None:
    """The node has run as root, and its new user gets no file outside the node's directories."""
    for path in units.outside(config):
        if path != new.data and os.path.exists(path) and not units.granted(path):
            raise Failed(f"{path}: the configuration names it, and the user {places.SYSTEM_USER} "
                         "will not get it", f"move it below {places.SYSTEM_CONFIG} or "
                         f"{places.SYSTEM_DATA}, and name that in the configuration; --force "
                         "migrates without it")


def _switch(old: Deployment, new: Deployment) -> None:
    """From here on the node is the new one."""
    names = [f"node-{old.node}-{kind}" for kind in units.KINDS]
    if old.systemd:
        old.systemd.remove(names)
    with open(old.marker, encoding="utf-8") as file:
        text = file.read()
    with open(f"{new.marker}.new", "w", encoding="utf-8") as file:
        file.write(f"{text}manager={new.manager}\ndata={new.data}\nis_migrating=false\n")
    os.chmod(file.name, 0o644)
    os.sync()
    os.replace(file.name, new.marker)
    if new.marker != old.marker:
        os.unlink(old.marker)
    new.lock()


def _move(old: Deployment, new: Deployment, moves: dict[str, str], config: Json) -> None:
    old.remember("is_migrating", True)
    for name in FOLDERS:
        os.makedirs(f"{new.directory}/{name}", mode=0o700, exist_ok=True)
    if new.is_system:
        for path in (new.directory, f"{new.directory}/consensus"):
            os.chmod(path, 0o755)
        installing.make_system_folders()
    present = {source: target for source, target in moves.items() if os.path.exists(source)}
    for source, target in present.items():
        _copy(source, target)
    node_files.replace(new.config_of(new.node), config)
    _switch(old, new)
    for source in present:
        service_files.remove(source)
    if new.config_of(new.node) != old.config_of(old.node):
        for path in glob.glob(f"{glob.escape(old.config_of(old.node))}*"):
            os.unlink(path)
    if new.directory != old.directory:
        for path in glob.glob(f"{glob.escape(old.directory)}/*"):
            if os.path.basename(path) in ("processes", "tmp"):
                shutil.rmtree(path)
            else:  # old logs, and files of the operator
                subprocess.run(["cp", "-a", path, new.directory], check=True)
                service_files.remove(path)
        os.rmdir(old.directory)
    for name in ("services", "balance", "receivers", "peers.pem") * new.is_system:
        with contextlib.suppress(FileNotFoundError):  # they belong to root
            os.unlink(f"{old.sockets}/node-{old.node}-{name}")


def migrate(deployment: Deployment, options: Options) -> int:
    single_node.open_single(deployment, "migrate")
    if deployment.stage != COMPLETE:
        raise Failed("the node's init or join has not finished", "run that command again")
    old, new = dataclasses.replace(deployment), _target_of(deployment)
    wants_units = new.manager == units.SUPERVISOR and units.try_user_units()
    if (new.manager, new.directory) == (old.manager, old.directory) and not wants_units:
        say(f"node     {old.node} needs no migration")
        return 0
    moves = _moves(old, new)
    config = _new_config(old, new, moves)
    if new.is_system and not old.is_system:  # until now only root could write the configuration
        deployment.is_gateway_chosen = True
        log = os.path.normpath(config["consensus"]["directory"])
        new.data = "" if places.is_of_system_user(log) else log
    if new.is_system and "--force" not in options:
        _check_outside(new, config)
    _check_targets(old, new, moves)
    deployment.check_programs(*[programs.GATEWAY] * bool(deployment.gateway()))

    takes_turn = "--force" not in options and deployment.runs(f"node-{old.node}-dataplane")
    if takes_turn:
        rolling.check_files(deployment)
        rolling.check_changes(deployment, [old.node])
    with rolling.restarting(deployment, old.node, takes_turn):
        try:
            _move(old, new, moves, config)
        finally:  # whichever node is whole is started
            if os.path.exists(new.marker):
                deployment.directory, deployment.is_installed = new.directory, False
            deployment.read()
        installing.choose_user_manager(deployment)
    say(f"moved    node {new.node} has its configuration in {new.config_of(new.node)}, and its "
        f"data in {config['consensus']['directory']}")
    single_node.say_manager(deployment)
    return 0

"""Puts a machine's node where it belongs, for root and for a user, and removes it from there."""
from __future__ import annotations

import contextlib
import glob
import json
import os
import pathlib
import shutil

from local_cluster import places, programs, service_files, units
from local_cluster.console import warn
from local_cluster.deployment import CARD_PAGES, Deployment
from local_cluster.place import IS_INSTALLED, ON_HOST, RESERVE
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed


def choose_place(deployment: Deployment, is_chosen: bool) -> None:
    """Sets the manager and the directories of a new node. `is_chosen`: by --directory."""
    is_system = units.is_root_under_systemd()
    deployment.manager = units.SYSTEM if is_system else units.SUPERVISOR
    if is_system:
        os.umask(0o022)  # the node's user has to pass through its directories
    if is_system and is_chosen:
        units.check_directory(deployment.directory)
    if is_chosen or os.path.exists(deployment.marker):
        return
    if is_system:
        deployment.directory = places.SYSTEM_NODE
        if "RINGROAD_RUNTIME_DIR" not in os.environ:
            deployment.sockets = places.SYSTEM
    elif lasting := places.node_directory(deployment.sockets):
        deployment.directory = lasting
    else:
        warn(f"this user has no home, so the node's data and keys are in {deployment.directory}, "
             "which the system may clean", "name a lasting place with --directory")


def choose_user_manager(deployment: Deployment) -> None:
    """For a node that has its id, and does not run."""
    if deployment.manager != units.SUPERVISOR or not units.try_user_units():
        return
    wanted = units.Units(units.USER, deployment.directory)
    if not any(wanted.is_of_another(f"node-{deployment.node}-{kind}") for kind in units.KINDS):
        deployment.remember("manager", units.USER)


def system_paths(node: int) -> list[str]:
    return [f"{places.SYSTEM_CONFIG}/node-{node}.json", f"{places.SYSTEM_CONFIG}/tls/node-{node}",
            f"{places.SYSTEM_CONFIG}/tls/ca", f"{places.SYSTEM_DATA}/node-{node}"]


def check_free(node: int) -> None:
    """Root's node later removes these files, so they must not be another's."""
    for path in filter(os.path.lexists, system_paths(node)):
        raise Failed(f"{path}: belongs to a node that was set up another way", "move it away")


def make_system_folders() -> None:
    for path in (places.SYSTEM_CONFIG, f"{places.SYSTEM_CONFIG}/tls", places.SYSTEM_DATA):
        os.makedirs(path, mode=0o750, exist_ok=True)


def _install_system(deployment: Deployment) -> None:
    reserve = f'ExecStartPre=-+"{RESERVE}" --pages {CARD_PAGES}'
    # The control process takes its advice from the marker, and the sandbox hides homes and /tmp.
    marker = units.bind_read_only(f"-{deployment.marker}")
    try:
        config = dict(json.loads(read_text(deployment.config_of(deployment.node))))
        build = deployment.build
        files = units.system_files(
            deployment.node, config,
            {kind: f"{build}/{name}" for kind, name in programs.OF_NODE.items()},
            os.path.dirname(build) if IS_INSTALLED else build, data=deployment.data,
            writable=[deployment.data, *map(units.granted, units.outside(config))],
            more={"dataplane": [reserve] * bool(deployment.card),
                  "gateway": units.low_port_lines(deployment.node, config,
                                                  deployment.is_gateway_chosen),
                  "control": [marker] * (deployment.directory != places.SYSTEM_NODE)})
    except (ValueError, KeyError, TypeError, AttributeError):
        raise Failed(f"{deployment.config_of(deployment.node)}: is no configuration",
                     "ringroad config check FILE    says why") from None
    staged = pathlib.Path(deployment.directory, "system")
    shutil.rmtree(staged, ignore_errors=True)
    for name, text in files.items():
        (staged / name).parent.mkdir(parents=True, exist_ok=True)
        (staged / name).write_text(text)
    done = programs.run(["sh", ON_HOST, "install", deployment.directory, str(deployment.node)],
                        "the node's units cannot be installed", "")
    units.warn_of_foreign(done.stdout)


def prepare(deployment: Deployment) -> None:
    """Before a process starts. A reboot may have removed the runtime directory."""
    if not deployment.is_single or deployment.is_installed or deployment.dry_run:
        return
    os.makedirs(deployment.sockets, 0o755 if deployment.is_system else 0o700, exist_ok=True)
    if deployment.sockets != places.SYSTEM and places.owner_of(deployment.sockets) != os.geteuid():
        raise Failed(f"{deployment.sockets}: is not yours, and the node has its sockets there",
                     "have it removed")
    for path, target in deployment.links().items():
        places.link(path, target)
    if deployment.is_system:
        try:
            _install_system(deployment)
        except (OSError, Failed) as error:
            # A node that has run starts with its units as they are, also on a full disk.
            if not os.path.exists(f"{deployment.directory}/installed"):
                raise
            warn(f"the node's units were not updated: {error}")
        pathlib.Path(deployment.directory, "installed").touch()
    deployment.is_installed = True


def remove_system_files(deployment: Deployment) -> None:
    config, *folders = system_paths(deployment.node)
    for path in glob.glob(f"{config}*") + glob.glob(f"{deployment.audit_file}*") + folders:
        with contextlib.suppress(OSError):  # a mount point stays
            service_files.remove(path)


def remove(deployment: Deployment) -> None:
    """Removes what the node has outside its directory."""
    if deployment.systemd and deployment.node:
        deployment.systemd.remove([f"node-{deployment.node}-{kind}" for kind in units.KINDS])
    if deployment.is_system and deployment.node:
        remove_system_files(deployment)
    if deployment.data:  # --config may have put the log anywhere, also on a disk of its own
        for path in glob.glob(f"{glob.escape(deployment.data)}/*") + [deployment.data]:
            with contextlib.suppress(OSError):
                if not (path.endswith("/lost+found") or os.path.ismount(path)):
                    service_files.remove(path)
    for path, target in deployment.links().items():
        places.unlink(path, target)
    shutil.rmtree(f"{deployment.directory}/system", ignore_errors=True)
    pathlib.Path(deployment.directory, "installed").unlink(missing_ok=True)

"""Makes a node of release 0.5.0's deploy --hosts a node of init or join. Its data is not moved.

begin() writes a marker into the host's directory, through which the ordinary commands find the old
processes and restart them. finish() follows when all nodes have been restarted.
"""
import glob
import json
import os
import pathlib
import shutil
import tempfile

from local_cluster import node_files, places, service_files, single_node, starting, units
from local_cluster.deployment import FOLDERS, Deployment
from local_cluster.place import BUILD
from local_cluster.process import Process, end_all
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed, until


def is_old(directory: str) -> bool:
    return os.path.lexists(f"{directory}/node.json")


def _manager(directory: str, node: int) -> str:
    if os.path.islink(f"{directory}/node.json"):
        return units.SYSTEM
    for manager in (units.USER, units.OLD_UNITS) * units.runs_systemd():
        if units.Units(manager, directory).has_own(f"node-{node}-dataplane"):
            return manager
    return units.SUPERVISOR


def begin(directory: str) -> None:
    """The user of root's node can write the configuration, and replace it with a link."""
    path = f"{directory}/node.json"
    config = json.loads(read_text(os.readlink(path) if os.path.islink(path) else path))
    number, tls = int(os.readlink(f"{directory}/node")), config["security"]["tls"]
    consensus = config.get("consensus", {})
    node = Deployment(
        directory, f"{directory}/run", BUILD, config.get("cluster", {}).get("name", "ringroad"), 1,
        plain=not tls.get("enabled", True), fabric="none", made_directory=False, node=number,
        byzantine=consensus.get("mode") == "byzantine", manager=_manager(directory, number))
    if not node.cluster.isprintable():  # it would add lines to the marker
        raise Failed(f"{path}: /cluster/name is not a name")
    if config["control"]["socket"] != node.control_socket_of(number):
        raise Failed(f"/control/socket: has to be {node.control_socket_of(number)}",
                     "remove that key, and deploy once more with release 0.5.0")
    for name in FOLDERS:
        os.makedirs(f"{directory}/{name}", mode=0o700, exist_ok=True)
    for kind in units.KINDS:
        if os.path.exists(record := f"{directory}/run/{kind}.process"):
            places.link(node.record_of(f"node-{number}-{kind}"), record)
    if tls.get("directory") == f"{directory}/tls" and not node.is_system:
        os.makedirs(node.tls_folder, mode=0o700, exist_ok=True)
        for path in filter(os.path.isfile, glob.glob(f"{directory}/tls/*")):
            shutil.copy(path, node.tls_folder)
        tls["directory"] = node.tls_folder
    if not node.plain and (peers := config.get("cluster_nodes")) is not None:
        config["discovery"] = {
            "answer": True, "multicast": False, "forget_after_s": single_node.FORGET_SECONDS,
            "addresses": [peer["endpoints"][0]["address"] for peer in peers],
            **config.get("discovery", {})}
        config.setdefault("limits", {}).setdefault("nodes_max", max(16, len(peers) + 1))
    node_files.replace(node.config_of(number), config)
    data = (read_text(f"{directory}/system/data").strip() if node.is_system
            else consensus.get("directory", ""))
    node.write(f"{node.marker}.new")
    with open(f"{node.marker}.new", "a", encoding="utf-8") as marker:
        marker.write(f"node={number}\ndata={data}\n")
    os.sync()
    os.replace(marker.name, node.marker)


def take_authority(node: Deployment, files: dict[str, str]) -> None:
    """The node issues certificates once its control process has restarted."""
    if files.get("ca.pem", "none") not in read_text(f"{node.tls_folder}/ca.pem"):
        raise Failed("--certificates: has the authority of another cluster")
    config = single_node.read_config(node)
    own = config["control"].copy()
    single_node.set_issuer(node, config)
    config["control"] |= own  # it may listen for remote control already
    node_files.replace(node.config_of(node.node), config)
    service_files.remove(node.authority_folder)
    with tempfile.TemporaryDirectory(dir=f"{node.directory}/tmp") as folder:
        os.mkdir(f"{folder}/ca", 0o700)
        for name, text in files.items():
            pathlib.Path(folder, "ca", name).touch(0o600)
            pathlib.Path(folder, "ca", name).write_text(text, encoding="ascii")
        service_files.move(f"{folder}/ca", node.authority_folder)


def end_supervisors(directory: str) -> None:
    """The ordinary commands do not find them. Each also ends when its process stops cleanly."""
    for path in glob.glob(f"{directory}/run/*-supervisor.process"):
        end_all([Process(*map(int, read_text(path).split()))])


def finish(node: Deployment, keeps_peers: bool) -> None:
    """All nodes answer discovery now, so the list of peers can go, as can the old files."""
    config, directory = single_node.read_config(node), node.directory
    draft = f"{directory}/tmp/node.json"
    if not (keeps_peers or node.plain or config.get("consensus", {}).get("quorum_zones", 1) > 1):
        config.pop("cluster_nodes", None)
        node_files.save(draft, config)
        until(lambda: starting.ask(node, node.node, "config", "apply", draft)[0] == 0,
              3 * node.patience, "the node to discover its peers")
    end_supervisors(directory)
    tls = [] if os.path.islink(f"{directory}/node.json") else [
        f"{os.path.dirname(node.tls_folder)}/{name}" for name in ("node.*", "ca.pem", "crl.pem")]
    for name in ("programs/dataplane", "programs/control", "programs/tools", "user"):
        shutil.rmtree(f"{directory}/{name}", ignore_errors=True)
    for pattern in (*tls, "programs/supervisor.py", "run/*.process", "first-members", "node.json.*",
                    "node.json"):
        for path in glob.glob(os.path.join(directory, pattern)):
            os.unlink(path)

"""The files and the port of a machine's one node, which init or join makes.

It finds its peers by asking their addresses, and remembers them. So no other node's configuration
changes when it comes, moves or leaves.
"""
import contextlib
import grp
import json
import os
import shutil
import socket
import tempfile
import typing

from local_cluster import (addresses, cards, deploying, ending, members, node_files, places,
                           programs, rolling, starting, units)
from local_cluster.command_line import Options, wrong_usage
from local_cluster.console import report, say
from local_cluster.deployment import CARD_PAGES, FOLDERS, NEW, Deployment
from local_cluster.node_files import Json
from local_cluster.place import BUILD, DEPLOY, RESERVE
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed, catch_signals, ignore_signals

MTU = 1500
FIRST_MEMBERS = (1,)
FORGET_SECONDS = 10  # of nodes that are no members: they have left, or failed to join
Port = typing.Union[addresses.Address, cards.Card]


def describe(deployment: Deployment, options: Options) -> None:
    """Makes the object that of a new node. It changes no file."""
    deployment.fabric, deployment.cluster_size, deployment.stage = "none", 1, NEW
    deployment.build = options.get("--build", BUILD)
    deployment.has_units = units.are_available()
    is_default = "--directory" not in options and "RINGROAD_RUNTIME_DIR" not in os.environ
    if deployment.has_units and is_default and not os.path.exists(deployment.marker):
        deployment.directory, deployment.sockets = places.SYSTEM_NODE, places.SYSTEM
    deployment.check_programs()
    deploying.check_place(deployment)


def make_folder(deployment: Deployment) -> None:
    catch_signals()
    deploying.take_place(deployment)
    for name in FOLDERS:
        os.makedirs(f"{deployment.directory}/{name}", mode=0o700, exist_ok=True)


def choose_port(deployment: Deployment, options: Options, peer: str = "") -> Port:
    if "--device" in options:
        return cards.choose(deployment.build, options)
    if "--driver-arguments" in options:
        raise wrong_usage("--driver-arguments: is for --device")
    if "--gateway" in options or "/" in options.get("--address", ""):
        raise wrong_usage("--gateway and a prefix length are for --device; the kernel routes here")
    address = (addresses.named(options["--address"]) if "--address" in options
               else addresses.toward(peer) if peer else addresses.default())
    for number in (members.LINK_PORT, members.DISCOVERY_PORT):
        if not addresses.is_free(address.ip, number, socket.SOCK_DGRAM):
            raise Failed(f"UDP port {number} of {address.ip} is in use",
                         "ss -ulpn names the program; or choose another --address")
    return address


def mtu_of(port: Port, options: Options, of_cluster: int = 0) -> int:
    if isinstance(port, cards.Card):
        return int(options.get("--mtu", of_cluster or MTU))
    mtu = int(options.get("--mtu", of_cluster or min(port.mtu(), MTU)))
    if mtu > port.mtu():
        raise Failed(f"{port.interface} has a smaller MTU, {port.mtu()}, than the "
                     f"{'requested' if '--mtu' in options else 'other nodes: they use'} {mtu}",
                     f"raise it, or add --mtu {port.mtu()}")
    return mtu


def tls_folder(deployment: Deployment) -> str:
    return f"{deployment.directory}/tls/node"


def authority_folder(deployment: Deployment) -> str:
    return f"{deployment.directory}/tls/ca"


def read_config(deployment: Deployment) -> Json:
    programs.run([f"{deployment.build}/{programs.CLI}", "config", "check",
                  deployment.config_of(deployment.node)], "nothing was changed", "")
    return dict(json.loads(read_text(deployment.config_of(deployment.node))))


def _write_config(deployment: Deployment, config: Json) -> None:
    node_files.replace(deployment.config_of(deployment.node), config)


def _check_config(deployment: Deployment, config: Json) -> None:
    draft = f"{deployment.directory}/tmp/node.json"
    node_files.save(draft, config)
    programs.run([f"{deployment.build}/{programs.CLI}", "config", "check", draft],
                 "the node cannot reach its peers with this port",
                 "see --address, and for a card --gateway")


def _set_port(config: Json, port: Port, mtu: int, peers: list[str]) -> None:
    config["local_node"]["bind_address"] = port.ip
    config["ports"] = [(port.port if isinstance(port, cards.Card) else {"kind": "udp"})
                       | {"mtu": mtu}]
    config["discovery"]["addresses"] = peers


def _set_issuer(deployment: Deployment, config: Json) -> None:
    """New machines ask over TCP. The kernel does not have the address of a card."""
    ip = config["local_node"]["bind_address"]
    if config["ports"][0]["kind"] != "udp":
        ip = "::" if ":" in ip else "0.0.0.0"
    config["security"]["tls"]["issuer"] = authority_folder(deployment)
    config["control"]["remote"] = {"listen": addresses.with_port(ip, members.LINK_PORT)}


def _take_card(deployment: Deployment, card: cards.Card) -> None:
    if not deployment.pages_before:
        deploying.prepare_pages(deployment, CARD_PAGES, RESERVE)
    cards.bind(deployment, card)


def create(deployment: Deployment, port: Port, mtu: int, cluster: Json) -> None:
    """Makes the node's files, and starts it. `cluster` is as certificate.join returns it."""
    node, group = cluster["node_id"], ""
    deployment.remember("cluster", cluster["name"])
    deployment.remember("node", node)
    if deployment.sockets == places.SYSTEM:
        with contextlib.suppress(KeyError):
            group = grp.getgrnam("ringroad").gr_name
    say(f"node     {node} of cluster {deployment.cluster} at {port.ip}, MTU {mtu}, "
        f"{deployment.security}\n         in {deployment.directory}")
    config = node_files.with_timers({
        "cluster": {"name": deployment.cluster}, "local_node": {"node_id": node},
        "discovery": {"answer": True, "multicast": False, "forget_after_s": FORGET_SECONDS},
        "limits": {"nodes_max": cluster["nodes_max"]},
        "security": {"tls": {"directory": tls_folder(deployment)}},
        **node_files.make_log(deployment.build, f"{deployment.directory}/consensus/node-{node}",
                              node, cluster["first_members"], deployment.cluster),
        "host": {"socket": f"{deployment.sockets}/node-{node}.sock", "group": group},
        "control": {"socket": deployment.control_socket_of(node), "group": group,
                    "audit": {"file": deployment.log_of(f"node-{node}-audit")}}})
    _set_port(config, port, mtu, [member["address"] for member in cluster["members"]])
    if os.path.isdir(authority_folder(deployment)):
        _set_issuer(deployment, config)
    _check_config(deployment, config)
    _write_config(deployment, config)
    if isinstance(port, cards.Card):
        _take_card(deployment, port)
    starting.start_missing(deployment)


def open_running(deployment: Deployment, verb: str) -> None:
    deployment.open_locked()
    if not deployment.is_single:
        raise Failed(f"{verb} is for a node of init or join, and {deployment.directory} has a "
                     "cluster on one machine", code=3)
    if not deployment.node or not all(map(deployment.runs, deployment.names())):
        raise Failed("the node does not run", f"{DEPLOY} start{deployment.option}")


def become_issuer(deployment: Deployment) -> None:
    """For a node that the authority was copied to."""
    config = read_config(deployment)
    if not config["security"]["tls"].get("issuer"):
        _set_issuer(deployment, config)
        _write_config(deployment, config)
        ending.end(deployment, [f"node-{deployment.node}-control"])
        starting.start_missing(deployment)


def move_to_card(deployment: Deployment, options: Options) -> int:
    """Goes back to the socket if the node gets no links on the card."""
    open_running(deployment, "restart --device")
    before, config = read_config(deployment), read_config(deployment)
    if before["ports"][0]["kind"] != "udp":
        raise Failed(f"node {deployment.node} is on a card already")
    card = cards.choose(deployment.build, options)
    rolling.await_health(deployment, "the node stays on its socket")
    peers = {node: link["address"] for node, link in members.links_of(deployment).items()}
    _set_port(config, card, mtu_of(card, options, before["ports"][0].get("mtu", MTU)),
              list(peers.values()))
    if config["security"]["tls"].get("issuer"):
        _set_issuer(deployment, config)
    _check_config(deployment, config)
    _drain(deployment)
    catch_signals()
    try:
        ending.end_all(deployment)
        _take_card(deployment, card)
        _write_config(deployment, config)
        starting.start_missing(deployment)
        members.await_links(deployment, peers)
    except (Failed, OSError) as reason:
        ignore_signals()
        report(reason if isinstance(reason, Failed) else Failed(str(reason)))
        ending.end_quietly(deployment)
        _write_config(deployment, before)
        ending.give_machine_back(deployment)
        deployment.remember("pages_before", "")
        deployment.remember("made_mount", False)
        starting.start_missing(deployment)
        raise Failed(f"node {deployment.node} is back on its socket") from None
    members.await_in_sync(deployment)
    say(f"node     {deployment.node} is on card {deployment.card}, at {card.ip}")
    members.say_state(deployment)
    return 0


def has_running_peers(deployment: Deployment) -> bool:
    with contextlib.suppress(Failed):
        return bool(deployment.node) and len(members.running_nodes(deployment)) > 1
    return False


def keep_authority(deployment: Deployment) -> None:
    """Moves it out of the node's folder, since the other nodes still need it."""
    if not os.path.isdir(authority_folder(deployment)):
        return
    parent = os.path.dirname(places.SYSTEM_NODE if deployment.has_units
                             else places.user_directory(os.getuid()))
    kept = shutil.move(authority_folder(deployment),
                       tempfile.mkdtemp(prefix="ringroad-authority-", dir=parent))
    say(f"keep     {kept}: it signs and renews the cluster's certificates\n"
        f"         move it now to tls/ca in another node's folder, and run {DEPLOY} invite there")


def _drain(deployment: Deployment) -> None:
    if len(members.call(deployment, "raft.status")["voters"]) > 1:
        members.command(deployment, "node", "drain", str(deployment.node))


def restart_safely(deployment: Deployment) -> None:
    """One node's turn in a rolling restart."""
    deployment.check_programs()
    rolling.check_files(deployment)
    rolling.await_health(deployment, "the node stays as it is")
    _drain(deployment)
    ending.end_all(deployment)
    starting.start_missing(deployment)
    members.await_in_sync(deployment)
    rolling.await_health(deployment, "the node was restarted")


def leave(deployment: Deployment) -> int:
    """The node's files go only when consensus has removed it."""
    open_running(deployment, "leave")
    node, running = deployment.node, members.running_nodes(deployment)
    status = members.call(deployment, "raft.status")
    if status["voters"] + status["learners"] == [node]:
        raise Failed("this is the last node, and has the only copy of the cluster's data",
                     f"{DEPLOY} destroy{deployment.option}    deletes that")
    if was_member := status["leader_id"] or node in status["voters"] + status["learners"]:
        status = _remove_member(deployment, status)
    members.revoke_self(deployment)
    ending.end_all(deployment)
    keep_authority(deployment)
    ending.remove(deployment)
    say(f"left     node {node} is no member any more, and its files are removed")
    if was_member:
        members.say_tolerance(deployment.cluster, status, running)
    return 0


def _remove_member(deployment: Deployment, status: Json) -> Json:
    node = deployment.node
    try:
        if node in status["voters"]:
            members.promote_as_needed(deployment, leaving=node)
            members.command(deployment, "node", "drain", str(node))
        say(f"remove   node {node}, once the others have all of its entries")
        return members.command(deployment, "cluster", "remove", str(node))
    except Failed as failed:
        with contextlib.suppress(Failed):
            members.command(deployment, "node", "undrain", str(node))
        raise Failed(f"{failed}\nnode {node} runs on, with its data",
                     f"start the nodes that are down, and run this again. If ringroad raft status "
                     f"on another node no longer lists it: {DEPLOY} destroy") from None

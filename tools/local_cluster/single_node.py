"""The files and the port of a machine's one node, which init or join makes.

It finds its peers by asking their addresses, and remembers them. So no other node's configuration
changes when it comes, moves or leaves.
"""
import copy
import json
import os
import pathlib
import socket
import tempfile
import typing

from local_cluster import (addresses, authority, cards, consent, deploying, ending, given_config,
                           installing, last_copy, members, node_files, places, programs, rolling,
                           service_files, starting, units)
from local_cluster.command_line import Options, wrong_usage
from local_cluster.console import report, say, warn
from local_cluster.deployment import CARD_PAGES, FOLDERS, NEW, Deployment
from local_cluster.node_files import Json
from local_cluster.place import BUILD, DEPLOY, RESERVE
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed, catch_signals, holding_signals

MTU = 1500
FIRST_MEMBERS = (1,)
FORGET_SECONDS = 10  # of nodes that are no members: they have left, or failed to join


class GivenPort(typing.NamedTuple):
    """One that --config describes, and that the kernel does not serve."""
    ip: str


Port = typing.Union[addresses.Address, cards.Card, GivenPort]


def describe(deployment: Deployment, options: Options) -> None:
    """Makes the object that of a new node. It changes no file."""
    deployment.fabric, deployment.cluster_size, deployment.stage = "none", 1, NEW
    deployment.build = options.get("--build", BUILD)
    installing.choose_place(deployment, "--directory" in options)
    deployment.check_programs(*[programs.GATEWAY] * ("--gateway-listen" in options))
    _check_gateway_port(options)
    deploying.check_place(deployment)


def _check_gateway_port(options: Options) -> None:
    host, _, port = options.get("--gateway-listen", "").rpartition(":")
    if host and not addresses.is_free(host.strip("[]"), int(port), socket.SOCK_STREAM):
        raise Failed(f"--gateway-listen: nothing can listen at {host}:{port}",
                     "ss -tlpn names a program that has the port; 0.0.0.0 stands for all addresses"
                     + "; ports below 1024 need root" * (int(port) < 1024 and os.geteuid() != 0))


def make_folder(deployment: Deployment) -> None:
    catch_signals()
    deploying.take_place(deployment)
    for name in FOLDERS:
        os.makedirs(f"{deployment.directory}/{name}", mode=0o700, exist_ok=True)
    os.chmod(f"{deployment.directory}/tls", 0o700)
    if deployment.is_system:  # the control process reads the marker
        os.chmod(deployment.directory, 0o755)
        os.chmod(deployment.marker, 0o644)


def choose_port(deployment: Deployment, options: Options, peer: str = "") -> Port:
    if "--device" in options:
        return cards.choose(deployment.build, options)
    if "--driver-arguments" in options:
        raise wrong_usage("--driver-arguments: is for --device")
    if "--gateway" in options or "/" in options.get("--address", ""):
        raise wrong_usage("--gateway and a prefix length are for --device; the kernel routes here")
    if given_config.has_own_port(options):
        if "--address" not in options:
            raise wrong_usage("--config: its port needs /local_node/bind_address")
        return GivenPort(options["--address"])
    address = (addresses.named(options["--address"]) if "--address" in options
               else addresses.toward(peer) if peer else addresses.default())
    for number in (members.LINK_PORT, members.DISCOVERY_PORT):
        if not addresses.is_free(address.ip, number, socket.SOCK_DGRAM):
            raise Failed(f"UDP port {number} of {address.ip} is in use",
                         "ss -ulpn names the program; or choose another --address")
    return address


def mtu_of(port: Port, options: Options, of_cluster: int = 0) -> int:
    if not isinstance(port, addresses.Address):
        return int(options.get("--mtu", of_cluster or MTU))
    mtu = int(options.get("--mtu", of_cluster or min(port.mtu(), MTU)))
    if mtu > port.mtu():
        raise Failed(f"{port.interface} has a smaller MTU, {port.mtu()}, than the "
                     f"{'requested' if '--mtu' in options else 'other nodes: they use'} {mtu}",
                     f"raise it, or add --mtu {port.mtu()}")
    return mtu


def read_config(deployment: Deployment) -> Json:
    programs.run([f"{deployment.build}/{programs.CLI}", "config", "check",
                  deployment.config_of(deployment.node)], "nothing was changed", "")
    config: Json = json.loads(read_text(deployment.config_of(deployment.node)))
    config.setdefault("ports", [{"kind": "udp"}])
    return config


def _write_config(deployment: Deployment, config: Json) -> None:
    node_files.replace(deployment.config_of(deployment.node), config)


def _check_config(deployment: Deployment, config: Json, is_given: bool = False) -> None:
    draft = f"{deployment.directory}/tmp/node.json"
    node_files.save(draft, config)
    programs.run([f"{deployment.build}/{programs.CLI}", "config", "check", draft],
                 *(("the node's configuration is invalid", "see --config") if is_given else (
                     "the node cannot reach its peers with this port",
                     "see --address, and for a card --gateway")))


def _set_port(config: Json, port: Port, mtu: int, peers: list[str]) -> None:
    config["local_node"]["bind_address"] = port.ip
    config["ports"] = [(port.port if isinstance(port, cards.Card) else {"kind": "udp"})
                       | {"mtu": mtu}]
    config["discovery"]["addresses"] = peers


def set_issuer(deployment: Deployment, config: Json, is_everywhere: bool = False) -> None:
    """New machines ask over TCP. The kernel does not have the address of a card."""
    ip = config["local_node"]["bind_address"]
    if is_everywhere or config["ports"][0].get("kind") != "udp":
        ip = "::" if ":" in ip else "0.0.0.0"
    config["security"]["tls"]["issuer"] = deployment.authority_folder
    config["control"]["remote"] = {"listen": addresses.with_port(ip, members.LINK_PORT)}


def _set_options(deployment: Deployment, config: Json, options: Options) -> None:
    """Those that init, join and restart have in common."""
    for option, key in (("--zone", "zone"), ("--region", "region"),
                        ("--advertise", "advertise_address")):
        if option in options:
            config["local_node"][key] = options[option]
    if "--gateway-listen" in options:
        gateway = config.setdefault("gateway", {})
        gateway["listen"] = options["--gateway-listen"]
        deployment.is_gateway_chosen = True
        if not os.path.isdir(f"{places.SYSTEM_CONFIG}/tls/gateway"):  # the default directory
            gateway.setdefault("tls", {}).setdefault("directory", deployment.tls_folder)
            if deployment.byzantine and not authority.has_key(deployment) and (
                    gateway["tls"]["directory"] == deployment.tls_folder):
                raise Failed("--gateway-listen: in the Byzantine mode, only the node with the "
                             "authority obtains a gateway's certificate by itself",
                             "create one there, and name it in /gateway/tls/directory", code=2)


def _set_lcores(config: Json, options: Options) -> None:
    if count := options.get("--io-lcores"):
        config.setdefault("dataplane", {})["io_lcores"] = count if count == "auto" else int(count)
        given_config.take(config, "/cpu/io_lcores")
    if "--poll" in options:
        config.setdefault("cpu", {})["idle"] = "poll"
        given_config.take(config, "/cpu/io_idle")


def _take_card(deployment: Deployment, card: cards.Card) -> None:
    if not deployment.pages_before:
        deploying.prepare_pages(deployment, CARD_PAGES, RESERVE)
    cards.bind(deployment, card)


def _take_id(deployment: Deployment, node: int) -> None:
    """Root's keys move to where the packages have them."""
    staged = deployment.tls_folder, deployment.authority_folder
    if deployment.is_system:
        installing.check_free(node)
        installing.make_system_folders()
    deployment.remember("node", node)
    if not deployment.is_system:
        installing.choose_user_manager(deployment)
        return
    for source, target in zip(staged, (deployment.tls_folder, deployment.authority_folder)):
        if os.path.isdir(source):
            service_files.move(source, target)
    if deployment.directory != places.SYSTEM_NODE:
        deployment.remember("data", f"{deployment.directory}/consensus/node-{node}")


def _make_byzantine_log(deployment: Deployment, folder: str, founding: str) -> None:
    """Without a founding, this node founds the cluster."""
    with tempfile.TemporaryDirectory(dir=f"{deployment.directory}/tmp") as keys:
        service_files.copy(deployment.tls_folder, f"{keys}/node-{deployment.node}")
        if founding:
            pathlib.Path(keys, "founding").write_text(founding)
        else:
            node_files.make_founding(deployment.build, keys, FIRST_MEMBERS, "--cluster",
                                     deployment.cluster)
        node_files.make_byzantine_log(deployment.build, folder, deployment.node, keys)


def _make_log(deployment: Deployment, cluster: Json, backup: str, mtu: int) -> Json:
    """Returns the limits that the backup requires."""
    with service_files.staged(deployment.log_folder) as folder:
        if deployment.byzantine:
            _make_byzantine_log(deployment, folder, cluster.get("founding", ""))
            return {}
        members = cluster["first_members"] if deployment.node in cluster["first_members"] else []
        place = deployment.build, folder, deployment.node, members, deployment.cluster
        if not backup:
            node_files.make_log(*place)
            return {}
        say(f"restore  {backup}")
        limits = node_files.restore_log(*place, backup, mtu, "nothing was restored")
    if limits:
        say(f"limits   /limits/message_bytes_max is {limits['message_bytes_max']}, "
            "for the backup's largest entry")
    return limits


def create(deployment: Deployment, port: Port, mtu: int, cluster: Json, options: Options) -> None:
    """Makes the node's files, and starts it. `cluster` is as certificate.join returns it."""
    node, group = cluster["node_id"], places.SYSTEM_USER if deployment.is_system else ""
    given_config.check(options, cluster)
    given = copy.deepcopy(options["--config"])
    for pointer in cluster.get("shared_keys", []):
        given_config.take(given, pointer)
    deployment.remember("cluster", cluster["name"])
    deployment.remember("byzantine", cluster.get("mode") == "byzantine")
    _take_id(deployment, node)
    if folder := given.get("consensus", {}).get("directory"):
        deployment.remember("data", folder)
    say(f"node     {node} of cluster {deployment.cluster} at {port.ip}, MTU {mtu}, "
        f"{deployment.security}\n         in {os.path.dirname(deployment.config_of(node))}")
    limits = _make_log(deployment, cluster, options.get("--restore", ""), mtu)
    config = node_files.with_timers({
        "cluster": {"name": deployment.cluster}, "local_node": {"node_id": node},
        "discovery": {"answer": True, "multicast": False, "forget_after_s": FORGET_SECONDS},
        "limits": {"nodes_max": cluster["nodes_max"], **limits},
        "security": {"tls": {"directory": deployment.tls_folder}},
        "consensus": {"directory": deployment.log_folder,
                      **({"mode": "byzantine"} if deployment.byzantine else {})},
        "host": {"socket": f"{deployment.own_sockets}/node-{node}.sock", "group": group},
        "control": {"socket": deployment.control_socket_of(node), "group": group,
                    "audit": {"file": deployment.audit_file, "rotate_mb": node_files.AUDIT_MB}},
        "gateway": {"tls": {"directory": deployment.tls_folder}}})
    peers = [member["address"] for member in cluster["members"]]
    _set_port(config, port, mtu, peers)
    config["ports"] = given.pop("ports", config["ports"])
    config["ports"][0]["mtu"] = mtu
    if cluster.get("voters_issue"):
        authority.expect_key(deployment)
    if os.path.isdir(deployment.authority_folder):
        set_issuer(deployment, config)
    config = given_config.merged(config, given)
    deployment.is_gateway_chosen = "listen" in config["gateway"]
    if isinstance(listed := config["discovery"]["addresses"], list):
        config["discovery"]["addresses"] = peers + [one for one in listed if one not in peers]
    _set_options(deployment, config, options)
    _set_lcores(config, options)
    _check_config(deployment, config, bool(options["--config"]))
    _write_config(deployment, config)
    if isinstance(port, cards.Card):
        _take_card(deployment, port)
    starting.start_missing(deployment)


def say_manager(deployment: Deployment) -> None:
    say("note     " + (
        "systemd starts the node again after a crash or a reboot" if deployment.systemd else
        f"the node is started again after a crash. After a reboot, run {DEPLOY} start"
        + deployment.option))
    if deployment.manager == units.SUPERVISOR and units.runs_systemd():
        say(f'         to leave that to systemd: sudo loginctl enable-linger "$USER", then '
            f"{DEPLOY} migrate{deployment.option}")


def open_single(deployment: Deployment, verb: str) -> None:
    deployment.open_locked()
    if not deployment.is_single:
        raise Failed(f"{verb} is for a node of init or join, and {deployment.directory} has a "
                     "cluster on one machine", code=3)


def open_running(deployment: Deployment, verb: str) -> None:
    open_single(deployment, verb)
    if not deployment.node or not all(map(deployment.runs, deployment.names()[-2:])):
        raise Failed("the node does not run", f"{DEPLOY} start{deployment.option}")


def become_issuer(deployment: Deployment, ip: str) -> None:
    """For a node that the authority was copied to, or that is to be asked at another address."""
    config = read_config(deployment)
    listen = config["control"].get("remote", {}).get("listen", "").rpartition(":")[0].strip("[]")
    is_elsewhere = listen not in (ip, "0.0.0.0", "::") and any(
        one.ip == ip for one in addresses.of_machine())
    if is_elsewhere and ":" in ip and ":" not in config["local_node"]["bind_address"]:
        raise Failed(f"--address: the node has an IPv4 address, and {ip} is none", code=2)
    if is_elsewhere or not config["security"]["tls"].get("issuer") or not listen:
        authority.expect_key(deployment)
        set_issuer(deployment, config, is_elsewhere)
        say(f"listen   at {config['control']['remote']['listen']}, for new machines")
        with rolling.stopped(deployment, [f"node-{deployment.node}-control"]):
            _write_config(deployment, config)
    elif deployment.is_system:  # root may have copied the key
        installing.prepare(deployment)


def reconfigure(deployment: Deployment, options: Options) -> int:
    """Restarts the node with another address, zone or gateway. It may be down for want of these."""
    open_single(deployment, "restart")
    config = read_config(deployment)
    if "--address" in options:
        if config["ports"][0]["kind"] != "udp" or "/" in options["--address"]:
            raise wrong_usage("--address: without --device, is one of this machine's, for a node "
                              "on a socket")
        old, new = config["local_node"]["bind_address"], addresses.named(options["--address"]).ip
        config["local_node"]["bind_address"] = new
        for section in (config["control"].get("remote", {}), config.get("gateway", {})):
            host, _, port = section.get("listen", "").rpartition(":")
            if host.strip("[]") == old:
                section["listen"] = addresses.with_port(new, int(port))
    if "--gateway-listen" in options:
        deployment.check_programs(programs.GATEWAY)
        if deployment.manager == units.OLD_UNITS:
            raise Failed("this node's units have no gateway",
                         f"sudo {DEPLOY} migrate{deployment.option}")
        ports = {listen.rpartition(":")[2] for listen in (
            options["--gateway-listen"], deployment.gateway().get("listen", ""))}
        if len(ports) > 1 or not deployment.runs(f"node-{deployment.node}-gateway"):
            _check_gateway_port(options)
    _set_options(deployment, config, options)
    _check_config(deployment, config)
    if "--address" not in options:  # the file names one that the machine may have lost
        rolling.check_files(deployment)
        rolling.check_changes(deployment, [] if "--force" in options else [deployment.node])
    with rolling.restarting(deployment, deployment.node,
                            takes_turn="--rolling" in options and "--force" not in options):
        _write_config(deployment, config)
    starting.await_heard(deployment)
    return 0


def move_to_card(deployment: Deployment, options: Options) -> int:
    """Goes back to the socket if the node gets no links on the card."""
    open_running(deployment, "restart --device")
    before, config = read_config(deployment), read_config(deployment)
    if before["ports"][0]["kind"] != "udp":
        raise Failed(f"node {deployment.node} is on a card already")
    card = cards.choose(deployment.build, options)
    peers = {node: link["address"] for node, link in members.links_of(deployment).items()}
    _set_port(config, card, mtu_of(card, options, before["ports"][0].get("mtu", MTU)),
              list(peers.values()))
    config["local_node"].pop("advertise_address", None)
    _set_options(deployment, config, options)
    if config["security"]["tls"].get("issuer"):
        set_issuer(deployment, config)
    _check_config(deployment, config)
    with rolling.restarting(deployment, deployment.node, takes_turn=True):
        try:
            _take_card(deployment, card)
            _write_config(deployment, config)
            starting.start_missing(deployment)
            members.await_links(deployment, peers)
        except (Failed, OSError) as reason:
            report(reason if isinstance(reason, Failed) else Failed(str(reason)))
            ending.end_quietly(deployment, is_restart=True)
            _write_config(deployment, before)
            ending.give_machine_back(deployment)
            deployment.remember("pages_before", "")
            deployment.remember("made_mount", False)
            deployment.is_installed = False
            raise Failed(f"node {deployment.node} is back on its socket") from None
    say(f"node     {deployment.node} is on card {deployment.card}, at {card.ip}")
    members.say_state(deployment)
    return 0


def leave(deployment: Deployment, is_forced: bool) -> int:
    """The node's files go only when consensus has removed it."""
    open_running(deployment, "leave")
    node, running = deployment.node, members.running_nodes(deployment)
    status = members.call(deployment, "raft.status")
    if status["voters"] + status["learners"] == [node]:
        raise Failed("this is the last node, and has the only copy of the cluster's data",
                     f"save it with ringroad cluster backup FILE, then {DEPLOY} destroy --force"
                     + deployment.option)
    if was_member := status["leader_id"] or node in status["voters"] + status["learners"]:
        status, keeps_key = _remove_member(deployment)
    else:
        if not is_forced:
            last_copy.check(deployment)
        keeps_key = authority.may_be_last(deployment)
        try:
            _ask_removal(deployment)
        except Failed:
            warn(f"node {node} is no member, but its certificate may still give access",
                 f"on a member: ringroad cluster remove {node}")
    with holding_signals():
        ending.end_all(deployment)
        if keeps_key:
            authority.keep(deployment)
        ending.remove(deployment)
    say(f"left     node {node} is no member any more, and its files are removed")
    if was_member:
        members.say_tolerance(deployment.cluster, status, running)
    return 0


def _remove_member(deployment: Deployment) -> tuple[Json, bool]:
    """Returns the new members, and whether they may need this node's issuing key."""
    node = deployment.node
    try:
        with rolling.permitted(deployment, node, is_leaving=True):
            keeps_key = authority.may_be_last(deployment)  # the removal ends the links
            say(f"remove   node {node}, and revoke its certificates")
            if deployment.byzantine:
                return consent.await_own_removal(deployment,
                                                 lambda: _ask_removal(deployment)), keeps_key
            return _ask_removal(deployment), keeps_key
    except Failed as failed:
        failed.notes.append(f"node {node} runs on, with its data. If ringroad raft status on "
                            f"another node no longer lists it: {DEPLOY} destroy")
        raise


def _ask_removal(deployment: Deployment) -> Json:
    node = str(deployment.node)
    return members.command(deployment, "cluster", "remove", node, "--issued", "keep")

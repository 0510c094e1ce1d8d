"""Gives a network card to the node of init or join, and back to the kernel."""
from __future__ import annotations

import contextlib
import dataclasses
import ipaddress
import os
import socket
import subprocess

from local_cluster import addresses, programs, routes
from local_cluster.command_line import Options
from local_cluster.console import report, say
from local_cluster.deployment import Deployment
from local_cluster.node_files import Json
from local_cluster.waiting import Failed, TimedOut, until


@dataclasses.dataclass(frozen=True)
class Card:
    ip: str
    port: Json  # for the configuration
    is_bound: bool
    former: addresses.Address | None  # what the kernel has on it
    former_routes: list[routes.Route]


def choose(build: str, options: Options) -> Card:
    """Changes nothing. Without --address, the node takes over the interface's address."""
    name = options["--device"]
    listed = programs.cli(build, "port", "list")
    cards = listed["cards"] + [bond | {"address": bond["name"], "interfaces": [bond["name"]]}
                               for bond in listed["bonds"]]
    card = next((one for one in cards if name in (one["address"], *one["interfaces"])), None)
    if not card:
        raise Failed(f"--device: this machine has no card {name}", "ringroad port list", code=2)
    if not card["is_bound"] and os.geteuid() != 0:
        raise Failed("--device: only root may bind a card",
                     "use sudo. A user's node has to leave first, and join again as root")
    if not card["can_bind"]:
        programs.cli(build, "port", "bind", card["address"], "--dry-run")  # says why
    if card["note"] and not card["is_bound"] and "--driver-arguments" not in options:
        raise Failed(f"--device: {card['note']}")  # the node would not start on it
    of_kernel = addresses.of_machine()
    former = addresses.closest(options.get("--address", ""), [
        one for one in of_kernel if one.interface in card["interfaces"] and not card["is_bound"]])
    text = options.get("--address") or (former and f"{former.ip}/{former.prefix_length}")
    if not text:
        raise Failed(f"--device: {name} has no address that the node could take over",
                     "name a free one in the card's network: --address IP/PREFIX", code=2)
    address = ipaddress.ip_interface(text)
    for other in of_kernel:
        if other.ip == str(address.ip) and not (former and other.interface == former.interface):
            raise Failed(f"--address: {other.interface} has {other.ip}",
                         "a node on a card needs an address of its own", code=2)
    port = {"kind": "nic", "device": card["address"]}
    if "members" in card:  # neighbours and the provider's filters know the bond's MAC address
        port |= {"members": card["members"], "mac": card["mac"]}
    if "/" in text or former:
        port["prefix_length"] = (former.prefix_length if former and "/" not in text
                                 else address.network.prefixlen)
    former_routes = routes.of(former) if former else []
    is_same_network = former and address.ip in former.network()
    if gateway := options.get("--gateway") or (is_same_network and routes.gateway(former_routes)):
        port["gateway"] = gateway
    if "--driver-arguments" in options:
        port["driver_arguments"] = options["--driver-arguments"]
    return Card(str(address.ip), port, card["is_bound"], former, former_routes)


def bind(deployment: Deployment, card: Card) -> None:
    deployment.remember("card", card.port["device"])
    deployment.is_installed = False  # its unit has to reserve hugepages
    if card.is_bound:
        return
    if former := card.former:
        deployment.remember("card_address",
                            f"{former.ip}/{former.prefix_length} dev {former.interface}")
        deployment.remember("card_routes", routes.as_text(card.former_routes))
    deployment.remember("bound_card", True)
    programs.cli(deployment.build, "port", "bind", deployment.card)
    say(f"card     {deployment.card} is bound to DPDK")


def release(deployment: Deployment) -> None:
    if deployment.bound_card:
        try:
            programs.cli(deployment.build, "port", "unbind", deployment.card)
            say(f"card     {deployment.card} is the kernel's again")
            _restore_address(deployment.card_address.split(), deployment.card_routes)
        except Failed as failed:
            report(failed)
        deployment.remember("bound_card", False)
    if deployment.card:
        deployment.remember("card", "")


def _restore_address(words: list[str], former_routes: str) -> None:
    """For an interface that no network manager looks after."""
    if not words:
        return
    with contextlib.suppress(TimedOut, OSError):
        until(lambda: words[-1] in dict(socket.if_nameindex()).values(), 30, "the interface")
        for command in (["address", "replace", *words], ["link", "set", words[-1], "up"]):
            subprocess.run(["ip", *command], check=False)
        routes.restore(former_routes, words[-1])

"""Two guests without an IOMMU, whose second cards have addresses with no network around them.

Each card has a wire of its own. The test's own kernel is the router between the two.
"""
import dataclasses
import json
import pathlib

import manual
import nodes
from images import call
from machine import Card, Guest, wait
from rig import Rig
from scenarios.joining import deploy


@dataclasses.dataclass(frozen=True)
class Family:
    name: str
    front: str  # of all addresses
    bits: int
    network: str

    @property
    def gateway(self) -> str:
        return f"{self.front}254"


FAMILIES = (Family("ipv4", "10.128.0.", 32, "10.128.0.0/20"),
            Family("ipv6", "fd00:128::", 128, "fd00:128::/64"))


def connect(family: Family, number: int, guest: Guest) -> None:
    """The first guest gets a second default route, and the other a route to the subnet only."""
    (card,), own = guest.cards, f"{family.front}{number}/{family.bits}"
    settings = pathlib.Path("/proc/sys/net", family.name, "conf")
    (settings / "all/forwarding").write_text("1")
    flags = ["nodad"] * (family.name == "ipv6")
    if flags:
        (settings / card.wire / "disable_ipv6").write_text("0")
    call("ip", "address", "add", f"{family.gateway}/{family.bits}", "dev", card.wire, *flags)
    call("ip", "route", "add", own, "dev", card.wire)
    first_gateway = "fe80::1" if flags else "10.99.0.254"
    guest.run(f"ip route replace default via {first_gateway} dev enp0s2 metric 100\n"
              f"ip -4 address flush {card.interface}; ip link set {card.interface} up\n"
              f"ip address add {own} dev {card.interface} {' '.join(flags)}\n"
              f"ip route add {family.gateway} dev {card.interface}\n"
              f"ip route add {'default' if number == 1 else family.network} via {family.gateway} "
              f"dev {card.interface} metric 200")


def settings_of(family: Family, guest: Guest) -> list[tuple[str, str, int]]:
    """The card's address and routes, as the kernel has them."""
    shown = guest.run(f"ip -json -{family.name[-1]} route show table all "
                      f"dev {guest.cards[0].interface}")
    return sorted((row["dst"], row.get("gateway", ""), row.get("metric", 0))
                  for row in json.loads(shown) if not row["dst"].startswith(("fe80:", "ff00:")))


def nodes_take_over_address_and_gateway_and_give_them_back(family: Family, a: Guest,
                                                           b: Guest) -> None:
    for number, guest in enumerate((a, b), 1):
        connect(family, number, guest)
    before = [settings_of(family, guest) for guest in (a, b)]
    token = deploy(a, 'sudo ringroad init --device "$CARD"').splitlines()[-1]
    deploy(b, 'sudo ringroad join --device "$CARD"', token)
    for number, guest in enumerate((a, b), 1):
        (port,) = json.loads(guest.run(f"cat {nodes.Node(guest, number).file}"))["ports"]
        assert (port["prefix_length"], port["gateway"]) == (family.bits, family.gateway), port
    nodes.Node(b, 2).start_sink()
    nodes.check_traffic(json.loads(a.run(f"ringroad-gen run --to 2 {nodes.TRAFFIC}")))
    b.run(nodes.STOP_SINK)
    deploy(b, "sudo ringroad leave")
    deploy(a, "sudo ringroad-deploy destroy --force")
    for guest, settings in zip((a, b), before):
        wait(lambda: settings_of(family, guest) == settings, f"these routes: {settings}", 30)
    a.run(f"timeout 30 bash -c ': </dev/tcp/{family.front}2/22'")


def run(rig: Rig) -> None:
    guests = [rig.boot([Card("virtio", f"wire{number}")], has_iommu=False) for number in (1, 2)]
    for guest in guests:
        guest.await_boot()
        guest.find_cards()
        guest.copy_packages(rig.packages)
        guest.run(manual.block("1. Install"), user="tester", seconds=600)
    for family in FAMILIES:
        if not rig.case(nodes_take_over_address_and_gateway_and_give_them_back, family, *guests,
                        label=family.name):
            return

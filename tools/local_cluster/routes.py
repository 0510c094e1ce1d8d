"""The kernel's routes over an interface. They go when its card is bound, and are put back later."""
from __future__ import annotations

import dataclasses
import ipaddress
import json
import subprocess

from local_cluster import programs
from local_cluster.addresses import Address
from local_cluster.waiting import Failed

# Routes with these keys are not unicast, or have several next hops, or one of the other family.
UNUSUAL = {"type", "nexthops", "via"}


@dataclasses.dataclass(frozen=True)
class Route:
    network: ipaddress.IPv4Network | ipaddress.IPv6Network
    gateway: str  # empty: the network is on the link
    table: str
    metric: int
    is_announced: bool  # by a router of IPv6, which will do so again


def of(address: Address) -> list[Route]:
    """Those of its interface and family, in all tables, but for the route to its own network."""
    everywhere = "::/0" if ":" in address.ip else "0.0.0.0/0"
    command = ["ip", "-json", f"-{address.network().version}", "route", "show", "table", "all",
               "dev", address.interface]
    try:
        rows = json.loads(programs.run(command, f"the routes of {address.interface} cannot be read",
                                       "").stdout or "[]")
    except FileNotFoundError:
        raise Failed("--device: the program ip is missing", "install iproute2") from None
    return [Route(ipaddress.ip_network(row["dst"].replace("default", everywhere)),
                  row.get("gateway", ""), row.get("table", "main"), row.get("metric", 0),
                  row.get("protocol") == "ra")
            for row in rows if not row.keys() & UNUSUAL and row.get("protocol") != "kernel"]


def gateway(routes: list[Route]) -> str:
    """That of the widest route, or "". A second card often has no default route."""
    routed = [route for route in routes if route.gateway]
    routed.sort(key=lambda route: (route.network.prefixlen, route.table != "main", route.metric))
    return routed[0].gateway if routed else ""


def as_text(routes: list[Route]) -> str:
    """One line, for restore(). With "onlink", a route needs no earlier one to its gateway."""
    return ",".join(f"{route.network} table {route.table} metric {route.metric}"
                    + f" via {route.gateway} onlink" * bool(route.gateway)
                    for route in routes if not route.is_announced)


def restore(text: str, interface: str) -> None:
    """It replaces no route, since a network manager may have been faster."""
    for route in filter(None, text.split(",")):
        subprocess.run(["ip", "route", "add", *route.split(), "dev", interface],
                       capture_output=True, check=False)

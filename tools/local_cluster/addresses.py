"""This machine's IP addresses, and which of them a node takes. It sends no packet."""
from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import errno
import fcntl
import ipaddress
import pathlib
import socket
import struct

from local_cluster.waiting import Failed

SIOCGIFMTU, IFF_UP, RTF_REJECT = 0x8921, 1, 0x200
IFA_F_TEMPORARY, IFA_F_DEPRECATED = 0x01, 0x20
# Where the address is in a struct sockaddr.
ADDRESS_BYTES: dict[int, slice] = {socket.AF_INET: slice(4, 8), socket.AF_INET6: slice(8, 24)}


class _Entry(ctypes.Structure):
    """The start of struct ifaddrs."""
    _fields_ = [("next", ctypes.c_void_p), ("name", ctypes.c_char_p), ("flags", ctypes.c_uint),
                ("address", ctypes.c_void_p), ("netmask", ctypes.c_void_p)]


@dataclasses.dataclass(frozen=True)
class Address:
    ip: str
    prefix_length: int
    interface: str

    def network(self) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
        return ipaddress.ip_interface(f"{self.ip}/{self.prefix_length}").network

    def mtu(self) -> int:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
            reply = fcntl.ioctl(any_socket, SIOCGIFMTU, self.interface.encode().ljust(40, b"\0"))
        return int(struct.unpack_from("i", reply, 16)[0])


def with_port(ip: str, port: int) -> str:
    return f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"


def family_of(ip: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in ip else socket.AF_INET


def _table(name: str) -> list[list[str]]:
    with contextlib.suppress(FileNotFoundError):  # a kernel without IPv6
        return [line.split() for line in pathlib.Path("/proc/net", name).read_text().splitlines()]
    return []


def _unstable() -> set[str]:
    """IPv6 privacy addresses last for days only."""
    return {str(ipaddress.IPv6Address(int(row[0], 16))) for row in _table("if_inet6")
            if int(row[4], 16) & (IFA_F_TEMPORARY | IFA_F_DEPRECATED)}


def _stable() -> list[Address]:
    unstable = _unstable()
    return [address for address in of_machine() if address.ip not in unstable]


def of_machine() -> list[Address]:
    """Those that other machines may reach, IPv4 first."""
    libc, first, found = ctypes.CDLL(None), ctypes.c_void_p(), []
    if libc.getifaddrs(ctypes.byref(first)) != 0:
        raise Failed("the kernel does not list this machine's addresses")
    at = first.value
    while at:
        entry = _Entry.from_address(at)
        at = entry.next
        part = entry.address and ADDRESS_BYTES.get(
            ctypes.c_ushort.from_address(entry.address).value)
        if part and entry.flags & IFF_UP:
            ip, mask = (ipaddress.ip_address(ctypes.string_at(pointer, part.stop)[part])
                        for pointer in (entry.address, entry.netmask))
            if not ip.is_loopback and not (ip.version == 6 and ip.is_link_local):
                found.append(Address(str(ip), bin(int(mask)).count("1"), entry.name.decode()))
    libc.freeifaddrs(first)
    return sorted(found, key=lambda address: ":" in address.ip)


def closest(wanted: str, addresses: list[Address]) -> Address | None:
    """`wanted` is IP or IP/PREFIX. Itself comes first, then its network, then its family."""
    if wanted:
        ip = ipaddress.ip_interface(wanted).ip
        addresses = sorted(addresses, key=lambda one: (
            one.ip != str(ip), ip not in one.network(), one.network().version != ip.version))
    return next(iter(addresses), None)


def _listed(addresses: list[Address]) -> str:
    return ", ".join(f"{one.ip} ({one.interface})" for one in addresses) or "none"


def named(ip: str) -> Address:
    if ip.startswith("127."):
        return Address(ip, 8, "lo")
    for address in _stable():
        if address.ip == ip:
            return address
    if ip in _unstable():
        raise Failed(f"--address: {ip} is temporary, and a node needs a stable one",
                     f"name one of these: {_listed(_stable())}", code=2)
    raise Failed(f"--address: {ip} is not an address of this machine, which has "
                 f"{_listed(_stable())}",
                 f"name one of these; behind NAT, use --advertise {ip}", code=2)


def default() -> Address:
    """The first on the interface of a default route, or else the only one."""
    addresses = _stable()
    routed = [row[0] for row in _table("route") if row[1] == row[7] == "00000000"]
    routed += [row[9] for row in _table("ipv6_route")
               if row[1] == "00" and not int(row[8], 16) & RTF_REJECT]
    for interface in routed:
        for address in addresses:
            if address.interface == interface:
                return address
    addresses = [one for one in addresses if ":" not in one.ip] or addresses
    if len(addresses) == 1:
        return addresses[0]
    raise Failed(f"which address do the other machines reach? This one has {_listed(addresses)}",
                 "name it with --address IP", code=2)


def _stable_beside(ip: str) -> Address:
    """On the interface of a temporary address, and in its network if possible."""
    temporary = next(one for one in of_machine() if one.ip == ip)
    beside = [one for one in _stable() if one.interface == temporary.interface and ":" in one.ip]
    beside.sort(key=lambda one: ipaddress.ip_address(one.ip) not in temporary.network())
    return beside[0] if beside else named(ip)


def toward(ip: str) -> Address:
    """The source address of the kernel's route, or a stable one in its place."""
    with contextlib.suppress(OSError), socket.socket(family_of(ip), socket.SOCK_DGRAM) as probe:
        probe.connect((ip, 1))
        source = probe.getsockname()[0]
        return _stable_beside(source) if source in _unstable() else named(source)
    raise Failed(f"this machine has no route to {ip}; it has {_listed(of_machine())}",
                 "connect both machines to one network")


def is_taken(ip: str, port: int) -> bool:
    """Whether a program listens at that TCP port."""
    try:
        with socket.socket(family_of(ip)) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, True)
            probe.bind((ip, port))
    except OSError as error:
        return error.errno == errno.EADDRINUSE
    return False


def is_free(ip: str, port: int, kind: socket.SocketKind) -> bool:
    with contextlib.suppress(OSError), socket.socket(family_of(ip), kind) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, kind == socket.SOCK_STREAM)
        probe.bind((ip, port))
        return True
    return False

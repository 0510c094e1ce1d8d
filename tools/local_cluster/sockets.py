"""Finds listening sockets in /proc, and asks control processes."""
import contextlib
import json
import os
import pathlib
import socket
import typing


def listening_paths() -> list[str]:
    """The Unix sockets at which processes listen, also those whose file was removed."""
    with open("/proc/net/unix", encoding="utf-8", errors="surrogateescape") as file:
        rows = [line.rstrip("\n").split(maxsplit=7) for line in file]
    return [row[7] for row in rows[1:] if row[3] == "00010000" and len(row) == 8]


def listens_at(path: str) -> bool:
    """Whether a process listens at that Unix socket."""
    return path in listening_paths()


def remove(path: str) -> bool:
    """Removes the socket of a killed process. Returns false when another process listens at it."""
    if not pathlib.Path(path).is_socket():
        return True
    if listens_at(path):
        return False
    os.unlink(path)
    return True


def metrics_address_of(pid: int, control_socket: str) -> str:
    """ADDRESS:PORT where a control process answers HTTP; empty when nowhere."""
    addresses = _tcp_addresses_of(pid)
    if not addresses:
        return ""
    # Another one may be for other machines. It speaks TLS, and logs a client that does not.
    with contextlib.suppress(OSError, ValueError, KeyError):
        return str(ask_control(control_socket, "node.status")["metrics_listen"])
    return addresses[0] if len(addresses) == 1 else ""


def _tcp_addresses_of(pid: int) -> list[str]:
    """Where the process listens."""
    mine = set()
    try:
        for name in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(FileNotFoundError):
                mine.add(os.readlink(f"/proc/{pid}/fd/{name}"))
        with open(f"/proc/{pid}/net/tcp", encoding="ascii") as file:
            rows = [line.split() for line in file][1:]
    except OSError:
        return []
    found = []
    for row in rows:
        if row[3] == "0A" and f"socket:[{row[9]}]" in mine:
            address, port = row[1].split(":")
            found.append(f"{socket.inet_ntoa(bytes.fromhex(address)[::-1])}:{int(port, 16)}")
    return found


def ask_control(path: str, method: str, seconds: float = 2, **params: typing.Any) -> typing.Any:
    """Returns the result of a method.

    Raises OSError, ValueError or KeyError when there is none.
    """
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(seconds)
        connection.connect(path)
        request = {"jsonrpc": "2.0", "id": 1, "method": method, "params": params}
        connection.sendall(json.dumps(request).encode() + b"\n")
        with connection.makefile() as lines:
            reply = json.loads(lines.readline())
    if "error" in reply:
        raise KeyError(reply["error"].get("message"))
    return reply["result"]


def http_get(address: str, path: str) -> str:
    """The whole answer, its status line first; empty when there is none."""
    host, port = address.rsplit(":", 1)
    try:
        with socket.create_connection((host.strip("[]"), int(port)), timeout=2) as connection:
            connection.sendall(f"GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n".encode())
            with connection.makefile("rb") as answer:
                return answer.read().decode(errors="replace")
    except OSError:
        return ""

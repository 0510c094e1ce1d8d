"""Nodes with gateways, a real nats-server beside them, and clients of both."""

import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import sys
import time
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from harness import Program, Scene, Skip, programs  # noqa: E402

Json = dict[str, typing.Any]
OPEN: Json = {"tls": {"enabled": False}, "anonymous": True}
EXPLICIT: Json = {"durable_name": "c", "ack_policy": "explicit"}
ADVISORIES = "$JS.EVENT.ADVISORY.CONSUMER."
GO_PACKAGES = "/usr/share/gocode"


class Gateways:
    """Nodes 1 to `count`, each with a gateway. `changes` are further keys of their files."""

    def __init__(self, scene: Scene, count: int = 1, gateway: Json | None = None,
                 **changes: typing.Any) -> None:
        self.scene = scene
        ids = range(1, count + 1)
        self.ports = {node: held_port(scene) for node in ids}
        self.configs = {}
        for node in ids:
            keys = scene.make_log(node, ids)
            keys["gateway"] = {"listen": f"127.0.0.1:{self.ports[node]}", **(gateway or OPEN)}
            self.configs[node] = scene.config(node, ids, **keys, **changes)
        scene.fabric(max(count, 2))
        self.nodes = dict(zip(ids, scene.dataplanes(self.configs.values())))
        scene.ready(self.configs.values())
        self.programs: dict[int, Program] = {}
        self.start(*ids)

    def start(self, *nodes: int) -> None:
        for node in nodes:
            self.programs[node] = self.scene.start(
                "gateway", *programs.node(self.scene.build, programs.GATEWAY, self.configs[node]))
            # The scene kills the nodes first, and a gateway would wait two seconds for its own.
            self.scene.at_end.callback(self.programs[node].kill)
        for node in nodes:
            self.programs[node].wait_for("ready")

    def await_each_other(self) -> None:
        def knows_all(port: int) -> bool:
            with Wire(port) as wire:
                return len(wire.info.get("connect_urls", [])) == len(self.ports)
        harness.wait(lambda: all(map(knows_all, self.ports.values())), 20, "gateways to meet")

    def change(self, node: int, **changes: typing.Any) -> None:
        path = pathlib.Path(self.configs[node])
        fresh = path.with_suffix(".new")
        fresh.write_text(json.dumps(json.loads(path.read_text("utf-8")) | changes), "utf-8")
        fresh.replace(path)


def held_port(scene: Scene) -> int:
    held, port = harness.hold_port()
    scene.at_end.enter_context(held)
    return port


def start_nats_server(scene: Scene, configuration: str = "") -> int:
    """Returns its port."""
    program = programs.nats_server()
    if program is None:
        raise Skip("nats-server is not installed; fix: tools/setup --tests")
    port = held_port(scene)
    pathlib.Path(scene.path("nats.conf")).write_text(
        f'listen: "127.0.0.1:{port}"\njetstream {{store_dir: "{scene.path("nats")}"}}\n'
        + configuration, "utf-8")
    scene.start_ready("nats-server", [program, "-c", scene.path("nats.conf")], "Server is ready")
    return port


def connect_to_nats_2_10(scene: Scene) -> "Wire":
    wire = connect(scene, start_nats_server(scene))
    if wire.info["version"].startswith("2.9."):
        raise Skip("there is no nats-server 2.10; fix: tools/setup --tests")
    return wire


def build_go(scene: Scene, source: str) -> str:
    """Returns the program's path."""
    if not shutil.which("go") or not os.path.isdir(f"{GO_PACKAGES}/src/github.com/nats-io/nats.go"):
        raise Skip("Go or its client of NATS is not installed; fix: tools/setup --tests")
    program = scene.path(pathlib.Path(source).stem + "-go")
    built = subprocess.run(
        ["go", "build", "-o", program, source], capture_output=True, text=True, check=False,
        env=dict(os.environ, GO111MODULE="off", GOPATH=GO_PACKAGES, GOFLAGS=""))
    assert built.returncode == 0, built.stderr
    return program


class Message(typing.NamedTuple):
    subject: str
    reply: str
    headers: bytes
    data: bytes

    @property
    def status(self) -> str:
        return self.headers.split(b"\r")[0].decode().removeprefix("NATS/1.0").strip()

    @property
    def delivery(self) -> tuple[int, int]:
        """Of a consumer's message: its sequence in the stream, and the attempt."""
        attempt, sequence = self.reply.split(".")[4:6]
        return int(sequence), int(attempt)


class Wire:
    """A connection that speaks the protocol itself."""

    def __init__(self, port: int, tls: ssl.SSLContext | None = None,
                 host: str = "127.0.0.1", source: str = "") -> None:
        self.socket = socket.create_connection((host, port), harness.SECONDS_LEAST,
                                               (source, 0) if source else None)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = bytearray()
        self.messages: list[Message] = []
        self.requests = 0
        line = self.line()
        self.info: Json = json.loads(line.removeprefix(b"INFO ")) if line else {}
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")

    def __enter__(self) -> "Wire":
        return self

    def __exit__(self, *_: object) -> None:
        self.socket.close()

    def fill(self) -> bool:
        try:
            more = self.socket.recv(1 << 20)
        except ConnectionError:
            return False
        self.buffer += more
        return bool(more)

    def take(self, count: int) -> bytes:
        while len(self.buffer) < count and self.fill():
            pass
        taken = bytes(self.buffer[:count])
        del self.buffer[:count]
        return taken

    def line(self) -> bytes:
        """With its end. Empty: the server has hung up."""
        while b"\n" not in self.buffer and self.fill():
            pass
        return self.take(self.buffer.find(b"\n") + 1)

    def say(self, text: str | bytes) -> None:
        self.socket.sendall(text.encode() if isinstance(text, str) else text)

    def read(self) -> bytes:
        """The next operation but INFO and PING. A message also goes into `messages`."""
        deadline = time.monotonic() + harness.SECONDS_LEAST
        while (line := self.line()).startswith((b"INFO ", b"PING")):
            assert time.monotonic() < deadline, "the server sends nothing but INFO and PING"
            if line.startswith(b"PING"):
                self.say("PONG\r\n")
        if not re.match(rb"H?MSG ", line):
            return line
        verb, subject, _, *rest = line.decode(errors="replace").split()
        body = self.take(int(rest.pop()) + 2)
        split = int(rest.pop()) if verb == "HMSG" else 0
        self.messages.append(Message(subject, "".join(rest), body[:split], body[split:-2]))
        return line + body

    def ask(self, text: str | bytes = "") -> bytes:
        """All that the server says to it. Ends with "CLOSED" if the server hangs up."""
        self.say((text.encode() if isinstance(text, str) else text) + b"PING\r\n")
        said = b""
        while (operation := self.read()) != b"PONG\r\n":
            if not operation:
                return said + b"CLOSED"
            said += operation
        return said

    def greet(self, **options: object) -> bytes:
        usual = {"verbose": False, "pedantic": False, "headers": True, "no_responders": True}
        return self.ask(f"CONNECT {json.dumps(usual | options)}\r\n")

    def publish(self, subject: str, data: str | bytes = "", reply: str = "",
                headers: Json | None = None) -> None:
        body = data.encode() if isinstance(data, str) else data
        line = f"PUB {subject} {reply}"
        if headers:
            head = "NATS/1.0\r\n" + "".join(f"{k}: {v}\r\n" for k, v in headers.items()) + "\r\n"
            line, body = f"H{line} {len(head)}", head.encode() + body
        self.say(f"{line} {len(body)}\r\n".encode() + body + b"\r\n")

    def next(self) -> Message:
        while not self.messages:
            said = self.read()
            assert said and not said.startswith(b"-ERR"), said
        return self.messages.pop(0)

    def inbox(self, messages: int = 1) -> str:
        self.requests += 1
        subject = f"_INBOX.{os.urandom(8).hex()}"
        self.say(f"SUB {subject} r{self.requests}\r\nUNSUB r{self.requests} {messages}\r\n")
        return subject

    def request(self, subject: str, data: str | bytes = "") -> Message:
        self.publish(subject, data, self.inbox())
        return self.next()

    def store(self, subject: str, data: str | bytes = "", headers: Json | None = None) -> Json:
        """Returns the stream's answer."""
        self.publish(subject, data, self.inbox(), headers)
        answer: Json = json.loads(self.next().data)
        return answer

    def fetch(self, consumer: str, batch: int, **request: object) -> list[Message]:
        """Pulls without waiting. A status that ends the pull early comes last."""
        self.publish("$JS.API.CONSUMER.MSG.NEXT." + consumer,
                     json.dumps({"batch": batch, "no_wait": True} | request), self.inbox(batch))
        came = [self.next()]
        while len(came) < batch and came[-1].reply:
            came.append(self.next())
        self.say(f"UNSUB r{self.requests}\r\n")
        return came

    def api(self, subject: str, **request: object) -> Json:
        answer: Json = json.loads(self.request("$JS.API." + subject, json.dumps(request)).data)
        return answer

    def pull(self, consumer: str, **request: object) -> Message:
        return self.request("$JS.API.CONSUMER.MSG.NEXT." + consumer,
                            json.dumps(request) if request else "")


def connect(scene: Scene, port: int, tls: ssl.SSLContext | None = None, **options: object) -> Wire:
    wire = scene.at_end.enter_context(Wire(port, tls))
    assert (said := wire.greet(**options)) == b"", said
    return wire


def as_agent(scene: Scene, code: str) -> list[str]:
    """Runs Python with the agent `me`. Returns what it prints."""
    scene.offer_python_client()
    ran = scene.run("env", "RINGROAD_NODE=1", *scene.python(), "-c",
                    f"import ringroad\nwith ringroad.Agent('alice') as me: {code}")
    assert ran.code == 0, ran.tail()
    return ran.out


def make(wire: Wire, name: str, consumer: Json | None = None, **config: object) -> None:
    """A stream with the consumer "c"."""
    assert "error" not in (made := wire.api(f"STREAM.CREATE.{name}", name=name, **config)), made
    made = wire.api(f"CONSUMER.CREATE.{name}.c", stream_name=name,
                    config=EXPLICIT | (consumer or {}))
    assert "error" not in made, made

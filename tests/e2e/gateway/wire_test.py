#!/usr/bin/env python3
"""The protocol byte by byte: a gateway answers as a real nats-server does. And its limits."""

import resource
import socket
import sys

import gateway_scene
from gateway_scene import OPEN, Gateways, Wire, connect, harness, start_nats_server
from harness import Scene, Skip, wait

QUIET = 'CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true}\r\n'
HEADERS = "NATS/1.0\r\nA: b\r\n\r\n"
# What a client says, and a part of what it must hear.
TALKS = [
    ("SUB a 1\r\nPUB a 2\r\nhi\r\n", "+OK\r\n+OK\r\nMSG a 1 2\r\nhi\r\n"),
    ("CONNECT {}\r\nSUB a 1\r\nUNSUB 1\r\nUNSUB 9\r\nPUB a 0\r\n\r\n", "+OK\r\n" * 5),
    (QUIET + "sub\ta.*  x\r\npub  a.b \t r  1\r\n.\r\npong\r\n", "MSG a.b x r 1"),
    # The client for Python leaves the blanks around a field that is empty.
    (QUIET + f"SUB a  1\r\nHPUB a  18 18\r\n{HEADERS}\r\nUNSUB 1 \r\nPUB a  0\r\n\r\n", "a 1 18"),
    (QUIET + "SUB a.> 1\r\nPUB a 0\r\n\r\nPUB a.b.c 0\r\n\r\nPUB b.c 0\r\n\r\n", "a.b.c 1 0"),
    (QUIET + "SUB *.b 1\r\nPUB a.b.c 0\r\n\r\nPUB *.b 0\r\n\r\nPUB .b 0\r\n\r\n", "MSG *.b"),
    (QUIET + "SUB a* 1\r\nPUB ab 0\r\n\r\nPUB a* 0\r\n\r\n", "MSG a* 1"),
    (QUIET + "SUB a 1\r\nSUB b 1\r\nPUB a 0\r\n\r\nPUB b 0\r\n\r\n", "MSG a 1"),
    (QUIET + "SUB a 1\r\nUNSUB 1 2\r\n" + "PUB a 0\r\n\r\n" * 3, "MSG a 1 0\r\n\r\n" * 2),
    (QUIET + "SUB a 1\r\nPUB a 0\r\n\r\nUNSUB 1 1\r\nPUB a 1\r\nx\r\n", "MSG a 1 0"),
    (QUIET + "SUB a q 1\r\nPUB a 4\r\n\r\n\r\n\r\n", "MSG a 1 4"),
    (QUIET + f"SUB a 1\r\nHPUB a r 18 20\r\n{HEADERS}hi\r\n", "HMSG a 1 r 18 20"),
    (QUIET + "SUB r 1\r\nPUB nobody r 0\r\n\r\n", "NATS/1.0 503"),
    ('CONNECT {"verbose":false}\r\nSUB r 1\r\nPUB nobody r 0\r\n\r\n', ""),
    ('CONNECT {"verbose":false,"echo":false}\r\nSUB a 1\r\nPUB a 0\r\n\r\n', ""),
    ('CONNECT {"verbose":false,"pedantic":true}\r\nPUB a.* 0\r\n\r\n', "Invalid Publish Subject"),
    ('CONNECT {"no_responders":true}\r\n', "requires headers support"),
    (f'CONNECT {{"verbose":false}}\r\nHPUB a 18 18\r\n{HEADERS}\r\n', "CLOSED"),
    (QUIET + "SUB a..b 1\r\nSUB a.>.b 2\r\nSUB a. 3\r\n", "-ERR 'Invalid Subject'\r\n" * 3),
    (QUIET + "HELLO\r\n", "-ERR 'Unknown Protocol Operation'\r\nCLOSED"),
    (QUIET + "PUB a 1\r\ntoo long\r\n", "CLOSED"),
    (QUIET + "PUB a\r\n", "CLOSED"),
    (QUIET + "PUB a -1\r\n", "CLOSED"),
    (QUIET + "HPUB a 5 4\r\n", "CLOSED"),
    (QUIET + "SUB a b c d\r\n", "CLOSED"),
    (QUIET + "PUB a 1048577\r\n", "Maximum Payload Violation"),
    (QUIET + "PUB " + "a" * 5000 + " 0\r\n\r\n", "maximum control line exceeded"),
    (QUIET + "SUB a 1\r\nPUB a 1048576\r\n" + "x" * 1048576 + "\r\n", "MSG a 1 1048576"),
    (QUIET + "PUB a $JS.ACK.x.y 0\r\n\r\n", "with Reply of"),
    ("CONNECT [\r\n", "CLOSED"),
]


def test_it_answers_as_nats_server_does(scene: Scene) -> None:
    ports = [start_nats_server(scene), Gateways(scene).ports[1]]
    differences = []
    for number, (talk, part) in enumerate(TALKS):
        answers = []
        for port in ports:
            with Wire(port) as wire:
                answers.append(wire.ask(talk))
        if answers[0] != answers[1] or part.encode() not in answers[1]:
            differences.append(f"{number}: {talk[-80:]!r}\n  {answers[0][:200]!r}\n"
                               f"  {answers[1][:200]!r}")
    assert not differences, "\n".join(differences)
    for port in ports:
        old, new = connect(scene, port, headers=False, no_responders=False), connect(scene, port)
        old.ask("SUB h 1\r\n")
        new.ask(f"HPUB h 18 20\r\n{HEADERS}hi\r\n")
        assert old.next() == gateway_scene.Message("h", "", b"", b"hi")


def test_a_slow_client_delays_nobody_and_is_cut_off(scene: Scene) -> None:
    gateways = Gateways(scene, gateway=OPEN | {"pending_bytes_max": 1 << 20})
    slow, quick = (connect(scene, gateways.ports[1]) for _ in range(2))
    slow.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * 1024)
    slow.ask("SUB flood 1\r\n")
    quick.ask("SUB flood 1\r\n")
    count, data = 400, bytes(64 * 1024)
    for _ in range(count):
        quick.publish("flood", data)
        assert quick.next().data == data
    while (said := slow.read()).startswith(b"MSG"):
        pass
    assert said == b"-ERR 'Slow Consumer'\r\n" and slow.read() == b"", said[:100]
    assert 0 < len(slow.messages) < count
    gateways.programs[1].wait_for("is cut off: Slow Consumer")


def test_ten_thousand_clients_get_a_message_and_one_more_is_refused(scene: Scene) -> None:
    count = 10_000
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < count + 200:
        raise Skip(f"a process may have only {most} open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    port = Gateways(scene, gateway=OPEN | {"connections_max": count}).ports[1]
    wires = [scene.at_end.enter_context(Wire(port)) for _ in range(count)]
    for number, wire in enumerate(wires):
        wire.say(f"{QUIET}SUB all 1\r\nSUB _INBOX.{number}.* 2\r\nPING\r\n")
    assert all(wire.read() == b"PONG\r\n" for wire in wires)
    wires[0].publish("all", "hello")
    assert all(wire.next().data == b"hello" for wire in wires)
    with Wire(port) as further:
        assert further.read() == b"-ERR 'maximum connections exceeded'\r\n"
    with Wire(port, source="127.0.0.2") as other:
        assert other.greet() == b"", "another address has a reserve"
    wires[0].socket.close()

    def is_welcome() -> bool:
        with Wire(port) as wire:
            return wire.greet() == b""
    wait(is_welcome, 10, "the free place to be given out")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

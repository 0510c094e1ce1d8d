#!/usr/bin/env python3
"""Programs that are halted, or slow, beside others that are not: only their own messages wait."""
from __future__ import annotations

import os
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", folder) for folder in ("", "python", "session")]
import harness
from client_test import start_nodes
from local_cluster.program import Program
from session import Session

# NODE TYPE PAUSE [SHARED]: prints how many messages it has read, and whether they came in order.
READER = """
import sys, threading, ringroad
pause = threading.Event().wait
with ringroad.Node(int(sys.argv[1])) as node:
    node.bind(int(sys.argv[2]), shared=len(sys.argv) > 4)
    print("reads", flush=True)
    count = 0
    while message := node.receive(timeout=60):
        number = int.from_bytes(message.payload[:4], "little")
        if number == 0xffffffff:
            break
        assert number == count, (number, count)
        count += 1
        pause(float(sys.argv[3]))
    print("read", count, flush=True)
"""

# NODE TO SIZE FULL TYPE...: first FULL gets all that it takes, then each other type 3,000 messages.
WRITER = """
import sys, ringroad
here, to, size, full, *others = map(int, sys.argv[1:])
with ringroad.Node(here) as node:
    def send(type, number, timeout=30, token=None):
        payload = number.to_bytes(4, "little") + bytes(size - 4)
        node.send(to, type, payload, timeout=timeout, token=token)
    number, wait = 0, 0.5
    while number < 100_000:
        try:
            send(full, number, timeout=wait)
            number, wait = number + 1, 0.5
        except ringroad.WouldBlock as error:
            if not wait:
                print("full", number, error, flush=True)
                break
            wait = 0
    for count in range(3_000):
        for type in others:
            send(type, count)
    for type in others:
        send(type, 0xffffffff)
    print("sent", flush=True)
    send(full, 0xffffffff, timeout=60, token=1)
    print(node.outcomes(timeout=60)[0].result, flush=True)
"""

# TO COUNT: floods COUNT types from 20 on, one after the other, and then ends the reader of type 8.
FLOODER = """
import sys, ringroad
to, count = map(int, sys.argv[1:])
with ringroad.Node(1) as node:
    for type in range(20, 20 + count):
        try:
            while True:
                node.send(to, type, bytes(4), timeout=0.2)
        except ringroad.WouldBlock as error:
            print(error, flush=True)
    for number in (*range(3_000), 0xffffffff):
        node.send(to, 8, number.to_bytes(4, "little"), timeout=30, token=number)
        while number == 0xffffffff and node.outcomes(timeout=30)[-1].token != number:
            pass
"""

# TO TYPE: sends as much as that receiver takes.
PUSHER = """
import itertools, sys, ringroad
with ringroad.Node(1) as node:
    for number in itertools.count():
        node.send(int(sys.argv[1]), int(sys.argv[2]), number.to_bytes(4, "little") + bytes(4_000),
                  timeout=60)
"""

# As READER, of the shared type 7 and its own type 8.
READER_OF_BOTH = READER.replace("node.bind(int(sys.argv[2]), shared=len(sys.argv) > 4)",
                                "node.bind(7, shared=True), node.bind(8)")

# TO: sends types 7 and 8 in turn. Says when the first one has to wait, and goes on.
ALTERNATOR = """
import sys, ringroad
to, timeout = int(sys.argv[1]), 0.5
with ringroad.Node(1) as node:
    for number in (*range(10_000), 0xffffffff):
        message = (to, 7 + number % 2, number.to_bytes(4, "little"))
        try:
            node.send(*message, timeout=timeout)
        except ringroad.WouldBlock:
            print("full", flush=True)
            timeout = 60
            node.send(*message, timeout=timeout)
    node.receive(timeout=60)  # stays until it is killed
"""


def python(scene: harness.Scene, name: str, text: str, *words: object) -> Program:
    return scene.start(name, sys.executable, "-c", text, *words)


def reader(scene: harness.Scene, node: int, number: int, *shared: str) -> Program:
    program = python(scene, f"reader-{number}", READER, node, number, 0, *shared)
    program.wait_for("reads")
    return program


def check_one_halted(scene: harness.Scene, to: int, size: int, *shared: str) -> None:
    """Node 1 sends to node `to`, which may be the same."""
    halted = reader(scene, to, 7, *shared)
    beside = [reader(scene, to, 7, *shared)] if shared else []
    others = [reader(scene, to, number) for number in (8, 9)]
    halted.kill(signal.SIGSTOP)
    writer = python(scene, "writer", WRITER, 1, to, size, 7, 8, 9)
    writer.wait_for("full")
    full = writer.out[0]
    for other in others:
        assert other.finish() == 0, other.tail()
        assert other.out[-1] == "read 3000", other.tail()
    writer.wait_for("sent")
    halted.kill(signal.SIGCONT)
    assert writer.finish() == 0 and writer.out[-1] == "DELIVERED", writer.tail()
    for one in [halted, *beside]:
        assert one.finish() == 0, one.tail()
        assert one.out[-1] == f"read {full.split()[1]}", (full, one.tail())
    assert "type 7" in full and f"node {to}" in full, full


def test_halted_programs_of_another_node_delay_only_their_own_messages(
        scene: harness.Scene) -> None:
    start_nodes(scene)
    for size in (16, 60_000):
        check_one_halted(scene, 2, size)
    halted = [reader(scene, 2, number) for number in range(20, 24)]
    for one in halted:
        one.kill(signal.SIGSTOP)
    other = reader(scene, 2, 8)
    flooder = python(scene, "flooder", FLOODER, 2, len(halted))
    assert flooder.finish() == 0, flooder.tail()
    assert other.finish() == 0 and other.out[-1] == "read 3000", other.tail()
    for one in halted:
        one.kill()


def test_a_halted_program_of_the_same_node_delays_only_its_own_messages(
        scene: harness.Scene) -> None:
    start_nodes(scene)
    check_one_halted(scene, 1, 1_000)


def test_a_halted_subscriber_delays_only_what_it_shares(scene: harness.Scene) -> None:
    start_nodes(scene)
    for to in (2, 1):
        check_one_halted(scene, to, 1_000, "shared")


def test_order_holds_across_types_while_a_subscriber_is_halted_and_killed(
        scene: harness.Scene) -> None:
    start_nodes(scene)
    for to in (2, 1):
        halted = reader(scene, to, 7, "shared")
        both = python(scene, "both", READER_OF_BOTH, to, 7, 0)
        both.wait_for("reads")
        halted.kill(signal.SIGSTOP)
        writer = python(scene, "writer", ALTERNATOR, to)
        writer.wait_for("full")
        halted.kill(signal.SIGKILL)
        assert both.finish() == 0 and both.out[-1] == "read 10000", both.tail()
        writer.kill()


def test_a_slow_program_is_named_at_its_node_and_at_its_senders(scene: harness.Scene) -> None:
    with Session(scene, is_last=True) as session:
        session.scene.offer_python_client()
        slow = python(scene, "slow", READER, 2, 7, 0.02)
        slow.wait_for("reads")
        reader(scene, 2, 8)
        pusher = python(scene, "pusher", PUSHER, 2, 7)
        session.wait_for_problem(rf"\(process {slow.child.pid}\), which reads too slowly", node=2)
        session.wait_for_problem("node 2: .* a program there that reads too slowly", node=1)
        pusher.kill()
        slow.kill()
        session.wait_until_healthy()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

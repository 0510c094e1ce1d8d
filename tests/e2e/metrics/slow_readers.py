#!/usr/bin/env python3
"""Clients that ask for all figures and do not take them, or take them a little at a time.

Run in a network namespace of its own, whose kernel keeps next to nothing of what is sent: elsewhere
it takes the whole answer off the server's hands.

usage: slow_readers.py METRICS-NODE
"""

import contextlib
import signal
import subprocess
import sys

import http_client


@contextlib.contextmanager
def serving():
    """The program, and where it listens."""
    with subprocess.Popen([sys.argv[1], "127.0.0.1:0", "full"], stdout=subprocess.PIPE,
                          text=True) as node:  # fmt: skip
        try:
            yield node, ("127.0.0.1", int(node.stdout.readline().rsplit(":", 1)[1]))
        finally:
            node.kill()


def hold_answers(place):
    clients = [http_client.connect(place, receive_bytes=1024) for _ in range(8)]
    for client in clients:
        client.sendall(b"GET /metrics HTTP/1.1\r\n\r\n")
        client.recv(1)  # The answer has begun.
    return clients


def holds_nobody_up(place, action):
    clients = hold_answers(place)
    with http_client.repeating(action, clients, 0.05):
        took = http_client.seconds_to_health(place)
    for client in clients:
        client.close()
    return took < 1


def ends_soon():
    with serving() as (node, place):
        clients = hold_answers(place)
        node.send_signal(signal.SIGTERM)
        took = float(node.stdout.readline().removeprefix("ended in "))
        for client in clients:
            client.close()
        return took < 1


def main():
    with open("/proc/sys/net/ipv4/tcp_wmem", "w", encoding="ascii") as file:
        file.write("4096 4096 4096")
    with serving() as (_, place):
        for action in (lambda client: None), (lambda client: client.recv(100)):
            assert holds_nobody_up(place, action)
    assert ends_soon()


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""A program of node 2, for the tests of what operators do to it.

usage: program.py watch PREFIX        lists the keys, then prints each change
       program.py hold KEY SECONDS    holds a key by a lease, and prints four times in its time
       program.py offer TYPE NAME     offers a service
"""
import signal
import sys

import ringroad
from ringroad import services

NODE = 2


def watch(prefix: str) -> None:
    with ringroad.Registry(NODE) as registry:
        found = registry.items(prefix)
        for item in found:
            print("there", item.key.decode(), item.value.decode(), flush=True)
        for event in registry.watch(prefix, prefix=True, revision=found.revision + 1):
            print(event.type, event.item.key.decode(), event.item.value.decode(), flush=True)


def hold(key: str, seconds: str) -> None:
    with ringroad.Registry(NODE) as registry, \
            registry.lease(float(seconds), hold=True) as lease:
        registry.put(key, "held", lease=lease)
        while not list(registry.watch(key, timeout=float(seconds) / 4)):
            print("held", flush=True)


def offer(kind: str, name: str) -> None:
    services.start(NODE)
    with services.registered(kind, name):
        print("offered", flush=True)
        signal.pause()


if __name__ == "__main__":
    {"watch": watch, "hold": hold, "offer": offer}[sys.argv[1]](*sys.argv[2:])

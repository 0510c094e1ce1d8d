"""What the tests of agents in Python share."""
from __future__ import annotations

import signal
import sys
import textwrap
import typing

import harness
from local_cluster.program import Program
from python_scene import example, use_client
import ringroad

NODES = (1, 2, 3)
LONG = 60  # seconds, for what must come
T = typing.TypeVar("T")


class Cluster:
    """Three nodes that agree, and the agents of the test."""

    def __init__(self, scene: harness.Scene) -> None:
        self.scene = scene
        use_client(scene)
        scene.fabric(len(NODES))
        self.configs = {node: scene.config(node, NODES, **scene.make_log(node, NODES))
                        for node in NODES}
        self.dataplanes = dict(zip(NODES, scene.dataplanes(self.configs.values())))
        scene.ready(self.configs.values())

    def socket(self, node: int) -> str:
        return self.scene.path(f"node-{node}.sock")

    def restart(self, node: int) -> None:
        """Returns when the node has caught up."""
        self.dataplanes[node].kill(signal.SIGUSR2)
        self.dataplanes[node].finish(LONG)
        self.dataplanes[node] = self.scene.dataplane(self.configs[node])
        self.agent(None, node).close()

    def agent(self, name: str | None, node: int, timeout: float = LONG) -> ringroad.Agent:
        return self.scene.at_end.enter_context(
            ringroad.Agent(name, socket=self.socket(node), timeout=timeout))

    def script(self, name: str, node: int, text: str, lease: float = 3) -> Program:
        """A program whose agent is `me`. Returns when it has said "ready"."""
        whole = ("import os, ringroad, signal, sys, threading\n"
                 f"with ringroad.Agent({name!r}, {node}, lease={lease}, timeout={LONG}) as me:\n"
                 + textwrap.indent(textwrap.dedent(text), "    "))
        return self.scene.start_ready(name, [sys.executable, "-u", "-c", whole])

    def team(self, node: int, name: str, *words: object) -> Program:
        return example(self.scene, "team", node, name, *words)


def take(source: ringroad.Source[T], count: int) -> list[T]:
    found = [one for _ in range(count) if (one := source.next(LONG)) is not None]
    assert len(found) == count, found
    return found

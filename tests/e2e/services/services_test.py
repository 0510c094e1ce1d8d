#!/usr/bin/env python3
"""Services on real nodes: registered on one and found on the others, gone soon after their program
or their node died, and still known on a side without a majority. Prints the times."""

import json
import os
import pathlib
import signal
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "consensus")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import Cluster  # noqa: E402  pylint: disable=wrong-import-position
from harness import wait  # noqa: E402  pylint: disable=wrong-import-position

SERVICE = "tests/e2e/services/service"
LOOKUP_NS_MAX = 1000


class Services:
    """A cluster, of three nodes unless one is given, and the program that offers and finds
    services."""

    def __init__(self, scene, cluster=None):
        self.scene = scene
        self.cluster = cluster or Cluster(scene)
        self.program = scene.program(SERVICE)
        self.cluster.leader()
        for node in self.cluster.ids:
            wait(lambda node=node: self.ask("state", node).code == 0, 20,
                 f"node {node} to publish its services")  # fmt: skip

    def ask(self, verb, node, *words):
        return self.scene.run(self.program, verb, node, *words)

    def offer(self, node, service_type, name, metadata=""):
        return self.scene.start_ready(
            f"{name} on node {node}",
            [self.program, "offer", str(node), service_type, name, metadata], word="registered")

    def found(self, node, service_type="inference"):
        process = self.ask("find", node, service_type)
        assert process.code == 0, process.tail()
        return sorted(line.split()[0] for line in process.out if line)

    def wait_for(self, node, names, seconds=20):
        begun = time.monotonic()
        wait(lambda: self.found(node) == names, seconds, f"node {node} to know {names}")
        return time.monotonic() - begun

    def state(self, node):
        """stale, has quorum, is partitioned"""
        process = self.ask("state", node)
        assert process.code == 0, process.tail()
        return [word == "1" for word in process.out[0].split()[:3]]

    def fabric(self, *words):
        done = self.scene.run(self.scene.program("tools/ringroad-fabric/ringroad-fabric"), "ctl",
                              "--socket", self.scene.path("fabric-control.sock"), *words)
        assert done.code == 0, done.tail()


def test_a_service_is_found_everywhere_until_its_program_dies(scene):
    services = Services(scene)
    first = services.offer(1, "inference", "first", "gpu model=small")
    services.offer(2, "inference", "second")
    services.offer(2, "storage", "disk")
    took = max(services.wait_for(node, ["first", "second"]) for node in services.cluster.ids)
    print(f"# registered on one node, known on all after {took:.1f} s", flush=True)
    wait(lambda: "first 1 healthy gpu model=small" in services.ask("find", 3, "inference").out, 20,
         "node 3 to have all of it")  # fmt: skip

    wait(lambda: services.ask("call", 3, "storage").code == 0, 20, "a message to arrive")
    wait(lambda: services.ask("send", 3, "storage").code == 0, 20,
         "a message that names a service to arrive")
    lookup_ns = lambda: int(services.ask("time", 3, "inference").out[0])
    wait(lambda: lookup_ns() < LOOKUP_NS_MAX, 60, f"a lookup to take less than {LOOKUP_NS_MAX} ns")

    # Without a leader for a moment, what node 3 has is stale.
    listed = lambda: services.cluster.json(3, "service", "list", "inference")
    wait(lambda: not listed()["stale"] and listed()["age_seconds"] < 20, 20, "a fresh list")
    assert [one["name"] for one in listed()["services"]] == ["first", "second"], listed()
    table = services.cluster.ask(3, "service", "list").out
    assert table[0].split()[:6] == ["TYPE", "NAME", "NODE", "ZONE", "HEALTH", "AGE"], table
    assert len([line for line in table if line]) == 4, table

    first.kill(signal.SIGKILL)
    # Its node lives and keeps the lease, so that only the program's end takes the service away.
    took = services.wait_for(3, ["second"])
    print(f"# gone {took:.1f} s after its program was killed", flush=True)


def test_the_services_of_a_dead_node_go_too(scene):
    services = Services(scene)
    services.offer(1, "inference", "first")
    services.offer(2, "inference", "second")
    services.wait_for(3, ["first", "second"])
    controls = [one for one in scene.processes if one.name == "control"]
    controls[0].kill(signal.SIGKILL)
    services.cluster.kill(1)
    took = services.wait_for(3, ["second"])
    print(f"# gone {took:.1f} s after its node was killed", flush=True)


def test_a_minority_knows_what_it_knew_and_says_so(scene):
    services = Services(scene)
    services.offer(1, "inference", "first")
    services.wait_for(3, ["first"])
    wait(lambda: services.state(3) == [False, True, False], 20, "node 3 to be up to date")
    services.fabric("partition", "3->*")
    services.fabric("partition", "*->3")
    wait(lambda: services.state(3) == [True, False, True], 20, "node 3 to know that it is alone")
    assert services.found(3) == ["first"]
    wait(lambda: services.state(1)[:2] == [False, True], 20, "node 1 to have a majority")
    listed = lambda: services.cluster.json(3, "service", "list")
    wait(lambda: listed()["stale"] and listed()["services"][0]["health"] == "unreachable", 20,
         "node 3 to say it of the service, too")  # fmt: skip
    refused = services.ask("offer", 3, "inference", "third")
    assert refused.code == 1 and "majority" in refused.err[-1], refused.tail()
    services.offer(2, "inference", "second")
    services.fabric("heal")
    services.wait_for(3, ["first", "second"])
    wait(lambda: services.state(3) == [False, True, False], 20, "node 3 to be back")


def test_services_outlive_their_control_process(scene):
    services = Services(scene)
    first = services.offer(1, "inference", "first")
    services.wait_for(3, ["first"])
    control = next(one for one in scene.processes if one.name == "control")
    control.kill(signal.SIGKILL)
    control.finish()
    services.wait_for(3, [])
    assert services.found(1) == ["first"], "lookups go on without control"
    control = scene.control(services.cluster.configs[1])
    services.wait_for(3, ["first"])
    wait(lambda: services.ask("call", 3, "inference").code == 0, 20, "a message to arrive")
    a_service_is_gone_until_its_program_reconnects(services, first, control)


def a_service_is_gone_until_its_program_reconnects(services, program, control):
    scene, cluster = services.scene, services.cluster

    def are_lost():
        try:
            saved = json.loads(pathlib.Path(scene.path("node-1-receivers")).read_bytes())
        except FileNotFoundError:
            return []
        return [row[2] for row in saved["receivers"]]

    wait(lambda: are_lost() == [False], 20, "control to see the program")
    control.kill(signal.SIGKILL)
    control.finish()
    cluster.kill(1)
    cluster.start(1)
    control = scene.control(cluster.configs[1])
    wait(lambda: are_lost() == [True], 60, "control to miss the program")
    for node in (1, 3):
        services.wait_for(node, [])
    control.kill(signal.SIGKILL)
    control.finish()
    scene.control(cluster.configs[1])
    program.kill(signal.SIGUSR1)
    services.wait_for(3, ["first"], 40)
    wait(lambda: services.ask("call", 3, "inference").code == 0, 20, "a message to arrive")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

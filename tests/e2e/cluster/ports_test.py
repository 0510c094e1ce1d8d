#!/usr/bin/env python3
"""Two nodes with two ports each, on two fabrics: messages go on when either fabric fails."""

import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from harness import programs, wait  # noqa: E402


class TwoFabrics:
    """The first is the scene's own, the second has a folder of its own."""

    def __init__(self, scene):
        self.scene = scene
        self.folders = [scene.directory, scene.path("second")]
        os.mkdir(self.folders[1])
        for folder in self.folders:
            scene.start_ready("fabric", programs.fabric(scene.build, 2, folder))

    def ctl(self, which, *words):
        socket = os.path.join(self.folders[which], "fabric-control.sock")
        process = self.scene.run(self.scene.program(programs.FABRIC), "ctl", "--json", "--socket",
                                 socket, *words)  # fmt: skip
        assert process.code == 0, process.tail()
        return process.json()

    def frames(self, which):
        """That came from node 1."""
        return self.ctl(which, "show", "ports")["ports"][0]["frames_received"]

    def busy(self):
        """The one that carries the traffic. Links begin on the port that was ready first."""
        before = [self.frames(which) for which in (0, 1)]
        grown = lambda: [which for which in (0, 1) if self.frames(which) > before[which] + 100]
        return wait(grown, 30, "frames on a fabric")[0]

    def config(self, node):
        peer = 3 - node
        ports = [{"kind": "memif", "role": "slave", "id": node, "socket": f"{folder}/fabric.sock"}
                 for folder in self.folders]
        ports[1]["address"] = f"10.78.0.{node}"
        endpoints = [{"address": f"10.{network}.0.{peer}"} for network in (77, 78)]
        return self.scene.config(node, (1, 2), ports=ports,
                                 cluster_nodes=[{"node_id": peer, "endpoints": endpoints}])


def test_traffic_goes_on_by_the_other_fabric(scene):
    fabrics = TwoFabrics(scene)
    configs = [fabrics.config(node) for node in (1, 2)]
    nodes = scene.dataplanes(configs)
    scene.generator("sink", "--node", configs[1], "--verify", "full").wait_for("receives")
    traffic = scene.generator("run", "--node", configs[0], "--to", "2", "--size", "200", "--rate",
                              "10k", "--verify", "full", "--json", "--quiet", "--duration", "10m")
    for _ in range(2):
        failing = fabrics.busy()
        other = fabrics.frames(1 - failing)
        fabrics.ctl(failing, "partition", "all")
        wait(lambda: fabrics.frames(1 - failing) > other + 100, 30, "frames on the other fabric")
        fabrics.ctl(failing, "heal")
    traffic.kill(signal.SIGINT)
    traffic.finish()
    figures = traffic.json()
    assert figures["received"] == figures["sent"] > 0, figures
    assert figures["lost"] == figures["duplicated"] == figures["reordered"] == 0, figures
    for node in nodes:
        assert not any("is down" in line for line in node.out + node.err), node.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

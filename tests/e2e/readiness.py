"""Finds what the nodes of a cluster still lack before a test can rely on what they report."""
import json
import os
import pathlib
import re
import subprocess

from local_cluster import programs, sockets
from local_cluster.program import Program


class Node:
    """A node, by its configuration file."""

    def __init__(self, scene, path):
        self.scene, self.path = scene, path
        self.config = json.loads(pathlib.Path(path).read_text("utf-8"))
        self.id = self.config["local_node"]["node_id"]
        self.stem = self.config["host"]["socket"].removesuffix(".sock")
        self.control = self.config.get("control", {}).get("socket", f"{self.stem}-control.sock")
        self.has_control = sockets.listens_at(self.control)

    def peers_up(self):
        if self.has_control:
            links = sockets.ask_control(self.control, "link.list")["links"]
            return {link["peer_id"] for link in links if link["state"] == "up"}
        output = "\n".join(one.text() for one in self.scene.processes if isinstance(one, Program)
                           and self.path in one.child.args and one.alive())
        states = dict(re.findall(r"^link +node (\d+) is (up|down)", output, re.M))
        return {int(peer) for peer, state in states.items() if state == "up"}

    def nodes_reported_up(self):
        nodes = sockets.ask_control(self.control, "cluster.status")["nodes"]
        return {node["node_id"] for node in nodes if node["state"] == "up"}

    def leader(self):
        if self.has_control:
            return sockets.ask_control(self.control, "raft.status")["leader_id"]
        command = [self.scene.program(programs.CLI), "raft", "status", "-j", "--node", str(self.id)]
        return json.loads(subprocess.run(command, env=self.scene.environment, capture_output=True,
                                         check=False).stdout)["leader_id"]


class Readiness:
    def __init__(self, scene, configs):
        self.nodes = [Node(scene, path) for path in configs]
        self.missing = ""

    def _all_missing(self):
        controlled = [node for node in self.nodes if node.has_control]
        for node in self.nodes:
            for peer in {other.id for other in self.nodes if other is not node} - node.peers_up():
                yield f"node {node.id} has no link to node {peer}"
        members = [node for node in self.nodes if "consensus" in node.config]
        leaders = {node.id: node.leader() for node in members}
        if None in leaders.values() or len(set(leaders.values())) > 1:
            yield f"the nodes name these leaders: {leaders}"
        for node in controlled:
            for peer in {other.id for other in controlled} - node.nodes_reported_up():
                yield f"node {node.id} does not report node {peer} as up"
            if node in members and not os.path.exists(f"{node.stem}-services"):
                yield f"node {node.id} has no table of services"

    def is_complete(self):
        try:
            self.missing = next(self._all_missing(), "")
        except (OSError, ValueError, KeyError) as error:
            self.missing = f"a node does not answer: {error!r}"
        return not self.missing

    def tail(self):
        return self.missing

#!/usr/bin/env python3
"""Real nodes whose configurations name no peer: they find each other over the fabric by multicast
alone, by DNS alone (a dnsmasq of this test, on loopback) and by one address alone."""

import contextlib
import os
import shutil
import socket
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from harness import Skip, hold_port, programs, wait  # noqa: E402
from local_cluster.sockets import http_get  # noqa: E402

CLUSTER = "seekers"
DOMAIN = "seekers.test"
ALL = range(1, 6)


class Seekers:
    """Nodes that know nobody. `ways` has the key /discovery of each; None leaves it out. The fabric
    has `spare_ports` beside theirs. With `listed`, all configurations name these nodes instead."""

    def __init__(self, scene, ways, certified=ALL, spare_ports=0, listed=()):
        self.scene, self.begun = scene, time.monotonic()
        self.peers = list(listed), {} if listed else {"cluster_nodes": None}
        made = scene.run(*programs.make_certificates(scene.build, scene.path("tls"),
                                                     max(certified), CLUSTER))  # fmt: skip
        assert made.code == 0, made.tail()
        scene.fabric(len(ways) + spare_ports)
        self.configs, self.twin = {}, ()
        for node, way in ways.items():
            tls, control = {"directory": scene.path(f"tls/node-{node}")}, {"group": ""}
            if node == 1:
                tls["issuer"] = scene.path("tls/ca")
                control["remote"] = {"listen": "127.0.0.1:0"}
            peers, others = self.peers
            self.configs[node] = scene.config(
                node, peers, cluster={"name": CLUSTER}, discovery=way, security={"tls": tls},
                metrics={"listen": "127.0.0.1:0"}, control=control, **others)  # fmt: skip
        self.dataplanes = dict(zip(ways, scene.dataplanes(self.configs.values())))
        self.controls = dict(zip(ways, scene.controls(self.configs.values())))

    def start(self, node):
        self.dataplanes[node] = self.scene.dataplane(self.configs[node])
        self.controls[node] = self.scene.control(self.configs[node])

    def start_twin(self, node, address, port):
        """A second machine with that node's id, at a port of the fabric. Returns how to ask it."""
        socket_path = self.scene.path("twin.sock")
        peers, others = self.peers
        config = self.scene.config(
            port, [peer for peer in peers if peer != node], cluster={"name": CLUSTER}, **others,
            local_node={"node_id": node, "bind_address": address},
            ports=[{"kind": "memif", "role": "slave", "socket": self.scene.path("fabric.sock"),
                    "id": port, "mac": f"02:00:00:00:00:{port:02x}"}],
            security={"tls": {"directory": self.scene.path(f"tls/node-{node}")}},
            metrics={"listen": ""}, control={"group": "", "socket": socket_path})  # fmt: skip
        self.twin = self.scene.dataplane(config), self.scene.control(config)
        return socket_path

    def problems(self, node):
        process = self.scene.run(self.scene.program(programs.CLI), "cluster", "status", "-j",
                                 "--node", node)  # fmt: skip
        return " ".join(problem["text"] for problem in process.json()["problems"])

    def await_problems(self, expected):
        for node, text in expected.items():
            wait(lambda n=node, t=text: t in self.problems(n), 60, f"{node} to say {text!r}")

    def kill(self, node):
        self.controls[node].kill()
        self.dataplanes[node].kill()

    def cli(self, node, *words):
        process = self.scene.run(self.scene.program(programs.CLI), *words, "--node", node)
        assert process.code == 0, process.tail()
        return process

    def members(self, node):
        return self.cli(node, "cluster", "members", "-j").json()["members"]

    def links_of(self, node):
        """The peers whose links are up, with the means by which they are seen."""
        return {member["node_id"]: member["seen_by"] for member in self.members(node)
                if member.get("link_seconds") is not None}  # fmt: skip

    def wait_for_links(self, nodes=ALL, seconds=40):
        for node in nodes:
            others = set(nodes) - {node}
            wait(lambda n=node, o=others: o <= set(self.links_of(n)), seconds,
                 f"node {node} to have links to {others}", self.controls[node])  # fmt: skip
        print(f"# {len(nodes)} nodes linked {time.monotonic() - self.begun:.1f} s after the first "
              "one started", flush=True)  # fmt: skip


def test_five_nodes_find_each_other_by_multicast_alone(scene):
    seekers = Seekers(scene, dict.fromkeys(ALL))
    seekers.wait_for_links()
    assert "multicast" in seekers.links_of(1)[5], seekers.members(1)
    shown = seekers.cli(3, "cluster", "members").text()
    assert "5 nodes" in shown and "this node" in shown, shown


def start_dnsmasq(scene, port):
    """Answers for DOMAIN alone, and asks nobody else."""
    program = shutil.which("dnsmasq", path=os.environ.get("PATH", "") + ":/usr/sbin")
    if not program:
        raise Skip("dnsmasq is not installed (tools/setup --tests)")
    service = f"_ringroad._udp.{DOMAIN}"
    records = []
    for node in ALL:
        records += [f"--ptr-record={service},node{node}.{service}",
                    f"--srv-host=node{node}.{service},node{node}.{DOMAIN},8899",
                    f"--txt-record=node{node}.{service},cluster={CLUSTER}",
                    f"--host-record=node{node}.{DOMAIN},10.77.0.{node}"]  # fmt: skip
    scene.start_ready("dnsmasq", [
        program, "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
        f"--local=/{DOMAIN}/", "--listen-address=127.0.0.1", "--bind-interfaces", f"--port={port}",
        "--local-ttl=5", *records], word="started")  # fmt: skip


def hold_dns_port():
    """As hold_port() does. dnsmasq listens there for TCP, too."""
    while True:
        held, port = hold_port(socket.SOCK_DGRAM)
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return held, port
        held.close()


def test_five_nodes_find_each_other_by_dns_alone(scene):
    held, port = hold_dns_port()
    with held:
        start_dnsmasq(scene, port)
    way = {"dns": {"domain": DOMAIN, "resolvers": [f"127.0.0.1:{port}"]}}
    seekers = Seekers(scene, dict.fromkeys(ALL, way))
    seekers.wait_for_links()
    assert any("dns" in means for means in seekers.links_of(2).values()), seekers.members(2)


def test_one_address_leads_to_all_and_is_not_needed_again(scene):
    ways = {node: {"addresses": ["10.77.0.1"]} if node != 1 else {"answer": True} for node in ALL}
    seekers = Seekers(scene, ways)
    seekers.wait_for_links()
    kept = seekers.configs[5] + ".peers"
    wait(lambda: os.path.exists(kept), 20, "node 5 to keep its peers")
    seekers.kill(1)
    seekers.kill(5)
    seekers.begun = time.monotonic()
    seekers.start(5)
    seekers.wait_for_links(range(2, 6))
    wait(lambda: 1 not in seekers.links_of(2), 20, "node 2 to miss node 1")
    address = seekers.cli(2, "node", "show", "-j").json()["metrics_listen"]
    assert http_get(address, "/readyz").splitlines()[-1] == "ready", "discovered nodes do not count"


def test_a_new_node_joins_by_an_address_and_a_token(scene):
    seekers = Seekers(scene, dict.fromkeys((1, 2, 3), {"answer": True}), certified=(1, 2))
    seekers.cli(2, "cluster", "join", "10.77.0.1")
    seekers.wait_for_links((1, 2))
    refused = scene.run(scene.program(programs.CLI), "cluster", "join", "10.77.0.1", "--timeout",
                        "1", "--node", "3")  # fmt: skip
    assert refused.code != 0 and "--token TOKEN" in " ".join(refused.text().split()), \
        refused.tail()
    token = seekers.cli(1, "cert", "invite", "3").out[0]
    told = seekers.cli(3, "cluster", "join", "10.77.0.1:8899", "--token", token).text()
    assert "node 1 (node-1) answered" in told, told
    seekers.wait_for_links((1, 2, 3))


def duplicates_of_three(twin):
    """What the machines say of a second node 3 at 10.77.0.4."""
    return {3: "another live machine, at 10.77.0.4, is node 3 too",
            twin: "another live machine, at 10.77.0.3, is node 3 too",
            1: "two live machines are node 3, at 10.77.0.3 and 10.77.0.4"}  # fmt: skip


def test_two_live_machines_with_one_id_are_named_on_both(scene):
    seekers = Seekers(scene, dict.fromkeys((1, 2, 3)), certified=(1, 2, 3), spare_ports=2)
    seekers.wait_for_links((1, 2, 3))
    seekers.await_problems(duplicates_of_three(seekers.start_twin(3, "10.77.0.4", 4)))
    for program in seekers.twin:
        program.kill()
        program.finish()
    copy = seekers.start_twin(3, "10.77.0.3", 5)
    text = "another live machine has this node's address, 10.77.0.3"
    seekers.await_problems({3: text, copy: text})


def test_without_discovery_two_machines_with_one_id_are_named_on_both_too(scene):
    seekers = Seekers(scene, dict.fromkeys((1, 2, 3)), certified=(1, 2, 3), spare_ports=1,
                      listed=(1, 2, 3))  # fmt: skip
    seekers.wait_for_links((1, 2, 3))
    seekers.await_problems(duplicates_of_three(seekers.start_twin(3, "10.77.0.4", 4)))
    event = "two live machines have one node id"
    for control in (*seekers.controls.values(), seekers.twin[1]):
        wait(lambda c=control: any(event in line for line in c.err), 20, f"the line {event!r}")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

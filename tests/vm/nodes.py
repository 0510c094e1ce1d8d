"""Nodes under the packaged systemd units, and checks of the messages between them."""
import json

import manual
from machine import wait

MESSAGES = 200
TRAFFIC = (f"--size 64:40,1024:30,8192:20,65536:10 --rate 100 --count {MESSAGES} --duration 60s "
           "--arena-kb 512 --verify full --quiet --json")
# An emulated CPU stalls for longer than the default timeouts.
LIMITS = {"dead_after_ms": 10_000}
CONSENSUS = {"election_timeout_ms": 3_000, "heartbeat_interval_ms": 300}
# The sink ends with its node, and its unit is then gone.
STOP_SINK = "systemctl stop sink 2>/dev/null || true"


def configuration(node, devices, port=None, **sections):
    """Of node 1 or 2, with a port for each device. `port` has further keys for all ports."""
    peer = 3 - node
    ports = [{"kind": "nic", "device": device, **(port or {})} for device in devices]
    for second in ports[1:]:
        second["address"] = f"10.77.1.{node}"
    endpoints = [{"address": f"10.77.{index}.{peer}"} for index in range(len(ports))]
    return {"local_node": {"node_id": node, "bind_address": f"10.77.0.{node}"},
            "cluster_nodes": [{"node_id": peer, "endpoints": endpoints}],
            "ports": ports, "memory": {"mode": "huge"}, "limits": LIMITS,
            "host": {"group": "ringroad"}, "metrics": {"listen": f"127.0.0.1:909{node}"},
            **sections}


def check_traffic(result, messages=MESSAGES):
    counts = [result[key] for key in
              ("sent", "received", "lost", "duplicated", "reordered", "corrupted")]
    assert counts == [messages, messages, 0, 0, 0, 0], result
    assert result["environment"]["kernels"].startswith("avx"), result


def check_encrypted(links):
    assert [link["cipher"] for link in links["links"]] == ["aes-256-gcm"], links


class Node:
    def __init__(self, guest, number):
        self.guest, self.number = guest, number
        self.file = f"/etc/ringroad/node-{number}.json"
        self.dataplane = f"ringroad-dataplane@{number}"
        self.units = f"{self.dataplane} ringroad-control@{number}"

    def follow(self, script, card="", **options):
        """Runs a block of the manual, as an ordinary user."""
        variables = f"NODE={self.number} PEER={3 - self.number} CARD={card}"
        return self.guest.run(f"{variables}\n{script}", user="tester", **options)

    def configure(self, config):
        self.guest.write(self.file, json.dumps(config).encode())

    def ask(self, command):
        """The answer, also if it reports a problem. Empty if there is none."""
        output = self.guest.attempt(f"ringroad {command} --node {self.number} -o json")[1]
        return json.loads(output or "{}")

    def ports(self):
        return self.ask("port show").get("ports", [])

    def await_ports(self, *states):
        wait(lambda: tuple(port["up"] for port in self.ports()) == states,
             f"the ports of node {self.number} to be up: {states}")

    def await_link(self):
        def linked():
            answer = self.ask("link show")
            return [link["state"] for link in answer.get("links", [])] == ["up"] and answer
        check_encrypted(wait(linked, f"the link of node {self.number}"))

    def findings(self, subject):
        """Of doctor, as lines: "wrong: text; fix"."""
        return "\n".join(f"{one['severity']}: {one['text']}; {one['mend']}"
                         for one in self.ask("doctor")["findings"] if one["subject"] == subject)

    def process(self):
        return int(self.guest.run(f"systemctl show -P MainPID {self.dataplane}"))

    def log(self):
        """Of the running dataplane, from its start on."""
        script = f"journalctl -b -o cat _PID={self.process()}"
        return wait(lambda: "\nready" in (text := self.guest.run(script)) and text, "its log")

    def kill(self):
        """Returns when systemd has started the dataplane again."""
        old = self.process()
        self.guest.run(f"kill -9 {old}")
        wait(lambda: self.ask("node show").get("dataplane", {}).get("process_id")
             not in (None, 0, old), "a new dataplane")

    def start_sink(self, command=None):
        command = command or f"ringroad-gen sink --node {self.number} --verify full"
        self.guest.run(f"{STOP_SINK}; rm -f /tmp/sink.log\n"
                       "systemd-run --quiet --collect --unit sink -p "
                       f"StandardOutput=file:/tmp/sink.log {command}")
        wait(lambda: self.guest.succeeds("grep receives /tmp/sink.log"), "the sink")


def install(guest):
    guest.await_boot()
    guest.find_cards()
    guest.copy_packages(guest.rig.packages)
    for step in ("1. Install", "2. Reserve hugepages"):
        guest.run(manual.block(step), user="tester", seconds=600)


class Pair:
    """Nodes 1 and 2 in one guest, which is set up by the manual as far as the certificates."""

    def __init__(self, guest):
        self.guest = guest
        self.one, self.two = self.nodes = Node(guest, 1), Node(guest, 2)
        install(guest)
        self.one.follow(manual.blocks("4. Make certificates")[0])
        guest.run("cp -r ~tester/certificates /etc/ringroad/tls\n"
                  "chown -R ringroad:ringroad /etc/ringroad/tls")

    def bind(self, *cards):
        return "".join(self.one.follow(manual.block("3. Bind the card"), card.interface)
                       for card in cards)

    def stop(self):
        self.guest.run(f"{STOP_SINK}; systemctl stop 'ringroad-*'")

    def start_with(self, *configurations):
        self.stop()
        for node, config in zip(self.nodes, configurations):
            node.configure(config)
        units = " ".join(node.units for node in self.nodes[:len(configurations)])
        self.guest.run(f"systemctl start {units}")

    def start(self, cards, **settings):
        """The cards go to the nodes in turn."""
        self.start_with(*(configuration(node, [card.address for card in cards[node - 1::2]],
                                        **settings) for node in (1, 2)))

    def await_links(self):
        for node in self.nodes:
            node.await_link()

    def send(self, options="", sender=1, lcore=""):
        result = self.guest.run(f"RINGROAD_LCORE={lcore} ringroad-gen run --node {sender} "
                                f"--to {3 - sender} {TRAFFIC} {options}")
        check_traffic(json.loads(result))

    def exchange(self):
        self.await_links()
        self.two.start_sink()
        self.send()

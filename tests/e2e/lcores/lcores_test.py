#!/usr/bin/env python3
"""Programs on nodes with several io lcores."""
import os
import re
import shutil
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, ".."))
import harness
from local_cluster import programs, sockets


class Nodes:
    """On a fabric, with so many io lcores each. Node 1 is the only member of consensus."""

    def __init__(self, scene, *lcores):
        self.scene, self.lcores = scene, lcores
        ids = range(1, len(lcores) + 1)
        self.fabric = scene.fabric(len(ids))
        self.configs = {n: scene.config(n, ids, dataplane={"io_lcores": lcores[n - 1]},
                                        limits={"dead_after_ms": 30_000},
                                        **(scene.make_log(1, [1]) if n == 1 else {})) for n in ids}
        self.dataplanes = scene.dataplanes(self.configs.values())
        scene.controls(self.configs.values())
        for n in ids:
            wanted = [min(lcores[n - 1], lcores[peer - 1]) for peer in ids if peer != n]
            harness.wait(lambda: [link["lanes"] for link in self.ask(n, "link.list")["links"]]
                         == wanted, 60, "all lanes")

    def ask(self, n, method):
        return sockets.ask_control(self.scene.path(f"node-{n}-control.sock"), method, 60)

    def loops(self, n, key):
        return [loop[key] for loop in self.ask(n, "node.status")["loops"]]

    def generator(self, n, lcore, *words):
        return self.scene.generator(*words, "--node", self.configs[n], "--quiet", "--json",
                                    prefix=["env", f"RINGROAD_LCORE={lcore}"])

    def sink(self, n, kind, lcore=""):
        sink = self.generator(n, lcore, "sink", "--type", kind, "--verify", "full")
        sink.wait_for("receives")
        return sink

    def send(self, n, lcore, to, kind, amount=("--count", 3000)):
        return self.generator(n, lcore, "run", "--to", to, "--type", kind, "--verify", "full",
                              "--size", "64:70,1024:29,60000:1", "--warmup", "0s", "--duration",
                              "10m", *amount)


def arrived(runs):
    """The generator fails if a message is lost, damaged, out of order or there twice."""
    for run in runs:
        assert run.finish(300) == 0, run.tail()
        assert run.json()["received"] == run.json()["sent"] > 0, run.json()
    return sum(run.json()["sent"] for run in runs)


def test_programs_spread_over_the_lcores_or_ask_for_one(scene):
    nodes = Nodes(scene, 3)
    for kind, lcore in enumerate(["", "", "", 2, ""], 1):
        nodes.sink(1, 10 * kind, lcore)
    harness.wait(lambda: [sum("gen" in name for name in names)
                          for names in nodes.loops(1, "programs")] == [2, 1, 2], 20, "their homes")
    top = scene.run(scene.program(programs.CLI), "top", "--once", "--node", 1).text()
    assert re.search(r"io-1 .*% .* 1: ringroad-gen", top), top
    for wrong in (3, "x"):
        refused = nodes.generator(1, wrong, "sink")
        assert refused.finish() != 0, refused.tail()
        assert f"RINGROAD_LCORE is {wrong}, but the node's last one is 2" in refused.text()


def test_no_message_crosses_lcores_whichever_homes_its_programs_have(scene):
    nodes = Nodes(scene, 3, 3)
    for lcore in range(3):
        nodes.sink(2, 10 + 10 * lcore, (lcore + 1) % 3)
    sent = arrived([nodes.send(1, lcore, 2, 10 + 10 * lcore) for lcore in range(3)])
    harness.wait(lambda: nodes.ask(2, "node.status")["messages_delivered_total"] >= sent, 20,
                 "the counters")
    for n in (1, 2):
        assert nodes.loops(n, "messages_crossed_total") == [0, 0, 0]
        assert sum(nodes.loops(n, "packets_crossed_total")) < 100, "only ARP goes to all lanes"
    queues = nodes.ask(2, "port.list")["ports"][0]["queues"]
    assert [queue["bytes_received_total"] > 500_000 for queue in queues] == [True] * 3, queues


def test_nodes_with_different_numbers_lose_nothing_when_the_fabric_restarts(scene):
    nodes = Nodes(scene, 4, 2, 1)
    ways = [(1, 3, 2), (1, 2, 2), (1, 1, 3), (2, 1, 1), (3, 0, 1)]
    for kind, (_, _, to) in enumerate(ways, 1):
        nodes.sink(to, 10 * kind)
    runs = [nodes.send(*way, 10 * kind, ("--rate", "1k")) for kind, way in enumerate(ways, 1)]
    harness.wait(lambda: min(nodes.loops(1, "messages_crossed_total")[1:]) > 500, 60, "relays")
    nodes.fabric.kill()
    nodes.fabric.finish()
    scene.fabric(3)
    for run in runs:
        run.kill(signal.SIGINT)
    arrived(runs)


def test_a_halted_program_delays_no_other_and_loses_nothing(scene):
    nodes = Nodes(scene, 4, 2)
    for kind, lcore in ((10, 1), (50, 3)):  # on its own lane, and relayed
        halted = nodes.sink(2, kind, 0)
        nodes.sink(2, kind + 10, 0)

        def counter(key):
            return sum(row[key] for row in nodes.ask(2, "app.list")["applications"]
                       if row["process_id"] == halted.process.pid)

        blocked = nodes.send(1, lcore, 2, kind, ("--rate", "5k"))
        harness.wait(lambda: counter("messages_received_total") > 100, 60, "messages")
        with harness.paused(halted.process):
            harness.wait(lambda: counter("receive_busy_total"), 60, "a full ring")
            arrived([nodes.send(1, lcore, 2, kind + 10)])
        blocked.kill(signal.SIGINT)
        arrived([blocked])


def test_a_delivered_message_is_never_overtaken_by_another_lane(scene):
    with open(scene.program(programs.DATAPLANE), "rb") as file:
        if b"__tsan_init" in file.read():
            raise harness.Skip("a sanitizer of threads keeps Python from loading the library")
    nodes = Nodes(scene, 3, 3)
    scene.offer_python_client()
    run = scene.run(*scene.python(), f"{HERE}/relay_race.py", *nodes.configs.values(), seconds=200)
    assert run.code == 0, run.tail()


def test_each_home_reaches_consensus_and_is_traced(scene):
    nodes = Nodes(scene, 3, 3)
    for run in [nodes.generator(1, lcore, "consensus", "--duration", "500ms", "--seed", 1 + lcore)
                for lcore in range(3)]:
        assert run.finish(120) == 0, run.tail()
    nodes.sink(2, 10, 1)
    traffic = nodes.send(1, 2, 2, 10, ("--rate", "2k"))
    nodes.generator(1, 1, "consensus", "--duration", "10m", "--rate", 200)

    def is_traced():
        trace = scene.run(scene.program(programs.CLI), "trace", "--peer", 2, "--every", 10,
                          "--count", 5000, "--for", 1, "-j", "--node", 1)
        if "nothing to trace" in trace.tail():  # the generators have not started to send
            return False
        answer = trace.json()
        return all(any({"program", stage} <= set(one["stages_nanoseconds"])
                       for one in answer.get(kind, []))
                   for kind, stage in (("messages", "deliver"), ("writes", "raft")))
    harness.wait(is_traced, 60, "a trace with all stages")
    traffic.kill(signal.SIGINT)
    arrived([traffic])


def test_testpmd_forwards_between_memifs_of_two_queues(scene):
    """The nodes have three lanes, so their first lcore moves the packets of the third."""
    if not shutil.which("dpdk-testpmd"):
        raise harness.Skip("needs dpdk-testpmd")
    roles = {1: ("master", "client"), 2: ("slave", "server")}
    configs = [scene.config(n, (1, 2), dataplane={"io_lcores": 3}, limits={"dead_after_ms": 30_000},
                            ports=[{"kind": "memif", "role": roles[n][0], "mtu": 1500,
                                    "socket": scene.path(f"{n}.memif")}]) for n in (1, 2)]
    scene.dataplanes(configs)
    devices = [f"--vdev=net_memif{n},socket={scene.path(f'{n}.memif')},socket-abstract=no,"
               f"role={roles[n][1]}" for n in (1, 2)]
    scene.start("testpmd", "env", f"RUNTIME_DIRECTORY={scene.directory}", "nice", "dpdk-testpmd",
                "--no-huge", "-m", 128, "--no-pci", "--no-telemetry", "--no-shconf", "-l", "0,1",
                "--iova-mode=va", *devices, "--", "--total-num-mbufs=4096", "--no-mlockall",
                "--no-flush-rx", "--rxq=2", "--txq=2", "--stats-period=60")
    scene.controls(configs)
    scene.ready(configs)
    scene.generator("sink", "--node", configs[1], "--verify", "full").wait_for("receives")

    def has_used_two_queues():
        for lcore in range(3):
            arrived([scene.generator("run", "--node", configs[0], "--to", 2, "--count", 500,
                                     "--size", 1024, "--verify", "full", "--warmup", "0s", "--json",
                                     prefix=["env", f"RINGROAD_LCORE={lcore}"])])
        port, = sockets.ask_control(scene.path("node-2-control.sock"), "port.list", 60)["ports"]
        return [one["packets_received_total"] > 400 for one in port["queues"]] == [1, 1, 0]
    harness.wait(has_used_two_queues, 60, "packets on both queues")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

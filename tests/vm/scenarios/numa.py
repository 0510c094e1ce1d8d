"""Two NUMA nodes, with CPUs 0-1 and 2-3. The cards are on node 1."""
import json
import re

import nodes
from machine import Card, wait

HARDWARE = """-smp 4,sockets=2,cores=2
    -object memory-backend-ram,id=m0,size=1536M -numa node,nodeid=0,cpus=0-1,memdev=m0
    -object memory-backend-ram,id=m1,size=1536M -numa node,nodeid=1,cpus=2-3,memdev=m1
    -device pxb-pcie,id=far,bus_nr=128,numa_node=1,bus=pcie.0""".split()


def set_hugepages(pair, *pages):
    pair.stop()
    for node, count in enumerate(pages):
        pair.guest.run(f"echo {count} >/sys/devices/system/node/node{node}/hugepages/"
                       "hugepages-2048kB/nr_hugepages")


def plan_of(node):
    return node.guest.run(f"ringroad-dataplane --plan --config {node.file}")


def megabytes_by_numa_node(node):
    """Of EAL's memory, as the kernel sees it."""
    total = [0, 0]
    for line in node.guest.run(f"grep -E 'memfd:(seg|nohuge)' /proc/{node.process()}/numa_maps"
                               ).splitlines():
        for index, pages in re.findall(r" N(\d)=(\d+)", line):
            total[int(index)] += int(pages) * int(line.split("=")[-1]) / 1024
    return total


def lcores_and_buffers_are_on_the_node_of_the_card(pair):
    set_hugepages(pair, 0, 256)
    pair.start(pair.guest.cards, dataplane={"io_lcores": 2})
    pair.exchange()
    for node in pair.nodes:
        plan, process = plan_of(node), node.process()
        assert re.findall(r"^(?:io|buffers) .*NUMA node (\d)", plan, re.M) == ["1"] * 3, plan
        masks = pair.guest.run(f"cd /proc/{process}; grep -h Cpus_allowed_list status "
                               "$(grep -l rr-io task/*/status)")
        assert masks.split()[1::2] == ["2-3", "2-3"], masks
        near = megabytes_by_numa_node(node)
        assert near[0] == 0 and near[1] > 30, near
    assert [card["numa_node"] for card in pair.one.ask("port list")["cards"]][1:] == [1, 1]


def missing_hugepages_on_that_node_are_named(pair):
    set_hugepages(pair, 256, 0)
    pair.one.configure(nodes.configuration(1, [pair.guest.cards[0].address]))
    for command in ("ringroad-dataplane", "ringroad doctor"):
        said = pair.guest.refusal(f"{command} --config {pair.one.file}")
        assert "free on NUMA node 1" in said and "--node 1" in said, said
    pair.start(pair.guest.cards, memory={"mode": "auto"})
    pair.exchange()


def the_plan_is_true_with_lcores_on_both_nodes(pair, mode):
    set_hugepages(pair, 256, 256)
    pair.start(pair.guest.cards, dataplane={"io_lcores": 2}, cpu={"io": [1, 2]},
               memory={"mode": mode})
    pair.exchange()
    plan = plan_of(pair.one)
    ((buffers, megabytes),) = re.findall(r"^buffers +([\d,]+) x .*node 1 +([\d.]+) MB", plan, re.M)
    assert pair.one.ask("node show")["buffers_total"] == int(buffers.replace(",", ""))
    assert megabytes_by_numa_node(pair.one)[1] >= float(megabytes)
    assert "is on NUMA node 1, but not io 0 (CPU 1)" in plan, plan
    assert "every packet crosses over" in pair.one.findings("port 0")


def four_lcores_keep_each_message_on_its_queue(pair):
    """Two lcores are on each NUMA node. Four programs send at once, and four check every byte."""
    set_hugepages(pair, 256, 256)
    pair.start(pair.guest.cards, dataplane={"io_lcores": 4}, cpu={"io": [2, 3, 0, 1]})
    pair.await_links()
    for node in pair.nodes:
        wait(lambda: node.ask("link show")["links"][0]["lanes"] == 4, "four lanes")
    sinks = "for n in 0 1 2 3; do ringroad-gen sink --node 2 --verify full --type 1$$n\\0 & done"
    pair.two.start_sink(f"sh -c '{sinks}; wait'")
    wait(lambda: pair.guest.run("cat /tmp/sink.log").count("receives") == 4, "four sinks")
    pair.guest.run("for n in 0 1 2 3; do RINGROAD_LCORE=$n ringroad-gen run --node 1 --to 2 "
                   f"--type 1${{n}}0 {nodes.TRAFFIC} >/tmp/run$n & done; wait", seconds=300)
    for lcore in range(4):
        nodes.check_traffic(json.loads(pair.guest.run(f"cat /tmp/run{lcore}")))
    wait(lambda: [queue["bytes_received_total"] > 500_000
                  for queue in pair.two.ports()[0]["queues"]] == [True] * 4, "four busy queues")
    for node in pair.nodes:
        loops = node.ask("node show")["loops"]
        assert not any(loop["messages_crossed_total"] for loop in loops), loops
        assert sum(loop["packets_crossed_total"] for loop in loops) < 200, loops  # ARP


def run(rig):
    cards = [Card(model, "wire", bus="far") for model in ("igb", "virtio")]
    pair = nodes.Pair(rig.boot(cards, hardware=HARDWARE))
    pair.bind(*cards)
    rig.case(lcores_and_buffers_are_on_the_node_of_the_card, pair)
    rig.case(four_lcores_keep_each_message_on_its_queue, pair)
    rig.case(missing_hugepages_on_that_node_are_named, pair)
    for mode in ("huge", "none"):
        rig.case(the_plan_is_true_with_lcores_on_both_nodes, pair, mode, label=f"memory {mode}")

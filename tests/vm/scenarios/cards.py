"""Each model of card behind VFIO: two of them on one wire, with a node on each."""
import dataclasses
import re

import nodes
from machine import Card, wait

MODELS = ("e1000e", "virtio", "vmxnet3", "e1000", "igb")


def testpmd_passes_packets(pair, cards):
    """The control. If this fails too, look at the emulator or the driver first."""
    pair.stop()
    allowed = " ".join(f"-a {card.address}" for card in cards)
    peers = f"--eth-peer=0,{cards[1].mac} --eth-peer=1,{cards[0].mac}"
    pair.guest.run(
        "rm -f /tmp/testpmd.log; systemd-run --quiet --collect --unit testpmd -p "
        f"StandardOutput=file:/tmp/testpmd.log stdbuf -oL dpdk-testpmd --in-memory {allowed} "
        "--lcores 0@0,1@0 -- --total-num-mbufs 8192 --no-lsc-interrupt --stats-period 1 "
        f"--forward-mode mac {peers} --tx-first")

    def both_receive():
        counts = re.findall(r"RX-packets: (\d+)", pair.guest.run("cat /tmp/testpmd.log || true"))
        return len(counts) >= 2 and all(int(count) > 100 for count in counts[-2:])
    try:
        wait(both_receive, "packets between testpmd's ports")
    finally:
        pair.guest.attempt("systemctl stop testpmd")


def carries_messages_at_mtu_1500(pair, cards):
    pair.start(cards)
    pair.exchange()


def its_state_follows_the_cable(pair, cards):
    pair.start(cards)
    pair.one.await_ports(True)
    pair.guest.set_cable(cards[0], False)
    try:
        pair.one.await_ports(False)
    finally:
        pair.guest.set_cable(cards[0], True)
    pair.one.await_ports(True)
    pair.exchange()


def carries_messages_at_mtu_9000(pair, cards):
    pair.start(cards, port={"mtu": 9000})
    pair.await_links()
    wait(lambda: pair.one.ask("link show")["links"][0]["path_frame_bytes"] > 8900, "jumbo frames")
    pair.exchange()


def carries_a_vlan_with_udp_checksums(pair, cards):
    pair.start(cards, port={"vlan": 100, "udp_checksum": True})
    pair.exchange()


def runs_two_io_lcores(pair, cards, lcores=2):
    pair.start(cards, dataplane={"io_lcores": lcores})
    pair.exchange()
    pair.send(lcore=lcores - 1)
    assert len(pair.one.ask("node show")["loops"]) == lcores


def takes_fewer_queues_for_three_io_lcores(pair, cards):
    runs_two_io_lcores(pair, cards, lcores=3)
    assert "3 queues: the driver refuses them, and takes 2" in pair.one.log()


def rss_gives_each_lane_its_own_queue(pair, cards):
    """A lane sends on its own queue. Its packets must arrive on the peer's queue of that number."""
    def counts(node, key):
        return [queue[key] for queue in node.ports()[0]["queues"]]

    def busy_queue(node, key, before):
        def grown():
            growth = [new - old for new, old in zip(counts(node, key), before)]
            return sum(growth) > 500_000 and growth
        growth = wait(grown, "the queues' counters")
        assert max(growth) > 0.9 * sum(growth), growth
        return growth.index(max(growth))

    pair.start(cards, dataplane={"io_lcores": 4})
    pair.exchange()
    ends = ((pair.one, "bytes_sent_total"), (pair.two, "bytes_received_total"))
    for lcore in range(4):
        before = [counts(*end) for end in ends]
        pair.send(f"--seed {lcore + 2}", lcore=lcore)
        sent, received = (busy_queue(*end, old) for end, old in zip(ends, before))
        assert sent == received == lcore, (sent, received)


def interrupts_wake_its_loop(pair, cards):
    """Without them, an idle loop wakes hundreds of times for each packet."""
    def counts():
        return (pair.one.ask("node show")["loops"][0]["sleeps_total"],
                pair.one.ports()[0]["packets_received_total"])

    def sleeps_until_packets_come():
        before = counts()
        after = wait(lambda: (now := counts())[1] >= before[1] + 20 and now, "packets")
        return after[0] - before[0] < 10 * (after[1] - before[1])

    pair.start(cards)
    pair.exchange()
    wait(sleeps_until_packets_come, "long sleeps", 40)
    pair.send()


def links_with_a_udp_port(pair, cards):
    pair.stop()
    name = cards[1].interface
    pair.guest.run(f"ringroad port unbind {name}; udevadm settle\n"
                   f"ip address add 10.77.0.2/24 dev {name}; ip link set {name} up")
    try:
        pair.start_with(nodes.configuration(1, [cards[0].address]),
                        nodes.configuration(2, [""], ports=[{"kind": "udp"}]))
        pair.exchange()
        pair.one.start_sink()
        pair.send(sender=2)
    finally:
        pair.stop()
        pair.guest.run(f"ip address flush dev {name}; ip link set {name} down")
        pair.bind(cards[1])


def carries_messages_of_an_embedded_node(pair, cards):
    pair.start(cards)
    pair.guest.run(f"systemctl stop {pair.two.units}")
    both = (f"ringroad-control --config {pair.two.file} & "
            f"ringroad-gen sink --inline --config {pair.two.file} --verify full")
    pair.two.start_sink(f"-p User=ringroad -p LimitMEMLOCK=infinity sh -c '{both}'")
    pair.one.await_link()
    pair.send()


def carries_messages_without_hugepages(pair, cards):
    pair.start(cards, memory={"mode": "none"})
    pair.exchange()
    assert "no-huge" in pair.one.log()


def carries_messages_with_idle_poll(pair, cards):
    pair.start_with(nodes.configuration(1, [cards[0].address], cpu={"idle": "poll"}),
                    nodes.configuration(2, [cards[1].address]))
    pair.exchange()
    assert "poll: never sleeps" in pair.one.log()


def recovers_when_its_physical_function_restarts(pair, functions, physical):
    pair.start(functions, port={"vlan": 100})
    pair.await_links()
    pair.guest.run(f"ip link set {physical.interface} down")
    wait(lambda: pair.one.ask("link show")["links"][0]["state"] != "up", "the link to go down")
    pair.guest.run(f"ip link set {physical.interface} up")
    pair.exchange()


def make_virtual_function(guest, card):
    """It keeps the card's name, and so its cable."""
    folder, mac = f"/sys/bus/pci/devices/{card.address}", "56" + card.mac[2:]
    address = guest.run(
        f"echo 0 >{folder}/sriov_drivers_autoprobe; echo 1 >{folder}/sriov_numvfs\n"
        f"ip link set {card.interface} mtu 9000 up; ip link set {card.interface} vf 0 mac {mac}\n"
        f"basename $(readlink {folder}/virtfn0)").strip()
    return dataclasses.replace(card, address=address, interface=address, mac=mac)


CASES = (testpmd_passes_packets, carries_messages_at_mtu_1500, carries_messages_at_mtu_9000,
         carries_a_vlan_with_udp_checksums, runs_two_io_lcores, its_state_follows_the_cable)
FURTHER_CASES = {
    "e1000e": (carries_messages_without_hugepages, carries_messages_with_idle_poll),
    "virtio": (rss_gives_each_lane_its_own_queue, interrupts_wake_its_loop,
               carries_messages_of_an_embedded_node, links_with_a_udp_port),
    "vmxnet3": (takes_fewer_queues_for_three_io_lcores, interrupts_wake_its_loop),
    "igb": (rss_gives_each_lane_its_own_queue, interrupts_wake_its_loop),
}


def run(rig):
    by_model = {model: [Card(model, model), Card(model, model)] for model in MODELS}
    pair = nodes.Pair(rig.boot(sum(by_model.values(), [])))
    for model, cards in by_model.items():
        pair.bind(*cards)
        for case in CASES + FURTHER_CASES.get(model, ()):
            rig.case(case, pair, cards, label=model)
        pair.stop()
    for card in by_model["igb"]:
        pair.guest.run(f"ringroad port unbind {card.interface}; udevadm settle")
    functions = [make_virtual_function(pair.guest, card) for card in by_model["igb"]]
    pair.bind(*functions)
    for case in CASES:
        rig.case(case, pair, functions, label="igb VF")
    rig.case(recovers_when_its_physical_function_restarts, pair, functions, by_model["igb"][0],
             label="igb VF")

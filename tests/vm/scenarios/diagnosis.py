"""What an operator sees: the list of cards, failed starts, silent ports and slow paths."""
import json

import images
import manual
import nodes
from images import call
from machine import Card, wait

# Devices behind a bridge to conventional PCI share an IOMMU group. DPDK has no driver for rtl8139.
HARDWARE = "-device pcie-pci-bridge,id=bridge -device rtl8139,addr=0x1e,romfile=".split()
MANAGEMENT, UNSUPPORTED = "0000:00:02.0", "0000:00:1e.0"
AS_NODE = "setpriv --reuid ringroad --regid ringroad --init-groups"


def listed_cards(pair):
    answer = json.loads(pair.one.follow("ringroad port list -o json"))
    return {card["address"]: card for card in answer["cards"]}


def port_list_needs_no_node_and_no_root(pair, card):
    listed = listed_cards(pair)
    group = pair.guest.run(f"readlink /sys/bus/pci/devices/{card.address}/iommu_group")
    assert listed[card.address] == {
        "address": card.address, "model": "82574L Gigabit Network Connection",
        "interfaces": [card.interface], "driver": "e1000e", "numa_node": None,
        "iommu_group": int(group.split("/")[-1]), "is_bound": False, "can_bind": True,
        "note": ""}, listed
    assert not listed[MANAGEMENT]["can_bind"] and "SSH" in listed[MANAGEMENT]["note"], listed
    assert "SSH" in pair.guest.refusal(f"sudo ringroad port bind {MANAGEMENT}", user="tester")


def failed_start(pair, address, before="", program="ringroad-dataplane", **settings):
    """What a node says that is started by hand. Only a missing driver may blame the drivers."""
    config = nodes.configuration(2, [address], host={"socket": "/tmp/by-hand.sock"}, **settings)
    pair.guest.run("rm -f /tmp/by-hand.*")
    pair.guest.write("/tmp/by-hand.json", json.dumps(config).encode())
    said = pair.guest.refusal(f"timeout 60 {before} {program} --config /tmp/by-hand.json")
    assert ("install all drivers" in said) == (address == UNSUPPORTED), said
    return said


def a_low_memlock_limit_is_named(pair, cards):
    pair.stop()
    limited = f"prlimit --memlock=8388608 {AS_NODE}"
    for card in cards:
        said = failed_start(pair, card.address, limited)
        assert "the memlock limit is 8 MB" in said and "--memlock=unlimited" in said, said
    said = failed_start(pair, cards[0].address, limited, "ringroad doctor")
    assert "wrong memlock the memlock limit is 8 MB" in said, said


def missing_rights_are_named(pair, cards):
    pair.stop()
    said = failed_start(pair, cards[0].address, "runuser -u tester --")
    assert "cannot be opened: Permission denied" in said, said


def a_card_in_use_is_named(pair, cards):
    pair.start_with(nodes.configuration(1, [cards[0].address]))
    said = failed_start(pair, cards[0].address)
    assert "another process drives this card" in said, said


def a_missing_driver_is_named(pair, _):
    pair.guest.run(f"ringroad port bind {UNSUPPORTED}")
    said = failed_start(pair, UNSUPPORTED)
    assert "has no driver for it (RTL-8100" in said, said


def a_wrong_driver_argument_is_named(pair, cards):
    pair.stop()
    said = failed_start(pair, cards[1].address, port={"driver_arguments": "speed=7"})
    assert 'refuses it, with the arguments "speed=7"' in said, said


def driver_arguments_reach_the_driver(pair, cards):
    virtio = cards[1].address
    arguments = "speed=25000"  # virtio reports it
    for settings in ({"port": {"driver_arguments": arguments}},
                     {"eal_extra": ["-a", f"{virtio},{arguments}"]}):
        pair.start_with(nodes.configuration(1, [virtio], **settings))
        assert "25000 Mb/s" in pair.one.log(), settings


def link_settings_are_applied_or_reported(pair, cards):
    example = manual.example_port("Speed and FEC")
    port = {key: example[key] for key in ("speed_mbps", "autonegotiation", "fec", "pause_frames")}
    pair.start_with(nodes.configuration(1, [cards[1].address], port=port))
    for setting in ("speed_mbps 25000", "fec rs", "pause_frames"):
        assert f"{setting}: the driver cannot set it" in pair.one.log(), pair.one.log()
    pair.stop()
    said = failed_start(pair, cards[0].address, port=port)
    assert "check that the card supports speed_mbps" in said, said
    pair.start(cards, port={"speed_mbps": 1000, "pause_frames": False, "ring_slots": 4096})
    pair.exchange()
    assert "cannot set it" not in pair.one.log().split("supports speed_mbps")[-1], pair.one.log()


def await_silence(node):
    """Returns doctor's findings about the port."""
    wait(lambda: "received none" in str(node.ask("cluster status")), "the silent port")
    metric = f'dist_problem{{node="{node.number}",problem="port_silent"}} 1'
    wait(lambda: metric in node.guest.run(f"curl -s 127.0.0.1:909{node.number}/metrics"), metric)
    return node.findings("port 0")


def doctor_names_the_vlan_of_a_silent_port(pair, cards):
    pair.start_with(nodes.configuration(1, [cards[0].address]),
                    nodes.configuration(2, [cards[1].address], port={"vlan": 200}))
    found = await_silence(pair.two)
    assert "none of its VLAN; it has dropped" in found, found
    assert "tagged with VLAN 200" in found and "no IOMMU fault" in found, found


def doctor_finds_iommu_faults(pair, cards):
    library = pair.guest.rig.scratch / "preload.so"
    call("cc", "-shared", "-fPIC", "-o", library, images.HERE / "no_bus_addresses.c")
    pair.guest.write("/opt/preload.so", library.read_bytes())
    pair.guest.run("systemctl set-environment LD_PRELOAD=/opt/preload.so")
    try:
        pair.start(cards)
    finally:
        pair.guest.run("systemctl unset-environment LD_PRELOAD")
    found = await_silence(pair.one)
    assert f"wrong: the IOMMU blocked the DMA of {cards[0].address}: DMAR" in found, found


def late_messages_are_not_called_lost(pair, cards):
    pair.start(cards)
    pair.exchange()
    pair.guest.run(f"systemctl stop {pair.one.dataplane}")
    tap = cards[1].name
    call("tc", "qdisc", "add", "dev", tap, *"root tbf rate 200kbit burst 16k latency 3s".split())
    try:
        code, output, errors = pair.guest.attempt(
            f"prlimit --memlock=unlimited {AS_NODE} ringroad-gen run --inline --to 2 "
            f"--config {pair.one.file} "
            "--rate max --size 4096 --arena-kb 8192 --duration 2s --connect-timeout 60s --json")
    finally:
        call("tc", "qdisc", "del", "dev", tap, "root")
    assert code == 6, (code, output, errors)
    result = json.loads(output)
    assert 0 < result["received"] < result["sent"], result
    assert result["lost"] == result["reordered"] == 0, result


def a_shared_iommu_group_is_named_and_works_once_it_is_free(pair, card, neighbour, peer):
    pair.stop()
    advice = f"sudo ringroad port bind {neighbour.address}"
    assert advice in pair.bind(card)
    assert advice in listed_cards(pair)[card.address]["note"]
    assert advice in failed_start(pair, card.address)
    assert advice in failed_start(pair, card.address, program="ringroad doctor")
    pair.one.follow(advice)
    pair.start([card, peer])
    pair.exchange()


def run(rig):
    cards = [Card("e1000e", "wire"), Card("virtio", "wire")]
    grouped = [Card("e1000", "wire", bus=f"bridge,addr={slot}") for slot in (1, 2)]
    pair = nodes.Pair(rig.boot(cards + grouped, hardware=HARDWARE))
    rig.case(port_list_needs_no_node_and_no_root, pair, cards[0])
    pair.bind(*cards)
    rig.case(a_shared_iommu_group_is_named_and_works_once_it_is_free, pair, *grouped, cards[1])
    for case in (a_low_memlock_limit_is_named, missing_rights_are_named, a_card_in_use_is_named,
                 a_missing_driver_is_named, a_wrong_driver_argument_is_named,
                 driver_arguments_reach_the_driver, link_settings_are_applied_or_reported,
                 doctor_names_the_vlan_of_a_silent_port,
                 late_messages_are_not_called_lost, doctor_finds_iommu_faults):
        rig.case(case, pair, cards)

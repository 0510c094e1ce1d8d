"""Nodes with two cards each, which were bound at boot. Cables and cards go and come back."""
import contextlib

import nodes
from machine import Card, wait


@contextlib.contextmanager
def cable_pulled(pair, index):
    """Of that port of node 1."""
    card = pair.guest.cards[2 * index]
    pair.guest.set_cable(card, False)
    try:
        pair.one.await_ports(index != 0, index != 1)
        yield
    finally:
        pair.guest.set_cable(card, True)


def start(pair):
    pair.start(pair.guest.cards, port={"vlan": 7})
    pair.one.await_ports(True, True)
    pair.await_links()


def the_start_describes_both_cards(pair):
    start(pair)
    log = pair.one.log()
    assert "nic (net_virtio)" in log and "nic (net_e1000_em)" in log, log


def without_its_cable_the_node_is_ready_and_warns(pair, index):
    start(pair)
    with cable_pulled(pair, index):
        pair.exchange()
        pair.guest.run("curl --fail --silent http://127.0.0.1:9091/readyz")
        shown = pair.guest.attempt("ringroad port show --node 1")[1]
        assert shown.count(f"port {index} is down") == 1, shown
        assert "nothing goes in or out" not in shown + pair.one.log()
        assert f"warning: node 1: port {index} is down" in pair.one.findings(f"port {index}")
        assert "wrong" not in pair.one.findings(f"port {1 - index}")
        wait(lambda: "one of its ports is down" in str(pair.two.ask("cluster status")),
             "the peer's warning")


def a_repeated_event_of_udev_leaves_the_card_alone(pair):
    start(pair)
    address = pair.guest.cards[0].address
    pair.guest.run(f"for action in remove add; do udevadm trigger --settle --action $action "
                   f"/sys/bus/pci/devices/{address}; done")
    wait(lambda: "exec-condition" in pair.guest.run(f"journalctl -b -u driverctl@pci-{address}"),
         "driverctl to be skipped")
    assert pair.one.ports()[0]["link_changes_total"] == 0


def replug(pair, index, meanwhile):
    start(pair)
    card = pair.guest.cards[2 * index]
    pair.guest.unplug(card)
    try:
        meanwhile()
        pair.one.await_ports(index != 0, index != 1)
        pair.exchange()
        process = pair.one.process()
    finally:
        pair.guest.plug(card)
    pair.one.await_ports(True, True)
    with cable_pulled(pair, 1 - index):
        pair.exchange()
    assert pair.one.process() == process


def its_card_returns_after_a_replug(pair, index):
    replug(pair, index, lambda: None)


def the_node_starts_without_its_card_and_takes_it_later(pair, index):
    replug(pair, index, pair.one.kill)
    assert "is no network card of this machine" in pair.one.log()


def the_node_starts_with_an_unbound_card_and_takes_it_later(pair):
    card = pair.guest.cards[0]
    pair.stop()
    pair.guest.run(f"ringroad port unbind {card.address}; udevadm settle")
    addresses = [one.address for one in pair.guest.cards]
    # Its other card lowers this MTU.
    pair.start_with(nodes.configuration(1, addresses[0::2], port={"mtu": 9600}),
                    nodes.configuration(2, addresses[1::2]))
    pair.exchange()
    assert f"sudo ringroad port bind {card.address}" in pair.one.log()
    pair.bind(card)
    with cable_pulled(pair, 1):
        pair.exchange()


def run(rig):
    pair = nodes.Pair(rig.boot([Card(model, model) for model in ("virtio", "e1000e")
                                for _ in range(2)]))
    pair.bind(*pair.guest.cards)
    pair.guest.reboot()
    rig.case(the_start_describes_both_cards, pair)
    rig.case(a_repeated_event_of_udev_leaves_the_card_alone, pair)
    for index in (0, 1):
        for case in (without_its_cable_the_node_is_ready_and_warns, its_card_returns_after_a_replug,
                     the_node_starts_without_its_card_and_takes_it_later):
            rig.case(case, pair, index, label=f"port {index}")
    rig.case(the_node_starts_with_an_unbound_card_and_takes_it_later, pair)

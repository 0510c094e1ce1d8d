"""A node takes its machine's 802.3ad bond. A second guest has the kernel's bond in the switch's
place, and a node on a socket."""
import json
import typing

import manual
import nodes
from images import call
from machine import Card, Guest, wait
from rig import Rig
from scenarios.joining import deploy

Json = dict[str, typing.Any]
SLOW_PROTOCOLS = 1 << 2  # of a bridge port's group_fwd_mask: 01:80:c2:00:00:02
# As ifupdown does it at each boot: the bond gets its address, even without members.
NETWORK = """[Unit]
Before=network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip link add name bond0 type bond mode 802.3ad miimon 100 lacp_rate fast \
xmit_hash_policy layer3+4
ExecStart=-ip link set dev {0} master bond0
ExecStart=-ip link set dev {1} master bond0
ExecStart=ip address add {address}/24 dev bond0
ExecStart=ip link set dev bond0 up
[Install]
WantedBy=network-online.target
"""
# No driver has that name, so the card is left without one.
FAILING_DRIVERCTL = """#!/bin/sh
[ "$1 $2" != "set-override {address}" ] || set -- "$1" "$2" ext4
exec /usr/sbin/driverctl "$@"
"""


def aggregated_by_kernel(guest: Guest) -> int:
    """How many members of its bond0 have a partner, and distribute at both ends."""
    links = json.loads(guest.run("ip -json -details link show master bond0"))
    members = [link["linkinfo"]["info_slave_data"] for link in links]
    return sum("distributing" in member[f"ad_{end}_oper_port_state_str"]
               and "expired" not in member["ad_actor_oper_port_state_str"]
               for member in members for end in ("actor", "partner")) // 2


def check_kernel_has_bond(server: Guest, switch: Guest) -> None:
    wait(lambda: aggregated_by_kernel(server) == aggregated_by_kernel(switch) == 2, "both bonds")
    (bond,) = json.loads(server.run("ip -json -4 address show dev bond0"))
    assert [one["local"] for one in bond["addr_info"]] == ["10.77.0.1"], bond
    assert server.run("cat /sys/class/net/bond0/address").strip() == server.cards[0].mac
    wait(lambda: server.succeeds("timeout 5 bash -c ': </dev/tcp/10.77.0.2/22'"), "a connection")
    server.run("test -z \"$(find /etc/ringroad-cards /etc/driverctl.d -mindepth 1)\"\n"
               "test -z \"$(find /etc/systemd/system -name 'ringroad-*@*')\"")


def port_of(server: Guest) -> Json:
    return dict(next(iter(nodes.Node(server, 1).ports()), {}))


def await_members(server: Guest, *states: str) -> None:
    wait(lambda: tuple(one["state"] for one in port_of(server).get("members", [])) == states,
         f"the members to be {states}")


def await_both(server: Guest, switch: Guest) -> None:
    await_members(server, "active", "active")
    wait(lambda: aggregated_by_kernel(switch) == 2, "the switch to aggregate both members")


def exchange(server: Guest, switch: Guest) -> None:
    nodes.Node(server, 1).await_link()
    nodes.Node(switch, 2).start_sink()
    nodes.check_traffic(json.loads(server.run(f"ringroad-gen run --to 2 {nodes.TRAFFIC}")))


def a_member_alone_and_another_mode_are_refused(server: Guest, _switch: Guest) -> None:
    said = server.refusal(f"ringroad port bind {server.cards[0].interface}")
    assert "is a member of bond0" in said, said
    server.run("ip link add name bond1 type bond mode active-backup")
    said = deploy(server, "sudo ringroad init --device bond1", run=server.refusal)
    server.run("ip link delete bond1")
    assert "has the mode active-backup" in said, said


def a_bind_whose_second_member_fails_is_undone(server: Guest, switch: Guest) -> None:
    script = FAILING_DRIVERCTL.format(address=server.cards[1].address)
    server.write("/tmp/driverctl", script.encode())
    said = server.refusal("chmod +x /tmp/driverctl; PATH=/tmp:$PATH ringroad port bind bond0")
    assert said.endswith("bond0 is as it was before"), said
    check_kernel_has_bond(server, switch)


def init_takes_the_bond_with_its_addresses(server: Guest, switch: Guest) -> None:
    deploy(server, manual.block("Bonds and LACP").strip())
    await_both(server, switch)
    assert port_of(server)["address"] == "10.77.0.1"
    assert "10.77.0.1" not in server.run("ip address")
    assert f'"partner_mac":"{server.cards[0].mac}"' in switch.run(
        "ip -json -details link show dev bond0")


def an_idle_node_keeps_its_lacp_timers(server: Guest, switch: Guest) -> None:
    """It has no peer yet. The switch gives up after three missing packets."""
    def packets() -> int:
        assert aggregated_by_kernel(switch) == 2
        interface = switch.cards[1].interface
        return int(switch.run(f"cat /sys/class/net/{interface}/statistics/rx_packets"))

    def sleeps() -> int:
        return int(nodes.Node(server, 1).ask("node show")["loops"][0]["sleeps_total"])

    packets_before, sleeps_before = packets(), sleeps()
    wait(lambda: packets() >= packets_before + 10, "ten LACP packets")
    assert sleeps() > sleeps_before


def the_switchs_machine_joins(server: Guest, switch: Guest) -> None:
    deploy(switch, "sudo ringroad join --address 10.77.0.2", server.run("ringroad-deploy invite"))
    exchange(server, switch)


def no_message_is_lost_while_each_cable_is_pulled(server: Guest, switch: Guest) -> None:
    def await_traffic() -> None:
        before = port_of(server)["packets_received_total"]
        wait(lambda: port_of(server)["packets_received_total"] > before + 200, "acknowledgements")

    nodes.Node(switch, 2).start_sink()
    changes = port_of(server)["link_changes_total"]
    server.run("systemd-run --unit load -p StandardOutput=file:/tmp/load -p StandardError=journal "
               "ringroad-gen run --to 2 --size 64:40,1024:30,8192:30 --rate 50 --duration 20m "
               "--arena-kb 512 --verify full --quiet --json")
    await_traffic()
    for index, states in enumerate((("no_link", "active"), ("active", "no_link"))):
        for is_plugged in (False, True):
            for guest in (server, switch):
                guest.set_cable(guest.cards[index], is_plugged)
            if is_plugged:
                await_both(server, switch)
            else:
                await_members(server, *states)
            await_traffic()
    result = json.loads(server.run("systemctl stop load; cat /tmp/load"))
    assert result["sent"] > 100, result
    nodes.check_traffic(result, result["sent"])
    assert port_of(server)["link_changes_total"] == changes


def a_member_that_the_switch_does_not_aggregate_is_named(server: Guest, switch: Guest) -> None:
    interface, member = switch.cards[1].interface, server.cards[1].address
    switch.run("ip link add name bond1 address 02:00:00:00:00:99 up type bond mode 802.3ad "
               "miimon 100 lacp_rate fast\n"
               f"ip link set dev {interface} nomaster; ip link set dev {interface} master bond1")
    try:
        await_members(server, "active", "other_group")
        switch.run(f"ip link delete bond1; ip link set dev {interface} up")
        wait(lambda: port_of(server)["members"][1]["state"] in ("no_partner", "not_aggregated"),
             "the member to leave the group")
        assert f"member {member} " in nodes.Node(server, 1).findings("port 0")
        assert f"{member} no" in server.attempt("ringroad port show")[1]
        exchange(server, switch)
    finally:
        switch.attempt("ip link delete bond1")
        switch.run(f"ip link set dev {interface} down; ip link set dev {interface} master bond0")
    await_both(server, switch)


def the_bond_goes_on_without_a_card_that_is_removed(server: Guest, switch: Guest) -> None:
    process = nodes.Node(server, 1).process()
    switch.set_cable(switch.cards[0], False)
    server.unplug(server.cards[0])
    try:
        await_members(server, "missing", "active")
        exchange(server, switch)
        assert nodes.Node(server, 1).process() == process
    finally:
        server.plug(server.cards[0])
        switch.set_cable(switch.cards[0], True)


def the_bond_is_back_after_a_reboot(server: Guest, switch: Guest) -> None:
    server.reboot()
    await_both(server, switch)
    assert "10.77.0.1" not in server.run("ip address show dev bond0")
    exchange(server, switch)


def leave_gives_the_bond_back(server: Guest, switch: Guest) -> None:
    wait(lambda: server.succeeds("ringroad cluster status"), "a healthy cluster")
    deploy(server, "sudo ringroad leave")
    check_kernel_has_bond(server, switch)


def run(rig: Rig) -> None:
    guests = [rig.boot([Card(model, "cable0"), Card(model, "cable1")])
              for model in ("igb", "e1000e")]
    for number, guest in enumerate(guests, 1):
        for card in guest.cards:
            call("ip", "link", "set", "dev", card.name, "type", "bridge_slave", "group_fwd_mask",
                 SLOW_PROTOCOLS)
        guest.await_boot()
        guest.find_cards()
        guest.copy_packages(rig.packages)
        guest.run(manual.block("1. Install"), user="tester", seconds=600)
        guest.write("/etc/systemd/system/bond.service", NETWORK.format(
            *(card.interface for card in guest.cards), address=f"10.77.0.{number}").encode())
        guest.run("systemctl enable --now bond")
    rig.case(a_member_alone_and_another_mode_are_refused, *guests)
    rig.case(a_bind_whose_second_member_fails_is_undone, *guests)
    for case in (init_takes_the_bond_with_its_addresses, an_idle_node_keeps_its_lacp_timers,
                 the_switchs_machine_joins, no_message_is_lost_while_each_cable_is_pulled,
                 a_member_that_the_switch_does_not_aggregate_is_named,
                 the_bond_goes_on_without_a_card_that_is_removed, the_bond_is_back_after_a_reboot,
                 leave_gives_the_bond_back):
        rig.case(case, *guests)

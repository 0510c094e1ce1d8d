"""init and join under systemd: sockets, a card, the move to cards, a reboot and leave."""
import json
import re

import manual
import nodes
from machine import Card, wait

PAGE = manual.TREE / "tools/manual/machines.md"
DATAPLANE_LOG = "journalctl -b -o cat -u 'ringroad-dataplane@*'"


def with_long_timeouts(line):
    """Runs the commands that manage a node as root, with timeouts for an emulated CPU."""
    return re.sub(r"(?:sudo )?(ringroad[- ]deploy \w+|ringroad (?:init|join|invite|leave))",
                  r"sudo RINGROAD_TIMERS=generous \1 --patience 90", line)


def deploy(guest, line, token="", run=None):
    """The card's address is the guest's with a 1 in front."""
    line = with_long_timeouts(line)
    address = guest.address.replace(".0.", ".0.1")
    return (run or guest.run)(
        f"CARD={guest.cards[0].interface} ADDRESS={address}\n{line}"
        + f" <<<{token.strip()}" * bool(token),
        user="tester", seconds=600)


def check_no_root(guest):
    found = guest.run("for pid in $(pidof ringroad-{dataplane,control,gateway}); do "
                      "grep ^Uid: /proc/$pid/status; done").splitlines()
    assert len(found) >= 2 and not any("0" in line.split() for line in found), found


def check(guests, kinds):
    for guest, kind in zip(guests, kinds):
        wait(lambda: guest.succeeds("ringroad cluster status"), "a healthy cluster")
        assert json.loads(guest.run("ringroad port show -j"))["ports"][0]["kind"] == kind
        assert guest.run("ringroad registry get greeting --timeout 60").strip() == "hello"
        if kind == "nic":
            guest.run(f"{DATAPLANE_LOG} | grep ^memory | tail -1 | grep -E '^memory +huge'")
        check_no_root(guest)


def two_join_on_sockets_and_one_on_a_card(a, b, c):
    deploy(b, "sudo ringroad join", deploy(a, "sudo ringroad-deploy init").splitlines()[-1])
    a.run("ringroad registry put greeting hello --timeout 60")
    (join,) = manual.blocks("Network cards", page=PAGE)
    said = deploy(c, f"{join.strip()} --driver-arguments speed=25000",
                  a.run("ringroad-deploy invite"))
    c.run(f"{DATAPLANE_LOG} | grep '25000 Mb/s'")  # as virtio reports
    assert said.endswith("survives 1 failure\n"), said
    check((a, b, c), ("udp", "udp", "nic"))


def the_others_move_to_cards_and_a_dead_card_is_given_back(a, b, c):
    (move,) = manual.blocks("Move a running cluster to cards", page=PAGE)
    b.set_cable(b.cards[0], False)
    assert "back on its socket" in deploy(b, f"{move.strip()} --patience 25", run=b.refusal)
    b.run(f"ip link show {b.cards[0].interface}")
    b.set_cable(b.cards[0], True)
    for guest in (a, b):
        deploy(guest, move)
    check((a, b, c), ["nic"] * 3)
    on_a_terminal = a.run("script -qec 'ringroad-deploy invite' /dev/null")
    assert "join --device CARD" in on_a_terminal, on_a_terminal
    b.run("systemd-run --unit sink ringroad-gen sink --verify full")
    wait(lambda: b.succeeds("journalctl -u sink | grep receives"), "the sink")
    nodes.check_traffic(json.loads(a.run(f"ringroad-gen run --to 2 {nodes.TRAFFIC}")))
    b.run(nodes.STOP_SINK)


def one_leaves_its_card_and_joins_on_a_socket(a, b, c):
    deploy(c, "sudo ringroad-deploy leave")
    c.run(f"ip link show {c.cards[0].interface}; grep -E 'HugePages_Total: +0' /proc/meminfo\n"
          "test -z \"$(find /etc/systemd/system -name 'ringroad-*@*')\"")
    deploy(c, "sudo ringroad-deploy join", a.run("ringroad-deploy invite"))
    deploy(c, "sudo ringroad-deploy stop; test -z \"$(pidof ringroad-dataplane)\"\n"
              "sudo ringroad-deploy start")


def stop_names_the_process_that_systemd_restarted(a, b, c):
    def process():
        return int(b.run("systemctl show -P MainPID ringroad-dataplane@2"))
    old = process()
    b.run(f"kill -9 {old}")
    new = wait(lambda: (now := process()) != old and now, "a new dataplane")
    assert f"ended (process {new})" in deploy(b, "sudo ringroad-deploy stop")
    deploy(b, "sudo ringroad-deploy start")


def both_kinds_come_back_after_a_reboot(a, b, c):
    c.begin_reboot()
    a.reboot()
    c.await_boot()
    check((a, b, c), ("nic", "nic", "udp"))
    assert a.run("ringroad-deploy status").count("running") == 2


def run(rig):
    guests = [rig.boot([Card("virtio", "management")]) for _ in range(3)]
    for guest in guests:
        guest.await_boot()
        guest.find_cards()
        guest.copy_packages(rig.packages)
        guest.run(manual.block("1. Install"), user="tester", seconds=600)
    for case in (two_join_on_sockets_and_one_on_a_card,
                 the_others_move_to_cards_and_a_dead_card_is_given_back,
                 one_leaves_its_card_and_joins_on_a_socket, both_kinds_come_back_after_a_reboot,
                 stop_names_the_process_that_systemd_restarted):
        rig.case(case, *guests)

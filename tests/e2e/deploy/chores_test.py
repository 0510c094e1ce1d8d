#!/usr/bin/env python3
"""What happens to the nodes of init and join over time. Each printed fix is run."""
import json
import os
import pathlib
import re
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness
from machines import (Network, blocks_of, check_work, first_and_others, links_up, nats_ping,
                      printed_fix, process_of)

DAY = 86_400


def at_once(machines, line):
    started = [machine.start(line) for machine in machines]
    for program in started:
        assert program.finish(400) == 0, program.tail()
    return started


def with_clocks(scene, count, options=""):
    network = Network(scene, has_homes=True)
    machines = [network.add() for _ in range(count)]
    for machine in machines:
        machine.set_clock(0)
    machines[0].run(f"ringroad-deploy init {options}")
    for machine in machines[1:]:
        machine.join(machines[0].invite())
    machines[0].run("ringroad registry put kept yes")
    return machines


def switch_off_until(machines, day):
    for machine in machines:
        machine.kill()
        machine.set_clock(day * DAY)
    at_once(machines, "ringroad-deploy start")


def run_advice(machine, inviter):
    advice = machine.await_problem("its certificate expired")["text"]
    invite, join = re.search(r"token by (.*) on .*, then run here: (.*)", advice).groups()
    (token,) = inviter.run(inviter.advised + invite).out
    return machine.run(f"{machine.advised}echo {token} | {join}")


def test_a_restored_cluster_replaces_a_wiped_machine(scene):
    _, a, b, c = first_and_others(scene, 3)
    a.run("ringroad registry put kept yes; ringroad queue submit jobs first; "
          "ringroad config set /consensus/election_timeout_ms 2345; "
          "ringroad cluster backup backup; ringroad-deploy destroy --force")
    a.run("head -c 100 backup >cut; ringroad-deploy init --restore cut", 1)
    assert not a.processes()
    (restore,) = blocks_of("## Restore into new machines")
    a.run(f"FILE=backup; {restore.strip()} --zone az-1 --region west")
    for machine in (b, c):
        machine.join(a.invite())
    assert c.run("ringroad config get /consensus/election_timeout_ms").out == ["2345"]
    member = c.run("ringroad cluster members -j").json()["members"][0]
    assert (member["zone"], member["region"], member["can_issue"]) == ("az-1", "west", True)

    c.wipe()
    said = c.join(b.invite(), code=1).text()
    assert f"{c.ip} is the address of node 3" in said, said
    c.run(c.advised + printed_fix(said))
    assert c.members() == ([1, 2, 3], []) and c.run("ringroad registry get kept").out == ["yes"]
    assert c.run("ringroad queue take jobs -c 1").out == ["first"]
    c.eventually("ringroad cluster status")


def test_the_last_copy_of_the_data_is_deleted_only_on_request(scene):
    _, a, b, c = first_and_others(scene, 3, "--name quickstart")

    def refused(machine, reason):
        said = machine.run("ringroad-deploy destroy --patience 2 --directory $DIR", 1).text()
        assert reason in said and "cluster backup" in said, said
        machine.run("test -s $DIR/consensus/node-*/identity")
        return printed_fix(said)

    refused(a, "the only member")
    said = a.run(f"python3 -B {harness.TREE}/tools/quickstart.py --no-setup", 1).text()
    assert "has a node" in said and "destroy" not in said, said
    for machine in (b, c):
        machine.join(a.invite())
    c.eventually("ringroad cluster status")
    c.run("ringroad topic declare single --copies 1 --timeout 60")
    refused(c, "single has only one copy")
    c.run("ringroad topic declare single --copies 3 --timeout 60")
    c.eventually("ringroad-deploy destroy")
    b.run("ringroad-deploy stop")
    refused(a, "no majority")
    b.run(b.advised + refused(b, "does not run") + "; test ! -e $DIR")
    at_terminal = "echo {} | script -qec 'ringroad-deploy destroy --patience 2' /dev/null"
    assert "[y/N]" in a.run(at_terminal.format(""), 1).text()
    a.run("mv $DIR/deployment marker")
    refused(a, "files are gone")
    a.run(f"mv marker $DIR/deployment; {at_terminal.format('y')}; test ! -e $DIR")


def test_a_cluster_that_was_off_for_months_returns_without_a_quorum(scene):
    a, b = with_clocks(scene, 2, "--single-authority")
    a.run("ringroad cluster promote 2 --timeout 60")
    switch_off_until((a, b), 100)
    assert run_advice(b, a).out[-1].startswith("cluster ")
    assert b.run("ringroad registry get kept --timeout 60").out == ["yes"]
    b.eventually("ringroad cluster status")
    a.run("ringroad-deploy stop; ringroad-deploy destroy --force; "
          "test -s home/.local/state/*/*/ca/ca.key")
    assert b.await_problem("no running node can renew")["name"] == "no_issuer"


def test_voters_and_gateways_renew_themselves_and_a_learner_returns(scene):
    machines = a, b, c, learner = with_clocks(scene, 4, "--gateway-listen 0.0.0.0:4222")
    learner.run("ringroad-deploy restart --gateway-listen 0.0.0.0:4222")
    assert "only voters" in learner.run("ringroad cert create --client x $DIR/tls", 1).text()
    b.run("ringroad cert create --client anna --days 900 $DIR/tls; cp -r $DIR/tls/client-anna .")

    def await_gateways(day):
        for machine in (a, learner):
            b.eventually(f"test $({nats_ping(machine.ip)}) -gt {int(time.time()) + day * DAY}")

    await_gateways(80)
    for machine in machines:
        machine.set_clock(65 * DAY)
    await_gateways(150)
    learner.eventually("ringroad cluster status")
    switch_off_until(machines, 400)
    assert c.run("ringroad registry get kept --timeout 90").out == ["yes"]
    run_advice(learner, c)
    await_gateways(480)
    learner.eventually("ringroad cluster status")
    assert learner.members() == ([1, 2, 3], [4])


def test_a_clock_that_was_ahead_for_a_moment_causes_no_later_outage(scene):
    a, b = with_clocks(scene, 2)
    renewals = "$(grep -c 'certificate renewed' $DIR/logs/node-1-control.log || :)"
    for count, days in ((1, 365), (2, 0)):
        a.set_clock(days * DAY)
        a.eventually(f"test {renewals} -ge {count}")
    for machine in (a, b):
        machine.run("ringroad-deploy restart")
    check_work(a, b)
    b.eventually("ringroad cluster status")


def test_rolling_restarts_on_all_machines_at_once_take_turns(scene):
    _, *machines = first_and_others(scene, 3)
    for machine in machines[1:]:
        machine.join(machines[0].invite())
    before = [process_of(machine, "dataplane") for machine in machines]
    config = pathlib.Path(f"/proc/{machines[0].pid}/root{machines[0].folder}/node-1.json")
    text = config.read_text()
    config.write_text(text.replace('"udp"', '"upd"'))
    for options in ("--rolling", ""):
        machines[0].run(f"ringroad-deploy restart {options}", 1)
    assert process_of(machines[0], "dataplane") == before[0]
    config.write_text(text)
    # Each line gets the time at which it was printed.
    done = at_once(machines, "ringroad-deploy restart --rolling | "
                             "while read -r line; do echo \"$(date +%s%N) $line\"; done")
    outages = sorted([int(line.split()[0]) for line in one.out
                      if re.search("dataplane +(ended|ready)", line)] for one in done)
    times = sum(outages, [])
    assert len(times) == 6 and times == sorted(times), outages
    assert not set(before) & {process_of(machine, "dataplane") for machine in machines}


def test_an_interrupted_rolling_restart_leaves_the_node_running(scene):
    _, a, b = first_and_others(scene, 2)
    b.join(a.invite())
    for number in (signal.SIGINT, signal.SIGHUP):
        program = b.start("exec env --default-signal ringroad-deploy restart --rolling")
        program.wait_for("ended")
        program.kill(number)
        program.finish(200)
        assert program.code == 0 or "interrupted" in program.tail(), program.tail()
        b.eventually("ringroad cluster status")


def test_voters_admit_machines_at_once_and_give_each_its_own_id(scene):
    _, a, b, c, *others = first_and_others(scene, 6)
    for machine in (b, c):
        machine.join(a.invite())
    tokens = [machine.invite() for machine in (a, b, c)]
    for joining in [one.start(f"ringroad-deploy join {token}")
                    for one, token in zip(others, tokens)]:
        assert joining.finish(200) == 0, joining.tail()
    voters, learners = a.members()
    assert len(voters) == 5 and len(learners) == 1, (voters, learners)


def test_a_machine_behind_nat_joins_invites_and_moves(scene):
    network, a, b, c = first_and_others(scene, 3)
    inner = "192.168.7.2"
    b.as_root(f"ip address add {inner}/32 dev eth0", "nft add table ip nat",
              "nft 'add chain ip nat in { type nat hook prerouting priority -100; }'",
              "nft 'add chain ip nat out { type nat hook postrouting priority 100; }'",
              f"nft add rule ip nat in ip daddr {b.ip} dnat to {inner}",
              f"nft add rule ip nat out oif eth0 ip saddr {inner} snat to {b.ip}")
    token = a.invite()
    assert "--advertise" in b.join(token, f"--address {inner} --patience 6", code=1).text()
    b.join(token, f"--address {inner} --advertise {b.ip} --patience 60")
    c.join(a.invite())
    assert links_up(c) == {1: a.ip, 2: b.ip} and b.invite().startswith(f"'{b.ip}:")
    check_work(b, c)

    network.switch.as_root("nft flush chain bridge cloud own")
    c.as_root(f"ip address del {c.ip}/24 dev eth0", "ip address add 10.99.0.33/24 dev eth0")
    c.run("ringroad-deploy restart", 1)
    findings = json.loads("".join(c.run("ringroad doctor --json", 5).out))["findings"]
    (fix,) = {one["mend"] for one in findings if f"not have {c.ip}" in one["text"]}
    assert fix.endswith(" restart --address 10.99.0.33"), fix
    c.run(c.advised + fix)
    harness.wait(lambda: links_up(a).get(3) == "10.99.0.33", 90, "the moved node")
    a.as_root("ip address add 10.99.0.11/24 dev eth0")
    (token,) = a.run("ringroad-deploy invite --address 10.99.0.11").out
    assert token.startswith("10.99.0.11:")
    network.add().join(token)


def test_the_address_is_a_stable_one_on_the_default_route(scene):
    network = Network(scene)
    machine = network.add()
    machine.as_root(f"ip address del {machine.ip}/24 dev eth0",
                    "echo 2 >/proc/sys/net/ipv6/conf/eth0/use_tempaddr",
                    "ip address add fd98::1/64 dev eth0 mngtmpaddr",
                    "ip address del fd99::1/64 dev eth0", "ip route add default via fd98::99",
                    "ip link add docker0 up type bridge",
                    "ip address add 172.17.0.1/16 dev docker0")
    harness.wait(lambda: "temporary" in machine.run("ip route get fd98::2; ip -6 address").text(),
                 30, "a privacy address")
    said = machine.run(f"cd {harness.TREE}/tools; python3 -Bc 'from local_cluster import addresses"
                       "; print(addresses.default().ip, addresses.toward(\"fd98::2\").ip)'")
    assert said.out == ["fd98::1 fd98::1"], said.tail()


def test_a_node_restarts_on_a_full_disk_and_its_log_is_bounded(scene):
    _, a = first_and_others(scene, 1)
    a.run("ringroad registry put kept yes; head -c 17M /dev/zero >>$DIR/logs/node-1-control.log")
    a.eventually("test $(stat -c %s $DIR/logs/node-1-control.log) -lt 100000")
    a.as_root("mount -o remount,size=120M /var/tmp")
    a.run("cat /dev/zero >filler", 1)
    assert "Traceback" not in a.run("ringroad-deploy restart --patience 5", None).text()
    a.run("rm filler; ringroad-deploy start")
    assert a.run("ringroad registry get kept --timeout 60").out == ["yes"]
    os.kill(process_of(a, "control"), signal.SIGKILL)
    a.run("ringroad-deploy stop")
    assert not a.processes()


def test_a_node_in_a_temporary_directory_is_migrated(scene):
    network = Network(scene)
    a, b = network.add(), network.add()
    assert "has no home" in a.run("ringroad-deploy init").text()
    b.join(a.invite())
    a.run("ringroad registry put kept yes")
    a.give_home()
    a.run("ringroad-deploy migrate")
    assert a.folder.startswith("/var/tmp/home/")
    a.kill()
    a.as_root("rm -r /var/tmp/ringroad-*")
    a.run("ringroad-deploy start")
    assert "needs no migration" in a.run("ringroad-deploy migrate").text()
    assert b.run("ringroad registry get kept --timeout 60").out == ["yes"]
    network.add().join(a.invite())


def test_a_users_gateway_is_not_moved_to_a_port_that_it_cannot_bind(scene):
    _, a = first_and_others(scene, 1, "--gateway-listen 0.0.0.0:4222")
    before = process_of(a, "gateway")
    assert "need root" in a.run("ringroad-deploy restart --gateway-listen 0.0.0.0:443", 1).text()
    assert process_of(a, "gateway") == before


def test_a_wiped_machine_of_a_full_cluster_is_told_to_replace_its_node(scene):
    _, a, b = first_and_others(scene, 2, "--nodes-max 2")
    b.join(a.invite())
    b.wipe()
    said = b.join(a.invite(), code=1).text()
    assert "raise /limits/nodes_max" in said and "--replace N" in printed_fix(said), said
    b.run(b.advised + printed_fix(said).replace("--replace N", "--replace 2"))
    assert b.members() == ([1], [2])


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

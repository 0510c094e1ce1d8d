#!/usr/bin/env python3
"""init, invite, join and leave, by an unprivileged user on machines with one interface each."""
import os
import pathlib
import re
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness
from machines import Network, check_work, follow_the_readme

SHORT = "--patience 8"


def first_and_others(scene, count, options=""):
    network = Network(scene)
    machines = [network.add() for _ in range(count)]
    machines[0].run(f"ringroad-deploy init {options}")
    return network, *machines


def copy(source, target, folder):
    (packed,) = source.run(f"tar -cz {folder} | base64 -w0; echo").out
    target.as_root(f"echo {packed} | base64 -d | tar -xzC /var/tmp")


def test_the_manual_replaces_a_lost_first_machine_and_its_authority(scene):
    network = Network(scene)
    _, b, c = follow_the_readme(network)
    for machine in (b, c):  # they find each other without the node that they joined by
        machine.kill()
    assert "nothing of it runs" in b.run("ringroad-deploy status", 5).text()
    for machine in (b, c):
        machine.run("ringroad-deploy start")
    assert b.members() == ([1, 2, 3], [])
    assert "does not have the cluster's authority" in b.run("ringroad-deploy invite", 1).text()

    page = pathlib.Path(harness.TREE, "tools/manual/machines.md").read_text()
    remove, take_over, create, replace = re.findall(
        r"```sh\n(.*?)```", page.split("## When the first machine is lost")[1], re.S)
    b.run(remove + create)
    copy(b, c, "new")
    for line in replace.splitlines():
        for node, machine in ((2, b), (3, c)):
            count = f"$(grep -c 'certificate taken up' $DIR/logs/node-{node}-control.log || :)"
            (before,) = machine.run(f"echo {count}; N={node}; {line}").out
            machine.eventually(f"test {count} -gt {before}")
        c.run("ringroad registry put key value --timeout 60")
    (token,) = b.run(f"cd new; {take_over}").out
    d = network.add()
    assert d.join(token).out[-1].endswith("survives 1 failure")
    assert d.members() == ([2, 3, 4], [])
    check_work(d, c)
    c.eventually("ringroad cluster status")


def test_a_failed_join_names_the_cause_and_leaves_no_member(scene):
    network, a, b, c = first_and_others(scene, 3)
    token = a.invite()

    def refused(cause, line=f"ringroad-deploy join {token} {SHORT}", code=1, machine=b):
        said = machine.run(line, code).text()
        assert re.search(cause, said, re.S) and "Traceback" not in said, said
        assert not machine.processes() and a.members() == ([1], [])
        machine.run("ringroad-deploy status", 3)
        return said

    refused("not a token", f"ringroad-deploy join {token[:-9]}'", 2)
    refused("does not show the authority", f"ringroad-deploy join {token[:-9]}00000000'")
    refused("not an address of this machine", f"ringroad-deploy join {token} --address {a.ip}", 2)
    for seconds in (600, -600, -400 * 86400, 400 * 86400):
        pathlib.Path(scene.path("clock")).write_bytes(struct.pack("q", seconds))
        library = os.path.abspath(scene.program("tests/e2e/field/libwall_clock.so"))
        refused("clock", f"TEST_CLOCK={scene.path('clock')} LD_PRELOAD={library} "
                         f"ringroad-deploy join {token}")
    for protocol, port in (("tcp", 8801), ("udp", 8899), ("udp", 8801)):
        network.drop(f"ip daddr {a.ip} {protocol} dport {port}")
        refused(f"{protocol.upper()} port {port}")
    network.drop()
    b.as_root(f"ip rule add to {a.ip} ipproto udp unreachable")
    refused("node 1: .*no route.*--device",
            f"ringroad-deploy join {token} {SHORT} --address {b.ip}")
    b.as_root(f"ip rule del to {a.ip} ipproto udp unreachable")
    refused("token is used", machine=c)
    c.run("test ! -e $DIR")
    a.eventually("ringroad cluster status")
    b.as_root("mount -o remount,size=8M /var/tmp")
    refused("make room")
    b.as_root("mount -o remount,size=1G /var/tmp", "ip link set eth0 mtu 1400")
    refused("eth0 has a smaller MTU.*--mtu 1400")
    b.as_root("ip link set eth0 mtu 1500")
    network.drop("ip length > 1400")
    b.join(token, re.search(r"--mtu \d+", refused("path to node 1 .* smaller MTU"))[0])
    assert a.members() == ([1], [2])
    a.run("head -c 50000 /dev/zero | ringroad registry put large -")
    check_work(a, b)
    a.eventually("ringroad cluster status")


def test_a_killed_join_continues(scene):
    _, a, b, c = first_and_others(scene, 3)
    b.join(a.invite())
    token = a.invite()
    for step in ("ask ", "node  ", "dataplane   ready", "member ", "promote "):
        joining = c.start(f"exec ringroad-deploy join {token}")
        harness.wait(lambda: step in joining.text() or not joining.alive(), 60, step, joining)
        joining.kill()
    for _ in range(2):
        assert c.join(token).out[-1].endswith("survives 1 failure")
    assert a.members() == ([1, 2, 3], []) and len(c.processes()) == 2
    c.run("ringroad-deploy restart --rolling")
    a.run("ringroad cluster remove 3 --timeout 60")
    harness.wait(lambda: "token is used" in c.run(
        f"ringroad cluster enroll {token} $DIR/tls/node", None).text(), 60, "the refusal")
    c.join(token, "--patience 2", code=1)

    # The markers as they are after a kill at the last step of init, and before a join's request.
    a.run("ringroad registry put kept yes; echo stage=new >>$DIR/deployment; ringroad-deploy init")
    c.run("echo stage=enrolling >>$DIR/deployment")
    c.join(a.invite())
    assert c.members() == ([1, 2, 4], []) and c.run("ringroad registry get kept").out == ["yes"]
    a.run("ringroad-deploy destroy; test -s ringroad-authority-*/ca/ca.key")


def test_machines_join_at_once_by_ipv6_and_leave_one_by_one(scene):
    _, a, *others = first_and_others(scene, 4, "--address fd99::1 --name six")
    a.run("ringroad queue submit kept first")
    ways = ("ringroad-deploy join {}", "echo {} | ringroad-deploy join -",
            r"printf '\xef\xbb\xbf%s \r\n' {} >token; ringroad-deploy join --token-file token")
    lines = [way.format(a.invite()) for way in ways]
    for joining in [machine.start(line) for machine, line in zip(others, lines)]:
        assert joining.finish(200) == 0, joining.tail()
    voters, learners = a.members()
    assert len(voters) == 3 and sorted(voters + learners) == [1, 2, 3, 4], (voters, learners)

    said = a.run("ringroad-deploy leave").text()
    assert said.endswith("survives 1 failure") and not a.processes(), said
    a.run("test ! -e $DIR; test -s " + re.search(r"keep +(\S+):", said)[1] + "/ca.key")
    b, c, d = others
    b.eventually("ringroad cluster status")
    c.run("ringroad-deploy stop")
    assert "runs on, with its data" in b.run("ringroad-deploy leave", 1).text()
    assert "ready" in c.run("ringroad-deploy start; ringroad-deploy logs control").text()
    for leaving in (b, c):
        leaving.eventually("ringroad cluster status")
        leaving.run("ringroad-deploy leave")
    assert d.run("ringroad queue take kept -c 1").out == ["first"]
    assert "last node" in d.run("ringroad-deploy leave", 1).text()
    d.run("ringroad-deploy destroy; test ! -e $DIR")
    assert not d.processes()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""init, invite, join and leave, by an unprivileged user on machines with one interface each."""
import json
import os
import pathlib
import re
import signal
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness
from machines import (Network, blocks_of, check_work, first_and_others, follow_the_readme, links_up,
                      nats_ping, process_of)

SHORT = "--patience 8"


def copy(source, target, folder):
    (packed,) = source.run(f"tar -cz {folder} | base64 -w0; echo").out
    target.as_root(f"echo {packed} | base64 -d | tar -xzC /var/tmp")


def edit(machine, node, change):
    """Applies `change` to the node's configuration, and returns the result."""
    path = pathlib.Path(f"/proc/{machine.pid}/root{machine.folder}/node-{node}.json")
    config = json.loads(path.read_text())
    change(config)
    path.write_text(json.dumps(config))
    return config


def test_the_first_machine_is_replaced_like_any_other(scene):
    network = Network(scene, has_homes=True)
    a, b, c = follow_the_readme(network)
    assert b.folder.startswith("/var/tmp/home/.local/state/ringroad/"), b.folder
    for machine in (b, c):  # they find each other without the node that they joined by
        machine.kill()
    b.as_root("rm -r /var/tmp/ringroad-*")  # as a cleaner of temporary files would
    assert "nothing of it runs" in b.run("ringroad-deploy status", 5).text()
    for machine in (b, c):
        machine.run("ringroad-deploy start")
    assert b.members() == ([1, 2, 3], [])

    d = network.add()
    (replace,) = blocks_of("## Replace a machine")
    said = d.run(f"N=1; {replace.strip()} --gateway-listen 0.0.0.0:4222 <<<{c.invite()}").out
    assert said[-1].endswith("survives 1 failure") and d.members() == ([2, 3, 4], []), said
    check_work(d, c)
    c.eventually("ringroad cluster status")
    b.run("ringroad cert create --client anna $DIR/tls; cp -r $DIR/tls/client-anna .")
    b.run(nats_ping(d.ip))
    for name in ("gateway", "control", "dataplane"):
        old = process_of(d, name)
        os.kill(old, signal.SIGKILL)
        harness.wait(lambda: process_of(d, name) not in (None, old), 60, f"another {name}")
    b.eventually(nats_ping(d.ip))

    a.run("ringroad-deploy start; ringroad cert create --operator thief $DIR/tls")
    said = a.run(f"ringroad registry get from --node {b.ip}:8801 --identity $DIR/tls/operator-*", 7)
    assert "revoked" in said.text() and list(links_up(b)) == [3, 4], said.tail()


def test_the_manual_replaces_a_lost_single_authority(scene):
    network, a, b, c = first_and_others(scene, 3, "--single-authority")
    for machine in (b, c):
        machine.join(a.invite())
    assert "run this on the machine of node 1" in b.run("ringroad-deploy invite", 1).text()
    assert "keep " in a.run("ringroad-deploy destroy --force").text()
    b.await_problem("no running node can renew")
    assert "does not have the cluster's authority" in b.run("ringroad-deploy invite", 1).text()

    create, replace, take_over = blocks_of("### Replace the authority")
    b.run(f"ringroad cluster remove 1; {create}")
    copy(b, c, "new")
    for line in replace.splitlines():
        for node, machine in ((2, b), (3, c)):
            count = f"$(grep -c 'certificate taken up' $DIR/logs/node-{node}-control.log || :)"
            (before,) = machine.run(f"echo {count}; N={node} OWN=$DIR/tls/node; {line}").out
            machine.eventually(f"test {count} -gt {before}")
        c.run("ringroad registry put key value --timeout 60")
    b.run(f"CA=$DIR/tls/ca; {take_over}")
    d = network.add()
    assert d.join(c.invite()).out[-1].endswith("survives 1 failure")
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
    refused("free some space")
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
    for step in ("ask ", "node  ", "dataplane   ready", "member "):
        joining = c.start(f"exec ringroad-deploy join {token}")
        harness.wait(lambda: step in joining.text() or not joining.alive(), 60, step, joining)
        joining.kill()
    for _ in range(2):
        assert c.join(token).out[-1].endswith("survives 1 failure")
    assert a.members() == ([1, 2, 3], []) and len(c.processes()) == 4
    c.run("ringroad-deploy restart --rolling")
    a.run("ringroad cluster remove 3 --timeout 60")
    harness.wait(lambda: "token is used" in c.run(
        f"ringroad cluster enroll {token} $DIR/tls/node", None).text(), 60, "the refusal")
    c.join(token, "--patience 2", code=1)

    # The markers as they are after a kill at the last step of init, and before a join's request.
    a.run("ringroad registry put kept yes; echo stage=new >>$DIR/deployment; ringroad-deploy init")
    c.run("echo stage=enrolling >>$DIR/deployment")
    c.join(a.invite(), "--patience 60")  # the others first have to give up node 3 at this address
    assert c.members() == ([1, 2, 4], []) and c.run("ringroad registry get kept").out == ["yes"]
    for machine in (a, b, c):  # only the last one keeps its key
        said = machine.run("ringroad-deploy destroy --force").text()
        assert ("keep " in said) == (machine is c), said


def test_a_revoked_machine_has_no_access_and_its_id_serves_again(scene):
    _, a, b, c, d, e = first_and_others(scene, 5, "--single-authority")
    for machine in (b, c, d):
        machine.join(a.invite())
    read = f"ringroad registry get synced --node {a.ip}:8801 --identity saved --timeout 60"
    assert a.members() == ([1, 2, 3], [4])
    b.run("ringroad cluster remove 4 --keep-access --timeout 60")
    assert d.run(f"cp -r $DIR/tls/node saved; {read}").out == ["yes"]

    c.run("ringroad-deploy stop")
    assert "are revoked" in b.run("ringroad cluster remove 4 --revoke --timeout 60").text()
    assert "was revoked" in d.run(read, 7).text()
    a.run("ringroad-deploy stop")
    c.run("ringroad-deploy start")  # it can only learn of it from node 2
    c.eventually("test -s $DIR/tls/node/crl.pem")
    harness.wait(lambda: list(links_up(c)) == [2] and not links_up(d), 90, "node 4 to be cut off")

    a.run("ringroad-deploy start; for n in $(seq 5 64); do "
          "echo 01 2999-01-01 00:00 UTC spiffe://ringroad/node/$n; done >>$DIR/tls/ca/issued.txt")
    a.members()
    harness.wait(lambda: len(a.run("ringroad link show -j", None).json()["links"]) == 2, 90,
                 "node 4 to be forgotten")
    e.join(a.invite())
    assert e.members() == ([1, 2, 3], [4]) and not links_up(d)
    assert e.run(f"test -s $DIR/tls/node/crl.pem; cp -r $DIR/tls/node saved; {read}").out == ["yes"]
    said = e.run("ringroad-deploy leave --patience 60").text()
    assert "revoke " in said and "not revoked" not in said and "still accept" not in said, said
    assert "was revoked" in e.run(read, 7).text()
    d.run("ringroad-deploy destroy --force")
    a.eventually("ringroad cluster status")


def test_a_clone_does_not_displace_its_original_and_a_moved_node_returns(scene):
    _, a, b, c, clone = first_and_others(scene, 4)
    for machine in (b, c):
        machine.join(a.invite())
    c.run("ringroad-deploy stop")
    disk = "/var/tmp"
    clone.as_root(f"cp -a /proc/{c.pid}/root{disk}/. {disk}")
    clone.run(f"sed -i 's/{c.ip}/{clone.ip}/g' $DIR/node-3.json")
    c.run("ringroad-deploy start")
    c.members()
    harness.wait(lambda: 3 in links_up(a) and 3 in links_up(b), 90, "the links of node 3")
    clone.run("ringroad-deploy start --patience 5", None)

    def is_reported():
        assert [links_up(one).get(3) for one in (a, b)] == [c.ip] * 2
        return "two live machines are node 3" in a.run("ringroad cluster status", None).text()

    harness.wait(is_reported, 120, "the report of the clone")
    check_work(a, c)
    assert is_reported() and not links_up(clone)

    clone.run("ringroad-deploy stop; rm -r $DIR/consensus")
    c.run("ringroad-deploy stop")
    clone.as_root(f"cp -a /proc/{c.pid}/root{c.folder}/consensus {c.folder}")
    clone.run("ringroad-deploy start", None)
    harness.wait(lambda: len(links_up(clone)) == 2, 90, "the links of the moved node")
    check_work(a, clone)


def test_a_new_machine_gets_the_settings_that_must_agree(scene):
    _, a, b, c, d = first_and_others(scene, 4)
    rights = [{"who": "*", "follow": ["news"]}]

    def configure(config):
        node = config["local_node"]["node_id"]
        config["local_node"]["zone"] = f"az-{node}"
        config["limits"].update(message_bytes_max=262144, held_frames=1800)
        config["consensus"]["quorum_zones"] = 2
        config.update(rights=rights, cluster_nodes=[
            {"node_id": peer, "zone": f"az-{peer}", "endpoints": [{"address": machine.ip}]}
            for peer, machine in enumerate((a, b, c), 1) if peer != node])

    for machine in (b, c):
        machine.join(a.invite())
    for node, machine in enumerate((a, b, c), 1):
        edit(machine, node, configure)
        machine.run("ringroad-deploy restart")
    a.members()
    a.run("ringroad topic declare big; head -c 150000 /dev/zero >big; "
          "ringroad topic publish big -f big --timeout 60")
    d.join(a.invite(), "--zone az-1 --mtu 1400")
    config = edit(d, 4, lambda _: None)
    assert [rule["follow"] for rule in config["rights"]] == [["news"]], config
    assert config["consensus"]["quorum_zones"] == 2, config
    assert config["limits"]["message_bytes_max"] == 262144, config
    assert config["local_node"]["zone"] == "az-1" and "failover" not in config["consensus"], config
    assert d.run("ringroad topic follow big --kept --timeout 60 --raw | wc -c").out[-1] == "150000"
    check_work(a, d)


def test_options_choose_the_io_lcores_and_override_a_file(scene):
    a = Network(scene).add()
    assert "one of: auto 1 2" in a.run("ringroad-deploy init --io-lcores 17", 2).text()
    a.run("""echo '{"cpu": {"io_idle": "adaptive", "io_lcores": 3}}' >given.json""")
    a.run("ringroad-deploy init --config given.json --io-lcores 2 --poll")
    node = json.loads("".join(a.run("ringroad node show -j").out))
    assert len(node["loops"]) == 2 and node["idle"] == "poll", node


def test_a_byzantine_cluster_needs_a_second_voter_from_the_fifth_machine_on(scene):
    _, a, b, c, d, e = first_and_others(scene, 5, "--byzantine")
    given = {"local_node": {"node_id": 12, "name": "twelve"}, "rights": [{"who": "*"}],
             "consensus": {"directory": "/var/tmp/log"}}
    b.run(f"echo '{json.dumps(given)}' >given.json")
    b.join(a.invite(), "--config given.json")
    config = edit(b, 12, lambda _: None)
    assert config["local_node"]["name"] == "twelve" and "rights" not in config, config
    assert "is or was in use" in c.join(a.invite(), "--node-id 12", 1).text()
    for joining in [one.start(f"ringroad-deploy join {a.invite()} --node-id {node}")
                    for node, one in ((3, c), (4, d))]:
        assert joining.finish(200) == 0, joining.tail()
    assert a.members() == ([1, 3, 4, 12], [])

    def consent(change, node, to):
        def step():
            return json.loads("".join(to.run("ringroad-deploy status --json", None).out)
                              or "{}").get("waits_for", {})
        harness.wait(lambda: step().get("change") == change and step()["missing"] == 1, 90, change)
        assert step()["node_id"] == node and 3 in step()["voters"], step()
        c.run(f"ringroad cluster {change} {node} --timeout 60")

    token = a.invite()
    said = e.join(token, SHORT, 1).text()
    assert "ringroad cluster add 2" in said and a.members() == ([1, 3, 4, 12], []), said
    joining = e.start(f"ringroad-deploy join {token} --patience 90")
    consent("add", 2, e)
    consent("promote", 2, e)
    assert joining.finish(200) == 0 and "1 liar" in joining.out[-1], joining.tail()
    assert e.members() == ([1, 2, 3, 4, 12], [])

    leaving = b.start("ringroad-deploy leave --patience 90")
    consent("remove", 12, b)
    assert leaving.finish(200) == 0, leaving.tail()
    b.run("test ! -e /var/tmp/log")
    d.wipe()
    joining = d.start(f"ringroad-deploy join {a.invite()} --replace 4 --patience 90")
    consent("remove", 4, d)
    assert joining.finish(200) == 0, joining.tail()
    assert d.members() == ([1, 2, 3, 5], [])


def test_a_restored_cluster_is_sized_for_the_largest_entry(scene):
    _, a, b = first_and_others(scene, 2)
    for size, write, read in (
            (200_000, "registry put big - <big", "registry get big"),
            (1_048_200, "topic declare big; ringroad topic publish big -f big",
             "topic follow big --kept --raw")):
        edit(a, 1, lambda config: config["limits"].update(
            message_bytes_max=2 << 20, window_bytes=2 << 20, held_frames=16384))
        a.run(f"ringroad-deploy restart; head -c {size} /dev/zero >big; ringroad {write}")
        a.run("rm -f backup; ringroad cluster backup backup; ringroad-deploy destroy --force")
        a.run("ringroad-deploy init --restore backup")
        assert a.run(f"ringroad {read} | tr -d '\\n' | wc -c").out[-1] == str(size)
        a.run("rm backup; ringroad cluster backup backup")
    b.join(a.invite())
    assert b.run(f"ringroad {read} | tr -d '\\n' | wc -c").out[-1] == str(size)


def test_machines_join_at_once_by_ipv6_and_leave_one_by_one(scene):
    _, a, *others = first_and_others(scene, 4, "--address fd99::1 --name six")
    a.run("ringroad queue submit kept first")
    rights = [{"who": "*", "follow": ["news"]}]
    edit(a, 1, lambda config: config.update(rights=rights))
    a.run("ringroad config apply $DIR/node-1.json")
    ways = ("ringroad-deploy join {}", "echo {} | script -qec 'ringroad join' /dev/null",
            r"printf '\xef\xbb\xbf%s \r\n' {} >token; ringroad-deploy join --token-file token")
    lines = [way.format(a.invite()) for way in ways]
    for joining in [machine.start(line) for machine, line in zip(others, lines)]:
        assert joining.finish(200) == 0, joining.tail()
    voters, learners = a.members()
    assert len(voters) == 3 and sorted(voters + learners) == [1, 2, 3, 4], (voters, learners)
    for machine in others:
        machine.run("grep -q news $DIR/node-?.json")

    said = a.run("ringroad leave").text()
    assert said.endswith("survives 1 failure") and not a.processes(), said
    assert "keep " not in said and "not revoked" not in said, said
    a.run("test -z \"$(find . -name '*.key')\"")
    b, c, d = others
    for machine in others:
        machine.eventually("test -s $DIR/tls/node/crl.pem")
    b.eventually("ringroad cluster status")
    c.run("ringroad-deploy stop")
    node = b.run("ringroad raft status -j").json()["node_id"]
    for drained in (False, True):  # a refused leave undoes only its own drain
        if drained:
            b.run(f"ringroad node drain {node} --force")
        assert "runs on, with its data" in b.run("ringroad-deploy leave --patience 1", 1).text()
        assert b.run("ringroad raft status -j").json()["drained"] == drained
    b.run(f"ringroad node undrain {node}")
    assert "ready" in c.run("ringroad-deploy start; ringroad-deploy logs control").text()
    for leaving in (b, c):
        leaving.eventually("ringroad cluster status")
        said = leaving.run(f"ringroad-deploy leave {SHORT}").text()
        assert "not revoked" not in said and "keep " not in said, said
    assert d.run("ringroad queue take kept -c 1").out == ["first"]
    assert "last node" in d.run("ringroad-deploy leave", 1).text()
    d.run("ringroad-deploy destroy --force; test ! -e $DIR")
    assert not d.processes()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

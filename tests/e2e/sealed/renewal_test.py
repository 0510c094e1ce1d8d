#!/usr/bin/env python3
"""Three encrypted nodes under load, while all that their secrets depend on changes.

A test run takes 5 renewals. The whole proof takes 100, with 20 killed control processes, and about
3 minutes: RINGROAD_RENEWALS=100 renewal_test.py --build build
"""

import os
import re
import signal
import sys
import time

from guarded import Guarded, assert_all_arrived, count, harness, wait

RENEWALS = int(os.environ.get("RINGROAD_RENEWALS", "5"))
KILLS = max(2, RENEWALS // 5)
# For node 3, which two nodes send to: the generator uses three types from this one on.
OTHER_TYPE = 9000


def sessions(nodes):
    """How many sessions each end of a link has had."""
    return {(node, link["peer_id"]): link["sessions"] for node in nodes.ids
            for link in nodes.cli("link", "show", "--node", node, "-j").json()["links"]}


def renewals(scene):
    """Secrets that two ends were given since the start."""
    ends = [one for one in scene.processes if one.name == "control"]
    return sum(count(end, "a secret for a link") for end in ends) // 2


def await_new_files(nodes, change):
    """Returns when each control process has taken up the files that `change` has written."""
    taken = lambda: [count(one, "certificate taken up") for one in nodes.controls.values()]
    before = taken()
    change()
    wait(lambda: all(new > old for new, old in zip(taken(), before)), 20,
         "all nodes to take up their files", nodes.controls[1])  # fmt: skip


def change_certificates(nodes):
    nodes.certify("new")
    for name in ("node.key", "node.pem"):
        nodes.replace(name, "new")


def change_authority(nodes):
    """By way of a time in which both are believed."""
    nodes.certify("new")
    for node in nodes.ids:
        with open(nodes.scene.path(f"tls/node-{node}/ca.pem"), encoding="ascii") as file:
            old = file.read()
        os.makedirs(nodes.scene.path(f"both/node-{node}"))
        with open(nodes.scene.path(f"new/node-{node}/ca.pem"), encoding="ascii") as file:
            new = file.read()
        with open(nodes.scene.path(f"both/node-{node}/ca.pem"), "w", encoding="ascii") as file:
            file.write(old + new)
    await_new_files(nodes, lambda: nodes.replace("ca.pem", "both"))
    await_new_files(nodes, lambda: change_certificates(nodes))

    def have_shown_new_certificates():
        return all(len(set(re.findall(r'a secret for a link" peer=(\d+)', one.text().rpartition(
            "certificate taken up")[2]))) == len(nodes.ids) - 1 for one in nodes.controls.values())

    wait(have_shown_new_certificates, 30, "all links to be renewed", nodes.controls[1])
    await_new_files(nodes, lambda: nodes.replace("ca.pem", "new"))


def test_nothing_is_lost_while_secrets_certificates_and_control_processes_change(scene):
    nodes = Guarded(scene, count=3, renew_keys_s=10)
    for node, options in (2, []), (3, []), (3, ["--type", OTHER_TYPE]):
        nodes.sink(node, *options)
    before, given = sessions(nodes), renewals(scene)
    traffic = [nodes.start_traffic(1, "2,3", "10m"),
               nodes.start_traffic(2, "3", "10m", "--type", OTHER_TYPE)]  # fmt: skip
    for number in range(KILLS):
        node = 1 + number % 3
        nodes.controls[node].kill()
        nodes.controls[node].finish()
        done = renewals(scene)
        nodes.controls[node] = scene.control(nodes.configs[node])
        wait(lambda done=done: renewals(scene) >= done + 2, 30,
             "the new control process to renew both links", nodes.controls[node])  # fmt: skip
    change_authority(nodes)
    while renewals(scene) < given + RENEWALS:
        await_new_files(nodes, lambda: change_certificates(nodes))
    for one in traffic:
        assert one.alive(), one.tail()
        one.kill(signal.SIGINT)
    for one in traffic:
        one.finish()
        assert_all_arrived(one)
    assert sessions(nodes) == before, "a link has begun a new session"


def lanes(nodes, node):
    links = nodes.cli("link", "show", "--node", node, "-j").json()["links"]
    return {link["peer_id"]: link["lanes"] for link in links}


def test_all_lanes_take_new_secrets_and_come_back_with_a_node(scene):
    nodes = Guarded(scene, count=3, io_lcores={1: 2, 2: 3})
    wait(lambda: lanes(nodes, 1) == {2: 2, 3: 1}, 20, "a lane for each lcore of the smaller end")
    sinks = [nodes.sink(2), nodes.sink(3)]
    given = renewals(scene)
    scene.environment["RINGROAD_LCORE"] = "1"
    traffic = nodes.start_traffic(1, "2,3", "10m", "--priority", "4,5")
    sinks[0].kill(signal.SIGSTOP)
    for renewed in 2, 4:  # the first time beside a halted receiver
        nodes.controls[1].kill()
        nodes.controls[1] = scene.control(nodes.configs[1])
        wait(lambda more=renewed: renewals(scene) >= given + more, 30,
             "both links to get a secret", nodes.controls[1])  # fmt: skip
        sinks[0].kill(signal.SIGCONT)
    assert traffic.alive(), traffic.tail()
    traffic.kill(signal.SIGINT)
    traffic.finish()
    assert_all_arrived(traffic)

    nodes.dataplanes[2].kill()
    nodes.dataplanes[2] = scene.dataplane(nodes.configs[2])
    nodes.dataplanes[2].wait_for("node 1 is up")
    sinks[0].end()
    nodes.sink(2)
    traffic = nodes.start_traffic(1, "2", "1s", "--priority", "4,5")
    assert traffic.finish() == 0, traffic.tail()
    assert_all_arrived(traffic)
    wait(lambda: lanes(nodes, 2) == {1: 2, 3: 1}, 20, "the lanes to be back")


def has_line_after(program, first, second):
    lines = iter(list(program.err))
    return any(first in line for line in lines) and any(second in line for line in lines)


def certificate(nodes, node):
    folder = nodes.scene.path(f"tls/node-{node}")
    return nodes.cli("cert", "show", folder, "-j").json()["certificates"][0]


def test_an_old_certificate_renews_itself_over_its_link_and_no_message_is_lost(scene):
    nodes = Guarded(scene, issuer=1)
    nodes.sink(2)
    before = sessions(nodes)
    traffic = nodes.start_traffic(1, "2", "10m")
    made = scene.run(scene.program("tests/e2e/sealed/aged_certificate"), "--ca",
                     scene.path("tls/ca"), "--seconds-old", 3600, "--seconds-left", 1500,
                     "spiffe://guarded/node/2", scene.path("tls/node-2"))  # fmt: skip
    assert made.code == 0, made.tail()
    old = made.out[0]
    wait(lambda: certificate(nodes, 2)["number"] != old, 90, "node 2 to get another certificate",
         nodes.controls[2])  # fmt: skip
    assert certificate(nodes, 2)["seconds_left"] > 80 * 86400, certificate(nodes, 2)
    nodes.controls[1].wait_for("certificate signed")
    renewed = nodes.controls[2]
    wait(lambda: has_line_after(renewed, "certificate renewed", "a secret for a link"), 30,
         "the link to get a secret by the new certificate", renewed)  # fmt: skip
    assert traffic.alive(), traffic.tail()
    traffic.kill(signal.SIGINT)
    traffic.finish()
    assert_all_arrived(traffic)
    assert sessions(nodes) == before, "the link has begun a new session"


def test_links_come_back_without_any_control_process_after_the_network_was_cut(scene):
    nodes = Guarded(scene, count=3)
    nodes.sink(2)
    nodes.sink(3)
    for control in nodes.controls.values():
        control.kill()
        control.finish()
    nodes.fabric("partition", "all")
    until = time.monotonic() + 3
    for dataplane in nodes.dataplanes.values():
        wait(lambda one=dataplane: count(one, "is down") >= 2, 20, "both links to go down",
             dataplane)  # fmt: skip
    wait(lambda: time.monotonic() >= until, 20, "three seconds to pass")
    before = {node: count(one, "is up") for node, one in nodes.dataplanes.items()}
    nodes.fabric("heal")
    for node, dataplane in nodes.dataplanes.items():
        wait(lambda one=dataplane, wanted=before[node] + 2: count(one, "is up") >= wanted, 20,
             "both links to come back", dataplane)  # fmt: skip
    traffic = nodes.start_traffic(1, "2,3", "1s")
    assert traffic.finish() == 0, traffic.tail()
    assert_all_arrived(traffic)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

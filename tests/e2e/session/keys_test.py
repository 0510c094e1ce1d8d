#!/usr/bin/env python3
"""Encrypted links of three real nodes: who gets a secret, and what becomes of links without."""

import os
import pathlib
import shutil
import signal
import sys

from session import Session, harness
from harness import wait
from local_cluster import programs


def start_traffic(session, duration):
    """Verified messages from node 1 to node 2."""
    return session.scene.generator("run", "--node", session.path("node-1.json"), "--to", "2",
                                   "--size", "200", "--rate", "5k", "--verify", "full", "--json",
                                   "--quiet", "--duration", duration)  # fmt: skip


def assert_all_arrived(traffic):
    assert traffic.finish() == 0, traffic.tail()
    figures = traffic.json()
    assert figures["received"] == figures["sent"] > 0 and figures["lost"] == 0, figures


def restart_without_links(session, node):
    """The script would wait for links, which may not come up."""
    session.succeed("stop", node)
    session.succeed("start", node, "dataplane")
    session.run("start", node, "control", "--patience", 1)


def test_secrets_are_renewed_under_load_and_nothing_is_lost(scene):
    with Session(scene) as session:
        sink = scene.generator("sink", "--node", session.path("node-2.json"), "--quiet")
        sink.wait_for("receives")
        before = session.json("link", "show", "2", "--node", "1")["links"][0]["sessions"]
        traffic = start_traffic(session, "10m")
        for node in (1, 2):  # each new control process agrees on new secrets
            session.kill(f"node-{node}-control")
            session.succeed("start", node, "control")
        traffic.kill(signal.SIGINT)
        assert_all_arrived(traffic)
        after = session.json("link", "show", "2", "--node", "1")["links"][0]["sessions"]
        assert after == before, "the link has begun a new session"


def test_renewed_certificates_are_taken_up_by_running_nodes(scene):
    with Session(scene) as session:
        session.cli("cert", "renew", session.path("tls"))
        for node in (1, 2, 3):
            wait(lambda n=node: "certificate taken up" in session.said(f"node-{n}-control"), 20,
                 f"node {node} to take up its certificate")  # fmt: skip
        session.wait_until_healthy()


def test_wrong_files_of_a_running_node_are_named_and_the_old_ones_stay_in_force(scene):
    with Session(scene) as session:
        shutil.copy(session.path("tls/node-2/node.pem"), scene.path("right.pem"))
        shutil.copy(session.path("tls/node-3/node.pem"), session.path("tls/node-2/node.pem"))
        session.wait_for_problem(
            "those read before stay in force: .* names spiffe://ringroad/node/3", 2)
        restart_without_links(session, 1)  # it needs new secrets then
        links = lambda: session.json("link", "show", "--node", "1", code=None).get("links", [])
        wait(lambda: any(link["peer_id"] == 2 and link["state"] == "up" for link in links()), 30,
             "a link to the node with the old files")  # fmt: skip
        shutil.copy(scene.path("right.pem"), session.path("tls/node-2/node.pem"))
        session.wait_until_healthy()


def test_a_revoked_node_loses_its_links_until_it_has_a_new_certificate(scene):
    """Though it answers no handshake, and another control process of node 1 agreed with it."""
    with Session(scene) as session:
        session.kill("node-3-control")
        session.kill("node-1-control")
        session.succeed("start", 1, "control")
        session.cli("cert", "revoke", "--ca", session.path("tls/ca"), "--node", "3")
        for node in (1, 2):
            wait(lambda n=node: any("node 3's certificate was revoked" in text
                                    for text in session.problems(n)),
                 30, f"node {node} to drop its link")  # fmt: skip
        links = lambda: session.json("link", "show", "--node", "1", code=None).get("links", [])
        wait(lambda: [link["peer_id"] for link in links() if link["state"] == "up"] == [2], 20,
             "node 1 to have its other link alone")  # fmt: skip
        session.cli("cert", "renew", session.path("tls"), "--nodes", "3")
        session.succeed("start", 3, "control")
        session.wait_until_healthy()


def test_a_linked_revocation_list_is_still_read_after_a_peer_has_passed_on_its_own(scene):
    """As in Kubernetes, where the kubelets update a secret's volumes at different times."""
    with Session(scene) as session:
        ca, secret = scene.path("elsewhere/ca"), scene.path("secret.pem")
        shutil.copytree(session.path("tls/ca"), ca)
        linked = pathlib.Path(session.path("tls/node-2/crl.pem"))
        linked.unlink(missing_ok=True)
        linked.symlink_to(secret)
        session.cli("cert", "create", "--nodes", "9", scene.path("elsewhere"))
        session.cli("cert", "revoke", "--ca", ca, "--node", "9")
        shutil.copy(f"{ca}/crl.pem", session.path("tls/node-1/crl.pem"))
        wait(linked.exists, 30, "node 2 to get node 1's list")
        session.cli("cert", "revoke", "--ca", ca, "--node", "3")
        shutil.copy(f"{ca}/crl.pem", secret)
        session.wait_for_problem(r"node 3's certificate was revoked", 2)
        session.cli("cert", "renew", session.path("tls"), "--nodes", "3")
        session.wait_until_healthy()


def test_wrong_or_missing_files_keep_links_down_and_are_named(scene):
    with Session(scene, is_last=True) as session:
        for name in os.listdir(session.path("tls/node-3")):
            shutil.copy(session.path(f"tls/node-3/{name}"), session.path(f"tls/node-2/{name}"))
        restart_without_links(session, 2)
        session.wait_for_problem(r"names spiffe://ringroad/node/3, not spiffe://ringroad/node/2", 2)
        session.wait_for_problem(r"node 2", 1)
        os.remove(session.path("tls/node-3/node.key"))
        restart_without_links(session, 3)
        session.wait_for_problem(r"node.key: .*fix: ringroad cert create .* --nodes 3 DIR", 3)


def test_links_need_no_control_process_once_they_have_a_secret(scene):
    with Session(scene, is_last=True) as session:
        sink = scene.generator("sink", "--node", session.path("node-2.json"), "--quiet")
        sink.wait_for("receives")
        for node in (1, 2, 3):
            session.kill(f"node-{node}-control")
        assert_all_arrived(start_traffic(session, "1s"))
        session.fabric("partition", "1<->2")
        wait(lambda: "node 2 is down" in session.said("node-1-dataplane"), 20,
             "the link to go down")  # fmt: skip
        session.fabric("heal")
        assert_all_arrived(start_traffic(session, "1s"))


def test_generators_that_host_their_nodes_exchange_encrypted_messages(scene):
    made = programs.make_certificates(scene.build, scene.path("tls"), 2, "pair")
    assert scene.run(*made).code == 0
    configs = [
        scene.config(node, (1, 2), cluster={"name": "pair"},
                     security={"tls": {"directory": scene.path(f"tls/node-{node}")}},
                     ports=[{"kind": "memif", "role": role, "socket": scene.path("pair.sock")}])
        for node, role in ((1, "slave"), (2, "master"))]  # fmt: skip
    scene.generator("sink", "--inline", "--config", configs[1]).wait_for("receives")
    for config in configs:
        scene.start("control", *programs.node(scene.build, programs.CONTROL, config))
    traffic = scene.generator("run", "--inline", "--config", configs[0], "--to", "2", "--rate",
                              "1k", "--duration", "1s", "--verify", "full", "--json")  # fmt: skip
    assert traffic.finish() == 0, traffic.tail()
    result = traffic.json()
    assert result["received"] == result["sent"] > 0 and not result["corrupted"], result
    assert any(line.endswith(", encrypted") for line in traffic.err), traffic.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

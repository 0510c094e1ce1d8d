#!/usr/bin/env python3
"""A running plain cluster becomes an encrypted one, node by node."""

import sys

from guarded import CLUSTER, Guarded, assert_all_arrived, harness, programs, wait


def encrypt(nodes, node, **tls):
    """Restarts a node, which then encrypts. `tls` are more keys of /security/tls."""
    for running in nodes.controls[node], nodes.dataplanes[node]:
        running.kill()
        running.finish()
    directory = nodes.scene.path(f"tls/node-{node}")
    config = nodes.scene.config(node, nodes.ids, cluster={"name": CLUSTER},
                                security={"tls": {"directory": directory, **tls}})  # fmt: skip
    nodes.configs[node] = config
    nodes.dataplanes[node] = nodes.scene.dataplane(config)
    nodes.controls[node] = nodes.scene.control(config)


def encrypted_links(nodes):
    """Pairs of nodes, each true where frames are encrypted. Links that are not up are left out."""
    return {(node, link["peer_id"]): link["cipher"] != "plain" for node in nodes.ids
            for link in nodes.cli("link", "show", "--node", node, "-j", code=None).json()["links"]
            if link["state"] == "up"}  # fmt: skip


def wait_for_problem(nodes, node, text):
    told = lambda: nodes.cli("cluster", "status", "--node", node, "-j", code=None).json()
    wait(lambda: any(text in one["text"] for one in told().get("problems", [])), 30,
         f"node {node} to say {text!r}", nodes.controls[node])  # fmt: skip


def test_nodes_that_accept_plain_frames_encrypt_where_the_peer_can(scene):
    nodes = Guarded(scene, count=3, is_encrypted=False)
    nodes.certify()
    pairs = [(one, other) for one in nodes.ids for other in nodes.ids if one != other]
    for done in nodes.ids:
        encrypt(nodes, done, accept_plain=True)
        wanted = {pair: max(pair) <= done for pair in pairs}
        wait(lambda wanted=wanted: encrypted_links(nodes) == wanted, 30, f"links like {wanted}",
             nodes.dataplanes[done])  # fmt: skip
        if done == 2:
            wait_for_problem(nodes, 1, "link to node 3 is plain")
    nodes.sink(2)
    traffic = nodes.start_traffic(1, "2", "1s")
    assert traffic.finish() == 0, traffic.tail()
    assert_all_arrived(traffic)


def test_otherwise_a_plain_and_an_encrypting_node_have_no_link_and_both_say_why(scene):
    nodes = Guarded(scene, is_encrypted=False)
    nodes.certify()
    encrypt(nodes, 1)
    wait_for_problem(nodes, 1, "node 2 does not encrypt frames, and this node does")
    wait_for_problem(nodes, 2, "node 1 encrypts frames, and this node does not")
    assert not encrypted_links(nodes), "no link is up"


def test_no_process_starts_that_may_only_use_certified_encryption_and_has_none(scene):
    config = scene.config(1, [2], security={"tls": {"fips": True}})
    for program in programs.DATAPLANE, programs.CONTROL:
        refused = scene.run(scene.program(program), "--config", config,
                            prefix=["env", f"OPENSSL_MODULES={scene.path('none')}"])  # fmt: skip
        assert refused.code == 2, refused.tail()
        assert "/security/tls/fips: OpenSSL has no FIPS provider" in refused.err[-1], refused.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

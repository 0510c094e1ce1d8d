#!/usr/bin/env python3
"""What the cluster's record holds and enforces, on deployments with default settings."""

import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness
from deployment import Deployment
from harness import programs, wait
from machines import first_and_others, links_up

MISSING = "/consensus/remove_missing_after_s"
SIZE = "/limits/message_bytes_max"


def cli(scene, node, *words, code=0):
    done = scene.run(scene.program(programs.CLI), *words, "--node", node)
    assert code in (None, done.code), f"{words}: {done.code}\n{done.tail()}"
    return done


def value(scene, node, key):
    return cli(scene, node, "config", "get", key, "-j").json()["value"]


def await_value(scene, nodes, key, wanted):
    wait(lambda: all(value(scene, node, key) == wanted for node in nodes), 60, f"{key}: {wanted}")


def test_a_shared_setting_reaches_all_nodes_also_later(scene):
    with Deployment(scene, scene.build) as deployment:
        deployment.succeed("deploy", "--cluster-size", 3)
        cli(scene, 1, "config", "set", "/control/log/level", "debug")
        assert [value(scene, node, "/control/log/level") for node in (1, 2)] == ["debug", "info"]
        before = pathlib.Path(deployment.path("node-1.json")).read_text()
        for key, wrong, code in (("/limits/dead_afterms", "1", 1), (SIZE, "big", 1),
                                 ("limits", "1", 2), ("/limits", "{}", 2), ("/rights", "[{", 2),
                                 ("/ports/999999999", "1", 1)):
            cli(scene, 1, "config", "set", key, wrong, code=code)
        assert pathlib.Path(deployment.path("node-1.json")).read_text() == before

        deployment.succeed("stop", 3)
        assert "restart" in cli(scene, 1, "config", "set", SIZE, 1 << 20, "--timeout", 60).text()
        await_value(scene, (1, 2), SIZE, 1 << 20)
        deployment.succeed("stop", 2)
        cli(scene, 1, "config", "set", MISSING, 900, "--timeout", 1, code=5)
        assert value(scene, 1, MISSING) == 900
        deployment.succeed("restart", 1, "control")
        deployment.succeed("start", "all")
        await_value(scene, (1, 2, 3), MISSING, 900)
        await_value(scene, (3,), SIZE, 1 << 20)
        deployment.succeed("restart", "--rolling")
        wait(lambda: cli(scene, 2, "cluster", "status", code=None).code == 0, 60, "health")
        cli(scene, 2, "config", "unset", MISSING, "--timeout", 60)
        await_value(scene, (1, 2, 3), MISSING, 1800)

        key = f"ringroad/cluster/setting{SIZE}"
        cli(scene, 2, "registry", "put", key, "9 1", code=7)
        cli(scene, 2, "registry", "delete", key, code=7)

        # Deleting the last rule, by the CLI or by hand, leaves one that grants nothing.
        cli(scene, 1, "config", "set", "/rights", '[{"who": "*", "call": ["a"]}]', "--timeout", 60)
        wait(lambda: value(scene, 3, "/rights"), 60, "the rule")
        deployment.succeed("stop", 3)
        deployment.edit(3, lambda config: config | {"rights": []})
        stopped = scene.run(scene.program(programs.CLI), "config", "get", "/rights", "-j",
                            "--config", deployment.path("node-3.json"))
        nothing = [{"who": "*", "serve": [], "call": [], "publish": [], "follow": []}]
        assert stopped.json()["value"] == nothing, stopped.tail()
        cli(scene, 1, "config", "unset", "/rights", "--timeout", 60)
        await_value(scene, (1, 2), "/rights", nothing)


def test_one_node_at_a_time_may_stop_and_none_while_another_is_down(scene):
    with Deployment(scene, scene.build) as deployment:
        deployment.succeed("deploy", "--cluster-size", 3)

        def refusal(node):
            asked = cli(scene, node, "node", "may-stop", "-j", "--timeout", 1, code=5)
            return asked.json()["reason"]

        def is_drained(node):
            return cli(scene, node, "raft", "status", "-j", code=None).json()["drained"]

        cli(scene, 1, "node", "may-stop", "--timeout", 60)
        assert is_drained(1) and "node 1" in refusal(2) and not is_drained(2)
        assert "turn" in cli(scene, 2, "cluster", "remove", 3, "--timeout", 2, code=1).text()
        cli(scene, 1, "node", "may-stop", "--cancel")
        assert not is_drained(1)
        cli(scene, 2, "node", "may-stop", "--timeout", 60)
        deployment.succeed("stop", 2)
        assert "node 2" in refusal(3)
        deployment.succeed("start", 2)
        cli(scene, 3, "node", "may-stop", "--timeout", 60)


def test_a_liar_cannot_change_the_record(scene):
    with Deployment(scene, scene.build) as deployment:
        deployment.succeed("deploy", "--byzantine", "--cluster-size", 4)
        deployment.succeed("lie", 2)
        honest = (1, 3, 4)
        socket = cli(scene, 2, "node", "show", "-j", code=None).json()["host_socket"]

        def forge(*words):
            done = scene.run(scene.program("tests/e2e/consensus/record-forger"), socket, *words)
            assert done.code == 0, done.tail()

        def keys():
            found = cli(scene, 1, "registry", "range", "ringroad/cluster/setting", "-j",
                        "--timeout", 60).json()["keys"]
            return {one["key"].removeprefix("ringroad/cluster/"): one["value"] for one in found}

        def vote(node, seconds):
            return cli(scene, node, "config", "set", MISSING, seconds, "--timeout", 60, code=None)

        wait(lambda: "2 voters must" in vote(2, 60).text(), 60, "the liar's vote")
        name = f"setting{MISSING}"
        signed = keys()[f"{name} 2"]
        for key in (name, f"{name} 1", f"{name} 3", f"{name} 02"):
            forge(key, signed)
        assert "2 voters must" in vote(3, 900).text()
        assert [value(scene, node, MISSING) for node in honest] == [1800] * 3
        assert vote(4, 900).code == 0
        await_value(scene, honest, MISSING, 900)
        forge()
        wait(lambda: sum(key.startswith(name) for key in keys()) >= 2, 60, "the honest votes")
        assert [value(scene, node, MISSING) for node in honest] == [900] * 3


def test_a_removed_voter_loses_its_access_and_its_power_to_issue(scene):
    _, a, b, c, d = first_and_others(scene, 4)
    b.join(a.invite())
    c.join(a.invite())
    assert a.members() == ([1, 2, 3], [])

    token = b.invite()
    unused = wait(lambda: [one["id"] for one in a.run("ringroad token list -j").json()["tokens"]
                           if one["inviter_id"] == 2], 60, "the token in the record")
    a.run(f"ringroad token withdraw {unused[0]} --timeout 60")
    assert "withdrawn" in d.join(token, code=1).text()
    d.join(c.invite())

    def read(machine, identity, code):
        line = f"ringroad registry get synced --node {a.ip}:8801 --identity $DIR/tls/{identity}"
        wait(lambda: machine.run(line, None).code == code, 60, f"{identity} to get {code}")

    for machine, node, choice, code in ((c, 3, "keep", 0), (b, 2, "revoke", 7)):
        machine.run("ringroad cert create --operator anna $DIR/tls")
        read(machine, "operator-anna", 0)
        a.eventually("ringroad registry range ringroad/cluster/issued/ -j | "
                     f"grep -c operator/anna | grep -x {4 - node}")
        assert "operator/anna" in a.run(f"ringroad cluster remove {node} --timeout 60", 1).text()
        said = a.run(f"ringroad cluster remove {node} --issued {choice} --timeout 60").text()
        assert "are revoked" in said and node not in links_up(a), said
        machine.run("ringroad cert create --operator thief $DIR/tls", None)
        read(machine, "node", 7)
        read(machine, "operator-anna", code)
        assert machine.run(f"ringroad registry get synced --node {a.ip}:8801 "
                           "--identity $DIR/tls/operator-thief", None).code != 0
        if node == 3:  # node 4 has its certificate from node 3, and takes its place as a voter
            wait(lambda: a.members() == ([1, 2, 4], []), 60, "the new voter")
    d.run("ringroad-deploy restart")
    assert d.members() == ([1, 4], [])


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""What keeps three running nodes in order, besides asking them: audit logs, edited configurations,
nodes that are taken down for a while, and the archive for support. All tests use the same
nodes."""

import glob
import json
import os
import sys
import tarfile

from session import Session, harness
from harness import wait

VALUE = "value-5b1f0c3a9d"
PAYLOAD = "payload-77c2e80b41"
PRIVATE = "private-1d9c06f7e2"


# ---- audit logs: who changed what, and what the other nodes remember of it ----


def read(path):
    with open(path, encoding="utf-8") as file:
        return [json.loads(line) for line in file if line.endswith("\n")]


def test_other_nodes_know_what_was_cut_off_an_audit_log(scene):
    with Session(scene) as session:
        own, other = (session.path(f"logs/node-{node}-audit.log") for node in (1, 2))
        session.cli("link", "reset", "2", "--node", "1")
        assert "link.reset" in session.text("audit", "show", own)
        session.wait_until_healthy()
        # A new control process tells the others at once where its log is.
        session.kill("node-1-control")
        session.succeed("start", "1", "control")
        lines = read(own)
        start = max(line["sequence"] for line in lines if line["event"] == "start")
        wait(lambda: any(line["event"] == "peer" and line["peer"] == 1 and line["last"] >= start
                         for line in read(other)), 30,
             "node 2 to note where the log of node 1 is")  # fmt: skip
        said = session.text("audit", "verify", own, "--peer", other)
        assert said.count("none changed or removed") == 2, said

        cut = scene.path("cut.log")
        with open(own, encoding="utf-8") as whole, open(cut, "w", encoding="utf-8") as part:
            part.writelines(whole.readlines()[:start - 1])
        assert "none changed" in session.text("audit", "verify", cut), "by itself it looks whole"
        said = session.text("audit", "verify", cut, "--peer", other, code=5)
        assert f"all behind line {start - 1} is cut off: node 2 knew line" in said, said

        rest, others_rest = scene.path("rest.log"), scene.path("others-rest.log")
        for path, shorter in (own, rest), (other, others_rest):
            with open(path, encoding="utf-8") as whole:
                with open(shorter, "w", encoding="utf-8") as part:
                    part.writelines(whole.readlines()[1:])
        both = ("audit", "verify", rest, "--peer", others_rest, "--from", "2")
        said = session.text(*both, code=5)
        assert "of node 1 from line 2 on, none changed" in said, said
        assert "line 1 was removed; the rest is whole" in said and "--from 2:2" in said, said
        session.cli(*both, "--from", "2:2")
        session.cli(*both, "--from", "2:x", code=2)


# ---- one file, which dataplane and control process read at different times ----


def peers(session):
    return [link["peer_id"] for link in session.json("link", "show", "--node", "1")["links"]]


def gaps(session):
    return session.json("node", "show", "--node", "1")["config_gaps"]


def test_a_file_edited_while_control_was_down_holds_for_the_dataplane_that_went_on(scene):
    with Session(scene) as session:
        session.kill("node-1-control")
        limits = {"dead_after_ms": 300, "queue_messages": 512}
        before = session.edit(1, lambda held: dict(held, cluster_nodes=[], limits=limits))
        session.succeed("start", "1", "control")
        wait(lambda: peers(session) == [], 20, "the links to go")
        named = "/limits/queue_messages changes only at a restart of ringroad-dataplane"
        wait(lambda: named in gaps(session), 20, "the restart to be named")
        session.wait_for_problem(named)
        # The other way round: what control holds is older than what the dataplane is started with.
        session.kill("node-1-dataplane")
        session.edit(1, lambda _: before)
        session.succeed("start", "1", "dataplane")
        wait(lambda: peers(session) == [2, 3], 20, "the links to come back")
        wait(lambda: gaps(session) == [], 20, "nothing to differ")
        session.wait_until_healthy()


# ---- a node that is taken down ----


def test_a_node_is_drained_taken_down_and_brought_back(scene):
    with Session(scene) as session:
        role = lambda node: {n["node_id"]: n["role"] for n in session.json(
            "cluster", "status", "--node", node, code=None)["nodes"]}[node]  # fmt: skip

        def leader():
            """As node 1 and the leader itself have it."""
            node = session.json("cluster", "status", "--node", 1, code=None)["leader"]
            return node if node and role(node) == "leader" else None

        drained = wait(leader, 20, "somebody to lead")
        other = drained % 3 + 1
        shown = session.cli("node", "drain", drained)
        assert f"undo: ringroad node undrain {drained}" in shown.out, shown.tail()
        # The state is visible right after the command.
        consensus = session.result("node.status", "node", "show", "--node", drained)["consensus"]
        assert consensus["role"] == "drained" and consensus["leader_id"] != drained, consensus
        assert role(drained) == "drained"
        session.cli("registry", "put", "color", "red", "--node", drained, code=4)
        session.cli("registry", "put", "color", "blue", "--node", other)
        session.succeed("restart", drained)
        session.wait_until_healthy()
        # The new dataplane knows nothing of it.
        session.cli("registry", "put", "color", "red", "--node", drained)
        assert role(drained) != "drained"
        session.cli("node", "drain", other)
        session.cli("node", "undrain", other)
        node = session.json("node", "show", "--node", other)
        assert node["consensus"]["drained"] is False, node["consensus"]
        session.cli("registry", "get", "color", "--node", other)


def test_a_node_that_is_not_there_is_said_with_those_that_are(scene):
    with Session(scene) as session:
        for words in (["node", "show", "--node", 9], ["node", "drain", 9],
                      ["listen", 7, "--node", 9]):  # fmt: skip
            said = session.text(*words, code=4)
            assert "; nodes here: 1, 2, 3; fix: " in said, said
        said = session.text("link", "show", 9, "--node", 1, code=3)
        assert "no peer with id 9 is configured; those that are: 2, 3" in said, said
        said = session.text("send", 9, 7, "x", "--node", 1, code=3)
        assert "no such node is configured; the configured ones: 1, 2, 3" in said, said


# ---- the archive, which explains a fault and has neither keys nor values ----


def secrets_of(session):
    """The lines of all private keys, and what programs stored and sent."""
    found = [VALUE.encode(), VALUE.encode().hex().encode(), PAYLOAD.encode(), PRIVATE.encode()]
    for path in glob.glob(session.path("tls/**/*.key"), recursive=True):
        with open(path, "rb") as file:
            found += [line.strip() for line in file if not line.startswith(b"-----")]
    assert len(found) > 7, "no keys were found to look for"
    return found


def put_link_among_logs(session):
    """As the node's user could do, so that root reads another file for it."""
    private, log = session.scene.path("private"), session.path("logs/fabric.log")
    with open(private, "w", encoding="ascii") as file:
        file.write(PRIVATE)
    os.rename(log, f"{log}.old")
    os.symlink(private, log)


def test_the_archive_explains_and_has_no_keys_and_no_payloads(scene):
    with Session(scene) as session:
        session.cli("registry", "put", "color", VALUE, "--node", 1)
        session.cli("send", 1, 7, PAYLOAD, "--node", 1, code=None)
        session.cli("link", "reset", 2, "--node", 1)
        put_link_among_logs(session)
        path = scene.path("support.tar")
        told = session.json("support", path, "--node", 1)
        assert os.stat(path).st_mode & 0o777 == 0o600
        with open(path, "rb") as file:
            archive = file.read()
        for secret in secrets_of(session):
            assert secret not in archive, secret
        with tarfile.open(path) as files:
            texts = {name.removeprefix("ringroad-support/"): files.extractfile(name).read().decode()
                     for name in files.getnames()}  # fmt: skip
        assert sorted(told["files"]) == sorted(f"ringroad-support/{name}" for name in texts), told
        assert json.loads(texts["configuration.json"])["local_node"]["node_id"] == 1
        assert len(json.loads(texts["answers/link.list.json"])["links"]) == 2
        assert json.loads(texts["answers/raft.status.json"])["node_id"] == 1
        assert json.loads(texts["doctor.json"])["findings"]
        assert "link.reset" in texts["logs/node-1-audit.log"]
        assert "logs/fabric.log" not in texts
        assert texts["logs/node-1-dataplane.log"] and texts["logs/node-1-control.log"]


def test_a_node_whose_control_process_is_dead_has_an_archive_too(scene):
    with Session(scene, is_last=True) as session:
        session.kill("node-1-control")
        path = scene.path("support.tar")
        session.cli("support", path, "--node", 1)
        with tarfile.open(path) as files:
            names = files.getnames()
            answer = json.load(files.extractfile("ringroad-support/answers/node.status.json"))
        assert "error" in answer, answer
        for name in ("configuration.json", "doctor.json", "logs/node-1-control.log"):
            assert f"ringroad-support/{name}" in names, names


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

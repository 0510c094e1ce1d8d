#!/usr/bin/env python3
"""What an operator asks of consensus on real processes: the entries of a node's log, a node made
ready to be taken down, and how what is refused is said, by the CLI and by the C library."""

import concurrent.futures
import contextlib
import ctypes
import json
import os
import pathlib
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "cli"), HERE]
import fake_control as interface  # noqa: E402  pylint: disable=wrong-import-position
import harness  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import Cluster  # noqa: E402  pylint: disable=wrong-import-position
from harness import programs, wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import sockets  # noqa: E402  pylint: disable=wrong-import-position

BAD_REQUEST, NOT_VOTER = 10, -14
TRANSFER, DRAIN = 3, 4  # of dist_consensus_change_t


@contextlib.contextmanager
def registry_of(scene, node):
    """The C library, and a handle that is attached to the node."""
    library = ctypes.CDLL(scene.program("dataplane/client/libringroad.so.0"))
    library.dist_registry_strerror.restype = ctypes.c_char_p
    handle = ctypes.c_void_p()
    # of dist_net_options_t: the configuration file, the socket; the rest is zero.
    options = (ctypes.c_char_p * 8)(None, scene.path(f"node-{node}.sock").encode())
    assert library.dist_registry_open(options, ctypes.byref(handle)) == 0
    try:
        yield library, handle
    finally:
        library.dist_registry_close(handle)


def result(cluster, node, command, *words):
    """The JSON of a command, which is the result of the method with its name."""
    answer = cluster.json(node, *command.split(), *words)
    interface.check(interface.METHODS[command.replace(" ", ".")]["result"], answer)
    return answer


def fits(process):
    for line in process.out:
        assert len(line) <= 80, f"{len(line)} columns: {line}"
    return process


# ---- raft log ----


def test_the_log_shows_its_entries_and_what_they_are(scene):
    cluster = Cluster(scene)
    leader = cluster.leader()
    other = cluster.others(leader)[0]
    cluster.ask(other, "registry", "put", "color", "blue")
    cluster.ask(leader, "registry", "delete", "color")
    # The leader's clock adds entries as long as a program has a session.
    shown = result(cluster, leader, "raft log", "-c", 1000)
    assert shown["first_index"] == 1, shown
    entries = shown["entries"]
    assert [e["index"] for e in entries] == list(range(1, shown["last_index"] + 1)), shown
    put = next(e for e in entries if e["what"] == "put color, 4 bytes")
    assert (put["kind"], put["stage"], put["asked_at_node_id"]) == ("request", "applied", other)
    deleted = next(e for e in entries if e["what"] == "delete color")
    assert deleted["index"] > put["index"] and deleted["asked_at_node_id"] == leader
    first = next(e for e in entries if e["kind"] == "empty")
    assert (first["what"], first["size_bytes"]) == ("a leader's first", 0)
    # Every node has the same entries.
    wait(lambda: cluster.status(other)["applied_index"] >= deleted["index"], 20, "the follower")
    same = result(cluster, other, "raft log", "--from", deleted["index"], "-c", 1)["entries"]
    assert [(e["index"], e["term"], e["what"]) for e in same] == [
        (deleted["index"], deleted["term"], "delete color")]  # fmt: skip
    table = fits(cluster.ask(leader, "raft", "log", "-c", 3))
    assert table.out[1].split() == ["INDEX", "TERM", "KIND", "STAGE", "NODE", "BYTES", "WHAT"]
    assert len(table.out) == 5 and "others with --from INDEX" in table.err[-1], table.tail()


def test_the_log_is_shown_over_many_pages_and_says_what_is_no_longer_there(scene):
    cluster = Cluster(scene, count=1, compaction_entries=100)
    cluster.leader()
    cluster.ask(1, "registry", "put", "color", "x" * 200)
    lease = cluster.json(1, "registry", "lease", "grant", "600")["lease"]
    cluster.fill_log(1)
    wait(lambda: cluster.status(1)["first_index"] > 1, 20, "a snapshot")

    def many_entries():
        """The leader's clock adds to them while there is a lease."""
        entries = result(cluster, 1, "raft log", "-c", 1000)["entries"]
        has_clock = any(entry["what"] == "the leader's clock" for entry in entries)
        return entries if has_clock and len(entries) > 40 else None

    indexes = [entry["index"] for entry in wait(many_entries, 60, "more than a page of them")]
    assert indexes == list(range(indexes[0], indexes[0] + len(indexes))), indexes
    gone = cluster.ask(1, "raft", "log", "--from", 1, code=3)
    assert "is in the snapshot; fix: --from " in gone.err[-1], gone.tail()
    early = cluster.ask(1, "raft", "log", "--from", 1_000_000, code=3)
    assert "is not there yet: the last is " in early.err[-1], early.tail()
    cluster.ask(1, "raft", "log", "--from", 0, code=2)
    cluster.ask(1, "registry", "lease", "revoke", lease)


def test_changes_of_the_members_are_named_in_the_log(scene):
    cluster = Cluster(scene, count=2, members=1)
    cluster.leader()
    cluster.ask(1, "cluster", "add", 2)
    wait(lambda: cluster.status(1)["learners"] == [2], 20, "the learner")
    changes = [e["what"] for e in result(cluster, 1, "raft log")["entries"]
               if e["kind"] == "members"]  # fmt: skip
    assert changes[-1] == "let follow node 2", changes


# ---- node drain ----


def test_a_drained_leader_hands_over_and_takes_no_new_work_until_it_is_undrained(scene):
    cluster = Cluster(scene)
    leader = cluster.leader()
    other = cluster.others(leader)[0]
    cluster.ask(leader, "registry", "put", "color", "blue")
    lease = cluster.json(leader, "registry", "lease", "grant", "600")["lease"]
    drained = result(cluster, leader, "node drain", leader)
    assert drained["drained"] and drained["led"], drained
    assert drained["leader_id"] in cluster.others(leader), drained
    for words in (["put", "color", "red"], ["cas", "color", "red", "--if-value", "blue"],
                  ["lease", "grant", "10"]):  # fmt: skip
        refused = cluster.ask(leader, "registry", *words, code=4)
        assert "this node is drained" in refused.err[-1], refused.tail()
        assert "ringroad node undrain" in refused.err[-1], refused.tail()
    assert cluster.ask(leader, "registry", "get", "color").out == ["blue"]
    cluster.ask(leader, "registry", "lease", "keep", lease)
    cluster.ask(leader, "registry", "lease", "revoke", lease)
    cluster.ask(other, "registry", "put", "color", "red")
    # It goes on to keep the log and to vote, and says what it is.
    status = cluster.status(leader)
    assert status["drained"] and status["leader_id"] != leader, status
    shown = cluster.ask(leader, "raft", "status")
    assert any(line.startswith("drained ") for line in shown.out), shown.tail()
    undrained = result(cluster, leader, "node undrain", leader)
    assert not undrained["drained"], undrained
    assert cluster.ask(leader, "registry", "get", "color").out == ["red"]


def test_a_drained_node_that_is_elected_hands_over_again(scene):
    cluster = Cluster(scene)
    leader = cluster.leader()
    drained, third = cluster.others(leader)
    shown = fits(cluster.ask(drained, "node", "drain", drained))
    assert "it did not lead" in shown.out[0], shown.tail()
    # Made to lead, it does not stay: the others are there.
    with registry_of(scene, leader) as (library, handle):
        assert library.dist_consensus_change(handle, TRANSFER, drained, 2000) == 0
    wait(lambda: cluster.status(drained)["elections_won_total"] >= 1, 20,
         "it to be elected")  # fmt: skip
    wait(lambda: cluster.leader() in (leader, third), 20, "it to hand over")
    cluster.ask(third, "registry", "put", "color", "blue")


def test_a_drained_node_is_not_asked_to_lead(scene):
    cluster = Cluster(scene)
    leader = cluster.leader()
    drained, third = cluster.others(leader)
    cluster.ask(drained, "node", "drain", drained)

    def refusal():  # the drained node tells of it each second
        done = cluster.ask(leader, "cluster", "transfer-leader", drained, code=None)
        return done if done.code == 1 else None

    refused = wait(refusal, 20, "node to know that the other one is drained")
    assert f"node {drained} is drained" in refused.err[-1], refused.tail()
    assert f"ringroad node undrain {drained}" in refused.err[-1], refused.tail()
    shown = cluster.ask(leader, "cluster", "transfer-leader", third)
    assert shown.out == [f"node {third} leads; voters: 1, 2, 3"], shown.tail()


def test_a_leader_that_nobody_can_follow_says_so_when_it_is_drained(scene):
    cluster = Cluster(scene, count=1)
    cluster.leader()
    late = cluster.ask(1, "node", "drain", 1, "--timeout", "3", code=6)
    assert "still leads: each other voter is" in late.err[-1], late.tail()
    assert "undo: ringroad node undrain 1" in late.err[-1], late.tail()
    cluster.ask(1, "node", "undrain", 1)
    wrong = cluster.ask(1, "node", "drain", 2, code=2)
    assert "--node names node 1" in wrong.err[-1], wrong.tail()


# ---- refusals ----


def test_each_refusal_is_said_in_its_own_words(scene):
    cluster = Cluster(scene, count=3, members=2)
    leader = cluster.leader()
    cluster.ask(leader, "cluster", "add", 3)
    wait(lambda: cluster.status(leader)["learners"] == [3], 20, "the learner")
    refused = cluster.ask(leader, "cluster", "transfer-leader", 3, code=1)
    assert "that node is no voter, so it cannot lead" in refused.err[-1], refused.tail()
    with registry_of(scene, 1) as (library, handle):
        item = ctypes.create_string_buffer(256)
        ask = lambda consistency: library.dist_registry_get(  # noqa: E731
            handle, b"color", ctypes.c_size_t(5), consistency, 2000, item)
        assert ask(0) == 1, "there is no such key"
        assert ask(9) == BAD_REQUEST, "no such consistency"
        assert b"a key has 1 to 1024 bytes" in library.dist_registry_strerror(BAD_REQUEST)
        assert library.dist_consensus_change(handle, TRANSFER, 3, 2000) == NOT_VOTER
        assert library.dist_consensus_change(handle, DRAIN, 2, 2000) == BAD_REQUEST, "another's"


def test_many_watches_through_control_outlive_a_dataplane_that_is_halted_and_killed(
        scene: harness.Scene) -> None:  # fmt: skip
    cluster = Cluster(scene)
    cluster.ask(1, "registry", "put", "other", "key")
    control, count = scene.path("node-1-control.sock"), 40
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        watches = [pool.submit(sockets.ask_control, control, "registry.watch", 130, key="color",
                               from_revision=1, timeout_seconds=120)
                   for _ in range(count)]  # fmt: skip
        # One more is control's own, for the services.
        wait(lambda: cluster.status(1)["requests_waiting"] > count, 60, "all watches to wait")
        cluster.nodes[1].kill(signal.SIGSTOP)
        halted = cluster.ask(1, "registry", "get", "other", "--timeout", 1, code=None)
        assert halted.code in (4, 6), halted.tail()
        cluster.kill(1)
        cluster.ask(2, "registry", "put", "color", "blue")
        cluster.start(1)
        for watch in watches:
            assert [event["value"] for event in watch.result()["events"]] == ["blue"]
    cluster.ask(1, "registry", "put", "color", "red")
    wait(lambda: cluster.status(2)["sessions"] == 0, 30, "control to close its session")


def test_a_revocation_fails_until_the_former_ca_is_no_longer_trusted(scene: harness.Scene) -> None:
    cluster = Cluster(scene, is_sealed=True)
    cluster.ask(1, "cluster", "transfer-leader", 1)
    made = scene.run(*programs.make_certificates(scene.build, scene.path("new"), 3, "ringroad"))
    assert made.code == 0, made.tail()
    old, new = (pathlib.Path(scene.path(f"{one}/ca/ca.pem")).read_bytes() for one in ("tls", "new"))
    trusted = pathlib.Path(scene.path("tls/node-1/ca.pem"))

    def restart_with(roots: bytes, issuer: str) -> None:
        cluster.controls[1].kill()
        cluster.controls[1].finish()
        trusted.write_bytes(roots)
        file = pathlib.Path(cluster.configs[1])
        config = json.loads(file.read_text(encoding="utf-8"))
        config["security"]["tls"]["issuer"] = scene.path(issuer)
        file.write_text(json.dumps(config), encoding="utf-8")
        cluster.start_controls(1)

    def revoke(code: int) -> str:
        done = cluster.ask(1, "cluster", "remove", 3, "--revoke", "--timeout", 40, code=code)
        return " ".join(done.text().split())

    restart_with(old + new, "new/ca")  # node 3 still shows a certificate of the old CA
    assert "fix: finish replacing the CA" in revoke(1)
    restart_with(old + new, "tls/ca")
    said = revoke(1)
    assert "also trusts another CA" in said and "its certificates are revoked" not in said, said
    restart_with(old, "tls/ca")
    assert "its certificates are revoked" in revoke(0)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

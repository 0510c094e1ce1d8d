#!/usr/bin/env python3
"""Questions about consensus and the registry while the node's control process is away."""

import json
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from harness import programs, wait  # noqa: E402  pylint: disable=wrong-import-position

AWAY = "ringroad: node 1: its control process is away; its dataplane answers"


class Node:
    """Node 1, which alone makes up the cluster."""

    def __init__(self, scene):
        self.scene = scene
        scene.fabric(1)
        self.config = scene.config(1, [1], **scene.make_log(1, [1]))
        self.dataplane = scene.dataplane(self.config)
        self.control = scene.control(self.config)
        wait(lambda: self.run("raft", "status", code=None).code == 0, 20, "a leader")

    def run(self, *words, code=0):
        process = self.scene.run(self.scene.program(programs.CLI), *words, "--node", "1")
        assert code is None or process.code == code, process.tail()
        return process

    def without_control(self, *words, code=0):
        """The output of a command that says once that control is away."""
        process = self.run(*words, code=code)
        assert process.err[0] == AWAY and process.err.count(AWAY) == 1, process.tail()
        return process.out

    def kill_control(self):
        self.control.kill(signal.SIGKILL)
        self.control.finish()


def keys_of(answer):
    """The keys of an answer, with those of the objects in it."""
    if isinstance(answer, list):
        return [keys_of(one) for one in answer] or None  # an unknown list is null
    return {key: keys_of(value) for key, value in answer.items()} if isinstance(
        answer, dict) else None  # fmt: skip


def test_the_dataplane_answers_the_same_as_control(scene):
    node = Node(scene)
    node.run("registry", "put", "color", "blue")
    questions = [("raft", "status", "-j"), ("raft", "log", "-c", "2", "-j"),
                 ("registry", "get", "color", "-j"), ("registry", "range", "", "-j")]  # fmt: skip
    before = [node.run(*words).json() for words in questions]
    node.kill_control()
    after = [json.loads("\n".join(node.without_control(*words))) for words in questions]
    assert before[0].pop("tables") and after[0].pop("tables") is None  # only control reads them
    assert [keys_of(answer) for answer in after] == [keys_of(answer) for answer in before]
    assert after[2:] == before[2:], after


def test_the_registry_is_written_while_control_is_away(scene):
    node = Node(scene)
    node.kill_control()
    assert node.without_control("raft", "status")[0].startswith("node 1  leader, node 1 leads")
    assert node.without_control("registry", "put", "color", "blue")[0].startswith("revision ")
    assert node.without_control("registry", "get", "color") == ["blue"]
    node.without_control("registry", "cas", "color", "red", "--if-value", "blue")
    node.without_control("registry", "cas", "color", "green", "--if-value", "blue", code=1)
    assert node.without_control("registry", "range", "") == ["color  red"]
    watched = node.without_control("registry", "watch", "color", "--from", "1", "-c", "2")
    assert [line.split()[-1] for line in watched] == ["blue", "red"], watched
    assert node.without_control("registry", "delete", "color")[0].startswith("deleted 1 key")
    node.without_control("registry", "get", "color", code=3)
    lease = json.loads("".join(node.without_control("registry", "lease", "grant", "60", "-j")))
    node.without_control("registry", "lease", "keep", str(lease["lease"]))
    node.without_control("registry", "lease", "revoke", str(lease["lease"]))


def test_a_node_is_drained_and_undrained_while_control_is_away(scene):
    node = Node(scene)
    node.kill_control()
    # Nobody else can lead.
    node.without_control("node", "drain", "1", "--timeout", "3", code=6)
    assert json.loads("".join(node.without_control("raft", "status", "-j")))["drained"]
    undrained = node.without_control("node", "undrain", "1")
    assert undrained == ["node 1: takes work from programs again"], undrained


def test_control_is_asked_again_when_it_is_back(scene):
    node = Node(scene)
    node.kill_control()
    node.without_control("raft", "status")
    scene.control(node.config)
    assert node.run("raft", "status").err == []


def test_a_node_without_dataplane_is_unreachable(scene):
    node = Node(scene)
    node.kill_control()
    node.dataplane.kill(signal.SIGKILL)
    node.dataplane.finish()
    refused = node.run("raft", "status", code=4)
    assert refused.out == [], refused.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""What people see when consensus is not well, on real nodes whose disks get stuck: each problem is
named by the CLI, by /readyz and by /metrics, and goes again."""

import json
import os
import pathlib
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import Cluster  # noqa: E402  pylint: disable=wrong-import-position
from harness import programs, wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import sockets  # noqa: E402  pylint: disable=wrong-import-position


class Troubled(Cluster):
    """Node 1 leads. The disks of the others can get stuck."""

    def __init__(self, scene, **consensus):
        scene.environment["LD_PRELOAD"] = scene.program("tests/e2e/consensus/libbad_disk.so")
        super().__init__(scene, changes={"metrics": {"listen": "127.0.0.1:0"}},
                         **consensus)  # fmt: skip
        self.leader()
        self.ask(1, "cluster", "transfer-leader", 1)

    def stick(self, *nodes):
        for node in nodes:
            pathlib.Path(self.scene.path(f"log-{node}.stuck")).touch()

    def free(self, *nodes):
        for node in nodes:
            os.remove(self.scene.path(f"log-{node}.stuck"))

    def problems(self, node):
        """The texts of cluster status at the node."""
        return [one["text"] for one in self.json(node, "cluster", "status", code=None)["problems"]]

    def names(self, node, *words):
        """Whether a problem has all the words."""
        return any(all(word in text for word in words) for text in self.problems(node))

    def http(self, node, path):
        shown = self.json(node, "node", "show", code=None)
        return sockets.http_get(shown["metrics_listen"], path)

    def tells(self, node, problem):
        """What /metrics says of the problem."""
        line = f'dist_problem{{node="{node}",problem="{problem}"}} '
        return [told[-1] for told in self.http(node, "/metrics").splitlines()
                if told.startswith(line)] == ["1"]  # fmt: skip

    def doctor(self, node: int) -> str:
        """What it says. It flushes a file of its own, too."""
        return self.scene.run("env", "-u", "LD_PRELOAD", self.scene.program(programs.CLI), "doctor",
                              "--node", node, "-j").text()  # fmt: skip

    def expect_named(self, node: int, problem: str, words: str) -> None:
        """By cluster status, the metric, /readyz and doctor."""
        wait(lambda: self.names(node, words), 60, f"cluster status to say {words!r}")
        wait(lambda: self.tells(node, problem), 60, f"the metric of {problem}")
        wait(lambda: words in self.http(node, "/readyz"), 60, f"/readyz to say {words!r}")
        wait(lambda: words in self.doctor(node), 60, f"doctor to say {words!r}")

    def is_well(self):
        return not any(self.problems(node) for node in self.ids) and all(
            " 200 " in self.http(node, "/readyz").splitlines()[0] for node in self.ids)


def test_a_member_that_stays_behind_is_named_everywhere_until_it_has_caught_up(scene):
    cluster = Troubled(scene)
    wait(cluster.is_well, 60, "a healthy cluster")
    cluster.stick(3)
    for number in range(20):
        cluster.ask(1, "registry", "put", f"key-{number}", number)
    lacks = ("node 3: it lacks ", " entries of consensus")
    for node in cluster.ids:
        wait(lambda node=node: cluster.names(node, *lacks), 120, f"node {node} to name node 3")
    stalls = "the disk of its consensus log stalls: a flush has waited for "
    cluster.expect_named(3, "slow_disk", stalls)
    wait(lambda: cluster.names(1, f"node 3: {stalls}"), 60, "node 1 to name the stall")
    assert "stalls: a flush has waited" in cluster.ask(3, "raft", "status").text()
    assert cluster.tells(3, "behind") and not cluster.tells(1, "behind")
    answer = cluster.http(3, "/readyz")
    assert " 503 " in answer.splitlines()[0] and "it lacks " in answer, answer
    # It flushes a file of its own, too.
    doctor = scene.run("env", "-u", "LD_PRELOAD", scene.program(programs.CLI), "doctor", "--node",
                       3, "-j")  # fmt: skip
    assert doctor.code == 5 and "entries of consensus" in "\n".join(doctor.out), doctor.tail()
    shown = cluster.status(3)
    assert shown["entries_behind"] >= 20 and shown["behind_seconds"] >= 10, shown
    assert any(line.startswith("behind ") for line in cluster.ask(3, "raft", "status").out)
    cluster.free(3)
    wait(cluster.is_well, 60, "node 3 to have caught up")
    # The problem ends with the first progress, and the control process samples once a second.
    wait(lambda: cluster.status(3)["entries_behind"] < 20, 60, "node 3 to report its entries")


def test_a_change_of_members_and_leases_that_wait_are_named_until_they_go_on(scene):
    cluster = Troubled(scene)
    cluster.ask(1, "registry", "lease", "grant", "600")
    wait(cluster.is_well, 60, "a healthy cluster")
    cluster.stick(2, 3)  # they answer the leader, and store nothing
    refused = cluster.ask(1, "cluster", "remove", 3, "--timeout", 1, code=None)
    assert refused.code != 0, refused.tail()
    late = cluster.ask(1, "cluster", "remove", 3, "--force", "--timeout", 4, code=6)
    assert "it may have been done, or still be" in late.err[-1], late.tail()
    removal = scene.start("remove", scene.program(programs.CLI), "cluster", "remove", 3, "--node",
                          1, "--timeout", 300)  # fmt: skip
    wait(lambda: cluster.names(1, "node 1: a change of the members of consensus waits for "), 60,
         "the change to be named", removal)  # fmt: skip
    wait(lambda: cluster.names(1, "the time of leases has stood still for "), 60,
         "the leases to be named", removal)  # fmt: skip
    cluster.expect_named(1, "leases_still", "the time of leases has stood still")
    # What was named may have been the change of the command that ended.
    wait(lambda: cluster.tells(1, "change_waits"), 60, "the metric", removal)
    wait(lambda: "warning: node 1: a change of the members" in cluster.http(1, "/readyz"), 60,
         "/readyz", removal)  # fmt: skip
    wait(lambda: "a change of the members" in cluster.doctor(1), 60, "doctor", removal)
    wait(lambda: cluster.status(1)["change_waits_seconds"] > 3, 60, "raft status", removal)
    second = cluster.ask(1, "cluster", "remove", 2, "--timeout", 1, code=1)
    assert "another change of the members is in progress" in second.err[-1], second.tail()
    cluster.free(2, 3)
    assert removal.finish() == 0, removal.tail()
    assert removal.out == ["node 3 is removed; voters: 1, 2"], removal.tail()
    wait(lambda: not cluster.names(1, "waits for "), 60, "no change to wait")
    wait(lambda: not cluster.names(1, "leases"), 60, "leases to run")


def test_a_slow_disk_hands_over_and_is_named_as_restless_leaders_are(scene: harness.Scene) -> None:
    cluster = Troubled(scene)
    writer = scene.generator("consensus", "--node", cluster.configs[2], "--quiet", "--rate", 20,
                             "--duration", "10m")  # fmt: skip
    pathlib.Path(scene.path("log-1.slow")).touch()
    wait(lambda: cluster.status(2)["leader_id"] in (2, 3), 60, "node 1 to hand over", writer)
    cluster.expect_named(1, "slow_disk", "too long for a leader")
    for node in (2, 3) * 4:
        wait(lambda node=node: cluster.ask(2, "cluster", "transfer-leader", node,
                                           code=None).code == 0, 60, f"node {node} to lead")
    cluster.expect_named(2, "leader_changes", "consensus has changed its leader")


def test_the_quorum_is_taken_away_only_by_who_insists(scene):
    cluster = Troubled(scene)
    cluster.kill(3)
    wait(lambda: cluster.json(1, "raft", "status")["members"][2]["active"] is False, 60,
         "the leader to miss node 3")  # fmt: skip
    refused = cluster.ask(1, "cluster", "remove", 2, code=1)
    said = " ".join(refused.err)
    assert "voters would be nodes 1 and 3" in said and "--force" in said, refused.tail()
    cluster.ask(1, "registry", "put", "color", "blue")
    done = cluster.ask(1, "cluster", "remove", 3)
    assert done.out == ["node 3 is removed; voters: 1, 2"], done.tail()
    shown = cluster.json(1, "cluster", "remove", 2)
    assert (shown["node_id"], shown["voters"], shown["leader_id"]) == (2, [1], 1), json.dumps(shown)
    last = cluster.ask(1, "cluster", "remove", 1, "--force", "--timeout", 3, code=None)
    assert last.code != 0, last.tail()
    cluster.ask(1, "registry", "put", "color", "red")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

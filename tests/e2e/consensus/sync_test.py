#!/usr/bin/env python3
"""When another node may stop, by /syncz and by node may-stop, on real nodes."""

import glob
import os
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness  # noqa: E402
from consensus_test import Cluster  # noqa: E402
from durability_test import agent, cut_logs  # noqa: E402
from local_cluster import sockets  # noqa: E402

IN_SYNC = "in sync"


class Probed(Cluster):
    def __init__(self, scene, **options):
        super().__init__(scene, changes={"metrics": {"listen": "127.0.0.1:0"}}, **options)

    def expect(self, node, text, path="/syncz"):
        address = self.json(node, "node", "show", code=None)["metrics_listen"]
        code = " 200 " if text == IN_SYNC else " 503 "

        def is_so():
            lines = sockets.http_get(address, path).splitlines()
            return lines and code in lines[0] and text in lines[-1]

        harness.wait(is_so, 60, f"{path} of node {node} to say {text!r}")

    def refusal(self, node):
        return self.json(node, "node", "may-stop", "--timeout", 1, code=5)["reason"]


def test_a_member_needs_a_quorum_and_whole_streams_but_not_all_links(scene):
    cluster = Probed(scene)
    topics = [f"t{number}" for number in range(40)]  # so many that each member keeps some
    me = agent(scene, 1)
    for topic in topics:
        me.topic(topic, keep="1 MiB", copies=1, timeout=60).publish("x", timeout=60)
    cut_logs(cluster, me)
    me.remove("topic", "filler", timeout=60)
    harness.wait(lambda: len(glob.glob(scene.path("log-*/stream-*"))) == len(topics)
                 and glob.glob(scene.path("log-3/stream-*")), 60, "one copy of each topic")
    for node in cluster.ids:
        cluster.expect(node, IN_SYNC)
    cluster.kill(3)
    cluster.expect(3, "no dataplane")
    cluster.expect(1, "the link to node 3 is down", "/readyz")
    cluster.expect(1, IN_SYNC, "/syncz/voter")
    assert "node 3" in cluster.refusal(1)

    for topic in topics:  # node 3 has the only copy of some
        me.declare("topic", topic, copies=3, timeout=60)
    me.close()
    cluster.expect(1, "its streams are not whole")

    cluster.kill(2)
    cluster.expect(1, "it has no quorum")
    cluster.expect(1, "it has no quorum", "/readyz")
    cluster.start(2, 3)
    cluster.expect(1, IN_SYNC)


def test_members_without_their_files_say_so_and_still_make_a_backup(scene):
    cluster = Probed(scene)
    cluster.ask(1, "registry", "put", "color", "vermilion")
    with agent(scene, 1) as me:
        me.topic("news", keep="1 MiB", timeout=60).publish("a headline", timeout=60)
    harness.wait(lambda: len(glob.glob(scene.path("log-*/stream-*"))) == 3, 60, "three copies")

    def lost_at(node):
        problems = cluster.json(node, "cluster", "status", code=None)["problems"]
        return [one["text"].split(":")[0] for one in problems if one.get("name") == "files_lost"]

    os.rename(scene.path("log-3"), scene.path("aside"))
    cluster.expect(3, "its log directory was deleted, moved or replaced")
    harness.wait(lambda: lost_at(1) == ["node 3"], 60, "node 1 to hear of it")
    assert "cluster backup" in cluster.ask(1, "node", "drain", 1, code=1).text()
    assert "files" in cluster.refusal(3)
    assert "lost files" in cluster.ask(3, "registry", "put", "by", "3", code=1).text()
    cluster.ask(1, "registry", "put", "by", "1")
    assert cluster.ask(3, "registry", "get", "by").out == ["1"]
    # Node 3 does not count towards the majority.
    cluster.kill(2)
    assert cluster.ask(1, "registry", "put", "alone", "1", "--timeout", "2", code=None).code != 0
    cluster.start(2)
    os.rename(scene.path("aside"), scene.path("log-3"))
    cluster.expect(3, IN_SYNC)

    for node in (1, 2):
        shutil.rmtree(scene.path(f"log-{node}"))
    for segment in glob.glob(scene.path("log-3/segment-*")):
        os.remove(segment)
    assert "lost files" in cluster.ask(1, "registry", "put", "late", "1", code=None).text()
    harness.wait(lambda: len(lost_at(1)) == 3, 60, "all members to report it")
    cluster.expect(1, "log directory was deleted", "/readyz")
    cluster.expect(3, "a segment of its log was deleted")
    address = cluster.json(1, "node", "show", code=None)["metrics_listen"]
    harness.wait(lambda: 'problem="files_lost"} 1' in sockets.http_get(address, "/metrics"), 60,
                 "the metric")
    assert "log directory was" in " ".join(cluster.ask(1, "doctor", code=5).text().split())
    cluster.ask(1, "cluster", "backup", scene.path("backup"))
    with open(scene.path("backup"), "rb") as file:
        saved = file.read()
    assert b"vermilion" in saved and b"a headline" in saved


def test_the_only_node_with_links_to_all_is_neither_drained_nor_removed(scene):
    cluster = Cluster(scene)
    cluster.ask(1, "cluster", "transfer-leader", 1)
    cut = scene.run(scene.program(harness.programs.FABRIC), "ctl", "--socket",
                    scene.path("fabric-control.sock"), "partition", "2<->3")
    assert cut.code == 0, cut.tail()
    harness.wait(lambda: cluster.json(1, "cluster", "partitions", code=None)["cuts"], 60, "the cut")
    for command in (("cluster", "remove", 1), ("node", "drain", 1)):
        assert "none has links to a majority" in cluster.ask(1, *command, code=1).text()
    cluster.ask(1, "cluster", "remove", 3)
    cluster.ask(2, "registry", "put", "color", "blue")


def test_a_learner_is_in_sync_but_not_as_a_voter(scene):
    cluster = Probed(scene, count=2, members=1)
    cluster.expect(2, "it has no quorum")
    cluster.expect(2, "it has no quorum", "/readyz")  # although all its links are up
    cluster.ask(1, "cluster", "add", 2)
    cluster.expect(2, IN_SYNC)
    cluster.expect(2, "it is not a voter", "/syncz/voter")


def test_a_node_that_restarts_while_the_leaders_control_is_down_follows_the_next_leader(scene):
    cluster = Probed(scene, is_sealed=True)
    cluster.ask(1, "cluster", "transfer-leader", 1)
    for node in (1, 3):
        cluster.controls[node].kill()
        cluster.controls[node].finish()
    cluster.kill(3)
    cluster.start(3)
    cluster.start_controls(3)
    cluster.ask(2, "registry", "put", "color", "red")
    cluster.expect(3, "it has no quorum")
    cluster.ask(2, "cluster", "transfer-leader", 2)
    cluster.expect(3, IN_SYNC)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

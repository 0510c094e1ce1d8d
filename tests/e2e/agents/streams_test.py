#!/usr/bin/env python3
"""Posts over a leader's death, few copies, the ordered log as a topic, and /rights."""

import grp
import os
import pathlib
import shutil
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, *(os.path.join(HERE, "..", name) for name in (".", "consensus", "cli"))]
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from commands_test import Shell  # noqa: E402
from consensus_test import Cluster  # noqa: E402

NOBODY = 65534
DENIED = 7  # the CLI's exit code


def test_posts_keep_their_order_while_the_leader_is_killed(scene: harness.Scene) -> None:
    cluster = Cluster(scene)
    leader = cluster.leader()
    others = [node for node in cluster.ids if node != leader]
    os.mkfifo(scene.path("input"))
    with open(scene.path("input"), "r+b", buffering=0) as until:
        posts = scene.start("posts", "bash", "-c", 'exec "$@" < ' + scene.path("input"), "-",
                            scene.program("tests/e2e/agents/posts"), *others)
        posts.wait_for("posting")
        cluster.nodes[leader].kill()
        cluster.ask(others[0], "agent", "list")
        until.write(b"end")
        assert posts.finish() == 0, posts.tail()


def test_topics_of_one_copy_outlast_a_change_of_members(scene: harness.Scene) -> None:
    cluster = Cluster(scene, count=4, members=3)
    cluster.leader()
    sh = Shell(scene)
    topics = range(8)

    def await_copies(count: int, nodes: list[int]) -> None:
        def is_whole(node: int) -> bool:
            return bool(sh.run(f"ringroad raft status -j --node {node}").json()["streams_whole"])

        files = pathlib.Path(scene.directory)
        harness.wait(lambda: len(list(files.glob("log-*/stream-*"))) == count
                     and all(map(is_whole, nodes)), 60, f"{count} files")

    for topic in topics:
        sh.run(f"ringroad topic declare t{topic} --copies 1 && ringroad topic publish t{topic} x")
    await_copies(len(topics), [1, 2, 3])
    sh.run("ringroad cluster add 4")
    harness.wait(lambda: list(pathlib.Path(scene.path("log-4")).glob("stream-*")), 60, "files")
    await_copies(len(topics), [1, 2, 3, 4])
    keeper = next(node for node in (3, 2, 1)
                  if list(pathlib.Path(scene.path(f"log-{node}")).glob("stream-*")))
    remove = f"ringroad cluster remove {keeper} --node {keeper % 3 + 1} --timeout 60"
    assert "--copies 3" in sh.err(remove, 1)
    for topic in topics:
        sh.run(f"ringroad topic declare t{topic} --copies 3")
    sh.run(remove)  # it waits for the copies
    cluster.nodes[keeper].kill()
    for topic in topics:
        assert sh.out(f"ringroad topic follow t{topic} --kept --node 4") == ["x"]


def test_the_ordered_log_is_a_topic(scene: harness.Scene) -> None:
    Cluster(scene)
    sh = Shell(scene)
    assert sh.out("ringroad topic publish ringroad.log one two") == [
        "published 2 events to ringroad.log, from position 1"]
    assert sh.out("ringroad topic follow ringroad.log --from beginning --count 2 --node 2") == [
        "one", "two"]
    assert sh.out("ringroad topic follow ringroad.log --from 2 --count 1") == ["two"]
    assert "ordered log" in sh.err("ringroad topic declare ringroad.log", 2)


def test_a_user_may_do_what_the_rules_allow(scene: harness.Scene) -> None:
    if os.geteuid() != 0 or not shutil.which("setpriv"):
        raise harness.Skip("to be another user takes root and setpriv")
    group = grp.getgrgid(NOBODY).gr_name
    os.chmod(scene.directory, 0o755)
    Cluster(scene, count=1, changes={
        "host": {"socket": scene.path("node-1.sock"), "group": group},
        "control": {"socket": scene.path("node-1-control.sock"), "group": group},
        "rights": [{"who": f"user:{NOBODY}", "publish": ["news.*"], "call": ["printer"]},
                   {"who": f"group:{group}", "follow": ["news.*"], "serve": ["mine"]},
                   {"who": "user:daemon", "follow": [">"], "publish": [">"]}]}).leader()
    sh = Shell(scene)
    guest = f"setpriv --reuid={NOBODY} --regid={NOBODY} --clear-groups ringroad"
    sh.run("ringroad topic declare secret && ringroad topic publish secret x")
    sh.run(f"{guest} topic declare news.a && {guest} topic publish news.a hello")
    assert sh.out(f"{guest} topic follow news.a --kept") == ["hello"]
    sh.run(f"{guest} queue submit printer page && ringroad queue submit mine job")
    assert sh.out(f"{guest} queue take mine --count 1") == ["job"]
    for words in ("topic follow secret", "topic follow 'news.>'", "topic publish secret x",
                  "topic publish live x", "topic declare other", "topic remove secret",
                  "topic publish news.a x --name printer", "queue take printer",
                  "queue submit mine x", "queue remove printer", "agent call mine x"):
        assert "/rights" in sh.err(f"{guest} {words}", DENIED), words
    assert sh.out("ringroad topic follow secret --kept") == ["x"]


if __name__ == "__main__":
    harness.main(sys.modules[__name__], on_disk=True)

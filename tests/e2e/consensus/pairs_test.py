#!/usr/bin/env python3
"""Long operations of consensus that meet on real nodes, while others write without a pause."""

from __future__ import annotations

import glob
import os
import signal
import sys
import threading

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), HERE]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from backup_test import write_backup  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import Cluster  # noqa: E402  pylint: disable=wrong-import-position
from harness import Scene, wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.program import Program  # noqa: E402  pylint: disable=wrong-import-position

# Entries until a snapshot: some seconds of load.
SHORT = {"compaction_entries": 2_000}


def fill(cluster: Cluster, megabytes: int) -> None:
    """Values that no log compresses much."""
    file = cluster.scene.path("filler.json")
    write_backup(file, {f"big-{i:04}": os.urandom(20_000).hex() for i in range(25 * megabytes)})
    cluster.ask(cluster.leader(), "registry", "restore", file, "--overwrite")


def load(cluster: Cluster, node: int, seconds: int) -> Program:
    """Large values: a snapshot is due when the log has three times the bytes of the last one."""
    return cluster.scene.generator("consensus", "--node", cluster.configs[node], "--rate", 2_000,
                                   "--size", 8_192, "--duration", f"{seconds}s",
                                   "--quiet")  # fmt: skip


def await_catching_up(cluster: Cluster, node: int) -> None:
    """Until it has what the others have now. A busy machine may leave it some moments behind."""
    wanted = cluster.status(cluster.leader())["commit_index"]

    def has_caught_up() -> bool:
        status = cluster.status(node, code=None)
        return bool(status["applied_index"] >= wanted and status["behind_seconds"] < 5)

    wait(has_caught_up, 20, f"node {node} to catch up")


def parts(scene: Scene, node: int) -> list[str]:
    """Of a snapshot that is being written. A spare for the next one has no number."""
    return glob.glob(os.path.join(scene.path(f"log-{node}"), "snapshot-0*.part"))


def test_a_member_comes_back_though_its_own_snapshot_is_due(scene: Scene) -> None:
    cluster = Cluster(scene, **SHORT)
    fill(cluster, 4)
    leader = cluster.leader()
    away = cluster.others(leader)[0]
    writing = load(cluster, leader, 120)
    wait(lambda: parts(scene, away), 30, "a snapshot of its own")
    cluster.kill(away)
    made = cluster.status(leader)["snapshots_made_total"]
    wait(lambda: cluster.status(leader)["snapshots_made_total"] > made + 1, 30, "two snapshots")
    cluster.start(away)
    await_catching_up(cluster, away)
    assert writing.alive(), "nobody wrote any more"
    assert cluster.status(away)["snapshots_installed_total"] >= 1
    writing.kill(signal.SIGINT)
    writing.finish()


def test_a_damaged_snapshot_is_replaced_and_reaches_a_new_member(scene: Scene) -> None:
    cluster = Cluster(scene, count=3, members=2, **SHORT)
    fill(cluster, 4)
    leader = cluster.leader()
    wait(lambda: (cluster.fill_log(leader),
                  cluster.status(leader)["snapshots_made_total"] >= 1)[1], 60, "a snapshot")
    newest = sorted(glob.glob(os.path.join(scene.path(f"log-{leader}"), "snapshot-0*.data")))[-1]
    with open(newest, "r+b") as snapshot:
        snapshot.seek(2_000_000)
        byte = snapshot.read(1)
        snapshot.seek(2_000_000)
        snapshot.write(bytes([byte[0] ^ 1]))
    cluster.ask(leader, "cluster", "add", 3)
    await_catching_up(cluster, 3)


def test_two_drained_nodes_leave_the_lead_and_the_leases_to_a_third(scene: Scene) -> None:
    cluster = Cluster(scene, count=5)
    first = cluster.leader()
    cluster.ask(first, "node", "drain", first)
    second = cluster.leader()
    cluster.ask(second, "node", "drain", second)
    third = cluster.leader()
    assert third not in (first, second)
    lease = cluster.json(third, "registry", "lease", "grant", 2)["lease"]
    cluster.ask(third, "registry", "put", "lock", "mine", "--lease", lease)
    before = cluster.status(third)["term"]
    wait(lambda: cluster.ask(third, "registry", "get", "lock", code=None).code == 3, 20,
         "the lease to end")
    # An overloaded machine may cost a leader or two, but not twenty a second.
    assert cluster.status(third)["term"] <= before + 4


def test_members_removed_at_once_are_all_removed_when_the_commands_end(scene: Scene) -> None:
    cluster = Cluster(scene, count=5)
    leader = cluster.leader()
    leaving = cluster.others(leader)[:2]
    stay = [node for node in cluster.ids if node not in leaving]
    removals = [threading.Thread(target=cluster.ask, args=(at, "cluster", "remove", node))
                for at, node in zip((leader, stay[-1]), leaving)]  # fmt: skip
    for removal in removals:
        removal.start()
    for removal in removals:
        removal.join()
    assert cluster.status(leader)["voters"] == stay


def test_the_last_quorum_is_not_removed_unless_forced(scene: Scene) -> None:
    cluster = Cluster(scene)
    leader = cluster.leader()
    halted, left = cluster.others(leader)
    os.kill(cluster.nodes[halted].child.pid, signal.SIGSTOP)
    try:
        # At once, while its links are still up.
        for asked, removed in ((left, leader), (leader, left)):
            refused = cluster.ask(asked, "cluster", "remove", removed, "--timeout", 40, code=1)
            assert "majority" in refused.err[-1], refused.tail()
        assert cluster.status(leader)["voters"] == [1, 2, 3]
        cluster.ask(leader, "registry", "put", "color", "blue")
        cluster.ask(leader, "cluster", "remove", halted)
        assert halted not in cluster.status(leader)["voters"]
    finally:
        os.kill(cluster.nodes[halted].child.pid, signal.SIGCONT)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

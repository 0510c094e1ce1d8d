#!/usr/bin/env python3
"""This build opens the streams, jobs, gateway data, backups and Byzantine folders that releases
wrote, and the work in them continues."""
import functools
import sys

import agent_data
import byzantine_data
import gateway_data
import members
import released  # also finds harness
from harness import Scene, main
from released import BATCHES, Release


def agents_resume_their_work(release: Release, scene: Scene) -> None:
    release.unpack("agents", scene.directory)
    cluster = members.Members(scene, [1])
    for batch in BATCHES:
        agent_data.resume(scene, 1, batch)
    cluster.force_snapshots()
    cluster.restart(1, scene)
    topics = cluster.ask(1, "topic", "list")["topics"]
    assert {one["name"]: one["last"] for one in topics if one["name"].endswith(".news")} == {
        f"{batch}.news": 5 for batch in BATCHES}, topics


def nats_clients_resume_their_work(release: Release, scene: Scene) -> None:
    release.unpack("gateway", scene.directory)
    cluster = members.Members(scene, [1])
    for batch in BATCHES:
        gateway_data.resume(cluster.connect(1), batch)
    cluster.stop(1)


def byzantine_voters_resume(release: Release, scene: Scene) -> None:
    release.unpack("byzantine", scene.directory)
    cluster = members.Members(scene, byzantine_data.IDS, "byzantine")
    for node in byzantine_data.IDS:
        changed = list(released.differences(release.read_json("byzantine.json"),
                                            byzantine_data.contents(cluster, node)))
        assert not changed, (node, changed)
    byzantine_data.write_and_compare(cluster, "four", (4, 3, 2, 1))
    cluster.stop(4)  # a quorum now needs the stored key of each other voter
    byzantine_data.write_and_compare(cluster, "three", (1, 2, 3))


def a_backup_is_restored(release: Release, scene: Scene) -> None:
    release.unpack("byzantine", scene.path("stored"))
    cluster = members.create(scene, [1])
    scene.control(cluster.configs[1])
    cluster.ask(1, "registry", "restore", scene.path("stored/backup"))
    found = {one["key"]: one["value"] for one in cluster.keys(1)}
    assert found == {f"{batch}.color": "green" for batch in BATCHES}, found


if __name__ == "__main__":
    globals().update({
        f"test_{check.__name__}_from_{release.commit}": functools.partial(check, release)
        for release in released.RELEASES if release.has_agents
        for check in (agents_resume_their_work, nats_clients_resume_their_work,
                      byzantine_voters_resume, a_backup_is_restored)})
    main(sys.modules[__name__])

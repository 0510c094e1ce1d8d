#!/usr/bin/env python3
"""This build opens the streams, jobs, gateway data, backups and node directories that releases
wrote, and the work in them continues."""
import functools
import sys

import agent_data
import byzantine_data
import gateway_data
import joined_data
import members
import released  # also finds harness
from harness import Scene, main, programs
from released import BATCHES, Release


def agents_resume_their_work(release: Release, scene: Scene) -> None:
    release.unpack("agents", scene.directory)
    if release.level >= 7:  # the time since the recording would count toward age limits
        scene.environment.update(released.clock_environment(scene, scene.directory))
    cluster = members.Members(scene, [1])
    for batch in BATCHES:
        agent_data.resume(scene, 1, batch, release.level)
    cluster.force_snapshots()
    cluster.restart(1, scene)
    topics = cluster.ask(1, "topic", "list")["topics"]
    assert {one["name"]: one["last"] for one in topics if one["name"].endswith(".news")} == {
        f"{batch}.news": 5 for batch in BATCHES}, topics


def nats_clients_resume_their_work(release: Release, scene: Scene) -> None:
    release.unpack("gateway", scene.directory)
    cluster = members.Members(scene, [1])
    for batch in BATCHES:
        gateway_data.resume(cluster.connect(1), batch, release.level)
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


def a_cluster_backup_is_restored(release: Release, scene: Scene) -> None:
    release.unpack("backup", scene.directory)
    for node in (1, 2, 3):
        done = scene.run(scene.program(programs.LOG_TOOL), "restore", "--node", node, "--members",
                         "1,2,3", scene.path("cluster.backup"), scene.path(f"log-{node}"))
        assert done.code == 0, done.tail()
    cluster = members.Members(scene, (1, 2, 3))
    agent_data.resume(scene, 2, "agents", release.level)
    gateway_data.resume(cluster.connect(3), "gateway", release.level)


def joined_machines_start_and_admit_another(release: Release, scene: Scene) -> None:
    release.unpack("joined", scene.path("saved"))
    joined_data.resume(joined_data.load(scene, scene.path("saved")), release.has_issuers)


# With the archive that each one opens.
CHECKS = {agents_resume_their_work: "agents", nats_clients_resume_their_work: "gateway",
          byzantine_voters_resume: "byzantine", a_backup_is_restored: "byzantine",
          a_cluster_backup_is_restored: "backup",
          joined_machines_start_and_admit_another: "joined"}

if __name__ == "__main__":
    globals().update({
        f"test_{check.__name__}_from_{release.commit}": functools.partial(check, release)
        for release in released.RELEASES
        for check, archive in CHECKS.items() if release.has_archive(archive)})
    main(sys.modules[__name__])

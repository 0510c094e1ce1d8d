#!/usr/bin/env python3
"""This build opens the streams, jobs, gateway data, backups and node directories that releases
wrote, and the work in them continues."""
import functools
import sys

import agent_data
import byzantine_data
import cpp_programs
import gateway_data
import joined_data
import members
import released  # also finds harness
from harness import Scene, main, programs
from released import BATCHES, Release


def agents_resume_their_work(release: Release, scene: Scene) -> None:
    release.unpack("agents", scene.directory)
    cluster = members.Members(scene, [1])
    for batch in BATCHES:
        if release.has_level_4:
            agent_data.run_job_client(scene, "resume", 1, batch)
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
        gateway_data.resume(cluster.connect(1), batch, release.has_level_4)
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
    agent_data.run_job_client(scene, "resume", 1, "agents")
    agent_data.resume(scene, 2, "agents")
    gateway_data.resume(cluster.connect(3), "gateway", at_level_4=True)


def joined_machines_start_and_admit_another(release: Release, scene: Scene) -> None:
    release.unpack("joined", scene.path("saved"))
    joined_data.resume(joined_data.load(scene, scene.path("saved")))


def the_cpp_program_passes(release: Release, scene: Scene) -> None:
    cpp_programs.run(release, scene, scene)


WITH_AGENTS = (agents_resume_their_work, nats_clients_resume_their_work, byzantine_voters_resume,
               a_backup_is_restored)
WITH_LEVEL_4 = (a_cluster_backup_is_restored, joined_machines_start_and_admit_another,
                the_cpp_program_passes)

if __name__ == "__main__":
    globals().update({
        f"test_{check.__name__}_from_{release.commit}": functools.partial(check, release)
        for release in released.RELEASES
        for check in WITH_AGENTS * release.has_agents + WITH_LEVEL_4 * release.has_level_4})
    main(sys.modules[__name__])

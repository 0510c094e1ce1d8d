#!/usr/bin/env python3
"""What worked with a release works with this build: its configurations, its log, its programs, and
the names that other programs use. The first argument is the release's commit."""
import glob
import sys

import agent_surface
import released  # also finds harness and local_cluster
import surface
from first_program import FirstRegistry
from harness import Scene, main, programs
from released import differences

RELEASE = released.FIRST


def test_configurations_mean_the_same(scene: Scene) -> None:
    paths = glob.glob(RELEASE.path_of("configurations/*.json"))
    assert paths
    for path in paths:
        for program in (programs.DATAPLANE, programs.CONTROL):
            checked = scene.run(*programs.node(scene.build, program, path), "--check")
            assert checked.code == 0, checked.tail()
        printed = scene.run(*programs.node(scene.build, programs.DATAPLANE, path), "--print-config")
        found = list(differences(RELEASE.read_json(path), printed.json()))
        assert not found, "\n".join([path, *found])


def test_a_log_gives_what_was_written(scene: Scene) -> None:
    cluster = released.Cluster(scene, RELEASE)
    expected = RELEASE.read_json("log.json")
    for _ in range(2):
        keys = cluster.ask("registry", "range", "--json").json()["keys"]
        assert not list(differences(expected["keys"], keys)), keys
        registry = FirstRegistry(cluster.library(1), cluster.socket(1))
        assert registry.read(10) == [tuple(entry) for entry in expected["entries"]]
        registry.close()
        cluster.nodes[1].end()
        verified = scene.run(scene.program(programs.LOG_TOOL), "verify", scene.path("log"))
        assert verified.code == 0, verified.tail()
        cluster.start(1)
        cluster.await_leader()


def test_programs_exchange_messages(scene: Scene) -> None:
    released.exchange_messages(released.Cluster(scene, RELEASE))


def test_no_name_is_gone(scene: Scene) -> None:
    names = set(surface.read_names(RELEASE.path_of("surface.txt")))
    gone = names - surface.collect(released.Cluster(scene, RELEASE))
    if RELEASE.has_agents:
        scene.stop()
        gone -= agent_surface.collect(scene.build)
    assert not gone, "\n".join(["no longer there:", *sorted(gone)])


if __name__ == "__main__":
    RELEASE = released.Release(sys.argv.pop(1))
    main(sys.modules[__name__])

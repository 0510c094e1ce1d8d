#!/usr/bin/env python3
"""What worked with each release works with this build: its configurations, its log, its programs,
and the names that other programs use."""
import functools
import glob
import sys

import agent_surface
import released  # also finds harness and local_cluster
import surface
from first_program import FirstRegistry
from harness import Scene, main, programs
from released import RELEASES, Release, differences


def configurations_mean_the_same(release: Release, scene: Scene) -> None:
    paths = glob.glob(release.path_of("configurations/*.json"))
    assert paths
    for path in paths:
        for program in (programs.DATAPLANE, programs.CONTROL):
            checked = scene.run(*programs.node(scene.build, program, path), "--check")
            assert checked.code == 0, checked.tail()
        printed = scene.run(*programs.node(scene.build, programs.DATAPLANE, path), "--print-config")
        found = list(differences(release.read_json(path), printed.json()))
        assert not found, "\n".join([path, *found])


def a_log_gives_what_was_written(release: Release, scene: Scene) -> None:
    cluster = released.Cluster(scene, release)
    expected = release.read_json("log.json")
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


def programs_exchange_messages(release: Release, scene: Scene) -> None:
    released.exchange_messages(released.Cluster(scene, release))


def test_no_name_of_any_release_is_gone(scene: Scene) -> None:
    found = surface.collect(released.Cluster(scene, RELEASES[-1]))
    scene.stop()
    found |= agent_surface.collect(scene.build)
    gone = [f"{release.commit}: {name}" for release in RELEASES
            for name in surface.read_names(release.path_of("surface.txt")) if name not in found]
    assert not gone, "\n".join(["no longer there:", *gone])


if __name__ == "__main__":
    globals().update({
        f"test_{check.__name__}_from_{release.commit}": functools.partial(check, release)
        for release in RELEASES
        for check in (configurations_mean_the_same, a_log_gives_what_was_written,
                      programs_exchange_messages)})
    main(sys.modules[__name__])

#!/usr/bin/env python3
"""This build opens the configurations and the log of each release. It keeps the names that programs
of the latest release use, and runs those programs."""
import functools
import glob
import sys

import agent_surface
import recorded_programs
import released  # also finds harness and local_cluster
import surface
from harness import Scene, main, programs, wait
from released import LATEST, RELEASES, Release, differences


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
        assert released.ordered_log(scene, 1) == expected["entries"]
        wait(lambda: cluster.ask("ping", "2", "--count", "1").code == 0, 20, "node 2 to answer")
        cluster.member.end()
        verified = scene.run(scene.program(programs.LOG_TOOL), "verify", scene.path("log"))
        assert verified.code == 0, verified.tail()
        cluster.member = scene.dataplane(cluster.config(1))
        cluster.await_leader()


def test_no_name_is_gone(scene: Scene) -> None:
    found = surface.collect(released.Cluster(scene, LATEST))
    scene.stop()
    found |= agent_surface.collect(scene.build)
    gone = [name for name in surface.read_names(LATEST.path_of("surface.txt")) if name not in found]
    assert not gone, "\n".join(["no longer there:", *gone])


def test_the_programs_in_c_and_python_pass(scene: Scene) -> None:
    recorded_programs.run_attached(scene, scene)


def test_the_program_in_cpp_passes(scene: Scene) -> None:
    recorded_programs.run_embedded(scene, scene)


if __name__ == "__main__":
    globals().update({
        f"test_{check.__name__}_from_{release.commit}": functools.partial(check, release)
        for release in RELEASES
        for check in (configurations_mean_the_same, a_log_gives_what_was_written)})
    main(sys.modules[__name__])

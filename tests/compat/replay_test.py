#!/usr/bin/env python3
"""Each log that a release wrote replays to a fixed digest, which a released build computed. If one
changes, an old entry does something else now: see consensus/machine/rules.h."""
import functools
import pathlib
import sys

import released  # also finds harness
from harness import Scene, main
from released import Release

ARCHIVES = ("log", "agents", "gateway", "byzantine", "joined")


def replay_all(release: Release, scene: Scene) -> dict[str, str]:
    """The result of each node's directory, by its path in the archives."""
    for archive in filter(release.has_archive, ARCHIVES):
        release.unpack(archive, scene.path(archive))
    results = {}
    for identity in sorted(pathlib.Path(scene.directory).rglob("identity")):
        done = scene.run(scene.program("tests/compat/replay"), identity.parent)
        assert done.code == 0, done.tail()
        results[str(identity.parent.relative_to(scene.directory))] = done.text().strip()
    return results


def logs_replay_to_their_digests(release: Release, scene: Scene) -> None:
    found = replay_all(release, scene)
    assert found == release.read_json("digests.json"), found


if __name__ == "__main__":
    globals().update({
        f"test_logs_of_{release.commit}_replay_to_their_digests":
        functools.partial(logs_replay_to_their_digests, release) for release in released.RELEASES})
    main(sys.modules[__name__])

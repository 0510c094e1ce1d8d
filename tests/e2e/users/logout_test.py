#!/usr/bin/env python3
"""A deployment outlives its user's session, and cleaners of /var/tmp. One that has lost its folder
is shown and ended all the same."""
from __future__ import annotations

import os
import shutil
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from person import Person
import harness

# Everything is too old here, whatever its age. /var/tmp is the test's own.
TIDY = "q /var/tmp 1777 root root 0\n"


def test_where_a_cleaner_removed_the_folder_the_processes_are_shown_and_ended(
        scene: harness.Scene) -> None:
    person = Person(scene)
    place = f"{person.tmp}/ringroad-{person.id}"
    person.deploy("deploy")
    assert "1 node" in person.deploy("status").text()
    assert person.ask("node", "show").code == 0
    before = len(person.processes())
    with harness.paused(*person.processes()):
        shutil.rmtree(place)
    for command in (("status",), ("start", "1")):
        lost = person.deploy(*command, code=3).text()
        assert f"{before} of its processes run on" in lost and "destroy" in lost, lost
    assert "of its processes run on" in person.deploy("deploy", code=1).text()
    os.makedirs(place, exist_ok=True)
    os.chown(place, person.id, person.id)
    with open(f"{place}/node-1-trust.txt", "a", encoding="ascii"):
        pass  # as a node writes it when its TLS directory is gone
    person.deploy("destroy")
    assert not person.processes() and not os.path.exists(place), list(os.walk(place))


def test_logout_and_a_cleaner_take_nothing_from_a_running_deployment(scene: harness.Scene) -> None:
    person = Person(scene)
    person.deploy("deploy")
    person.ask("registry", "put", "greeting", "hello")
    shutil.rmtree(person.session)
    if shutil.which("systemd-tmpfiles"):
        for name in ("old", f"ringroad-{person.id}/deployment/old"):
            with open(os.path.join(person.tmp, name), "w", encoding="ascii") as file:
                file.write("old")
        with open(scene.path("tidy.conf"), "w", encoding="ascii") as file:
            file.write(TIDY)
        scene.run("systemd-tmpfiles", "--clean", scene.path("tidy.conf"), prefix=person.inside)
        assert os.listdir(person.tmp) == [f"ringroad-{person.id}"], "it tidied nothing"
        with open(scene.path("tidy.conf"), "w", encoding="ascii") as file:
            file.write(f"d /var/tmp/ringroad-{person.id}/deployment - - - 0\n")
        scene.run("systemd-tmpfiles", "--clean", scene.path("tidy.conf"), prefix=person.inside)
        assert not os.path.exists(f"{person.tmp}/ringroad-{person.id}/deployment/old")
    person.deploy("restart", 1, way="cron")
    assert person.ask("registry", "get", "greeting", way="cron").out == ["hello"]
    person.deploy("destroy", way="cron")
    assert not person.processes()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

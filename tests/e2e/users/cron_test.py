#!/usr/bin/env python3
"""A cluster that a user deployed in a session is found from cron, su and sudo as well. All programs
and the script follow one rule."""
from __future__ import annotations

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from person import WAYS, Person
import harness
from local_cluster.programs import GENERATOR

CLIENT = os.path.join(harness.TREE, "tools", "python")
PYTHON = "import ringroad; ringroad.Registry(1).put('from/python', b'found')"
# Leaves a socket as a killed process does, or stays and answers nothing.
SOCKET = """import signal, socket, sys
held = socket.socket(socket.AF_UNIX)
held.bind(sys.argv[1])
if sys.argv[2:]:
    held.listen()
    print("listens", flush=True)
    signal.pause()
"""


def every_program_finds_the_node(person: Person, way: str) -> None:
    assert person.ask("registry", "get", "greeting", way=way).out == ["hello"]
    library = os.path.join(os.path.abspath(person.scene.build), "dataplane/client")
    person.run(way, "/usr/bin/python3", "-B", "-c", PYTHON,
               variables=(f"PYTHONPATH={CLIENT}", f"LD_LIBRARY_PATH={library}"))
    person.run(way, os.path.abspath(person.scene.program(GENERATOR)), "consensus", "--duration",
               "100ms", "--depth", 2)


def under_sudo_the_running_nodes_of_the_system_go_first(person: Person) -> None:
    """The user's node 1 runs. /run is the test's own."""
    def asked() -> str:
        return person.ask("node", "show", "--timeout", "0.1", way="sudo", code=None).text()

    person.run("sudo", "mount", "-t", "tmpfs", "tmpfs", "/run")
    person.run("sudo", "mkdir", "/run/ringroad", "/var/tmp/ringroad-0")
    person.run("sudo", sys.executable, "-c", SOCKET, "/var/tmp/ringroad-0/node-5-control.sock")
    with person.scene.start("system", sys.executable, "-c", SOCKET,
                            "/run/ringroad/node-7-control.sock", "stay",
                            prefix=person.inside) as system:
        system.wait_for("listens")
        assert "ringroad: node 7" in (said := asked()), said
    assert person.ask("registry", "get", "greeting", way="sudo").out == ["hello"]
    person.run("sudo", "rm", "-r", "/run/ringroad/node-7-control.sock", "/var/tmp/ringroad-0")


def test_a_cluster_is_found_by_its_user_from_everywhere(scene: harness.Scene) -> None:
    person = Person(scene)
    shown = person.deploy("deploy")
    assert "export RINGROAD_RUNTIME_DIR" not in shown.text(), shown.tail()
    person.ask("registry", "put", "greeting", "hello")
    for way in WAYS:
        every_program_finds_the_node(person, way)
        if way != "sudo":
            assert "1 node" in person.deploy("status", way=way).text()
            again = person.deploy("deploy", way=way, code=1)
            assert "is deployed in /var/tmp/ringroad-" in again.text(), again.tail()
    refused = person.deploy("status", way="sudo", code=1)
    assert "belongs to somebody else" in refused.text() and f"as user {person.id}" in refused.text()
    left = person.ask("registry", "range", "gen/", "-j").json()
    assert left["keys"] == [], f"the generator left keys: {left}"
    under_sudo_the_running_nodes_of_the_system_go_first(person)

    # Looked for in another folder, the cluster is named.
    other = ("RINGROAD_RUNTIME_DIR=/var/tmp/other",)
    place = f"/var/tmp/ringroad-{person.id}"
    said = person.ask("cluster", "status", code=4, variables=other).text()
    assert said.endswith(f"export RINGROAD_RUNTIME_DIR={place}"), said
    assert "fix: systemctl start" in said, said
    said = person.deploy("status", code=3, variables=other).text()
    assert f"status --directory {place}/deployment" in said and "--cluster-size" not in said, said
    person.deploy("destroy", way="cron")
    assert not person.processes() and not os.listdir(person.tmp)


def test_programs_name_the_folder_of_a_cluster_that_is_elsewhere(scene: harness.Scene) -> None:
    person = Person(scene)
    advice = "export RINGROAD_RUNTIME_DIR=/var/tmp/mine"
    assert advice in person.deploy("deploy", "--directory", "/var/tmp/mine").text()
    for node in ((), ("--node", 1)):
        said = person.ask("node", "show", *node, code=4).text()
        assert said.endswith(advice), said
    person.ask("node", "show", variables=advice.split()[1:])


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

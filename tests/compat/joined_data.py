"""The directories of three machines that formed a cluster with init and join.

Their certificates expire, so the machines' clocks are set back to the time of the recording. The
user's id and the paths of the programs are variables in the stored files.
"""
import os
import pathlib
import shutil

import released  # also finds the modules below
from harness import TREE
from machines import Network, check_work

IDS = (1, 2, 3)


def create(scene):
    """Returns the machines. They run the scene's build, with the scripts of its source tree."""
    network = Network(scene, tree=released.source_of(scene.build))
    first, *others = machines = [network.add() for _ in IDS]
    first.run("ringroad-deploy init --name joined")
    for machine in others:
        machine.join(first.invite())
    for machine in others:
        machine.eventually("test -s $DIR/tls/ca/ca.key")  # its issuing key
    first.run("ringroad registry put color green --timeout 60; ringroad queue submit kept before")
    return machines


def directory_of(machine):
    return f"/proc/{machine.pid}/root{machine.folder}"


def variables(machine, tree):
    return {"@BUILD@": os.path.abspath(machine.scene.build), "@TREE@": tree,
            "@SOCKETS@": os.path.dirname(machine.folder)}


def replace_texts(directory, pairs):
    for path in (pathlib.Path(directory, "deployment"), *pathlib.Path(directory).glob("*.json")):
        text = path.read_text()
        for old, new in pairs:
            text = text.replace(old, new)
        path.write_text(text)


def save(machines, folder):
    """Kills the machines, and copies their directories without the programs' output."""
    for machine in machines:
        machine.kill()
    for node, machine in zip(IDS, machines):
        shutil.copytree(directory_of(machine), f"{folder}/{node}",
                        ignore=shutil.ignore_patterns("*-dataplane.log", "*-control.log", "dpdk"))
        names = variables(machine, released.source_of(machine.scene.build))
        replace_texts(f"{folder}/{node}", [(text, name) for name, text in names.items()])
    released.save_time(folder)


def load(scene, folder):
    """Returns running machines with the saved directories."""
    network = Network(scene)
    network.environment += map("=".join, released.clock_environment(scene, folder).items())
    machines = [network.add() for _ in IDS]
    for node, machine in zip(IDS, machines):
        sockets = os.path.dirname(machine.folder)
        replace_texts(f"{folder}/{node}", variables(machine, TREE).items())
        machine.as_root(f"mkdir -m 700 {sockets}", f"cp -a {folder}/{node} {machine.folder}",
                        f"chown -R {network.user}:{network.user} {sockets}")
    for starting in [machine.start("ringroad-deploy start") for machine in machines]:
        assert starting.finish(200) == 0, starting.tail()
    return machines


def resume(machines, has_issuers=True):
    """The data is there, links are encrypted, and a stored issuing key admits a new machine."""
    first, second, third = machines
    assert second.members() == (list(IDS), [])
    assert third.run("ringroad registry get color --timeout 60").out == ["green"]
    assert third.run("ringroad queue take kept -c 1").out == ["before"]
    new = first.network.add()
    new.join((third if has_issuers else first).invite())
    check_work(new, second)
    new.eventually("ringroad cluster status")
    assert [link["cipher"] for link in new.run("ringroad link show -j").json()["links"]] == [
        "aes-256-gcm"] * len(IDS)

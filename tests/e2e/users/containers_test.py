#!/usr/bin/env python3
"""A node as containers have it: its configuration is a mount, its key is a read-only secret, and a
control group limits its CPU time and memory."""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from person import Person
import harness
from deployment import SCRIPT, Deployment
from local_cluster.programs import CLI, DATAPLANE

GROUPS = "/sys/fs/cgroup"
# By controller: the file of its limit in version 1 of control groups, and in version 2.
LIMITS = {"cpu": ("cpu.cfs_quota_us", "cpu.max"), "memory": ("memory.limit_in_bytes", "memory.max")}
# Its arguments are a group's folder, and a command that it runs in that group.
ENTER = ("sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"')


def test_a_node_runs_on_a_mounted_configuration_and_a_read_only_key(scene: harness.Scene) -> None:
    person = Person(scene)
    person.deploy("deploy")
    person.deploy("stop", 1, "control")
    inside = f"/var/tmp/ringroad-{person.id}/deployment"
    outside = f"{person.tmp}/ringroad-{person.id}/deployment"
    key = f"{outside}/tls/node-1/node.key"
    os.chown(key, 0, person.id)
    for options, name in (("bind", "node-1.json"), ("bind,ro", "tls/node-1")):
        person.run("sudo", "mount", "-o", options, f"{inside}/{name}", f"{inside}/{name}")

    log = pathlib.Path(f"{outside}/logs/node-1-control.log")
    for mode, text in ((0o444, "fix: mount it with mode 0440"), (0o440, "certificate read")):
        os.chmod(key, mode)
        before = len(log.read_bytes())
        person.deploy("restart", 1, "control")
        harness.wait(lambda: text.encode() in log.read_bytes()[before:], 60, f"{text!r} in the log")

    with open(f"{outside}/node-1.json", encoding="utf-8") as file:
        wanted = json.load(file)
    wanted["control"]["log"] = {"level": "debug"}
    with open(f"{outside}/wanted.json", "w", encoding="utf-8") as file:
        json.dump(wanted, file)
    os.chown(f"{outside}/wanted.json", person.id, person.id)
    person.ask("config", "apply", f"{inside}/wanted.json")
    kept = person.run("cron", "cat", f"{inside}/node-1.json").json()
    assert kept["control"]["log"]["level"] == "debug", kept


def make_group(scene: harness.Scene, controller: str, limit: int) -> str:
    """Makes one within the test's own, whose limits go on holding. Returns its limit's file."""
    with open("/proc/self/cgroup", encoding="utf-8") as file:
        own = {name: path for _, names, path in (line.strip().split(":", 2) for line in file)
               for name in names.split(",")}
    is_first = controller in own
    parent = f"{GROUPS}/{controller}{own[controller]}" if is_first else GROUPS + own.get("", "/")
    folder = os.path.realpath(f"{parent}/ringroad-test-{os.getpid()}")
    path = f"{folder}/{LIMITS[controller][not is_first]}"
    try:
        if not os.path.isdir(folder):
            os.mkdir(folder)
            scene.at_end.callback(harness.wait, lambda: remove(folder), 60, f"{folder} to be empty")
        set_limit(path, limit)
    except OSError as error:
        raise harness.Skip(f"no control group of its own for {controller}: {error}") from None
    return path


def set_limit(path: str, limit: int) -> None:
    with open(path, "r+", encoding="ascii") as file:
        file.write(str(limit))


def remove(folder: str) -> bool:
    with contextlib.suppress(OSError):
        os.rmdir(folder)
    return not os.path.exists(folder)


def test_the_limits_of_a_control_group_are_named(scene: harness.Scene) -> None:
    cpu, memory = make_group(scene, "cpu", 150_000), make_group(scene, "memory", 1 << 29)
    limited = (*ENTER, os.path.dirname(cpu), *ENTER, os.path.dirname(memory))
    with Deployment(scene, scene.build) as deployment:
        deployed = scene.run(SCRIPT, "deploy", "--cluster-size", 1, "--huge-pages", 0, "--build",
                             scene.build, "--patience", 60, seconds=200, prefix=limited)
        assert deployed.code == 0, deployed.tail()
        # The doctor is outside, and tells the limits of the dataplane.
        findings = scene.run(scene.program(CLI), "doctor", "-j").json()["findings"]
        said = str([one for one in findings if one["subject"] == "cgroup"])
        for text in ("1.50 CPUs' time is allowed", f"sudo tee {cpu}", "B of memory are allowed"):
            assert text in said, said
        config = deployment.path("node-1.json")
        deployment.succeed("stop", "1")
        deployment.succeed("stop", "fabric")

        deployment.edit(1, lambda held: dict(held, memory={"mode": "none", "buffers": 1 << 20}))
        refused = scene.run(scene.program(DATAPLANE), "--config", config, prefix=limited)
        assert refused.code == 1 and f"the limit in {memory} leaves" in refused.text(), \
            refused.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

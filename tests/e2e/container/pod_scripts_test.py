#!/usr/bin/env python3
"""The start script and the dataplane's probe of the Kubernetes manifests, without a container."""
import json
import os
import pathlib
import re
import signal
import sys

from engine import harness, manifest
from local_cluster.program import Program


def use_programs(scene: harness.Scene, **scripts: str) -> None:
    """Puts shell scripts of these names first in PATH."""
    folder = pathlib.Path(scene.path("bin"))
    folder.mkdir()
    for name, text in scripts.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    scene.environment["PATH"] = f"{folder}:{os.environ['PATH']}"


def test_a_pod_listens_in_its_family_and_makes_a_log_only_if_listed(scene: harness.Scene) -> None:
    documents, root = manifest("statefulset"), pathlib.Path(scene.path("pod"))
    pod = documents["StatefulSet"]["spec"]["template"]["spec"]
    (volume,) = (one["configMap"] for one in pod["volumes"] if one["name"] == "new-logs")
    assert volume["optional"] and volume["name"] != documents["ConfigMap"]["metadata"]["name"]
    mounts = {one["name"]: one["mountPath"] for one in pod["containers"][0]["volumeMounts"]}
    for path in mounts.values():
        os.makedirs(f"{root}{path}")
    (root / "certificates/ca.pem").touch()
    for name, text in documents["ConfigMap"]["data"].items():
        moved = re.sub(f"(?<=[ >])(?={'|'.join(mounts.values())})", str(root), text)
        (root / "template" / name).write_text(moved)
    use_programs(scene, getent='echo "$POD_IP STREAM"', **{
        "ringroad-log": "echo formatted",
        "ringroad-dataplane": f'exec {scene.program(harness.programs.CLI)} config check "$2"'})

    def start(address: str) -> Program:
        done = scene.run("env", "POD=ringroad-2", f"POD_IP={address}", "sh",
                         root / "template/dataplane.sh")
        assert done.code == 0, done.tail()
        return done

    for address, listen in (("10.1.2.3", "0.0.0.0:9090"), ("fd00:1::3", "[::]:9090")):
        said = start(address).text()
        assert "formatted" not in said and f"create configmap {volume['name']} " in said, said
        config = json.loads((root / "etc/ringroad/node.json").read_text())
        assert config["metrics"]["listen"] == listen, config
    for nodes, formats in (("1 3 12", False), ("2 3", False), ("2", True), ("1 2 3", True)):
        pathlib.Path(f"{root}{mounts['new-logs']}/nodes").write_text(nodes)
        assert ("formatted" in start("10.1.2.3").out) == formats, nodes
    os.makedirs(root / "var/lib/ringroad/log/identity")
    assert "formatted" not in start("10.1.2.3").out


def test_the_probe_fails_for_a_stuck_dataplane_and_for_nothing_else(scene: harness.Scene) -> None:
    probe, other = (
        manifest(kind.lower())[kind]["spec"]["template"]["spec"]["containers"][0]["livenessProbe"]
        for kind in ("StatefulSet", "DaemonSet"))
    assert probe == other
    use_programs(scene, ringroad=f'exec {scene.program(harness.programs.CLI)} "$@"')
    scene.environment["RINGROAD_NODE"] = socket = scene.path("node-1-control.sock")

    def passes() -> bool:
        return scene.run(*probe["exec"]["command"]).code == 0

    assert passes(), "without a control process"
    config = scene.config(1, [1], control={"socket": socket}, metrics={"listen": ""})
    control = scene.control(config)
    assert passes(), "while the dataplane starts"
    scene.fabric(2)
    dataplane = scene.dataplane(config)
    control.wait_for("attached to the dataplane")
    harness.wait(passes, 30, "the probe to pass")
    dataplane.kill(signal.SIGSTOP)
    try:
        harness.wait(lambda: not passes(), 30, "the probe to fail")
    finally:
        dataplane.kill(signal.SIGCONT)
    harness.wait(passes, 30, "the probe to pass again")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""The scripts and probes of the Kubernetes manifests, and `update`, without a container."""
import json
import os
import pathlib
import re
import shutil
import signal
import struct
import sys
import typing

from engine import containers, harness, manifest
from local_cluster.program import Program

sys.path.append(f"{harness.TREE}/tests/e2e/deploy")
from machines import Network

DOCUMENTS = manifest("statefulset")
DATAPLANE, CONTROL = containers(DOCUMENTS["StatefulSet"]["spec"]["template"]["spec"])
DAEMON, _ = containers(manifest("daemonset")["DaemonSet"]["spec"]["template"]["spec"])
NODES = (1, 2, 3)


def use_programs(scene: harness.Scene, **scripts: str) -> None:
    """Puts shell scripts of these names first in PATH, and then the build's programs."""
    folder = pathlib.Path(scene.path("scripts"))
    folder.mkdir()
    for name, text in scripts.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    scene.environment["PATH"] = f"{folder}:{os.path.abspath(scene.build)}/bin:{os.environ['PATH']}"


def succeed(scene: harness.Scene, *command: object) -> Program:
    done = scene.run(*command)
    assert done.code == 0, done.tail()
    return done


def moved(text: str, root: pathlib.Path, *mounters: dict[str, typing.Any]) -> str:
    """The script, with the volumes of these containers under `root`."""
    mounts = {one["mountPath"] for container in mounters for one in container["volumeMounts"]}
    for path in mounts:
        os.makedirs(f"{root}{path}", exist_ok=True)
    return re.sub(f"(?<=[ <>=])(?={'|'.join(mounts)})", str(root), text)


class Pod:
    """A pod of the StatefulSet. Its volumes are directories under `root`."""

    def __init__(self, scene: harness.Scene, node: int) -> None:
        self.scene, self.node, self.root = scene, node, pathlib.Path(scene.path(f"pod-{node}"))
        self.data, self.running = self.root / "var/lib/ringroad", list[Program]()
        for name, text in DOCUMENTS["ConfigMap"]["data"].items():
            text = moved(text, self.root, DATAPLANE, CONTROL)
            (self.root / "template" / name).write_text(text)
        self.mount_secret()

    def mount_secret(self) -> None:
        for source, volume in ((f"node-{self.node}", "certificates"), ("ca", "authority")):
            shutil.copytree(self.scene.path(f"secret/{source}"), self.root / volume,
                            dirs_exist_ok=True)

    def command(self, container: dict[str, typing.Any], *variables: str) -> list[str]:
        return ["env", f"POD=ringroad-{self.node}", *variables,
                f"RINGROAD_RUNTIME_DIR={self.root}/run/ringroad",
                *(moved(f" {word}", self.root, DATAPLANE)[1:] for word in container["command"])]

    def prepare(self, address: str = "10.1.2.3", card: str = "") -> typing.Any:
        """Runs the start script, and returns the configuration that it leaves."""
        succeed(self.scene, *self.command(DATAPLANE, f"POD_IP={address}",
                                          f"PCIDEVICE_EXAMPLE_COM_RINGROAD={card}"))
        return json.loads((self.data / "node.json").read_text())

    def ask(self, *words: object) -> Program:
        return self.scene.run("env", f"RINGROAD_RUNTIME_DIR={self.root}/run/ringroad", "ringroad",
                              *words)

    def delete(self) -> None:
        for program in reversed(self.running):
            program.end()
        shutil.rmtree(self.root / "run/ringroad")


def pod_without_a_dataplane(scene: harness.Scene) -> Pod:
    use_programs(scene, getent='echo "$POD_IP STREAM"',
                 **{"ringroad-dataplane": 'exec ringroad config check "$2"'})
    succeed(scene, "ringroad", "cert", "create", "--nodes", "2", scene.path("secret"))
    return Pod(scene, 2)


def test_a_start_sets_only_the_keys_of_the_pod_and_the_template(scene: harness.Scene) -> None:
    pod = pod_without_a_dataplane(scene)
    template = pod.root / "template/settings"
    original = template.read_text()
    template.write_text(original + "/local_node/name old\n/local_node/region old\n")
    assert pod.prepare()["metrics"]["listen"] == "0.0.0.0:9090"
    succeed(scene, "ringroad", "config", "set", "/local_node/zone", "b", "--config",
            pod.data / "node.json")

    template.write_text(original + "/local_node/name new\n")
    config = pod.prepare("fd00:1::3")
    assert config["local_node"] == {"node_id": 2, "bind_address": "fd00:1::3", "zone": "b",
                                    "name": "new"}, config
    assert config["metrics"]["listen"] == "[::]:9090", config
    assert config["discovery"] == {"addresses": ["fd00:1::3"]}, config

    template.write_text(original + "/local_node/name newer\n/limits/nonsense 1\n")
    assert scene.run(*pod.command(DATAPLANE, "POD_IP=10.1.2.3")).code != 0
    assert json.loads((pod.data / "node.json").read_text()) == config

    template.write_text(original)
    config = pod.prepare(card="0000:3b:02.0")
    assert config["ports"][0]["device"] == "0000:3b:02.0" and not config.get("discovery"), config
    assert [peer["node_id"] for peer in config["cluster_nodes"]] == [1, 3], config
    assert "cluster_nodes" not in pod.prepare()


def test_an_empty_volume_founds_a_cluster_only_with_the_config_map(scene: harness.Scene) -> None:
    pod = pod_without_a_dataplane(scene)
    for nodes, founds in (("", False), ("2", False), ("2 3", False), ("1 2 3", True)):
        if nodes:
            (pod.root / "new-logs/nodes").write_text(nodes)
        said = succeed(scene, *pod.command(DATAPLANE, "POD_IP=10.1.2.3")).text()
        assert ("first members 1, 2, 3" if founds else "to be added") in said, said
        shutil.rmtree(pod.data / "log")


def test_the_secret_replaces_a_renewed_certificate_only_when_it_changes(
        scene: harness.Scene) -> None:
    pod = pod_without_a_dataplane(scene)
    pod.prepare()
    own = pod.data / "tls/node.pem"
    own.write_text(renewed := own.read_text() + "\n")
    pod.prepare()
    assert own.read_text() == renewed
    succeed(scene, "ringroad", "cert", "renew", scene.path("secret"))
    pod.mount_secret()
    pod.prepare()
    assert own.read_text() == (pod.root / "certificates/node.pem").read_text()
    assert (pod.data / "authority/ca.key").is_symlink()
    assert "authority" not in [one["name"] for one in DATAPLANE["volumeMounts"]]


def test_pods_return_after_months_and_replace_a_lost_volume(scene: harness.Scene) -> None:
    network, clock = Network(scene), pathlib.Path(scene.path("clock"))
    use_programs(scene, getent=f"cat {scene.path('dns')}")
    succeed(scene, "ringroad", "cert", "create", "--nodes", "1-3", scene.path("secret"))
    one, two, three = pods = [Pod(scene, node) for node in NODES]
    library = os.path.abspath(scene.program("tests/e2e/field/libwall_clock.so"))

    def start(*started: Pod) -> None:
        for pod in started:
            machine = network.add()
            with open(scene.path("dns"), "a", encoding="ascii") as file:
                print(machine.ip, file=file)
            variables = f"POD_IP={machine.ip}", f"TEST_CLOCK={clock}", f"LD_PRELOAD={library}"
            pod.running = [scene.start(f"{container['name']}-{pod.node}", prefix=machine.inside,
                                       *pod.command(container, *variables))
                           for container in (DATAPLANE, CONTROL)]

    def eventually(pod: Pod, *words: object) -> Program:
        return harness.wait(lambda: (done := pod.ask(*words)).code == 0 and done, 120, str(words))

    clock.write_bytes(struct.pack("q", 0))
    for pod in pods:
        (pod.root / "new-logs/nodes").write_text("1 2 3")
        (pod.root / "authority/ca.key").unlink()  # as in the secret of 0.5.0
    start(*pods)
    eventually(one, "registry", "put", "color", "red")

    for pod in pods:
        (pod.root / "new-logs/nodes").unlink()
        pod.delete()
        pod.mount_secret()
    clock.write_bytes(struct.pack("q", 200 * 86_400))
    start(*pods)
    assert eventually(three, "registry", "get", "color").out == ["red"]
    eventually(one, "cluster", "status")

    two.delete()
    shutil.rmtree(two.data)
    start(two)
    two.running[0].wait_for("node 1 is up")
    eventually(one, "cluster", "remove", 2, "--keep-access")
    two.delete()
    start(two)
    eventually(one, "cluster", "add", 2)
    eventually(one, "cluster", "promote", 2)
    eventually(one, "cluster", "status")
    assert eventually(two, "registry", "get", "color").out == ["red"]

    succeed(scene, "ringroad", "cert", "revoke", "--ca", scene.path("secret/ca"), "--node", 3)
    one.mount_secret()
    harness.wait((one.data / "tls/crl.pem").exists, 60, "the secret's revocation list")


def test_the_probe_fails_for_a_stuck_dataplane_and_for_nothing_else(scene: harness.Scene) -> None:
    probe = DATAPLANE["livenessProbe"]
    assert probe == DAEMON["livenessProbe"]
    use_programs(scene)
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
    with harness.paused(dataplane.process):
        harness.wait(lambda: not passes(), 30, "the probe to fail")
    harness.wait(passes, 30, "the probe to pass again")


def test_a_pod_of_the_daemon_set_announces_a_restart_only_if_told(scene: harness.Scene) -> None:
    root = pathlib.Path(scene.path("pod"))
    use_programs(scene, **{"ringroad-dataplane": "echo ready; exec sleep 600"})
    start, hook = ([moved(word, root, DAEMON) for word in one["command"]]
                   for one in (DAEMON, DAEMON["lifecycle"]["preStop"]["exec"]))
    config = pathlib.Path(shutil.move(
        scene.config(1, [], ports=[{"kind": "nic", "device": "0000:00:00.0"}]),
        root / "etc/ringroad/node.json"))
    dataplane = scene.start_ready(
        "dataplane", ["env", "PCIDEVICE_EXAMPLE_COM_RINGROAD=0000:3b:02.0", *start])
    assert json.loads(config.read_text())["ports"][0]["device"] == "0000:3b:02.0"
    succeed(scene, *hook)
    assert dataplane.alive()
    (root / "tmp/restart").touch()
    scene.start("hook", *hook)
    assert dataplane.finish() == -signal.SIGUSR2


# A cluster with one outdated pod. It appends each request that matters to the file $CALLS.
KUBECTL = """case $* in
  *disruptionbudget*) echo default ;;
  *can-i*) ;;
  "get statefulset"*) echo 1,1,new,1 ;;
  "get pods"*) grep -qs evicted "$CALLS" && echo ringroad-1,b,new,,True ||
    echo "ringroad-1,a,old,,$READY" ;;
  *dryRun*) exit "$BUDGET" ;;
  *eviction*) [ "$EVICTION" = 0 ] && echo evicted >>"$CALLS" ;;
  *--cancel) echo cancelled >>"$CALLS" ;;
  *may-stop*) [ -z "$INTERRUPT" ] || kill -INT -$PPID; echo asked >>"$CALLS"; exit "$ANSWER" ;;
  *) exit 1 ;;
esac"""


def test_update_evicts_after_a_yes_and_gives_an_unused_turn_back(scene: harness.Scene) -> None:
    use_programs(scene, kubectl=KUBECTL)
    cases = {"": "asked evicted",
             "ANSWER=5": "asked cancelled",
             "ANSWER=5 READY=False": "asked cancelled",
             "ANSWER=1": "asked cancelled",
             "ANSWER=1 READY=False": "asked evicted",  # a pod that cannot answer
             "ANSWER=2": "asked evicted",  # 0.5.0
             "EVICTION=1": "asked cancelled",
             "BUDGET=1": "",
             "INTERRUPT=yes": "asked cancelled"}
    updates = [scene.start(case, "env", "ANSWER=0", "READY=True", "BUDGET=0", "EVICTION=0",
                           f"CALLS={scene.path('calls' + case)}", *case.split(), "setsid",
                           f"{harness.TREE}/tools/packaging/kubernetes/update", "--timeout", 1)
               for case in cases]
    for update, (case, expected) in zip(updates, cases.items()):
        assert (update.finish() == 0) == ("evicted" in expected), update.tail()
        calls = pathlib.Path(scene.path("calls" + case))
        calls.touch()
        assert re.fullmatch(f"({expected} ?)+", " ".join(calls.read_text().split())), case


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""The image of tools/container under Podman, with the least of rights. It takes minutes, and
fetches Debian's packages: so it is no part of tools/test.

The pods of the manifests run here, too. This file stands in for the kubelet, and memif for a card.
"""
import json
import os
import re
import shutil
import sys
import typing

from engine import IMAGE, USER, Engine, containers, harness, manifest
from local_cluster.program import Program

sys.path.append(f"{harness.TREE}/tests/e2e/deploy")
from machines import Network

Json = dict[str, typing.Any]
NODES = (1, 2, 3)
CARD = '"kind": "nic", "device": "\'$card\'"'
MEMIF = '"kind": "memif", "role": "slave", "socket": "/fabric/fabric.sock", "id": \'$card\''


def folder(scene: harness.Scene, name: str, owner: int = 0, mode: int = 0o2777) -> str:
    """By default as the kubelet makes a volume for a pod with a group."""
    path = scene.path(name)
    os.makedirs(path, exist_ok=True)
    os.chown(path, owner, USER)
    os.chmod(path, mode)
    return path


def write(path: str, text: str) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def has_hugepages(mb: int) -> bool:
    with open("/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages", encoding="ascii") as file:
        return 2 * int(file.read()) >= mb


class Pods:
    """Three pods of one template, around a fabric on the host, or on a bridge."""

    def __init__(self, scene: harness.Scene, name: str, template: Json,
                 network: Network | None = None) -> None:
        self.network, self.addresses = network, dict[int, str]()
        self.engine, self.scene, self.name = Engine(scene), scene, name
        self.spec, self.running = template["spec"], dict[int, list[Program]]()
        self.fabric = folder(scene, f"{name}-fabric", mode=0o755)
        scene.start_ready("fabric", harness.programs.fabric(scene.build, len(NODES), self.fabric))
        os.chown(f"{self.fabric}/fabric.sock", USER, USER)
        self.certificates = folder(scene, f"{name}-certificates", USER, 0o700)
        made = self.engine.run([f"--volume={self.certificates}:/out"], "ringroad", "cert", "create",
                               "--nodes", "1-3", "/out")
        assert made.code == 0, made.tail()

    def volume(self, node: int, name: str) -> str:
        return self.scene.path(f"{self.name}-{node}/{name}")

    def start(self, node: int) -> None:
        self.running[node] = []
        wiring = [f"--env=PCIDEVICE_EXAMPLE_COM_RINGROAD={node}"]
        if self.network:  # a new address at each start; /etc/hosts stands for the service
            pod = self.network.add()
            self.addresses[node] = pod.ip
            wiring = [f"--network=ns:/proc/{pod.pid}/ns/net", f"--env=POD_IP={pod.ip}",
                      "--dns=none", "--env=RESOLV_MULTI=on",
                      *(f"--add-host=ringroad:{ip}" for ip in self.addresses.values())]
        for container in containers(self.spec):
            options = [f"--volume={self.fabric}:/fabric", f"--env=POD=ringroad-{node}",
                       *wiring, "--read-only-tmpfs=false"]
            options += [f"--env={one['name']}={one['value']}" for one in container["env"]
                        if "value" in one]
            for mount in container["volumeMounts"]:
                path = self.volume(node, mount["name"])
                if not os.path.exists(path):
                    folder(self.scene, path)
                access = "ro" if mount.get("readOnly") else "rw"
                options.append(f"--volume={path}:{mount['mountPath']}:{access}")
            self.running[node].append(self.engine.start(
                f"{self.name}-{node}-{container['name']}", options, *container["command"]))

    def end(self, node: int) -> None:
        for program in self.running.pop(node):
            self.scene.run(*self.engine.words, "stop", program.name)
            program.finish()
            assert "stopped" in program.text(), program.tail()

    def ask(self, node: int, *words: str) -> Program:
        return self.engine.inside(f"{self.name}-{node}-control", *words)

    def passes(self, node: int, probe: str) -> bool:
        control = self.spec["containers"][-1]
        port, path = control["ports"][0]["containerPort"], control[probe]["httpGet"]["path"]
        fetch = f"import urllib.request; urllib.request.urlopen('http://127.0.0.1:{port}{path}')"
        return self.ask(node, "python3", "-c", fetch).code == 0

    def await_ready(self, nodes: tuple[int, ...] = NODES) -> None:
        for node in nodes:
            for program in self.running[node]:
                program.wait_for("ready")
            for probe in ("livenessProbe", "readinessProbe"):
                harness.wait(lambda node=node, probe=probe: self.passes(node, probe), 60,
                             f"{probe} of pod {node}")


def test_the_image_is_an_archive_of_both_oci_and_docker(scene: harness.Scene) -> None:
    engine = Engine(scene)
    ids = {engine.succeed(*engine.words, "pull", "--quiet", f"{kind}:{engine.image}:{IMAGE}").out[0]
           for kind in ("oci-archive", "docker-archive")}
    assert len(ids) == 1, ids


def test_the_quickstart_ends_with_three_nodes(scene: harness.Scene) -> None:
    done = Engine(scene).run([], "ringroad-quickstart", "--seconds", "1")
    assert done.code == 0 and "it caught up" in done.text(), done.tail()
    assert "frames are encrypted" in done.text(), done.tail()


def test_the_pods_of_the_stateful_set_keep_what_was_written(scene: harness.Scene) -> None:
    check_stateful_set(scene, "udp", Network(scene))


def test_so_they_do_with_cards(scene: harness.Scene) -> None:
    check_stateful_set(scene, "set", None)


def check_stateful_set(scene: harness.Scene, name: str, network: Network | None) -> None:
    documents = manifest("statefulset")
    pods = Pods(scene, name, documents["StatefulSet"]["spec"]["template"], network)
    files = documents["ConfigMap"]["data"]
    assert CARD in files["dataplane.sh"]
    files["dataplane.sh"] = files["dataplane.sh"].replace(CARD, MEMIF).replace(
        "mode huge", "mode huge" if has_hugepages(512) else "mode none")
    for node in NODES:
        template = folder(scene, pods.volume(node, "template"), mode=0o755)
        for name, text in files.items():
            write(f"{template}/{name}", text)
        write(f"{folder(scene, pods.volume(node, 'new-logs'), mode=0o755)}/nodes", "1 2 3")
        for source, volume in ((f"node-{node}", "certificates"), ("ca", "authority")):
            secret = shutil.copytree(f"{pods.certificates}/{source}", pods.volume(node, volume))
            for name in [".", *os.listdir(secret)]:
                os.chown(f"{secret}/{name}", 0, USER)
                os.chmod(f"{secret}/{name}", 0o550 if name == "." else 0o440)
        if node == 2:  # as after an interrupted first start
            folder(scene, pods.volume(node, "data"))
            folder(scene, pods.volume(node, "data/log"), USER, 0o700)
        pods.start(node)
    pods.await_ready()
    print(f"# {re.findall(r'(?m)^memory.*', pods.running[1][0].text())[0]}", flush=True)
    assert pods.ask(1, "ringroad", "registry", "put", "color", "red").code == 0

    for node in NODES:
        os.remove(pods.volume(node, "new-logs/nodes"))
        pods.end(node)
        for name in ("sockets", "tmp"):
            shutil.rmtree(pods.volume(node, name))
    for node in NODES:
        pods.start(node)
    pods.await_ready()
    assert pods.ask(3, "ringroad", "registry", "get", "color").out == ["red"]


def test_programs_of_other_pods_use_the_nodes_of_the_daemon_set(scene: harness.Scene) -> None:
    pods = Pods(scene, "daemon", manifest("daemonset")["DaemonSet"]["spec"]["template"])
    command = pods.spec["containers"][0]["command"]
    command[-1] = command[-1].replace("/ports/0/device", "/ports/0/id")
    for node in NODES:
        settings = folder(scene, pods.volume(node, "settings"), USER, 0o750)
        folder(scene, pods.volume(node, "sockets"), USER, 0o755)
        shutil.copytree(f"{pods.certificates}/node-{node}", f"{settings}/tls")
        pods.engine.succeed("chown", "-R", f"{USER}:{USER}", settings)
        shutil.move(scene.config(node, NODES, sockets="/fabric", host=None,
                                 security={"tls": {"directory": "/etc/ringroad/tls"}},
                                 metrics={"listen": "0.0.0.0:9090"}), f"{settings}/node.json")
        pods.start(node)
    pods.await_ready()

    def beside(node: int) -> list[str]:
        return [f"--volume={pods.volume(node, 'sockets')}:/run/ringroad",
                "--env=RINGROAD_RUNTIME_DIR=/run/ringroad"]

    listener = pods.engine.start("listener", beside(2), "ringroad", "listen", "7", "-c", "1")
    send = ["ringroad", "send", "2", "7", "hello"]
    harness.wait(lambda: pods.engine.run(beside(1), *send).code == 0, 60, "a delivery", listener)
    listener.wait_for("hello")

    findings = json.loads("\n".join(pods.ask(1, "ringroad", "doctor", "--json").out))["findings"]
    advice = [finding["mend"] or "" for finding in findings]
    for line in advice + [line for program in pods.running[1] for line in program.err]:
        assert "on the host: " in line or not re.search("sudo|systemctl|ulimit -", line), line


def test_a_node_without_hugepages_says_what_the_host_must_do(scene: harness.Scene) -> None:
    config = scene.config(1, [], host=None, memory={"mode": "huge", "buffers": 4_000_000})
    os.chmod(config, 0o644)
    refused = Engine(scene).run([f"--volume={config}:/node.json"], "ringroad-dataplane", "--config",
                                "/node.json", "--plan")
    assert "on the host: raise vm.nr_hugepages" in refused.text(), refused.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__], is_isolated=False)

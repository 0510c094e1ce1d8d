#!/usr/bin/env python3
"""A real API server of Kubernetes takes the manifests, and finds no fault in their pods' rights.
With the real controllers, an update keeps the quorum. This file stands in for the kubelets.

It needs kube-apiserver, kube-controller-manager and kubectl in PATH. conda-forge has them:

  micromamba create -y -p /tmp/kubernetes -c conda-forge kubernetes-server kubernetes-client
  PATH=/tmp/kubernetes/bin:$PATH tests/e2e/container/manifests_test.py --build build
"""
import json
import os
import pathlib
import secrets
import shutil
import sys

from engine import harness
from local_cluster.program import Program

MANIFESTS = f"{harness.TREE}/tools/packaging/kubernetes"


def start_server(scene: harness.Scene) -> list[str]:
    """Starts it and its etcd, on loopback. Returns the words of a kubectl that asks it."""
    if not all(map(shutil.which, ("kube-apiserver", "kube-controller-manager", "kubectl", "etcd"))):
        raise harness.Skip("kube-apiserver, kubectl or etcd is missing")
    held = [harness.hold_port() for _ in range(3)]
    store, peers, server = (f"127.0.0.1:{port}" for _, port in held)
    for socket, _ in held:
        socket.close()
    scene.start("etcd", "etcd", "--data-dir", scene.path("etcd"), "--listen-client-urls",
                f"http://{store}", "--advertise-client-urls", f"http://{store}",
                "--listen-peer-urls", f"http://{peers}")
    key, token = scene.path("accounts.key"), secrets.token_hex()
    assert scene.run("openssl", "genrsa", "-out", key, "2048").code == 0
    with open(scene.path("tokens"), "w", encoding="ascii") as file:
        file.write(f"{token},test,test,system:masters\n")
    api = scene.start("api", "kube-apiserver", f"--etcd-servers=http://{store}",
                      "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                      "--endpoint-reconciler-type=none", f"--secure-port={held[2][1]}",
                      f"--cert-dir={scene.path('api')}", f"--token-auth-file={file.name}",
                      f"--service-account-key-file={key}", "--service-account-issuer=test",
                      f"--service-account-signing-key-file={key}",
                      "--service-cluster-ip-range=10.96.0.0/24")
    cluster = {"server": f"https://{server}",
               "certificate-authority": scene.path("api/apiserver.crt")}
    with open(scene.path("kubeconfig"), "w", encoding="utf-8") as file:
        json.dump({"apiVersion": "v1", "kind": "Config", "current-context": "test",
                   "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
                   "clusters": [{"name": "test", "cluster": cluster}],
                   "users": [{"name": "test", "user": {"token": token}}]}, file)
    kubectl = ["kubectl", f"--kubeconfig={file.name}", f"--cache-dir={scene.path('cache')}"]
    harness.wait(lambda: scene.run(*kubectl, "get", "namespace", "default").code == 0, 120,
                 "the API server", api)
    return kubectl


def test_the_api_server_takes_the_manifests(scene: harness.Scene) -> None:
    kubectl = start_server(scene)

    def apply(path: str) -> Program:
        return scene.run(*kubectl, "apply", "--validate=strict", "--filename", path)

    assert scene.run(*kubectl, "label", "namespace", "default",
                     "pod-security.kubernetes.io/warn=restricted").code == 0
    with open(f"{MANIFESTS}/statefulset.yaml", encoding="utf-8") as present:
        with open(scene.path("rolling.yaml"), "w", encoding="utf-8") as earlier:
            earlier.writelines(line for line in present if "updateStrategy" not in line)
    assert apply(earlier.name).code == 0
    taken = apply(f"{MANIFESTS}/statefulset.yaml")
    assert taken.code == 0 and len(taken.out) == 4 and not taken.err, taken.tail()
    taken = scene.run(*kubectl, "patch", "statefulset", "ringroad", "--output=yaml",
                      "--patch-file", f"{MANIFESTS}/cards.patch")
    assert "example.com/ringroad" in taken.text() and not taken.err, taken.tail()
    taken = apply(f"{MANIFESTS}/daemonset.yaml")
    assert taken.code == 0 and len(taken.err) == 1, taken.tail()
    assert taken.err[0].endswith('use restricted volume type "hostPath")'), taken.tail()
    assert '"restricted:latest": restricted volume types (' in taken.err[0], taken.tail()

    with open(f"{MANIFESTS}/daemonset.yaml", encoding="utf-8") as right:
        with open(scene.path("wrong.yaml"), "w", encoding="utf-8") as wrong:
            wrong.write(right.read().replace("readinessProbe", "readyProbe"))
    assert apply(wrong.name).code != 0, "it checks nothing"


class StatefulSet:
    """The manifest under the real controllers. Its pods run nowhere."""

    def __init__(self, scene: harness.Scene) -> None:
        self.scene, self.kubectl = scene, start_server(scene)
        scene.start("controllers", "kube-controller-manager", self.kubectl[1], "--secure-port=0",
                    "--leader-elect=false", "--controllers=statefulset,disruption,serviceaccount")
        self.do("apply", "--filename", f"{MANIFESTS}/statefulset.yaml")
        harness.wait(lambda: len(self.uids()) == 3, 60, "three pods")
        self.first = self.uids()

    def do(self, *words: str) -> Program:
        done = self.scene.run(*self.kubectl, *words)
        assert done.code == 0, done.tail()
        return done

    def uids(self) -> dict[int, str]:
        return {int(pod["metadata"]["name"][-1]): pod["metadata"]["uid"]
                for pod in self.do("get", "pods", "--output=json").json()["items"]}

    def replaced(self) -> set[int]:
        uids = harness.wait(lambda: len(found := self.uids()) == 3 and found, 60, "three pods")
        return {node for node in uids if uids[node] != self.first[node]}

    def report(self, node: int, is_ready: bool) -> None:
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}]}
        self.do("patch", "pod", f"ringroad-{node}", "--subresource=status", "--patch",
                json.dumps({"status": status}))

    def update(self, seconds: int) -> Program:
        """Without a kubelet there is no kubectl exec, so each node says that it may stop."""
        wrapper = pathlib.Path(self.scene.path("kubectl"))
        if not wrapper.exists():
            wrapper.write_text(f'#!/bin/sh\n[ $3 = exec ] || exec {shutil.which("kubectl")} "$@"\n')
            wrapper.chmod(0o755)
        return self.scene.start("update", "env", f"PATH={wrapper.parent}:{os.environ['PATH']}",
                                f"{MANIFESTS}/update", "--timeout", seconds, *self.kubectl[1:])


def test_an_update_replaces_a_pod_only_while_all_others_are_ready(scene: harness.Scene) -> None:
    pods = StatefulSet(scene)
    for node in (1, 2, 3):
        pods.report(node, is_ready=node == 3)
    pods.do("rollout", "restart", "statefulset", "ringroad")
    pods.do("wait", "statefulset/ringroad", "--for=jsonpath={.status.observedGeneration}=2")
    refused = pods.update(1)
    assert refused.finish(120) == 1 and "ringroad-2 is not ready" in refused.err[0], refused.tail()
    assert not pods.replaced()

    pods.report(1, is_ready=True)
    update, done = pods.update(120), set()
    while len(done) < 3:
        (node,) = harness.wait(lambda: pods.replaced() - done, 60, "an eviction", update)
        assert done or node == 2, "the unready pod must go first"
        done.add(node)
        assert pods.update(1).finish(120) == 1 and pods.replaced() == done, update.tail()
        pods.report(node, is_ready=True)
    assert update.finish() == 0, update.tail()

    pods.do("delete", "poddisruptionbudget", "ringroad")
    refused = pods.update(1)
    assert refused.finish() == 1 and "without the disruption budget" in refused.text()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

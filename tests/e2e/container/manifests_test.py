#!/usr/bin/env python3
"""A real API server of Kubernetes takes the manifests, and finds no fault in their pods' rights.

It needs kube-apiserver and kubectl in PATH. conda-forge has both:

  micromamba create -y -p /tmp/kubernetes -c conda-forge kubernetes-server kubernetes-client
  PATH=/tmp/kubernetes/bin:$PATH tests/e2e/container/manifests_test.py --build build
"""
import secrets
import shutil
import sys

from engine import harness
from local_cluster.program import Program

MANIFESTS = f"{harness.TREE}/tools/kubernetes"


def start_server(scene: harness.Scene) -> list[str]:
    """Starts it and its etcd, on loopback. Returns the words of a kubectl that asks it."""
    if not all(map(shutil.which, ("kube-apiserver", "kubectl", "etcd"))):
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
    kubectl = ["kubectl", "--kubeconfig=/dev/null", f"--server=https://{server}",
               f"--certificate-authority={scene.path('api/apiserver.crt')}", f"--token={token}",
               f"--cache-dir={scene.path('cache')}"]
    harness.wait(lambda: scene.run(*kubectl, "get", "namespace", "default").code == 0, 120,
                 "the API server", api)
    return kubectl


def test_the_api_server_takes_the_manifests(scene: harness.Scene) -> None:
    kubectl = start_server(scene)

    def apply(path: str) -> Program:
        return scene.run(*kubectl, "apply", "--validate=strict", "--filename", path)

    assert scene.run(*kubectl, "label", "namespace", "default",
                     "pod-security.kubernetes.io/warn=restricted").code == 0
    taken = apply(f"{MANIFESTS}/statefulset.yaml")
    assert taken.code == 0 and len(taken.out) == 3 and not taken.err, taken.tail()
    taken = apply(f"{MANIFESTS}/daemonset.yaml")
    assert taken.code == 0 and len(taken.err) == 1, taken.tail()
    assert taken.err[0].endswith('use restricted volume type "hostPath")'), taken.tail()
    assert '"restricted:latest": restricted volume types (' in taken.err[0], taken.tail()

    with open(f"{MANIFESTS}/daemonset.yaml", encoding="utf-8") as right:
        with open(scene.path("wrong.yaml"), "w", encoding="utf-8") as wrong:
            wrong.write(right.read().replace("readinessProbe", "readyProbe"))
    assert apply(wrong.name).code != 0, "it checks nothing"


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

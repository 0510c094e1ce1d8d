"""A cluster that a real Prometheus watches, with all alert rules of tools/monitoring."""

import contextlib
import os
import re
import time

import monitoring  # also finds harness
from harness import programs, wait
from local_cluster import node_files
from prometheus import Prometheus

CLUSTER = "watched"
FASTER = "20"  # by this all times of the rules are divided
# These fire without the test's fault where a machine has much else to do.
ALSO_BY_LOAD = {"RingroadSlowRoundTrips", "RingroadDiskSlow", "RingroadTurnsSkipped"}


class Watched:
    """Nodes with consensus and control, and the Prometheus. `fired` has the alerts of all clusters
    whose faults were made.

    `days` is how long the certificates last; without them frames are plain. `byzantine` chooses
    that mode of consensus. `changes` replace keys of the configurations.
    """

    fired = set()

    def __init__(self, scene, ids=(1, 2, 3), days=None, byzantine=False, is_healthy=True,
                 **changes):
        self.scene, self.ids, self.is_encrypted = scene, ids, bool(days)
        if days:
            self.certify("tls", "--days", days)
        scene.fabric(5)  # with room for two more nodes
        self.byzantine_logs = scene.make_byzantine_logs(ids, ids) if byzantine else {}
        self.configs = {node: self.config(node, **changes) for node in ids}
        self.dataplanes = dict(zip(ids, scene.dataplanes(self.configs.values())))
        self.controls = dict(zip(ids, scene.controls(self.configs.values())))
        if is_healthy:
            scene.ready(self.configs.values())
        rules = f"{monitoring.write(scene, '--faster', FASTER)}/ringroad-alerts.yml"
        self.begun = time.monotonic()
        self.prometheus = Prometheus(scene, map(self.metrics_of, ids), [rules])

    def certify(self, folder, *options):
        """An authority, and certificates for five nodes."""
        self.run(*programs.make_certificates(self.scene.build, self.scene.path(folder), 5, CLUSTER),
                 *options)  # fmt: skip

    def config(self, node, **changes):
        folder = self.scene.path(f"log-{node}")
        # A slow disk also gets to the first snapshot.
        log = {"consensus": {"directory": folder, "compaction_entries": 2000}}
        log = self.byzantine_logs.get(node, log if node in self.ids else {})
        if log and not os.path.exists(f"{folder}/identity"):
            node_files.make_log(self.scene.build, folder, node, self.ids, CLUSTER)
        tls = {"directory": self.scene.path(f"tls/node-{node}")}
        return self.scene.config(node, self.ids, **{
            "cluster": {"name": CLUSTER}, "metrics": {"listen": "127.0.0.1:0"}, **log,
            "security": {"tls": tls if self.is_encrypted else {"enabled": False}},
            **changes})  # fmt: skip

    def run(self, *command):
        done = self.scene.run(*command)
        assert done.code == 0, done.tail()
        return done

    def metrics_of(self, node):
        lines = "\n".join(self.controls[node].err)
        return "127.0.0.1", int(re.search(r'msg="metrics" listen=127\.0\.0\.1:(\d+)', lines)[1])

    def ask(self, *words):
        return self.run(self.scene.program(programs.CLI), *words)

    def fabric(self, *words):
        self.run(self.scene.program(programs.FABRIC), "ctl", "--socket",
                 self.scene.path("fabric-control.sock"), *words)  # fmt: skip

    def sink(self, node, *options):
        sink = self.scene.generator("sink", "--node", self.configs[node], "--quiet", *options)
        sink.wait_for("receives")
        return sink

    def send(self, peer, *options, node=1):
        """Messages from `node`, until the scene ends."""
        return self.scene.generator("run", "--node", self.configs[node], "--to", peer, "--duration",
                                    "10m", "--quiet", *options)  # fmt: skip

    def await_alerts(self, fault, *alerts, begun=None):
        """Without `begun` the fault is there since the cluster began."""
        for alert in alerts:
            self.prometheus.wait_for_alert(alert)
            seconds = time.monotonic() - (begun or self.begun)
            print(f"# {alert}: {fault}; fired after {seconds:.1f} s", flush=True)
            self.fired.add(alert)

    @contextlib.contextmanager
    def fault(self, fault, *alerts):
        """The block makes it. Then the alerts fire, which did not before."""
        for alert in set(alerts) - ALSO_BY_LOAD:
            wait(lambda alert=alert: not self.prometheus.is_firing(alert), 60,
                 f"{alert} not to fire before {fault}")  # fmt: skip
        begun = time.monotonic()
        yield
        self.await_alerts(fault, *alerts, begun=begun)

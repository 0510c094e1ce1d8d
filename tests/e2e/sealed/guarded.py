"""Shared by the tests of encryption: nodes with certificates and control processes on a fabric."""

import os
import re
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from harness import programs, wait  # noqa: E402  pylint: disable=wrong-import-position

__all__ = ["Guarded", "assert_all_arrived", "count", "harness", "programs", "wait"]

CLUSTER = "guarded"


class Guarded:
    """Running nodes, whose links are up. `ports` are the fabric's. `issuer` is the node that signs
    the others' next certificates. `io_lcores` are by node. `tls` are more keys of /security/tls."""

    def __init__(self, scene, count=2, ports=0, is_encrypted=True, issuer=None, io_lcores=None,
                 **tls):
        self.scene, self.ids = scene, range(1, count + 1)
        signs = lambda node: {"issuer": scene.path("tls/ca")} if node == issuer else {}
        if is_encrypted:
            self.certify()
        scene.fabric(ports or count)
        self.configs = {
            node: scene.config(node, self.ids, cluster={"name": CLUSTER},
                               control={"log": {"level": "debug"}},
                               dataplane={"io_lcores": (io_lcores or {}).get(node, 1)},
                               security={"tls": {"directory": scene.path(f"tls/node-{node}"),
                                                 **signs(node), **tls}
                                         if is_encrypted else {"enabled": False}})
            for node in self.ids}  # fmt: skip
        self.dataplanes = dict(zip(self.ids, scene.dataplanes(self.configs.values())))
        self.controls = dict(zip(self.ids, scene.controls(self.configs.values())))
        scene.ready(self.configs.values())

    def certify(self, folder="tls"):
        """New certificates, by the authority of the folder or, if there is none yet, a new one."""
        made = self.scene.run(*programs.make_certificates(self.scene.build, self.scene.path(folder),
                                                          max(self.ids), CLUSTER))  # fmt: skip
        assert made.code == 0, made.tail()

    def replace(self, name, folder):
        """Gives each node a file of that other folder."""
        for node in self.ids:
            new = self.scene.path(f"tls/node-{node}/{name}.new")
            shutil.copy(self.scene.path(f"{folder}/node-{node}/{name}"), new)
            os.replace(new, new.removesuffix(".new"))

    def cli(self, *words, code=0):
        process = self.scene.run(self.scene.program(programs.CLI), *words)
        assert code is None or process.code == code, process.tail()
        return process

    def fabric(self, *words):
        process = self.scene.run(self.scene.program(programs.FABRIC), "ctl", "--socket",
                                 self.scene.path("fabric-control.sock"), *words)  # fmt: skip
        assert process.code == 0, process.tail()

    def sink(self, node, *options):
        sink = self.scene.generator("sink", "--node", self.configs[node], "--quiet", *options)
        sink.wait_for("receives")
        return sink

    def start_traffic(self, node, peers, duration, *options):
        """Verified messages to these peers, 2,000 a second."""
        return self.scene.generator("run", "--node", self.configs[node], "--to", peers, "--size",
                                    "200", "--rate", "2k", "--verify", "full", "--json",
                                    "--duration", duration, *options)  # fmt: skip


def count(program, pattern):
    """How many lines the program has printed that have it."""
    return sum(bool(re.search(pattern, line)) for line in program.out + program.err)


def assert_all_arrived(traffic):
    result = traffic.json()
    wrong = [key for key in ("lost", "duplicated", "reordered", "corrupted") if result[key]]
    assert result["received"] == result["sent"] > 0 and not wrong, result

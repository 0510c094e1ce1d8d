"""A Prometheus of the test's own, and a program that serves hand-filled figures."""

import json
import shutil
import urllib.parse
import urllib.request

from harness import Skip, hold_port, wait


def metrics_program(scene):
    return scene.program("tests/e2e/metrics/metrics-node")


def metrics_node(scene, *options):
    """Serves hand-filled figures of node 1. Returns the program and where it listens."""
    node = scene.start("metrics-node", metrics_program(scene), "127.0.0.1:0", *options)
    node.wait_for("listens at")
    host, port = node.out[0].split()[-1].rsplit(":", 1)
    return node, (host, int(port))


def installed(name):
    path = shutil.which(name)
    if not path:
        raise Skip(f"{name} is not installed")
    return path


class Prometheus:
    """Scrapes the places every second, and evaluates the files of rules four times as often. An
    answer may take a second, too: one that comes late counts as a dead control process."""

    def __init__(self, scene, places, rule_files=()):
        program = installed("prometheus")
        with open(scene.path("prometheus.yml"), "w", encoding="utf-8") as file:
            json.dump({"global": {"scrape_interval": "1s", "scrape_timeout": "1s",
                                  "evaluation_interval": "250ms"},
                       "rule_files": list(rule_files),
                       "scrape_configs": [{"job_name": "ringroad", "static_configs": [
                           {"targets": [f"{host}:{port}" for host, port in places]}]}]},
                      file)  # fmt: skip
        self.held, port = hold_port()
        self.address = f"127.0.0.1:{port}"
        self.process = scene.start(
            "prometheus", program, f"--config.file={scene.path('prometheus.yml')}",
            f"--storage.tsdb.path={scene.path('tsdb')}", f"--web.listen-address={self.address}",
        )  # fmt: skip

    def rows(self, expression):
        """Pairs of labels and value."""
        url = f"http://{self.address}/api/v1/query?" + urllib.parse.urlencode(
            {"query": expression})  # fmt: skip
        try:
            with urllib.request.urlopen(url, timeout=5) as response:
                return [(row["metric"], float(row["value"][1]))
                        for row in json.load(response)["data"]["result"]]  # fmt: skip
        except OSError:
            return []

    def query(self, expression):
        return [value for _, value in self.rows(expression)]

    def wait_for(self, expression, values):
        wait(lambda: self.query(expression) == values, 60, f"{expression} to be {values}",
             self.process)  # fmt: skip

    def is_firing(self, alert):
        return bool(self.query(f'ALERTS{{alertname="{alert}",alertstate="firing"}}'))

    def wait_for_alert(self, alert):
        # A node that has just started gets a minute before it counts as behind.
        wait(lambda: self.is_firing(alert), 120, f"{alert} to fire", self.process)

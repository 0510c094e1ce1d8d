#!/usr/bin/env python3
"""Gossip between real control processes: what it costs with sixteen of them on one machine, and how
soon they know that a node was killed, frozen, cut off or came back. The times are printed."""

import os
import re
import signal
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "metrics")]
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from harness import programs, wait  # noqa: E402
from http_client import fetch  # noqa: E402
from local_cluster.starting import limits_of  # noqa: E402

MEASURED_SECONDS = 4


class Members:
    """Plain nodes that list each other."""

    def __init__(self, scene, count, metrics=""):
        self.scene, self.nodes = scene, range(1, count + 1)
        configs, dataplanes = scene.start_nodes(count, metrics={"listen": metrics},
                                                control={"group": ""}, **limits_of(count))
        self.dataplanes = dict(zip(self.nodes, dataplanes))
        self.controls = dict(zip(self.nodes, scene.controls(configs)))
        for node in self.nodes:
            wait(lambda n=node: self.alive(n) == set(self.nodes), 60,
                 f"node {node} to know all members", self.controls[node])  # fmt: skip

    def alive(self, node):
        process = self.scene.run(self.scene.program(programs.CLI), "cluster", "members", "-j",
                                 "--node", node)  # fmt: skip
        assert process.code == 0, process.tail()
        return {member["node_id"] for member in process.json()["members"]
                if member["gossip"] == "alive"}  # fmt: skip

    def told(self, node, event, about):
        """Whether a control process has logged the event of that member."""
        return any(event in line and f" node={about} " in line
                   for line in self.controls[node].err)  # fmt: skip

    def fabric(self, *words):
        done = self.scene.run(self.scene.program(programs.FABRIC), "ctl", "--socket",
                              self.scene.path("fabric-control.sock"), *words)  # fmt: skip
        assert done.code == 0, done.tail()

    def wait_until_told(self, event, about, what):
        """By all other nodes that run."""
        begun, seconds = time.monotonic(), []
        for node in self.nodes:
            if node != about and self.controls[node].alive():
                wait(lambda n=node: self.told(n, event, about), 20, f"node {node} to log {event!r}",
                     self.controls[node])  # fmt: skip
                seconds.append(time.monotonic() - begun)
        print(f"# {what}: known everywhere after {max(seconds):.1f} s", flush=True)


@harness.timing
def test_sixteen_control_processes_run_steadily(scene):
    members = Members(scene, 16)
    processes = [control.process for control in members.controls.values()]
    failures = lambda: sum("member failed" in line for control in members.controls.values()
                           for line in list(control.err))
    failed, seconds = failures(), sum(one.cpu_seconds() for one in processes)
    begun = time.monotonic()
    wait(lambda: time.monotonic() - begun >= MEASURED_SECONDS, 20, "their work")
    share = (sum(one.cpu_seconds() for one in processes) - seconds) / (time.monotonic() - begun)
    print(f"# 16 control processes took {share:.0%} of one CPU, {share / 16:.1%} each", flush=True)
    assert share < 1  # half of a machine with two CPUs
    assert failures() == failed, "a running member was declared failed"


@harness.timing
def test_deaths_and_returns_are_known_everywhere(scene):
    members = Members(scene, 5)
    members.controls[5].kill()
    members.dataplanes[5].kill()
    members.wait_until_told("member failed", 5, "node 5 killed")
    frozen = (members.controls[4], members.dataplanes[4])
    for program in frozen:
        program.kill(signal.SIGSTOP)
    try:
        members.wait_until_told("member failed", 4, "node 4 frozen")
    finally:
        for program in frozen:
            program.kill(signal.SIGCONT)
    members.wait_until_told("member returned", 4, "node 4 frozen and continued")
    members.fabric("partition", "3->*")
    members.fabric("partition", "*->3")
    members.wait_until_told("member failed", 3, "node 3 cut off")
    members.fabric("heal")
    members.wait_until_told("member returned", 3, "node 3 connected again")


def test_the_begin_and_end_of_a_partition_are_in_log_metrics_and_api(scene):
    members = Members(scene, 3, metrics="127.0.0.1:0")
    log = members.controls[1].err
    port = int(re.search(r'msg="metrics" listen=127\.0\.0\.1:(\d+)', "\n".join(log))[1])

    def is_told(line, metric, kind):
        """By node 1, in all three places."""
        text = fetch(("127.0.0.1", port), "/metrics").body.decode()
        api = scene.run(scene.program(programs.CLI), "cluster", "partitions", "-j", "--node", 1)
        return (any(line in one for one in log) and
                re.search(rf'^{metric}{{node="1"}} [1-9]', text, re.M) and
                kind in [event["kind"] for event in api.json()["events"]])  # fmt: skip

    members.fabric("partition", "3->*")
    members.fabric("partition", "*->3")
    wait(lambda: is_told("partition, or nodes down", "dist_partition_begun_total",
                         "partition_began"), 30, "the begin to be told")  # fmt: skip
    members.fabric("heal")
    wait(lambda: is_told("partition over", "dist_partition_ended_total", "partition_ended"), 30,
         "the end to be told")  # fmt: skip


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""What breaks such systems in the field, tried on running nodes: each ends well.

RINGROAD_NODE_KILLS=50 field_test.py --build DIR kills the node under load that often.

Full disks are in tests/e2e/consensus/faults_test.py, hugepages without a mount in
tests/e2e/cluster/hugepages_test.py, ports that were taken and become free in
tests/e2e/session/remote_test.py, CPUs of one NUMA node in tests/unit/hugepages/cpu_plan_test.cc.
"""

import os
import signal
import struct
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "consensus"),
                os.path.join(HERE, "..", "deploy")]  # fmt: skip
import harness  # noqa: E402  pylint: disable=wrong-import-position
from consensus_test import Cluster  # noqa: E402  pylint: disable=wrong-import-position
# pylint: disable-next=wrong-import-position
from deployment import Deployment, kill, real_tree  # noqa: E402
from harness import programs, wait  # noqa: E402  pylint: disable=wrong-import-position
from steady_load import Load  # noqa: E402  pylint: disable=wrong-import-position

KILLS = int(os.environ.get("RINGROAD_NODE_KILLS", harness.sized(4, long=12)))
HOUR = 3600


# ---- processes that come back ----


def test_a_node_is_killed_and_started_again_many_times_under_load(scene):
    cluster = Cluster(scene)
    cluster.leader()
    load = Load(scene, sender=1, receiver=3, writers=(1, 3))
    to_killed = Load(scene, sender=3, receiver=2, writers=(2, 1))
    before = 0
    for number in range(KILLS):
        if number % 2 == 0:  # while messages flow; else while it connects
            wait(lambda least=before: to_killed.attachments() > least, 30, "messages to node 2")
        cluster.kill(2)
        before = to_killed.attachments()
        cluster.start(2)
    load.check()
    sent, received, _ = to_killed.finish()
    # Each message has an outcome, and none came twice.
    assert sent["delivered"] + sent["unknown"] == sent["sent"], sent
    assert received["received"] > 0 and received["repeated"] == 0, received
    cluster.leader()
    last = cluster.json(1, "registry", "get", "steady")["value_hex"]
    assert cluster.json(2, "registry", "get", "steady")["value_hex"] == last
    # Its links are up, too.
    wait(lambda: cluster.ask(1, "ping", 2, "-c", 1, code=None).code == 0, 20, "a ping to node 2")
    cluster.kill(2)
    verified = scene.run(scene.program(programs.LOG_TOOL), "verify", scene.path("log-2"))
    assert verified.code == 0, verified.tail()


def listen(cluster, node):
    process = cluster.scene.start("listen", cluster.scene.program(programs.CLI), "listen", "7",
                                  "--node", node)  # fmt: skip
    process.wait_for(f"listens on node {node}")
    return process


def restart_a_killed_listener(cluster):
    """It gets new messages only, and old ones not twice."""
    first = listen(cluster, 2)
    wait(lambda: cluster.ask(1, "send", 2, 7, "old", code=None).code == 0, 20, "the link")
    first.wait_for("old")
    first.kill()
    first.finish()
    missed = lambda: "no receiver" in cluster.ask(1, "send", 2, 7, "missed", code=None).text()
    wait(missed, 20, "the node to notice that the program is gone")
    second = listen(cluster, 2)
    cluster.ask(1, "send", 2, 7, "new")
    second.wait_for("new")
    assert len(second.out) == 1, second.tail()


def test_programs_that_come_back_get_new_messages_only_and_at_once(scene):
    cluster = Cluster(scene, count=2)
    cluster.leader()
    load = Load(scene, sender=1, receiver=2, writers=(1,))
    load.receiver.kill(signal.SIGUSR1)
    load.receiver.wait_for("rests")
    assert "no receiver" in cluster.ask(1, "send", 2, 3100, "nobody", code=1).text()
    restart_a_killed_listener(cluster)
    load.receiver.wait_for("ready again", 30)
    cluster.ask(1, "send", 2, 3100, "here")
    # The test's own message was received, too.
    load.end(load.writer)
    sent, received = load.end(load.sender), load.end(load.receiver)
    assert sent["unknown"] == 0 and sent["repeats"] > 0, sent
    assert received["received"] + received["repeated"] == sent["sent"] + 1, (sent, received)


# ---- the machine ----


def test_the_wall_clock_jumps_by_an_hour_in_both_directions(scene):
    clock = scene.path("clock")

    def jump(seconds):
        with open(clock, "r+b" if os.path.exists(clock) else "wb") as file:
            file.write(struct.pack("=q", seconds))

    jump(0)
    scene.environment.update(TEST_CLOCK=clock,
                             LD_PRELOAD=scene.program("tests/e2e/field/libwall_clock.so"))
    with Deployment(scene, real_tree(scene)) as deployment:
        deployment.succeed("deploy", "--cluster-size", 3)

        def ask(*words, node=1, code=0):
            process = scene.run(scene.program(programs.CLI), *words, "-j", "--node", node,
                                "--timeout", 40)  # fmt: skip
            assert code is None or process.code == code, process.tail()
            return process

        # Within the hour by which the clock jumps, node 1 has to renew its certificate.
        folder = deployment.path("tls/node-1")
        made = scene.run(scene.program("tests/e2e/sealed/aged_certificate"), "--ca",
                         deployment.path("tls/ca"), "--seconds-old", HOUR, "--seconds-left",
                         HOUR + HOUR // 2, "spiffe://ringroad/node/1", folder)  # fmt: skip
        assert made.code == 0, made.tail()
        deployment.succeed("restart", 1, "control")
        certificate = lambda: scene.run(scene.program(programs.CLI), "cert", "show", folder,
                                   "-j").json()["certificates"][0]["number"]  # fmt: skip

        leads = lambda: ask("raft", "status").json()["leader_id"]

        def elect_another():
            leader = wait(leads, 20, "a leader")
            kill(deployment.pid(f"node-{leader}-dataplane"))
            other = leader % 3 + 1
            ask("registry", "put", "color", "elected", node=other)
            assert ask("raft", "status", node=other).json()["leader_id"] != leader
            deployment.succeed("start", leader, "dataplane")

        jump(-HOUR)
        elect_another()
        jump(0)
        lease = ask("registry", "lease", "grant", 600).json()["lease"]
        ask("registry", "put", "kept", "x", "--lease", lease)
        wait(leads, 20, "a leader")
        term = ask("raft", "status").json()["term"]
        for seconds in (-HOUR, 0, HOUR, 0):
            assert seconds == 0 or certificate() == made.out[0], "it was renewed too early"
            jump(seconds)
            for number in range(10):
                ask("registry", "put", "color", number, node=1 + number % 3)
            ask("registry", "get", "kept")
            short = ask("registry", "lease", "grant", 1).json()["lease"]
            ask("registry", "put", "short", "x", "--lease", short)
            wait(lambda: ask("registry", "get", "short", code=None).code == 3, 20, "its end")
            # A new handshake judges the certificates by the new time.
            ask("link", "reset", 2)
            is_up = lambda: ask("link", "show", 2).json()["links"][0]["state"] == "up"
            wait(is_up, 20, f"a link after a jump to {seconds} s")
            if seconds == HOUR:
                wait(lambda: certificate() != made.out[0], 30, "node 1 to renew its certificate")
            ask("lb", "drain", 3)
            ask("lb", "undrain", 3, node=2)
        assert ask("raft", "status").json()["term"] == term, "somebody was elected"
        jump(HOUR)
        elect_another()
        wait(lambda: ask("cluster", "status", code=None).code == 0, 30, "all to be well")


@harness.timing
def test_a_host_that_takes_its_cpus_away_for_a_while_costs_no_message(scene):
    """For longer than a peer may be silent."""
    cluster = Cluster(scene, count=2)
    cluster.leader()
    load = Load(scene, sender=1, receiver=2, writers=(1,))
    running = [program for program in scene.processes if program.alive()]
    for _ in range(3):
        for program in running:
            program.kill(signal.SIGSTOP)
        deadline = time.monotonic() + 1.5
        while time.monotonic() < deadline:
            time.sleep(0.1)
        for program in running:
            program.kill(signal.SIGCONT)
        wait(lambda: cluster.ask(1, "ping", 2, "-c", 1, code=None).code == 0, 20, "an answer")
    load.check()


def test_nodes_that_may_use_one_cpu_only_work(scene):
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(before)})
    try:
        cluster = Cluster(scene)
        cluster.leader()
        load = Load(scene, sender=1, receiver=2, writers=(3,))
        for number in range(20):
            cluster.ask(1 + number % 3, "registry", "put", "color", number)
        load.check()
    finally:
        os.sched_setaffinity(0, before)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

#!/usr/bin/env python3
"""Consensus on real nodes, asked by the CLI: leaders are killed and restarted, minorities refuse
writes, members are added and removed, and wrong usage is reported."""

import contextlib
import json
import os
import resource
import shutil
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from harness import programs, wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import node_files  # noqa: E402


class Cluster:
    """Nodes 1 to `count`. The first `members` of them are the first members of consensus.
    `checkpoint_kb` is for mode="byzantine". `prefix(node)` is a command that runs its programs."""

    def __init__(self, scene, count=3, members=None, changes=None, checkpoint_kb=None,
                 is_sealed=False, prefix=lambda node: (), **consensus):
        self.scene, self.prefix = scene, prefix
        self.ids = list(range(1, count + 1))
        self.members = self.ids[: members or count]
        self.fabric = scene.fabric(count)
        self.configs = {}
        if consensus.get("mode") == "byzantine":
            logs = scene.make_byzantine_logs(self.ids, self.members, checkpoint_kb)
        else:
            logs = {node: scene.make_log(node, self.members) for node in self.ids}
        if is_sealed:
            programs.run(programs.make_certificates(scene.build, scene.path("tls"), count,
                                                    "ringroad"), "no certificates", "")
        for node, keys in logs.items():
            keys["consensus"].update(consensus)
            if is_sealed:
                keys["security"] = {"tls": {"directory": scene.path(f"tls/node-{node}")}}
            self.configs[node] = scene.config(node, self.ids, **keys, **(changes or {}))
        self.builds = dict.fromkeys(self.ids, scene.build)
        self.nodes, self.controls = {}, {}
        self.start(*self.ids)
        self.start_controls(*self.ids)
        scene.ready(self.configs[node] for node in self.members)

    def _start_all(self, name: str, program: str,
                   nodes: tuple[int, ...]) -> dict[int, harness.Program]:
        started = {node: self.scene.start(
            name, *programs.node(self.builds[node], program, self.configs[node]),
            prefix=self.prefix(node)) for node in nodes}
        for one in started.values():
            one.wait_for("ready")
        return started

    def start(self, *nodes):
        self.nodes.update(self._start_all("dataplane", programs.DATAPLANE, nodes))

    def start_controls(self, *nodes: int) -> None:
        self.controls.update(self._start_all("control", programs.CONTROL, nodes))

    def kill(self, node):
        self.nodes[node].kill(signal.SIGKILL)
        self.nodes[node].finish()

    def ask(self, node, *words, code=0):
        """A command that has to succeed may wait long for a leader."""
        patience = ["--timeout", 40] if code == 0 and "--timeout" not in words else []
        process = self.scene.run(self.scene.program(programs.CLI), *words, *patience, "--node",
                                 node)  # fmt: skip
        assert code is None or process.code == code, process.tail()
        return process

    def json(self, node, *words, code=0):
        return self.ask(node, *words, "-j", code=code).json()

    def status(self, node, code=None):
        """Without a leader, as a busy cluster is for a moment, the command ends with 5."""
        return self.json(node, "raft", "status", code=code)

    def leader(self):
        """Waits until all running first members name one leader. Returns its id."""

        def agreed():
            leaders = set()
            for node in (node for node in self.members if self.nodes[node].alive()):
                shown = self.ask(node, "raft", "status", "-j", code=None)
                leaders.add(shown.json()["leader_id"] if shown.out else None)
            return leaders.pop() if len(leaders) == 1 and None not in leaders else None

        return wait(agreed, 20, "one leader for all")

    def fill_log(self, node):
        """Some hundred writes."""
        done = self.scene.generator("consensus", "--node", self.configs[node], "--rate", "500",
                                    "--duration", "1s", "--quiet")  # fmt: skip
        assert done.finish() == 0, done.tail()

    def others(self, node):
        return [other for other in self.ids if other != node]


def test_what_one_node_writes_all_nodes_read(scene):
    cluster = Cluster(scene)
    cluster.ask(1, "registry", "put", "color", "blue")
    for node in cluster.ids:
        assert cluster.ask(node, "registry", "get", "color").out == ["blue"]
    item = cluster.json(2, "registry", "get", "color")
    assert (item["value"], item["version"], item["lease"]) == ("blue", 1, None), item


def test_writes_survive_the_leader_and_it_catches_up(scene):
    cluster = Cluster(scene)
    cluster.ask(1, "registry", "put", "before", "kept")
    leader = cluster.leader()
    cluster.kill(leader)
    other = cluster.others(leader)[0]
    cluster.ask(other, "registry", "put", "after", "new")
    assert cluster.ask(other, "registry", "get", "before").out == ["kept"]
    assert cluster.leader() != leader
    cluster.start(leader)
    for key, value in (("before", "kept"), ("after", "new")):
        assert cluster.ask(leader, "registry", "get", key).out == [value]


def test_all_of_it_comes_back_after_all_were_killed(scene):
    cluster = Cluster(scene, compaction_entries=100)
    for i in range(30):
        cluster.ask(1 + i % 3, "registry", "put", f"key-{i:02}", f"value {i}")
    for node in cluster.ids:
        cluster.kill(node)
    for node in cluster.ids:
        cluster.start(node)
    shown = cluster.json(2, "registry", "range", "key-")
    assert [item["value"] for item in shown["keys"]] == [f"value {i}" for i in range(30)]
    inspected = scene.run(scene.program("tools/ringroad-log/ringroad-log"), "verify",
                          scene.path("log-3"))  # fmt: skip
    assert inspected.code == 0, inspected.tail()


def test_a_minority_refuses_says_why_and_tells_what_it_has_when_asked_for_that(scene):
    cluster = Cluster(scene)
    cluster.ask(1, "registry", "put", "color", "blue")
    alone = cluster.leader()

    def has_applied_all():
        status = cluster.status(alone)  # one answer for both: sessions keep adding entries
        return status["applied_index"] == status["commit_index"]

    wait(has_applied_all, 20, "all of it to be applied")
    for node in cluster.others(alone):
        cluster.kill(node)
    refused = cluster.ask(alone, "registry", "put", "color", "red", code=4)
    assert "majority" in refused.err[-1] and "raft status" in refused.err[-1], refused.tail()
    cluster.ask(alone, "registry", "get", "color", code=4)
    stale = cluster.ask(alone, "registry", "get", "color", "--consistency", "stale")
    assert stale.out == ["blue"]
    assert cluster.status(alone, code=5)["leader_id"] is None
    cluster.start(cluster.others(alone)[0])
    assert cluster.ask(alone, "registry", "get", "color").out == ["blue"]


def test_a_node_is_added_promoted_and_removed_while_it_all_runs(scene):
    cluster = Cluster(scene, count=4, members=3)
    cluster.ask(1, "registry", "put", "color", "blue")
    leader = cluster.leader()
    cluster.ask(leader, "cluster", "add", 4)
    wait(lambda: cluster.status(leader)["learners"] == [4], 20, "the learner")
    assert cluster.ask(4, "registry", "get", "color").out == ["blue"]
    cluster.ask(leader, "cluster", "promote", 4)
    wait(lambda: cluster.status(leader)["voters"] == [1, 2, 3, 4], 20, "four voters")
    cluster.ask(leader, "cluster", "transfer-leader", 4)
    wait(lambda: cluster.status(4)["leader_id"] == 4, 20, "node 4 to lead")
    cluster.ask(4, "cluster", "remove", 1)
    wait(lambda: cluster.status(4)["voters"] == [2, 3, 4], 20, "three voters")
    cluster.ask(2, "registry", "put", "color", "red")
    assert cluster.ask(3, "registry", "get", "color").out == ["red"]


def test_leader_and_members_follow_the_configuration_by_themselves(scene):
    cluster = Cluster(scene, count=4, members=3, changes={"with_zones": True}, leader_zone="az-2",
                      membership="automatic", remove_missing_after_s=10)
    cluster.leader()

    def led():  # leadership may be on its way already, and nobody leads for a moment
        now = cluster.status(1)
        return now if now["leader_id"] else None

    status = wait(led, 20, "a leader")
    term = status["term"]
    if status["leader_id"] == 2:
        cluster.ask(2, "cluster", "transfer-leader", 3)
        term += 1

    def leads_again():
        now = cluster.status(1)
        return now["leader_id"] == 2 and now["term"] > term

    def members():
        now = cluster.status(1)
        return now["voters"], now["learners"]

    # It has to be up for 10 s, and leadership goes there every 30 s at most.
    wait(leads_again, 120, "a leader in the preferred zone")
    wait(lambda: members() == ([1, 2, 3], [4]), 120, "node 4 to be added")
    cluster.kill(3)
    wait(lambda: members() == ([1, 2, 4], []), 120, "node 4 to take the place of node 3")
    cluster.ask(1, "registry", "put", "color", "blue")


def test_a_snapshot_brings_back_who_was_away_too_long(scene):
    cluster = Cluster(scene, compaction_entries=100)
    away = cluster.others(cluster.leader())[0]
    cluster.kill(away)
    leader = cluster.leader()
    for i in range(6):
        cluster.ask(leader, "registry", "put", f"key-{i}", "x" * 1000)

    missed = cluster.status(leader)["commit_index"]

    def has_cut_its_log():
        cluster.fill_log(leader)
        return cluster.status(leader)["first_index"] > missed

    wait(has_cut_its_log, 60, "the leader to drop entries that the other node lacks")
    cluster.start(away)
    assert cluster.ask(away, "registry", "get", "key-5").out == ["x" * 1000]
    assert cluster.status(away)["snapshots_installed_total"] >= 1


def test_programs_propose_and_read_in_order_and_are_told_what_is_gone(scene):
    cluster = Cluster(scene)
    limited = cluster.ask(1, "topic", "declare", "ringroad.log", "--size", "8000000", "-j")
    assert limited.json()["bytes_max"] == 8_000_000
    done = scene.run(scene.program("tests/e2e/consensus/proposals"), 2, cluster.configs[2],
                     seconds=240)  # fmt: skip
    assert done.code == 0, done.tail()


def test_compare_and_swap_ranges_watches_and_leases(scene):
    check_swaps_watches_and_leases(scene, Cluster(scene))


def check_swaps_watches_and_leases(scene, cluster):
    """Nothing has been written to the cluster yet."""
    cluster.ask(1, "registry", "cas", "lock", "one", "--if-absent")
    lost = cluster.ask(2, "registry", "cas", "lock", "two", "--if-absent", code=1)
    assert "its last change was at revision 1" in lost.err[-1], lost.tail()
    cluster.ask(2, "registry", "cas", "lock", "two", "--if-value", "one")
    watching = scene.start("ringroad", scene.program(programs.CLI), "registry",
                           "watch", "jobs/", "--prefix", "--from", "1", "-c", "3", "-j",
                           "--node", 3)  # fmt: skip
    cluster.ask(1, "registry", "put", "jobs/1", "a")

    def has_put():  # before the lease is over
        lease = cluster.json(1, "registry", "lease", "grant", "2")["lease"]
        put = cluster.ask(1, "registry", "put", "jobs/2", "b", "--lease", lease, code=None)
        return put.code == 0

    wait(has_put, 30, "a key that expires")
    assert watching.finish() == 0, watching.tail()
    events = [json.loads(line) for line in watching.out]
    assert [(e["event"], e["key"]) for e in events] == [
        ("put", "jobs/1"), ("put", "jobs/2"), ("expired", "jobs/2")]  # fmt: skip
    cluster.ask(1, "registry", "get", "jobs/2", code=3)
    assert cluster.ask(2, "registry", "delete", "jobs/", "--prefix").out == [
        "deleted 1 key, revision 6"]  # fmt: skip


def test_a_second_node_cannot_open_the_folder_of_a_running_one(scene):
    cluster = Cluster(scene, count=1)
    second = scene.path("second")
    os.mkdir(second)
    config = node_files.write_config(second, 1, [], ports=[{"kind": "ring"}],
                                     consensus={"directory": scene.path("log-1")})
    refused = scene.run(*programs.node(scene.build, programs.DATAPLANE, config))
    assert refused.code == 1 and "another process is using" in refused.err[-1], refused.tail()
    cluster.ask(1, "registry", "put", "color", "blue")


def test_what_is_wrong_with_a_log_is_said_before_the_node_runs(scene):
    scene.fabric(1)
    program = scene.program("dataplane/ringroad-dataplane")
    missing = scene.config(1, [], consensus={"directory": scene.path("nowhere")})
    refused = scene.run(program, "--config", missing)
    assert refused.code == 1 and "ringroad log format" in refused.err[-1], refused.tail()
    folder = scene.path("log-1")
    tool = scene.program("tools/ringroad-log/ringroad-log")
    assert scene.run(tool, "format", "--node", 1, "--members", "1", "--cluster", "mine",
                     folder).code == 0  # fmt: skip
    assert scene.run(tool, "format", "--node", 1, "--members", "1", folder).code == 1
    config = scene.config(1, [], consensus={"directory": folder})
    refused = scene.run(program, "--config", config)
    assert refused.code == 1 and '"mine"' in refused.err[-1], refused.tail()
    config = scene.config(1, [], cluster={"name": "mine"}, consensus={
        "directory": folder, "heartbeat_interval_ms": 100})  # fmt: skip
    refused = scene.run(program, "--config", config)
    assert refused.code == 2 and "/consensus/heartbeat_interval_ms" in refused.err[-1]


def test_a_wiped_node_does_not_come_back_under_its_name_unasked(scene):
    cluster = Cluster(scene)
    wiped = cluster.others(cluster.leader())[0]
    cluster.ask(wiped, "registry", "put", "color", "blue")
    cluster.kill(wiped)
    folder = scene.path(f"log-{wiped}")
    shutil.rmtree(folder)
    program = scene.program("dataplane/ringroad-dataplane")
    for is_there in (False, True):
        if is_there:
            os.mkdir(folder)
        refused = scene.run(program, "--config", cluster.configs[wiped])
        assert refused.code == 1 and "ringroad log format" in refused.err[-1], refused.tail()
        assert not is_there or not os.listdir(folder), os.listdir(folder)
    # After it is removed, formatted and added, it has all entries again.
    leader = cluster.leader()
    cluster.ask(leader, "cluster", "remove", wiped)
    wait(lambda: wiped not in cluster.status(leader)["voters"], 20, "two voters")
    scene.make_log(wiped, ())
    cluster.start(wiped)
    cluster.ask(leader, "cluster", "add", wiped)
    cluster.ask(leader, "cluster", "promote", wiped)
    assert cluster.ask(wiped, "registry", "get", "color").out == ["blue"]


def test_the_plan_names_the_idle_policy_of_each_loop(scene):
    config = scene.config(1, [], **scene.make_log(1, [1]),
                          cpu={"idle": "poll", "consensus_idle": "adaptive"})  # fmt: skip
    plan = scene.run(scene.program("dataplane/ringroad-dataplane"), "--config", config, "--plan")
    policies = [line.split(":")[0].split()[-2:] for line in plan.out
                if "never sleeps" in line or "sleeps when idle" in line]  # fmt: skip
    assert policies == [["io", "poll"], ["consensus", "adaptive"]], plan.tail()


def test_consensus_runs_on_the_cpu_that_the_plan_names(scene):
    scene.fabric(1)
    wanted = max(os.sched_getaffinity(0))
    config = scene.config(1, [], **scene.make_log(1, [1]), cpu={"consensus": wanted})
    plan = scene.run(scene.program("dataplane/ringroad-dataplane"), "--config", config, "--plan")
    assert any("consensus" in line and f"CPU {wanted}" in line for line in plan.out), plan.tail()
    node = scene.dataplane(config)

    def allowed():
        """The CPUs of the consensus thread, which takes its name after it was placed."""
        for thread in os.listdir(f"/proc/{node.child.pid}/task"):
            with contextlib.suppress(OSError):  # another thread has ended meanwhile
                with open(f"/proc/{node.child.pid}/task/{thread}/comm", encoding="utf-8") as name:
                    if name.read().strip() == "rr-consensus":
                        return os.sched_getaffinity(int(thread))
        return None

    wait(allowed, 20, "the consensus lcore", node)
    assert allowed() == {wanted}, allowed()


def test_a_write_that_fails_stops_consensus_on_that_node_alone_and_it_says_why(scene):
    cluster = Cluster(scene)
    cluster.ask(1, "registry", "put", "color", "blue")
    leader = cluster.leader()
    other = cluster.others(leader)[0]
    broken = cluster.nodes[leader]
    # Every write beyond the first byte of a file fails from here on.
    limit = lambda size: resource.prlimit(  # noqa: E731
        broken.child.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))
    limit(1)
    cluster.ask(other, "registry", "put", "color", "red")
    broken.wait_for("consensus has stopped on this node")
    limit(resource.RLIM_INFINITY)  # consensus stays stopped until a restart
    told = next(line for line in broken.err if "consensus has stopped" in line)
    assert "write" in told and "File too large" in told and "messages go on" in told, told
    refused = cluster.ask(leader, "registry", "get", "color", code=4)
    assert "consensus on this node has ended" in refused.err[-1], refused.tail()
    assert "File too large" in cluster.status(leader)["stopped"]
    listening = scene.start("ringroad", scene.program(programs.CLI), "listen", 7,
                            "-c", 1, "--node", other)  # fmt: skip
    wait(lambda: cluster.ask(leader, "send", other, 7, "hello", code=None).code == 0, 20,
         "a message to arrive", listening)  # fmt: skip
    broken.kill(signal.SIGTERM)
    assert broken.finish() == 0, broken.tail()
    cluster.start(leader)
    assert cluster.ask(leader, "registry", "get", "color").out == ["red"]


def test_a_node_with_a_log_beyond_use_still_carries_messages_and_says_why(scene):
    cluster = Cluster(scene)
    cluster.ask(1, "registry", "put", "color", "blue")
    broken = cluster.others(cluster.leader())[0]
    other = cluster.others(broken)[0]
    cluster.kill(broken)
    with open(scene.path(f"log-{broken}/identity"), "r+b") as identity:
        identity.seek(30)
        identity.write(b"\xff")
    cluster.start(broken)
    cluster.nodes[broken].wait_for("consensus has stopped on this node")
    told = next(line for line in cluster.nodes[broken].err if "consensus has stopped" in line)
    mend = [f"ringroad cluster {verb} {broken}" for verb in ("remove", "add", "promote")]
    for words in ("identity does not match its checksum", "messages go on", *mend):
        assert words in told, told
    assert "checksum" in cluster.status(broken, code=5)["stopped"]
    refused = cluster.ask(broken, "registry", "get", "color", code=4)
    assert "consensus on this node has ended" in refused.err[-1], refused.tail()
    cluster.ask(other, "registry", "put", "color", "red")
    listening = scene.start("ringroad", scene.program(programs.CLI), "listen", 7,
                            "-c", 1, "--node", broken)  # fmt: skip
    wait(lambda: cluster.ask(other, "send", broken, 7, "hello", code=None).code == 0, 20,
         "a message to arrive", listening)  # fmt: skip


def test_a_node_without_consensus_says_so(scene):
    configs, _ = scene.start_nodes(1)
    scene.control(configs[0])
    asked = scene.run(scene.program(programs.CLI), "registry", "get", "key",
                      "--node", 1)  # fmt: skip
    assert asked.code == 4 and "/consensus/directory" in asked.err[-1], asked.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__], on_disk=True)

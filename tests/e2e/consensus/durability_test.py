#!/usr/bin/env python3
"""Acknowledged entries on real nodes: over replaced members, changed settings, damage and a
restore. And what the cluster says when it has lost some."""

import contextlib
import json
import os
import pathlib
import shutil
import sys
import threading
from http.client import HTTPConnection

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", name) for name in (".", "python", "deploy", "consensus")]
import harness
import stream_damage
from agent_scene import LONG, take
from consensus_test import Cluster
from deployment import Deployment
from fault_cluster import FaultCluster
from harness import programs, wait
from python_scene import refuses, use_client
import ringroad

UNHEALTHY = DAMAGED = 5
METRICS = {"metrics": {"listen": "127.0.0.1:0"}}


def agent(scene, node):
    use_client(scene)
    return scene.at_end.enter_context(
        ringroad.Agent(None, socket=scene.path(f"node-{node}.sock"), timeout=LONG))


def numbered(name, count, size=1000):
    return [f"{name} {number} ".encode().ljust(size, b".") for number in range(1, count + 1)]


def kept(me, topic, count):
    with me.follow(topic, since="beginning", timeout=LONG) as events:
        return [one.data for one in take(events, count)]


def cut_logs(cluster, me):
    """So that only the files of streams have the entries so far."""
    index = max(cluster.status(node)["last_index"] for node in cluster.ids)
    filler = me.topic("filler", keep="1 MiB", timeout=LONG)
    wait(lambda: filler.publish(*[bytes(50_000)] * 120, timeout=LONG) and all(
        cluster.status(node)["first_index"] > index for node in cluster.ids), LONG, "snapshots")


def log_tool(scene, *words, code=0):
    done = scene.run(scene.program(programs.LOG_TOOL), *words)
    assert done.code == code, done.tail()
    return done


def problems(cluster, node=1):
    return "\n".join(one["text"] for one in
                     cluster.json(node, "cluster", "status", code=None)["problems"])


def http(cluster, node, path):
    address = cluster.json(node, "node", "show", code=None)["metrics_listen"]
    with contextlib.closing(HTTPConnection(address, timeout=LONG)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


def expect_state(cluster, node, state, words):
    """Wherever an operator may look."""
    wait(lambda: all(words in problems(cluster, each) for each in cluster.ids), LONG, words)
    cluster.ask(node, "cluster", "status", code=UNHEALTHY)
    wait(lambda: state in cluster.status(node)["streams"]["states"], LONG, state)
    assert words in json.dumps(cluster.json(node, "doctor", code=UNHEALTHY))
    wait(lambda: f'dist_streams_state{{node="{node}",state="{state}"}} 1'
         in http(cluster, node, "/metrics"), LONG, "the metric")
    wait(lambda: words in http(cluster, node, "/page.json"), LONG, "the page")


def test_replacing_all_members_without_a_pause_keeps_each_event(scene):
    cluster, events = Cluster(scene), numbered("event", 6000, 10_000)
    with agent(scene, 1) as me:
        me.topic("news", keep="1 GiB", timeout=LONG).publish(*events, timeout=LONG)
        cut_logs(cluster, me)
    for node in 3, 2, 1:
        other = cluster.others(node)[0]
        cluster.kill(node)
        cluster.ask(other, "cluster", "remove", node)
        shutil.rmtree(scene.path(f"log-{node}"))
        scene.make_log(node, cluster.ids)
        cluster.start(node)
        wait(lambda: cluster.ask(node, "raft", "status", code=None).out, LONG, "its answer")
        assert not cluster.status(node)["streams_whole"]
        cluster.ask(other, "cluster", "add", node)
        cluster.ask(other, "cluster", "promote", node)
    assert kept(agent(scene, 1), "news", len(events)) == events


def test_a_setting_that_is_left_out_stays_and_a_smaller_limit_keeps_the_newest(scene):
    cluster, me = Cluster(scene), agent(scene, 1)

    def settings():
        shown = cluster.json(1, "topic", "declare", "news")
        return [shown[key] for key in ("bytes_max", "age_max_seconds", "when_full", "copies")]

    me.topic("news", keep="10 GiB, 1 h", when_full="wait", copies=1, timeout=LONG)
    me.declare("topic", "news", copies=3, timeout=LONG)
    assert settings() == [10 << 30, 3600, "wait", 3]
    me.topic("news", keep="1 GiB", timeout=LONG)
    assert settings() == [1 << 30, 3600, "wait", 3]
    me.topic("news", keep="forever", when_full="drop", copies="all", timeout=LONG)
    assert settings() == [1 << 30, None, "drop", None]
    events = numbered("event", 3000, 10_000)
    me.publish("news", *events, timeout=LONG)
    cluster.ask(2, "topic", "declare", "news", "--size", "25M")
    count = 3001 - me.streams("topic", timeout=LONG)["news"].first
    assert 2330 <= count <= 2500 and kept(me, "news", count) == events[-count:], count


def test_damage_on_each_member_is_found_read_past_and_repaired(scene):
    cluster, me = Cluster(scene), agent(scene, 1)
    events = [*numbered("event", 500), os.urandom(300_000)]
    me.topic("news", keep="1 GiB", timeout=LONG).publish(*events, timeout=LONG)
    cut_logs(cluster, me)
    for node in cluster.ids:
        stream_damage.flip(scene, node, events[10 * node])
        stream_damage.flip(scene, node, events[-1][70_000 * node:][:16])
    stream_damage.cut(scene, 2, events[400])
    told = log_tool(scene, "verify", scene.path("log-2"), code=DAMAGED).text()
    for words in "news: entries 21 to 21", "news: entries 401 to 501", "pieces of an entry of":
        assert words in told, told
    for node in cluster.ids:
        assert kept(agent(scene, node), "news", len(events)) == events
        cluster.nodes[node].wait_for("are repaired")
        wait(lambda: cluster.status(node)["streams_whole"], LONG, "the repair")
        log_tool(scene, "verify", scene.path(f"log-{node}"))
    cluster.ask(1, "cluster", "losses")


def test_a_loss_is_told_and_topic_and_queue_go_on(scene):
    cluster, me = Cluster(scene, changes=METRICS), agent(scene, 1)
    events, jobs = numbered("event", 50), [*numbered("job", 50), os.urandom(200_000)]
    me.topic("news", keep="1 GiB", timeout=LONG).publish(*events, timeout=LONG)
    me.submit("jobs", *jobs, timeout=LONG)
    cut_logs(cluster, me)
    for data in events.pop(), events.pop(9), jobs.pop()[100_000:][:16], jobs.pop(35):
        for node in cluster.ids:
            stream_damage.flip(scene, node, data)
    with me.follow("news", since=1, timeout=LONG) as follower:
        got = take(follower, 48)
        assert [one.data for one in got] == events and got[9].missed == 1
        wait(lambda: follower.next(0) or follower.skipped == 1, LONG, "word of the last event")
        copy = cluster.ask(2, "topic", "follow", "news", "--kept")
        assert len(copy.out) == 48 and "1 event lost" in copy.text(), copy.tail()
        me.publish("news", "later", timeout=LONG)
        assert take(follower, 1)[0].missed == 1
    done = []
    me.serve("jobs")(lambda job: done.append(job.data))
    letters = take(me.dead_letters("jobs", timeout=LONG), 2)
    assert [one.data[:30] for one in letters] == [b"entry %d of queue jobs is lost" % at
                                                  for at in (36, 51)]
    assert done == jobs
    expect_state(cluster, 2, "lost", "streams have lost 4 entries")
    assert cluster.json(3, "cluster", "backup", scene.path("file"))["lost_entries"] >= 2
    assert cluster.ask(3, "cluster", "losses", code=UNHEALTHY).out[:2] == [
        "queue jobs: 2 entries lost", "topic news: 2 entries lost"]
    cluster.ask(3, "cluster", "accept-losses")
    wait(lambda: "streams" not in problems(cluster), LONG, "health")


def test_the_member_with_the_last_copy_goes_only_by_force(scene):
    cluster, me, events = Cluster(scene), agent(scene, 1), numbered("event", 20)
    me.topic("news", keep="1 GiB", timeout=LONG).publish(*events, timeout=LONG)
    cut_logs(cluster, me)
    cluster.kill(3)
    for node in 1, 2:
        stream_damage.flip(scene, node, events[6])
    reason = "lacks 1 entry, some of topic news"
    wait(lambda: reason in cluster.ask(1, "cluster", "remove", 3, "--timeout", 2, code=None).text(),
         LONG, "a refusal")
    wait(lambda: "node 2: streams are under-replicated: it lacks" in problems(cluster), LONG, "it")
    assert "node 2: streams are under" in cluster.ask(1, "node", "drain", 1, code=1).text()
    assert "topic news" in cluster.ask(1, "cluster", "backup", scene.path("file"), code=1).text()
    assert not list(pathlib.Path(scene.directory).glob("file*"))
    assert reason in cluster.ask(1, "cluster", "remove", 3, "--force", "--timeout", 5).text()
    assert kept(me, "news", 19) == events[:6] + events[7:]


def test_delayed_jobs_do_not_count_as_untaken(scene):
    cluster, me = Cluster(scene, count=1, changes=METRICS), agent(scene, 1)
    me.submit("delayed", "job", delay=3600, timeout=LONG)
    me.submit("due", "job", timeout=LONG)

    def untaken():
        return [line for line in http(cluster, 1, "/metrics").splitlines()
                if line.startswith("dist_stream_untaken") and float(line.split()[-1]) > 0]

    assert ['stream="due"' in line for line in wait(untaken, LONG, "the metric")] == [True]


def test_a_full_disk_is_named_though_nobody_writes(scene):
    faulty = FaultCluster(scene, 3, disk_bytes=256 << 20, changes=METRICS)
    scene.at_end.callback(faulty.close)
    if not faulty.has_disks:
        raise harness.Skip("this machine mounts no tmpfs")
    topic = agent(scene, 1).topic("news", keep="1 MiB", timeout=LONG)
    with open(scene.path("log-2/ballast"), "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, 130 << 20)
    expect_state(faulty.cluster, 2, "disk_full", "node 2: disk full")
    refuses(lambda: topic.publish("event"), ringroad.Full, "disk of node 2")


def test_finished_jobs_wait_for_the_space_of_their_results(scene):
    faulty = FaultCluster(scene, 3, disk_bytes=256 << 20, changes=METRICS)
    scene.at_end.callback(faulty.close)
    if not faulty.has_disks:
        raise harness.Skip("this machine mounts no tmpfs")
    me, data = agent(scene, 1), numbered("job", 50)
    me.declare("queue", "work", attempts=1)
    cancelled, *jobs = (me.submit("work", one) for one in data)
    ballast = pathlib.Path(scene.path("log-2/ballast"))
    with ballast.open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(ballast.parent).free - (50 << 20))

    def free_bytes():
        lines = http(faulty.cluster, 2, "/metrics").splitlines()
        return min(float(line.split()[-1]) for line in lines
                   if line.startswith("dist_streams_disk_free_bytes"))

    # The node may measure while the ballast grows. It stores results down to 64 MiB.
    wait(lambda: 0 < free_bytes() < 64 << 20, LONG, "a full disk")
    agent(scene, 2).serve("work", window=64)(lambda job: job.data)
    wait(lambda: "finished jobs wait" in faulty.cluster.ask(
        1, "cluster", "status", code=None).text(), LONG, "status to say why")
    assert me.cancel("work", cancelled)
    ballast.unlink()
    assert [me.result("work", job, LONG)[:4] for job in jobs] == [
        ("done", one, None, 1) for one in data[1:]]
    assert me.result("work", cancelled).state == "cancelled"


def restore_all(cluster, file):
    for node in cluster.ids:
        cluster.kill(node)
        folder = cluster.scene.path(f"log-{node}")
        words = "restore", "--node", node, "--members", "1,2,3", file, folder
        assert "is not empty" in log_tool(cluster.scene, *words, code=1).text()
        shutil.rmtree(folder)
        log_tool(cluster.scene, *words)
    cluster.start(*cluster.ids)
    cluster.scene.ready(cluster.configs.values())


def test_a_backup_beside_a_writer_restores_keys_streams_followers_and_open_jobs(scene):
    cluster, me, file = Cluster(scene), agent(scene, 1), scene.path("cluster.backup")
    events, jobs = [*numbered("event", 3000), os.urandom(300_000)], numbered("job", 5)
    cluster.ask(1, "registry", "put", "color", "blue")
    me.topic("news", keep="1 GiB", copies=1, timeout=LONG).publish(*events, timeout=LONG)
    cluster.ask(1, "topic", "follow", "news", "--from", "beginning", "--follower", "ann",
                "--count", 7)
    me.submit("jobs", *jobs, timeout=LONG)
    cluster.ask(1, "queue", "take", "jobs", "--count", 2)
    gap = me.submit("gaps", *"abcd", delay=3600, timeout=LONG)
    assert me.cancel("gaps", gap + 1) and me.cancel("gaps", gap + 3)
    in_work, over = threading.Event(), threading.Event()
    scene.at_end.callback(over.set)
    me.serve("jobs")(lambda _: in_work.set() or str(over.wait()))
    pair = [me.topic(name, keep="20 KiB", timeout=LONG) for name in "az"]

    def write():
        while not over.is_set():
            for topic in pair:
                topic.publish(bytes(1000), timeout=LONG)

    (writer := threading.Thread(target=write)).start()
    assert in_work.wait(LONG)
    node = wait(lambda: next((one for one in cluster.ids
                              if not stream_damage.find(scene, one, events[0])), 0), LONG, "sheds")
    cluster.ask(node, "cluster", "backup", file)
    over.set()
    writer.join()
    me.close()
    assert "ringroad log restore" in cluster.ask(1, "registry", "restore", file, code=1).text()
    restore_all(cluster, file)
    me = agent(scene, 2)
    assert cluster.json(3, "registry", "get", "color")["value"] == "blue"
    assert kept(me, "news", len(events)) == events
    assert take(me.follow("news", name="ann", timeout=LONG), 1)[0].position == 8
    topics = me.streams("topic", timeout=LONG)
    assert topics["a"].last - topics["z"].last in (0, 1) and topics["news"].copies == 1
    kept(me, "z", topics["z"].last + 1 - topics["z"].first)
    assert [me.cancel("gaps", gap + i, LONG) for i in range(4)] == [True, False, True, False]
    done = {}
    me.serve("jobs")(lambda job: done.update({job.data: job.attempt}))
    wait(lambda: len(done) == 3, LONG, "the open jobs")
    assert sorted(done) == jobs[2:] and done[jobs[2]] > 1


def test_one_folder_restores_a_cluster_and_a_damaged_file_changes_nothing(scene):
    cluster, file, events = Cluster(scene), scene.path("folder.backup"), numbered("event", 200)
    with agent(scene, 3) as me:
        me.topic("news", keep="1 GiB", timeout=LONG).publish(*events[:100], timeout=LONG)
        assert me.cancel("gaps", me.submit("gaps", *"abc", timeout=LONG) + 1)
        cut_logs(cluster, me)
        me.publish("news", *events[100:], timeout=LONG)
    last = cluster.status(3)["last_index"]
    wait(lambda: cluster.status(3)["durable_index"] >= last, LONG, "its log")
    assert "another process" in log_tool(scene, "backup", scene.path("log-3"), file, code=1).text()
    cluster.kill(3)
    stream_damage.cut(scene, 3, events[150])  # the log has these
    # The topic, the queue, its dead letters and its results.
    assert log_tool(scene, "backup", scene.path("log-3"), file, "--json").json()["streams"] == 4
    whole, damaged = pathlib.Path(file).read_bytes(), pathlib.Path(scene.path("damaged"))
    for bad in whole[:-1], whole[:5000], whole + b"\n", whole.replace(b"event 7 ", b"event 8 "):
        damaged.write_bytes(bad)
        log_tool(scene, "restore", "--node", 1, "--members", 1, damaged, scene.path("new"),
                 code=DAMAGED)
        assert not os.path.exists(scene.path("new"))
    with harness.Scene(scene.build) as other, Deployment(other, scene.build) as deployment:
        deployment.succeed("deploy", "--cluster-size", 2, "--restore", file)
        read = other.run(scene.program(programs.CLI), "topic", "follow", "news", "--kept", "--node",
                         2, "--timeout", LONG)
        assert [line.encode() for line in read.out] == events, read.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

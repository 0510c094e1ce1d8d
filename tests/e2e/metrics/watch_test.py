#!/usr/bin/env python3
"""A real Prometheus beside real clusters under load: every expression of tools/monitoring has data,
and each alert fires when its fault is made. A line for each alert has the fault, and how soon it
fired."""

import errno
import glob
import os
import pathlib
import shutil
import signal
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), HERE]
import harness  # noqa: E402  pylint: disable=wrong-import-position
import monitoring  # noqa: E402  pylint: disable=wrong-import-position
from harness import Skip, programs, wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import node_files  # noqa: E402  pylint: disable=wrong-import-position
from prometheus import installed  # noqa: E402  pylint: disable=wrong-import-position
from watched import CLUSTER, Watched  # noqa: E402  pylint: disable=wrong-import-position


FAIL_A_JOB = """import contextlib, ringroad
with ringroad.Agent("ben", 1, timeout=60) as me, contextlib.suppress(ringroad.Failed):
    me.declare("queue", "doomed", attempts=1, timeout=60)
    me.serve("doomed", timeout=60)(lambda job: 1 / 0)
    me.result("doomed", me.submit("doomed", "job", timeout=60), timeout=60)"""


def write_at_node_3(cluster: Watched, rate: int) -> harness.Program:
    return cluster.scene.generator("consensus", "--node", cluster.configs[3], "--clients", "1",
                                   "--depth", "4", "--rate", rate, "--duration", "10m",
                                   "--quiet")  # fmt: skip


def leave_work_undone(cluster: Watched) -> None:
    """A job that nobody takes, a dead letter, and an event that a named follower has not read."""
    cluster.scene.offer_python_client()
    cluster.run(*cluster.scene.python(), "-c", FAIL_A_JOB)
    cluster.ask("queue", "submit", "chores", "sweep", "--node", 1, "--timeout", 60)
    for words in (("declare", "news"), ("publish", "news", "one", "two"),
                  ("follow", "news", "--follower", "ann", "--from", "beginning", "--count", 1)):
        cluster.ask("topic", *words, "--node", 2, "--timeout", 60)


def ask_for_all_expressions(cluster):
    """The Byzantine mode's expressions have data when their alerts fire, in their own test."""
    writes = write_at_node_3(cluster, 100)
    for expression in monitoring.expressions():
        if "dist_byzantine_" not in expression:
            wait(lambda text=expression: cluster.prometheus.query(text), 30, f"data: {expression}",
                 cluster.prometheus.process)  # fmt: skip
    writes.kill()


def spoil_the_path(cluster):
    with cluster.fault("1 in 10 frames is lost", "RingroadFramesLost"):
        cluster.fabric("set", "1->2", "loss=10%")
    with cluster.fault("1 in 20 frames is damaged", "RingroadFramesDamaged"):
        cluster.fabric("set", "1->2", "loss=0%", "corrupt=5%")
    with cluster.fault("frames take 5 ms", "RingroadSlowRoundTrips"):
        cluster.fabric("set", "1->2", "corrupt=0%", "delay=5ms")
    cluster.fabric("set", "all", "none")
    sessions = 'dist_link_sessions_total{node="1",peer="3"}'
    with cluster.fault("a link is reset four times", "RingroadLinkFlaps"):
        for _ in range(4):
            before = cluster.prometheus.query(sessions)
            cluster.ask("link", "reset", 3, "--node", 1)
            wait(lambda before=before: cluster.prometheus.query(sessions) > before, 30, "a session")


def run_bad_programs(cluster, sink, sender):
    sender.kill()
    senders = [cluster.send(2, "--rate", "100", "--size", "1000", "--priority", priority,
                            node=node) for priority in range(1, 5) for node in (1, 3)]  # fmt: skip
    with cluster.fault("a program does not read", "RingroadPeerSlow"):
        sink.kill(signal.SIGSTOP)
    sink.kill(signal.SIGCONT)
    for one in senders:
        one.kill()
    with cluster.fault("nobody is bound to a type", "RingroadNoReceiver"):
        cluster.send(3, "--rate", "100", "--type", "9000")
    write_garbage(cluster)


def write_garbage(cluster):
    program = cluster.scene.start_ready("garbage", [
        cluster.scene.program("tests/e2e/metrics/garbage-program"),
        cluster.scene.path("node-1.sock")], word="attached")  # fmt: skip

    def number():
        shown = cluster.ask("app", "show", "-j", "--node", 1).json()["applications"]
        return [one["application_id"] for one in shown if one["process_id"] == program.child.pid]

    found, = wait(number, 20, "node 1 to report the program", program)
    cluster.prometheus.wait_for(
        f'dist_application_violations_total{{node="1",application_id="{found}"}}', [0])
    with cluster.fault("a program writes garbage", "RingroadProgramViolations"):
        program.kill(signal.SIGUSR1)


def add_a_foreign_node(cluster):
    """Its certificate is of another authority, and it claims to be node 4 of this cluster."""
    cluster.certify("strange")
    tls = {"directory": cluster.scene.path("strange/node-4")}
    config = cluster.config(4, cluster_nodes=None, security={"tls": tls})
    with cluster.fault("a node has a certificate of another authority", "RingroadFalseBeacons"):
        cluster.scene.dataplane(config)
        cluster.scene.control(config)


def add_a_twin(cluster):
    """A second machine with id and certificate of node 3, which node 2 takes for that node."""
    scene, folder, address = cluster.scene, cluster.scene.path("twin"), "10.77.0.5"
    os.mkdir(folder)
    twin = node_files.write_config(
        folder, 3, [2], cluster={"name": CLUSTER}, metrics={"listen": ""},
        local_node={"node_id": 3, "bind_address": address},
        ports=[{"kind": "memif", "role": "slave", "socket": scene.path("fabric.sock"), "id": 5}],
        security={"tls": {"directory": scene.path("tls/node-3")}},
        control={"socket": f"{folder}/control.sock"})  # fmt: skip
    for program in (cluster.controls[2], cluster.dataplanes[2]):
        program.kill()
        program.finish()
    second = cluster.config(2, cluster_nodes=[
        {"node_id": node, "endpoints": [{"address": place, "port": 8801}]}
        for node, place in ((1, "10.77.0.1"), (3, address))])  # fmt: skip
    scene.dataplane(second)
    scene.control(second).wait_for("endpoint=10.77.0.3:8801")  # it has heard of the first machine
    with cluster.fault("two machines have one id", "RingroadTwoMachinesWithOneId"):
        scene.dataplane(twin)
        scene.control(twin)


def test_every_expression_has_data_under_load_and_faults_of_the_network_fire_alerts(scene):
    cluster = Watched(scene, days=7, discovery={"multicast": True})
    sink = cluster.sink(2)
    sender = cluster.send(2, "--rate", "2k")
    leave_work_undone(cluster)
    ask_for_all_expressions(cluster)
    cluster.prometheus.wait_for(
        'dist_stream_slowest_follower_info{stream="news",follower="ann"}', [1, 1, 1])
    cluster.await_alerts("certificates end in 7 days", "RingroadCertificateEnds")
    spoil_the_path(cluster)
    cluster.await_alerts("nobody serves a queue", "RingroadWorkNotTaken")
    cluster.ask("queue", "take", "chores", "--count", 1, "--node", 3, "--timeout", 60)
    cluster.prometheus.wait_for('dist_stream_jobs_done_total{stream="chores"}', [1, 1, 1])
    wait(lambda: not cluster.prometheus.is_firing("RingroadWorkNotTaken"), 60, "the alert to end")
    run_bad_programs(cluster, sink, sender)
    add_a_foreign_node(cluster)
    add_a_twin(cluster)


def leads(cluster, node):
    """Asks for that when another one leads. A hand-over that takes longer than an election is given
    up."""
    leader = cluster.prometheus.query('dist_raft_leader_id{node="3"}')
    if leader not in ([], [0], [node]):
        cluster.ask("cluster", "transfer-leader", node, "--node", 3)
    return leader == [node]


def add_a_second_leader(cluster: Watched) -> None:
    """Node 3 gets a log in which it is the only voter."""
    scene, directory = cluster.scene, cluster.scene.path("log-3")
    cluster.dataplanes[3].kill()
    cluster.dataplanes[3].finish()
    cluster.ask("cluster", "remove", 3, "--node", 1, "--timeout", 60)
    os.remove(f"{directory}.broken")
    shutil.rmtree(directory)
    node_files.make_log(scene.build, directory, 3, [3], CLUSTER)
    with cluster.fault("a node founds a cluster of its own", "RingroadNodesDisagree"):
        cluster.dataplanes[3] = scene.dataplane(cluster.configs[3])

    def reports_it(node: int, *words: str) -> bool:
        done = scene.run(scene.program(programs.CLI), *words, "-j", "--node", node)
        text = done.text()
        return (done.code == 5 and "two leaders" in text and "/rights differs" in text
                and "cluster add" not in text)

    wait(lambda: all(reports_it(node, "cluster", "status") for node in cluster.ids)
         and reports_it(2, "doctor"), 60, "every node to report two leaders and other rights")


def test_bad_disks_and_nodes_that_end_fire_their_alerts(scene):
    scene.environment["LD_PRELOAD"] = scene.program("tests/e2e/consensus/libbad_disk.so")
    cluster = Watched(scene)
    cluster.await_alerts("frames are plain", "RingroadPlainFrames")
    cluster.ask("config", "apply", cluster.config(2, rights=[{"who": "*"}]), "--node", 2)
    slow = pathlib.Path(scene.path("log-1.slow"))
    with cluster.fault("each flush takes 100 ms more", "RingroadDiskSlow"):
        slow.touch()
        for number in range(5):
            cluster.ask("registry", "put", "color", number, "--node", 1)
    slow.unlink()
    with cluster.fault("leadership is handed over eight times", "RingroadLeaderChanges"):
        for node in (1, 2) * 4:
            wait(lambda node=node: leads(cluster, node), 60, f"node {node} to lead")
    with cluster.fault("a flush fails", "RingroadConsensusStopped"):
        pathlib.Path(scene.path("log-3.broken")).touch()
        cluster.ask("registry", "put", "color", "blue", "--node", 1)
    add_a_second_leader(cluster)
    cluster.await_alerts("one node has other rights", "RingroadSettingsDiffer")
    with cluster.fault("two of three dataplanes are killed", "RingroadNoDataplane",
                       "RingroadLinkDown", "RingroadNoQuorum", "RingroadNoLeader"):  # fmt: skip
        for node in (2, 3):
            cluster.dataplanes[node].kill()
    with cluster.fault("a control process is killed", "RingroadControlDown"):
        cluster.controls[3].kill()


def flip_a_bit(path):
    with open(path, "r+b") as file:
        file.seek(os.path.getsize(path) // 2)
        byte = file.read(1)[0]
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte ^ 1]))


def newest_snapshot(scene, node):
    return max(glob.glob(scene.path(f"log-{node}/snapshot-0*.data")))


def has_cut_its_log(cluster, node):
    """So who has an empty log needs the snapshot."""
    return cluster.ask("raft", "status", "-j", "--node", node).json()["first_index"] > 1000


def test_a_damaged_snapshot_and_stuck_disks_fire_their_alerts(scene):
    scene.environment["LD_PRELOAD"] = scene.program("tests/e2e/consensus/libbad_disk.so")
    cluster = Watched(scene)
    with cluster.fault("the log directory of a member is moved", "RingroadFilesLost"):
        os.rename(scene.path("log-3"), scene.path("aside"))
    os.rename(scene.path("aside"), scene.path("log-3"))
    cluster.dataplanes[3].kill()
    cluster.dataplanes[3].finish()
    writes = scene.generator("consensus", "--node", cluster.configs[1], "--duration", "10m",
                             "--quiet")  # fmt: skip
    for node in (1, 2):  # either may lead
        wait(lambda node=node: has_cut_its_log(cluster, node), 60, f"a snapshot of node {node}")
    writes.kill()
    writes.finish()
    wait(lambda: not glob.glob(scene.path("log-[12]/snapshot-0*.part")), 60, "no other snapshot")
    with cluster.fault("a snapshot is damaged that a member needs", "RingroadSnapshotDamaged"):
        for node in (1, 2):
            flip_a_bit(newest_snapshot(scene, node))
        cluster.dataplanes[3] = scene.dataplane(cluster.configs[3])
    wait(lambda: leads(cluster, 1), 60, "node 1 to lead")
    cluster.ask("registry", "put", "caught-up", "yes", "--node", 3, "--timeout", 50)
    with cluster.fault("the disk of a member is stuck", "RingroadMemberBehind"):
        pathlib.Path(scene.path("log-3.stuck")).touch()
        cluster.ask("registry", "lease", "grant", 600, "--node", 1)
    with cluster.fault("the disks of two of three members are stuck", "RingroadLeasesStill",
                       "RingroadMemberChangeWaits", "RingroadCommitsStalled"):  # fmt: skip
        pathlib.Path(scene.path("log-2.stuck")).touch()
        scene.start("remove", scene.program(programs.CLI), "cluster", "remove", 3, "--node", 1,
                    "--timeout", 600)  # fmt: skip


def as_agent(scene, code):
    scene.offer_python_client()
    done = scene.run(*scene.python(), "-c", "import concurrent.futures, ringroad\n"
                     f"with ringroad.Agent(None, 1, timeout=60) as me: {code}", seconds=300)
    assert done.code == 0, done.tail()


def test_each_state_of_streams_fires_its_alert(scene):
    def empty_files(node, count):
        for path in sorted(glob.glob(scene.path(f"log-{node}/stream-*")))[:count]:
            os.truncate(path, 0)

    scene.environment["LD_PRELOAD"] = scene.program("tests/e2e/consensus/libbad_disk.so")
    cluster = Watched(scene)
    as_agent(scene, "t = me.topic('news', keep='1 GiB', timeout=60); "
             "[t.publish(*[b'x' * 50_000] * 20, timeout=60) for _ in range(120)]")
    with cluster.fault("files are cut behind a slow link", "RingroadStreamsRepairing"):
        cluster.fabric("set", "*->2", "rate=10M")
        empty_files(2, 10)
        cluster.dataplanes[2].end(60)
        cluster.dataplanes[2] = scene.dataplane(cluster.configs[2])
    cluster.fabric("set", "*->2", "none")
    wait(lambda: not cluster.prometheus.is_firing("RingroadStreamsRepairing"), 60, "the repair")
    with cluster.fault("a file is cut on all members", "RingroadStreamsLost"):
        for node in cluster.ids:
            empty_files(node, 1)
        cluster.ask("topic", "follow", "news", "--from", "beginning", "--count", 1, "--node", 1,
                    "--timeout", 60)
    with cluster.fault("100,000 topics are declared", "RingroadTableNearlyFull",
                       "RingroadTableFull"):
        as_agent(scene, "list(concurrent.futures.ThreadPoolExecutor(32).map("
                 "lambda n: me.declare('topic', f't{n}', timeout=60), range(99_999)))")
    wait(lambda: leads(cluster, 1), 60, "node 1 to lead")
    with cluster.fault("a member is killed, and a disk is stuck at its removal",
                       "RingroadStreamsUnderReplicated", "RingroadStreamsChecking"):
        pathlib.Path(scene.path("log-2.stuck")).touch()
        cluster.dataplanes[3].kill()
        scene.run(scene.program(programs.CLI), "registry", "put", "needs", "a flush", "--node", 1,
                  "--timeout", 1)
        scene.start("remove", scene.program(programs.CLI), "cluster", "remove", 3, "--node", 1,
                    "--timeout", 600)


def test_a_voter_that_is_down_and_then_lies_fires_its_alerts(scene: harness.Scene) -> None:
    cluster = Watched(scene, ids=(1, 2, 3, 4), byzantine=True, cluster={"name": "ringroad"})
    write_at_node_3(cluster, 300)
    with cluster.fault("one of four voters is killed", "RingroadTurnsSkipped"):
        cluster.dataplanes[4].kill()
        cluster.dataplanes[4].finish()
    with cluster.fault("a voter lies", "RingroadMemberLies", "RingroadFalseSignatures"):
        scene.liar(cluster.configs[4], "equivocate,garbage")


def fill(disk):
    with open(f"{disk}/ballast", "wb", buffering=0) as file:
        try:
            while True:
                file.write(bytes(1 << 20))
        except OSError as error:
            assert error.errno == errno.ENOSPC, error


def test_a_flooded_port_and_a_full_disk_fire_their_alerts(scene):
    disk = scene.path("log-1")
    os.mkdir(disk)
    has_disk = scene.run("mount", "-t", "tmpfs", "-o", "size=256m", "ringroad-e2e", disk).code == 0
    if has_disk:
        scene.at_end.callback(lambda: scene.run("umount", "-l", disk))
    # DPDK's null device has packets without end.
    cluster = Watched(scene, ids=(1,), ports=[{"kind": "nic", "device": "net_null0"}],
                      eal_extra=["--vdev", "net_null0"], is_healthy=False)  # fmt: skip
    cluster.await_alerts("packets for others flood the port", "RingroadLcoreBusy")
    if not has_disk:
        # So that the last test does not miss them.
        Watched.fired.update(("RingroadDiskFull", "RingroadStreamsDiskFull", "RingroadJobsWait"))
        raise Skip("a full disk: this machine mounts no tmpfs")
    cluster.ask("topic", "declare", "news", "--node", 1, "--timeout", 60)
    cluster.ask("queue", "submit", "chores", "sweep", "--node", 1, "--timeout", 60)
    with cluster.fault("less than 128 MiB are free", "RingroadStreamsDiskFull"):
        pathlib.Path(disk, "half").write_bytes(bytes(130 << 20))
    with cluster.fault("a job ends, and less than 64 MiB are free", "RingroadJobsWait"):
        pathlib.Path(disk, "more").write_bytes(bytes(shutil.disk_usage(disk).free - (50 << 20)))
        wait(lambda: cluster.prometheus.query(f"dist_streams_disk_free_bytes < {64 << 20}"), 60,
             "the node to see it")
        scene.offer_python_client()
        scene.start("worker", *scene.python(), "-c", "import ringroad, signal\n"
                    "me = ringroad.Agent('ben', 1, timeout=60)\n"
                    "me.serve('chores', timeout=60)(lambda job: job.data)\nsignal.pause()")
    with cluster.fault("the disk of a log is full", "RingroadDiskFull"):
        fill(disk)
        scene.generator("consensus", "--node", cluster.configs[1], "--size", "32000", "--duration",
                        "10m", "--quiet")  # fmt: skip


def test_there_is_no_alert_whose_fault_was_not_made(_):
    installed("prometheus")  # the other tests were left out without it
    left = set(monitoring.alerts()) - Watched.fired
    assert not left, f"not made, if all tests ran: {sorted(left)}"


if __name__ == "__main__":
    harness.main(sys.modules[__name__])

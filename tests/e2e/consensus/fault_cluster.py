"""A cluster and its faults. One method for each fault causes it, keeps it for a time and heals it.

Where mounting is allowed, each log has a small file system of its own in memory.
"""

import contextlib
import errno
import json
import os
import signal
import subprocess
import time

from consensus_test import Cluster
from harness import wait

# Holds the log of more than ten thousand entries, before which none is compacted.
DISK_BYTES = 768 << 20
SPARE_BYTES = 1 << 20  # less than a segment
PATIENCE = 30  # seconds for a cluster to recover after its faults were healed


def may_mount(scene):
    folder = scene.path("mount-trial")
    os.mkdir(folder)
    argv = ["mount", "-t", "tmpfs", "-o", "size=64k", "ringroad-e2e", folder]
    if os.geteuid() != 0 or subprocess.run(argv, stderr=subprocess.DEVNULL, check=False).returncode:
        return False
    subprocess.run(["umount", folder], check=True)
    return True


class FaultCluster:
    """Nodes 1 to `count`, all members. It must be closed, which unmounts its disks. `options` are
    those of Cluster."""

    def __init__(self, scene, count, disk_bytes=DISK_BYTES, **options):
        self.scene = scene
        self.has_disks = may_mount(scene)
        self.disks = []
        for node in range(1, count + 1) if self.has_disks else ():
            self._mount(scene.path(f"log-{node}"), disk_bytes)
        self.cluster = Cluster(scene, count, changes={"limits": {"applications_max": 48}},
                               **options)
        self.ids = self.cluster.ids
        self.load = None

    def _mount(self, folder, disk_bytes):
        os.mkdir(folder)
        subprocess.run(
            ["mount", "-t", "tmpfs", "-o", f"size={disk_bytes}", "ringroad-e2e", folder], check=True
        )
        self.disks.append(folder)

    def close(self):
        """The kernel frees a disk when the last process with files on it has ended."""
        for folder in self.disks:
            subprocess.run(["umount", "-l", folder], check=True)

    def history(self, *words):
        return self.scene.start(
            "history", self.scene.program("tests/e2e/consensus/registry-history"), *words
        )

    def sockets(self, nodes=None):
        return [self.scene.path(f"node-{node}.sock") for node in nodes or self.ids]

    def hold(self, seconds):
        until = time.monotonic() + seconds
        over = lambda: time.monotonic() >= until or (self.load and not self.load.alive())
        wait(over, seconds + 5, "the time to pass")
        assert not self.load or self.load.alive(), self.load.tail()

    def status(self, node):
        """Repeats the request until the node answers: it may be busy."""
        answer = lambda: self.cluster.ask(node, "raft", "status", "-j", code=None).out
        return json.loads("\n".join(wait(answer, PATIENCE, f"node {node} to answer")))

    def followers(self):
        leader = self.cluster.leader()
        return [node for node in self.ids if node != leader]

    def follower(self, draw):
        followers = self.followers()
        return followers[int(draw * len(followers))]

    # ---- faults: each says whom it befell ----

    def befall(self, fault):
        return getattr(self, "_" + fault.kind.replace("-", "_"))(fault)

    def _kill(self, nodes, hold):
        for node in nodes:
            self.cluster.nodes[node].kill(signal.SIGKILL)
        for node in nodes:
            self.cluster.nodes[node].finish()
        self.hold(hold)
        for node in nodes:
            self.cluster.start(node)
        return f"nodes {nodes}"

    def _kill_leader(self, fault):
        return self._kill([self.cluster.leader()], fault.hold)

    def _kill_follower(self, fault):
        return self._kill([self.follower(fault.draw)], fault.hold)

    def _kill_minority(self, fault):
        followers = self.followers()
        leader = [node for node in self.ids if node not in followers]
        return self._kill(leader + followers[: (len(self.ids) - 1) // 2 - 1], fault.hold)

    def _kill_all(self, fault):
        return self._kill(self.ids, fault.hold)

    @contextlib.contextmanager
    def halted(self, node):
        process = self.cluster.nodes[node]
        process.kill(signal.SIGSTOP)
        try:
            yield
        finally:
            process.kill(signal.SIGCONT)

    def _stop(self, node, hold):
        with self.halted(node):
            self.hold(hold)
        return f"node {node}"

    def _stop_leader(self, fault):
        return self._stop(self.cluster.leader(), fault.hold)

    def _stop_follower(self, fault):
        return self._stop(self.follower(fault.draw), fault.hold)

    def _fabric_control(self, *words):
        done = self.scene.run(
            self.scene.program("tools/ringroad-fabric/ringroad-fabric"), "ctl",
            "--socket", self.scene.path("fabric-control.sock"), *words,
        )  # fmt: skip
        assert done.code == 0, done.tail()

    def _cut(self, direction, hold):
        self._fabric_control("partition", direction)
        self.hold(hold)
        self._fabric_control("heal")
        return direction

    def _leader_unheard(self, fault):
        return self._cut(f"{self.cluster.leader()}->*", fault.hold)

    def _leader_deaf(self, fault):
        return self._cut(f"*->{self.cluster.leader()}", fault.hold)

    def _cut_one_way(self, fault):
        sender = self.ids[int(fault.draw * len(self.ids))]
        receivers = [node for node in self.ids if node != sender]
        return self._cut(f"{sender}->{receivers[int(fault.other_draw * len(receivers))]}",
                         fault.hold)  # fmt: skip

    def _fabric_restart(self, fault):
        self.cluster.fabric.kill(signal.SIGKILL)
        self.cluster.fabric.finish()
        self.hold(fault.hold)
        self.cluster.fabric = self.scene.fabric(len(self.ids))
        return "the fabric"

    @staticmethod
    def _fill(ballast):
        """False when the log has used some of the free room in the meantime."""
        disk = os.statvfs(os.path.dirname(ballast))
        with open(ballast, "wb") as file:
            try:
                os.posix_fallocate(file.fileno(), 0, disk.f_bavail * disk.f_frsize - SPARE_BYTES)
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
                return False
        return True

    @contextlib.contextmanager
    def full_disk(self, node, writers_per_node=1):
        """Fills the disk, writes until the node reports lack of room, and then frees the disk."""
        ballast = os.path.join(self.scene.path(f"log-{node}"), "ballast")
        wait(lambda: self._fill(ballast), PATIENCE, f"the disk of node {node} to be full")
        bulk = self.history("bulk", *self.sockets() * writers_per_node)
        wants_room = lambda: self.status(node)["wants_room"]
        wait(wants_room, PATIENCE, f"node {node} to want room", self.cluster.nodes[node])
        bulk.kill(signal.SIGTERM)
        yield
        os.remove(ballast)
        assert bulk.finish() == 0, bulk.tail()
        wait(lambda: not wants_room(), PATIENCE, f"node {node} to have room")

    def _disk_full(self, node, hold):
        with self.full_disk(node):
            self.hold(hold)
        return f"node {node}"

    def _disk_full_leader(self, fault):
        return self._disk_full(self.cluster.leader(), fault.hold)

    def _disk_full_follower(self, fault):
        return self._disk_full(self.follower(fault.draw), fault.hold)

    # ---- afterwards ----

    def wait_until_alike(self):
        """Returns when all nodes have applied the entries that are committed now. Open sessions add
        entries all the time."""
        places = lambda: [self.status(node) for node in self.ids]
        committed = max(shown["commit_index"] for shown in places())
        wait(lambda: min(shown["applied_index"] for shown in places()) >= committed, PATIENCE,
             "all nodes to have the same")  # fmt: skip

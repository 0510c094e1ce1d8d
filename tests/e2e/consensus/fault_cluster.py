"""A cluster whose disks, clocks and network can fail. faults.py has what may befall it.

Where mounting is allowed, each log has a small file system of its own in memory.
"""

import contextlib
import errno
import json
import os
import re
import shutil
import signal
import struct
import subprocess
import time
import typing

from consensus_test import Cluster
from harness import Program, TimedOut, programs, wait

# Holds the log of more than ten thousand entries, before which none is compacted.
DISK_BYTES = 768 << 20
SPARE_BYTES = 1 << 20  # less than a segment
PATIENCE = 30  # seconds for a cluster to recover after its faults were healed
PRELOADED = ("tests/e2e/consensus/libbad_disk.so", "tests/e2e/field/libwall_clock.so")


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

    def __init__(self, scene, count, disk_bytes=DISK_BYTES, changes=None, **options):
        self.scene = scene
        self.has_disks = may_mount(scene)
        self.disks = []
        for node in range(1, count + 1) if self.has_disks else ():
            self._mount(scene.path(f"log-{node}"), disk_bytes)
        for node in range(1, count + 1):
            self.set_clock(node, 0)
        changes = {"limits": {"applications_max": 48}, **(changes or {})}
        self.cluster = Cluster(scene, count, changes=changes, prefix=self._preloading, **options)
        self.ids = self.cluster.ids
        self.load = None
        self.troubled: set[int] = set()  # nodes that have a fault now
        self.spared: set[int] = set()  # nodes whose programs no fault ends
        self.other_build = scene.build  # an upgrade swaps it with that of the nodes
        self.bytes_lost = 0  # by power cuts
        self.round_trip_ms = 0  # of links without a fault

    def _preloading(self, node: int) -> list[str]:
        return ["env", f"TEST_CLOCK={self.scene.path(f'clock-{node}')}",
                f"LD_PRELOAD={' '.join(map(self.scene.program, PRELOADED))}"]

    def _mount(self, folder, disk_bytes):
        os.mkdir(folder)
        subprocess.run(
            ["mount", "-t", "tmpfs", "-o", f"size={disk_bytes}", "ringroad-e2e", folder], check=True
        )
        self.disks.append(folder)

    def close(self):
        """The kernel frees a disk when the last process with files on it has ended."""
        for dataplane in self.cluster.nodes.values():
            dataplane.kill()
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

    def free(self) -> list[int]:
        """The nodes without a fault."""
        return [node for node in self.ids if node not in self.troubled]

    def leader(self) -> int:
        """The leader. A node without a fault stands in for one that has a fault, or for none."""
        leader = self.status(self.free()[0])["leader_id"]
        return leader if leader in self.free() else self.free()[0]

    def insist(self, node: int, *words: object) -> None:
        """Repeats a command until it succeeds, as an operator would."""
        done = []

        def succeeds() -> bool:
            done[:] = [self.cluster.ask(node, *words, "--timeout", 5, code=None)]
            return done[0].code == 0

        try:
            wait(succeeds, PATIENCE, f"{' '.join(map(str, words))} at node {node}")
        except TimedOut as reason:
            raise AssertionError(f"{reason}\n{done[0].tail()}") from None

    def fabric_control(self, *words: object) -> None:
        done = self.scene.run(self.scene.program(programs.FABRIC), "ctl", "--socket",
                              self.scene.path("fabric-control.sock"), *words)
        assert done.code == 0, done.tail()

    def restore_links(self, direction: str = "*<->*") -> None:
        """`direction` is the fabric's."""
        self.fabric_control("set", direction, "none")
        if self.round_trip_ms:
            self.fabric_control("set", direction, f"delay={self.round_trip_ms * 500}us")

    def set_clock(self, node: int, seconds: int) -> None:
        """Sets how far the node's wall clock is ahead."""
        path = self.scene.path(f"clock-{node}")
        with open(os.open(path, os.O_WRONLY | os.O_CREAT), "wb") as file:  # it stays mapped
            file.write(struct.pack("=q", seconds))

    @contextlib.contextmanager
    def halted(self, node: int, program: Program | None = None) -> typing.Iterator[None]:
        """The node's dataplane, unless another program is given."""
        process = program or self.cluster.nodes[node]
        process.kill(signal.SIGSTOP)
        try:
            yield
        finally:
            process.kill(signal.SIGCONT)

    @staticmethod
    def _fill(ballast):
        """In steps, since log and streams take room meanwhile. False: one did not fit."""
        with open(ballast, "ab") as file:
            try:
                while (room := shutil.disk_usage(ballast).free - SPARE_BYTES) > 0:
                    os.posix_fallocate(file.fileno(), os.path.getsize(ballast), min(room, 8 << 20))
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
        bulk = self.history("bulk", *self.sockets(self.free()) * writers_per_node)
        wants_room = lambda: self.status(node)["wants_room"]
        # A crowded machine takes minutes to fill the segment that the log has already.
        wait(wants_room, 5 * PATIENCE, f"node {node} to want room", self.cluster.nodes[node])
        bulk.kill(signal.SIGTERM)
        yield
        os.remove(ballast)
        assert bulk.finish() == 0, bulk.tail()
        wait(lambda: not wants_room(), PATIENCE, f"node {node} to have room")

    # ---- afterwards ----

    def check_alive(self) -> None:
        """No program of a node without a fault has ended."""
        for node in self.free():
            for one in self.cluster.nodes[node], self.cluster.controls[node]:
                assert one.alive(), (
                    f"the {one.name} of node {node} ended with {one.finish()}\n{one.tail()}")

    def wait_until_back(self, nodes: typing.Iterable[int]) -> None:
        """Returns when these nodes have caught up, and have links to all without a fault."""
        def has_links(node: int) -> bool:
            told = re.findall(r"^link +node (\d+) is (up|down)", self.cluster.nodes[node].text(),
                              re.M)
            return all(dict(told).get(str(peer)) == "up" for peer in self.free() if peer != node)

        for node in nodes:
            wait(lambda node=node: self.check_alive() or has_links(node), PATIENCE,
                 f"the links of node {node}", self.cluster.nodes[node])
            self.insist(node, "registry", "range", "no such key")

    def wait_until_alike(self):
        """Returns when all nodes have applied the entries that are committed now. Open sessions add
        entries all the time."""
        places = lambda: [self.status(node) for node in self.ids]
        committed = max(shown["commit_index"] for shown in places())
        wait(lambda: min(shown["applied_index"] for shown in places()) >= committed, PATIENCE,
             "all nodes to have the same")  # fmt: skip

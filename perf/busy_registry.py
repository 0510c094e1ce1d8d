"""Figures of a registry while something else goes on: watches, a backup, a member that catches up.

Three dataplanes, their control processes and the fabric share the machine.
"""
import contextlib
import hashlib
import json
import os
import time
import typing

import consensus
import measure
import node_pair
from measure import Context, Json

from local_cluster.programs import CLI, CONTROL, DATAPLANE, FABRIC, GENERATOR, LOG_TOOL
from local_cluster.temporary_cluster import TemporaryCluster
from local_cluster.waiting import until

NODES = consensus.NODES
WATCHES = 10_000
BACKUP_MB, BACKUP_WRITES = 10, 100_000
STATE_MB, STATE_WRITES = 150, 15_000


class Registry:
    """Node 1 leads. `changes` has further keys of its configuration."""

    def __init__(self, nodes: TemporaryCluster, members: typing.Sequence[int],
                 **changes: typing.Any) -> None:
        self.nodes = nodes
        self.configs = [nodes.config(node, NODES, **nodes.make_log(node, members),
                                     **(changes if node == 1 else {})) for node in NODES]
        node_pair.start_apart(nodes, self.configs)
        nodes.controls(self.configs)
        self.ask("registry", "put", "begun", "yes")
        self.ask("cluster", "transfer-leader", 1)

    def ask(self, *words: object, node: int = 1) -> Json:
        ended = self.nodes.run(self.nodes.program(CLI), *words, "--node", node, "--timeout", 60,
                               "-j", seconds=600)
        if ended.code not in (0, 5):  # 5: a status with a problem
            raise measure.NotMeasured(ended.tail())
        answer: Json = ended.json()
        return answer

    def status(self, node: int = 1) -> Json:
        return self.ask("raft", "status", node=node)

    def fill(self, megabytes: int, value_bytes: int) -> None:
        """With values that no log compresses much."""
        count = megabytes * 1_000_000 // value_bytes
        head = {"format": "ringroad-registry", "version": 1, "cluster": "perf", "revision": 1,
                "keys": count}
        items = ({"key": f"kept/{i:07}", "value": os.urandom(value_bytes // 2).hex()}
                 for i in range(count))
        text = "".join(json.dumps(line) + "\n" for line in (head, *items)).encode()
        with open(self.nodes.path("filler.json"), "wb") as file:
            file.write(text + b'{"sha256":"%s"}\n' % hashlib.sha256(text).hexdigest().encode())
        self.ask("registry", "restore", file.name, "--overwrite")

    def load(self, rate: int) -> None:
        """Returns when two seconds' worth are written."""
        wanted = self.status()["registry_revision"] + 2 * rate
        self.nodes.generator("consensus", "--node", self.configs[0], "--quiet", "--size", 256,
                             "--clients", consensus.CLIENTS, "--depth", consensus.DEPTH, "--rate",
                             rate, "--duration", "10m")
        until(lambda: self.status()["registry_revision"] > wanted, 60, "writes")

    @contextlib.contextmanager
    def timed(self) -> typing.Iterator[Json]:
        """Afterwards it has the "seconds" of the block, and the "writes" in each of them."""
        result: Json = {}
        revision, begun = self.status()["registry_revision"], time.monotonic()
        yield result
        result["seconds"] = time.monotonic() - begun
        result["writes"] = ((self.status()["registry_revision"] - revision) /
                            (time.monotonic() - begun))


@contextlib.contextmanager
def started(context: Context, members: typing.Sequence[int] = NODES) -> typing.Iterator[Registry]:
    with node_pair.open_cluster(context, LOG_TOOL, FABRIC, DATAPLANE, CONTROL, CLI,
                                GENERATOR) as nodes:
        yield Registry(nodes, members)


def writes(watches: int) -> typing.Callable[[Context], float]:
    """Writes a second through the leader, at which so many watches wait."""
    def sample(context: Context) -> float:
        with started(context) as registry:
            if watches:
                registry.nodes.start(
                    "watches", measure.find_program(context, "quiet_watches"), "--socket",
                    registry.nodes.path("node-1.sock"), "--count", watches).wait_for("ready")
            result = consensus.generate(context, "--node", registry.configs[0])
            if watches and registry.status()["requests_waiting"] < watches // 2:
                raise measure.NotMeasured("the watches have ended")
        return measure.pick(result, "msgs_per_s")
    return sample


def backup(context: Context) -> float:
    """The time of the whole command, in ns."""
    with started(context) as registry:
        registry.fill(BACKUP_MB, 1_000)
        # A paced load falls behind while the backup takes CPU time.
        registry.load(2 * BACKUP_WRITES)
        with registry.timed() as took:
            told = registry.ask("registry", "backup", registry.nodes.path("backup.json"))
        megabytes = os.path.getsize(registry.nodes.path("backup.json")) / 1e6
    if took["writes"] < BACKUP_WRITES / 2:
        raise measure.NotMeasured(f"only {took['writes']:,.0f} writes a second went on beside it")
    context.notes["registry.backup"] = (
        f"{told['keys']:,} keys, {megabytes:.0f} MB, beside {took['writes'] / 1e3:.0f} K writes/s")
    return float(took["seconds"]) * 1e9


def catching_up(context: Context) -> float:
    """Bytes of the state a second, until a new member has that and all that was written before."""
    with started(context, members=(1, 2)) as registry:
        registry.fill(STATE_MB, 50_000)
        registry.load(STATE_WRITES)
        until(lambda: registry.status()["first_index"] > 1, 120, "a snapshot")
        with registry.timed() as took:
            registry.ask("cluster", "add", 3)
            until(lambda: registry.status(3)["snapshots_installed_total"] > 0, 120, "the snapshot",
                  is_timed=True)
            wanted = registry.status()["commit_index"]
            until(lambda: registry.status(3)["applied_index"] >= wanted, 120, "node 3 to catch up",
                  is_timed=True)
        snapshots = registry.status(3)["snapshots_installed_total"]
    context.notes["registry.catch_up"] = (
        f"{took['seconds']:.1f} s and {snapshots} snapshot, beside {took['writes'] / 1e3:.0f} K "
        "writes/s")
    return STATE_MB * 1e6 / float(took["seconds"])

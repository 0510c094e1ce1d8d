"""The nodes of one cluster, on the directories log-N of a scene. Each can run another build."""
import glob
import typing

import released  # also finds the modules below
from gateway_scene import OPEN, Wire, connect, held_port
from harness import Program, Scene, programs, wait

COMPACTION_ENTRIES = 300  # more than one batch of recorded data takes


class Members:
    """Starts all nodes with the scene's build. Those in `outside` take no part in consensus.

    An encrypted cluster gets new certificates, and control processes. Stored data uses plain links,
    so that no certificate can expire.
    """

    def __init__(self, scene: Scene, ids: typing.Sequence[int], mode: str = "raft",
                 outside: typing.Sequence[int] = (), is_encrypted: bool = False) -> None:
        self.mode, self.ids, self.is_encrypted = mode, ids, is_encrypted
        self.scenes = dict.fromkeys([*ids, *outside], scene)  # each has its node's build
        self.ports = {node: held_port(scene) for node in self.scenes}
        self.configs = {node: self._write_config(scene, node) for node in self.scenes}
        self.gateways: dict[int, Program] = {}
        self.controls: dict[int, Program] = {}
        scene.fabric(max(len(self.scenes), 2))
        self.nodes = dict(zip(self.configs, scene.dataplanes(self.configs.values())))
        if is_encrypted:
            programs.run(programs.make_certificates(scene.build, scene.path("tls"),
                                                    len(self.scenes), "ringroad"),
                         "the certificates cannot be made", "")
            self.controls.update(zip(self.configs, scene.controls(self.configs.values())))
        for node in self.scenes:
            self.keys(node)

    def _write_config(self, scene: Scene, node: int) -> str:
        tls = {"directory": scene.path(f"tls/node-{node}")}
        consensus = {"directory": scene.path(f"log-{node}"), "mode": self.mode,
                     "compaction_entries": COMPACTION_ENTRIES}
        return scene.config(node, self.scenes, metrics={"listen": "127.0.0.1:0"},
                            gateway={"listen": f"127.0.0.1:{self.ports[node]}", **OPEN},
                            security={"tls": tls if self.is_encrypted else {"enabled": False}},
                            consensus=consensus if node in self.ids else None)

    def ask(self, node: int, *words: object) -> typing.Any:
        """Returns the JSON of a command of the node's own CLI, which must succeed."""
        return released.ask(self.scenes[node], node, *words).json()

    def keys(self, node: int) -> list[typing.Any]:
        """Waits for a quorum, and returns the registry."""
        return list(self.ask(node, "registry", "range")["keys"])

    def ordered_log(self, node: int, *appended: str) -> list[list[typing.Any]]:
        return released.ordered_log(self.scenes[node], node, *appended)

    def connect(self, node: int) -> Wire:
        """Connects to its gateway, which starts on first use."""
        scene = self.scenes[node]
        if node not in self.gateways:
            self.gateways[node] = scene.start_ready(
                "gateway", programs.node(scene.build, programs.GATEWAY, self.configs[node]))
            scene.at_end.callback(self.gateways[node].kill)
        return connect(scene, self.ports[node])

    def snapshots(self) -> list[set[str]]:
        return [set(glob.glob(self.scenes[node].path(f"log-{node}/*.manifest")))
                for node in self.ids if self.nodes[node].alive()]

    def _fill_log(self) -> None:
        """A snapshot needs log bytes in relation to the state's size, which a large swap that fails
        provides. Raft also counts entries."""
        scene = self.scenes[1]
        scene.run(scene.program(programs.CLI), "registry", "cas", "absent", "." * 40_000,
                  "--if-value", "other", "--node", 1)
        if self.mode == "raft":
            self.ordered_log(1, *["filler"] * 50)

    def force_snapshots(self) -> None:
        """Writes until each running member has a new snapshot."""
        before = self.snapshots()

        def fill() -> bool:
            self._fill_log()
            return all(new - old for new, old in zip(self.snapshots(), before))

        wait(fill, 120, "a snapshot at each node")

    def stop(self, node: int) -> None:
        """Also verifies the directory that a member leaves."""
        for running in self.gateways, self.controls:
            if node in running:
                running.pop(node).end(60)
        self.nodes[node].end(60)
        if node in self.ids:
            scene = self.scenes[node]
            done = scene.run(scene.program(programs.LOG_TOOL), "verify", scene.path(f"log-{node}"))
            assert done.code == 0, done.tail()

    def restart(self, node: int, scene: Scene) -> None:
        """The node, its gateway and its CLI are of that scene's build from now on."""
        self.stop(node)
        self.scenes[node] = scene
        self.nodes[node] = scene.dataplane(self.configs[node])
        if self.is_encrypted:
            self.controls[node] = scene.control(self.configs[node])
        self.keys(node)


def create(scene: Scene, ids: typing.Sequence[int], **options: typing.Any) -> Members:
    """A Raft cluster with empty directories."""
    for node in ids:
        scene.make_log(node, ids)
    return Members(scene, ids, **options)

"""A cluster for a test or a measurement. It ends with the program that started it.

The fabric, the nodes and their applications are started one by one.
"""
from __future__ import annotations

import os
import shutil
import tempfile
import typing

from local_cluster import node_files, programs
from local_cluster.process import end_all
from local_cluster.program import Program


class TemporaryCluster:
    """A folder and processes. Closing it ends the processes and removes the folder.

    The folder is the runtime directory of all processes, where they find one another. A `prefix`
    is a command that runs another one, like taskset.
    """

    def __init__(self, build: str) -> None:
        self.build = build
        self.directory = tempfile.mkdtemp(prefix="ringroad-")
        self.processes: list[Program] = []
        self.environment = dict(os.environ, RINGROAD_RUNTIME_DIR=self.directory)

    def __enter__(self) -> "TemporaryCluster":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def path(self, name: str) -> str:
        return os.path.join(self.directory, name)

    def program(self, name: str) -> str:
        return os.path.join(self.build, name)

    def start(self, name: str, *command: object, prefix: typing.Sequence[str] = ()) -> Program:
        program = Program(name, [*prefix, *map(str, command)], self.environment)
        self.processes.append(program)
        return program

    def run(self, *command: object, seconds: float = 60,
            prefix: typing.Sequence[str] = ()) -> Program:
        """Returns when the program has ended."""
        program = self.start(os.path.basename(str(command[0])), *command, prefix=prefix)
        program.finish(seconds)
        return program

    def start_ready(self, name: str, command: typing.Sequence[str], word: str = "ready",
                    prefix: typing.Sequence[str] = ()) -> Program:
        """Returns when the program has printed the word."""
        program = self.start(name, *command, prefix=prefix)
        program.wait_for(word)
        return program

    def config(self, node: int, peers: typing.Iterable[int], **changes: typing.Any) -> str:
        """Writes a node's configuration; `changes` replace top-level keys. Returns its path."""
        return node_files.write_config(self.directory, node, peers, **changes)

    def make_log(self, node: int, members: typing.Iterable[int]) -> node_files.Json:
        """Makes a node's consensus log. Returns the key for its configuration."""
        return node_files.make_log(self.build, self.path(f"log-{node}"), node, members)

    def make_byzantine_logs(self, nodes: typing.Iterable[int], members: typing.Iterable[int],
                            checkpoint_kb: int | None = None) -> dict[int, node_files.Json]:
        """Makes keys, a founding of the members, and a log for each of the nodes. Returns the key
        for the configuration of each."""
        ids, voters, keys = list(nodes), list(members), self.path("signing-keys")
        programs.run(programs.make_certificates(self.build, keys, max(ids + voters), "ringroad"),
                     f"{keys}: the keys cannot be made", "")
        options = [] if checkpoint_kb is None else ["--checkpoint-kb", str(checkpoint_kb)]
        node_files.make_founding(self.build, keys, voters, *options)
        return {node: node_files.make_byzantine_log(self.build, self.path(f"log-{node}"), node,
                                                    keys) for node in ids}

    def fabric(self, ports: int, *options: str) -> Program:
        return self.start_ready("fabric",
                                programs.fabric(self.build, ports, self.directory, *options))

    def dataplane(self, config: str, prefix: typing.Sequence[str] = ()) -> Program:
        return self.start_ready(
            "dataplane", programs.node(self.build, programs.DATAPLANE, config), prefix=prefix)

    def liar(self, config: str, lies: str = "", prefix: typing.Sequence[str] = ()) -> Program:
        """A dataplane that tells these lies, with commas between them. Without any it tells all."""
        command = programs.node(self.build, programs.LIAR, config)
        return self.start_ready("liar", command, prefix=[*prefix, "env", f"RINGROAD_LIES={lies}"])

    def control(self, config: str) -> Program:
        return self.start_ready(
            "control", programs.node(self.build, programs.CONTROL, config))

    def dataplanes(self, configs: typing.Iterable[str]) -> list[Program]:
        """Starts one for each configuration, all at once. Returns when all are ready."""
        return self._start_all("dataplane", programs.DATAPLANE, configs)

    def controls(self, configs: typing.Iterable[str]) -> list[Program]:
        return self._start_all("control", programs.CONTROL, configs)

    def _start_all(self, name: str, program: str, configs: typing.Iterable[str]) -> list[Program]:
        started = [self.start(name, *programs.node(self.build, program, config))
                   for config in configs]
        for one in started:
            one.wait_for("ready")
        return started

    def start_nodes(self, count: int, *fabric_options: str,
                    **changes: typing.Any) -> tuple[list[str], list[Program]]:
        """Starts a fabric and that many nodes. Returns their configurations and dataplanes."""
        self.fabric(count, *fabric_options)
        configs = [self.config(node, range(1, count + 1), **changes)
                   for node in range(1, count + 1)]
        return configs, self.dataplanes(configs)

    def generator(self, *arguments: object, prefix: typing.Sequence[str] = ()) -> Program:
        return self.start("gen", self.program(programs.GENERATOR), *arguments, prefix=prefix)

    def stop(self) -> None:
        """Ends all that was started, the last first."""
        end_all(program.process for program in reversed(self.processes))

    def close(self) -> None:
        self.stop()
        shutil.rmtree(self.directory, ignore_errors=True)
